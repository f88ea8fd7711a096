"""Tests of `gofka dev` and `gofka fault`, run by tests/clients/dev.rs."""

import json
import os
import select
import subprocess
import sys
import time
from pathlib import Path

import pytest

pytest_plugins = ["pytester"]

# Catches a hang.
LIMIT = 120


class App:
    """A client library in its own process. agent.py lists the commands."""

    def __init__(self, process):
        self.process = process

    def attempt(self, line):
        """The words of the response."""
        self.process.stdin.write(f"{line}\n".encode())
        assert select.select([self.process.stdout], [], [], LIMIT)[0], f"no response to {line}"
        return self.process.stdout.readline().decode().split()

    def do(self, *lines):
        """Runs commands that must succeed. Returns the result of the last one."""
        for line in lines:
            status, *result = self.attempt(line)
            assert status == "ok", (line, result)
        return result

    def error_of(self, line):
        """The error code of a command that must fail."""
        status, *result = self.attempt(line)
        assert status == "error", (line, result)
        return int(result[0])


@pytest.fixture
def app():
    """The client that the variable AGENT names as a JSON list; by default, librdkafka."""
    default = [sys.executable, str(Path(__file__).with_name("agent.py"))]
    words = json.loads(os.environ.get("AGENT", "null")) or default
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as it:
        yield App(it)
        it.kill()


def eventually(condition):
    deadline = time.monotonic() + LIMIT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def values(broker, topic="orders"):
    return [record.value.decode() for record in broker.records(topic)]


def rebalance_reasons(broker, group="billing"):
    lines = broker.run("group", "explain", group, "--output=json").splitlines()
    return [json.loads(line)["reason"] for line in lines]
