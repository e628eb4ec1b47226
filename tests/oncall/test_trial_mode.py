"""In trial mode real alerts page nobody, incidents record who would have been paged, and paging resumes by itself."""

from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from incident_commander.core.alert import DECLARED_SOURCE
from incident_commander.core.record import IncidentRecord
from incident_commander.oncall.predictions.upcoming import predict_next_page
from incident_commander.oncall.trial_mode.switch import BadEnd, TrialModeSwitch
from incident_commander.web.views.incident.timeline import build_timeline_rows
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.trial_mode import build_withheld_page_rows

from ..trial_mode import set_trial_mode
from ..web.api.operations import MockedOperations
from .team import PEOPLE, team

pytestmark = pytest.mark.usefixtures("long_computation")

ROUTES = """
routes = [
  { services = "batch", notify = [] },
  { services = "db", notify = "dba" },
  { notify = ["ana", "chat"], then = ["ben"], take_within_minutes = 5 },
]
"""
DAY = 24 * 3600
PAGED = ["ana: CRITICAL, needs you", "chat: CRITICAL, needs you"]
PAGERDUTY = "pagerduty://" + "a" * 32 + "@" + "b" * 20


def switch(shop):
    return TrialModeSwitch(shop.database, shop.notifications)


async def start(shop, days=10):
    await switch(shop).turn_on(timedelta(days=days), "cy")
    return await shop.settle()


async def notices(shop):
    await switch(shop).send_notices()
    return await shop.settle()


@asynccontextmanager
async def in_trial(folder, routes=ROUTES, **options):
    async with team(folder, routes, **options) as shop:
        await start(shop)
        yield shop


async def record_of(shop, key):
    incident = await shop.incident(key)
    async with shop.database.read() as unit:
        return IncidentRecord(incident, await unit.ledger.of_incident(incident.id))


async def withheld(shop, key):
    return [
        (row.who, row.at[-12:-7], row.why.split(" for ")[0])
        for row in build_withheld_page_rows(await record_of(shop, key))
    ]


def told(messages):
    return [each.split(":")[0] for each in messages]


async def test_starting_tells_everybody_on_call_and_opens_nothing_in_pagerduty(tmp_path):
    async with team(tmp_path, ROUTES, always=["json://all.example", PAGERDUTY]) as shop:
        await shop.give_roles(cy="admin")
        assert told(await start(shop)) == ["all", "ana", "ben", "chat", "cy", "dba"]
        assert shop.attempts[-1].message.subject == "Paging is off until 11 Jan 2080 at 12:00 UTC"
        row = next(each for each in await shop.notifications.state() if each.name == "trial mode")
        assert "paging is off until 11 Jan 2080 at 12:00 UTC" in row.detail
        assert await shop.notifications.problem() == ""  # so the heartbeat goes on


async def test_an_alert_pages_nobody_and_its_incident_shows_each_step(tmp_path):
    async with in_trial(tmp_path, always=["json://all.example", PAGERDUTY]) as shop:
        assert await shop.fire("Errors") == []
        shop.start()
        assert [await shop.wait(300) for _ in range(12)] == [[]] * 12
        rows = await withheld(shop, "Errors")
        assert rows[:5] == [
            ("ana", "12:00", "Step 1"),
            ("chat", "12:00", "Step 1"),
            ("The channels that get every message", "12:00", "Step 1"),
            ("ben", "12:05", "Step 2"),
            ("ana", "12:10", "Step 1, round 2"),
        ]
        assert rows[-1] == ("ben", "12:25", "Step 2, round 3")
        record = await record_of(shop, "Errors")
        assert not record.of_kind("update.published")
        assert await predict_next_page(shop.database, shop.notifications.routing, record.incident.id) is None
        assert await shop.notifications.oldest_page_seconds() == 0
        assert await shop.resolve("Errors") == []
        shop.start()
        assert await shop.wait(10 * DAY) == []


async def test_the_fallback_and_the_setup_without_routes_page_nobody(tmp_path):
    people = PEOPLE.replace('"json://ana.example"', "[]")
    async with in_trial(tmp_path, '[[routes]]\nnotify = "ana"', people=people) as shop:
        await shop.give_roles(cy="admin")
        assert await shop.fire("Errors") == await shop.wait(600) == []
        assert "cy" in [who for who, *_ in await withheld(shop, "Errors")]
    (tmp_path / "other").mkdir()
    async with in_trial(tmp_path / "other", None, always=["json://all.example"]) as shop:
        assert await shop.fire("Errors") == []
        assert await shop.wait(10 * DAY) == ["all: CRITICAL, needs you"]


