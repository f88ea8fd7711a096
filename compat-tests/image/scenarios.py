"""What users do with the container image: `scenarios.py BINARY NAME [BASE]`.

tests/operations/packages/image.rs runs each function that is listed in SCENARIOS.
"""

import json
import shutil
import sys
from pathlib import Path

import compose
from engine import Engine, Spec, run
from mounted_file import applied_in_a_cluster, bad_files_to_apply
from traffic import is_refused, kcat, read, round_trip, sasl

# 127.0.0.1 and ::1, as /proc/net shows them.
LOOPBACK = ("0100007F", "00000000000000000000000001000000")
KRAFT = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
    "CONTROLLER:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
}


def described(engine, name, variables=None):
    """The services of one of our files. Their mounts are copies that every user can read."""
    copy = engine.home / "compose"
    shutil.copytree(Path(__file__).with_name("compose"), copy, copy_function=shutil.copyfile)
    run("chmod", "-R", "a+rX", copy)
    return compose.services(copy / name, variables)


def output(container, line, input=""):
    done = container.exec("sh", "-c", line, input=input)
    assert done.returncode == 0, done
    return done.stdout


def listening_ports(container):
    """The ports that other containers can connect to."""
    rows = [line.split() for line in output(container, "cat /proc/net/tcp*").splitlines()]
    addresses = [row[1].split(":") for row in rows if row[3] == "0A"]
    return {int(port, 16) for host, port in addresses if host not in LOOPBACK}


def gofkas_own_arguments(engine):
    """The entry point, variables and volume of release 0.3.0."""
    spec = Spec("gofka", mounts=[("/var/lib/gofka", "data")], ports={9092: 9092})
    spec.environment = {"GOFKA_NUM_PARTITIONS": "3", "KAFKA_BOOTSTRAP_SERVERS": "elsewhere:1"}
    spec.command = ["--advertised.listeners=PLAINTEXT://gofka:9092"]
    node = engine.start(spec)
    node.wait_until_healthy()
    value = round_trip("localhost:9092", "orders")
    assert listening_ports(node) == {8080, 9092}
    # The system has a `logger` too.
    for command, expected in [("topic", "orders\t3\t"), ("logger", "root")]:
        client = engine.start(Spec("client", command=[command, "list", "-b", "gofka:9092"]))
        assert client.wait() == 0 and expected in client.output(), client.output()
    assert node.stop() == 0

    spec.mounts.append(("/var/lib/kafka/data", "empty"))
    node = engine.start(spec)
    node.wait_until_healthy()
    assert read("localhost:9092", "orders") == [value]
    assert node.stop() == 0

    spec.environment["KAFKA_LOG_DIRS"] = "/var/lib/kafka/data"
    node = engine.start(spec)
    assert node.wait() == 1 and "/var/lib/gofka has" in node.output(), node.output()


def apache_cluster(engine):
    services = described(engine, "apache-cluster.yaml")
    ann, values = sasl("PLAIN", "ann", "green tea"), []
    # The second time, the containers are new and have other addresses.
    for _ in range(2):
        containers = compose.up(engine, services)
        init = containers.pop("init")
        assert init.wait() == 0, init.output()
        for node in containers.values():
            node.wait_until_healthy()
            assert node.output().count("KAFKA_HEAP_OPTS") == 1, node.output()
        values.append(round_trip("localhost:29092", "orders", ann))
        assert sorted(read("localhost:39092", "orders", ann)) == sorted(values)
        assert is_refused("localhost:29092")
        assert is_refused("localhost:39092", sasl("PLAIN", "ann", "tea"))
        said = output(containers["west"], "kafka-cluster cluster-id -b localhost:19093")
        assert said == "Cluster ID: q1Sh-9_ISia_zwGINzRvyQ\n"
        metadata = json.loads(kcat("east:19093", None, "-L", "-J").stdout)
        assert sorted(broker["id"] for broker in metadata["brokers"]) == [2, 3]
        assert [len(it["replicas"]) for it in metadata["topics"][-1]["partitions"]] == [2, 2]
        for name in ["west", "east", "controller"]:
            assert containers[name].stop() == 0, containers[name].output()


