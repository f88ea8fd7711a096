"""The flags, the pause and the report of chaos."""

import json
import os
import subprocess
import urllib.request

import gofka
import pytest
from conftest import LIMIT, values
from pytest_gofka import Broker, GofkaDevError

WRITE = "echo tea | gofka produce orders -X enable.idempotence=false"
IS_WRITTEN_ONCE = f'{WRITE}; test "$(gofka consume orders --to end)" = tea'


def dev(flags, script):
    words = [os.environ["GOFKA_BIN"], "dev", *flags.split(), "--", "sh", "-ec", script]
    return subprocess.run(words, capture_output=True, text=True, timeout=LIMIT)


def listed(log):
    return "\n".join(line.strip() for line in log.splitlines() if line.startswith("    "))


def test_seeds_are_tried_until_one_fails(tmp_path):
    script = f"{WRITE}; echo >> {tmp_path}/runs; test $(wc -l < {tmp_path}/runs) != 2 || exit 7"
    done = dev("--chaos 5 --chaos-runs 4", script)
    assert (done.returncode, (tmp_path / "runs").read_text()) == (7, "\n\n")
    assert "run 2 of 4 has failed; repeat it with --chaos 6" in done.stderr
    assert dev("--chaos --chaos-runs 2", WRITE).returncode == 0
    interrupted = "trap 'exit 0' TERM; kill $PPID; while sleep 0.1; do :; done"
    assert dev("--chaos --chaos-runs 9", interrupted).returncode == 143


def test_runs_without_any_fault_prove_nothing():
    done = dev("--chaos --chaos-runs 2 --chaos-topics other", IS_WRITTEN_ONCE)
    assert done.returncode == 1 and "has injected no fault" in done.stderr
    with pytest.warns(UserWarning, match="has injected no fault"):
        Broker(chaos=True).stop()


def test_the_queue_worker_meets_chaos():
    job = "echo tea | gofka produce orders; gofka queue work cooks orders --until-empty -- cat"
    done = dev("--chaos --chaos-groups cooks", f"gofka queue create cooks orders >&2; {job}")
    assert (done.returncode, done.stdout) == (0, "teatea"), done.stderr


def test_the_listed_commands_repeat_a_failure():
    done = dev("--chaos", IS_WRITTEN_ONCE)
    assert done.returncode == 1
    repeated = dev("", f"{listed(done.stderr)}\n{WRITE}; gofka consume orders --to end")
    assert repeated.stdout.endswith("\ntea\ntea\n")


def write(broker, topic):
    broker.run("produce", topic, "-Xenable.idempotence=false", input="tea\n")
    return len(values(broker, topic))


@pytest.mark.gofka(chaos=True, nodes=1)
def test_the_listed_python_repeats_a_failure(gofka_cluster):
    assert write(gofka_cluster, "orders") == 2
    gofka_cluster.stop()
    with Broker() as calm:
        exec(listed(gofka_cluster.log()), {"gofka_cluster": calm})
        assert write(calm, "orders") == 2


@pytest.mark.gofka(chaos=3, chaos_kinds=["LOST-ACK"], chaos_topics="or*")
def test_chaos_is_limited_paused_and_reset(gofka_broker):
    broker = gofka_broker
    assert write(broker, "other") == 1
    broker.faults.pause_chaos()
    assert write(broker, "orders") == 1
    broker.faults.resume_chaos()
    assert write(broker, "orders") == 3
    assert broker.run("fault", "chaos").endswith(" --skip 1\n")
    broker.run("fault", "chaos", "pause")
    broker.reset()
    assert write(broker, "orders") == 5

    rule = broker.faults.add(api="Fetch", disconnect=True)
    shown = json.load(urllib.request.urlopen(f"{broker.console_url}/console/api/cluster"))["faults"]
    assert shown == {
        "chaos": {"seed": "3", "paused": False, "hits": 1},
        "rules": [{"id": rule.id, "hits": 0, "remaining": 1, "rule": "--api Fetch --disconnect"}],
    }


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("error", ["REBALANCE_IN_PROGRESS", "UNKNOWN_MEMBER_ID"])
def test_the_python_package_continues_after_a_failed_commit(gofka_broker, protocol, error):
    gofka_broker.produce("orders", ["tea"])
    rule = gofka_broker.faults.add(api="OffsetCommit", error=error)
    settings = {"group.protocol": protocol}
    with gofka.Consumer(gofka_broker.bootstrap_servers, "g", ["orders"], settings) as consumer:
        while not gofka_broker.faults.activity().commits:
            assert consumer.poll(LIMIT)
            consumer.commit()
    assert rule.hits == 1


def test_limits_that_could_have_no_effect_are_refused(gofka_broker):
    for flags, expected in [
        ("--chaos --chaos-kinds restart", "add --nodes 3"),
        ("--chaos --chaos-kinds registry --chaos-groups g", "affect all topics and groups"),
        ("--chaos --chaos-kinds rebalanse", "rebalance"),
        ("--chaos-topics orders", "--chaos ["),
    ]:
        done = dev(flags, "true")
        assert done.returncode != 0 and expected in done.stderr, flags
    with pytest.raises(GofkaDevError, match="runs without chaos"):
        gofka_broker.faults.pause_chaos()
