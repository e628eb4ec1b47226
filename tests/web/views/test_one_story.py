"""No two places tell different stories about an incident, whatever its ledger holds."""

import json
import re
from itertools import product

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from incident_commander.core.event import NewEvent
from incident_commander.core.provenance import Figure, Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.repositories.incident_list import ListingMoment
from incident_commander.core.story import STORY_EVENTS, build_message_story, build_story
from incident_commander.core.story.model import FIX_LABELS
from incident_commander.core.story.next_step import choose_group
from incident_commander.core.telemetry import Snapshot
from incident_commander.core.texts.wording import describe_plan, format_duration
from incident_commander.core.times import TO_DETECT, NamedDuration
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.slack.message import build_escalation_message
from incident_commander.oncall.incident_text.body import format_incident_body
from incident_commander.oncall.incident_text.loading import build_page_story
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.views.board import build_figure_row
from incident_commander.web.views.card.content import summary_of_record
from incident_commander.web.views.dashboard.findings import summarise_agent_finding
from incident_commander.web.views.dashboard.vote import summarise_latest_vote
from incident_commander.web.views.pages.incident.coordination import build_coordination_view
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_header, build_incident_tab
from incident_commander.web.views.pages.incident_row import add_story, build_incident_row
from incident_commander.web.views.reports.public_incident import build_public_incident
from tests.core.store.databases import opened
from tests.core.story.ledgers import BEGAN, LEAD, MODEL_TITLE, OPENED, RELEASE, ROLLBACK, RULE, Ledger, ledgers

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


def build_row(record):
    """Return an incident's row, from the events that the list loads."""
    listed = IncidentRecord(record.incident, tuple(event for event in record.events if event.kind in STORY_EVENTS))
    story = build_story(listed)
    return add_story(build_incident_row(record.incident, story.group, story), record.incident, story)


def read_places(record):
    """Return what each place says about an incident, with the story that its readers may see."""
    incident, story, unquoted = record.incident, build_story(record), build_message_story(record, may_quote=False)
    data = IncidentData(incident.id, record, (), Snapshot(), "working")
    overview, why = (build_incident_tab(data, tab, RULE) for tab in ("now", "why"))
    agents = [summarise_agent_finding(name, record, story) for name in ("diagnosis", "resolution", "verification")]
    message = format_incident_body(record, build_page_story(record), (), "", record.events[-1].occurred_at)
    places = {
        "list": (build_row(record).model_dump_json(), story),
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
                assert fix.summary in said or FIX_LABELS[fix.state] in said or fix.label in said, place
            if place in ("overview", "card", "message") and not story.is_over:
                assert story.next_step.text.removesuffix(".") in said, place
                assert fix.reason in said, place


@settings(max_examples=40, derandomize=True, deadline=None)
@given(ledgers())
def test_an_incident_that_asks_anything_of_a_person_is_never_listed_as_the_agents_work(ledger):
    for record in ledger.history:
        story, row, incident = build_story(record), build_row(record), record.incident
        assert row.group == story.group
        assert (row.group == "over") == story.is_over
        if story.next_step.kind in ("acknowledge", "approve"):
            assert row.group == "needs_you"
        if row.group == "working":
            assert story.next_step.kind == "wait"
        if incident.severity == "critical" and not incident.taken_by and not story.is_over:
            assert row.group == "needs_you"


async def test_the_database_puts_every_kind_of_incident_in_the_group_of_its_story(tmp_path):
    choices = {
        "severity": ("critical", "high", "medium", "low"),
        "status": ("open", "awaiting_approval", "escalated", "closed"),
        "taken_by": ("", "Ana"),
        "is_paged": (False, True),
    }
    groups = set()
    async with opened(tmp_path) as database:
        for number, (has_setback, *values) in enumerate(product((False, True), *choices.values())):
            fields = dict(zip(choices, values, strict=True))
            ended_at = BEGAN if fields["status"] == "closed" else None
            ledger = Ledger(OPENED.updated({**fields, "id": f"inc-{number}", "ended_at": ended_at}))
            if has_setback:
                ledger.write("incident.released", {"by": "Ana", "reason": "It failed.", "setback": "failed"})
            async with database.write() as unit:
                await unit.incidents.add(ledger.incident)
                for event in ledger.events:
                    written = event.model_dump(include=set(NewEvent.model_fields))
                    await unit.ledger.append(NewEvent(**written | {"key": f"inc-{number}/setback"}))
            async with database.read() as unit:
                group = await unit.incident_list.group_of(ledger.incident.id, ListingMoment(BEGAN))
            assert group == choose_group(ledger.record), (fields, has_setback)
            groups.add(group)
    assert groups == {"needs_you", "taken", "working", "low", "over"}


@settings(max_examples=30, derandomize=True, deadline=None)
@given(ledgers())
@example(Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=False).close().measure())
def test_an_incident_has_one_duration_and_one_ending_that_do_not_change(ledger):
    durations = {}
    for record in (record for record in ledger.history if record.incident.ended_at):
        story, row = build_story(record), build_row(record)
        data = IncidentData("inc-1", record, (), Snapshot(), "over")
        assert build_incident_header(data, BEGAN).head.when == row.when
        if story.duration_seconds is None:
            assert "lasted" not in row.when
            continue
        lasted = format_duration(story.duration_seconds)
        assert durations.setdefault(record.incident.ended_at, lasted) == lasted
        postmortem = write_postmortem(record.incident, record.events)
        assert row.when.endswith(f"lasted {lasted}")
        assert f"Time to resolve: {lasted}\n" in postmortem
        assert record.reopened or build_public_incident(record, ()).lasted == lasted
        assert ("fixed it by hand" in postmortem) == (row.fix_label == "Fixed by hand")
    assert bool(durations) == any(record.incident.ended_at for record in ledger.history)


