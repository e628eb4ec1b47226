"""How a recorded decision was made: the voters' scores for each plan, and why each plan won or lost."""

from collections.abc import Iterator, Mapping

from incident_commander.core.base import Digest, Value
from incident_commander.core.event import EventKind
from incident_commander.core.fixes.ballot import VOTERS, Judgement, QuorumRule, Voter
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.demo.replay.recording import Recording
from incident_commander.fixes.agents.preference import INDISTINGUISHABLE
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.incidents.event_text.words import describe_disagreement

from ..incident.decision import (
    ActionView,
    CheckRow,
    PlanRow,
    QuorumView,
    VoteRow,
    build_action_view,
    build_plan_rows,
    build_quorum_view,
    check_rows,
)
from ..incident.timeline import TimelineRow, build_timeline_row
from .producers import ProducerRow, build_producer_row
from .rule import find_quorum_rule

_AFTER_THE_VOTE: tuple[EventKind, ...] = (
    "plans.proposed",
    "round.opened",
    "plan.edited",
    "quorum.reached",
    "quorum.failed",
    "authorisation.decided",
    "approval.requested",
    "approval.answered",
    "checks.registered",
    "action.requested",
    "action.received",
    "action.refused",
    "action.unknown",
    "check.judged",
    "rollback.requested",
    "rollback.received",
    "rollback.refused",
    "rollback.unknown",
    "incident.status_changed",
)


class ScoreCell(Value):
    """One voter's score for one plan, in [0, 1]. `choice` is true if the voter chose this plan."""

    voter: str
    score: float
    text: str
    choice: bool


class AlternativeRow(PlanRow):
    """One candidate plan, compared with the others. `why` gives the reasons why it was or was not chosen."""

    checks: tuple[str, ...]
    scores: tuple[ScoreCell, ...]
    why: tuple[str, ...]


class BallotRow(Value):
    """One voter's ballot; `claim` is the id for requesting its evidence."""

    claim: str
    vote: VoteRow
    evidence: str
    signature: str


class CertificateView(Value):
    """The figures of the vote's certificate. If no quorum was reached, `there` is False and `reason` says why."""

    there: bool = False
    reason: str = ""
    plan: str = ""
    plan_digest: str = ""
    rule: str = ""
    ballots: str = ""
    issued: str = ""


class DecisionsView(Value):
    alternatives: tuple[AlternativeRow, ...] = ()
    quorum: QuorumView = QuorumView()
    ballots: tuple[BallotRow, ...] = ()
    action: ActionView = ActionView()
    checks: tuple[CheckRow, ...] = ()
    course: tuple[TimelineRow, ...] = ()
    certificate: CertificateView = CertificateView()
    producer: ProducerRow = ProducerRow()


def build_decisions_view(recording: Recording) -> DecisionsView:
    """Return the decision and its outcome. The result is empty if no alert fired."""
    record = recording.shown_record
    if record is None:
        return DecisionsView()
    quorum = build_quorum_view(record, find_quorum_rule(record))
    return DecisionsView(
        alternatives=_alternatives(record),
        quorum=quorum,
        ballots=_ballots(record, quorum),
        action=build_action_view(record),
        checks=check_rows(record),
        course=tuple(build_timeline_row(event, record.all_plans) for event in record.of_kind(*_AFTER_THE_VOTE)),
        certificate=_certificate(record),
        producer=build_producer_row(recording, "consensus"),
    )


def _alternatives(record: IncidentRecord) -> tuple[AlternativeRow, ...]:
    judgements = {signed.ballot.voter: signed.ballot.judgement for signed in record.ballots}
    rule, chosen = find_quorum_rule(record), record.chosen
    plans = {plan.digest: plan for plan in record.plans}
    rows = []
    for row in build_plan_rows(record):
        plan = plans[Digest(row.digest)]
        why = _why(record, plan, judgements, rule) if row.chosen else _why_not(record, plan, chosen, judgements, rule)
        rows.append(
            AlternativeRow(
                **row.model_dump(),
                checks=tuple(text.describe_check_condition(check) for check in plan.checks),
                scores=tuple(_scores(plan, judgements)),
                why=tuple(why),
            )
        )
    return tuple(rows)


