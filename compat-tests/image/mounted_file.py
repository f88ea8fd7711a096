"""The scenarios in which the image applies a mounted file."""

from pathlib import Path

from engine import Container, Engine, Spec
from traffic import is_refused, round_trip, sasl

TARGET = "/etc/gofka/apply.yaml"
HEALTH = "/usr/libexec/gofka/health.sh"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def write(engine: Engine, text: str) -> Path:
    file: Path = engine.home / "apply.yaml"
    file.write_text(text)
    file.chmod(0o644)
    return file


def applied_in_a_cluster(engine: Engine) -> None:
    """All listeners need credentials, and the topic needs a broker that starts late."""
    text = (Path(__file__).parent / "compose/apply.yaml").read_text()
    text = text.replace("partitions: 2", "partitions: 2\n    replication_factor: 2")
    file = write(engine, text)

    def start(number: int, role: str, listener: str) -> Container:
        variables = {
            "KAFKA_NODE_ID": str(number),
            "KAFKA_PROCESS_ROLES": role,
            "KAFKA_LISTENERS": listener,
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@k1:9093",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
            "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
            "KAFKA_AUTO_CREATE_TOPICS_ENABLE": "false",
            "KAFKA_AUTHORIZER_CLASS_NAME": AUTHORIZER,
            "BILLING_PASSWORD": "green tea",
        }
        name = f"k{number}"
        mounts = [(TARGET, file), ("/var/lib/gofka", name)]
        return engine.start(Spec(name, hostname=name, environment=variables, mounts=mounts))

    billing = sasl("SCRAM-SHA-512", "billing", "green tea")
    start(1, "controller", "CONTROLLER://:9093").wait_until_healthy()
    first = start(2, "broker", "USERS://k2:7000")
    first.wait_until(lambda: "cannot apply" in first.output())
    assert first.exec(HEALTH).returncode != 0
    brokers = [first, start(3, "broker", "USERS://:7001")]
    for broker in brokers:
        broker.wait_until_healthy()
    round_trip("k2:7000", "orders", billing)
    assert is_refused("k3:7001")

    for broker in brokers:
        assert broker.stop() == 0 and "green tea" not in broker.output(), broker.output()
    write(engine, text.replace("topics:\n", "topics:\n  - name: invoices\n"))
    for broker in [start(2, "broker", "USERS://k2:7000"), start(3, "broker", "USERS://:7001")]:
        broker.wait_until_healthy()
    assert "invoices" in broker.exec("gofka", "topic", "list", "-b", "localhost:7001").stdout
    round_trip("k3:7001", "orders", billing)


def bad_files_to_apply(engine: Engine) -> None:
    file = write(engine, "topics:\n  - name: orders\n    partitons: 2\n")
    node = engine.start(Spec("kafka", mounts=[(TARGET, file)], command=["--addr=:7000"]))
    node.wait_until(lambda: "line 3" in node.output())
    check = node.check_health()
    assert check.returncode == 1 and "line 3" in check.stdout, check
    write(engine, "topics:\n  - name: orders\n    partitions: 2\n")
    node.wait_until_healthy()
    assert "orders\t2\t" in node.exec("gofka", "topic", "list", "-b", "localhost:7000").stdout

    direct = engine.start(Spec("direct", mounts=[(TARGET, file)], entrypoint=["gofka"]))
    direct.wait_until(lambda: "image's own scripts" in direct.exec(HEALTH).stderr)

    file.chmod(0o600)
    for mounts, cause in [
        ([(TARGET, file)], "cannot read"),
        ([(TARGET, "empty")], "is a directory"),
        ([(TARGET, file), ("/etc/gofka/apply.toml", file)], "only one file"),
    ]:
        node = engine.start(Spec("kafka", mounts=mounts))
        assert node.wait() == 1 and cause in node.output(), node.output()
