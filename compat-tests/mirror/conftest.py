"""Tests of `gofka mirror`, run by tests/clients/mirror.rs."""

import pytest
from pytest_gofka import Broker


@pytest.fixture
def gofka():
    with Broker(auto_create=False) as broker:
        yield broker