@pytest.mark.parametrize("restarts", [False, True])
async def test_paging_resumes_at_the_first_step_without_any_job(tmp_path, restarts):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Errors")
        assert await shop.wait(300) == await shop.wait(10 * DAY - 301) == []
        if restarts:
            shop.start()
        assert await shop.wait(1) == PAGED
        assert told(await shop.wait(300)) == ["ben"]


async def test_an_incident_that_was_acknowledged_in_the_trial_pages_only_if_it_gets_worse(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Errors", "high")
        assert await shop.acknowledge("Errors") == await shop.wait(600) == []
        assert len(await withheld(shop, "Errors")) == 2
        assert await shop.wait(10 * DAY) == []
        assert told(await shop.fire("Errors", "critical") + await shop.wait(5)) == ["ana", "chat"]


async def test_a_worse_alert_ends_an_acknowledgement_in_the_trial_too(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Errors", "high")
        await shop.acknowledge("Errors")
        assert await shop.fire("Errors", "critical") == await shop.wait(5) == []
        assert (await shop.incident("Errors")).taken_by == ""
        assert told(await shop.wait(10 * DAY)) == ["ana", "chat"]


async def test_a_backlog_reaches_a_person_in_a_few_messages(tmp_path):
    async with in_trial(tmp_path, '[[routes]]\nnotify = "ana"') as shop:
        incidents = {await shop.post(f"Alert{number}", service=f"service-{number}") for number in range(45)}
        assert await shop.settle() == []
        before = len(shop.attempts)
        assert 0 < len(await shop.wait(10 * DAY)) <= 5
        async with shop.database.read() as unit:
            assert all(known.channels for _, known in await unit.paging.states(incidents))
        assert {each.to for each in shop.attempts[before:]} == {"ana"}


async def test_a_queued_page_is_withdrawn_and_is_sent_after_the_trial(tmp_path):
    async with team(tmp_path, '[[routes]]\nnotify = "ana"\nthen = ["ben"]') as shop:
        shop.down = {"ana"}
        await shop.fire("Errors")
        await switch(shop).turn_on(timedelta(days=1), "cy")
        shop.down = set()
        shop.clock.at += timedelta(seconds=20)
        before = len(shop.attempts)
        await shop.notifications.courier.deliver()  # before the watcher has noticed trial mode
        assert {each.message.subject[:13] for each in shop.attempts[before:]} == {"Paging is off"}
        await switch(shop).turn_off("cy")
        assert "ana: CRITICAL, needs you" in await shop.settle()


async def test_an_incident_that_pagerduty_already_has_is_still_resolved_there(tmp_path):
    async with team(tmp_path, ROUTES, always=[PAGERDUTY]) as shop:
        await shop.fire("Errors")
        await start(shop)
        assert await shop.wait(600) == []
        assert told(await shop.resolve("Errors")) == ["pagerduty"]
        assert shop.attempts[-1].message.ending
        shop.start()
        assert await shop.wait(10 * DAY) == []


@pytest.mark.parametrize(
    "labels", [{"source": "declared"}, {"alertname": "TestAlert", "instance": "Grafana"}], ids=["declared", "test"]
)
async def test_an_alert_that_a_person_raised_pages_and_escalates(tmp_path, labels):
    async with in_trial(tmp_path) as shop:
        assert await shop.fire("Outage", **labels) == PAGED
        assert told(await shop.wait(300)) == ["ben"]
        assert await withheld(shop, "Outage") == []
        assert told(await shop.close("Outage")) == ["ana", "ben", "chat"]


async def test_a_real_alert_in_a_declared_incident_pages_nobody_until_the_trial_ends(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Outage", "high", source="declared")
        await shop.fire("Slow", "critical", "db")
        assert await shop.merge("Outage", "Slow") == await shop.wait(60) == []
        assert [who for who, *_ in await withheld(shop, "Outage")] == ["dba"]
        await switch(shop).turn_off("cy")
        assert "dba: CRITICAL, now worse, needs you" in await shop.settle()


async def test_a_handover_and_a_test_page_are_sent(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Errors")
        assert told(await shop.hand_over("Errors", "cy", "ana")) == ["cy"]
        assert await shop.acknowledge("Errors", "cy") == await shop.wait(3600) == []
        assert [each.failure for each in await shop.notifications.send_test("ana", "cy")] == [""]


async def test_a_risk_is_not_announced(tmp_path):
    async with in_trial(tmp_path) as shop:
        route = shop.notifications.routing.file.routes[-1]
        async with shop.database.write() as unit:
            assert not await shop.notifications.tell_route(unit, route, "Risk", "The disk fills.", pages=True)


async def test_the_admins_are_reminded_once_and_everybody_is_told_of_the_end_once(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.wait(6 * DAY)
        assert await notices(shop) == []
        await shop.wait(3 * DAY)  # the server was down when the reminder fell due
        shop.start()
        await shop.give_roles(cy="admin")
        assert await notices(shop) == ["cy: Paging resumes on 11 Jan 2080 at 12"]
        shop.start()
        assert await notices(shop) == []
        await shop.wait(DAY)
        assert await notices(shop) == [f"{name}: Paging is on again" for name in ("ana", "ben", "chat", "dba")]
        assert await notices(shop) == []
        async with shop.database.read() as unit:
            kinds = [each.kind for each in await unit.ledger.of_incident("installation")]
        assert [each for each in kinds if each.startswith("trial")] == ["trial_mode.started", "trial_mode.ended"]


async def test_neither_extending_nor_restarting_gets_past_30_days(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.wait(9 * DAY)
        with pytest.raises(BadEnd, match="must end by 31 Jan 2080 at 12:00 UTC"):
            await start(shop, 22)
        await switch(shop).turn_off("cy")
        with pytest.raises(BadEnd, match="must end by 31 Jan 2080"):
            await start(shop, 22)
        await start(shop, 21)
        await shop.wait(21 * DAY)
        with pytest.raises(BadEnd, match="can be started again on 1 Feb 2080"):
            await start(shop, 1)
        await shop.wait(DAY)
        await start(shop, 30)
        shop.clock.at -= timedelta(days=2)
        assert await switch(shop).active() is None


@pytest.mark.parametrize("is_acknowledged", [False, True])
async def test_an_added_responder_is_paged_until_they_answer_and_nobody_else_is(tmp_path, is_acknowledged):
    async with in_trial(tmp_path, always=["json://all.example"]) as shop:
        await shop.fire("Errors")
        if is_acknowledged:
            await shop.acknowledge("Errors")
        assert told(await shop.add_responder("Errors", "cy")) == ["cy"]
        assert told(await shop.wait(300)) == ["cy"]
        assert await shop.acknowledge_for_team("Errors", "cy") == await shop.wait(3600) == []
        assert "cy" not in [who for who, *_ in await withheld(shop, "Errors")]
        assert told(await shop.wait(10 * DAY)) == ([] if is_acknowledged else ["all", "ana", "chat"])


async def test_a_declaration_pages_although_a_real_alert_of_its_service_is_firing(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Errors")
        assert told(await shop.fire("Outage", "high", source="declared") + await shop.wait(10)) == ["ana", "chat"]
        assert await shop.fire("Latency") == await shop.wait(60) == []


async def test_a_visitor_who_must_sign_in_does_not_learn_that_paging_is_off(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        await set_trial_mode(shop.database, datetime.now(UTC))
        pages = Pages(MockedOperations(shop.database), Mock())
        assert not (await pages.bar(within=())).trial_mode.on
        shown = (await pages.bar()).trial_mode
        assert (shown.by, shown.headline.startswith("Trial mode is on: paging is off until")) == ("Ada", True)


async def test_a_team_that_acknowledged_its_part_in_the_trial_is_not_paged_when_it_ends(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Errors")
        await shop.fire("Locks", service="db")
        await shop.merge("Errors", "Locks")
        await shop.acknowledge_for_team("Locks", "dba")
        before = len(shop.attempts)
        await shop.wait(10 * DAY)
        assert {each.to for each in shop.attempts[before:] if each.message.urgent} == {"ana", "chat"}


async def test_real_alerts_that_were_acknowledged_with_a_declared_incident_page_nobody_when_the_trial_ends(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("Declared", "high", source=DECLARED_SOURCE)
        await shop.fire("Locks", service="db")
        await shop.merge("Declared", "Locks")
        await shop.acknowledge("Declared")
        assert await shop.wait(10 * DAY) == []


async def test_the_timeline_does_not_say_that_a_responder_was_called(tmp_path):
    async with in_trial(tmp_path) as shop:
        await shop.fire("errors")
        incident = await shop.incident("errors")
        async with shop.database.read() as unit:
            events = await unit.ledger.of_incident(incident.id)
    rows = build_timeline_rows(IncidentRecord(incident, tuple(events)))
    assert [each.title for each in rows if "responder" in each.title] == ["Needs a responder"]
