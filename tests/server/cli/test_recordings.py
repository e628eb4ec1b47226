"""`scenario record` and `record-scenarios`, and the recordings that are kept."""

import os
import subprocess
from pathlib import Path

import pytest

from incident_commander.demo.replay.recording import load_recording
from incident_commander.demo.simulator import load_scenarios
from incident_commander.server.cli.demo.recordings import chosen_recordings
from tests.forked import run_command
from tests.loopback.account.stand_in_recordings import RUNS, has_answers
from tests.running import REPOSITORY

KEPT = REPOSITORY / "assets" / "scenarios"


def run(folder: Path, *arguments: str) -> "subprocess.CompletedProcess[str]":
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
    chosen = [(each.scenario, each.seed) for each in chosen_recordings()]
    assert len(set(chosen)) == len(chosen)
    assert {scenario for scenario, _ in chosen} == {scenario.name for scenario in load_scenarios()}


def test_the_kept_recordings_are_those_and_all_can_be_played() -> None:
    played = [load_recording(file) for file in KEPT.glob("*.json")]
    assert {(each.run.scenario, each.run.seed) for each in played} == {
        (each.scenario, each.seed) for each in chosen_recordings()
    }


def test_the_shipped_recordings_with_ai_services_went_to_stand_ins() -> None:
    for run in RUNS:
        record = load_recording(KEPT / f"{run}.json").record
        sources = {each.provenance.source for each in record.ai_answers.usage} if record else set()
        assert sources == {"loopback"}, "run python -m tests.loopback.account.stand_in_recordings"


@pytest.mark.parametrize("run", RUNS)
def test_a_shipped_recording_shows_a_conclusion_exactly_if_a_models_answers_are_saved(run: str) -> None:
    investigations = load_recording(KEPT / f"{run}.json").shown_record.model_investigations
    assert any(each.conclusion for each in investigations) == has_answers(run)
