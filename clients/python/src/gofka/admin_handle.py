"""librdkafka's admin client. An `AdminClient` and its copies share one handle."""

from __future__ import annotations

from confluent_kafka import KafkaException, admin

from .connection import Connection, invalid

# For one attempt; after it, the request is made again.
_LIMIT_MS = 10_000


class AdminHandle:
    """Holds the current client."""

    def __init__(self, connection: Connection) -> None:
        self._config = connection.config({"socket.timeout.ms": _LIMIT_MS})
        self.renew()

    def renew(self) -> None:
        """Replaces the client, after a request has timed out.

        librdkafka may have cached a coordinator that it has discarded (see `transactions.py`).
        All later requests about that group would time out, too.
        """
        try:
            self.client = admin.AdminClient(dict(self._config))
        except (KafkaException, TypeError, ValueError) as cause:
            raise invalid(cause) from None
