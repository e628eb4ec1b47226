"""Killed at any stage, the response goes on where it was, and the world has received each action once."""

import json
import os
from collections.abc import Sequence
from pathlib import Path
from typing import TypedDict

import pytest

from incident_commander.core.incident import STAGES

from ..forked import ForkedGroup
from ..postgres import PostgresServer
from ..running import EndedTooSoon

pytestmark = pytest.mark.usefixtures("processes")

SCENARIO, SEED = "database_cascade", 2
"""A run in which an action is certified, executed and verified."""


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
    group = ForkedGroup(["tests.incidents.process", *arguments], log=log, env=env)
    try:
        # The process that resumes ends by itself after its message.
        return group.wait_until(message, 400, "its message")
    except EndedTooSoon:
        assert message(), group.log_tail()
        return message()
    finally:
        group.kill()


def test_one_response_killed_in_every_stage_finishes_and_acts_once(tmp_path: Path) -> None:
    goes_on_and_acts_once("", STAGES, tmp_path)


@pytest.mark.full
@pytest.mark.parametrize("stage", STAGES)
def test_a_response_killed_in_a_stage_goes_on_there_and_acts_once(stage: str, tmp_path: Path) -> None:
    goes_on_and_acts_once("", [stage], tmp_path)


@pytest.mark.full
@pytest.mark.parametrize("stage", ["deliberate", "execute"])
def test_on_postgresql_too(stage: str, tmp_path: Path, postgres: PostgresServer) -> None:
    goes_on_and_acts_once(postgres.database(), [stage], tmp_path)


def goes_on_and_acts_once(database_url: str, stages: Sequence[str], data_dir: Path) -> None:
    order = ["start", SCENARIO, SEED]
    for stage in stages:
        held = killed_after_its_message(database_url, data_dir / f"{stage}.log", data_dir, *order, stage)
        assert held.get("held") == stage, held
        order = ["resume", held["run_id"]]
    outcome: Outcome = killed_after_its_message(database_url, data_dir / "last.log", data_dir, *order)

    assert outcome["report"]["status"] == "resolved"
    assert outcome["report"]["ledger"]["valid"] is True  # type: ignore[index]
    assert [(entry["applied"], entry["deliveries"]) for entry in outcome["journal"]] == [(True, 1)]
    finished = [name for kind, name, _ in outcome["events"] if kind == "stage.finished"]
    assert finished == list(STAGES)
    started = [name for kind, name, _ in outcome["events"] if kind == "stage.started"]
    assert started == list(STAGES)
    keys = [key for _, _, key in outcome["events"]]
    assert len(keys) == len(set(keys))
