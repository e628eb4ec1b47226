"""Running real programs in tests: what a test needs beside the process groups of `bench`."""

import os
import random
import shutil
import socket
from contextlib import suppress
from itertools import cycle
from pathlib import Path

import pytest

from incident_commander.bench.process_group import EndedTooSoon, NeverHappened, ProcessGroup, wait_until

from .suites import guard

__all__ = [
    "PUBLIC_DATA",
    "REPOSITORY",
    "TRUSTED_NETWORK",
    "EndedTooSoon",
    "NeverHappened",
    "ProcessGroup",
    "free_port",
    "require_program",
    "wait_until",
]

REPOSITORY = Path(__file__).resolve().parent.parent
"""The checkout under test."""
PUBLIC_DATA = REPOSITORY.parent / "shared" / "data"
"""The public data sets that some tests score. Those tests are skipped if the folder is missing."""
TRUSTED_NETWORK = {"IC_ALERT_ACCESS": "anybody", "IC_ANONYMOUS": "viewer"}
"""The variables of a server whose test sends alerts and reads incidents without credentials."""

_WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
_OWN_PORTS = range(20_000 + _WORKER, 32_768, int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))
_PORTS = cycle(random.SystemRandom().sample(_OWN_PORTS, len(_OWN_PORTS)))


def free_port() -> int:
    """A free TCP port of 127.0.0.1 that neither the kernel nor another worker gives away before a server takes it."""
    while True:
        port = next(_PORTS)
        with suppress(OSError), socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
            return port


def require_program(name: str, package: str | None = None) -> str:
    """The full path of an installed program; skips the test with the line that installs it where there is none."""
    guard.using_program(name)
    path = shutil.which(name)
    if path is None:
        pytest.skip(f"{name} is not installed; as root: apt-get install --no-install-recommends {package or name}")
    return path
