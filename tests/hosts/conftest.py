"""Fixtures for the tests of private hosts."""

import fcntl

import pytest

from tests.shared_results import get_shared_folder


@pytest.fixture
def no_other_memory_kills(tmp_path_factory):
    """Keep apart the tests that run out of memory and those that expect a plain SIGKILL.

    All private hosts share the kernel's count of memory kills, from which the probe explains a SIGKILL.
    """
    with (get_shared_folder(tmp_path_factory) / "memory-kills.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
