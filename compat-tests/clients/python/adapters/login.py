"""The settings with which the clients log in: those of `librdkafka.conf` in the folder that
`COMPAT_SETTINGS` names (compat-tests/src/user.rs). Without it they speak plain text."""

import os
import ssl
from pathlib import Path

_FOLDER = os.environ.get("COMPAT_SETTINGS")
_FILE = _FOLDER and Path(_FOLDER, "librdkafka.conf")


def for_kcat():
    return ["-F", str(_FILE)] if _FILE else []


def for_librdkafka():
    lines = _FILE.read_text().splitlines() if _FILE else []
    return dict(line.split("=", 1) for line in lines)


def for_python():
    """In the words that kafka-python and aiokafka have in common."""
    settings = for_librdkafka()
    if not settings:
        return {}
    return {
        "security_protocol": settings["security.protocol"],
        "sasl_mechanism": settings["sasl.mechanisms"],
        "sasl_plain_username": settings["sasl.username"],
        "sasl_plain_password": settings["sasl.password"],
        "ssl_context": ssl.create_default_context(cafile=settings["ssl.ca.location"]),
    }
