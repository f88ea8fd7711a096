"""The programs of the README print the same if their broker restarts before each use of a client.

`test_programs.py` runs them undisturbed, and without a change of their addresses.
"""

from __future__ import annotations

import re
import sys
from collections import Counter
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import FrameType
from typing import Any, Callable

import pytest
from broker import Broker, answers, ends, eventually, free_port
from gofka import AdminClient
from test_security import RIGHTS, start
from test_transactions import committed

README = (Path(__file__).parents[1] / "README.md").read_text()
USES_A_CLIENT = re.compile(r"\b(p|c|r|w|admin)\.|next\(")
LOOP = re.compile(r" *(async )?for ")


class Finished(Exception):
    """Leaves a loop that would wait for more records."""


def programs(label: str) -> list[str]:
    return re.findall(f"```{label}\n(.*?)```", README, re.DOTALL)


def check(program: str, restart: Callable[[], None]) -> None:
    """Restarts before each line that uses a client, and before each round of a loop."""
    lines = program.splitlines()
    promised = re.findall(r"print\(.*\)  # (.*)", program)
    if "p.transaction(c)" in program:  # Only a later transaction meets a cached coordinator.
        promised.append("b'EUR 3.20'")
    printed: list[str] = []
    restarts: Counter[int] = Counter()

    def trace(frame: FrameType, event: str, _: object) -> Any:
        if frame.f_code.co_filename != "README.md":
            return None
        number = frame.f_lineno - 1
        line = lines[number] if event == "line" else ""
        if LOOP.match(line) and len(printed) == len(promised):
            raise Finished
        if LOOP.match(line) or USES_A_CLIENT.search(line) and not restarts[number]:
            restarts[number] += 1
            restart()
        return trace

    def keep(*values: object) -> None:
        printed.append(" ".join(map(str, values)))

    names: dict[str, Any] = {"print": keep, "__name__": "__main__"}
    sys.settrace(trace)  # Only for the thread of `ends`.
    with suppress(Finished):
        exec(compile(program, "README.md", "exec", dont_inherit=True), names)
    if "sales" in names:
        names["sales"]._registry.close()
    assert restarts and printed == promised, program


def restart(broker: Broker) -> None:
    broker.kill()
    broker.start()


def test_each_program_has_a_test() -> None:
    labels = set(re.findall("```(python.*)", README))
    assert labels == {"python", "python registry", "python alice"}


def test_the_plain_programs(own_broker: Callable[..., Broker]) -> None:
    broker = own_broker()
    for program in programs("python"):
        program = program.replace("localhost:9092", broker.bootstrap)
        ends(partial(check, program, partial(restart, broker)))
    assert committed(broker.bootstrap, "labels") == [b"EUR 3.00", b"EUR 3.20"]
    with AdminClient(broker.bootstrap) as admin:
        assert admin.lag("labellers") == {("prices", 0): 1}


def test_the_program_with_a_registry(own_broker: Callable[..., Broker]) -> None:
    port = free_port()
    broker = own_broker(f"--http.addr=127.0.0.1:{port}")

    def restart_with_registry() -> None:
        restart(broker)
        eventually(lambda: answers(("127.0.0.1", port)), "the registry answers")

    [program] = programs("python registry")
    program = program.replace("localhost:9092", broker.bootstrap)
    program = program.replace("localhost:8080", f"127.0.0.1:{port}")
    ends(partial(check, program, restart_with_registry))


def test_the_program_with_a_user(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    [program] = programs("python alice")
    broker = start(tmp_path, RIGHTS)
    monkeypatch.chdir(tmp_path)
    try:
        ends(partial(check, program, partial(restart, broker)))
    finally:
        broker.kill()
