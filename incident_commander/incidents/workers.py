"""Runs analysis in worker processes, so that the event loop stays responsive while an agent computes."""

import asyncio
import gc
import multiprocessing
import os
import signal
import threading
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Concatenate

from incident_commander.core.marks import TextMark, remember_marks, take_new_marks

START_METHOD = "spawn"
"""The method by which worker processes are started.

A fork server would be faster, but it needs a socket in the temporary folder, and the operating system may delete old
files there.
"""
_NICENESS = 10
"""The niceness of low-priority workers. On a busy machine they still get a tenth of a CPU, so that they finish."""
WAKE_SECONDS = 2.0
"""How long `wake` waits before it starts the workers, so that their imports take no CPU time from a critical page."""
MAX_THREAD_SERIES, MAX_THREAD_OBJECTS, MAX_THREAD_RECORDS, MAX_THREAD_HOSTS = 2_000, 2_000, 20_000, 80
"""The size of a case that may be examined in a thread. A larger one takes longer than a critical page waits."""

if TYPE_CHECKING:
    from incident_commander.fixes.agents.case import Case


@dataclass(frozen=True, slots=True)
class Timed[T]:
    """A result with the start (wall clock) and duration of its computation, and the marks of its texts."""

    value: T
    started_at: datetime
    duration_ms: float
    marks: tuple[TextMark, ...] = ()


