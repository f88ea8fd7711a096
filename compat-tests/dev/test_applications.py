"""Chaos against six applications, each with a typical bug and with its fix.

Each must produce the numbers 1 to 40 once: on its output, or in the topic "results". The consumers
among them read "orders" in the group "app", until they get a line. tests/clients/dev.rs sets the
variables; CHAOS_SEEDS is the number of seeds.
"""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from conftest import LIMIT, values
from pytest_gofka import Broker

HERE = Path(__file__).with_name("applications")
NUMBERS = [str(number) for number in range(1, 41)]
SEEDS = range(1, 1 + int(os.environ["CHAOS_SEEDS"]))
# A fix must pass with any seed. A bug escapes some seeds, so the limit on those needs fixed ones.
FIRST_SEED_OF_FIXES = int(os.environ.get("COMPAT_SEED", "1"))
SEEDS_OF_FIXES = range(FIRST_SEED_OF_FIXES, FIRST_SEED_OF_FIXES + len(SEEDS))
CONSUMERS = {
    "side effect": [sys.executable, HERE / "billing.py"],
    "commit first": [os.environ["GO_SHIPPING"]],
    "offsets outside": ["java", "-XX:TieredStopAtLevel=1", "gofka.compat.Payments"],
    "kept state": ["node", HERE / "invoices.js"],
}
PRODUCERS = {
    "ignored error": [sys.executable, HERE / "outbox.py"],
    "plain retries": ["node", HERE / "checkout.js"],
}
APPLICATIONS = CONSUMERS | PRODUCERS


def is_right(name, version, seed):
    """A crash or a hang fails the test: only a wrong result counts as a caught bug."""
    kinds = ["default", "rejected-write"] if name == "ignored error" and seed else []
    nodes = 3 if seed and seed % 4 == 0 else 1
    with Broker(nodes=nodes, chaos=seed, chaos_kinds=kinds) as broker:
        broker.create_topic("results")
        broker.produce("orders", NUMBERS)
        variables = {**os.environ, "KAFKA_BOOTSTRAP_SERVERS": broker.bootstrap_servers}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        with subprocess.Popen([*APPLICATIONS[name], version], env=variables, **pipes) as process:
            try:
                if name in CONSUMERS:
                    broker.wait_for_no_lag("app", timeout=LIMIT)
                output, _ = process.communicate("stop\n", LIMIT)
            finally:
                process.kill()
        assert process.returncode == 0, seed
        assert ("chaos 1:" in broker.log()) == bool(seed)
        return sorted(output.split() + values(broker, "results"), key=int) == NUMBERS


@pytest.mark.parametrize("name", APPLICATIONS)
def test_chaos_catches_the_bug_and_passes_the_fix(name, capsys):
    with ThreadPoolExecutor(3) as pool:
        without_chaos = pool.submit(is_right, name, "bug", None)
        bugs = {seed: pool.submit(is_right, name, "bug", seed) for seed in SEEDS}
        fixes = {seed: pool.submit(is_right, name, "fixed", seed) for seed in SEEDS_OF_FIXES}
    missed = [seed for seed, run in bugs.items() if run.result()]
    failed = [seed for seed, run in fixes.items() if not run.result()]
    with capsys.disabled():
        print(f"{name}: of {len(SEEDS)} seeds, {missed} miss the bug and {failed} fail the fix")
    assert without_chaos.result()
    assert len(missed) <= len(SEEDS) // 10 and not failed
