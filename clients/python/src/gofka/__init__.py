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
    EncodingError,
    GofkaError,
    GroupCoordinationError,
    MetadataError,
    OffsetError,
    ProduceError,
    SchemaError,
    TransactionError,
)
from .failover import BrokerFailoverManager
from .groups import Group, GroupMember, Tasks
from .message import Job, Message
from .pool import ConnectionPool
from .position import Position
from .producer import Delivery, Producer
from .registry import Registry
from .retry import RetryPolicy
from .settings_file import read_settings
from .topic_reader import AsyncTopicReader, TopicReader
from .topics import AvroTopic, JsonSchemaTopic, JsonTopic, Topic
from .worker import AsyncWorker, Worker

__version__ = "0.6.0"

__all__ = [
    "AdminClient",
    "AsyncAdminClient",
    "AsyncConsumer",
    "AsyncProducer",
    "AsyncTopicReader",
    "AsyncWorker",
    "AvroTopic",
    "BatchError",
    "BrokerFailoverManager",
    "ConnectionError",
    "ConnectionPool",
    "ConsumeError",
    "Consumer",
    "Delivery",
    "EncodingError",
    "GofkaError",
    "Group",
    "GroupCoordinationError",
    "GroupMember",
    "Job",
    "JsonSchemaTopic",
    "JsonTopic",
    "Message",
    "MetadataError",
    "OffsetError",
    "Position",
    "ProduceError",
    "Producer",
    "Registry",
    "RetryPolicy",
    "SchemaError",
    "Tasks",
    "Topic",
    "TopicReader",
    "TransactionError",
    "Worker",
    "read_settings",
]
