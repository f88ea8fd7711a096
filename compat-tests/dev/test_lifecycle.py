"""How `gofka dev` starts and stops, its seed files, and the pytest plugin."""

import json
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import KafkaException, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from conftest import eventually, values
from pytest_gofka import Broker, GofkaDevError

GOFKA = os.environ["GOFKA_BIN"]
SEED = """
[[schemas]]
subject = "orders-value"
file = "order.avsc"

[[topics]]
name = "orders"
partitions = 2
config = { retention.ms = "1d" }
schema = "orders-value"
records = [{ key = "a", value = { id = 1 }, partition = 1 }]
records_file = "more.jsonl"

[[users]]
name = "ann"
password = "green tea"
topics = ["orders"]
read = true
"""
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}


@pytest.fixture
def home(tmp_path, monkeypatch):
    """The directory for temporary data. Nothing may be left in it, and no process may use it."""
    directory = tmp_path / "tmp"
    directory.mkdir()
    monkeypatch.setenv("TMPDIR", str(directory))
    yield directory
    eventually(lambda: not processes_in(directory) and not list(directory.glob("gofka-dev-*")))


def processes_in(directory):
    found = subprocess.run(["pgrep", "-f", f"{directory}/gofka-dev-"], capture_output=True)
    return found.stdout.split()


def dev(*flags):
    words = [GOFKA, "dev", *flags]
    process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    return process, json.loads(process.stdout.readline())


@pytest.mark.parametrize("end", [signal.SIGTERM, signal.SIGINT, signal.SIGKILL, "eof"])
def test_nothing_is_left_however_it_ends(home, end):
    process, ready = dev("--nodes=3", "--stop-on-eof")
    assert Path(ready["directory"]).parent == home and len(processes_in(home)) == 3
    subprocess.run([GOFKA, "fault", "pause", "2", "--url", ready["faults"]], check=True)
    paused = subprocess.run(["pgrep", "-r", "T", "-f", ready["directory"]], capture_output=True)
    assert len(paused.stdout.split()) == 1
    if end != "eof":
        process.send_signal(end)
        process.wait()
    assert process.communicate()[0] == b""
    assert process.returncode == (-end if end == signal.SIGKILL else 0)


def test_a_single_paused_node_cleans_up_after_a_kill(home):
    process, ready = dev("--stop-on-eof")
    subprocess.run([GOFKA, "fault", "pause", "1", "--url", ready["faults"]], check=True)
    process.kill()
    assert process.communicate()[0] == b""


def test_the_fault_command_finds_its_cluster_even_if_all_nodes_are_down(home):
    def fault(*words):
        return subprocess.run([GOFKA, "fault", *words], capture_output=True, text=True)

    first, ready = dev("--stop-on-eof")
    assert fault("kill", "1").stdout == "node 1 was killed\n"
    second, _ = dev("--stop-on-eof")
    assert "choose one with -b" in fault("list").stderr
    assert fault("start", "1", "-b", ready["bootstrap_servers"]).stdout == "node 1 is ready\n"
    first.communicate()
    second.communicate()


def test_a_killed_test_runner_leaves_nothing(home):
    program = "import os, pytest_gofka; broker = pytest_gofka.Broker(); os.killpg(0, 9)"
    assert subprocess.run([sys.executable, "-c", program], start_new_session=True).returncode == -9


def test_a_command_gets_the_addresses_and_gives_its_status(home, tmp_path, monkeypatch):
    # The settings of the user's real broker must not reach the nodes.
    monkeypatch.setenv("GOFKA_LOG_DIRS", str(tmp_path / "real"))
    script = """set -e
        echo a | "$0" produce orders -b "$KAFKA_BOOTSTRAP_SERVERS"
        "$0" schema list --registry "$SCHEMA_REGISTRY_URL" -b "$KAFKA_BOOTSTRAP_SERVERS"
        "$0" fault restart 1 > /dev/null
        "$0" consume orders --to end -b "$KAFKA_BOOTSTRAP_SERVERS"
        exit 7"""
    for words, status, output in [
        (["sh", "-c", script, GOFKA], 7, b"a\n"),
        (["sh", "-c", "kill -TERM $PPID; exec sleep 600"], 143, b""),
        (["no-such-program"], 127, b""),
    ]:
        done = subprocess.run([GOFKA, "dev", "--", *words], stdout=subprocess.PIPE)
        assert (done.returncode, done.stdout) == (status, output)
    assert not (tmp_path / "real").exists()


