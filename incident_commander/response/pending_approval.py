"""Describes an approval request for display on pages, in the REST API and in Slack."""

from collections.abc import Sequence
from typing import Literal

from pydantic import Field

from ..actions.catalogue import ArgumentSpec, Catalogue, ChoiceArgument, NumberArgument
from ..agents.plan_reason import plan_reason
from ..domain.base import Digest, IncidentId, UtcDatetime, Value
from ..domain.findings import Diagnosis
from ..domain.plan import ActionName, Argument, Plan
from ..domain.record import IncidentRecord
from ..domain.texts import wording as text
from ..domain.texts.diagnosis_texts import diagnosis_paragraph
from ..domain.texts.model_texts import disagreement_text


class ArgumentField(Value):
    """One argument of the action, which a person may change within the catalogue's bounds."""

    name: str
    type: Literal["number", "choice", "text"]
    value: Argument
    minimum: float | None = None
    maximum: float | None = None
    choices: tuple[str, ...] = ()
    describe: str


class PendingApproval(Value):
    """An approval request that is waiting for an answer.

    Attributes:
        plan: The digest of the plan, which the answer must include.
        cause: The title of the diagnosis, followed by its quotations.
        defect: The defect in a Kubernetes cluster, if that is the cause.
        warnings: Which later change the action overwrites, and which tool may undo it. `rationale` ends with them too.
        reason: Why approval is needed.
        disagreement: Both conclusions, if a model disagrees with the agents. `disagreement_key` identifies the model's.
        approvers: Who may answer. If empty, any operator may answer.
        votes: A description of which agents voted for the plan.
        denied_before: Earlier denials of the same action on the same target in other incidents, newest first.
        requested_at: When approval was requested. Like `expires_at`, this is real time, not simulated time.
        simulated: Whether the request belongs to a practice incident.
    """

    incident_id: IncidentId
    title: str
    severity: str
    simulated: bool
    plan: Digest
    action: ActionName
    target: str
    text: str
    rationale: str
    cause: str = ""
    defect: str = ""
    warnings: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)
    undo: str
    irreversible: bool
    arguments: tuple[ArgumentField, ...]
    checks: tuple[str, ...]
    blast_radius: str
    reason: str
    disagreement: str = ""
    disagreement_key: str = ""
    approvers: tuple[str, ...] = ()
    votes: str
    denied_before: tuple[str, ...] = ()
    requested_at: UtcDatetime
    expires_at: UtcDatetime


def pending_approval(
    record: IncidentRecord, catalogue: Catalogue, denied_before: Sequence[str]
) -> PendingApproval | None:
    """Return the approval request of an incident, or None if none is waiting."""
    request, event, tally = record.request, record.latest("approval.requested"), record.tally
    plan = record.plan(request.plan) if request else None
    if record.incident.status != "awaiting_approval" or request is None or event is None:
        return None
    if plan is None or plan.action is None:
        return None
    supporters = tally.votes.get(plan.digest, ()) if tally else ()
    diagnosis, undo, opinion = record.diagnosis, record.undo_of(plan), record.disagreement
    return PendingApproval(
        incident_id=record.incident.id,
        title=record.incident.title,
        severity=record.incident.severity,
        simulated=record.incident.traits.simulated,
        plan=plan.digest,
        action=plan.action.name,
        target=plan.action.target,
        text=text.plan_text(plan),
        rationale=plan_reason(plan, diagnosis),
        cause=diagnosis_paragraph(diagnosis) if diagnosis else "",
        defect=diagnosis.defect.what if diagnosis and diagnosis.defect else "",
        warnings=plan.warnings,
        undo=text.action_text(undo) if undo else "",
        irreversible=undo is None,
        arguments=_fields(plan, catalogue),
        checks=tuple(text.check_text(check) for check in plan.checks),
        blast_radius=_blast_radius(diagnosis),
        reason=request.reason,
        disagreement=disagreement_text(opinion),
        disagreement_key=opinion.key if opinion else "",
        approvers=record.authorisation.approvers if record.authorisation else (),
        votes=f"{len(supporters)} of {tally.certificate.rule.n} agents agree: {', '.join(supporters)}"
        if tally and tally.certificate
        else "",
        denied_before=tuple(denied_before),
        requested_at=event.recorded_at,
        expires_at=request.expires_at,
    )


def _blast_radius(diagnosis: Diagnosis | None) -> str:
    if diagnosis is None:
        return ""
    return ", ".join(diagnosis.blast_radius) or "No other service is known to be affected."


def _fields(plan: Plan, catalogue: Catalogue) -> tuple[ArgumentField, ...]:
    action = plan.action
    if action is None or catalogue[action.name].cure_only:
        return ()
    return tuple(_field(name, spec, action.arguments[name]) for name, spec in catalogue[action.name].arguments.items())


def _field(name: str, spec: ArgumentSpec, value: Argument) -> ArgumentField:
    field = ArgumentField(name=name, type=spec.type, value=value, describe=spec.describe)
    if isinstance(spec, NumberArgument):
        return field.model_copy(update={"minimum": spec.minimum, "maximum": spec.maximum})
    if isinstance(spec, ChoiceArgument):
        return field.model_copy(update={"choices": spec.choices})
    return field
