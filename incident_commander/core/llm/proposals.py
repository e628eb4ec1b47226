"""Finds the fixes that a model proposed in an incident, and what became of each of them."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from ..base import Digest
from ..event import Event
from ..fixes.approval_options import list_open_options
from ..fixes.attempts import list_attempts
from ..fixes.manual import Order
from ..fixes.plan import Action, Plan, Proposal, is_same_fix
from ..fixes.steps import is_same_plan
from ..record import IncidentRecord
from .investigation import ModelInvestigation

ProposalState = Literal["not_requested", "requested", "expired", "denied", "approved", "held", "failed", "rolled_back"]
"""What has become of a proposal.

`expired` means that the request ended without an answer. `approved` means that the action has no known result, or never
started. `held` means that the action passed its checks. `failed` means that it was refused, was not fully applied, or
failed its checks without being rolled back.
"""


@dataclass(frozen=True, slots=True)
class ProposalOutcome:
    """A fix that a model proposed in its investigation with this `number`, and what has become of it."""

    number: int
    plan: Plan
    state: ProposalState


def find_proposal(investigation: ModelInvestigation | None) -> Proposal | None:
    """Return the fix that an investigation proposes, or None if it proposes none.

    The plan's rationale names the investigation. The plan therefore never has the digest of a plan by the agents or of
    another proposal, so an answer to one of those cannot approve it.
    """
    if investigation is None or (fix := investigation.fix) is None or fix.withheld:
        return None
    origin = f"The model proposed this in its investigation {investigation.number}."
    plan = fix.plan.updated({"rationale": f"{fix.plan.rationale} {origin}".strip()})
    return Proposal(number=investigation.number, plan=plan, opinions=fix.opinions)


def explain_refused_proposal(record: IncidentRecord, proposal: Proposal) -> str:
    """Return why approval of a proposal was not requested, or an empty string if it was not refused."""
    events = record.of_kind("proposal.refused", "approval.requested")
    own = [event for event in events if event.payload["plan"] == proposal.plan.digest]
    return str(own[-1].payload["reason"]) if own and own[-1].kind == "proposal.refused" else ""


def list_proposal_outcomes(record: IncidentRecord) -> tuple[ProposalOutcome, ...]:
    """Return what has become of each fix that a model proposed, oldest first.

    If the agents asked for the same fix, or a person ordered it, the proposal shares that outcome. A fix that the model
    proposed again before anybody had decided on it is listed once.
    """
    outcomes: list[ProposalOutcome] = []
    decisions: list[Event | None] = []
    for finished in record.of_kind("model.finished"):
        if (proposal := find_proposal(ModelInvestigation.model_validate(finished.payload))) is None:
            continue
        plan = proposal.plan
        later = [each for each in record.events if each.sequence > finished.sequence]
        about_fix = [each for each in later if is_same_plan(_find_plan(record, each), plan)]
        decision = next(filter(_is_decision, about_fix), None)
        earlier = zip(outcomes, decisions, strict=True)
        if any(decided == decision and is_same_plan(each.plan, plan) for each, decided in earlier):
            continue
        state = (
            _determine_decided_state(record, plan.action, decision)
            if decision
            else _determine_undecided_state(record, plan, about_fix)
        )
        outcomes.append(ProposalOutcome(proposal.number, proposal.plan, state))
        decisions.append(decision)
    return tuple(outcomes)


def _find_plan(record: IncidentRecord, event: Event) -> Plan | None:
    """Return the plan that a request, an answer or an order is about. Other events have none."""
    if event.kind == "order.given":
        return Order.model_validate(event.payload).plan
    is_approval = event.kind in ("approval.requested", "approval.answered")
    return record.plan(Digest(str(event.payload.get("plan")))) if is_approval else None


def _is_decision(event: Event) -> bool:
    return event.kind == "order.given" or event.payload.get("answer") in ("approved", "denied")


def _determine_undecided_state(record: IncidentRecord, plan: Plan, about_fix: Sequence[Event]) -> ProposalState:
    if any(is_same_plan(each.plan, plan) for each in list_open_options(record)):
        return "requested"
    return "expired" if about_fix else "not_requested"


def _determine_decided_state(record: IncidentRecord, action: Action | None, decision: Event) -> ProposalState:
    if decision.payload.get("answer") == "denied":
        return "denied"
    first_steps = (event for event in record.of_kind("action.requested") if "step" not in event.payload)
    started = [event for event in first_steps if event.sequence > decision.sequence]
    if not started or not is_same_fix(Action.model_validate(started[0].payload["action"]), action):
        return "approved"
    end = started[1].sequence if len(started) > 1 else record.events[-1].sequence + 1
    events = tuple(each for each in record.events if started[0].sequence <= each.sequence < end)
    return _result(IncidentRecord(record.incident, events))


def _result(run: IncidentRecord) -> ProposalState:
    """Return the state of an approved proposal, given the events from the start of its action to the next action."""
    undone = run.latest("rollback.received")
    if undone is not None and undone.payload["applied"]:
        return "rolled_back"
    tried = list_attempts(run)
    if run.latest("action.refused", "action.unknown") or (run.receipt is not None and not run.receipt.applied):
        return "failed"
    if not tried or run.stage_event("stage.finished", "verify") is None:
        return "approved"
    if tried[0].proven:
        return "held"
    return "failed" if tried[0].has_failed else "approved"