def test_a_failed_start_names_its_cause(home, tmp_path):
    (tmp_path / "seed.toml").write_text("[[topics]]\nname = 'a b'")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for flag, expected in [
            (f"--port={taken.getsockname()[1]}", "in use"),
            ("--set=num.partition=3", "Did you mean num.partitions?"),
            (f"--set=log.dirs={tmp_path}", "chooses log.dirs itself"),
            (f"--seed={tmp_path}/seed.toml", "seed.toml: line 1: the topic name is invalid"),
        ]:
            done = subprocess.run([GOFKA, "dev", flag], capture_output=True, text=True)
            assert (done.returncode, done.stdout) == (1, "") and expected in done.stderr, done


def test_the_port_of_a_killed_node_stays_reserved(gofka_broker):
    host, port = gofka_broker.bootstrap_servers.split(":")
    gofka_broker.faults.kill(1)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((host, port))
    with socket.socket() as other, pytest.raises(OSError, match="in use"):
        other.bind((host, int(port)))
    gofka_broker.faults.start(1)


@pytest.mark.parametrize("nodes, tls, encoding", [(1, False, "utf-8-sig"), (3, True, "utf-16")])
def test_a_seed_creates_schemas_topics_records_and_users(tmp_path, nodes, tls, encoding):
    (tmp_path / "seed.toml").write_bytes(SEED.replace("\n", "\r\n").encode(encoding))
    (tmp_path / "order.avsc").write_text(json.dumps(ORDER))
    (tmp_path / "more.jsonl").write_bytes(b'\r\n{"value": {"id": 2}, "partition": 0}\r\n')
    with Broker(seed=tmp_path / "seed.toml", nodes=nodes, tls=tls) as broker:
        assert [it.value[5:] for it in broker.records("orders")] == [b"\4", b"\2"]
        assert "retention.ms\t86400000" in broker.run("config", "list", "--topic=orders")
        assert broker.passwords["ann"] == "green tea"
        assert "User:ann" in broker.run("acl", "list", "--topic=orders")


@pytest.mark.gofka(tls=True)
def test_with_tls_only_users_can_connect(gofka_broker):
    broker, config = gofka_broker, gofka_broker.client_config
    rule = broker.faults.add(api="Produce", lose_response=True)
    producer = Producer({**config, "enable.idempotence": True})
    producer.produce("orders", "a")
    assert (producer.flush(), rule.hits, values(broker)) == (0, 1, ["a"])
    for wrong in [{"security.protocol": "PLAINTEXT"}, {"sasl.password": "wrong"}]:
        with pytest.raises(KafkaException):
            Producer({**config, **wrong}).list_topics(timeout=1)
    registry = {"url": broker.registry_url, "ssl.ca.location": config["ssl.ca.location"]}
    registry["basic.auth.user.info"] = f"dev:{broker.passwords['dev']}"
    assert SchemaRegistryClient(registry).get_subjects() == []

    broker.faults.restart(1)
    producer.produce("orders", "b")
    assert (producer.flush(), values(broker)) == (0, ["a", "b"])


def test_group_timers_are_short_and_can_be_overridden():
    with Broker(settings={"group.consumer.heartbeat.interval.ms": 7}) as broker:
        lines = broker.run("config", "list", "--broker=1", "--all").splitlines()
    settings = dict(line.split("\t")[:2] for line in lines)
    assert settings["group.consumer.heartbeat.interval.ms"] == "7"
    assert settings["group.consumer.session.timeout.ms"] == "5000"
    assert settings["group.streams.initial.rebalance.delay.ms"] == "0"


def test_the_fixtures_work_with_xdist(pytester, home):
    pytester.makepyfile("""
        import pytest

        @pytest.mark.parametrize("number", range(6))
        def test_fresh(gofka_broker, number):
            gofka_broker.create_topic("orders")

        @pytest.mark.parametrize("number", range(4))
        def test_shared(gofka_shared_broker, number):
            assert gofka_shared_broker.run("fault", "list") == ""
            gofka_shared_broker.faults.add(disconnect=True)

        @pytest.mark.gofka(tls=True)
        def test_marker_without_effect(gofka_shared_broker):
            pass
    """)
    pytester.runpytest_subprocess("-n2").assert_outcomes(passed=10, errors=1)


def test_a_missing_program_is_named(monkeypatch):
    monkeypatch.setenv("GOFKA_BIN", "/no/such/gofka")
    with pytest.raises(GofkaDevError, match="GOFKA_BIN is /no/such/gofka"):
        Broker()
