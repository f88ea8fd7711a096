"""Tests of the REST API and of `gofka queue work --url`, run by tests/clients/http.rs."""

from collections.abc import Iterator

import pytest
from pytest_gofka import Broker

pytest.register_assert_rewrite("programs")


@pytest.fixture
def gofka() -> Iterator[Broker]:
    with Broker() as broker:
        yield broker


@pytest.fixture
def rest(gofka: Broker) -> str:
    return f"{gofka.console_url}/rest"
