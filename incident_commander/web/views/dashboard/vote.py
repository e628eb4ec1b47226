"""Selects the vote that the dashboard shows."""

from collections.abc import Sequence

from incident_commander.core.event import EventKind
from incident_commander.core.fixes.ballot import VOTERS, QuorumRule
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story

from ..vote.model import BallotRow, VoteView
from ..vote.rounds import build_vote
from ..vote.story import list_fix_votes
from .cards import FindStory, IncidentLink, is_running

_VOTE_EVENTS: tuple[EventKind, ...] = ("ballot.cast", "quorum.reached", "quorum.failed", "approval.requested")
_NO_BALLOTS = tuple(BallotRow(voter=voter, state="none") for voter in VOTERS)


def summarise_latest_vote(
    records: Sequence[IncidentRecord], rule: QuorumRule, find_story: FindStory = build_story
) -> VoteView:
    """Return the vote that is in progress in any of these incidents. If there is none, return the most recent vote."""
    voted = [record for record in records if _is_voting(record) or record.latest(*_VOTE_EVENTS)]
    if not voted:
        rule_text = f"A fix needs {rule.required} of {rule.n} votes"
        return VoteView(headline=rule_text, plan="The agents have not voted yet.", ballots=_NO_BALLOTS)
    record = max(voted, key=_recency)
    decided = () if _is_voting(record) else list_fix_votes(record, find_story(record), rule)
    vote = (decided[0] if decided else _build_current_round(record, rule)).summarise()
    nothing = "Waiting for the first vote." if vote.state == "voting" else "No fix received a vote."
    return vote.updated(
        {
            "incident": IncidentLink.to(record.incident),
            "is_current": is_running(record),
            "plan": vote.plan or nothing,
            "ballots": vote.ballots or _NO_BALLOTS,
        }
    )


def _build_current_round(record: IncidentRecord, rule: QuorumRule) -> VoteView:
    """Return the round that has begun last, even if it has no ballot yet."""
    started = record.stage_event("stage.started", "deliberate")
    return build_vote(record, rule, number=int(str(started.payload.get("round", 1))) if started else 0)


def _is_voting(record: IncidentRecord) -> bool:
    return record.incident.stage == "deliberate"


def _recency(record: IncidentRecord) -> tuple[bool, int]:
    last = record.latest(*_VOTE_EVENTS)
    return _is_voting(record), last.sequence if last else 0