def switch_for_kafkas_variables(engine):
    """The node keeps its data and its cluster ID, however the switch is written."""
    values = []
    for switch in [" TRUE", "true", "false"]:
        variables = {"GOFKA_KAFKA_ENV": switch, "CLUSTER_ID": "" if values else "abc"}
        spec = Spec(
            "kafka", environment=KRAFT | variables, mounts=[("/var/lib/kafka/data", "data")]
        )
        node = engine.start(spec)
        node.wait_until_healthy()
        values.append(round_trip("kafka:9092", "orders"))
        assert read("kafka:9092", "orders") == values
        assert output(node, "kafka-cluster cluster-id -b localhost:9092") == "Cluster ID: abc\n"
        assert node.stop() == 0


def mounted_settings(engine):
    """Settings that cannot be read stop the start, and their data directory is kept."""
    config = engine.home / "config"
    config.mkdir(mode=0o700)
    (config / "server.properties").write_text("log.dirs = /var/lib/kafka/data/own \r\n")
    (config / "server.properties").chmod(0o644)
    mounts = [("/mnt/shared/config", config), ("/var/lib/kafka/data", "data")]

    def start(*command, **variables):
        spec = Spec("kafka", environment=KRAFT | variables, mounts=mounts, command=list(command))
        return engine.start(spec)

    def assert_fails(node, cause):
        assert node.wait() == 1 and cause in node.output(), node.output()

    assert_fails(start(), "cannot enter /mnt/shared/config")
    mounts[0] = ("/etc/kafka/kraft", config)
    node = start("kafka-server-start.sh", "/etc/kafka/kraft/server.properties")
    assert_fails(node, "cannot enter /etc/kafka/kraft")
    mounts[0] = ("/mnt/shared/config", config)
    config.chmod(0o755)
    missing, present = "/etc/kafka/secrets/sasl.properties", "/mnt/shared/config/server.properties"
    assert_fails(start("kafka-server-start.sh", missing), missing)
    assert_fails(start("kafka-server-start.sh", present, GOFKA_KAFKA_ENV="false"), "is read only")
    values = []
    for switch in ["true", "false"]:
        node = start(GOFKA_KAFKA_ENV=switch)
        node.wait_until_healthy()
        values.append(round_trip("kafka:9092", "orders"))
        assert read("kafka:9092", "orders") == values
        assert node.stop() == 0


def bitnamis_default_password(engine):
    """The warning stays for as long as the password works."""
    service = described(engine, "bitnami-users.yaml")["kafka"]
    for password in ["bitnami", "a-strong-one"]:
        users = {"KAFKA_CLIENT_USERS": "user", "KAFKA_CLIENT_PASSWORDS": password}
        service["environment"] |= users
        node = compose.up(engine, {"kafka": service})["kafka"]
        node.wait_until(lambda node=node: "gofka user passwd user" in node.output())
        node.wait_until_healthy()
        assert node.stop() == 0


def bitnami_users(engine):
    services = described(engine, "bitnami-users.yaml")
    node = compose.up(engine, services)["kafka"]
    node.wait_until_healthy(compose.health_check(services["kafka"]))
    mechanisms = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
    values = [round_trip("kafka:9092", "orders", sasl(it, "bob", "c0ffee")) for it in mechanisms]
    assert is_refused("kafka:9092", sasl("PLAIN", "user", "bitnami"))
    assert listening_ports(node) == {9092, 9093}, listening_ports(node)
    output(node, "gofka user passwd ann --password-file - -b localhost:9095", input="another one")
    assert node.stop() == 0

    node = compose.up(engine, services)["kafka"]
    node.wait_until_healthy()
    assert read("kafka:9092", "orders", sasl("SCRAM-SHA-512", "ann", "another one")) == values
    assert is_refused("kafka:9092", sasl("SCRAM-SHA-512", "ann", "tea"))


