"""A fix that goes wrong pages like a new alert, whatever has become of its incident."""

from types import SimpleNamespace

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.repositories.incident_list import ListingMoment
from incident_commander.incidents.fixing.setbacks import report_fix_setback
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.incidents.stage_context import StageContext, load_record

from ..team import PEOPLE, team
from ..test_trial_mode import PAGERDUTY, in_trial

ROUTE = '[[routes]]\nnotify = "ana"\nthen = "ben"\nrepeat = false\n'
REASON = 'It did not start. After the fix began, checkout logged "cannot open the journal".'
FAILED = "CRITICAL, the fix failed, needs you"
ESCALATED = ["ben: CRITICAL, the fix failed, not acknowledged"]


async def report(shop, setback="failed", round=1, incident=None):
    shop.clock.at += shop.now.resolution
    record = await load_record(shop.database, (incident or await shop.incident("Errors")).id)
    context = StageContext(
        shop.database, SimpleNamespace(clock=shop.clock, stage_seconds={}), record, "verify", shop.now, round
    )
    if not record.stage_event("stage.finished", "verify", round):  # A stage that has finished is not run again.
        await report_fix_setback(context, setback, REASON)
        await context.finish("go_on")
    return await shop.settle()


async def prepare(shop, steps):
    await shop.fire("Errors")
    for step in steps.split():
        await (shop.pause("Errors", step, "ana", 60) if step == "snooze" else getattr(shop, step)("Errors"))


@pytest.mark.parametrize("steps", ["", "acknowledge", "acknowledge snooze", "close", "resolve", "close resolve"])
async def test_each_failure_pages_once_and_escalates_until_it_is_acknowledged(tmp_path, steps):
    async with team(tmp_path, ROUTE) as shop:
        await prepare(shop, steps)
        for round in (1, 2):
            assert await report(shop, round=round) == [f"ana: {FAILED}"]
            message, incident = shop.attempts[-1].message, await shop.incident("Errors")
            assert message.urgent
            assert message.body.startswith(REASON)
            assert (incident.status, incident.taken_by) == ("escalated", "")
            assert (incident.ended_at, incident.silenced_until, incident.snoozed_until) == (None, None, None)
            shop.start()
            assert await report(shop, round=round) == []
            assert await shop.wait(600) == ESCALATED
        await report(shop, round=3)
        assert await shop.acknowledge("Errors") == []
        assert await shop.wait(3600) == []
        assert (await shop.incident("Errors")).taken_by == "ana"


@pytest.mark.parametrize("steps", ["close", "resolve"])
@pytest.mark.parametrize(("setback", "title"), [("unverified", "could not be verified"), ("reverted", "was reverted")])
async def test_an_ended_incident_pages_without_reopening_if_no_failure_was_seen(tmp_path, steps, setback, title):
    async with team(tmp_path, ROUTE) as shop:
        await prepare(shop, steps)
        assert await report(shop, setback) == [f"ana: CRITICAL, the fix {title}"]
        message = shop.attempts[-1].message
        assert (message.urgent, message.ending, "Nothing is needed" in message.body) == (True, False, False)
        assert (await shop.incident("Errors")).status == "closed"
        shop.start()
        assert await report(shop, setback) + await shop.wait(600) == []


