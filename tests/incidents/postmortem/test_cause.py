"""The postmortem tells the story's cause, also if that changes after the incident has ended."""

from datetime import timedelta

import pytest

from incident_commander.core.diagnosis.findings import Location
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.telemetry import Change, Gap, Snapshot
from incident_commander.incidents.learning.labels import record_labels, withdraw_label
from incident_commander.incidents.people.edits import edit_postmortem, require_readable_postmortem
from incident_commander.incidents.people.requests import PostmortemAsked
from incident_commander.incidents.people.versions import PUBLIC_POSTMORTEM, save_version
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.postmortem.revising import update_postmortem
from incident_commander.incidents.stage_context import load_record
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.incident.postmortem import build_postmortem_view
from incident_commander.web.views.reports.postmortems import load_postmortem
from tests.core.store.databases import opened
from tests.core.story.ledgers import (
    BEGAN,
    MODEL_TITLE,
    NO_ACTION,
    NOTHING,
    RELEASE,
    ROLLBACK,
    Ledger,
)

WRITE_IT_DOWN = "Write down the root cause"
CORRECTED = "**Confirmed: bad configuration of payments.** Ben stated this cause."
QUOTING = RELEASE.updated({"quotations": ('billing logged "card declined" at 03:10 UTC',)})


def deploy(service, reference, minutes):
    at = BEGAN - timedelta(minutes=minutes)
    return Change(at=at, service=service, kind="deploy", reference=reference, summary=f"Deployed {service} {reference}")


async def store(database, ledger):
    """Store an incident that has ended, with its postmortem."""
    ledger.write("postmortem.written", {"markdown": write_postmortem(ledger.incident, ledger.events)})
    async with database.write() as unit:
        await unit.incidents.add(ledger.incident)
        for event in ledger.events:
            await record_manual_change(unit, event.incident_id, event.kind, event.actor, event.payload)


async def correct(database):
    async with database.write() as unit:
        await record_labels(unit, [(Ledger().label("payments", "bad_config").record.label, None)])


def test_after_a_verified_rollback_the_cause_is_stated_once_and_the_deployment_is_a_key_event():
    ledger = Ledger().diagnose(NOTHING).vote(NO_ACTION).start_model().finish_model(ROLLBACK)
    ledger.run(ledger.answer("approved")).verify(works=True)
    changes = deploy("checkout", "6", 50), deploy("checkout", "7", 2), deploy("search", "3", 1)
    written = write_postmortem(ledger.incident, ledger.events, changes)
    assert "**Confirmed: a bad deployment of checkout.** Found by the model. The fix removed this cause" in written
    assert (written.count("Confirmed"), written.count("Deployed")) == (1, 1)
    assert "| 03:09:00 | **Change**: Deployed checkout 7 |" in written
    assert "| The model found the cause |" in written
    doubts = (WRITE_IT_DOWN, "did not find", "no cause", "not known", "unverified", "unconfirmed", "%", MODEL_TITLE)
    assert [words for words in doubts if words.lower() in written.lower()] == []
    assert "The cause was a" in load_postmortem(ledger.record, "public", None).markdown


async def test_it_follows_a_correction_and_its_withdrawal(tmp_path):
    async with opened(tmp_path) as database:
        await store(database, Ledger().diagnose(NOTHING).clear())
        await correct(database)
        corrected = (await load_record(database, "inc-1")).postmortem
        assert (CORRECTED in corrected, WRITE_IT_DOWN in corrected, "No cause" in corrected) == (True, False, False)
        async with database.write() as unit:
            await withdraw_label(unit, "inc-1", "Ben", "")
        assert "**No cause was found.**" in (await load_record(database, "inc-1")).postmortem


async def test_it_follows_a_model_that_finishes_after_the_end(tmp_path):
    async with opened(tmp_path) as database:
        ledger = Ledger().diagnose(NOTHING).start_model().clear()
        await store(database, ledger)
        async with database.write() as unit:
            await record_manual_change(
                unit, "inc-1", "model.finished", "diagnosis", ledger.finish_model().events[-1].payload
            )
            await update_postmortem(unit, "inc-1")
        record = await load_record(database, "inc-1")
    assert "**Likely: a bad deployment of checkout.** Found by the model." in record.postmortem
    assert f"**Likely: {MODEL_TITLE}.** Found by the model." in load_postmortem(record, "internal", None).markdown