def confluent_tls(engine):
    secrets = engine.home / "secrets"
    secrets.mkdir()
    certificate, key = secrets / "ca.pem", secrets / "key.pem"
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
    names = "-addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE"
    run("openssl", *request.split(), *names.split(), "-keyout", key, "-out", certificate)
    export = ["pkcs12", "-export", "-passout", "pass:open sesame", "-inkey", key]
    run("openssl", *export, "-in", certificate, "-out", secrets / "node.p12")
    (secrets / "password").write_text("open sesame\r\n")
    run("chmod", "-R", "a+rX", secrets)
    services = described(engine, "confluent-tls.yaml", {"SECRETS": str(secrets)})
    node = compose.up(engine, services)["kafka"]
    node.wait_until_healthy()

    tls = {"security.protocol": "SSL", "ssl.ca.location": str(certificate)}
    known = {**tls, "ssl.certificate.location": str(certificate), "ssl.key.location": str(key)}
    round_trip("localhost:9092", "orders", known)
    assert is_refused("localhost:9092", tls) and is_refused("localhost:9092")
    metadata = json.loads(kcat("localhost:9092", known, "-L", "-J", "-t", "orders").stdout)
    assert (metadata["brokers"][0]["id"], len(metadata["topics"][0]["partitions"])) == (7, 4)
    assert "overrides listeners=PLAINTEXT://:9092" in node.output()


def users_and_directories(engine: Engine) -> None:
    writable = "/etc/kafka/{.,secrets} /opt/kafka/{.,config} /mnt/shared/config /home/appuser "
    writable += "/var/{lib,log}/kafka /usr/logs {/opt,}/bitnami/kafka/config"
    for user, directory in [
        ("", "/var/lib/kafka/logs"),
        ("1000", ""),
        ("appuser", "/opt/kafka/data"),
        ("123456:0", ""),
    ]:
        variables = KRAFT | {"KAFKA_LOG_DIRS": directory}
        node = engine.start(Spec("kafka", environment=variables, user=user))
        node.wait_until_healthy()
        output(node, f"test -f {directory or '/var/lib/gofka'}/meta.properties")
        output(node, f"set -e; for directory in {writable}; do touch $directory/new; done")
        assert output(node, "id -u appuser") == "1000\n"
        assert node.stop() == 0


def tools_containers(engine: Engine) -> None:
    """The check passes without a node, unless a script is about to start one."""
    for command, variables in [
        (["sleep", "infinity"], KRAFT),
        (["bash", "-c", "while true; do sleep 30; done"], KRAFT),
        (["sh", "-c", "true; sleep 1d; true"], {"KAFKA_BROKER_ID": "ignored"}),
        (["cluster", "wait", "-b", "localhost:9092"], {}),
    ]:
        engine.start(Spec("tools", command=command, environment=variables)).wait_until_healthy()
    late = engine.start(Spec("late", command=["sh", "-c", "sleep 1d; /etc/kafka/docker/run"]))
    assert late.check_health().returncode == 1


def other_http_address(engine: Engine) -> None:
    """The check finds such a node, and leaves no process behind."""
    node = engine.start(Spec("kafka", command=["--http.addr=:9644"], environment=KRAFT))
    node.wait_until_healthy()
    for _ in range(10):
        assert node.check_health().returncode == 0
    assert node.exec("sh", "-c", "grep -s zombie /proc/[0-9]*/status").stdout == ""


def testcontainers(engine):
    """The ways in which the modules start a container: a shell waits for a script of theirs."""
    scripts = "/etc/confluent/docker"
    format_line = (
        'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" '
        '-c /etc/kafka/kafka.properties --add-scram "SCRAM-SHA-512=[name=ann,password=tea]"'
    )
    by_steps = f""". {scripts}/bash-config
        sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' {scripts}/configure
        echo '{format_line}' >> {scripts}/configure
        echo '' > {scripts}/ensure
        {scripts}/configure
        {scripts}/launch"""
    protocols = "BROKER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
    with_scram = {
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": protocols,
        "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
    }
    wait = "while [ ! -f /start.sh ]; do sleep 0.1; done; /start.sh"
    for port, entrypoint, start, variables, client in [
        (30001, None, "/etc/kafka/docker/run", {}, None),
        (30002, ["sh"], f"{scripts}/run", {}, None),
        (30003, ["sh"], by_steps, with_scram, sasl("SCRAM-SHA-512", "ann", "tea")),
    ]:
        spec = Spec("kafka", environment=KRAFT | variables, ports={port: 9093})
        spec.entrypoint, spec.command = entrypoint, ["sh", "-c", wait][len(entrypoint or []) :]
        node = engine.start(spec)
        listeners = f"PLAINTEXT://localhost:{port},BROKER://$(hostname -i):9092"
        script = f"#!/bin/bash\nexport KAFKA_ADVERTISED_LISTENERS={listeners}\n{start}\n"
        node.copy("/start.sh", script, 0o755)
        for line in ["Transitioning from RECOVERY to RUNNING", "Kafka Server started"]:
            node.wait_until(lambda line=line, node=node: line in node.output())
        round_trip(f"localhost:{port}", "orders", client)


