"""A declared incident is paged like any other, ends only by hand, and says plainly when it pages nobody."""

import asyncio
from datetime import timedelta

import pytest

from incident_commander.core.times import TO_DETECT, compute_incident_times
from incident_commander.incidents.impact.facts import ImpactHistory
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.incidents.people.declaring import Declaration, record_declaration
from incident_commander.incidents.stage_context import load_record
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch
from incident_commander.web.views.incident.alerts import build_alert_rule_rows
from incident_commander.web.views.incident.timeline import build_timeline_rows
from tests.oncall.team import team

pytestmark = pytest.mark.usefixtures("long_computation")

ROUTES = """
[[routes]]
services = "sandbox"
notify = []

[[routes]]
notify = "ana"
"""


@pytest.fixture
async def on_call(tmp_path):
    async with team(tmp_path, ROUTES) as made:
        yield made


async def declared(on_call, title="Customers cannot pay", service="checkout", severity="critical", **more):
    asked = Declaration(title=title, service=service, severity=severity, **more)
    return await record_declaration(on_call.database, on_call.intake, on_call.notifications.routing, "cy", asked)


@pytest.mark.parametrize("title", ["Customers cannot pay", "Watchdog", "TestAlert", "InfoInhibitor"])
async def test_a_declaration_pages_by_the_routes_whatever_its_title(on_call, title):
    found = await declared(on_call, title, description="The banner is always firing errors")
    assert found.notice == f"Declared the incident “{title} on checkout”. This pages ana."
    assert await on_call.settle() == ["ana: CRITICAL, needs you"]
    assert "Declared by cy: The banner is always firing errors" in on_call.attempts[0].message.body
    record = await load_record(on_call.database, found.incident_id)
    assert f"cy declared an incident: {title}" in [row.title for row in build_timeline_rows(record)]


async def test_a_declaration_pages_in_trial_mode_even_if_it_joins_an_incident_that_paged_nobody(on_call):
    await TrialModeSwitch(on_call.database, on_call.notifications).turn_on(timedelta(days=1), "ana")
    await on_call.settle()
    assert await on_call.fire("errors") == []
    found = await declared(on_call)
    assert (found.became, found.paging) == ("joined", "This pages ana.")
    assert await on_call.wait(5) == ["ana: CRITICAL, needs you"]


async def test_a_repeated_request_makes_one_incident(on_call):
    both = await asyncio.gather(declared(on_call), declared(on_call))
    assert {each.became for each in both} == {"opened", "repeated"}
    (incident,) = {each.incident_id for each in both}
    assert len((await load_record(on_call.database, incident)).of_kind("incident.declared")) == 1
    assert await on_call.settle() == ["ana: CRITICAL, needs you"]


async def test_it_stays_open_until_a_person_resolves_it_and_then_stays_resolved(on_call):
    found = await declared(on_call)
    await on_call.wait(30 * 86400)
    await on_call.intake.expire()
    resolved = await on_call.manual.close(found.incident_id, "ana", "", "fixed_by_hand")
    assert resolved.silenced_until is None
    await on_call.wait(86400)
    record = await load_record(on_call.database, found.incident_id)
    assert (record.incident.status, record.incident.fixed_by_hand) == ("closed", True)
    assert compute_incident_times(record).seconds(TO_DETECT) is None
    history = ImpactHistory()
    async with on_call.database.read() as unit:
        for milestone in await unit.milestones.between(0, await unit.ledger.find_last_sequence()):
            history.add(milestone)
    facts = history.incidents[found.incident_id]
    assert (facts.onset_known, facts.resolved, facts.recovery_seconds) == (False, False, None)


