"""Runs the reading and parsing of logs in helper processes, so that it cannot slow down the process that pages.

While a helper starts, a thread does short work in its place, because the first page waits for the logs. A command
pages nobody and provides no processes, so it always uses threads.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import BrokenExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap

MIN_LINES_FOR_PROCESS = 500
"""Fewer lines are parsed in a thread. They take a twentieth of a second, and starting a process takes most of one."""
MAX_LINES_WHILE_STARTING = 10_000
"""How many lines a thread parses while no helper is ready. They take about as long as the helper's start."""


class _Result[T_co](Protocol):
    @property
    def value(self) -> T_co: ...


class ProcessPool(Protocol):
    """Processes that start when they are needed, and stop when they are idle."""

    def run[T](self, function: Callable[[], T], /) -> Awaitable[_Result[T]]: ...

    def bridge[T](self, call: Callable[[], T], module: str, /) -> Awaitable[_Result[T] | None]: ...

    def wake(self, module: str, /) -> None: ...

    def close(self) -> None: ...


@dataclass(frozen=True, slots=True)
class LogHelper:
    """One kind of work on logs. Each kind has its own processes, so that it does not use up the time limit of another.

    Attributes:
        subject: What it works on, as the object of a sentence.
        processes: How many calls can run at the same time.
    """

    subject: str
    processes: int

    async def run[T](self, work: Callable[[], T], *, lines: int | None = None) -> T:
        """Return the result of a function that has no side effects. The function and its result must be picklable.

        Args:
            lines: How many lines it parses, if that is known.

        Raises:
            SourceUnavailable: The process crashed twice, or could not be started.
        """
        if not _pools or (lines is not None and lines < MIN_LINES_FOR_PROCESS):
            return await asyncio.to_thread(work)
        is_short = lines is not None and lines <= MAX_LINES_WHILE_STARTING
        if is_short and (result := await self.run_while_starting(work)) is not None:
            return result
        try:
            return (await _pools[-1][self].run(work)).value
        except (BrokenExecutor, OSError) as error:
            reason = f"the process that reads {self.subject} crashed or could not be started"
            remedy = "check that the server has enough memory"
            raise SourceUnavailable(Gap(signal="logs", reason=reason, remedy=remedy)) from error

    async def run_while_starting[T](self, work: Callable[[], T]) -> T | None:
        """If no helper is ready, start one, and do short work in a thread meanwhile. Otherwise, return None."""
        if not _pools:
            return None
        pool, function = _pools[-1][self], work.func if isinstance(work, partial) else work
        pool.wake(function.__module__)
        result = await pool.bridge(work, function.__module__)
        return result.value if result else None


FILE_HELPER = LogHelper("log files", processes=2)  # A reading can take all of its time limit, so two can overlap.
HOST_HELPER = LogHelper("the logs of hosts", processes=1)
API_HELPER = LogHelper("the lines from log servers and clusters", processes=1)

_pools: list[dict[LogHelper, ProcessPool]] = []
"""The pools of the servers in this process. They are not passed to the sources, which plugins create too."""


@contextmanager
def use_log_processes(create_pool: Callable[[int], ProcessPool]) -> Iterator[None]:
    """Give each helper a pool until the block ends. `create_pool` gets the number of processes."""
    pools = {helper: create_pool(helper.processes) for helper in (FILE_HELPER, HOST_HELPER, API_HELPER)}
    _pools.append(pools)
    try:
        yield
    finally:
        _pools.remove(pools)
        for pool in pools.values():
            pool.close()
