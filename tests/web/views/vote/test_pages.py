"""Every page tells the same vote in the same words, and sends only the detail that it shows."""

import pytest

from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.privacy.concealment import conceal_events
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.record import IncidentRecord
from incident_commander.web.ui.demo import slides
from incident_commander.web.ui.demo.steps import build_demo_steps
from incident_commander.web.views.dashboard.vote import summarise_latest_vote
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_tab
from incident_commander.web.views.progress import ProgressReport
from incident_commander.web.views.recording.decisions import build_decisions_tab
from incident_commander.web.views.recording.picture.view import build_picture_view
from incident_commander.web.views.vote.plans import add_scores
from incident_commander.web.views.vote.rounds import build_vote, list_votes
from tests.fixes.consensus.ballot_box import RIGHT, WRONG
from tests.web.ui import story
from tests.web.ui.recorded import kept
from tests.web.views.vote.test_live_faults import PROPOSED
from tests.web.views.vote.test_rounds import voted


def record_vote(**faults):
    return IncidentRecord(story.incident(), story.events(PROPOSED, *voted(faults)))


@pytest.mark.parametrize("name", ["memory_leak-3.json", "ddos_attack-1.json"])
def test_every_page_has_the_same_count_and_the_same_stances(name):
    recording = kept(name)
    data = IncidentData.of_recording(name, recording)
    why, picture = build_incident_tab(data, "why", story.RULE).why, build_picture_view(recording)
    votes = [
        summarise_latest_vote([data.record], story.RULE),
        why.votes[0],
        build_decisions_tab(recording).vote,
        list_votes(recording.record, {})[-1],
    ]
    assert len({why.picture.vote.title, picture.vote.title, *(vote.headline for vote in votes)}) == 1
    assert slides._votes(data.record)["title"].startswith(votes[0].headline)
    played = build_demo_steps(recording)[2].updates[-1].votes
    ballots = [played, why.picture.voters, picture.voters, *(vote.ballots for vote in votes)]
    assert len({tuple(ballot.state for ballot in shown) for shown in ballots}) == 1


def test_a_summary_has_no_reasons_and_no_empty_fields():
    vote = build_vote(record_vote(detection="lie", diagnosis="equivocate"))
    assert all(ballot.reason for ballot in vote.ballots)
    assert vote.summarise().model_dump(exclude={"incident"}) == {
        "state": "failed",
        "headline": "3 of 5 agents agree, 4 needed",
        "plan": "Restart orders",
        "result": "No decision",
        "ballots": (
            {"voter": "detection", "state": "other", "choice": "Restart search"},
            {"voter": "diagnosis", "state": "rejected"},
            *({"voter": voter, "state": "for"} for voter in VOTERS[2:]),
        ),
    }


def test_a_vote_arrives_unchanged_from_the_process_of_a_demo_run():
    report = ProgressReport(stage="deliberate", text="", vote=build_vote(record_vote(detection="equivocate")))
    assert ProgressReport.model_validate_json(report.model_dump_json()) == report


def test_a_plan_gets_no_votes_from_ballots_that_were_not_counted():
    record = record_vote(detection="equivocate")
    plans = {plan.digest: plan for plan in add_scores(build_vote(record), record).plans}
    assert (plans[RIGHT.digest].votes_text, plans[WRONG.digest].votes_text) == ("4 votes", "0 votes")
    assert plans[RIGHT.digest].why[0] == "4 of 5 agents voted for it, and 4 are needed."


def test_the_slide_counts_a_silent_agent_among_the_five():
    slide = slides._votes(record_vote(detection="silent"))
    assert slide["title"] == "4 of 5 agents agree: Restart orders"
    assert slide["rows"][0] == ["Detection", "No vote", ""]


def test_a_reader_without_access_to_logs_sees_no_log_line_at_any_level():
    record = record_vote()
    for event in record.of_kind("ballot.cast"):
        event.payload["ballot"]["judgement"]["reason"] = 'orders logged "card 4111 refused" at 10:00 UTC.'
    assert "4111" in build_vote(record).model_dump_json()
    assert "4111" not in build_vote(record).summarise().model_dump_json()
    events = [event.updated({"hash": event.content_digest()}) for event in record.events]  # It is the cache's key.
    with limit_logs_to(()):
        concealed = IncidentRecord(record.incident, conceal_events(events))
    vote = add_scores(build_vote(concealed), concealed)
    assert "[hidden]" in vote.ballots[0].reason
    assert "card 4111" not in vote.model_dump_json()
