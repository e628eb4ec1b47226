"""Shares an expensive result among the workers of one test run. A session fixture runs once in each worker."""

import fcntl
import os
import pickle
from collections.abc import Callable
from pathlib import Path

import pytest


def get_shared_folder(folders: pytest.TempPathFactory) -> Path:
    """Return the temporary folder that all workers of this run share."""
    own = folders.getbasetemp()
    return own.parent if "PYTEST_XDIST_WORKER" in os.environ else own


def once_for_all_workers[T](folders: pytest.TempPathFactory, name: str, make: Callable[[], T]) -> T:
    """Return the result of `make`, which must be picklable. Only the first worker calls it, and the others wait."""
    file = get_shared_folder(folders) / f"{name}.pickle"
    with file.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not file.exists():
            file.write_bytes(pickle.dumps(make()))
        return pickle.loads(file.read_bytes())
