"""Gofka for Python: producers, consumers and admin clients for Gofka and Apache Kafka.

`with` returns a synchronous client, and `async with` returns a client for asyncio:

    async with Producer("localhost:9092") as p:
        await p.send("orders", b"one coffee")

    async with Consumer("localhost:9092", "my-group", ["orders"]) as c:
        async for msg in c:
            print(msg.value)
            await c.commit()
"""

from .admin import AdminClient, AsyncAdminClient
from .async_consumer import AsyncConsumer
from .async_producer import AsyncProducer
from .consumer import Consumer
from .errors import (
    BatchError,
    ConnectionError,
    ConsumeError,
    GofkaError,
    GroupCoordinationError,
    MetadataError,
    OffsetError,
    ProduceError,
)
from .failover import BrokerFailoverManager
from .groups import Group, GroupMember, Tasks
from .message import Job, Message
from .pool import ConnectionPool
from .producer import Delivery, Producer
from .retry import RetryPolicy
from .settings_file import read_settings
from .worker import AsyncWorker, Worker

__version__ = "0.4.0"

__all__ = [
    "AdminClient",
    "AsyncAdminClient",
    "AsyncConsumer",
    "AsyncProducer",
    "AsyncWorker",
    "BatchError",
    "BrokerFailoverManager",
    "ConnectionError",
    "ConnectionPool",
    "ConsumeError",
    "Consumer",
    "Delivery",
    "GofkaError",
    "Group",
    "GroupCoordinationError",
    "GroupMember",
    "Job",
    "Message",
    "MetadataError",
    "OffsetError",
    "ProduceError",
    "Producer",
    "RetryPolicy",
    "Tasks",
    "Worker",
    "read_settings",
]
