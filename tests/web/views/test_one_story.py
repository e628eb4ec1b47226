"""No two places tell different stories about an incident, whatever its ledger holds."""

import json
import re

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import STORY_EVENTS, build_message_story, build_story
from incident_commander.core.story.model import FIX_LABELS
from incident_commander.core.telemetry import Snapshot
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.slack.message import build_escalation_message
from incident_commander.oncall.incident_text.body import format_incident_body
from incident_commander.oncall.incident_text.loading import build_page_story
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.views.card.content import summary_of_record
from incident_commander.web.views.dashboard.findings import summarise_agent_finding
from incident_commander.web.views.dashboard.vote import summarise_latest_vote
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_tab
from incident_commander.web.views.pages.incident_row import add_story, build_incident_row
from tests.core.story.ledgers import LEAD, RELEASE, ROLLBACK, RULE, Ledger, ledgers

pytestmark = pytest.mark.usefixtures("long_computation")

CERTAINTY = re.compile(r"(Suspected|Likely|Confirmed|Unconfirmed): ")
NO_CAUSE = re.compile(r"cause is not known|no cause was found|found no cause|did not find the root cause", re.I)
DOUBT = re.compile(r"unverified|not verified|cause is uncertain|% confidence")
FIX_PHRASES = {
    "approve": ("is waiting for approval", "Approve or deny"),
    "approved": ("This fix is starting",),
    "running": ("This fix is running",),
    "recovering": ("the recovery is being checked",),
    "fixed": ("This fix worked",),
    "undoing": ("is being undone",),
    "undone": ("and was undone",),
    "investigating": ("The agents are investigating",),
}
"""What a place may say only while the fix is in that state."""


def read_places(record):
    """Return what each place says about an incident, with the story that its readers may see."""
    incident, story, unquoted = record.incident, build_story(record), build_message_story(record, may_quote=False)
    data = IncidentData(incident.id, record, (), Snapshot(), "working")
    overview, why = (build_incident_tab(data, tab, RULE) for tab in ("now", "why"))
    listed = IncidentRecord(incident, tuple(event for event in record.events if event.kind in STORY_EVENTS))
    row = add_story(build_incident_row(incident, "working", record.events), incident, build_story(listed))
    agents = [summarise_agent_finding(name, record, story) for name in ("diagnosis", "resolution", "verification")]
    message = format_incident_body(record, build_page_story(record), (), "", record.events[-1].occurred_at)
    places = {
        "list": (row.model_dump_json(), story),
        "overview": (overview.overview.model_dump_json() + overview.fix.model_dump_json(), story),
        "why": (why.why.model_dump_json(), story),
        "dashboard": (" ".join(finding.text for finding in agents if finding), story),
        "MCP": (build_incident_explanation(record).story.model_dump_json(), story),
        "card": (repr(summary_of_record(record, (), Snapshot())), unquoted),
        "message": (message, unquoted),
        "Slack": (json.dumps(build_escalation_message(record, build_page_story(record), "")), unquoted),
    }
    if story.is_over:
        places["postmortem"] = (write_postmortem(incident, record.events).replace("\\", ""), unquoted)
    return places


@settings(max_examples=60, derandomize=True, deadline=None)
@given(ledgers(), st.data())
def test_every_place_tells_the_same_cause_certainty_and_state_of_the_fix(ledger, data):
    for record in (data.draw(st.sampled_from(ledger.history[1:])), ledger.record):
        for place, (said, story) in read_places(record).items():
            cause, fix = story.cause, story.fix
            assert set(CERTAINTY.findall(said)) == ({cause.certainty.capitalize()} if cause.certainty else set()), place
            assert cause.title in said, place
            assert not (cause.is_known and NO_CAUSE.search(said)), place
            assert not DOUBT.search(said), place
            told_states = {state for state, phrases in FIX_PHRASES.items() if any(words in said for words in phrases)}
            assert told_states <= {fix.state}, place
            if place != "dashboard":
                assert fix.summary in said or FIX_LABELS[fix.state] in said, place
            if place in ("overview", "card", "message") and not story.is_over:
                assert story.next_step.text.removesuffix(".") in said, place
                assert fix.reason in said, place


def correct_and_reopen():
    fixed = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=True)
    return fixed.label("payments", "bad_config").reopen().diagnose(RELEASE).vote(ROLLBACK)


@settings(max_examples=25, derandomize=True, deadline=None)
@given(ledgers())
@example(correct_and_reopen())
@example(Ledger().diagnose(RELEASE).vote(ROLLBACK).label("payments", "bad_config"))
def test_a_stated_cause_is_of_this_occurrence_and_no_fix_contradicts_it_silently(ledger):
    for record in (record for record in ledger.history if record.label):
        story, stated = build_story(record), record.latest("cause.labelled")
        is_earlier = record.reopened is not None and record.reopened.sequence > stated.sequence
        assert (story.cause.found_by == "person") != is_earlier
        if not is_earlier and story.fix.state == "approve":
            assert story.cause.disagreement  # People blame payments, and every fix is for checkout.


@settings(max_examples=15, derandomize=True, deadline=None)
@given(ledgers())
@example(Ledger().diagnose(LEAD).vote(ROLLBACK, "guess"))
def test_a_majority_that_the_story_does_not_name_is_not_presented_as_the_fix(ledger):
    for record in ledger.history:
        decision, fix = record.latest("quorum.reached", "authorisation.decided"), build_story(record).fix
        if fix.description or fix.state != "blocked" or decision.kind != "quorum.reached":
            continue
        if record.voted_plan.action is None:
            continue
        why = build_incident_tab(IncidentData("inc-1", record, (), Snapshot(), "working"), "why", RULE).why
        assert "agree" not in why.picture.vote.title + why.votes[0].text
        assert "not acted on, because" in why.picture.vote.notes[-1]
        assert record.voted_plan.digest in why.runnable
        assert record.voted_plan.digest in why.guesses or why.cause.is_known  # A cause may have been found since.
        dashboard = summarise_latest_vote([record], RULE)
        assert (dashboard.result, dashboard.is_void) == ("Not acted on, for lack of evidence", True)
        assert "agree" not in dashboard.headline
