"""The view "Why?" and the timeline explain the story's cause and fix, and never tell another one."""

from datetime import timedelta

import pytest
from hypothesis import given, settings

from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.story.model import IN_PROGRESS
from incident_commander.core.telemetry import Change, Snapshot
from incident_commander.web.views.limited import SIGN_IN, redact_record
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_tab
from tests.core.story.ledgers import (
    BEGAN,
    DATABASE,
    MODEL_TITLE,
    NO_ACTION,
    NOTHING,
    OPENED,
    RELEASE,
    ROLLBACK,
    RULE,
    Ledger,
    ledgers,
)

LINE = "checkout: cannot read the field total"


def show(record: IncidentRecord, tab="why", changes=()):
    return build_incident_tab(IncidentData("inc-1", record, (), Snapshot(changes=changes), "working"), tab, RULE)


def propose_by_model(diagnosis=NOTHING):
    ledger = Ledger().diagnose(diagnosis).vote(NO_ACTION).start_model().finish_model(ROLLBACK)
    answer = ledger.record.latest("model.finished").payload
    answer["suggestions"][0]["citations"] = [{"quote": LINE, "line": LINE, "source": "logs", "service": "checkout"}]
    answer["conclusion"]["may_quote_diffs"] = True
    return ledger


@pytest.mark.parametrize("tab", ["why", "evidence", "model", "decision", "what-if"])
def test_the_addresses_of_its_parts_lead_to_the_view(tab):
    assert PageAddress.of("/ops/incidents/inc-1", {"tab": tab}).tab == "why"


def test_the_models_cause_comes_first_with_its_citations_and_without_a_score():
    picture = show(propose_by_model(DATABASE).record).why.picture
    assert [(node.label, node.title, node.probability_text) for node in picture.causes] == [
        ("Likely", MODEL_TITLE, ""),
        ("Found by the built-in checks", "The disk of orders-db is full", "83%"),
    ]
    assert [(node.title, node.supports) for node in picture.evidence] == [(f"“{LINE}”", "A")]


def test_missing_data_contradicts_nothing_and_a_release_without_a_diff_is_told_by_its_timing():
    def observe(signal, what, weight):
        source = Provenance(kind="live", source="test")
        return (Evidence(signal=signal, what=what, weight=weight, when=BEGAN, provenance=source),)

    timing = "It has been active in checkout since 03:10 UTC."
    evidence = {
        "evidence": observe("changes", f"Deploy 7 at 03:10 UTC: It has no diff. {timing}", 1),
        "against": observe("metrics", "There are no metrics of the CPU, memory or other resources of checkout.", -0.5),
    }
    diagnosis = RELEASE.updated({"hypotheses": (RELEASE.hypotheses[0].updated(evidence),)})
    picture = show(Ledger().diagnose(diagnosis).record).why.picture
    release, missing = picture.evidence
    assert release.title.startswith("Deploy 7: It has been active in checkout since ")
    assert (missing.label, missing.lowers, missing.contradicts) == ("Missing data", "A", "")
    assert [line.kind for line in picture.lines if line.source == missing.id] == ["missing"]


def test_the_alert_is_one_short_line_without_control_characters():
    ledger = Ledger(OPENED.updated({"title": f"Disk \u202efull\n{'W' * 150}"})).diagnose(RELEASE)
    title = show(ledger.record).why.picture.alert.title
    assert title.startswith("Disk")
    assert title.isprintable()
    assert len(title) <= 120


def test_a_visitor_sees_neither_the_models_words_nor_its_citations():
    why = show(redact_record(propose_by_model().record, None, is_signed_in=False)).why
    assert [node.title for node in why.picture.evidence] == [SIGN_IN]
    assert LINE not in why.model_dump_json()
    assert MODEL_TITLE not in why.model_dump_json()


def test_after_a_verified_fix_the_evidence_is_that_of_the_outage():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=True).diagnose(NOTHING)
    view = show(ledger.record)
    assert [row.service for row in view.hypotheses] == ["checkout"]
    assert (view.why.picture.causes[0].label, view.why.picture.result.notes) == ("Confirmed", ("1 of 1 check passed.",))


def test_a_blocked_fix_can_be_started_but_one_that_awaits_approval_or_is_being_verified_cannot():
    blocked = show(Ledger().diagnose(RELEASE).vote(ROLLBACK, "deny").record)
    assert blocked.why.runnable == (ROLLBACK.digest,) == (blocked.plans[0].digest,)
    for decision in ("needs_approval", "allow"):
        view = show(Ledger().diagnose(RELEASE).vote(ROLLBACK, decision).record)
        assert view.why.runnable == ()
        assert [row.digest for row in view.plans] == [NO_ACTION.digest]


@settings(max_examples=15)
@given(ledgers())
def test_the_picture_always_tells_the_story(ledger):
    for record in ledger.history[-6:]:
        story, why = build_story(record), show(record).why
        picture = why.picture
        if story.cause.certainty:
            assert (picture.causes[0].label.lower(), picture.causes[0].title.lower()) == (
                story.cause.certainty,
                story.cause.title.lower(),
            )
        else:
            assert picture.inconclusive.title == story.cause.headline
        assert picture.result.title == story.fix.label
        assert not (story.fix.state in IN_PROGRESS and why.runnable)
        assert not (
            story.fix.state == "blocked" and any(vote.state == "reached" and not vote.is_void for vote in why.votes)
        )


def test_the_timeline_has_the_change_and_the_turning_points_and_folds_the_machinery():
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK)
    ledger.run(ledger.answer("approved")).verify(works=True)
    release = Change(
        at=BEGAN - timedelta(minutes=1), service="checkout", kind="deploy", reference="7", summary="Release 7"
    )
    rows = show(ledger.record, "timeline", (release, release.updated({"service": "cart", "reference": "8"}))).timeline[
        ::-1
    ]
    keys = [row for row in rows if row.prominence == "key"]
    assert [row.kind for row in keys] == [
        "change",
        "diagnosis.made",
        "approval.answered",
        "action.received",
        "incident.status_changed",
    ]
    assert [row.title for row in keys[:2]] == [
        "Change to checkout: Release 7",
        "Likely cause: checkout fails since its last release",
    ]
    assert {row.kind for row in rows if row.prominence == "usual"} == {"approval.requested"}


def test_the_timeline_does_not_call_a_cause_likely_that_the_story_does_not_tell():
    ledger = propose_by_model(DATABASE)
    ledger.answer("approved")
    rows = show(ledger.record, "timeline").timeline[::-1]
    assert rows[0].title == "The built-in checks pointed to this cause: the disk of orders-db is full"
    assert [row.kind for row in rows if row.prominence == "key"] == ["model.finished", "order.given"]
