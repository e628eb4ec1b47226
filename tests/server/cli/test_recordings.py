"""The commands `scenario record` and `record-scenarios`."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from incident_commander.demo.simulator import load_scenarios
from incident_commander.server.cli.demo.recordings import load_chosen_recordings
from tests.forked import run_command
from tests.running import REPOSITORY


def run(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run the command in an empty folder."""
    return run_command(arguments, {"PATH": os.environ["PATH"], "HOME": str(folder)}, folder)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["nope", "--seed", "1", "--out", "a.json"], "there is no scenario 'nope'; choose one of"),
        (["memory_leak", "--seed", "1", "--out", "a.json", "--with", "model"], "IC_AI"),
        (["memory_leak", "--seed", "1", "--out", "a.json", "--record", "a.jsonl"], "need --with"),
        (["memory_leak", "--seed", "1", "--out", "a.json", "--with", "aws+model", "--replay", "a"], "cannot be read"),
        (["memory_leak", "--seed", "1", "--out", "no/a.json"], "there is no folder no; create it first"),
        (["memory_leak", "--seed", "1", "--out", "a.json", "--assume", "speed"], "'speed' is not NAME=VALUE"),
        (["memory_leak", "--seed", "1", "--out", "a.json", "--assume", "speed=1"], "no figure 'speed' can be chosen"),
    ],
)
def test_what_cannot_be_recorded_is_refused_in_words(tmp_path: Path, arguments: list[str], said: str) -> None:
    done = run(tmp_path, "scenario", "record", *arguments)
    assert (done.returncode, done.stdout) == (2, "")
    assert said in done.stderr
    assert "Traceback" not in done.stderr
    assert list(tmp_path.iterdir()) == []


@pytest.mark.usefixtures("processes")
def test_an_unknown_scenario_is_not_recorded_anew(tmp_path: Path) -> None:
    done = run(tmp_path, "record-scenarios", "--only", "nope")
    assert (done.returncode, done.stdout) == (2, "")
    assert "memory_leak" in done.stderr
    assert list(tmp_path.iterdir()) == []


def test_every_scenario_is_recorded_and_each_seed_once() -> None:
    chosen = [(each.scenario, each.seed) for each in load_chosen_recordings()]
    assert len(set(chosen)) == len(chosen)
    assert {scenario for scenario, _ in chosen} == {scenario.name for scenario in load_scenarios()}


@pytest.mark.usefixtures("processes")
@pytest.mark.full
def test_a_run_without_a_model_does_not_replace_a_models_investigation(tmp_path: Path) -> None:
    shipped = REPOSITORY / "assets" / "scenarios" / "memory_leak-6.json"
    copy = Path(shutil.copy(shipped, tmp_path))
    done = run(tmp_path, "record-scenarios", "--only", "memory_leak", "--seed", "6", "--folder", ".")
    assert done.returncode == 0, done.stderr
    assert "not replaced, because it has a model's investigation" in done.stdout
    assert copy.read_bytes() == shipped.read_bytes()