def kafkas_tools(engine):
    create = "kafka-topics --bootstrap-server kafka:9092 --create --topic"
    # An init container may start before the broker's name exists.
    init = engine.start(Spec("init", command=["bash", "-ec", f"{create} a.1; {create} b"]))
    node = engine.start(Spec("kafka", environment=KRAFT))
    assert init.wait() == 0, init.output()
    output(node, "cub kafka-ready -b localhost:9092 1 60")
    topics = "/opt/kafka/bin/kafka-topics.sh --bootstrap-server=localhost:9092"
    assert output(node, f"{topics} --list --exclude-internal") == "a.1\nb\n"
    assert output(node, f"{topics} --list --topic 'a.*,c'") == "a.1\n"
    output(node, f"{topics} --create --topic b --if-not-exists --replication-factor -1")
    assert "LEADER" in output(node, f"{topics} --describe --topic b").upper()
    assert output(node, f"{topics} --describe --topic c --if-exists") == ""
    broker = "--bootstrap-server PLAINTEXT://localhost:9092"
    output(node, f"echo hello | kafka-console-producer {broker} --topic b")
    for line, expected in [
        (f"kafka-console-consumer {broker} --topic b --from-beginning --max-messages 1", "hello"),
        (f"kafka-get-offsets.sh {broker} --topic b", "b:0:1"),
        (f"kafka-configs {broker} --describe --topic b", "Dynamic configs for topic b"),
        (f"kafka-consumer-groups {broker} --list --state", "GROUP"),
        (f"kafka-metadata-quorum {broker} describe --status", "ClusterId:"),
        (f"kafka-cluster cluster-id {broker}", "Cluster ID:"),
    ]:
        assert output(node, line).startswith(expected), line
    for line, expected in [
        (f"{topics} --describe --topic c", "Topic 'c' does not exist"),
        (f"{topics} --create --topic b", "already exists"),
        (f"{topics} --create --topic '$(touch /tmp/x)'", "$(touch /tmp/x)"),
        ("kafka-features describe", "gofka feature"),
        (f"{topics} --list --zookeeper a:2181", "--zookeeper is not supported"),
        (f"{topics} --list --partitions 1", "--partitions together with these flags"),
        (f"{topics} --create --topic", "--topic requires a value"),
        ("kafka-cluster list-endpoints --bootstrap-controller b:9094", "gofka cluster status"),
        ("kafka-topics --list", "--bootstrap-server is required"),
        ("kafka-console-consumer.sh --skip-message-on-error", "gofka consume"),
        ("kafka-storage format -c /etc/kafka/kafka.properties", "requires --cluster-id"),
    ]:
        done = node.exec("sh", "-c", line)
        assert done.returncode == 1 and expected in done.stderr, done


SCENARIOS = [
    gofkas_own_arguments,
    apache_cluster,
    switch_for_kafkas_variables,
    mounted_settings,
    bitnamis_default_password,
    bitnami_users,
    confluent_tls,
    users_and_directories,
    tools_containers,
    other_http_address,
    applied_in_a_cluster,
    bad_files_to_apply,
    testcontainers,
    kafkas_tools,
]

if __name__ == "__main__":
    binary, name, *base = sys.argv[1:]
    with Engine(binary, *base) as engine:
        {scenario.__name__: scenario for scenario in SCENARIOS}[name](engine)
