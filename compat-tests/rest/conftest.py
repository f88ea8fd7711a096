"""Tests of the REST API, run by tests/clients/rest.rs."""

from collections.abc import Iterator
from uuid import uuid4

import pytest
from pytest_gofka import Broker
from rest_client import Api, api_of

SETTINGS = {
    "group.share.min.record.lock.duration.ms": 1000,
    "group.share.min.heartbeat.interval.ms": 200,
    "group.share.heartbeat.interval.ms": 200,
    "offsets.topic.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
}


@pytest.fixture(scope="session")
def cluster() -> Iterator[Broker]:
    with Broker(nodes=3, settings=SETTINGS) as broker:
        yield broker


@pytest.fixture(scope="session")
def nodes(cluster: Broker) -> list[Api]:
    return [api_of(cluster, node) for node in cluster.nodes]


@pytest.fixture
def api(nodes: list[Api]) -> Api:
    return nodes[0]


@pytest.fixture
def topic() -> str:
    """An unused name, which also serves for a group."""
    return f"t{uuid4().hex[:8]}"
