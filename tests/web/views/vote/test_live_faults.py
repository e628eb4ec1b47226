"""A real incident's vote is shown with the faults that stood when it was voted, and with no others."""

from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.fixes.voter_faults import FaultInjection, VoterFault
from incident_commander.core.record import IncidentRecord
from incident_commander.incidents.voting.faults import FaultChange
from incident_commander.web.views.vote.model import VoteView
from incident_commander.web.views.vote.rounds import list_live_votes
from tests.fixes.consensus.ballot_box import PLANS
from tests.web.ui import story
from tests.web.views.vote.test_rounds import Told, voted

PROPOSED: Told = ("plans.proposed", "resolution", {"plans": [story.json(plan) for plan in PLANS]}, 0.0)
BEGAN: Told = ("stage.started", "response", {"stage": "deliberate", "round": 1}, 1.0)


def change(voter: Voter, fault: VoterFault | None, seconds: float) -> FaultChange:
    """A change so many seconds after the first event was recorded."""
    return FaultChange(
        injection=FaultInjection(voter=voter, fault=fault, by="Ada", reason="a drill"), at=story.at(seconds)
    )


def seen(*changes: FaultChange) -> list[VoteView]:
    """The vote in which detection lies, as it is shown after these changes."""
    events = story.events(PROPOSED, BEGAN, *voted({"detection": "lie"}))
    return list(list_live_votes(IncidentRecord(story.incident(), events), changes))


def test_a_fault_that_stood_is_shown_with_what_it_means() -> None:
    (view,) = seen(change("detection", "lie", -60))
    assert [row.voter for row in view.ballots if row.fault] == ["detection"]
    assert view.meaning.startswith("1 of 5 agents is faulty, which the vote tolerates.")


def test_what_was_changed_before_or_after_the_vote_is_not_put_upon_it() -> None:
    taken_back = (change("detection", "lie", -60), change("detection", None, -30))
    (view,) = seen(*taken_back, change("resolution", "silent", 90_000))
    assert [row.voter for row in view.ballots if row.fault] == []
    assert view.meaning == ""


def test_an_incident_without_a_vote_has_no_rounds() -> None:
    assert list(list_live_votes(IncidentRecord(story.incident(), story.events(PROPOSED)), ())) == []
