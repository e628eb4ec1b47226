"""A server reads log files in another process, with the same result, and survives the loss of that process."""

import asyncio
import multiprocessing
import os
import signal
from functools import partial
from pathlib import Path

import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import LogRecord
from incident_commander.incidents.workers import Workers
from incident_commander.telemetry.log_files import scanning
from incident_commander.telemetry.log_parsing.helpers import API_HELPER, MAX_LINES_WHILE_STARTING, use_log_processes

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


async def test_until_a_helper_is_ready_only_a_short_reading_is_done_here(tmp_path: Path, monkeypatch) -> None:
    await read(tmp_path, line("ERROR it broke") + line("INFO retrying", 1))
    monkeypatch.setattr("incident_commander.incidents.workers.WAKE_SECONDS", 3600)
    monkeypatch.setattr(scanning, "MAX_ATTEMPT_SECONDS", 3600)
    earlier = set(multiprocessing.active_children())

    with use_log_processes(partial(Workers, bridges_start=True)):
        here = await source(tmp_path).logs(WINDOW)
        assert set(multiprocessing.active_children()) <= earlier

        monkeypatch.setattr(scanning, "MAX_ATTEMPT_SECONDS", 0)
        there = await source(tmp_path).logs(WINDOW)
        assert set(multiprocessing.active_children()) - earlier

    assert messages(here) == messages(there) == ["ERROR it broke", "INFO retrying"]


async def test_lines_are_parsed_here_until_the_helper_that_they_started_is_ready(monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.incidents.workers.WAKE_SECONDS", 0)
    find_parser = partial(API_HELPER.run, os.getpid, lines=MAX_LINES_WHILE_STARTING)

    with use_log_processes(partial(Workers, bridges_start=True)):
        assert await find_parser() == os.getpid()
        async with asyncio.timeout(180):
            while await find_parser() == os.getpid():  # noqa: ASYNC110 - the start of a process sets no event
                await asyncio.sleep(0.05)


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
