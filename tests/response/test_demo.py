"""The demo incident: paced for people, at full speed for programs, and with the same result either way."""

import httpx
import pytest

from incident_commander.response.demo import CASES
from incident_commander.views.pages.demo import demo_views

from .serving import begun, commander, ended

NEVER_ENDS = 10**6
"""A length with which the first pause outlasts the test."""


def client_of(serving) -> httpx.AsyncClient:
    return httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test")


async def panel(serving, within=None):
    async with serving.database.read() as unit:
        return await demo_views(unit, serving.database.now(), within)


def course(record) -> list[tuple[object, ...]]:
    return [(event.kind, event.actor, event.occurred_at) for event in record.events]


@pytest.mark.full
async def test_five_demos_in_a_row_end_like_the_same_cases_at_full_speed(home):
    async with commander(home, demo_seconds=0.5) as serving:
        unpaced = {}
        for case in CASES:
            run = await serving.operations.start_scenario(*case)
            unpaced[case] = await ended(serving, await begun(serving, run.id, "detect"))
        for _ in range(5):
            run = await serving.operations.demos.start(quiet=True)
            record = await ended(serving, await begun(serving, run.id, "detect"))
            same = unpaced[run.scenario, run.seed]
            assert (record.incident.status, record.request) == ("resolved", None)
            assert (course(record), record.comparison) == (course(same), same.comparison)
