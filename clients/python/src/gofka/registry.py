"""The schema registry, through confluent-kafka's client (the extra `schemas`)."""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from .errors import SchemaError
from .settings_file import find_authority

HERE = "http://localhost:8080/registry"
"""The registry of a broker that was started with the default settings."""

_IN_FOLDER = "schema-registry.json"
_AUTHORITY = "ssl.ca.location"
_TIMEOUT = 10  # Seconds for each attempt. By default, confluent-kafka waits for ever.


class Stored(NamedTuple):
    """A schema in the registry."""

    id: int
    kind: str
    text: str
    references: list[tuple[str, str]]
    """The name and text of all schemas that it needs, each after those that it needs itself."""


class Registry:
    """A schema registry with Confluent's REST API, such as the one built into Gofka.

    `settings` are those of confluent-kafka's `SchemaRegistryClient`, or the directory that
    `gofka user add NAME --settings DIR` has written. Topics and threads can share one registry.
    """

    def __init__(
        self,
        url: str | None = None,
        settings: Mapping[str, Any] | str | os.PathLike[str] | None = None,
    ) -> None:
        given = _read(settings) if isinstance(settings, (str, os.PathLike)) else settings or {}
        self._settings = {"timeout": _TIMEOUT, **given, "url": url or given.get("url", HERE)}
        self._client: Any = None
        self._lock = threading.Lock()

    def close(self) -> None:
        """Closes the connections. A later request opens new ones."""
        with self._lock:
            client, self._client = self._client, None
        if client is not None:
            client.__exit__(None, None, None)

    def __enter__(self) -> Registry:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _register(self, subject: str, kind: str, text: str) -> Stored:
        with self._asking(f"cannot register the schema of {subject}") as client:
            from confluent_kafka.schema_registry import Schema

            return Stored(client.register_schema(subject, Schema(text, kind)), kind, text, [])

    def _latest(self, subject: str) -> Stored:
        with self._asking(f"cannot fetch the latest schema of {subject}") as client:
            found = client.get_latest_version(subject)
            return _stored(client, found.schema_id, found.schema)

    def _fetch(self, subject: str, id: int) -> Stored:
        with self._asking(f"cannot fetch schema {id}") as client:
            return _stored(client, id, client.get_schema(id, subject))

    @contextmanager
    def _asking(self, what: str) -> Iterator[Any]:
        with extra():
            from confluent_kafka.schema_registry import SchemaRegistryClient
            from confluent_kafka.schema_registry.error import SchemaRegistryError
        with self._lock:
            if self._client is None:
                try:
                    self._client = SchemaRegistryClient(dict(self._settings))
                except (OSError, TypeError, ValueError) as cause:
                    raise SchemaError(f"a setting of the registry is invalid: {cause}") from None
            client = self._client
        try:
            yield client
        except SchemaRegistryError as cause:
            passes = cause.http_status_code >= 500 or cause.http_status_code in (408, 429)
            text = f"{what}: {cause.error_message}"
            raise SchemaError(text, cause.error_code, retriable=passes) from None
        except Exception as cause:  # Which HTTP library raises it depends on the Python version.
            text = f"{what}: the registry does not respond ({cause}); check its URL and settings"
            raise SchemaError(text, retriable=True) from None


@contextmanager
def extra() -> Iterator[None]:
    """Around imports that need the extra `schemas`."""
    try:
        yield
    except ImportError as cause:
        advice = "pip install 'gofka-python[schemas]'"
        raise SchemaError(f"dataclasses and schemas need `{cause.name}`: {advice}") from None


def _stored(client: Any, id: int, schema: Any) -> Stored:
    found: dict[str, str] = {}

    def add(referrer: Any) -> None:
        for it in referrer.references or ():
            if it.name not in found:
                needed = client.get_version(it.subject, it.version, True).schema
                add(needed)
                found[it.name] = needed.schema_str

    add(schema)
    return Stored(id, schema.schema_type or "AVRO", schema.schema_str, list(found.items()))


def _read(path: str | os.PathLike[str]) -> dict[str, Any]:
    file = Path(path).expanduser()
    if file.is_dir():
        file = file / _IN_FOLDER
    try:
        settings = dict(json.loads(file.read_bytes()))
    except OSError as cause:
        raise SchemaError(f"cannot read settings from {file}: {cause.strerror}") from None
    except (TypeError, ValueError):
        raise SchemaError(f"cannot read settings from {file}: it is not a JSON object") from None
    if _AUTHORITY in settings:
        settings[_AUTHORITY] = find_authority(settings[_AUTHORITY], file)
    return settings