@settings(max_examples=40, derandomize=True, deadline=None)
@given(ledgers(has_team=True))
def test_every_place_tells_the_same_team_call_and_updates(ledger):
    for record in ledger.history[1::3]:
        story, places = build_story(record), read_places(record)
        view = build_coordination_view(record, story, None, None, BEGAN)
        message, slack, team = places["message"][0], places["Slack"][0], story.team
        assert build_incident_explanation(record).story.team == team
        assert view.team in message
        assert view.team in slack
        assert not view.team or view.team.startswith(f"Lead: {team.lead or 'nobody'}")
        assert team.lead or not record.incident.taken_by
        assert team.lead not in [member.name for member in team.responders if not member.role]
        assert view.call == team.call
        assert story.is_over or (team.call in message and team.call in slack)
        assert all((update.text in message) != story.is_over for update in story.updates)
        assert [row.text for row in view.latest] == [update.text for update in story.updates]
        is_promised = bool(story.updates) and record.incident.severity == "critical" and not story.is_over
        assert bool(view.next_update) == is_promised
        assert MODEL_TITLE not in view.draft

        standing = {row.text: row.is_public for row in (*view.latest, *view.earlier)}
        public = build_public_incident(record, ()).model_dump_json()
        postmortem, _ = places.pop("postmortem", ("", None))  # Its timeline also shows updates before their correction.
        withdrawn = {event.payload["update"] for event in record.of_kind("note.withdrawn")}
        everything = view.model_dump_json() + "".join(said for said, _ in places.values())
        for note in record.of_kind("incident.noted"):
            text = note.payload["text"]
            assert note.payload["update"] not in withdrawn or text not in postmortem
            assert (text in public) == standing.get(text, False)
            assert (text in everything) == (text in standing)


def deny(ledger):
    ledger.answer("denied")
    return ledger


@settings(max_examples=40, derandomize=True, deadline=None)
@given(ledgers())
@example(deny(Ledger().diagnose(RELEASE).vote(ROLLBACK)).label("payments", "bad_config").close().measure())
@example(deny(Ledger().diagnose(RELEASE).vote(ROLLBACK)).diagnose(RELEASE).vote(ROLLBACK, "deny"))
@example(Ledger().diagnose(RELEASE).vote(ROLLBACK, "deny").label("payments", "bad_config"))
def test_no_place_leads_with_a_cause_or_a_fix_that_a_person_has_rejected(ledger):
    for record in ledger.history:
        decision = record.latest("cause.labelled", "approval.answered", "approval.requested", "action.requested")
        is_denied = decision is not None and decision.payload.get("answer") == "denied"
        if (not is_denied and record.events[-1:] != record.of_kind("cause.labelled")[-1:]) or decision is None:
            continue
        story = build_story(record)
        card = build_incident_tab(IncidentData("inc-1", record, (), Snapshot(), "working"), "now", RULE).fix
        if is_denied and story.fix.state == "blocked" and not record.has_changed_since(decision):
            denied = describe_plan(record.plan(decision.payload["plan"]))
            assert denied not in (card.description, *(step.text for step in card.steps))
            assert denied not in story.fix.summary + build_row(record).fix_detail
        if not is_denied:  # People blame payments, and the agents and the model never do.
            assert not card.may_order
            assert "Approve or deny the fix" not in card.next_step
            for place, (said, _) in read_places(record).items():
                if place != "why":
                    assert MODEL_TITLE not in said, place
                    assert record.diagnosis.title not in said, place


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


def test_a_time_to_detect_of_milliseconds_is_shown_as_under_a_second():
    live = Provenance(kind="live", source="the ledger")
    figure = Figure(name="Mean time to detect", value=0.00151, unit="seconds", provenance=live)
    assert (build_figure_row(figure).text, NamedDuration(TO_DETECT, 0.00151, "").text) == ("under 1 s", "under 1 s")
