"""When the agents change nothing, the page gives the real reason and the place to change it."""

from dataclasses import replace

import pytest

from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import RECORDINGS
from incident_commander.core.story import build_story
from incident_commander.demo.replay.recording import load_recording
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import NO_TELEMETRY
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.oncall.incident_text import summarise_cause
from incident_commander.telemetry.unconfigured import build_live_environment
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.inaction import explain_inaction
from incident_commander.web.views.pages.incident.now import build_answers_view
from incident_commander.web.views.pages.incident.questions import search_incident_facts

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
    kept.append(events[last].updated({"kind": "incident.status_changed", "payload": change}))
    incident = data.record.incident.updated({"status": "escalated", "ended_at": None, "stage": None})
    return replace(data, record=IncidentRecord(incident, tuple(kept)), live=live)


def denied_by(rule):
    return lambda payload: {**payload, "authorisation": {"decision": "deny", "rule": rule, "reason": "it is frozen"}}


@pytest.mark.parametrize(
    ("rule", "live", "reason", "href"),
    [
        ("kill-switch", CONNECTED, "All actions were stopped", ""),
        ("freeze", CONNECTED, "The policy does not allow", "/ops/setup#actions"),
        ("trust", CONNECTED, "The trust level is too low", "/ops/settings?tab=trust"),
        ("no-policy", replace(CONNECTED, executor=None), "No cluster or AWS account", "/ops/setup#actions"),
    ],
)
def test_a_denied_fix_is_shown_with_the_reason_for_the_denial(fixed, rule, live, reason, href):
    found = explain_inaction(
        escalated(fixed, "authorisation.decided", live=live, authorisation_decided=denied_by(rule))
    )
    assert (found.reason[: len(reason)], found.href) == (reason, href)
    assert found.reason.endswith("Restart accounts.")


def test_disagreement_is_claimed_only_if_the_cause_was_known(fixed):
    failed = {"quorum_reached": lambda payload: {**payload, "certificate": None}}
    found = explain_inaction(escalated(fixed, "quorum.reached", **failed))
    assert (found.without_cause, found.href) == (False, "?tab=decision")
    assert "did not agree" in found.reason
    unsure = {"diagnosis_made": lambda payload: {**payload, "verdict": "inconclusive", "location": None}}
    found = explain_inaction(escalated(fixed, "quorum.reached", **failed, **unsure))
    assert (found.without_cause, found.href) == (True, "?tab=evidence")
    assert "not known" in found.reason
    located = {"diagnosis_made": lambda payload: {**payload, "verdict": "inconclusive"}}
    found = explain_inaction(escalated(fixed, "quorum.reached", **failed, **located))
    assert (found.without_cause, found.href) == (True, "?tab=evidence")
    assert "accounts" in found.reason


def test_a_silence_is_named(fixed):
    found = explain_inaction(
        escalated(fixed, "quorum.reached", "The alerts are silenced, so the agents take no action.")
    )
    assert found.href == "/ops/silences"


@pytest.mark.parametrize(
    "stored",
    [
        "No metrics are connected, so no cause can be found. The agents did not vote on a fix.",
        "no telemetry is connected, so the agents did not vote on a fix",
    ],
)
def test_metrics_are_asked_for_only_while_none_are_connected(fixed, stored):
    bare = replace(fixed, snapshot=fixed.snapshot.updated({"traces": ()}))
    unconnected = escalated(bare, "diagnosis.made", stored, build_live_environment(DenyAll()))
    assert explain_inaction(unconnected).href == "/ops/setup#metrics"
    assert "No metrics are connected" in search_incident_facts("what should I do?", unconnected).text
    assert explain_inaction(replace(unconnected, live=CONNECTED)).remedy.startswith("Metrics are connected now.")


def test_without_metrics_the_page_shows_the_cause_or_best_guess_that_the_messages_give(fixed):
    bare, live = replace(fixed, snapshot=fixed.snapshot.updated({"traces": ()})), build_live_environment(DenyAll())
    known = build_answers_view(escalated(bare, "diagnosis.made", NO_TELEMETRY, live))
    assert "could not confirm the cause" in known.obstacle.reason
    unsure = {"verdict": "inconclusive", "location": None, "headline": "", "title": "", "quotations": []}
    guessed = escalated(bare, "diagnosis.made", NO_TELEMETRY, live, diagnosis_made=lambda payload: payload | unsure)
    assert build_answers_view(guessed).what == summarise_cause(guessed.record, under_heading=True)
    assert "Unconfirmed: accounts has run out of memory" in build_answers_view(guessed).what
    assert "could not confirm the cause" in build_answers_view(guessed).obstacle.reason
    written = write_postmortem(guessed.record.incident, guessed.record.events)
    assert written.count("Suspected: accounts has run out of memory") == 1


def test_the_postmortem_states_the_cause_in_the_words_of_the_messages(fixed):
    assert f"**{build_story(fixed.record).cause.headline}**" in write_postmortem(
        fixed.record.incident, fixed.record.events
    )


def test_an_incident_that_was_fixed_has_no_obstacle(fixed):
    assert explain_inaction(fixed) is None
    assert search_incident_facts("Is the database ok?", fixed).text.startswith(
        "No effect was seen on catalog-db and core-db."
    )
    assert search_incident_facts("is accounts healthy", fixed).text.startswith(
        "The root cause was probably in accounts: accounts has run out of memory. Evidence: the memory"
    )
