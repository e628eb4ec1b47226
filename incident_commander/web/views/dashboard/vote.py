"""Builds the view of the current or most recent vote, including each ballot."""

from collections.abc import Sequence
from textwrap import shorten
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import VOTERS, QuorumRule
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import FixState, StoryFix, build_story
from incident_commander.core.texts.wording import describe_plan

from ..incident.decision import QuorumView, VoteRow, build_quorum_view, build_vote_count_view
from .cards import FINDING_LENGTH, TITLE_LENGTH, FindStory, IncidentLink, is_running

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


class VoteView(Value):
    """A round of voting.

    Attributes:
        plan: The fix with the most votes.
        current: Whether the response to the incident is still running.
        result: What became of the fix that won.
        is_void: Whether the vote has ended without a fix that can be approved, is under way or has worked.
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
    voted = [record for record in records if _is_voting(record) or record.latest("ballot.cast", "quorum.failed")]
    if not voted:
        return VoteView(
            plan="The agents have not voted yet.",
            outcome=f"A fix needs {rule.required} of {rule.n} votes",
            ballots=tuple(BallotCell(voter=voter, state="none", text="") for voter in VOTERS),
        )
    record = max(voted, key=_recency)
    quorum, started = build_quorum_view(record, rule), record.stage_event("stage.started", "deliberate")
    if _is_voting(record) and started and started.payload.get("round", 1) != quorum.round:
        quorum = build_vote_count_view(quorum.round + 1, {}, None, record.plan, rule)
    nothing = "Waiting for the first vote." if quorum.state == "voting" else "No fix received a vote."
    result, is_void = _find_result(record, find_story(record).fix) if quorum.state == "reached" else ("", False)
    return VoteView(
        state=quorum.state,
        current=is_running(record),
        incident=IncidentLink.to(record.incident),
        plan=shorten(quorum.leading_plan, FINDING_LENGTH, placeholder="…") or nothing,
        outcome=_outcome(quorum),
        result=result,
        is_void=is_void or quorum.state == "failed",
        ballots=tuple(_cell(row, quorum) for row in quorum.votes),
    )


def _find_result(record: IncidentRecord, fix: StoryFix) -> tuple[str, bool]:
    """Return what became of the fix that won the vote, and whether the vote has led nowhere."""
    winner = record.voted_plan
    if winner is None or winner.action is None:
        return "", True
    if fix.state == "investigating" and record.incident.stage in ("deliberate", "authorise", "execute"):
        return "", False
    is_one_of_two = fix.state == "approve" and fix.plan is None
    if is_one_of_two or fix.plan == winner.digest or fix.description == describe_plan(winner):
        return fix.label, fix.state not in _GOING_AHEAD
    return "Replaced by another fix" if fix.plan else "Not in effect", True


def _is_voting(record: IncidentRecord) -> bool:
    return record.incident.stage == "deliberate"


def _recency(record: IncidentRecord) -> tuple[bool, int]:
    last = record.latest("ballot.cast", "quorum.failed")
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
    detail = f"Prefers: {shorten(row.choice, TITLE_LENGTH)}" if row.state == "other" else ""
    return BallotCell(voter=row.voter, state=row.state, text=_BALLOTS[row.state], detail=detail)
