"""Killed at any stage, the response goes on where it was, and the world has received each action once."""

import json
import os
from pathlib import Path
from typing import TypedDict

import pytest

from incident_commander.domain.incident import STAGES

from ..forked import ForkedGroup
from ..postgres import PostgresServer
from ..running import EndedTooSoon

SCENARIO, SEED = "database_cascade", 2
"""A run in which an action is certified, executed and verified."""
IN_SHORT = ("execute",)
"""The stages around the action; the others are for the long runs."""


class Entry(TypedDict):
    """A journal entry."""

    idempotency_key: str
    deliveries: int
    applied: bool


class Outcome(TypedDict):
    """What the resumed process prints."""

    report: dict[str, object]
    journal: list[Entry]
    events: list[list[str]]


def killed_after_its_message(database_url: str, log: Path, *arguments):
    """Start a serving process, wait for the JSON line that it prints, and kill its whole group."""

    def message():
        lines = log.read_text().splitlines(keepends=True)
        return next((json.loads(line) for line in lines if line.startswith("{") and line.endswith("\n")), None)

    env = {**os.environ, "IC_DATABASE_URL": database_url}
    group = ForkedGroup(["tests.response.process", *arguments], log=log, env=env)
    try:
        # The process that resumes ends by itself after its message.
        return group.wait_until(message, 400, "its message")
    except EndedTooSoon:
        assert message(), group.log_tail()
        return message()
    finally:
        group.kill()


@pytest.mark.parametrize(
    "stage", [each if each in IN_SHORT else pytest.param(each, marks=pytest.mark.full) for each in STAGES]
)
def test_a_response_killed_in_a_stage_goes_on_there_and_acts_once(stage: str, tmp_path: Path) -> None:
    goes_on_and_acts_once("", stage, tmp_path)


@pytest.mark.full
@pytest.mark.parametrize("stage", ["deliberate", "execute"])
def test_on_postgresql_too(stage: str, tmp_path: Path, postgres: PostgresServer) -> None:
    goes_on_and_acts_once(postgres.database(), stage, tmp_path)


def goes_on_and_acts_once(database_url: str, stage: str, data_dir: Path) -> None:
    held = killed_after_its_message(database_url, data_dir / "first", data_dir, "start", SCENARIO, SEED, stage)
    assert held["held"] == stage
    outcome: Outcome = killed_after_its_message(database_url, data_dir / "second", data_dir, "resume", held["run_id"])

    assert outcome["report"]["status"] == "resolved"
    assert outcome["report"]["ledger"]["valid"] is True  # type: ignore[index]
    assert [(entry["applied"], entry["deliveries"]) for entry in outcome["journal"]] == [(True, 1)]
    finished = [name for kind, name, _ in outcome["events"] if kind == "stage.finished"]
    assert finished == list(STAGES)
    started = [name for kind, name, _ in outcome["events"] if kind == "stage.started"]
    assert started == list(STAGES)
    keys = [key for _, _, key in outcome["events"]]
    assert len(keys) == len(set(keys))
