"""Demo runs for viewers of /demo and /transparency, each in its own process with its own database."""

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from cachetools import FIFOCache
from pydantic import ValidationError

from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.demo.replay.recording import Recording, UnreadableRecording, load_recording
from incident_commander.demo.simulator.assumptions import load_assumptions, override_assumptions
from incident_commander.demo.simulator.scenarios import get_scenario

from ..progress import ProgressReport

MAX_CONCURRENT_RUNS = 2
"""The maximum number of concurrent runs. Each run keeps two processes busy."""
MAX_QUEUED_RUNS = 10
"""The maximum number of queued runs. At about ten seconds per run, the last run in the queue waits about a minute."""
PATIENCE_SECONDS = 270.0
"""How long a run may take in wall-clock time before it is killed.

This is slightly more than the run's own time limit.
"""
REMEMBERED = 8
_NICENESS = 5
"""The niceness of viewers' runs, which gives them a lower CPU priority than the server."""

RECORDING = "recording.json"
STDERR = "stderr"
"""The name of the file in a run's folder that receives the run's error output."""


@dataclass(frozen=True, slots=True)
class _Asked:
    """The scenario, the seed, the changed assumptions and the injected faults of a run."""

    scenario: str
    seed: int
    figures: tuple[tuple[str, float], ...]
    faults: tuple[tuple[Voter, VoterFault], ...]


class TooManyQueuedRuns(Exception):
    """Raised when too many runs are queued. The message says when to try again."""


class RunFailed(Exception):
    """Raised when a run does not finish. The message gives the reason."""


class DemoRuns:
    """Runs scenarios for viewers. Only a limited number run at the same time, and the others wait in order of arrival.

    A run depends only on its parameters, so the last few recordings are cached and reused for identical requests.
    `recorded_at` is the time of the original run.

    Args:
        at_once: How many runs execute at the same time.
        max_waiting: How many runs may wait.
        patience_seconds: How long one run may take.
        program: The `incident-commander` command.
        services: The settings that the runs use to call AI services. If None, the runs call no AI services.
        options: Returns the options of `scenario record` that select those services, given a scenario and a seed.
    """

    def __init__(
        self,
        at_once: int = MAX_CONCURRENT_RUNS,
        max_waiting: int = MAX_QUEUED_RUNS,
        patience_seconds: float = PATIENCE_SECONDS,
        program: Sequence[str] = (sys.executable, "-m", "incident_commander"),
        services: Mapping[str, str] | None = None,
        options: Callable[[str, int], Sequence[str]] = lambda scenario, seed: ("--with", "aws"),
    ) -> None:
        self._at_once = at_once
        self._max_waiting = max_waiting
        self._patience_seconds = patience_seconds
        self._program = tuple(program)
        self._services = services
        self._options = options
        self._line: list[asyncio.Event] = []
        self._known = FIFOCache[_Asked, Recording](REMEMBERED)

    def run(
        self,
        scenario: str,
        seed: int,
        assumed: Mapping[str, float] | None = None,
        faults: Mapping[Voter, VoterFault] | None = None,
    ) -> AsyncGenerator[ProgressReport | Recording]:
        """Run a scenario, yielding progress reports and then the recording.

        Closing the generator (`contextlib.aclosing`) or cancelling it stops the run immediately.

        Args:
            assumed: The assumed figures that override the defaults, by name.
            faults: The fault to inject into each voter that should fail.

        Raises:
            ValueError: The scenario, the seed or a figure is invalid; the message says what is valid.
            TooManyRuns: Too many runs are waiting. This is raised during iteration.
            RunFailed: The run crashed, took too long, or left no recording. This is raised during iteration.
        """
        chosen = get_scenario(scenario).name
        if not 0 <= seed < 2**32:
            raise ValueError(f"the seed must be a whole number from 0 to {2**32 - 1}, not {seed}")
        figures = dict(assumed or {})
        override_assumptions(load_assumptions(), figures)
        return self._run(_Asked(chosen, seed, tuple(sorted(figures.items())), tuple(sorted((faults or {}).items()))))

    async def _run(self, asked: _Asked) -> AsyncGenerator[ProgressReport | Recording]:
        if asked not in self._known:
            async with contextlib.aclosing(self._in_turn(asked)) as run:
                async for each in run:
                    if isinstance(each, Recording):
                        self._known[asked] = each
                    else:
                        yield each
        # After leaving the queue, so that a viewer who looks at the recording blocks nobody.
        yield self._known[asked]

    async def _in_turn(self, asked: _Asked) -> AsyncGenerator[ProgressReport | Recording]:
        if len(self._line) >= self._at_once + self._max_waiting:
            raise TooManyQueuedRuns(
                f"{self._max_waiting} runs are already waiting; try again in a minute, or play a recording meanwhile"
            )
        moved = asyncio.Event()
        self._line.append(moved)
        try:
            while (ahead := self._line.index(moved) - self._at_once + 1) > 0:
                moved.clear()
                runs = "one run goes" if ahead == 1 else f"{ahead} runs go"
                yield ProgressReport(stage="queue", text=f"Waiting: {runs} first", queued_behind=ahead)
                await moved.wait()
            options = () if self._services is None else self._options(asked.scenario, asked.seed)
            recorded = _record_run(self._program, asked, options, self._services, self._patience_seconds)
            async with contextlib.aclosing(recorded) as run:
                async for each in run:
                    yield each
        finally:
            self._line.remove(moved)
            for other in self._line:
                other.set()