async def test_the_person_is_told_why_nobody_is_paged(on_call):
    await on_call.silence(60, service="search")
    low, muted = await declared(on_call, "A", "blog", "low"), await declared(on_call, "B", "sandbox")
    silenced = await declared(on_call, "C", "search")
    assert [(each.pages, each.paging) for each in (low, muted, silenced)] == [
        (False, "Nobody is paged, because the severity is low."),
        (False, "Nobody is paged, because a route mutes this incident."),
        (False, "Nobody is paged, because ana has set a silence until 01 Jan 13:00 UTC."),
    ]
    assert await on_call.wait(60) == []


async def test_joining_an_acknowledged_incident_escalates_only_if_the_declaration_is_more_severe(on_call):
    await on_call.fire("errors", "high")
    await on_call.acknowledge("errors")
    found = await declared(on_call, severity="high")
    assert (found.became, found.incident_id) == ("joined", (await on_call.incident("errors")).id)
    assert found.paging == "This pages ana once, because ana has already acknowledged the incident."
    assert [await on_call.wait(60), await on_call.wait(3600)] == [["ana: HIGH, new declaration"], []]
    mild = await declared(on_call, "The banner is missing", severity="medium")
    assert mild.paging == "Nobody is paged, because ana has already acknowledged the incident."
    assert (await declared(on_call, "Nobody can pay")).paging == "This pages ana."
    assert await on_call.wait(60) == ["ana: CRITICAL, now worse, needs you"]
    await on_call.resolve("errors")
    assert (await on_call.incident("errors")).ended_at is None


async def test_a_declaration_outside_working_hours_says_how_long_it_waits(tmp_path):
    waiting = '[[routes]]\nseverities = "medium"\nhours = ["Mon 10:00-24:00 UTC", "Tue 00:00-09:00 UTC"]\nnotify = []\n'
    async with team(tmp_path, waiting + ROUTES) as on_call:
        found = await declared(on_call, severity="medium")
    assert found.paging == "Nobody is paged now, because the route holds this incident until 02 Jan 09:00 UTC."


async def test_a_declaration_with_another_title_is_not_a_repetition_and_reaches_the_holder(on_call):
    first = await declared(on_call)
    await on_call.settle()
    await record_acknowledgement(on_call.database, first.incident_id, "ana", "ana")
    await on_call.wait(120)
    second = await declared(on_call, "Refunds are paid twice")
    assert (second.became, second.pages) == ("joined", True)
    assert await on_call.wait(60) == ["ana: CRITICAL, new declaration"]
    assert "Refunds are paid twice" in on_call.attempts[-1].message.subject


async def test_a_declaration_is_not_called_a_firing_alert(on_call):
    found = await declared(on_call)
    async with on_call.database.read() as unit:
        (alert,) = await unit.alerts.of_incident(found.incident_id)
    view, _ = build_alert_rule_rows([alert], {(alert.name, "checkout", "firing"): 1})
    assert view.title == "1 declaration"
    paged = alert.updated({"name": "Errors", "source": "alertmanager", "fingerprint": "errors"})
    counts = {(each.name, "checkout", "firing"): 1 for each in (alert, paged)}
    assert build_alert_rule_rows([alert, paged], counts)[0].title == "1 firing alert and 1 declaration"


@pytest.mark.parametrize(("title", "severity"), [("A label has a typo", "low"), ("Customers cannot pay", "critical")])
async def test_a_declaration_never_reopens_an_incident(on_call, title, severity):
    outage = await declared(on_call)
    await on_call.manual.close(outage.incident_id, "ana", "", "fixed_by_hand")
    await on_call.wait(30)
    assert (await declared(on_call, title, severity=severity)).became == "opened"
    incident = (await load_record(on_call.database, outage.incident_id)).incident
    assert (incident.status, incident.title) == ("closed", outage.title)


async def test_an_incident_that_a_person_resolves_is_reported_as_resolved(on_call):
    found = await declared(on_call)
    await on_call.settle()
    await on_call.manual.close(found.incident_id, "ben", "", "fixed_by_hand")
    assert await on_call.wait(600) == ["ana: CRITICAL, resolved"]
