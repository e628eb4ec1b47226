"""The rounds of a vote, each compared with the votes needed, and the injected faults of voters."""

from collections.abc import Mapping, Sequence
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.event import Event
from incident_commander.core.fixes.ballot import Quarantined, QuorumRule, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.fixes.consensus.faults import DESCRIPTIONS
from incident_commander.incidents.event_text.words import ROUND_WORDS

from .decision import QuorumView, RejectionRow, VoteRow, build_quorum_view

FAULT_WORDS: Mapping[VoterFault, str] = {
    "lie": "made to lie",
    "flip": "made to vote for its second choice",
    "silent": "made silent",
    "slow": "made late",
    "equivocate": "made to vote twice",
    "forge": "made to forge votes",
    "replay": "made to replay old votes",
    "collude": "made to collude",
    "injected": "prompt-injected",
}


class CastRow(Value):
    """One voter in a round; `fault` and `does` are empty if the voter has no injected fault."""

    vote: VoteRow
    fault: str = ""
    does: str = ""


class RefusedRow(Value):
    """The ballots of one voter that were rejected for one reason; `details` describes each of them."""

    voter: str
    label: str
    reason: str
    ballots: str
    details: tuple[str, ...]


class RoundView(Value):
    """One round of voting, compared with the number of votes needed.

    Attributes:
        slots: The states of the votes in display order. Votes for the leading plan come first.
        meaning: What the result means, given the number of faulty voters. It is empty while voting is in progress or if
            no voter is faulty.
    """

    round: int = 0
    why: str = ""
    state: Literal["none", "voting", "reached", "failed"] = "none"
    text: str = ""
    plan: str = ""
    reason: str = ""
    n: int = 0
    required: int = 0
    slots: tuple[str, ...] = ()
    votes: tuple[CastRow, ...] = ()
    refused: tuple[RefusedRow, ...] = ()
    quarantined: tuple[str, ...] = ()
    meaning: str = ""


def build_round_views(
    record: IncidentRecord, rule: QuorumRule, faults: Mapping[Voter, VoterFault]
) -> tuple[RoundView, ...]:
    """Return every round in which a ballot was cast or counted, oldest first.

    Args:
        faults: The fault that was injected into each faulty voter.
    """
    views: list[RoundView] = []
    for until in _ends(record.events):
        part = IncidentRecord(record.incident, record.events[:until])
        quorum = build_quorum_view(part, rule)
        if quorum.state != "none" and quorum.round > (views[-1].round if views else 0):
            views.append(_round(record, quorum, rule, faults))
    return tuple(views)


def _ends(events: Sequence[Event]) -> list[int]:
    """Return the index after the last event of each round; an unfinished round ends with the last event."""
    counted = [place + 1 for place, event in enumerate(events) if event.kind in ("quorum.reached", "quorum.failed")]
    return [*counted, len(events)]


def _round(
    record: IncidentRecord, quorum: QuorumView, rule: QuorumRule, faults: Mapping[Voter, VoterFault]
) -> RoundView:
    opened = next((each for each in record.rounds if each.round == quorum.round), None)
    return RoundView(
        round=quorum.round,
        why=ROUND_WORDS[opened.why] if opened else "",
        state=quorum.state,
        text=quorum.text,
        plan=quorum.leading_plan,
        reason=quorum.reason,
        n=quorum.n,
        required=quorum.required,
        slots=quorum.slots,
        votes=cast_rows(quorum.votes, faults),
        refused=refused_rows(quorum.rejected),
        quarantined=tuple(
            describe_quarantine(each, is_demo=record.incident.traits.simulated)
            for each in _list_quarantines(record.events)
            if each.round == quorum.round
        ),
        meaning=explain_vote_result(quorum.state == "reached", rule, len(faults))
        if quorum.state in ("reached", "failed")
        else "",
    )


def cast_rows(votes: Sequence[VoteRow], faults: Mapping[Voter, VoterFault]) -> tuple[CastRow, ...]:
    """Return the votes, with the injected faults of the voters."""
    by_name = {str(voter): fault for voter, fault in faults.items()}
    return tuple(
        CastRow(vote=vote, fault=FAULT_WORDS[by_name[vote.voter]], does=DESCRIPTIONS[by_name[vote.voter]])
        if vote.voter in by_name
        else CastRow(vote=vote)
        for vote in votes
    )


def refused_rows(rejected: Sequence[RejectionRow]) -> tuple[RefusedRow, ...]:
    """Return the rejected ballots, grouped by voter and reason."""
    alike = group_pairs(((row.voter, row.reason), row.detail) for row in rejected)
    return tuple(
        RefusedRow(
            voter=voter,
            label=text.format_as_label(voter),
            reason=reason,
            ballots=text.format_count(len(details), "vote"),
            details=tuple(dict.fromkeys(details)),
        )
        for (voter, reason), details in alike.items()
    )


def describe_quarantine(quarantined: Quarantined, *, is_demo: bool) -> str:
    """Describe who is quarantined, why and for how long.

    A quarantine from a demo run applies to that incident only.
    """
    short = is_demo or quarantined.until == "incident"
    lasts = "for the rest of this incident" if short else "until a person releases it"
    return (
        f"{text.format_as_label(quarantined.voter)} is quarantined {lasts}: "
        f"{text.format_identifier(quarantined.reason)}"
    )


def explain_vote_result(certified: bool, rule: QuorumRule, faulty: int) -> str:
    """Explain what a vote's result means given the number of faulty voters.

    Return an empty string if no voter is faulty.
    """
    honest = rule.n - faulty
    if not faulty:
        return ""
    said = describe_fault_tolerance(rule, faulty)
    if faulty <= rule.f:
        if certified:
            return f"{said} The other agents have enough votes to decide."
        return f"{said} However, the honest agents did not all choose the same plan, so no action runs."
    if certified:
        return f"{said} A plan still got {rule.required} votes, but nothing guarantees that honest agents support it."
    if honest < rule.required:
        return (
            f"{said} Only {honest} honest votes are left and {rule.required} are needed, so no action runs and a "
            "person is notified."
        )
    return f"{said} No plan has {rule.required} votes, so no action runs and a person is notified."


def describe_fault_tolerance(rule: QuorumRule, faulty: int) -> str:
    """Describe how many agents are faulty, compared with how many the vote tolerates."""
    count = f"{faulty} of {rule.n} agents {'is' if faulty == 1 else 'are'} faulty"
    return (
        f"{count}, which the vote tolerates." if faulty <= rule.f else f"{count}, but the vote tolerates only {rule.f}."
    )


def _list_quarantines(events: Sequence[Event]) -> tuple[Quarantined, ...]:
    return tuple(Quarantined.model_validate(event.payload) for event in events if event.kind == "agent.quarantined")
