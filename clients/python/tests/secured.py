"""Works with a broker that wants TLS and a password: `secured.py HOST:PORT CA_FILE`. The settings
are those of the README.

A program and no test of pytest, since few brokers are set up for it.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Any, Dict

from gofka import AdminClient, ConnectionError, Consumer, Producer, RetryPolicy


def documented(password: str) -> Dict[str, Any]:
    """What the README gives to a producer."""
    readme = (Path(__file__).parents[1] / "README.md").read_text()
    [program] = re.findall(r"```py\n(.*?)```", readme, re.DOTALL)
    given: Dict[str, Any] = {}
    exec(program, {"Producer": lambda _, settings: given.update(settings), "password": password})
    return given


def main(bootstrap: str, ca_file: str) -> None:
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

    try:
        Producer(bootstrap, {**settings, "sasl.password": "?"}, retry=RetryPolicy(limit=3)).open()
    except ConnectionError as error:
        assert "`sasl.password`" in str(error), error
    else:
        raise AssertionError("a wrong password is let in")


if __name__ == "__main__":
    main(*sys.argv[1:])
