"""An ID in a copied record never comes to mean another schema."""

import json
import os
import subprocess
import urllib.error
import urllib.request
from contextlib import contextmanager
from types import SimpleNamespace

from pytest_gofka import Broker
from sources import (
    LIMIT,
    accepts,
    assert_all_checks_name,
    attempt,
    cut_over,
    eventually,
    items,
    mirror,
    reserved_port,
)

RANGES_START = 100_000_000


def call(broker, path, body=None):
    data = body and json.dumps(body).encode()
    headers = {"Content-Type": "application/json"}
    request = urllib.request.Request(broker.registry_url + path, data, headers)
    try:
        return json.load(urllib.request.urlopen(request, timeout=LIMIT))
    except urllib.error.HTTPError as error:
        return json.load(error)


def schema(name):
    return json.dumps({"type": "record", "name": name, "fields": []})


def register(broker, name):
    response = call(broker, f"/subjects/{name}/versions", {"schema": schema(name)})
    assert "id" in response, response
    return response["id"]


def meaning(broker, id):
    """The name of the schema with this ID, or None."""
    response = call(broker, f"/schemas/ids/{id}")
    if response.get("error_code") == 40403:
        return None
    assert "schema" in response, response
    return json.loads(response["schema"])["name"]


def fail_over(broker, *flags):
    broker.run("mirror", "stop", "old", "--force", "--yes", "--wait", *flags)


def write_as_redpanda(broker, records):
    """Each record is a `seq`, a subject, and an ID or None for a tombstone."""
    broker.create_topic("_schemas", config={"cleanup.policy": "compact"})
    for seq, name, id in records:
        key = {"keytype": "SCHEMA", "subject": name, "version": 1, "seq": seq, "node": 0}
        value = {"subject": name, "version": 1, "id": id, "schema": schema(name)}
        broker.produce("_schemas", [id and json.dumps(value)], key=json.dumps(key))


@contextmanager
def node(data, *flags):
    """A broker whose directory outlasts it."""
    with reserved_port() as kafka, reserved_port() as http:
        address = f"127.0.0.1:{kafka.getsockname()[1]}"
        port = http.getsockname()[1]
        words = [f"--log.dir={data}", f"--addr={address}", f"--http.addr=127.0.0.1:{port}"]
        url = f"http://127.0.0.1:{port}/registry"
        broker = SimpleNamespace(bootstrap_servers=address, registry_url=url)
        with subprocess.Popen([os.environ["GOFKA_BIN"], *words, *flags]) as process:
            try:
                eventually(lambda: process.poll() is not None or accepts(port))
                assert process.poll() is None
                eventually(lambda: attempt(broker, "topic", "list").returncode == 0)
                yield broker
            finally:
                process.terminate()


def test_schemas_that_were_not_copied_can_be_imported_later(source, gofka):
    assert register(source, "A") == 1
    mirror(gofka, source, "orders", "--no-schemas")
    own = register(gofka, "B")
    assert own > RANGES_START
    assert meaning(gofka, 1) is None
    gofka.run("schema", "import", source.registry_url, "--registry", gofka.registry_url)
    assert meaning(gofka, 1) == "A"
    assert register(gofka, "C") == own + 1


def test_a_registry_that_is_no_copy_is_compared_with_the_source(source, gofka):
    for broker, name in [(gofka, "A"), (source, "A"), (source, "B")]:
        register(broker, name)
    assert "lacks these IDs: 2" in mirror(gofka, source, "orders")
    assert_all_checks_name(gofka, "schemas")
    gofka.run("schema", "import", source.registry_url, "--registry", gofka.registry_url)
    cut_over(gofka)
    gofka.run("mirror", "delete", "old")
    with Broker() as second:
        register(second, "C")
        mirror(gofka, second, "*")
        assert "other schemas in this cluster's registry: 1." in items(gofka)["schemas"]["detail"]


def test_a_deleted_mirror_of_a_source_without_the_topic_still_counts(source, gofka):
    mirror(gofka, source, "orders")
    gofka.run("mirror", "delete", "old", "--yes")
    assert register(gofka, "A") > RANGES_START


