"""Lists the possible fixes for the faults that a model has named, each with its description and its evidence."""

from collections.abc import Iterator, Mapping, Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind
from incident_commander.core.fixes.plan import is_same_fix
from incident_commander.core.fixes.possible_fixes import ChosenValues, PossibleFix, PossibleFixes
from incident_commander.core.llm.investigation import Citation, SuggestedCause
from incident_commander.core.marks import has_kind
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.core.texts.wording import (
    add_full_stop,
    describe_action,
    describe_time_range,
    join_sentences,
)

from ..actions.kind import get_action_kind
from ..actions.platform_action import CandidatePlan
from ..actions.platform_fixes import list_platform_fixes
from ..agents.case import Case
from ..agents.diagnosis import find_first_alert_times
from ..agents.resolution.planning import PlanningContext
from ..agents.supported import is_supported
from ..catalogue import ActionSpec, Catalogue
from .evidence import FixEvidence, build_rollout_evidence, find_fix_evidence, is_change_quoted
from .facts import ComponentFacts
from .parameters import apply_chosen_values
from .plans import build_candidate_plans

MAX_REPRESENTED = 3
"""For how many of the components behind a blamed object fixes are listed. An Ingress can have dozens."""


def list_possible_fixes(
    case: Case,
    faults: Mapping[int, SuggestedCause],
    catalogue: Catalogue,
    *,
    has_executor: bool,
    chosen: ChosenValues | None = None,
    authenticated: Sequence[Alert] = (),
) -> PossibleFixes:
    """Return the fixes with evidence for the blamed components, or both ends of a link. This runs in a worker process.

    Args:
        faults: The simultaneous faults, by their position among the model's suggestions.
        has_executor: Whether the caller will remove the actions that its executor does not offer. If not, as in a
            recorded case, the list has the actions that usually exist for such a component.
        chosen: The values that the model has chosen. FixRefused is raised if they are not allowed.
        authenticated: The firing alerts whose senders were authenticated.
    """
    context = PlanningContext(case, Diagnosis(verdict="inconclusive"), catalogue)
    facts = ComponentFacts(case.observations, find_first_alert_times(case), authenticated)
    fixes: list[PossibleFix] = []
    concerned: list[ServiceName] = []
    for position, service, fault in _list_blamed_components(faults, facts):
        relieved = find_services_to_relieve(service, context, is_only_fault=len(faults) == 1)
        cited = faults[position].citations
        examples = build_candidate_plans(service, fault, relieved, context, cited)
        examples += _plan_undos(_find_related_changes(service, cited, facts), fault, relieved, context)
        for example, candidate, evidence in _attach_evidence(examples, chosen or {}, cited, facts, catalogue):
            spec = catalogue[candidate.action.name]
            if not evidence.facts or _enlarges_idle_resource(candidate, spec, facts):
                continue
            if _applies(candidate, spec, case.observations, has_executor=has_executor, evidence=evidence):
                fix = _build_possible_fix(candidate, position, fault, spec, evidence, case.observations)
                fixes.append(fix.updated({"key": example.action.content_digest()}))
                concerned += (service, *_components_of(candidate))
    fixes = [fix for index, fix in enumerate(fixes) if fix not in fixes[:index]]
    shown = [fact.shown for service in dict.fromkeys(concerned) for fact in facts.about(service)]
    shown += (fact for fix in fixes for fact in fix.support)
    allowed, blocked = [fix for fix in fixes if not fix.blocked_by], [fix for fix in fixes if fix.blocked_by]
    if not has_executor:  # Otherwise, the caller finds out which of two ways to run an action is set up.
        blocked = [fix for fix in blocked if not any(is_same_fix(fix.action, other.action) for other in allowed)]
    return PossibleFixes(fixes=tuple(allowed), blocked=tuple(blocked), facts=tuple(dict.fromkeys(shown)))


def _list_blamed_components(
    faults: Mapping[int, SuggestedCause], facts: ComponentFacts
) -> Iterator[tuple[int, ServiceName, FaultKind]]:
    for position, cause in faults.items():
        services = [cause.service] if cause.is_monitored else []
        services += list_represented(cause.service, facts)
        if cause.link_to is not None:
            services += (cause.link_to, *list_represented(cause.link_to, facts))
        yield from ((position, service, cause.fault) for service in dict.fromkeys(services))


def _find_related_changes(
    service: ServiceName, cited: Sequence[Citation], facts: ComponentFacts
) -> dict[ServiceName, set[str]]:
    """Return the references of the direct dependencies' changes and of the quoted ones, by the changed component.

    A client that a change has left behind is easily blamed, although it has no change of its own to undo.
    """
    dependencies = facts.list_direct_dependencies(service)
    related: dict[ServiceName, set[str]] = {}
    for change in facts.reading.telemetry.changes:
        if change.service is None or change.service == service:
            continue
        if change.service in dependencies or is_change_quoted(change, facts, cited):
            related.setdefault(change.service, set()).add(change.reference)
    return related


def _plan_undos(
    changes: Mapping[ServiceName, set[str]],
    fault: FaultKind,
    relieved: tuple[ServiceName, ...],
    context: PlanningContext,
) -> Iterator[CandidatePlan]:
    """Yield the plans that undo some changes, given their references by the changed component."""
    for owner, references in changes.items():
        for candidate in build_candidate_plans(owner, fault, relieved, context):
            if _undoes_any(candidate, references):
                yield candidate


def _undoes_any(candidate: CandidatePlan, references: set[str]) -> bool:
    return candidate.undoes_change and candidate.use.change is not None and candidate.use.change.reference in references


