"""Programs that were not written for Gofka send records."""

import json
from pathlib import Path

from programs import (
    HERE,
    LIMIT,
    accepts,
    eventually,
    free_port,
    output,
    peer,
    peer_environment,
    running,
)
from pytest_gofka import Broker

SYSLOG_NG = """@version: current
log {
  source { file("%(log)s" flags(no-parse)); };
  destination {
    http(url("%(url)s") method("POST") headers("Content-Type: application/x-ndjson")
         body("$(format-json message=$MESSAGE)") batch-lines(50) batch-timeout(100) time-reopen(1));
  };
  flags(flow-control);
};
"""


def test_alertmanager_posts_its_webhook(gofka: Broker, rest: str, tmp_path: Path) -> None:
    receiver = {"name": "gofka", "webhook_configs": [{"url": f"{rest}/topics/alerts?key=prod"}]}
    route = {"receiver": "gofka", "group_wait": "0s", "group_by": ["alertname"]}
    (tmp_path / "alertmanager.yml").write_text(
        json.dumps({"route": route, "receivers": [receiver]})
    )
    port = free_port()
    # Debian's build has a fixed path to its templates, so it gets a mount namespace.
    script = 'mount --bind "$0" /usr/share && exec "$@"'
    words = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, peer("debian/usr/share")]
    words += [peer("debian/usr/bin/prometheus-alertmanager"), "--config.file=alertmanager.yml"]
    words += [f"--web.listen-address=127.0.0.1:{port}", "--cluster.listen-address="]
    with running(*words, "--storage.path=data", cwd=tmp_path, env=peer_environment()):
        eventually(lambda: accepts(port))
        amtool = [peer("debian/usr/bin/amtool"), f"--alertmanager.url=http://127.0.0.1:{port}"]
        for name in ["DiskFull", "Überlast"]:
            output(*amtool, "alert", "add", f"alertname={name}", env=peer_environment())
        records = gofka.wait_for_records("alerts", 2, timeout=LIMIT)
    assert [record.key for record in records] == [b"prod", b"prod"]
    names = {json.loads(record.value)["alerts"][0]["labels"]["alertname"] for record in records}
    assert names == {"DiskFull", "Überlast"}


def test_syslog_ng_sends_a_failed_batch_again(gofka: Broker, rest: str, tmp_path: Path) -> None:
    messages = [f'line {number} says "grüß dich"' for number in range(500)]
    log = tmp_path / "log"
    log.write_text("\n".join(messages) + "\n")
    (tmp_path / "cfgfile").write_text(SYSLOG_NG % {"log": log, "url": f"{rest}/topics/logs"})
    gofka.create_topic("logs")
    gofka.faults.add(api="Produce", error="NOT_ENOUGH_REPLICAS", skip=2, always=True)
    [module] = peer("debian").rglob("libhttp.so")
    words = [peer("debian/usr/sbin/syslog-ng"), "--foreground", "--stderr", "--no-caps"]
    words += [f"--{it}={tmp_path / it}" for it in ["cfgfile", "persist-file", "pidfile", "control"]]
    errors = tmp_path / "errors"
    with errors.open("w") as file:
        with running(*words, f"--module-path={module.parent}", env=peer_environment(), stderr=file):
            eventually(lambda: "status_code='503'" in errors.read_text())
            gofka.faults.clear()
            gofka.wait_for_records("logs", len(messages), timeout=LIMIT)
    assert gofka.decoded_values("logs") == [{"message": message} for message in messages]


def test_kafka_rest_writes_bytes_and_avro(gofka: Broker, rest: str) -> None:
    gofka.create_topic("orders", partitions=2)
    output("node", HERE / "kafka-rest-client.js", rest, env=peer_environment())
    stored = [(record.partition, record.key, record.value) for record in gofka.records("orders")]
    assert stored == [(0, b"ann", b"a"), (1, None, b"b"), (1, None, b"c")]
    assert gofka.decoded_values("users") == [{"id": 1}, {"id": 2}]
