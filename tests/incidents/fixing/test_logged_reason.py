"""A fix that cannot be applied is reported once, with the error that its service has logged."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.fixes.setbacks import find_last_setback
from incident_commander.core.ports import ActionFailed
from incident_commander.core.telemetry import LogRecord
from tests.fixes.consensus.ballot_box import NOW

from ..scripted import scripted_incident

SECOND = timedelta(seconds=1)
LINES = (
    LogRecord(NOW - SECOND, "orders", "FATAL", "an earlier problem"),
    LogRecord(NOW, "orders", "FATAL", 'cannot open "journal"'),
    LogRecord(NOW + SECOND, "orders", "ERROR", "shutting down"),
    LogRecord(NOW + SECOND, "search", "FATAL", "another service's problem"),
)


async def run_with_logs(world, outcome, logs):
    world.hands.actions = [outcome]
    environment = replace(await world.environment(None), logs=SimpleNamespace(logs=logs))
    world.environment = AsyncMock(return_value=environment)
    return await world.run()


@pytest.mark.parametrize("outcome", ["refused", "half_done"])
async def test_the_reason_quotes_the_worst_error_since_the_fix_began(tmp_path, outcome):
    async with scripted_incident(tmp_path) as world:
        record = await run_with_logs(world, outcome, AsyncMock(return_value=LINES))
        assert record.status_reason.endswith("""After the fix began, orders logged "cannot open 'journal'".""")
        assert find_last_setback(record).payload["reason"] == record.status_reason
        assert (len(record.of_kind("incident.released")), len(world.hands.asked)) == (1, 1)


@pytest.mark.parametrize("logs", [{"side_effect": OSError("no route")}, {"return_value": LINES[:1]}])
async def test_a_failure_without_a_logged_error_is_reported_without_its_request_id(tmp_path, logs):
    async with scripted_incident(tmp_path) as world:
        record = await run_with_logs(world, ActionFailed("it is locked (request 5f0c)"), AsyncMock(**logs))
        assert find_last_setback(record).payload["reason"] == "The action was refused: it is locked."


async def test_a_dry_run_is_no_failure(tmp_path):
    async with scripted_incident(tmp_path) as world:
        assert find_last_setback(await run_with_logs(world, "dry_run", AsyncMock())) is None


async def test_an_unknown_outcome_is_reported_as_unverified(tmp_path):
    async with scripted_incident(tmp_path) as world:
        record = await run_with_logs(world, "unknown", AsyncMock(return_value=LINES))
        assert find_last_setback(record).payload["setback"] == "unverified"
