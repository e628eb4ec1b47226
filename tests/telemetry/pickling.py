"""Makes the sources send all their work on logs through `pickle`, as they do in a server, but starts no process."""

import asyncio
import pickle
from types import SimpleNamespace

import pytest

from incident_commander.telemetry.log_parsing import helpers


class PicklingPool:
    async def run(self, function):
        return SimpleNamespace(value=_copy(await asyncio.to_thread(_copy(function))))

    async def bridge(self, call, module):
        """The pool is always ready, so it declines."""

    def wake(self, module):
        """There is no process to start."""

    def close(self):
        """There is no process to stop."""


@pytest.fixture(autouse=True)
def pickled_log_work():
    with pytest.MonkeyPatch.context() as patch, helpers.use_log_processes(lambda _: PicklingPool()):
        patch.setattr(helpers, "MIN_LINES_FOR_PROCESS", 0)
        yield


def _copy(value):
    return pickle.loads(pickle.dumps(value))
