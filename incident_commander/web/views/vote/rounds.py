"""Builds the view of a round of voting from an incident's ledger."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from incident_commander.core.base import Digest
from incident_commander.core.fixes.ballot import VOTERS, Judgement, Quarantined, QuorumRule, Tally, Voter
from incident_commander.core.marks import has_kind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.incidents.collecting.observe import NO_TELEMETRY, lacked_telemetry
from incident_commander.incidents.event_text.words import ROUND_WORDS, describe_disagreement
from incident_commander.incidents.fixing.authorisation import explain_unfixable_defect
from incident_commander.incidents.voting.faults import FaultChange, find_active_voter_faults

from .faults import FAULT_EFFECTS, FAULT_WORDS, describe_quarantine, explain_vote_result
from .model import BallotRow, RejectionRow, Stance, VoteState, VoteView

_ENDINGS: dict[VoteState, str] = {"voting": "still voting", "failed": "no decision", "conflict": "two fixes at once"}


def build_vote(
    record: IncidentRecord,
    rule: QuorumRule | None = None,
    *,
    number: int = 0,
    faults: Mapping[Voter, str] | None = None,
) -> VoteView:
    """Return a round of an incident's vote, with each agent's choice and reason.

    Args:
        rule: The rule for a round without a certificate, which would name its own. The default is the installed rule.
        number: The number of the round. The default is the newest round.
        faults: The fault that was injected into each faulty voter.
    """
    number = number or max(record.voted_rounds, default=0)
    if not number:
        return VoteView(headline="There was no vote", reason=_explain_missing_vote(record))
    tally = record.tallies.get(number)
    certificate = tally.certificate if tally else None
    winner = record.plan(certificate.plan_digest) if certificate else None
    ended: VoteState = "reached" if certificate else "failed"
    vote = count_ballots(
        _list_ballots(record, number),
        ended if tally else "voting",
        certificate.rule if certificate else rule or load_quorum_rule(),
        faults or {},
        is_for_no_fix=winner is not None and winner.action is None,
    )
    return vote.updated(
        {
            "round": number,
            "why": next((ROUND_WORDS[opened.why] for opened in record.rounds if opened.round == number), ""),
            "reason": describe_disagreement(tally) if tally else "",
            "rejected": _group_rejections(tally) if tally else (),
            "quarantined": _describe_quarantines(record, number),
        }
    )


def list_votes(record: IncidentRecord | None, faults: Mapping[Voter, str]) -> tuple[VoteView, ...]:
    """Return every round in which a ballot was cast or counted, oldest first. A run without an alert has no record."""
    return tuple(build_vote(record, number=number, faults=faults) for number in record.voted_rounds) if record else ()


def list_live_votes(record: IncidentRecord, changes: Sequence[FaultChange]) -> Iterator[VoteView]:
    """Yield the rounds of a real incident, each with the faults that were active when it began.

    Args:
        changes: Every fault that was injected or removed, oldest first.
    """
    for number in record.voted_rounds:
        began = record.stage_event("stage.started", "deliberate", number)
        earlier = (change for change in changes if began is None or change.at <= began.recorded_at)
        yield build_vote(record, number=number, faults=find_active_voter_faults(earlier))


def count_ballots(
    ballots: Iterable[BallotRow],
    state: VoteState,
    rule: QuorumRule,
    faults: Mapping[Voter, str],
    *,
    is_for_no_fix: bool,
) -> VoteView:
    """Put the outcome of a round into words, and mark the ballots of the faulty voters."""
    marked = tuple(_mark_fault(ballot, faults.get(ballot.voter)) for ballot in ballots)
    count = format_agreement(marked, rule, "chose no fix" if is_for_no_fix else "")
    compared = f"{count}, {rule.required} needed"
    is_explained = faults and state in ("reached", "failed")
    return VoteView(
        state=state,
        headline=count if state == "reached" else compared,
        text=compared if state == "reached" else f"{compared}: {_ENDINGS[state]}",
        plan=next((ballot.choice for ballot in marked if ballot.state == "for"), ""),
        result="No decision" if state in ("failed", "conflict") else "",
        is_void=is_for_no_fix,
        required=rule.required,
        ballots=marked,
        meaning=explain_vote_result(state == "reached", rule, len(faults)) if is_explained else "",
    )


def format_agreement(ballots: Sequence[BallotRow], rule: QuorumRule, verb: str = "") -> str:
    """Say how many agents are for the leading plan, such as `4 of 5 agents agree`, or the same with another verb."""
    count = sum(ballot.state == "for" for ballot in ballots)
    return f"{count} of {rule.n} agents {verb or ('agrees' if count == 1 else 'agree')}"


def read_choices(record: IncidentRecord, number: int) -> dict[Voter, Digest | None]:
    """Return the plan that each vote of a round counts for, or None for an abstention.

    Until the round is counted, every ballot is taken at its word.
    """
    if (tally := record.tallies.get(number)) is None:
        return {voter: judgement.choice for voter, judgement in record.judgements_of(number).items()}
    return dict.fromkeys(tally.abstained) | {voter: plan for plan, voters in tally.votes.items() for voter in voters}


def _list_ballots(record: IncidentRecord, number: int) -> Iterator[BallotRow]:
    judgements, choices, tally = record.judgements_of(number), read_choices(record, number), record.tallies.get(number)
    votes = Counter(filter(None, choices.values()))
    leading = max(votes, key=lambda plan: votes[plan], default=None)
    for voter in VOTERS:
        judgement = judgements.get(voter)
        choice = choices.get(voter, judgement.choice if judgement else None)
        ballot = BallotRow(
            voter=voter,
            state=_find_stance(voter, choices, leading, tally),
            choice=text.describe_plan(record.plan(choice)) if choice else "",
        )
        yield _add_reason(ballot, judgement, record) if judgement else ballot


def _find_stance(
    voter: Voter, choices: Mapping[Voter, Digest | None], leading: Digest | None, tally: Tally | None
) -> Stance:
    if choices.get(voter):
        return "for" if choices[voter] == leading else "other"
    if voter in choices:
        return "abstained"
    if tally is None:
        return "pending"
    return "rejected" if any(rejection.sender == voter for rejection in tally.rejected) else "missing"


def _add_reason(ballot: BallotRow, judgement: Judgement, record: IncidentRecord) -> BallotRow:
    return ballot.updated(
        {
            "reason": text.describe_vote_reason(judgement),
            "heard": text.describe_model_influence(judgement, lambda plan: text.describe_plan(record.plan(plan))),
            "evidence": text.format_count(len(judgement.evidence), "observation"),
        }
    )


def _mark_fault(ballot: BallotRow, fault: str | None) -> BallotRow:
    return ballot.updated({"fault": FAULT_WORDS[fault], "fault_effect": FAULT_EFFECTS[fault]}) if fault else ballot


def _group_rejections(tally: Tally) -> tuple[RejectionRow, ...]:
    alike = group_pairs(((rejection.sender, rejection.reason), rejection.detail) for rejection in tally.rejected)
    return tuple(
        RejectionRow(
            voter=voter,
            reason=f"{text.format_identifier(reason)}, {text.format_count(len(details), 'vote')}",
            details=tuple(dict.fromkeys(details)),
        )
        for (voter, reason), details in alike.items()
    )


def _describe_quarantines(record: IncidentRecord, number: int) -> tuple[str, ...]:
    is_demo = record.incident.traits.simulated  # A demo run never quarantines a live agent.
    quarantines = (Quarantined.model_validate(event.payload) for event in record.of_kind("agent.quarantined"))
    return tuple(
        describe_quarantine(held.voter, held.reason, ends_with_incident=is_demo or held.until == "incident")
        for held in quarantines
        if held.round == number
    )


def _explain_missing_vote(record: IncidentRecord) -> str:
    if has_kind(record.status_reason, "fix_not_allowed"):
        return record.status_reason
    return NO_TELEMETRY if lacked_telemetry(record) else explain_unfixable_defect(record.newest_investigation)