def test_a_second_source_keeps_its_ids(source, gofka):
    register(source, "A")
    mirror(gofka, source, "orders")
    gofka.run("mirror", "delete", "old", "--yes")
    with Broker() as second:
        second.produce("bills", ["a"])
        theirs = [register(second, name) for name in "ABC"]
        mirror(gofka, second, "bills", "--no-schemas")
        assert register(gofka, "D") not in theirs


def test_each_failover_avoids_the_ids_that_were_not_copied(source, gofka):
    with Broker() as third:
        lost = []
        for active, standby, name in [(source, gofka, "A"), (gofka, third, "B")]:
            copied = register(active, name)
            mirror(standby, active, "orders")
            fail_over(standby)
            lost.append(register(active, f"Lost{name}"))
            assert register(standby, f"New{name}") not in lost
            assert meaning(standby, copied) == name


def test_a_source_with_its_own_range_need_not_be_readable(source, gofka):
    mirror(gofka, source, "orders", "--no-schemas")
    with Broker() as third:
        mirror(third, gofka, "orders", "--no-schemas")
        assert register(third, "A") != register(gofka, "B")


def test_deleting_the_copies_keeps_the_schemas_of_moved_topics(source, gofka):
    source.produce("bills", ["a"])
    register(source, "A")
    mirror(gofka, source, "orders,bills")
    fail_over(gofka, "--topics=orders")
    done = attempt(gofka, "mirror", "delete", "old", "--delete-topics", "--yes")
    assert done.returncode == 0 and "_schemas was kept" in done.stderr, done.stderr
    assert "bills" not in gofka.run("topic", "list")
    assert register(gofka, "B") > RANGES_START
    assert meaning(gofka, 1) == "A"


def test_a_trial_can_be_deleted_and_repeated(source, gofka):
    for name in "AB":
        id = register(source, name)
        mirror(gofka, source, "orders")
        assert meaning(gofka, id) == name
        gofka.run("mirror", "delete", "old", "--delete-topics", "--yes")
        eventually(lambda: call(gofka, "/subjects") == [])


def test_a_restart_keeps_the_range_and_a_restore_leaves_it(source, tmp_path):
    bucket = f"file://{tmp_path}/bucket"
    flags = [f"--remote.storage.url={bucket}", "--remote.backup.interval.ms=1000"]
    with node(tmp_path / "original") as original:
        mirror(original, source, "orders", "--no-schemas")
        first = register(original, "A")
    with node(tmp_path / "original", *flags) as original:
        words = [os.environ["GOFKA_BIN"], "restore", bucket, f"--log.dir={tmp_path}/new", "--yes"]
        eventually(lambda: subprocess.run(words, timeout=LIMIT).returncode == 0)
        assert register(original, "B") == first + 1
    with node(tmp_path / "new", *flags) as restored:
        id = register(restored, "C")
        assert id > RANGES_START and id not in (first, first + 1)


def test_a_record_that_redpanda_ignores_is_ignored(source, gofka):
    write_as_redpanda(source, [(0, "B", 1), (0, "A", 1), (1, "C", 2), (3, "D", 2)])
    mirror(gofka, source, "orders")
    assert call(gofka, "/subjects") == ["B", "D"]
    fail_over(gofka)
    assert [meaning(gofka, 1), meaning(gofka, 2)] == ["B", "D"]


def test_a_copy_with_a_permanent_deletion_is_served(source, gofka):
    write_as_redpanda(source, [(0, "A", 1), (1, "B", 2), (1, "B", None)])
    mirror(gofka, source, "orders")
    assert call(gofka, "/subjects") == ["A"]
    fail_over(gofka)
    assert call(gofka, "/subjects") == ["A"]
    eventually(lambda: b'{"highestId":2}' in [found.value for found in gofka.records("_schemas")])


def test_redpandas_records_with_shifted_offsets_are_served(source, gofka):
    write_as_redpanda(source, [(0, "A", 1), (4, "C", 2), (4, "B", 2), (9, "D", 3)])
    mirror(gofka, source, "orders")
    assert call(gofka, "/subjects") == ["A", "C", "D"]
