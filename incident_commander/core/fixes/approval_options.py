"""Reads from the ledger which options of an incident's approval request are open.

A request has at most two options: the plan that the agents voted for, and the fix that a model proposes. Each option
has its own `approval.requested` event, which never changes, and its own plan digest.
"""

from dataclasses import dataclass
from datetime import datetime

from ..base import Digest
from ..event import Event, EventKind
from ..record import IncidentRecord
from .plan import ApprovalAnswer, ApprovalRequest, Plan, Proposal, is_same_step
from .steps import has_all_steps_of, is_same_plan

OPTION_EVENTS: tuple[EventKind, ...] = (
    "approval.requested", "approval.answered", "incident.status_changed", "order.given",
)  # fmt: skip
"""The kinds of event that open and end options, apart from the end of the agents' stage."""


@dataclass(frozen=True, slots=True)
class ApprovalOption:
    """A plan that a person was asked to approve.

    Attributes:
        requested_at: When approval was requested, in wall-clock time.
        approvers: The people whom the policy allows to answer. If it is empty, any approver may answer.
    """

    request: ApprovalRequest
    plan: Plan
    requested_at: datetime
    approvers: tuple[str, ...]
    is_irreversible: bool = False

    @property
    def proposal(self) -> Proposal | None:
        """The model's proposal, or None if this is the agents' plan."""
        return self.request.proposal


def list_open_options(record: IncidentRecord) -> tuple[ApprovalOption, ...]:
    """Return the options that can be answered, oldest first."""
    if record.incident.status != "awaiting_approval":
        return ()
    waiting: dict[bool, Event] = {}
    for event in record.events:
        if event.kind == "approval.requested":
            waiting[_is_about_proposal(event)] = event
        elif waiting:
            waiting = {key: asked for key, asked in waiting.items() if not _ends(record, event, asked)}
    options = (_option(record, asked) for asked in sorted(waiting.values(), key=lambda each: each.sequence))
    return tuple(each for each in options if each is not None)


def find_agents_option(record: IncidentRecord) -> ApprovalOption | None:
    """Return the open option with the agents' plan, or None if there is none."""
    return next((each for each in list_open_options(record) if each.proposal is None), None)


def find_model_option(record: IncidentRecord) -> ApprovalOption | None:
    """Return the open option with a model's proposal, or None if there is none."""
    return next((each for each in list_open_options(record) if each.proposal is not None), None)


def list_shown_options(record: IncidentRecord) -> tuple[ApprovalOption, ...]:
    """Return the options to show, oldest first. If both have the same fix, only the agents' option is shown."""
    options = list_open_options(record)
    is_one_fix = len(options) > 1 and is_same_plan(options[0].plan, options[1].plan)
    return tuple(each for each in options if each.proposal is None or not is_one_fix)


def find_answered_option(record: IncidentRecord, answered: Event) -> ApprovalOption | None:
    """Return the option that an answer was given to, as the person saw it. None if no request is recorded."""
    requests = (event for event in reversed(record.of_kind("approval.requested")) if event.sequence < answered.sequence)
    asked = next((event for event in requests if _is_about_proposal(event) == _is_about_proposal(answered)), None)
    if asked is None:
        return None
    until_request = tuple(event for event in record.events if event.sequence <= asked.sequence)
    return _option(IncidentRecord(record.incident, until_request), asked)


def is_about(record: IncidentRecord, answer: ApprovalAnswer, plan: Plan) -> bool:
    """Return whether an answer was about the same action, target and setting as the plan, whatever the values.

    An answer to a model's proposal is only about that fix, so a wrong proposal cannot rule out the right rollback.
    """
    asked = record.plan(answer.plan) if answer.plan else None
    if asked is None:
        return False
    if answer.proposal is None:
        return any(is_same_step(asked.action, action) for action in plan.actions)
    return has_all_steps_of(plan, asked)


def find_matching_proposal(record: IncidentRecord, plan: Plan) -> Digest | None:
    """Return the digest of the model's open proposal if it has the same fix as a plan of the agents, or else None."""
    option = find_model_option(record)
    return option.plan.digest if option and is_same_plan(option.plan, plan) else None


def _is_about_proposal(event: Event) -> bool:
    return "proposal" in event.payload


def _ends(record: IncidentRecord, event: Event, asked: Event) -> bool:
    """Return whether an event ends the option that was opened by the event `asked`."""
    match event.kind:
        case "incident.status_changed":
            return event.payload["to"] != "awaiting_approval"
        case "approval.answered":
            return _is_about_proposal(event) == _is_about_proposal(asked) or _denies_same_fix(record, event, asked)
        case "order.given":
            return _is_about_proposal(asked)
        case "stage.finished":
            is_decided = event.payload["stage"] == "authorise" and event.payload["next"] != "ask"
            return is_decided and not _is_about_proposal(asked)
    return False


def _denies_same_fix(record: IncidentRecord, answered: Event, asked: Event) -> bool:
    denied, waiting = (record.plan(Digest(str(each.payload.get("plan")))) for each in (answered, asked))
    if answered.payload["answer"] != "denied" or denied is None or waiting is None:
        return False
    return has_all_steps_of(waiting, denied)


def _option(record: IncidentRecord, asked: Event) -> ApprovalOption | None:
    request = ApprovalRequest.model_validate(asked.payload)
    if proposal := request.proposal:
        is_irreversible = proposal.irreversible or proposal.plan.undo is None
        return ApprovalOption(request, proposal.plan, asked.recorded_at, proposal.approvers, is_irreversible)
    plan, decided = record.plan(request.plan), record.authorisation
    if plan is None:
        return None
    approvers = decided.approvers if decided else ()
    return ApprovalOption(request, plan, asked.recorded_at, approvers, record.undo_of(plan) is None)