async def test_the_holder_is_paged_too_and_a_limited_role_gets_no_line_of_another_service(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.give_roles(ana="responder:checkout", cy="responder:search")
        await shop.fire("Errors")
        await shop.acknowledge("Errors", "cy")
        assert await report(shop) == [f"ana: {FAILED}", f"cy: {FAILED}"]
        quoted = {sent.to: "the journal" in sent.message.body for sent in shop.attempts[-2:] if sent.message.urgent}
        assert quoted == {"ana": True, "cy": False}


async def test_the_holder_is_paged_even_if_an_alert_has_ended_the_acknowledgement_during_the_fix(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors")
        await shop.acknowledge("Errors", "ben")
        incident = await shop.incident("Errors")
        async with shop.database.write() as unit:
            await record_manual_change(unit, incident.id, "action.requested", "response", {"plan": "0" * 64})
        await shop.resolve("Errors")
        await shop.wait(120)
        await shop.fire("Errors")
        assert (await shop.incident("Errors")).taken_by == ""
        assert await report(shop) == [f"ana: {FAILED}", f"ben: {FAILED}"]


async def test_an_answer_to_the_first_page_does_not_acknowledge_the_failure(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors")
        async with shop.database.read() as unit:
            seen = await unit.paging.newest_sequence()
        await report(shop)
        await record_acknowledgement(shop.database, (await shop.incident("Errors")).id, "ana", "ana", seen=seen)
        assert await shop.wait(600) == ESCALATED


async def test_an_alert_that_returns_after_an_undo_continues_its_escalation(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await prepare(shop, "resolve")
        assert await report(shop, "down_after_undo") == ["ana: CRITICAL, down after the fix was undone, needs you"]
        assert await shop.wait(30) + await shop.fire("Errors") == []
        assert await shop.wait(570) == ["ben: CRITICAL, down after the fix was undone, not acknowledged"]


async def test_a_silence_does_not_hide_a_failure(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors")
        await shop.pause("Errors", "silence", "ana", 60)
        assert await report(shop) == [f"ana: {FAILED}"]
        assert await shop.wait(600) == []


async def test_the_failure_of_a_merged_incident_goes_to_the_one_that_has_its_alerts(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors")
        await shop.fire("Locks", "critical", "db-orders")
        merged = await shop.incident("Locks")
        await shop.merge("Errors", "Locks")
        await shop.acknowledge("Errors")
        assert await report(shop, incident=merged) == [f"ana: {FAILED}"]
        body = shop.attempts[-1].message.body
        assert f"The fix of the merged incident {merged.id} needs your attention." in body
        assert "No fix has run" not in body
        assert await report(shop, incident=merged) == []
        assert (await load_record(shop.database, merged.id)).incident.status == "closed"


@pytest.mark.parametrize("severity", ["critical", "medium", "low"])
async def test_a_failure_is_urgent_and_needs_a_person_at_any_severity(tmp_path, severity):
    async with team(tmp_path, ROUTE) as shop:
        await shop.fire("Errors", severity)
        await shop.acknowledge("Errors")
        assert await report(shop) == [f"ana: {severity.upper()}, the fix failed, needs you"]
        assert shop.attempts[-1].message.urgent
        incident = await shop.incident("Errors")
        async with shop.database.read() as unit:
            assert await unit.incident_list.group_of(incident.id, ListingMoment(shop.now)) == "needs_you"


async def test_a_person_is_tried_on_their_later_contacts_again(tmp_path):
    people = PEOPLE + 'people.ana.then = [{notify = "json://phone.example", after_minutes = 2}]\n'
    async with team(tmp_path, ROUTE, people=people) as shop:
        await prepare(shop, "acknowledge")
        await report(shop)
        assert await shop.wait(120) == ["phone: CRITICAL, the fix failed, not acknowledged"]


async def test_an_acknowledged_incident_in_pagerduty_is_triggered_anew(tmp_path):
    async with team(tmp_path, None, always=[PAGERDUTY]) as shop:
        await prepare(shop, "acknowledge")
        await report(shop)
        sent = [(attempt.message.acknowledging, attempt.message.ending) for attempt in shop.attempts]
        assert sent == [(False, False), (True, False), (False, True), (False, False)]


@pytest.mark.parametrize("steps", ["acknowledge", "resolve"])
async def test_trial_mode_lets_the_page_through_but_not_its_escalation(tmp_path, steps):
    async with in_trial(tmp_path, ROUTE) as shop:
        await prepare(shop, steps)
        assert await report(shop) == [f"ana: {FAILED}"]
        assert await shop.wait(3600) == []
        assert await shop.wait(11 * 86400) == [f"ana: {FAILED}"]


@pytest.mark.parametrize("is_acknowledged", [False, True])
async def test_an_incident_that_is_held_open_keeps_escalating_when_its_alerts_end(tmp_path, is_acknowledged):
    async with team(tmp_path, ROUTE) as shop:
        await prepare(shop, "resolve")
        await report(shop)
        await shop.fire("Errors")
        if is_acknowledged:
            await shop.acknowledge("Errors")
        assert await shop.wait(30) + await shop.resolve("Errors") == []
        shop.start()
        assert await shop.wait(570) == ([] if is_acknowledged else ESCALATED)


async def test_whoever_acknowledged_gets_the_updates_of_an_incident_that_stays_open_without_alerts(tmp_path):
    async with team(tmp_path, ROUTE) as shop:
        await prepare(shop, "resolve")
        await report(shop)
        await shop.acknowledge("Errors", "ben")
        incident = await shop.incident("Errors")
        cause = Hypothesis(rank=1, service="checkout", fault="overload", probability=0.9)
        found = Diagnosis(verdict="likely", hypotheses=(cause,)).model_dump(mode="json")
        async with shop.database.write() as unit:
            await record_manual_change(unit, incident.id, "diagnosis.made", "diagnosis", found)
        assert await shop.wait(60) == ["ana: CRITICAL, new diagnosis", "ben: CRITICAL, new diagnosis"]
