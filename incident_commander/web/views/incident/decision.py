"""Shows the decision and the response for an incident: votes, plans, action, checks and updates."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Literal

from incident_commander.core.base import Digest, Value
from incident_commander.core.event import Event, Update
from incident_commander.core.fixes.attempts import list_received_steps
from incident_commander.core.fixes.ballot import VOTERS, QuorumRule, SignedBallot, Tally, Voter
from incident_commander.core.fixes.plan import Action, Check, CheckOutcome, Plan, Receipt
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.proposal_texts import FIX_NOT_ALLOWED
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_local_date_time, format_local_time
from incident_commander.core.texts.stored_reasons import update_stored_wording
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.fixes.consensus.certificate import list_certificate_supporters
from incident_commander.incidents.collecting.observe import NO_TELEMETRY, lacked_telemetry
from incident_commander.incidents.event_text.words import ENDED_WORDS
from incident_commander.incidents.fixing.authorisation import explain_unfixable_defect

from ..local_times import Verbatim, localise_text_times
from .timeline import list_verbatim_texts

VOTE_STATES = ("for", "other", "abstained", "rejected", "missing")
"""The states that a vote can have, in display order from left to right."""


class VoteRow(Value):
    """One voter's vote in the round.

    Attributes:
        heard: The models whose answers changed the voter's choice, and what the voter would have chosen without them.
            It is empty if no model changed the choice.
    """

    voter: str
    label: str
    state: Literal["for", "other", "abstained", "rejected", "missing"]
    state_text: str
    choice: str
    reason: str
    heard: str = ""


class RejectionRow(Value):
    """A ballot that was not counted, with the voter who sent it."""

    voter: str
    reason: str
    detail: str


class QuorumView(Value):
    """The votes of a round, compared with the number needed.

    Attributes:
        leading: The number of votes for the leading plan.
        slots: The states of the votes in display order. Votes for the leading plan come first.
    """

    state: Literal["none", "voting", "reached", "failed"] = "none"
    text: str = ""
    round: int = 0
    n: int = 0
    required: int = 0
    leading: int = 0
    leading_plan: str = ""
    reason: str = ""
    slots: tuple[str, ...] = ()
    votes: tuple[VoteRow, ...] = ()
    rejected: tuple[RejectionRow, ...] = ()


class PlanRow(Value):
    digest: str
    text: str
    addresses: str
    undo: str
    rationale: str
    votes: int
    votes_text: str
    chosen: bool
    acts: bool


class ActionView(Value):
    """The action that was taken, who authorised it, and its certificate.

    Attributes:
        told_only: Whether the plan was only recorded or recommended, and not run. A person can then report whether the
            plan was right.
    """

    state: Literal["none", "waiting", "requested", "applied", "not_applied", "refused", "unknown", "nothing"] = "none"
    state_text: str = ""
    text: str = ""
    detail: str = ""
    at: str = ""
    kind: str = ""
    source: str = ""
    policy: str = ""
    approval: Verbatim = ""
    rollback: str = ""
    rollback_state: str = ""
    certificate: str = ""
    certificate_text: Verbatim = ""
    told_only: bool = False


class CheckRow(Value):
    """A check registered before the action, with its outcome."""

    text: str
    state: Literal["met", "unmet", "pending"]
    state_text: str
    observed: str
    reason: str
    guard: bool


class UpdateRow(Value):
    """A message that was sent to people, and the channels on which it was actually sent."""

    at: str
    audience: str
    subject: Verbatim
    body: Verbatim
    delivered: str
    failed: bool


def build_quorum_view(record: IncidentRecord, rule: QuorumRule) -> QuorumView:
    """Return the votes of the newest round, compared with the number needed."""
    tally, ballots = record.tally, record.ballots
    if tally is None and not ballots:
        if record.status_reason.startswith(FIX_NOT_ALLOWED):
            return QuorumView(reason=record.status_reason)
        return QuorumView(
            reason=NO_TELEMETRY if lacked_telemetry(record) else explain_unfixable_defect(record.newest_investigation)
        )
    current = max([signed.ballot.round for signed in ballots] + ([tally.round] if tally else []))
    if tally is not None and tally.round != current:
        tally = None
    cast = {signed.ballot.voter: signed for signed in ballots if signed.ballot.round == current}
    return build_vote_count_view(current, cast, tally, record.plan, rule)


def build_vote_count_view(
    round: int,
    cast: Mapping[Voter, SignedBallot],
    tally: Tally | None,
    plan_of: Callable[[Digest], Plan | None],
    rule: QuorumRule,
) -> QuorumView:
    """Return the votes of a round, compared with the number needed.

    Args:
        cast: The ballots that voters cast in their own name. For a voter who cast several ballots, pass any one of
            them.
        tally: The result of the round; None while voting continues.
        plan_of: Returns the candidate plan with a given digest.
    """
    rejected = tally.rejected if tally else ()
    if tally is not None:
        votes = {digest: len(voters) for digest, voters in tally.votes.items()}
        uncounted = {rejection.sender for rejection in rejected} & set(tally.missing)
    else:
        votes = Counter(choice for signed in cast.values() if (choice := signed.ballot.judgement.choice) is not None)
        uncounted = set()
    leading_plan = max(votes, key=lambda digest: votes[digest], default=None)
    leading = votes[leading_plan] if leading_plan else 0
    state: Literal["voting", "reached", "failed"] = (
        "voting" if tally is None else "reached" if tally.certificate else "failed"
    )
    rows = tuple(_vote(plan_of, voter, cast.get(voter), leading_plan, uncounted) for voter in VOTERS)
    said = {"reached": "", "failed": ": no decision", "voting": ": still voting"}[state]
    return QuorumView(
        state=state,
        text=f"{leading} of {rule.n} agents agree, {rule.required} needed{said}",
        round=round,
        n=rule.n,
        required=rule.required,
        leading=leading,
        leading_plan=text.describe_plan(plan_of(leading_plan)) if leading_plan else "",
        reason=update_stored_wording(tally.reason) if tally else "",
        slots=tuple(sorted((row.state for row in rows), key=VOTE_STATES.index)),
        votes=rows,
        rejected=tuple(
            RejectionRow(
                voter=rejection.sender, reason=text.format_identifier(rejection.reason), detail=rejection.detail
            )
            for rejection in rejected
        ),
    )


def _vote(
    plan_of: Callable[[Digest], Plan | None],
    voter: str,
    signed: SignedBallot | None,
    leading_plan: Digest | None,
    uncounted: Collection[str],
) -> VoteRow:
    judgement = signed.ballot.judgement if signed else None
    state: Literal["for", "other", "abstained", "rejected", "missing"]
    if voter in uncounted:
        state, state_text = "rejected", "Not counted"
    elif judgement is None:
        state, state_text = "missing", "Did not vote"
    elif judgement.choice is None:
        state, state_text = "abstained", "Abstained"
    elif judgement.choice == leading_plan:
        state, state_text = "for", "For the leading option"
    else:
        state, state_text = "other", "For another option"
    choice = judgement.choice if judgement else None
    return VoteRow(
        voter=voter,
        label=text.format_as_label(voter),
        state=state,
        state_text=state_text,
        choice=text.describe_plan(plan_of(choice)) if choice else "",
        reason=text.describe_vote_reason(judgement) if judgement else "",
        heard=text.describe_model_influence(judgement, lambda digest: text.describe_plan(plan_of(digest)))
        if judgement
        else "",
    )


def build_plan_rows(record: IncidentRecord) -> tuple[PlanRow, ...]:
    """Return the candidate plans, starting with the plan that has the most votes."""
    choices = Counter(signed.ballot.judgement.choice for signed in record.ballots)
    chosen = record.chosen
    rows = [
        _plan(
            plan,
            record.undo_of(plan),
            choices[plan.digest],
            plan == chosen,
            describe_plan_reason(plan, record.diagnosis),
        )
        for plan in record.plans
    ]
    return tuple(sorted(rows, key=lambda row: -row.votes))


def _plan(plan: Plan, way_back: Action | None, votes: int, chosen: bool, why: str) -> PlanRow:
    if plan.action is None:
        undo = ""
    elif way_back is not None:
        undo = f"Undo: {text.describe_action(way_back)}"
    else:
        undo = "Nothing to undo" if plan.reversible and plan.undo is None else "Cannot be undone"
    return PlanRow(
        digest=plan.digest,
        text=text.describe_plan(plan),
        addresses=text.format_identifier(plan.addresses) if plan.addresses and plan.addresses != "unknown" else "",
        undo=undo,
        rationale=f"{why} {get_named_kind(plan.action.name).describe_disruption(plan.action.target)}".strip()
        if plan.action
        else why,
        votes=votes,
        votes_text=f"{votes} vote{'' if votes == 1 else 's'}",
        chosen=chosen,
        acts=plan.action is not None,
    )


def build_action_view(record: IncidentRecord) -> ActionView:
    """Return the view of the action that carried out the certified plan."""
    tally, authorisation = record.tally, record.authorisation
    approval = next((each for each in reversed(record.approvals) if each.proposal is None), None)
    chosen, fix = record.chosen, record.newest_fix
    view = ActionView(
        policy=text.format_clause_as_sentence(update_stored_wording(authorisation.reason)) if authorisation else "",
        approval=f"{text.format_as_label(approval.answer)} by {approval.by}: {approval.reason}".removesuffix(": ")
        if approval
        else "",
        text=text.describe_plan(chosen) if chosen else "",
        told_only=authorisation is not None and authorisation.trust in ("observe", "advise"),
    ).model_copy(update={**_certificate(record.incident, tally), **_describe_rollback(fix)})
    if order := record.order:
        said = f"{order.by} chose it without a vote at {format_local_date_time(order.given_at)}: {order.reason}"
        view = view.updated({"certificate": order.plan.digest, "certificate_text": said, "approval": ""})
    if fields := _describe_progress(fix):
        return view.model_copy(update=fields)
    if chosen is not None and chosen.action is None:
        return view.model_copy(update={"state": "nothing", "state_text": "Handed to a person"})
    if chosen is not None:
        over = record.incident.ended_at is not None or record.incident.status == "escalated"
        return view.model_copy(update={"state": "waiting", "state_text": "Not applied" if over else "Waiting to run"})
    return view


def _certificate(incident: Incident, tally: Tally | None) -> dict[str, str]:
    certificate = tally.certificate if tally else None
    if certificate is None:
        return {}
    at = certificate.issued_at
    issued = (
        f"{convert_to_reader_zone(at):%H:%M:%S} simulated time"
        if incident.clock == "simulated"
        else format_local_date_time(at)
    )
    return {
        "certificate": certificate.plan_digest,
        "certificate_text": (
            f"{len(list_certificate_supporters(certificate))} of {certificate.rule.n} agents signed it at "
            f"{issued}; {certificate.rule.required} were needed."
        ),
    }


def _describe_progress(fix: IncidentRecord) -> dict[str, str]:
    """Return the fields for the newest step of a fix. There are none if it has not begun."""
    newest = fix.latest("action.requested", "action.received", "action.refused", "action.unknown")
    if newest is None:
        return {}
    if newest.kind == "action.received":
        steps = text.describe_actions(list_received_steps(fix))
        return {**_build_receipt_fields(Receipt.model_validate(newest.payload)), "text": steps}
    at, reason = format_local_time(newest.occurred_at), str(newest.payload.get("reason", ""))
    if newest.kind == "action.requested":
        return {"state": "requested", "state_text": "Running", "at": at}
    if newest.kind == "action.refused":
        return {"state": "refused", "state_text": "Refused", "detail": reason, "at": at}
    return {"state": "unknown", "state_text": "Outcome unknown", "detail": reason, "at": at}


def _build_receipt_fields(receipt: Receipt) -> dict[str, str]:
    return {
        "state": "applied" if receipt.applied else "unknown" if receipt.ended == "unknown" else "not_applied",
        "state_text": "Applied" if receipt.applied else text.format_as_label(ENDED_WORDS[receipt.ended]),
        "detail": update_stored_wording(receipt.detail),
        "at": format_local_time(receipt.received_at),
        "kind": receipt.provenance.kind,
        "source": receipt.provenance.source,
    }


def _describe_rollback(fix: IncidentRecord) -> dict[str, str]:
    newest = fix.latest("rollback.requested", "rollback.received", "rollback.refused", "rollback.unknown")
    if newest is None:
        return {}
    if newest.kind == "rollback.requested":
        return {"rollback": "The result has not arrived yet.", "rollback_state": "Rollback requested"}
    if newest.kind == "rollback.received":
        receipt = Receipt.model_validate(newest.payload)
        said = "Rolled back" if receipt.applied else f"Rollback {ENDED_WORDS[receipt.ended]}"
        return {"rollback": f"{text.describe_action(receipt.action)}. {receipt.detail}", "rollback_state": said}
    said = "Rollback refused" if newest.kind == "rollback.refused" else "Rollback outcome unknown"
    return {"rollback": str(newest.payload["reason"]), "rollback_state": said}


_CHECK_STATES = {"met": "Passed", "unmet": "Failed", "pending": "Pending"}


def check_rows(record: IncidentRecord) -> tuple[CheckRow, ...]:
    """Return the registered checks, with their results so far."""
    outcomes = {outcome.check.content_digest(): outcome for outcome in record.newest_fix.check_outcomes}
    return tuple(_check(check, outcomes.get(check.content_digest())) for check in record.checks)


def _format_observed_value(check: Check, observed: float | None) -> str:
    if observed is None:
        return "no data"
    if check.goal:
        return "yes" if observed else "no"
    if check.units:
        return "running" if observed else "not running"
    if check.workload:
        return text.format_count(round(observed), "ready replica")
    return text.format_quantity(observed, text.check_unit(check))


def _check(check: Check, outcome: CheckOutcome | None) -> CheckRow:
    state: Literal["met", "unmet", "pending"] = "pending" if outcome is None else "met" if outcome.met else "unmet"
    return CheckRow(
        text=text.describe_check_condition(check),
        state=state,
        state_text="Unknown" if outcome and not outcome.seen else _CHECK_STATES[state],
        observed=_format_observed_value(check, outcome.observed) if outcome else "",
        reason=outcome.reason if outcome else "",
        guard=check.guard,
    )


def build_update_rows(record: IncidentRecord) -> tuple[UpdateRow, ...]:
    """Return the updates sent to people, newest first."""
    written = [each for event in record.events for each in list_verbatim_texts(event)]
    return tuple(_update(event, written) for event in reversed(record.of_kind("update.published")))


def _update(event: Event, written_by_others: Sequence[str]) -> UpdateRow:
    update = Update.model_validate(event.payload)
    parts = [f"Sent to {', '.join(update.delivered_to)}"] if update.delivered_to else []
    if update.failures:
        parts.append(f"Delivery failed: {'; '.join(update.failures)}")
    return UpdateRow(
        at=format_local_time(event.occurred_at),
        audience=text.format_as_label(update.audience),
        subject=update.subject,
        body=localise_text_times(update.body, event.occurred_at, written_by_others),
        delivered=". ".join(parts) or "Not sent, because no notification channel is set up",
        failed=bool(update.failures),
    )
