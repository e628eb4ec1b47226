"""The fix card prints the story, with the place where an obstacle can be removed."""

from dataclasses import replace

import pytest

from incident_commander.core.fixes.plan import REHEARSAL_RULE
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import RECORDINGS
from incident_commander.core.story import build_story
from incident_commander.core.texts.proposal_texts import FIX_WOULD_FAIL
from incident_commander.demo.replay.recording import load_recording
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.telemetry.unconfigured import build_live_environment
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.fix_card import build_fix_card
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.why.fix import list_runnable_fixes

CONNECTED = replace(build_live_environment(DenyAll(), metrics=object()), executor=object())


@pytest.fixture(scope="module")
def fixed():
    recordings = map(load_recording, sorted(RECORDINGS.glob("memory*")))
    return IncidentData.of_recording("leak", next(each for each in recordings if each.report.status == "resolved"))


def escalated(data, after, reason="Something else.", live=CONNECTED, **changes):
    """The incident as if it had been left to a person after an event. `changes` edit payloads, by the event's kind."""
    events = data.record.events
    last = next(place for place, event in enumerate(events) if event.kind == after)
    kept = [
        event.updated({"payload": changes.get(event.kind.replace(".", "_"), dict)(event.payload)})
        for event in events[: last + 1]
    ]
    change = {"from": "open", "to": "escalated", "reason": reason}
    kept.append(events[last + 1].updated({"kind": "incident.status_changed", "payload": change}))
    incident = data.record.incident.updated({"status": "escalated", "ended_at": None, "stage": None})
    return replace(data, record=IncidentRecord(incident, tuple(kept)), live=live)


def denied_by(rule):
    return lambda payload: {**payload, "authorisation": {"decision": "deny", "rule": rule, "reason": "it is frozen"}}


def card(data):
    return build_fix_card(data, build_story(data.record))


@pytest.mark.parametrize(("rule", "may_order"), [("freeze", False), ("trust", True)])
def test_a_denied_fix_is_shown_with_the_reason_and_the_place_to_change_it(fixed, rule, may_order):
    href = "/ops/settings?tab=trust&service=accounts"
    shown = card(escalated(fixed, "authorisation.decided", authorisation_decided=denied_by(rule)))
    assert (shown.label, [step.text for step in shown.steps]) == ("Not fixed", ["Restart accounts"])
    assert (shown.reason, shown.remedy.href, shown.may_order) == ("It is frozen.", href, may_order)


def test_a_fix_whose_dry_run_was_refused_cannot_be_started(fixed):
    denial = {"decision": "deny", "rule": REHEARSAL_RULE, "reason": f"{FIX_WOULD_FAIL} The quota is used up."}
    data = escalated(fixed, "authorisation.decided", authorisation_decided=lambda old: old | {"authorisation": denial})
    story = build_story(data.record)
    assert (card(data).state, card(data).may_order) == ("blocked", False)
    assert story.fix.plan not in list_runnable_fixes(data.record, story, data.record.events[-1].occurred_at)


def test_the_present_configuration_adds_a_remedy_but_no_other_reason(fixed):
    denied = escalated(fixed, "authorisation.decided", authorisation_decided=denied_by("no-policy"))
    shown = card(replace(denied, live=replace(CONNECTED, executor=None)))
    assert shown.reason == card(denied).reason
    assert shown.remedy.text.startswith("No host, cluster, AWS account or webhook is set up")


def test_disagreement_is_claimed_only_if_the_cause_was_known(fixed):
    failed = {"quorum_reached": lambda payload: {**payload, "certificate": None}}
    shown = card(escalated(fixed, "quorum.reached", **failed))
    assert (shown.reason, shown.remedy.href) == ("The agents did not agree on a fix.", "?tab=why")
    unsure = {"diagnosis_made": lambda payload: {**payload, "verdict": "inconclusive", "location": None}}
    shown = card(escalated(fixed, "quorum.reached", **failed, **unsure))
    assert ("too weak" in shown.reason, shown.remedy.href) == (True, "?tab=investigate")


def test_a_silence_is_named(fixed):
    silenced = escalated(fixed, "quorum.reached", "The alerts are silenced, so the agents take no action.")
    assert card(silenced).remedy.href == "/ops/silences"


@pytest.mark.parametrize(
    "stored",
    [
        "No metrics are connected, so no cause can be found. The agents did not vote on a fix.",
        "no telemetry is connected, so the agents did not vote on a fix",
    ],
)
def test_metrics_are_asked_for_only_while_none_are_connected(fixed, stored):
    bare = replace(fixed, snapshot=fixed.snapshot.updated({"traces": ()}))
    unsure = {"diagnosis_made": lambda payload: payload | {"verdict": "inconclusive", "location": None}}
    unconnected = escalated(bare, "diagnosis.made", stored, build_live_environment(DenyAll()), **unsure)
    assert card(unconnected).remedy.href == "/ops/setup#metrics"
    assert "No metrics are connected" in search_incident_facts("what should I do?", unconnected).text
    assert card(replace(unconnected, live=CONNECTED)).remedy.text.startswith("Metrics are connected now.")


@pytest.mark.parametrize(
    ("after", "label", "states"),
    [
        ("action.requested", "Fixing", ["waiting", "waiting"]),
        ("action.received", "Checking the fix", ["passed", "waiting"]),
        ("check.judged", "Checking the fix", ["passed", "passed"]),
    ],
)
def test_the_checks_are_ticked_off_while_a_fix_runs(fixed, after, label, states):
    events = fixed.record.events
    last = next(place for place, event in enumerate(events) if event.kind == after)
    incident = fixed.record.incident.updated({"status": "open", "ended_at": None})
    shown = card(replace(fixed, record=IncidentRecord(incident, events[: last + 1])))
    assert shown.label == label
    assert [shown.checks[0].state, min(check.state for check in shown.checks[1:])] == states


def test_an_incident_that_was_fixed_has_no_obstacle(fixed):
    assert (card(fixed).label, card(fixed).reason, card(fixed).remedy.href) == ("Fixed", "", "")
    assert search_incident_facts("Is the database ok?", fixed).text.startswith(
        "No effect was seen on catalog-db and core-db."
    )
    assert search_incident_facts("is accounts healthy", fixed).text.startswith(
        "The root cause was probably in accounts: accounts has run out of memory. Evidence: the memory"
    )


def test_nobody_is_asked_to_watch_alerts_that_have_already_cleared(fixed):
    incident = fixed.record.incident
    closed = incident.updated({"status": "closed", "silenced_until": incident.ended_at})
    data = replace(fixed, record=IncidentRecord(closed, fixed.record.events))
    firing, cleared = (
        card(replace(data, counts={("Leak", "accounts", status): 1})) for status in ("firing", "resolved")
    )
    assert (firing.next_step.startswith("Check that the alerts stop firing."), firing.needs_person) == (True, True)
    assert (cleared.next_step, cleared.needs_person) == ("Nothing is needed from you.", False)
