"""Describes an approval request for display on pages, in the REST API and in Slack."""

from collections.abc import Mapping, Sequence
from typing import Literal

from pydantic import Field

from incident_commander.core.base import Digest, IncidentId, UtcDatetime, Value
from incident_commander.core.fixes.approval_options import ApprovalOption, list_shown_options
from incident_commander.core.fixes.ballot import Tally
from incident_commander.core.fixes.plan import Action, ActionName, Argument, Plan, Proposal
from incident_commander.core.fixes.steps import is_same_plan
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.llm.proposals import find_proposal
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story.fix_purpose import describe_other_cause
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import format_diagnosis_paragraph, format_shared_evidence
from incident_commander.core.texts.model_texts import (
    describe_model_conclusion,
    describe_model_disagreement,
    remove_untrusted_name,
)
from incident_commander.core.texts.proposal_texts import (
    REVISED,
    ProposedBy,
    describe_agent_support,
    describe_objections,
    find_request_notice,
)
from incident_commander.fixes.actions.kind import get_action_kind, get_named_kind
from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.fixes.catalogue import ArgumentSpec, Catalogue, ChoiceArgument, NumberArgument

MAX_FACT_LENGTH = 300
"""The number of characters of a cited fact that are shown. This is a few lines on a phone."""
_REVISED_KEY = "revised"


class ArgumentField(Value):
    """One argument of the action, which a person may change within the catalogue's bounds."""

    name: str
    type: Literal["number", "choice", "text"]
    value: Argument
    minimum: float | None = None
    maximum: float | None = None
    choices: tuple[str, ...] = ()
    describe: str


class ApprovalStep(Value):
    """One of several steps of a fix. The fields mean the same as those of the request."""

    action: ActionName
    target: str
    listed_as: str = Field(default="", exclude_if=lambda name: not name)
    hosts: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    text: str
    undo: str


class PendingApproval(Value):
    """An approval request that is waiting for an answer.

    Attributes:
        plan: The digest of the plan, which the answer must include.
        listed_as: The former name of the target, if its resource is listed under it. Roles are checked against it.
        cause: The title of the diagnosis, followed by its quotations. For a model's proposal, it is the model's cause
            in a fixed sentence, followed by the measured fact that qualified the fix.
        evidence: The part of `cause` that quotes the evidence.
        defect: The defect in a Kubernetes cluster, if that is the cause.
        warnings: Which part of the action cannot be shown, which later change it overwrites, and which tool may undo
            it. `rationale` ends with them too.
        reason: Why approval is needed.
        disagreement: Both conclusions, if a model disagrees with the checks. `disagreement_key` identifies the model's.
        approvers: Who may answer. If empty, any operator may answer.
        votes: A description of which agents voted for the plan.
        denied_before: Earlier denials of the same action on the same target in other incidents, newest first.
        requested_at: When approval was requested. Like `expires_at`, this is real time, not simulated time.
        simulated: Whether the request belongs to a demo incident.
        hosts: The hosts that the action runs on, if any.
        proposed_by: Who proposed the plan. If only the model did, the plan runs as the approver's order, its arguments
            cannot be changed, and `disagreement` also says if the model no longer proposes it.
        is_blocked: Whether an approval would be refused now. The first warning says why.
        objections: The agents' objections to the model's proposal.
        alternatives: The model's proposal, if it differs from the agents' plan. It is answered with its own `plan`.
        steps: Every step, if the fix has several. `action`, `target`, `listed_as` and `hosts` are then those of the
            first one, and the other fields describe the whole fix. It is `irreversible` if any step is.
        also_touches: The services that the fix changes besides its targets. Roles are checked against them too.
        is_remembered: Whether the model chose or wrote the fix for an earlier occurrence, in which it worked.
        written_fix: The digest of the fix's text, if a model wrote it. Only the incident's page can approve it then.
    """

    incident_id: IncidentId
    title: str
    severity: str
    simulated: bool
    plan: Digest
    action: ActionName
    target: str
    listed_as: str = Field(default="", exclude_if=lambda name: not name)
    hosts: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    text: str
    rationale: str
    cause: str = ""
    evidence: str = Field(default="", exclude=True)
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
    proposed_by: ProposedBy = "agents"
    objections: tuple[str, ...] = Field(default=(), exclude_if=lambda objections: not objections)
    is_blocked: bool = Field(default=False, exclude_if=lambda is_blocked: not is_blocked)
    alternatives: tuple[PendingApproval, ...] = Field(default=(), exclude_if=lambda others: not others)
    steps: tuple[ApprovalStep, ...] = Field(default=(), exclude_if=lambda steps: not steps)
    also_touches: tuple[str, ...] = Field(default=(), exclude_if=lambda services: not services)
    is_remembered: bool = Field(default=False, exclude_if=lambda is_remembered: not is_remembered)
    written_fix: str = Field(default="", exclude_if=lambda digest: not digest)

    @property
    def listed_targets(self) -> tuple[str, ...]:
        """The services for each of which an approver needs the role."""
        targets = [step.listed_as or step.target for step in self.steps] or [self.listed_as or self.target]
        return *targets, *self.also_touches

    @property
    def may_cover_class(self) -> bool:
        """Whether an approval can also cover later fixes with the same action."""
        return self.proposed_by != "model" and not get_named_kind(self.action, self.hosts).needs_own_approval

    @property
    def options(self) -> tuple[PendingApproval, ...]:
        """This option and its alternatives, oldest first, so that a new option never takes the place of an open one."""
        return tuple(sorted((self, *self.alternatives), key=lambda each: each.requested_at))


