"""Real Gofka brokers for tests, with faults on demand. Works with any Kafka client library.

pytest finds the fixtures `gofka_broker`, `gofka_shared_broker` and `gofka_cluster` by itself.
Without pytest, use `with Broker() as broker`.
"""

from .broker import Broker
from .commands import Record
from .errors import GofkaDevError
from .faults import Activity, Commit, Faults, ReturnedError, Rule

__all__ = [
    "Activity",
    "Broker",
    "Commit",
    "Faults",
    "GofkaDevError",
    "Record",
    "ReturnedError",
    "Rule",
]
