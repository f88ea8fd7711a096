"""The rate, the memory limit, key stores, and how `gofka produce` and the console treat a copy."""

import json
import os
import subprocess
import time
import urllib.request
from pathlib import Path

import pytest
from pytest_gofka import GofkaDevError
from sources import (
    LIMIT,
    TOOLS,
    Kafka,
    cut_over,
    eventually,
    mirror,
    producer,
    read,
    rows,
    send,
    state,
    values,
)

# The client's certificate has no extensions, and so has version 1.
MAKE_STORES = """
key="-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
openssl req -x509 $key -subj /CN=localhost -keyout ca.key -out ca.crt
cat ca.key ca.crt > broker.pem
openssl req -new $key -subj /CN=link -keyout link.key -out request
openssl x509 -req -in request -CA ca.crt -CAkey ca.key -CAcreateserial -out link.crt
openssl pkcs12 -export -in link.crt -inkey link.key -certfile ca.crt -passout pass:secret -out p12
jks="-noprompt -deststoretype JKS -deststorepass secret"
keytool -importkeystore -srckeystore p12 -srcstorepass secret -destkeystore key.jks $jks
keytool -importcert -noprompt -file ca.crt -keystore trust.jks -storetype JKS -storepass secret
"""
MUTUAL_TLS = """listeners=PLAINTEXT://127.0.0.1:{0},CONTROLLER://127.0.0.1:{1},SSL://localhost:{2}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL
ssl.client.auth=required
ssl.keystore.type=PEM
ssl.keystore.location=HOME/broker.pem
ssl.truststore.location=HOME/trust.jks
"""


def console_copy(broker, topic):
    url = f"{broker.console_url.rstrip('/')}/console/api/topics?name={topic}"
    with urllib.request.urlopen(url) as response:
        return json.load(response)[0]["mirror_copy"]


def partition_errors(broker):
    found = rows(broker, "mirror", "describe", "old", "--partitions")
    return {(row["topic"], row["partition"]): row["error"] for row in found if row["error"]}


def test_the_copy_and_verify_obey_the_rate(source, gofka):
    source.create_topic("large")
    send(producer(source, batch_size=20_000), "large", ["x" * 10_000] * 100)
    # Each response but the last is followed by its pause, and has at most a quarter of a second's
    # bytes. A slow machine can only take longer.
    least = (1_000_000 - 500_000 / 4) / 500_000
    started = time.monotonic()
    mirror(gofka, source, "large", "--rate=500000")
    assert time.monotonic() - started >= least
    started = time.monotonic()
    gofka.run("mirror", "verify", "old")
    assert time.monotonic() - started >= least


def test_verify_waits_longer_than_a_request_may_take(source, gofka):
    source.create_topic("large")
    sender = producer(source)
    send(sender, "large", ["x" * 360_000])
    send(sender, "large", ["y"])
    mirror(gofka, source, "large")
    gofka.run("mirror", "alter", "old", "--rate=100")
    with pytest.raises(GofkaDevError, match="raise it with gofka mirror alter old --rate"):
        gofka.run("mirror", "verify", "old")
    gofka.run("mirror", "alter", "old", "--rate=10000")
    assert rows(gofka, "mirror", "verify", "old")[0]["equal"] == 2


def test_a_batch_above_the_memory_limit_stalls_only_its_partition(source, gofka):
    source.create_topic("large", partitions=3, config={"max.message.bytes": 5_000_000})
    mirror(gofka, source, "large,orders", "--memory=2MiB")
    sender = producer(source, message_max_bytes=5_000_000)
    send(sender, "large", ["x" * 3_000_000], partition=0)
    # The headers of other partitions decide whether this one fits.
    send(sender, "large", ["x" * (2**21 - 160)], partition=2)
    eventually(lambda: ("large", 0) in partition_errors(gofka))
    send(sender, "large", ["x" * 3_000_000], partition=2)
    eventually(lambda: ("large", 2) in partition_errors(gofka))
    send(sender, "large", ["small"], partition=1)
    source.produce("orders", ["d"])
    eventually(lambda: "small" in values(gofka, "large"))
    eventually(lambda: values(gofka, "orders") == list("abcd"))
    errors = partition_errors(gofka)
    assert list(errors) == [("large", 0), ("large", 2)]
    assert "offset 0" in errors["large", 0] and "alter old --memory" in errors["large", 0]
    eventually(lambda: state(gofka, "large")["lag"] == 4 - len(values(gofka, "large")))
    gofka.run("mirror", "alter", "old", "--memory=8MiB")
    eventually(lambda: read(gofka, "large") == read(source, "large"))
    assert partition_errors(gofka) == {}