def build_pending_approval(
    record: IncidentRecord, catalogue: Catalogue, denied_before: Mapping[Digest, Sequence[str]]
) -> PendingApproval | None:
    """Return the approval request of an incident, or None if none is waiting.

    If it has two options, the agents' plan comes first, and the model's proposal is its alternative.

    Args:
        denied_before: The earlier denials of each option, by the digest of its plan.
    """
    agents_first = sorted(list_shown_options(record), key=lambda each: each.proposal is not None)
    options = [
        _describe_option(record, each, action, catalogue, denied_before.get(each.request.plan, ()))
        for each in agents_first
        if (action := each.plan.action) is not None
    ]
    return options[0].updated({"alternatives": tuple(options[1:])}) if options else None


def compute_warning_key(record: IncidentRecord, option: ApprovalOption) -> str:
    """Identify what the model has since said against an option. Return an empty string if it has said nothing."""
    if option.proposal is None:
        return opinion.key if (opinion := record.disagreement) else ""
    standing = record.standing_investigation
    is_unexamined = option.proposal.is_remembered and not (standing and standing.is_decided)
    return "" if is_unexamined or _model_proposes(record, option.plan) else _REVISED_KEY


def _model_proposes(record: IncidentRecord, plan: Plan) -> bool:
    """Return whether this is the fix that the model currently proposes."""
    current = find_proposal(record.standing_investigation)
    return current is not None and is_same_plan(current.plan, plan)


def _describe_option(
    record: IncidentRecord, option: ApprovalOption, action: Action, catalogue: Catalogue, denied_before: Sequence[str]
) -> PendingApproval:
    plan, diagnosis, undo = option.plan, record.diagnosis, record.undo_of(option.plan)
    also_touches = tuple(sorted({other.service for step in plan.actions for other in step.other_services}))
    asked = PendingApproval(
        incident_id=record.incident.id,
        title=record.incident.title,
        severity=record.incident.severity,
        simulated=record.incident.traits.simulated,
        plan=plan.digest,
        action=action.name,
        target=action.target,
        listed_as=action.listed_as or "",
        hosts=action.host_names,
        text=text.describe_plan(plan),
        rationale=describe_plan_reason(plan, diagnosis),
        cause=format_diagnosis_paragraph(diagnosis) if diagnosis else "",
        evidence=format_shared_evidence(diagnosis) if diagnosis else "",
        defect=diagnosis.defect.what if diagnosis and diagnosis.defect else "",
        warnings=plan.warnings,
        undo=text.describe_action(undo) if undo else "",
        irreversible=undo is None,
        arguments=_fields(plan, catalogue),
        checks=tuple(text.describe_check_condition(check) for check in plan.checks),
        blast_radius=_services_text(*diagnosis.blast_radius, *also_touches) if diagnosis else "",
        reason=option.request.reason,
        disagreement=describe_model_disagreement(record.disagreement),
        disagreement_key=compute_warning_key(record, option),
        approvers=option.approvers,
        votes=_votes(record.tally, plan),
        denied_before=tuple(denied_before),
        requested_at=option.requested_at,
        expires_at=option.request.expires_at,
        proposed_by="both" if _model_proposes(record, plan) else "agents",
        steps=tuple(map(_describe_step, plan.steps, plan.actions, strict=False)),
        also_touches=also_touches,
        written_fix=plan.written_fix or "",
    )
    if option.proposal:
        asked = _as_proposal(asked, option.proposal, record)
    if purpose := describe_other_cause(record, plan):
        asked = add_first_warning(asked, f"This fix is for {purpose}, but a person has ruled out that cause.")
    return add_first_warning(asked, notice) if (notice := find_request_notice(option.request)) else asked