async def test_a_persons_version_is_kept_and_read_with_the_corrected_cause(tmp_path):
    async with opened(tmp_path) as database:
        await store(database, Ledger().diagnose(RELEASE).clear())
        await edit_postmortem(database, "inc-1", "Ana", PostmortemAsked(markdown="# Outage\n\nIt was the release."))
        await correct(database)
        shown = load_postmortem(await load_record(database, "inc-1"), "internal", None)
    assert shown.source == "# Outage\n\nIt was the release."
    assert f"> The cause was updated after this version was written. {CORRECTED}" in shown.markdown


async def test_only_the_page_of_an_edited_public_postmortem_says_that_the_cause_has_changed(tmp_path):
    async with opened(tmp_path) as database:
        await store(database, Ledger().diagnose(RELEASE).clear())
        async with database.write() as unit:
            await save_version(
                unit, PUBLIC_POSTMORTEM, "Ana", PostmortemAsked(markdown="# Outage\n\nA release."), "inc-1"
            )
        await correct(database)
        record = await load_record(database, "inc-1")
    address = PageAddress("incident", "inc-1", "postmortem", (("audience", "public"),))
    view = build_postmortem_view(record, Snapshot(), address, None)
    assert ("The cause was updated" in view.html, view.markdown) == (True, "# Outage\n\nA release.")


async def test_a_limited_role_cannot_replace_the_text_that_it_cannot_read(tmp_path):
    async with opened(tmp_path) as database:
        ledger = Ledger().diagnose(QUOTING).clear()
        await store(database, ledger)
        await require_readable_postmortem(database, "inc-1", ("billing", "checkout"))
        with pytest.raises(NotPossible, match="quotes logs that your role may not read"):
            await require_readable_postmortem(database, "inc-1", ("checkout",))
        with limit_logs_to(("checkout",)):
            assert "card declined" not in (await load_record(database, "inc-1")).postmortem
            async with database.write() as unit:
                await record_labels(unit, [(ledger.label("checkout", "bad_deploy", confirms=True).record.label, None)])
        whole = (await load_record(database, "inc-1")).postmortem
        assert ("card declined" in whole, "Ben confirmed it." in whole) == (True, True)


def test_a_rejected_diagnosis_leaves_only_the_decisions_of_people_behind():
    since = BEGAN - timedelta(minutes=20)
    place = Location(
        service="checkout", verdict="likely", probability=0.9, fault="bad_deploy", fault_probability=0.9, since=since
    )
    gap = Gap(signal="traces", reason="no source of traces is configured", remedy="connect one", has_no_source=True)
    ledger = Ledger().diagnose(QUOTING.updated({"location": place, "gaps": (gap,)})).vote(ROLLBACK).acknowledge("Ana")
    ledger.answer("denied")
    ledger.write("incident.edited", {"field": "severity", "from": "high", "to": "critical"}, "Ana")
    ledger.write("incident.handed_over", {"to": "Ben", "before": "Ana", "reason": ""}, "Ana")
    ledger.show(taken_by="Ben").acknowledge("Cy").close()
    of_diagnosis = ("first showed in the telemetry", "card declined", "since its last release", "Deployed checkout 7")

    def write():
        return write_postmortem(ledger.incident, ledger.events, [deploy("checkout", "7", 21)])

    assert all(words in write() for words in of_diagnosis)
    assert "Connect traces" not in write()
    ledger.label("payments", "bad_config")
    assert not any(words in write() for words in of_diagnosis)
    for key_event in (
        "Ana denied: Roll back release 7 of checkout",
        "Ana changed the severity from high to critical",
        "Ana handed the incident over to Ben",
        "Cy took the incident over from Ben",
        "Ben corrected the cause",
    ):
        assert f"| {key_event}" in write()


def test_resolving_after_a_verified_fix_does_not_credit_the_person_with_the_fix():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=True)
    record = ledger.set_status("open", "The incident is held open.").close().record
    postmortem = write_postmortem(record.incident, record.events)
    assert ("Ana resolved it." in postmortem, "by hand" in postmortem) == (True, False)


@pytest.mark.parametrize(("service", "is_in_doubt"), [("checkout", False), ("search", True)])
def test_the_tasks_ask_to_confirm_a_cause_that_the_fix_did_not_remove(service, is_in_doubt):
    diagnosis = RELEASE.updated({"hypotheses": (RELEASE.cause.updated({"service": service}),)})
    ledger = Ledger().diagnose(diagnosis).vote(ROLLBACK)
    ledger.run(ledger.answer("approved")).verify(works=True)
    written = write_postmortem(ledger.incident, ledger.events)
    assert ("- [ ] Confirm or correct the cause first." in written) is is_in_doubt