def test_a_stalled_partition_continues_when_the_source_deletes_the_batch(source, gofka):
    source.create_topic("large", config={"max.message.bytes": 5_000_000})
    mirror(gofka, source, "large", "--memory=2MiB")
    send(producer(source, message_max_bytes=5_000_000), "large", ["x" * 3_000_000])
    eventually(lambda: partition_errors(gofka))
    source.run("topic", "trim", "large", "--before=end", "--yes")
    source.produce("large", ["small"])
    eventually(lambda: state(gofka, "large")["lag"] == 0)
    eventually(lambda: values(gofka, "large") == ["small"])


def test_produce_says_that_a_copy_is_read_only(source, gofka):
    mirror(gofka, source, "orders")
    for lines in [1, 50_000]:
        with pytest.raises(GofkaDevError, match="read-only copy of mirror old") as refusal:
            gofka.run("produce", "orders", input="d\n" * lines)
        assert source.bootstrap_servers in str(refusal.value)
        assert "gofka mirror stop old --topics orders" in str(refusal.value)


def test_the_console_shows_the_state_of_a_copy(source, gofka):
    def wait_for(topic, expected):
        eventually(lambda: console_copy(gofka, topic)["state"] == expected)

    source.produce("bills", ["a"])
    source.produce("moved", ["a"])
    mirror(gofka, source, "orders,bills,moved")
    wait_for("orders", "current")
    cut_over(gofka, "--topics=moved")
    assert console_copy(gofka, "moved") is None
    gofka.run("mirror", "stop", "old", "--topics=orders", "--yes", "--quiet-period=1h")
    wait_for("orders", "stopping")
    gofka.run("mirror", "resume", "old", "--topics=orders")
    source.run("topic", "delete", "bills", "--yes")
    source.create_topic("bills")
    wait_for("bills", "failed")
    assert "created again" in console_copy(gofka, "bills")["problem"]
    source.faults.kill(1)
    wait_for("orders", "broken")
    source.faults.start(1)
    gofka.run("mirror", "pause", "old", "--topics=orders")
    wait_for("orders", "paused")
    send(producer(source, batch_size=20_000), "orders", ["x" * 10_000] * 100)
    gofka.run("mirror", "alter", "old", "--rate=5000")
    gofka.run("mirror", "resume", "old", "--topics=orders")
    wait_for("orders", "behind")


def test_the_console_does_not_offer_to_produce_to_a_copy(source, gofka):
    mirror(gofka, source, "orders")
    gofka.run("mirror", "pause", "old")
    gofka.create_topic("local")
    script = Path(__file__).parents[1] / "clients/node/console-copy.js"
    tools = {"NODE_PATH": str(TOOLS / "node/node_modules"), "CHROMIUM": "/usr/bin/chromium"}
    command = ["node", script, gofka.console_url.rstrip("/")]
    subprocess.run(command, env=os.environ | tools, check=True, timeout=LIMIT)


def test_jks_stores_with_a_version_1_certificate_are_accepted(tmp_path, gofka):
    subprocess.run(["sh", "-ec", MAKE_STORES], cwd=tmp_path, check=True)
    settings = tmp_path / "client.properties"
    settings.write_text(
        f"security.protocol=SSL\nssl.truststore.location={tmp_path}/trust.jks\n"
        f"ssl.keystore.location={tmp_path}/key.jks\nssl.keystore.password=secret\n"
    )
    with Kafka(tmp_path, settings=MUTUAL_TLS.replace("HOME", str(tmp_path))) as kafka:
        kafka.bootstrap_servers = f"localhost:{kafka.ports[0][2]}"
        kafka.run("topic", "create", "orders", f"--command-config={settings}")
        kafka.run("produce", "orders", f"--command-config={settings}", input="a\n")
        mirror(gofka, kafka, "orders", f"--source-config={settings}")
        assert values(gofka, "orders") == ["a"]
