"""The package has the version of the broker that it is released with."""

from __future__ import annotations

import os
import subprocess
from importlib import metadata

import gofka


def test_the_package_and_the_broker_have_one_version() -> None:
    printed = subprocess.check_output([os.environ["GOFKA_BIN"], "--version"], text=True)
    assert gofka.__version__ == metadata.version("gofka-python") == printed.split()[1]