def _attach_evidence(
    examples: Sequence[CandidatePlan],
    chosen: ChosenValues,
    cited: Sequence[Citation],
    facts: ComponentFacts,
    catalogue: Catalogue,
) -> Iterator[tuple[CandidatePlan, CandidatePlan, FixEvidence]]:
    """Yield each example, its final plan and its evidence. One with evidence is followed by the rest of its rollout."""
    for example in examples:
        candidate = apply_chosen_values(example, chosen, catalogue)
        evidence = find_fix_evidence(candidate, facts, cited)
        yield example, candidate, evidence
        for partner in candidate.together_with if evidence.facts else ():
            if partner.plan.checks:
                yield partner, partner, build_rollout_evidence(partner, evidence, facts)


def list_represented(name: ServiceName, facts: ComponentFacts) -> list[ServiceName]:
    """Return the components that a name stands for. Of several, only those with a measured problem are meant."""
    services: set[ServiceName] = set()
    for platform in list_platform_fixes():
        services.update(platform.list_represented(name, facts.reading.telemetry))
    meant = (service for service in services - {name} if len(services) == 1 or facts.list_problems(service))
    return sorted(meant)[:MAX_REPRESENTED]


def _enlarges_idle_resource(candidate: CandidatePlan, spec: ActionSpec, facts: ComponentFacts) -> bool:
    resource = get_action_kind(candidate.action).enlarges
    if resource is None or candidate.use.measured is not None:
        return False
    return facts.has_room(candidate.action.target, resource, spec.addresses)


def find_services_to_relieve(
    service: ServiceName, context: PlanningContext, *, is_only_fault: bool
) -> tuple[ServiceName, ...]:
    """Return the incident's services that a fix should help. Those that suffer from another fault would fail it."""
    dependents = context.graph.dependents(service)
    return tuple(name for name in context.incident.services if is_only_fault or name in dependents)


def _applies(
    candidate: CandidatePlan, spec: ActionSpec, telemetry: Observations, *, has_executor: bool, evidence: FixEvidence
) -> bool:
    """Return whether an action applies to the kind of component that its target is.

    In a recorded case, a component of unknown kind gets the actions of an application, and those that its own facts
    call for, such as more storage for a full disk.
    """
    action = candidate.action
    is_workload = spec.any_workload and any(check.workload for check in candidate.plan.checks)
    if candidate.use.measured is not None or get_action_kind(action).is_allowed_by_target or is_workload or spec.opt_in:
        return True
    if has_executor:
        return telemetry.topology.established().kind_of(action.target) in (*spec.target_kinds, "unknown")
    if _runs_only_on_hosts(action.target, telemetry):
        return False
    if get_action_kind(action).explain_unknown_requirement(action.target, telemetry):
        return False
    kind = telemetry.topology.kind_of(action.target)
    is_justified = any(not fact.faults.isdisjoint(spec.addresses) for fact in evidence.facts)
    is_usual = ("api" in spec.target_kinds or is_justified) if kind == "unknown" else kind in spec.target_kinds
    return is_usual and is_supported(action, frozenset(), telemetry)


def _runs_only_on_hosts(service: ServiceName, telemetry: Observations) -> bool:
    """Return whether only a host probe can act on a service, so that it cannot be scaled out, for example."""
    on_hosts = (name for host in telemetry.hosts for _, name in host.services)
    in_aws = (resource.service for account in telemetry.accounts for resource in account.resources)
    return service in on_hosts and service not in in_aws


def _components_of(candidate: CandidatePlan) -> tuple[ServiceName, ...]:
    """Return the action's target and, for a cure, the component that the defect is attributed to."""
    owner = candidate.use.measured.service if candidate.use.measured else candidate.action.target
    return tuple(dict.fromkeys((candidate.action.target, owner)))


def _build_possible_fix(
    candidate: CandidatePlan,
    position: int,
    fault: FaultKind,
    spec: ActionSpec,
    evidence: FixEvidence,
    telemetry: Observations,
) -> PossibleFix:
    action, target = candidate.action, candidate.action.target
    kind = get_action_kind(action)
    is_plain = not kind.is_allowed_by_target and not spec.opt_in
    step = f"{spec.verb} {target}" if is_plain else describe_action(action)
    rationale = f"{step} ({spec.summary}). This is meant to end {format_fault_phrase(fault, target)}."
    warnings = (*candidate.plan.warnings, *filter(None, (evidence.warning,)))
    return PossibleFix(
        action=action,
        plan=candidate.plan.updated({"rationale": rationale, "warnings": warnings}),
        cause=position,
        # The description says only what the action does. Whether it is right is for the model to judge.
        description=join_sentences(
            add_full_stop(describe_action(action)),
            "" if kind.names_setting or kind.sets_cluster_field else spec.description,
            _describe_undo(candidate),
            kind.describe_side_effect(action, telemetry),
            _describe_change(candidate),
            *candidate.plan.warnings,
        ),
        support=tuple(dict.fromkeys(fact.shown for fact in evidence.facts)),
        parameters=dict(candidate.use.parameters),
        blocked_by=candidate.use.blocked_by,
        undoes_change_at=candidate.use.change.at if candidate.use.change and candidate.undoes_change else None,
        same_as=candidate.use.same_as,
    )


def _describe_undo(candidate: CandidatePlan) -> str:
    if candidate.plan.reversible:
        return "It can be undone."
    if get_action_kind(candidate.action).restarts_processes:
        return "It changes no setting, so there is nothing to undo."
    is_stated = any(has_kind(warning, "irreversible") for warning in candidate.plan.warnings)
    return "" if is_stated else "It cannot be undone."


def _describe_change(candidate: CandidatePlan) -> str:
    if (change := candidate.use.change) is None or not candidate.undoes_change:
        return ""
    when = describe_time_range(change.at, change.latest, "{:%H:%M:%S}".format)
    return f"It undoes the change that was made {when}: {add_full_stop(change.summary)}"
