"""Writes and reads records with kcat, from outside the containers."""

import subprocess
import time
import uuid

from engine import LIMIT


def kcat(address, settings, *words, input=""):
    options = [word for pair in (settings or {}).items() for word in ("-X", "=".join(pair))]
    words = ["kcat", "-b", address, *options, *words]
    return subprocess.run(words, input=input, capture_output=True, text=True, timeout=LIMIT)


def sasl(mechanism, user, password):
    return {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": mechanism,
        "sasl.username": user,
        "sasl.password": password,
    }


def read(address, topic, settings=None):
    done = kcat(address, settings, "-C", "-t", topic, "-e", "-q", "-m", "30")
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


def round_trip(address, topic, settings=None):
    """Writes a new record and reads it back. Returns its value."""
    value = uuid.uuid4().hex
    done = kcat(address, settings, "-P", "-t", topic, "-m", "30", input=value)
    assert done.returncode == 0, done.stderr
    assert value in read(address, topic, settings)
    return value


def is_refused(address, settings=None):
    """Whether the broker ends the connection, or rejects the credentials."""
    reasons = ("Disconnected", "Authentication failed", "alert", "SSL handshake failed")
    deadline = time.monotonic() + LIMIT
    while time.monotonic() < deadline:
        done = kcat(address, settings, "-L", "-m", "2", "-d", "broker")
        # kcat can give up before a busy broker has responded.
        if done.returncode == 0 or any(reason in done.stderr for reason in reasons):
            return done.returncode != 0
    return False
