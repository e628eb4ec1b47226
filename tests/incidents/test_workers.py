"""Worker processes: replaced when they die, gone when they are closed, and never longer alive than their parent."""

import asyncio
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from incident_commander.core.telemetry import Observations
from incident_commander.core.traits import get_environment_traits
from incident_commander.incidents.workers import MAX_THREAD_RECORDS, Workers

pytestmark = pytest.mark.usefixtures("processes")


@pytest.fixture(autouse=True)
def as_in_production(monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.workers.START_METHOD", "spawn")


def pid_of_worker() -> int:
    """Runs in a worker."""
    return os.getpid()


def die_once(flag: str) -> str:
    """Kills its worker the first time."""
    if not Path(flag).exists():
        Path(flag).touch()
        os.kill(os.getpid(), signal.SIGKILL)
    return "done"


def take_for_ever() -> None:
    """Longer than any test."""
    time.sleep(600)


def gone(pid: int) -> bool:
    """Whether no such process runs any more."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except FileNotFoundError, ProcessLookupError:
        return True


async def until_gone(pid: int) -> None:
    """Wait for a process to end."""
    async with asyncio.timeout(180):
        while not gone(pid):  # noqa: ASYNC110 - another process's end sets no event of ours
            await asyncio.sleep(0.01)


async def test_a_computation_whose_worker_died_is_begun_again(tmp_path: Path) -> None:
    workers = Workers(1)
    try:
        assert (await workers.run(die_once, str(tmp_path / "died"))).value == "done"
    finally:
        workers.close()


def meet_another_worker(folder: Path) -> int:
    (folder / str(os.getpid())).touch()
    while len(list(folder.iterdir())) < 2:
        time.sleep(0.01)
    return os.getpid()


async def test_the_death_of_a_worker_ends_the_others_so_that_the_next_call_cannot_block(tmp_path: Path) -> None:
    workers = Workers(2)
    try:
        first, second = await asyncio.gather(*(workers.run(meet_another_worker, tmp_path) for _ in range(2)))
        os.kill(first.value, signal.SIGKILL)
        await until_gone(second.value)
    finally:
        workers.close()


async def test_closed_workers_end_in_the_middle_of_their_work_and_are_not_started_again() -> None:
    workers = Workers(1)
    pid = (await workers.run(pid_of_worker)).value
    working = asyncio.create_task(workers.run(take_for_ever))
    await asyncio.sleep(0)
    workers.close()
    await until_gone(pid)
    with pytest.raises(asyncio.CancelledError):
        await working
    with pytest.raises(asyncio.CancelledError):
        await workers.run(pid_of_worker)


async def test_idle_workers_are_stopped_and_started_again_when_needed() -> None:
    workers = Workers(1, idle_seconds=0.01)
    try:
        first = (await workers.run(pid_of_worker)).value
        await until_gone(first)
        assert (await workers.run(pid_of_worker)).value != first
    finally:
        workers.close()


def test_a_worker_does_not_outlive_a_killed_parent() -> None:
    program = (
        "import asyncio\n"
        "from incident_commander.incidents.workers import Workers\n"
        "from tests.incidents.test_workers import pid_of_worker\n"
        "async def main():\n"
        "    print((await Workers(1).run(pid_of_worker)).value, flush=True)\n"
        "    await asyncio.Event().wait()\n"
        "if __name__ == '__main__':\n"
        "    asyncio.run(main())\n"
    )
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, text=True) as parent:
        assert parent.stdout is not None
        worker = int(parent.stdout.readline())
        assert not gone(worker)
        parent.kill()
        asyncio.run(until_gone(worker))


def until_it_exists(case) -> None:
    while not case.flag.exists():
        time.sleep(0.01)


async def test_a_real_incident_does_not_wait_behind_practice_runs(tmp_path: Path) -> None:
    def case(run, flag):
        return SimpleNamespace(incident=SimpleNamespace(traits=get_environment_traits(run)), flag=flag)

    workers = Workers(1)
    try:
        practice = asyncio.gather(*(workers.examine(until_it_exists, case("run", tmp_path / "go")) for _ in range(3)))
        await asyncio.create_task(workers.examine(until_it_exists, case(None, tmp_path)))
        assert not practice.done()
        (tmp_path / "go").touch()
        await practice
    finally:
        workers.close()


def pid_for_case(case) -> int:
    return os.getpid()


async def test_only_a_small_real_case_is_examined_here_and_only_until_a_worker_is_ready() -> None:
    def case(run=None, lines=0):
        seen = Observations(window=None, onset_hint=None, logs=("a line",) * lines)
        incident = SimpleNamespace(traits=get_environment_traits(run))
        return SimpleNamespace(incident=incident, observations=seen, alerts=())

    workers = Workers(1, idle_seconds=0.01, bridges_start=True)
    try:
        assert (await workers.examine(pid_for_case, case())).value == os.getpid()
        worker = (await workers.examine(pid_for_case, case(lines=MAX_THREAD_RECORDS + 1))).value
        assert worker != os.getpid()
        assert (await workers.examine(pid_for_case, case())).value == worker
        await until_gone(worker)
        assert (await workers.examine(pid_for_case, case())).value == os.getpid()
    finally:
        workers.close()