async def _record_run(
    program: Sequence[str],
    asked: _Asked,
    options: Sequence[str],
    services: Mapping[str, str] | None,
    patience_seconds: float,
) -> AsyncGenerator[ProgressReport | Recording]:
    """Execute one run in its own process group and temporary folder. Both are always removed afterwards."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + patience_seconds
    with tempfile.TemporaryDirectory(prefix="incident-commander-demo-") as name:
        folder = Path(name)
        process = _start(program, asked, options, services, folder)
        try:
            async with _output(process) as output:
                while line := await _before(deadline, output.readline()):
                    with contextlib.suppress(ValidationError):  # ignore other output of libraries
                        yield ProgressReport.model_validate_json(line)
            code = await _before(deadline, asyncio.to_thread(process.wait))
            if code != 0:
                ended = f"was killed by {signal.Signals(-code).name}" if code < 0 else f"ended with {code}"
                raise RunFailed(f"the run {ended}: {_last_words(folder)}")
            yield await asyncio.to_thread(load_recording, folder / RECORDING)
        except TimeoutError as error:
            raise RunFailed(
                f"the run was stopped after {patience_seconds:g} s; try again or choose another case"
            ) from error
        except UnreadableRecording as error:
            raise RunFailed(f"the run ended without a recording: {error}") from error
        finally:
            _end(process)


async def _before[T](deadline: float, awaited: Awaitable[T]) -> T:
    """Await a result, and raise TimeoutError if the event loop's clock reaches the deadline first."""
    async with asyncio.timeout_at(deadline):
        return await awaited


def _start(
    program: Sequence[str], asked: _Asked, options: Sequence[str], services: Mapping[str, str] | None, folder: Path
) -> subprocess.Popen[bytes]:
    command = [*program, "scenario", "record", asked.scenario, "--seed", str(asked.seed)]
    command += ["--out", str(folder / RECORDING), "--progress", *options]
    for name, value in asked.figures:
        command += ["--assume", f"{name}={value!r}"]
    for voter, fault in asked.faults:
        command += ["--fault", f"{voter}={fault}"]
    # The server's own settings are for its own database and users.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("IC_")}
    environment |= services or {}
    environment |= {"TMPDIR": str(folder), "PYTHONPATH": str(Path(__file__).parents[4])}
    with (folder / STDERR).open("wb") as errors:
        # Not asyncio's: when cancelled while it starts a process, it can wait for that process forever.
        process = subprocess.Popen(
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
            start_new_session=True,
        )
    os.setpriority(os.PRIO_PROCESS, process.pid, _NICENESS)
    return process


@contextlib.asynccontextmanager
async def _output(process: subprocess.Popen[bytes]) -> AsyncIterator[asyncio.StreamReader]:
    """Read a process's standard output without blocking the event loop."""
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader()
    transport, _ = await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), process.stdout)
    try:
        yield reader
    finally:
        transport.close()


def _end(process: subprocess.Popen[bytes]) -> None:
    """Kill any remaining processes in the process group. None of them needs to finish."""
    if process.returncode is None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def _last_words(folder: Path) -> str:
    lines = (folder / STDERR).read_text(encoding="utf-8", errors="replace").strip().splitlines()
    return lines[-1][:500] if lines else "it said nothing"
