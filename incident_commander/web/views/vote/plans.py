"""Builds the candidate plans of a vote, and its highest level of detail: all scores, and why each plan won or lost."""

from collections import Counter
from collections.abc import Iterator, Mapping

from incident_commander.core.base import Digest
from incident_commander.core.fixes.ballot import VOTERS, Certificate, Judgement, Voter
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.fixes.agents.preference import INDISTINGUISHABLE
from incident_commander.incidents.event_text import describe_ledger_event

from .model import PlanRow, ScoreCell, VoteView
from .rounds import read_choices

_TIE = (
    f"Scores that differ by less than {INDISTINGUISHABLE:g} count as a tie, and the plan that was proposed first wins."
)


def build_plan_rows(record: IncidentRecord) -> tuple[PlanRow, ...]:
    """Return the candidate plans, starting with the plan that has the most votes."""
    votes = Counter(read_choices(record, max(record.voted_rounds, default=0)).values())
    return tuple(
        PlanRow(
            digest=plan.digest,
            text=text.describe_plan(plan),
            addresses=text.format_identifier(plan.addresses) if plan.addresses and plan.addresses != "unknown" else "",
            undo=_describe_undo(plan, record) if plan.action else "",
            rationale=_describe_rationale(plan, record),
            votes_text=text.format_count(votes[plan.digest], "vote"),
            chosen=plan == record.chosen,
        )
        for plan in sorted(record.plans, key=lambda plan: -votes[plan.digest])
    )


def add_scores(vote: VoteView, record: IncidentRecord) -> VoteView:
    """Add the plans with all their scores, and the certificate, to the newest round of a record's vote."""
    plans, tally = {str(plan.digest): plan for plan in record.plans}, record.tallies.get(vote.round)
    rows = (_add_plan_scores(row, plans[row.digest], vote, record) for row in build_plan_rows(record))
    vote = vote.updated({"plans": tuple(rows)})
    return _add_certificate(vote, tally.certificate) if tally and tally.certificate else vote


def _describe_undo(plan: Plan, record: IncidentRecord) -> str:
    if way_back := record.undo_of(plan):
        return f"Undo: {text.describe_action(way_back)}"
    return "Nothing to undo" if plan.reversible and plan.undo is None else "Cannot be undone"


def _describe_rationale(plan: Plan, record: IncidentRecord) -> str:
    disruption = get_named_kind(plan.action.name).describe_disruption(plan.action.target) if plan.action else ""
    return f"{describe_plan_reason(plan, record.diagnosis)} {disruption}".strip()


def _add_plan_scores(row: PlanRow, plan: Plan, vote: VoteView, record: IncidentRecord) -> PlanRow:
    judgements = record.judgements_of(vote.round)
    supporters = _find_supporters(plan, vote, record)
    count = f"{len(supporters)} of {len(VOTERS)} agents voted for it, and {vote.required} are needed."
    why = _explain_choice(plan, supporters, record) if row.chosen else _explain_loss(plan, supporters, vote, record)
    return row.updated(
        {
            "checks": tuple(map(text.describe_check_condition, plan.checks)),
            "scores": tuple(
                _build_score(voter, judgements.get(voter), plan.digest, is_choice=voter in supporters)
                for voter in VOTERS
            ),
            "why": (count, *why) if vote.round else ("There was no vote.",),
        }
    )


def _find_supporters(plan: Plan, vote: VoteView, record: IncidentRecord) -> dict[Voter, Judgement]:
    judgements, choices = record.judgements_of(vote.round), read_choices(record, vote.round)
    return {voter: judgements[voter] for voter in VOTERS if voter in judgements and choices.get(voter) == plan.digest}


def _build_score(voter: Voter, judgement: Judgement | None, plan: Digest, *, is_choice: bool) -> ScoreCell:
    score = judgement.scores.get(plan) if judgement else None
    missing = "abstained" if judgement else "no vote"
    figure = missing if score is None else f"{score:.2f}"
    return ScoreCell(voter=text.format_as_label(voter), score=score or 0.0, text=figure, choice=is_choice)


def _explain_choice(plan: Plan, supporters: Mapping[Voter, Judgement], record: IncidentRecord) -> Iterator[str]:
    for voter, judgement in supporters.items():
        yield f"{text.format_as_label(voter)}: {judgement.reason}"
    if plan.action is not None:
        yield "It can be undone." if plan.reversible else "It cannot be undone."
    if decided := record.latest("authorisation.decided"):
        yield f"{describe_ledger_event(decided).line}."


def _explain_loss(
    plan: Plan, supporters: Mapping[Voter, Judgement], vote: VoteView, record: IncidentRecord
) -> Iterator[str]:
    for voter, judgement in supporters.items():
        yield f"{text.format_as_label(voter)} voted for it: {judgement.reason}"
    if chosen := record.chosen:
        yield from _compare_scores(plan, chosen, _find_supporters(chosen, vote, record))
    if plan.action is not None:
        if not plan.reversible:
            yield "It cannot be undone."
        yield "Policy was not checked, because it applies only to the chosen plan."


def _compare_scores(plan: Plan, chosen: Plan, opponents: Mapping[Voter, Judgement]) -> Iterator[str]:
    """Explain why agents preferred the chosen plan: `plan` had a lower score, or the same and was proposed later."""
    for voter, judgement in opponents.items():
        ours, theirs = judgement.scores.get(plan.digest), judgement.scores.get(chosen.digest)
        if ours is not None and theirs is not None:
            scored = f"{text.format_as_label(voter)} scored it {ours:.2f} and the chosen plan {theirs:.2f}."
            yield f"{scored} {_TIE}" if ours >= theirs - INDISTINGUISHABLE else scored


def _add_certificate(vote: VoteView, certificate: Certificate) -> VoteView:
    rule = certificate.rule
    tolerated = text.format_count(rule.f, "faulty agent")
    facts = (
        ("Plan", vote.plan),
        ("Rule", f"{rule.required} of {rule.n} agents must choose the same plan. The vote tolerates {tolerated}."),
        ("Votes", f"{len(certificate.ballots)} signed votes, including any for other plans"),
        ("Issued", format_local_date_time(certificate.issued_at)),
    )
    return vote.updated({"certificate": facts, "certified_digest": certificate.plan_digest})
