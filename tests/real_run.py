"""One real run, recorded once and looked at by many tests."""

import asyncio
import os
from dataclasses import dataclass
from pathlib import Path

import pytest
from pydantic import TypeAdapter

from incident_commander.core.base import JsonObject
from incident_commander.demo.replay.recording import Recording, load_recording
from incident_commander.web.views.progress import ProgressReport
from incident_commander.web.views.recording.demo_runs import DemoRuns

from .forked import run_command
from .running import REPOSITORY
from .shared_results import once_for_all_workers

SCENARIO, SEED = "memory_leak", 3


@dataclass(frozen=True)
class RealRun:
    """A scenario recorded as for a viewer, and beside it what `scenario run --json` prints."""

    progress: tuple[ProgressReport, ...]
    recording: Recording
    printed: JsonObject


@pytest.fixture(scope="session")
def stored_recording() -> Recording:
    """The recording of the same run that the pages show. Use it if a test only needs a recording as a value."""
    return load_recording(REPOSITORY / "assets" / "scenarios" / f"{SCENARIO}-{SEED}.json")


@pytest.fixture(scope="session")
def real_run(processes: None, tmp_path_factory: pytest.TempPathFactory) -> RealRun:
    """The run, which the first worker that needs it makes for all."""
    return once_for_all_workers(tmp_path_factory, "real-run", lambda: _run(tmp_path_factory.mktemp("elsewhere")))


def _run(elsewhere: Path) -> RealRun:
    async def watch() -> list[ProgressReport | Recording]:
        return [each async for each in DemoRuns().run(SCENARIO, SEED)]

    *progress, recording = asyncio.run(watch())
    assert isinstance(recording, Recording)
    command = ["scenario", "run", SCENARIO, "--seed", SEED, "--json"]
    by_hand = run_command(command, {"PATH": os.environ["PATH"], "HOME": str(elsewhere)}, elsewhere)
    return RealRun(
        progress=tuple(each for each in progress if isinstance(each, ProgressReport)),
        recording=recording,
        printed=TypeAdapter(JsonObject).validate_json(by_hand.stdout),
    )
