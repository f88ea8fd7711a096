"""What users do with the images under Docker. in_guest.py runs this file in its guest."""

import json
import sys
import time
import traceback
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import docker_engine
from docker_engine import IMAGE, MINIMAL, attempt, health, inspect, run, wait_for
from testcontainers.community.kafka import KafkaContainer
from testcontainers.core.config import testcontainers_config
from traffic import is_refused, read, round_trip, sasl

OWN_FILE = "--file config/container/compose"
COMPOSE = "docker compose --project-name case --file /job/case.json"


def node(name: str, port: int, **variables: str) -> dict[str, Any]:
    """A service as it is written for Kafka's images. The host reaches it at `port`."""
    environment = {
        "KAFKA_NODE_ID": "1",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093,HOST://:9095",
        "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://{name}:9092,HOST://127.0.0.1:{port}",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
        "HOST:PLAINTEXT",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": f"1@{name}:9093",
    }
    return {"image": IMAGE, "environment": environment | variables, "ports": [f"{port}:9095"]}


def describe(**services: dict[str, Any]) -> None:
    Path("/job/case.json").write_text(json.dumps({"services": services}))


def build_context() -> None:
    for directory in ["kept", "target", "node_modules", ".venv", "gofka-data", "__pycache__"]:
        run("install -D /dev/null", f"nested/{directory}/file")
    run("docker build --output /job/context --file - .", input="FROM scratch\nCOPY nested /\n")
    assert run("ls -A /job/context") == "kept\n"


def both_images() -> None:
    """They have the licences, and run as any user."""
    for image in [IMAGE, MINIMAL]:
        run("docker run --detach --name any --user 123456 --read-only", image)
        assert health("any") == "healthy"
        round_trip(inspect("any")["NetworkSettings"]["IPAddress"] + ":9092", "orders")
        run("docker cp any:/usr/share/doc/gofka /job/doc")
        assert "\ntokio " in Path("/job/doc/THIRD-PARTY-LICENSES.txt").read_text()
        assert "Apache License" in Path("/job/doc/LICENSE").read_text()
        run("rm -r /job/doc")
        run("docker rm --force any")


def one_node() -> None:
    """The images of Prometheus and Grafana are not available."""
    compose = f"docker compose {OWN_FILE}.yaml"
    run(f"{compose} up --wait")
    value = round_trip("127.0.0.1:9092", "orders")
    assert b"<html" in urlopen("http://localhost:8080/console/").read()
    assert json.load(urlopen("http://localhost:8080/registry/subjects")) == []
    run(f"{compose} down")
    # Earlier images created their volume like this.
    run("install -d -m 755 -o 65532 -g 65532 /var/lib/docker/volumes/gofka_data/_data")
    run(f"{compose} {OWN_FILE}-monitoring.yaml up --wait gofka")
    assert read("127.0.0.1:9092", "orders") == [value]
    scrape = "GET /metrics HTTP/1.0\r\nHost: gofka:8080\r\n\r\n"
    metrics = run(f"docker run -i --network gofka_default {IMAGE} nc gofka 8080", input=scrape)
    assert "\ngofka_broker_up 1" in metrics, metrics
    assert "sasl.username=alice" in run(f"{compose} exec gofka gofka user add alice --admin")


def three_nodes() -> None:
    compose = f"docker compose {OWN_FILE}-cluster.yaml"
    run(f"{compose} up --wait")
    run("/job/built/gofka cluster wait --nodes 3 -b 127.0.0.1:9092")
    value = round_trip("127.0.0.1:9093", "orders")
    run(f"{compose} stop gofka-1")
    assert read("127.0.0.1:9094", "orders") == [value]


def kafkas_files() -> None:
    by_broker_id = node("kafka", 9092, KAFKA_BROKER_ID="1")
    del by_broker_id["environment"]["KAFKA_NODE_ID"]
    for service in [
        node("kafka", 9092) | {"user": "1000"},
        node("kafka", 9092, KAFKA_LOG_DIRS="/var/lib/kafka/logs") | {"user": "appuser"},
        node("kafka", 9092, KAFKA_LOG_DIRS="/var/lib/kafka/logs"),
        by_broker_id,
    ]:
        describe(kafka=service)
        run(f"{COMPOSE} up --wait")
        round_trip("127.0.0.1:9092", "orders")
        run(f"{COMPOSE} down --volumes")


def tools_container() -> None:
    describe(kafka=node("kafka", 9092), tools={"image": IMAGE, "command": "sleep infinity"})
    run(f"{COMPOSE} up --wait")
    flags = "--bootstrap-server kafka:9092 --topic orders"
    seed = f"echo tea | kafka-console-producer {flags}; "
    seed += f"kafka-console-consumer {flags} --from-beginning --max-messages 1"
    assert run(f"{COMPOSE} run --no-TTY tools sh -ec", seed) == "tea\n"


