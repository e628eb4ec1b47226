"""A server reads log files in another process, with the same result, and survives the loss of that process."""

import asyncio
import os
import signal
from functools import partial
from pathlib import Path

import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import LogRecord
from incident_commander.incidents.workers import Workers
from incident_commander.telemetry.log_parsing.helpers import use_log_processes

from .logs import WINDOW, line, messages, read, source

pytestmark = pytest.mark.usefixtures("processes")


def kill_helper(server_pid: int, _line: LogRecord) -> bool:
    assert os.getpid() != server_pid
    os.kill(os.getpid(), signal.SIGKILL)
    return False


async def test_a_helper_returns_the_same_masked_records_and_gaps(tmp_path: Path) -> None:
    await read(tmp_path, line("ERROR login failed with password=hunter2222") + line("INFO retrying", 1))
    logs = source(tmp_path, "*.log", "missing.log")
    here = await logs.logs(WINDOW)

    with use_log_processes(Workers):
        there = await logs.logs(WINDOW)

    assert (there, there.gaps) == (here, here.gaps)
    assert messages(there) == ["ERROR login failed with password=[hidden]", "INFO retrying"]
    assert logs.get_state().state == "degraded"


async def test_a_helper_that_crashes_is_reported_as_a_failed_source_and_is_replaced(tmp_path: Path) -> None:
    await read(tmp_path, line("ERROR it broke"))
    logs = source(tmp_path)

    with use_log_processes(Workers):
        crashing = logs.apply_search(partial(kill_helper, os.getpid()))
        for error in await asyncio.gather(crashing.logs(WINDOW), crashing.logs(WINDOW), return_exceptions=True):
            assert isinstance(error, SourceUnavailable)
            assert "the process that reads log files crashed" in error.gap.reason
        assert logs.get_state().state == "down"

        assert messages(await logs.logs(WINDOW)) == ["ERROR it broke"]
        assert logs.get_state().state == "ok"