def add_first_warning(asked: PendingApproval, notice: str) -> PendingApproval:
    """Make a notice the first warning. The rationale ends with the warnings, for readers that show only it."""
    purpose, warnings = asked.rationale.removesuffix(" ".join(asked.warnings)).strip(), (notice, *asked.warnings)
    reason = asked.reason.removesuffix(notice).strip()
    return asked.updated({"warnings": warnings, "rationale": " ".join((purpose, *warnings)), "reason": reason})


def _describe_step(step: Plan, action: Action) -> ApprovalStep:
    return ApprovalStep(
        action=action.name,
        target=action.target,
        listed_as=action.listed_as or "",
        hosts=action.host_names,
        text=text.describe_action(action),
        undo=text.describe_plan_undo(step),
    )


def _as_proposal(asked: PendingApproval, proposal: Proposal, record: IncidentRecord) -> PendingApproval:
    """Replace what a request says about the agents' plan with the facts of a model's proposal."""
    cause = record.diagnosis.cause if record.diagnosis else None
    investigation = next((each for each in record.model_investigations if each.number == proposal.number), None)
    fix = investigation.fix if investigation else None
    agents_radius = asked.blast_radius if cause and cause.service == asked.target else ""
    dependents = fix.dependents if fix else None
    is_irreversible = asked.irreversible or proposal.irreversible
    return asked.updated(
        {
            "proposed_by": "model",
            "is_remembered": proposal.is_remembered,
            "rationale": describe_plan_reason(proposal.plan, None),
            "cause": _model_cause(investigation, asked.target) if investigation else "",
            "evidence": _quote_model_fact(investigation, asked.target) if investigation else "",
            "defect": "",
            "undo": "" if proposal.irreversible and not proposal.plan.steps else text.describe_plan_undo(proposal.plan),
            "irreversible": is_irreversible,
            "arguments": (),
            "blast_radius": agents_radius if dependents is None else _services_text(*dependents, *asked.also_touches),
            "disagreement": REVISED if asked.disagreement_key else asked.disagreement,
            "votes": describe_agent_support(proposal.opinions),
            "objections": describe_objections(proposal.opinions),
        }
    )


def _model_cause(investigation: ModelInvestigation, target: str) -> str:
    """State a model's cause without its own words, followed by the measured fact that qualified its fix."""
    said = describe_model_conclusion(investigation.conclusion, [*map(remove_untrusted_name, investigation.faults)])
    return text.join_sentences(said, _quote_model_fact(investigation, target))


def _quote_model_fact(investigation: ModelInvestigation, target: str) -> str:
    """Quote a fact about the target only, because the approver's role may be limited to that service."""
    cited = investigation.fix.evidence if investigation.fix else ()
    fact = next((text.format_as_one_line(each.line, MAX_FACT_LENGTH) for each in cited if each.service == target), "")
    return fact and f"Evidence: {text.add_full_stop(fact.removeprefix('- '))}"


def _votes(tally: Tally | None, plan: Plan) -> str:
    if tally is None or tally.certificate is None:
        return ""
    supporters = tally.votes.get(plan.digest, ())
    return f"{len(supporters)} of {tally.certificate.rule.n} agents agree: {', '.join(supporters)}"


def _services_text(*affected: str) -> str:
    return ", ".join(dict.fromkeys(affected)) or "No other service is known to be affected."


def _fields(plan: Plan, catalogue: Catalogue) -> tuple[ArgumentField, ...]:
    action = plan.action
    if action is None or action.runbook or get_action_kind(action).has_fixed_steps or catalogue[action.name].cure_only:
        return ()
    specs = catalogue[action.name].arguments
    return tuple(_field(name, spec, action.arguments[name]) for name, spec in specs.items() if name in action.arguments)


def _field(name: str, spec: ArgumentSpec, value: Argument) -> ArgumentField:
    field = ArgumentField(name=name, type=spec.type, value=value, describe=spec.describe)
    if isinstance(spec, NumberArgument):
        return field.model_copy(update={"minimum": spec.minimum, "maximum": spec.maximum})
    if isinstance(spec, ChoiceArgument):
        return field.model_copy(update={"choices": spec.choices})
    return field