class Workers:
    """A small pool of worker processes, started at the first use.

    Args:
        processes: The number of concurrent computations for real incidents. Demo runs can use the same number in
            addition.
        idle_seconds: Idle workers are stopped after this time and started again when needed. None disables this.
        patient: Whether the workers run at low priority, for results that nobody is waiting for.
        bridges_start: Whether work that a first page waits for is done in a thread of this process while no worker is
            ready. A worker needs about a second to start.
    """

    def __init__(
        self, processes: int, idle_seconds: float | None = None, patient: bool = False, *, bridges_start: bool = False
    ) -> None:
        self.processes = processes
        self._patient = patient
        self._idle_seconds = idle_seconds
        self._busy = 0
        self._places = {"live": asyncio.Semaphore(processes), "practice": asyncio.Semaphore(processes)}
        self._idle_timer: asyncio.TimerHandle | None = None
        self._closed = False
        self._pool: ProcessPoolExecutor | None = None
        self._is_ready = False
        self._waking: asyncio.Task[object] | None = None
        self._thread = ThreadPoolExecutor(1, "analyst") if bridges_start else None
        self._thread_turn = asyncio.Lock()

    async def run[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> Timed[T]:
        """Run `function(*args, **kwargs)` in a worker process. The function, arguments and result must be picklable.

        If the worker dies, for example because it runs out of memory, it is replaced and the call is repeated once.
        Repeating the call is safe because the functions have no side effects.

        Raises:
            BrokenProcessPool: The second worker died too.
            CancelledError: The workers were closed meanwhile.
            Exception: Whatever the function raised.
        """
        async with self._places["live"]:
            return await self._run(function, *args, **kwargs)

    async def examine[**P, T](
        self, function: Callable[Concatenate[Case, P], T], case: Case, *args: P.args, **kwargs: P.kwargs
    ) -> Timed[T]:
        """Call a function in a worker process like `run`, with `case` as its first argument.

        Demo runs have a separate queue, so they never delay real incidents.
        """
        world = case.incident.traits.world
        may_bridge = self._needs_bridge and world == "live" and _fits_thread(case)
        if may_bridge and (result := await self.bridge(partial(function, case, *args, **kwargs))):
            return result
        async with self._places[world]:
            return await self._run(function, case, *args, **kwargs)

    async def bridge[T](self, call: Callable[[], T], module: str = "") -> Timed[T] | None:
        """Run a short call in a thread of this process if no worker is ready. Otherwise, return None.

        Args:
            module: What the workers import if they have to start. By default, they import the agents.
        """
        self._require_open()
        if not self._needs_bridge:
            return None
        if self._thread_turn.locked():  # Calls are queuing for the thread, so start the workers.
            self.wake(module)
        async with self._thread_turn:
            if not self._needs_bridge:  # A worker has become ready meanwhile.
                return None
            return await asyncio.get_running_loop().run_in_executor(self._thread, _time_call, call)

    @property
    def _needs_bridge(self) -> bool:
        return self._thread is not None and not (self._is_ready or self._closed)

    async def _run[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> Timed[T]:
        self._busy += 1
        try:
            return await self._submit(function, *args, **kwargs)
        except BrokenProcessPool:
            if self._pool is not None and self._pool._broken:  # Another call may have replaced the pool already.
                self._stop()
            return await self._submit(function, *args, **kwargs)
        finally:
            self._busy -= 1
            self._stop_when_idle()

    def wake(self, module: str = "") -> None:
        """Start the workers soon, because work is coming. This applies only with `bridges_start`; see `bridge`."""
        if self._needs_bridge:
            asyncio.get_running_loop().call_later(WAKE_SECONDS, self._start_in_background, module)

    def _start_in_background(self, module: str) -> None:
        is_waking = self._waking is not None and not self._waking.done()
        if self._needs_bridge and self._pool is None and not is_waking:
            self._waking = asyncio.create_task(self.run(_import_module, module) if module else self.warm())

    async def warm(self) -> None:
        """Start the workers and import the agents in them."""
        async with self._places["practice"]:  # or a first demo run would start a second process meanwhile
            await asyncio.gather(*(self.run(_import_agents) for _ in range(self.processes)))

    def open(self) -> None:
        """Accept work again after `close`."""
        self._closed = False

    def close(self) -> None:
        """Stop the workers without waiting for running computations, and accept no more work."""
        self._closed = True
        if self._waking is not None:
            self._waking.cancel()
        self._stop()

    def _stop(self) -> None:
        pool, self._pool = self._pool, None
        self._is_ready = False
        if pool is not None:
            # A worker in a long computation would delay the exit of this process.
            workers = tuple(pool._processes.values())
            pool.shutdown(wait=False, cancel_futures=True)
            for worker in workers:
                worker.kill()

    def _stop_when_idle(self) -> None:
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        if self._idle_seconds is not None and self._busy == 0:
            self._idle_timer = asyncio.get_running_loop().call_later(self._idle_seconds, self._close_if_idle)

    def _close_if_idle(self) -> None:
        if self._busy == 0:
            self._stop()

    def _require_open(self) -> None:
        if self._closed:
            raise asyncio.CancelledError("the workers are closed")

    async def _submit[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> Timed[T]:
        self._require_open()
        if self._pool is None:
            self._pool = ProcessPoolExecutor(
                2 * self.processes,  # each is started only when all others are busy
                mp_context=multiprocessing.get_context(START_METHOD),
                initializer=_initialise,
                initargs=(self._patient,),
            )
        running = self._pool.submit(_time_call, partial(function, *args, **kwargs))
        # When a worker dies, the pool terminates the others, which ignore SIGTERM. It waits for them while it holds
        # a lock, so the next call would block the event loop for ever.
        for worker in tuple(self._pool._processes.values()):
            worker.terminate = worker.kill  # type: ignore[method-assign]
        result = await asyncio.wrap_future(running)
        remember_marks(result.marks)
        self._is_ready = self._pool is not None
        return result


def _fits_thread(case: Case) -> bool:
    seen = case.observations
    series = len(seen.metrics) + len(seen.instances) + len(seen.discovered) + len(seen.quiet_days)
    records = len(seen.logs) + len(seen.traces) + len(seen.changes) + len(case.alerts)
    objects = sum(len(of_kind) for cluster in seen.clusters for of_kind in cluster.objects.values())
    objects += sum(len(account.resources) for account in seen.accounts)
    return (
        series <= MAX_THREAD_SERIES
        and objects <= MAX_THREAD_OBJECTS
        and records <= MAX_THREAD_RECORDS
        and len(seen.hosts) <= MAX_THREAD_HOSTS
    )


def _time_call[T](function: Callable[[], T]) -> Timed[T]:
    started_at, start = datetime.now(UTC), time.perf_counter()
    value = function()
    return Timed(value, started_at, (time.perf_counter() - start) * 1000, take_new_marks())


def _initialise(patient: bool) -> None:
    """Make a worker process ignore signals and exit when its parent does.

    A terminal or supervisor sends the same signals to the parent, which handles them.
    """
    if patient:
        os.nice(_NICENESS)
    # A case is unpickled as thousands of small objects without cycles; garbage collection would triple the time.
    gc.set_threshold(200_000)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    threading.Thread(target=_end_with_parent, daemon=True).start()


def _end_with_parent() -> None:
    parent = multiprocessing.parent_process()
    if parent is not None:
        parent.join()
        os._exit(1)


def _import_module(name: str) -> None:
    import_module(name)  # A module cannot be returned to another process.


def _import_agents() -> None:
    from incident_commander.diagnosis.root_cause.registry import load_rules
    from incident_commander.fixes.agents import panel  # noqa: F401

    load_rules()