def _scores(plan: Plan, judgements: Mapping[Voter, Judgement]) -> Iterator[ScoreCell]:
    for voter in VOTERS:
        judgement = judgements.get(voter)
        score = judgement.scores.get(plan.digest) if judgement else None
        yield ScoreCell(
            voter=text.format_as_label(voter),
            score=score if score is not None else 0.0,
            text="no vote" if judgement is None else "abstained" if score is None else f"{score:.2f}",
            choice=judgement is not None and judgement.choice == plan.digest,
        )


def _why(record: IncidentRecord, plan: Plan, judgements: Mapping[Voter, Judgement], rule: QuorumRule) -> Iterator[str]:
    voted = _voters_for(plan, judgements)
    yield _count(len(voted), rule)
    for voter in voted:
        yield f"{text.format_as_label(voter)}: {judgements[voter].reason}"
    if plan.action is not None:
        yield "It can be undone." if plan.reversible else "It cannot be undone."
    if decided := record.latest("authorisation.decided"):
        yield f"{describe_ledger_event(decided).line}."


def _why_not(
    record: IncidentRecord,
    plan: Plan,
    chosen: Plan | None,
    judgements: Mapping[Voter, Judgement],
    rule: QuorumRule,
) -> Iterator[str]:
    voted = _voters_for(plan, judgements)
    yield _count(len(voted), rule)
    for voter in voted:
        yield f"{text.format_as_label(voter)} voted for it: {judgements[voter].reason}"
    if chosen is not None:
        yield from _against(plan, chosen, judgements)
    if plan.action is not None:
        if not plan.reversible:
            yield "It cannot be undone."
        yield "Policy was not checked, because it applies only to the chosen plan."


def _count(votes: int, rule: QuorumRule) -> str:
    return f"{votes} of {rule.n} agents voted for it, and {rule.required} are needed."


def _against(plan: Plan, chosen: Plan, judgements: Mapping[Voter, Judgement]) -> Iterator[str]:
    """Explain why the voters preferred the chosen plan to `plan`.

    Either `plan` had a lower score, or it had the same score and was proposed later.
    """
    for voter in _voters_for(chosen, judgements):
        ours, theirs = (judgements[voter].scores.get(each.digest) for each in (plan, chosen))
        if ours is None or theirs is None:
            continue
        if ours >= theirs - INDISTINGUISHABLE:
            yield (
                f"{text.format_as_label(voter)} scored it {ours:.2f} and the chosen plan {theirs:.2f}. Scores that "
                f"differ by less than {INDISTINGUISHABLE:g} count as a tie, and the plan that was proposed first wins."
            )
        else:
            yield f"{text.format_as_label(voter)} scored it {ours:.2f} and the chosen plan {theirs:.2f}."


def _voters_for(plan: Plan, judgements: Mapping[Voter, Judgement]) -> tuple[Voter, ...]:
    return tuple(voter for voter in VOTERS if voter in judgements and judgements[voter].choice == plan.digest)


def _ballots(record: IncidentRecord, quorum: QuorumView) -> tuple[BallotRow, ...]:
    cast = {str(signed.ballot.voter): signed for signed in record.ballots}
    rows = []
    for vote in quorum.votes:
        signed = cast.get(vote.voter)
        rows.append(
            BallotRow(
                claim=f"ballot.{vote.voter}" if signed else "",
                vote=vote,
                evidence=text.format_count(len(signed.ballot.judgement.evidence), "observation")
                if signed
                else "no vote",
                signature=signed.signature if signed else "",
            )
        )
    return tuple(rows)


def _certificate(record: IncidentRecord) -> CertificateView:
    tally = record.tally
    certificate = tally.certificate if tally else None
    if certificate is None:
        return CertificateView(reason=describe_disagreement(tally) if tally else "There was no vote.")
    rule = certificate.rule
    return CertificateView(
        there=True,
        plan=text.describe_plan(record.plan(certificate.plan_digest)),
        plan_digest=certificate.plan_digest,
        rule=f"{rule.required} of {rule.n} agents must choose the same plan. The vote tolerates "
        f"{text.format_count(rule.f, 'faulty agent')}.",
        ballots=f"{len(certificate.ballots)} signed votes, including any for other plans",
        issued=format_local_date_time(certificate.issued_at),
    )
