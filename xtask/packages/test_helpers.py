"""The test helpers find the binary of their own package, and need no setting for that."""

import built
import pytest
from machine import Machine

pytestmark = pytest.mark.native

NODE_TEST = """
import { startBroker } from 'gofka'
const broker = await startBroker()
await broker.produce('orders', ['tea'])
console.log(String((await broker.records('orders'))[0].value))
"""
PYTHON_TEST = """
from pytest_gofka import Broker
with Broker() as broker:
    broker.produce("orders", ["tea"])
    print(broker.records("orders")[0].value.decode())
"""


def test_the_node_helper(machine: Machine) -> None:
    machine.run("npm", "install", "--offline", built.NPM_LAUNCHER, built.NPM_BINARY)
    assert machine.run("node", "--input-type=module", stdin=NODE_TEST) == "tea\n"


def test_the_python_helper(machine: Machine) -> None:
    pip = machine.activate_new_venv()
    machine.run(*pip, "install", "--no-deps", built.SERVER_WHEEL, built.CLIENT_WHEEL)
    assert machine.run("python", stdin=PYTHON_TEST) == "tea\n"
