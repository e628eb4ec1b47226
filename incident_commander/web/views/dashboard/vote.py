"""Builds the view of the current or most recent vote, including each ballot."""

from collections.abc import Sequence
from textwrap import shorten
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.event import EventKind
from incident_commander.core.fixes.ballot import VOTERS, QuorumRule
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import FixState, StoryFix, build_story

from ..incident.decision import QuorumView, VoteRow, build_quorum_view, build_vote_count_view
from ..incident.live_vote import FixVote, list_fix_votes
from .cards import FINDING_LENGTH, TITLE_LENGTH, FindStory, IncidentLink, is_running

_VOTE_EVENTS: tuple[EventKind, ...] = ("ballot.cast", "quorum.reached", "quorum.failed", "approval.requested")
_GOING_AHEAD: tuple[FixState, ...] = ("approve", "approved", "running", "recovering", "fixed")
_BALLOTS = {
    "for": "Agrees",
    "other": "Disagrees",
    "abstained": "Abstained",
    "rejected": "Not counted",
    "missing": "No vote",
}


class BallotCell(Value):
    """One agent's ballot. `state` is one of the states of `VoteRow`, or `pending`."""

    voter: str
    state: str
    text: str
    detail: str = ""


_NO_BALLOTS = tuple(BallotCell(voter=voter, state="none", text="") for voter in VOTERS)


class VoteView(Value):
    """A round of voting.

    Attributes:
        plan: The fix with the most votes.
        current: Whether the response to the incident is still running.
        result: What became of that fix.
        is_void: Whether the vote has ended, but its fix cannot be approved, is not under way and has not worked.
    """

    state: Literal["none", "voting", "reached", "failed"] = "none"
    current: bool = False
    incident: IncidentLink = IncidentLink()
    plan: str = ""
    outcome: str = ""
    result: str = ""
    is_void: bool = False
    ballots: tuple[BallotCell, ...] = ()


def build_vote_view(
    records: Sequence[IncidentRecord], rule: QuorumRule, find_story: FindStory = build_story
) -> VoteView:
    """Return the vote that is in progress in any of these incidents. If there is none, return the most recent vote."""
    voted = [record for record in records if _is_voting(record) or record.latest(*_VOTE_EVENTS)]
    if not voted:
        return VoteView(
            plan="The agents have not voted yet.",
            outcome=f"A fix needs {rule.required} of {rule.n} votes",
            ballots=_NO_BALLOTS,
        )
    record = max(voted, key=_recency)
    story = find_story(record)
    decided = () if _is_voting(record) else list_fix_votes(record, story, rule)
    vote = decided[0] if decided else FixVote(quorum=_count_current_round(record, rule))
    quorum = vote.quorum
    nothing = "Waiting for the first vote." if quorum.state == "voting" else "No fix received a vote."
    result, is_void = _find_result(vote, story.fix) if decided and quorum.state != "voting" else ("", False)
    return VoteView(
        state=quorum.state,
        current=is_running(record),
        incident=IncidentLink.to(record.incident),
        plan=shorten(quorum.leading_plan, FINDING_LENGTH, placeholder="…") or nothing,
        outcome=vote.headline if vote.kind == "opinions" or vote.is_guess else _outcome(quorum),
        result=result,
        is_void=is_void,
        ballots=tuple(_cell(row, quorum) for row in quorum.votes) or _NO_BALLOTS,
    )


def _count_current_round(record: IncidentRecord, rule: QuorumRule) -> QuorumView:
    quorum, started = build_quorum_view(record, rule), record.stage_event("stage.started", "deliberate")
    if _is_voting(record) and started and started.payload.get("round", 1) != quorum.round:
        return build_vote_count_view(quorum.round + 1, {}, None, record.plan, rule)
    return quorum


def _find_result(vote: FixVote, fix: StoryFix) -> tuple[str, bool]:
    """Return what became of the fix that a vote was about, and whether the vote has led nowhere."""
    if vote.is_guess:
        return "Not acted on, for lack of evidence", True
    if not vote.is_about_story:
        return "Replaced by another fix", True
    if fix.state == "investigating":
        return "", True
    return fix.label, not (vote.is_effective and fix.state in _GOING_AHEAD)


def _is_voting(record: IncidentRecord) -> bool:
    return record.incident.stage == "deliberate"


def _recency(record: IncidentRecord) -> tuple[bool, int]:
    last = record.latest(*_VOTE_EVENTS)
    return _is_voting(record), last.sequence if last else 0


def _outcome(quorum: QuorumView) -> str:
    if quorum.state == "reached":
        return f"{quorum.leading} of {quorum.n} agree"
    if quorum.state == "voting":
        return f"{quorum.leading} of {quorum.n} so far, {quorum.required} needed"
    return f"No decision: {quorum.leading} of {quorum.n}, {quorum.required} needed"


def _cell(row: VoteRow, quorum: QuorumView) -> BallotCell:
    if row.state == "missing" and quorum.state == "voting":
        return BallotCell(voter=row.voter, state="pending", text="Voting")
    detail = f"Prefers: {shorten(row.choice, TITLE_LENGTH)}" if row.state == "other" and row.choice else ""
    return BallotCell(voter=row.voter, state=row.state, text=_BALLOTS[row.state], detail=detail)
