"""Thousands of risks must not keep the event loop from sending pages."""

import asyncio
import contextlib
from datetime import timedelta
from unittest.mock import Mock, create_autospec

import pytest

from incident_commander.core.store.keys import KeyFamily
from incident_commander.core.store.repositories.risks import put_risk, read_open_risks
from incident_commander.core.utilities import time_slices
from incident_commander.incidents.risks.notices import send_notices
from incident_commander.incidents.risks.routes import RiskRoutes
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications
from incident_commander.web.api import risks as risks_api
from tests.core.access.team import team_in

from .installation import START
from .test_notices import routes

pytestmark = pytest.mark.usefixtures("long_computation")

MANY = 25


@pytest.fixture
async def risks(site):
    """Copies of a real risk, the soonest first."""
    (risk,) = await site.scan(0)
    later = ({"id": f"copy-{n}", "expected_at": risk.expected_at + timedelta(minutes=n)} for n in range(1, MANY))
    found = [risk, *map(risk.updated, later)]
    await store(site.database, found)
    return found


async def store(database, risks):
    async with database.write() as unit:
        for risk in risks:
            await put_risk(unit.values, risk)


@contextlib.asynccontextmanager
async def turns_of_the_loop(note):
    """Yield a list that gets the result of `note` whenever another task could run."""
    notes = []

    async def take_notes():
        while True:
            notes.append(note())
            await asyncio.sleep(0)

    task = asyncio.create_task(take_notes())
    yield notes
    task.cancel()


async def test_other_tasks_run_while_risks_are_parsed_and_only_changed_ones_are_parsed_again(site, risks, monkeypatch):
    monkeypatch.setattr(time_slices, "SLICE_SECONDS", 0)
    monkeypatch.setattr("incident_commander.core.store.repositories.risks._ROWS_AT_ONCE", 5)
    monkeypatch.setattr(KeyFamily, "parse", parse := create_autospec(KeyFamily.parse, side_effect=KeyFamily.parse))
    await store(site.database, risks := [each.updated({"advice": "Read this anew."}) for each in risks])
    async with site.database.read() as unit, turns_of_the_loop(lambda: parse.call_count) as parsed:
        assert await read_open_risks(unit.values) == risks
    assert set(parsed) >= set(range(1, MANY))

    await site.service.dismiss("copy-1", "ana")
    listed, _ = await site.service.list_risks()
    assert ([each.id for each in listed if each.dismissed_by], parse.call_count) == (["copy-1"], MANY + 1)


async def test_a_risk_is_matched_against_the_routes_again_only_if_they_change(site, risks, monkeypatch):
    routing, remembered = Routing((), routes(hours="Mon 00:00-12:00 UTC")), RiskRoutes()
    notifications = Notifications(site.database, routing, "https://ic.example/ops")
    monkeypatch.setattr(routing, "route_for", route_for := Mock(wraps=routing.route_for))

    async def summarised_at(hour):
        site.now = START.replace(hour=hour)
        await send_notices(site.database, notifications, remembered)
        async with site.database.read() as unit:
            waiting = (await unit.outbox.waiting()).values()
        return {delivery.channel.partition(":")[0] for each in waiting for delivery in each.deliveries}

    assert (await summarised_at(4), await summarised_at(10), route_for.call_count) == (set(), {"orders"}, 1)
    assert (await summarised_at(13), route_for.call_count) == ({"orders", "others"}, 2)
    routing.switch_to(routes())
    await summarised_at(14)
    assert route_for.call_count == 3


async def test_risks_that_only_wait_for_data_are_left_alone_until_their_time_is_up(site, risks):
    site.disks.scan_name, site.disks.used = "Other disks", {}
    assert await site.scan(0.25, 0.5, 0.75) == []
    commits = []
    site.database.subscribe(commits.append)
    await site.scanner().scan()
    assert commits == []
    await site.scan(24 * 7)
    assert len(await site.events("risk.scored")) == MANY


async def test_the_api_gives_a_long_list_in_pages_and_a_short_one_as_before(risks, tmp_path):
    async with team_in(tmp_path) as team:
        await store(team.commander.database, risks)
        whole = (await team.operator.get("/api/risks")).json()
        first = (await team.operator.get("/api/risks?limit=20")).json()
        last = (await team.operator.get(f"/api/risks?limit=20&offset={first['next_offset']}")).json()
        refusal = await team.operator.get(f"/api/risks?limit={risks_api.MAX_PAGE + 1}")
    assert (list(whole), [each["id"] for each in whole["risks"]]) == (["risks", "score"], [each.id for each in risks])
    assert first["risks"] + last["risks"] == whole["risks"]
    assert (first["total"], last["total"], "next_offset" in last, refusal.status_code) == (MANY, MANY, False, 422)