def failing_checks() -> None:
    """A user's check has no start period. Outside Swarm, a node needs its quorum."""
    describe(
        own={"image": IMAGE, "command": "sleep infinity", "healthcheck": {"test": "false"}},
        alone=node("alone", 9092, KAFKA_CONTROLLER_QUORUM_VOTERS="1@alone:9093,2@absent:9093")
        | {"healthcheck": {"retries": 1}},
    )
    run(f"{COMPOSE} up --detach")
    assert "StartPeriod" not in inspect("case-own-1")["Config"]["Healthcheck"]
    assert health("case-own-1") == health("case-alone-1") == "unhealthy"
    assert "the node" in inspect("case-alone-1")["State"]["Health"]["Log"][-1]["Output"]


def published_port() -> None:
    """As on Docker Desktop, the client reaches the published port but not the container."""
    run("docker run --detach --name plain -p 9092:9092", IMAGE)
    assert health("plain") == "healthy"
    address = inspect("plain")["NetworkSettings"]["IPAddress"]
    run(f"iptables -I OUTPUT -m owner --uid-owner 4242 -d {address} -j REJECT")
    kcat = "timeout 90 setpriv --reuid 4242 kcat -t orders"
    assert "refused" in attempt(f"{kcat} -b {address}:9092 -L").stderr
    run(f"{kcat} -b localhost:9092 -m 30 -P", input="tea")
    assert run(f"{kcat} -b localhost:9092 -m 30 -C -e") == "tea\n"
    assert run(f"docker run {IMAGE} consume orders --to end -b {address}:9092") == "tea\n"


def mounted_file() -> None:
    protocols = "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:SASL_PLAINTEXT"
    service = node(
        "kafka",
        9092,
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=protocols,
        KAFKA_SASL_ENABLED_MECHANISMS="SCRAM-SHA-512",
        KAFKA_AUTO_CREATE_TOPICS_ENABLE="false",
        KAFKA_AUTHORIZER_CLASS_NAME="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        BILLING_PASSWORD="green tea",
    )
    run("install -m 644 compat-tests/image/compose/apply.yaml /job")
    mount = "/job/apply.yaml:/etc/gofka/apply.yaml:ro"
    describe(kafka=service | {"volumes": [mount], "read_only": True})
    billing = sasl("SCRAM-SHA-512", "billing", "green tea")
    run(f"{COMPOSE} up --wait")
    value = round_trip("127.0.0.1:9092", "orders", billing)
    assert is_refused("127.0.0.1:9092")
    run(f"{COMPOSE} restart")
    assert health("case-kafka-1") == "healthy"

    Path("/job/apply.yaml").write_text("topics:\n  - name: orders\n    partitons: 2\n")
    run(f"{COMPOSE} restart")
    assert health("case-kafka-1") == "unhealthy"
    assert "line 3" in run(f"{COMPOSE} logs")
    assert read("127.0.0.1:9092", "orders", billing) == [value]


def swarm() -> None:
    """Each node needs the name of the other, which exists only while that one is healthy."""
    services = {}
    for number in [1, 2]:
        name = f"k{number}"
        services[name] = {"hostname": name} | node(
            name,
            19090 + number,
            KAFKA_NODE_ID=str(number),
            KAFKA_LISTENERS=f"PLAINTEXT://:9092,CONTROLLER://{name}:9093,HOST://:9095",
            KAFKA_CONTROLLER_QUORUM_VOTERS="1@k1:9093,2@k2:9093",
        )
    describe(**services)
    run("docker swarm init --advertise-addr 192.0.2.1 --dispatcher-heartbeat 60s")
    run("docker stack deploy --resolve-image never --compose-file /job/case.json stack")
    wait_for(lambda: run("docker service ls --format {{.Replicas}}").split() == ["1/1"] * 2)
    run("/job/built/gofka cluster wait --nodes 2 -b 127.0.0.1:19091")
    round_trip("127.0.0.1:19092", "orders")
    assert len(run("docker stack ps --quiet stack").split()) == 2, "a task was replaced"


def testcontainers() -> None:
    # The image of the container that cleans up is not available.
    testcontainers_config.ryuk_disabled = True
    kafka = KafkaContainer(IMAGE).with_kraft().start(timeout=docker_engine.LIMIT)
    round_trip(kafka.get_bootstrap_server(), "orders")
    assert health(kafka.get_wrapped_container().id) == "healthy"
    kafka.stop()


SCENARIOS = [
    build_context,
    both_images,
    one_node,
    three_nodes,
    kafkas_files,
    tools_container,
    failing_checks,
    published_port,
    mounted_file,
    testcontainers,
    swarm,
]


def main(names: list[str]) -> int:
    scenarios = {scenario.__name__: scenario for scenario in SCENARIOS}
    docker_engine.start()
    docker_engine.build()
    print(f"built the images, {time.monotonic():.0f} s after the boot")
    failed = []
    for name in names or scenarios:
        start = time.monotonic()
        try:
            scenarios[name]()
            print(f"passed: {name} ({time.monotonic() - start:.0f} s)")
        except Exception:
            failed.append(name)
            print(f"FAILED: {name}\n{traceback.format_exc()}")
            docker_engine.print_containers()
        docker_engine.remove_containers()
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
