"""The pytest fixtures. Each pytest-xdist worker has its own brokers, on its own ports."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from .broker import Broker


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "gofka(**options): the arguments of pytest_gofka.Broker for the fixtures gofka_broker and "
        "gofka_cluster",
    )


def _options(request: pytest.FixtureRequest) -> dict[str, Any]:
    """The options of all markers. That of a test overrides that of its class or module."""
    options: dict[str, Any] = {}
    for marker in reversed(list(request.node.iter_markers("gofka"))):
        if marker.args:
            pytest.fail("the marker gofka takes only keyword arguments", pytrace=False)
        options.update(marker.kwargs)
    if options.get("seed") is not None:
        options["seed"] = request.path.parent / options["seed"]
    return options


@pytest.fixture
def gofka_broker(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A new broker with a schema registry, only for this test."""
    with Broker(**_options(request)) as broker:
        yield broker


@pytest.fixture
def gofka_cluster(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A new cluster of three nodes, only for this test."""
    with Broker(**{"nodes": 3, **_options(request)}) as cluster:
        cluster._fixture_name = "gofka_cluster"
        yield cluster


@pytest.fixture(scope="session")
def gofka_session_broker() -> Iterator[Broker]:
    """The broker behind gofka_shared_broker. Override this fixture to give it options."""
    with Broker() as broker:
        yield broker


@pytest.fixture
def gofka_shared_broker(request: pytest.FixtureRequest, gofka_session_broker: Broker) -> Broker:
    """One broker for all tests. Its topics stay, and `Broker.reset` runs before each test."""
    if _options(request) and not {"gofka_broker", "gofka_cluster"} & set(request.fixturenames):
        why = "the marker gofka cannot change the shared broker; override gofka_session_broker"
        pytest.fail(why, pytrace=False)
    gofka_session_broker._fixture_name = "gofka_shared_broker"
    gofka_session_broker.reset()
    return gofka_session_broker
