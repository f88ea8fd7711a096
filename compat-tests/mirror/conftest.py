"""Tests of `gofka mirror`, run by tests/clients/mirror.rs."""

import pytest
from pytest_gofka import Broker


@pytest.fixture
def gofka():
    with Broker(auto_create=False) as broker:
        yield broker


@pytest.fixture
def source():
    with Broker() as broker:
        broker.produce("orders", ["a", "b", "c"])
        yield broker
