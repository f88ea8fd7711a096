"""Works with a broker that wants TLS and a password: `secured.py HOST:PORT CA_FILE OTHER FILE`.
The settings are those of the README; FILE has those for the address OTHER, which wants a
certificate.

A program and no test of pytest, since few brokers are set up for it.
"""

from __future__ import annotations

import io
import logging
import re
import sys
from pathlib import Path
from typing import Any, Dict

from gofka import AdminClient, ConnectionError, Consumer, Producer, RetryPolicy, Worker


def documented(password: str) -> Dict[str, Any]:
    """What the README gives to a producer."""
    readme = (Path(__file__).parents[1] / "README.md").read_text()
    [program] = re.findall(r"```py\n(.*?)```", readme, re.DOTALL)
    given: Dict[str, Any] = {}
    exec(program, {"Producer": lambda _, settings: given.update(settings), "password": password})
    return given


def main(bootstrap: str, ca_file: str, other: str, by_certificate: str) -> None:
    settings = documented("tea")
    assert "ssl.ca.location" in settings, settings
    settings["ssl.ca.location"] = ca_file
    with Producer(bootstrap, settings) as producer:
        producer.send("drinks", "two teas").result()
    with Consumer(bootstrap, "kitchen", ["drinks"], settings) as consumer:
        message = next(iter(consumer))
        assert message.value == b"two teas", message
        consumer.commit()
    with AdminClient(bootstrap, settings) as admin:
        assert admin.lag("kitchen") == {("drinks", 0): 0}
        logged = io.StringIO()
        logging.basicConfig(level=logging.DEBUG, stream=logged)
        admin.set_group_settings("bar", {"share.auto.offset.reset": "earliest"})
        with Worker(bootstrap, "bar", ["drinks"], settings) as worker:
            job = next(worker)
            assert admin.describe_group("bar").members[0].assignment == [("drinks", 0)]
            assert worker.acknowledge(job)
    # PLAIN sends the password behind a zero.
    assert "Authenticated as till" in logged.getvalue()
    assert r"\x00tea" not in logged.getvalue()
    with AdminClient(other, by_certificate) as admin:
        assert admin.group_types() == {"bar": "share", "kitchen": "classic"}
        assert admin.lag("bar") == {("drinks", 0): 0}

    try:
        Producer(bootstrap, {**settings, "sasl.password": "?"}, retry=RetryPolicy(limit=3)).open()
    except ConnectionError as error:
        assert "`sasl.password`" in str(error), error
    else:
        raise AssertionError("a wrong password is let in")


if __name__ == "__main__":
    main(*sys.argv[1:])
