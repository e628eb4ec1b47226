"""Selects the uses of actions that the agents propose for a cause that metrics, logs or changes show."""

from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind, Hypothesis
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.titles import format_hypothesis_title
from incident_commander.diagnosis.meaning.observation_kinds import STOPPED
from incident_commander.diagnosis.observations.logs.error_reports import FULL_SIZE_LINES
from incident_commander.diagnosis.observations.observation import MIN_SIGNIFICANT_STRENGTH
from incident_commander.diagnosis.observations.outages import has_recovered
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading, build_incident_reading
from incident_commander.diagnosis.root_cause.lead_rules.releases import find_blamed_release
from incident_commander.fixes.actions.general import GeneralFix, list_general_candidates, plan_general_fix
from incident_commander.fixes.actions.kind import ActionKind, get_action_kind, get_named_kind, select_action_names
from incident_commander.fixes.actions.kinds import LOAD_FAULTS
from incident_commander.fixes.actions.platform_action import (
    FixContext,
    PlanOrReason,
)
from incident_commander.fixes.actions.platform_fixes import (
    list_platform_fixes,
)
from incident_commander.fixes.catalogue import ActionSpec, OutOfBounds

from ..defect_fixes import explain_useless_action
from ..signs import Signs
from .planning import PlanningContext
from .suitability import (
    MAX_NORMAL_TRAFFIC_GROWTH,
    WAITING_FAULTS,
    describe_unmet_precondition,
    outgrows_scaling,
)

_LEAKS: frozenset[FaultKind] = frozenset(("memory_leak", "resource_leak"))
"""The kinds of fault that a restart relieves temporarily, even if they were caused by a release."""
_ENDED_BY_RESTART = STOPPED | {"suspended", "out_of_files", "holds_connections"}
"""The kinds of observation about a process's state. It may raise exceptions because of that state."""


def build_plans_for_cause(cause: Hypothesis, context: PlanningContext) -> Iterator[PlanOrReason]:
    """Yield a plan for each action that could fix a cause, best first, or the reason why it was ruled out."""
    for name in sorted(_actions_for(cause, context), key=lambda name: _rank(name, cause, context)):
        for target in _targets(name, cause, context.telemetry):
            yield plan_action(name, target, cause, context)


def build_platform_plans_for_cause(cause: Hypothesis, context: PlanningContext) -> Iterator[PlanOrReason]:
    """Yield the platforms' own plans for a cause, or the reasons why they were ruled out."""
    telemetry = context.telemetry
    for platform in list_platform_fixes():
        is_down = any(service == cause.service for service, _, _ in platform.list_outages(telemetry))
        for action in platform.list_present_actions(telemetry):
            for use in action.select_for_cause(cause, telemetry):
                reason = use.ruled_out or ("" if is_down else _why_no_restart(action, cause, context))
                yield context.plan_use(action, replace(use, ruled_out=reason), cause.fault)


def plan_action(name: ActionName, target: ServiceName, cause: Hypothesis, context: PlanningContext) -> PlanOrReason:
    """Return a plan for a general action on a target, or a sentence that explains why the action was ruled out."""
    kind, telemetry, signs = get_named_kind(name), context.telemetry, context.signs.get(target)
    use = _select_use(list_general_candidates(name, target, signs, telemetry), cause, signs)
    if reason := _why_no_restart(kind, cause, context) or (use and use.ruled_out):
        return kind.describe_ruled_out(target, reason)
    if reason := _why_not_applicable(kind, target, signs, context):
        return reason
    if use is None:
        return f"{kind.spec.noun} was ruled out. No change to the configuration of {target} is suspected."
    relieved = _services_relieved(use.action, cause, context)
    try:
        plan = plan_general_fix(use, FixContext(telemetry, context.catalogue, relieved, cause.fault))
        context.catalogue.check(plan.actions[0], telemetry.topology.kind_of(target))
    except OutOfBounds as error:
        return str(error)
    if not plan.checks:
        return f"{kind.spec.noun} was ruled out. No metric of {target} could show whether it worked."
    return plan.updated({"rationale": _rationale(context.catalogue[name], use.action, cause, context.signs[target])})


def _actions_for(cause: Hypothesis, context: PlanningContext) -> list[ActionName]:
    service_kind = context.telemetry.topology.kind_of(cause.service)
    usual_actions = context.catalogue.for_fault(cause.fault, service_kind)
    began_with_change = cause.change is not None or _was_stopped_by_change(cause, context)
    release_fails = any(change.failure and change.reference == cause.change for change in context.telemetry.changes)

    def could_help(kind: ActionKind) -> bool:
        is_usual = kind.name in usual_actions and not kind.needs_defect
        if kind.undoes_release:  # Rolling back a change removes its effects, whatever they are.
            return is_usual or (began_with_change and service_kind in context.catalogue[kind.name].target_kinds)
        if release_fails:  # New instances of this release would fail too.
            return False
        # An attack is blocked at the entry point, whatever its target is.
        return is_usual or kind.stops_fault(cause.fault)

    return list(select_action_names(could_help))


def _was_stopped_by_change(cause: Hypothesis, context: PlanningContext) -> bool:
    signs = context.signs.get(cause.service)
    return cause.fault == "service_down" and signs is not None and bool(signs.suspected_changes)


def _rank(name: ActionName, cause: Hypothesis, context: PlanningContext) -> tuple[bool | float, ...]:
    """Return the key that sorts the best action first: by its drawbacks, from the most serious, and then by risk."""
    signs = context.signs.get(cause.service)
    kind = get_named_kind(name)
    is_change_suspected = signs is not None and bool(signs.suspected_changes)
    keeps_suspected_change = is_change_suspected and not kind.undoes_release
    undoes_innocent_change = not is_change_suspected and kind.undoes_release
    lets_fault_continue = not kind.stops_fault(cause.fault)
    is_wrong_for_data = signs is not None and not kind.suits_filler(signs.filler)
    adds_too_little = kind.adds_instances and signs is not None and outgrows_scaling(signs)
    return (
        keeps_suspected_change,
        undoes_innocent_change,
        lets_fault_continue,
        kind.is_last_resort(cause.fault),
        is_wrong_for_data,
        adds_too_little,
        context.catalogue[name].risk,
    )


def _why_no_restart(kind: ActionKind, cause: Hypothesis, context: PlanningContext) -> str:
    """Explain why a restart would not help in this case. It is empty if it could, and for any other action."""
    if not kind.restarts_processes:
        return ""
    likely_cause = context.diagnosis.cause
    if likely_cause is not None and likely_cause != cause:
        return f"The likely cause is that {format_hypothesis_title(likely_cause)}."
    if cause.fault == "service_down" and _is_running_again(cause.service, context.telemetry):
        return "It is already running again."
    if _keeps_failing_in_code(cause, context.telemetry):
        return "Its code keeps failing with a new error, and new instances would run the same code."
    signs = context.signs.get(cause.service)
    if signs is None:
        return ""
    change_acts_at_once = cause.change is not None and cause.fault not in _LEAKS
    pool_was_resized = cause.fault in WAITING_FAULTS and signs.reconfigured
    if change_acts_at_once or pool_was_resized or _was_stopped_by_change(cause, context):
        return "The problem began with a change, and new instances would run with the same change."
    if cause.fault in LOAD_FAULTS and _load_growth(cause, context) > MAX_NORMAL_TRAFFIC_GROWTH:
        return "It receives more requests than usual, and they would continue after a restart."
    if cause.fault in WAITING_FAULTS and signs.explained_by is not None:
        return f"Its connections are waiting for {signs.explained_by.dependency}."
    return ""


def _is_running_again(service: ServiceName, telemetry: Observations) -> bool:
    return has_recovered(service, build_incident_reading(telemetry).observations)


def _keeps_failing_in_code(cause: Hypothesis, telemetry: Observations) -> bool:
    """Return whether a service repeats a new exception, and shows no fault that a restart would end."""
    own = [
        seen
        for seen in build_incident_reading(telemetry).observations
        if seen.about == cause.service and seen.is_ongoing
    ]
    clear = [seen for seen in own if seen.strength >= MIN_SIGNIFICANT_STRENGTH and not seen.is_hint]
    is_repeated = any(seen.kind == "exception" and seen.line_count >= FULL_SIZE_LINES for seen in clear)
    return is_repeated and cause.fault not in _LEAKS and not any(seen.kind in _ENDED_BY_RESTART for seen in clear)


def _load_growth(cause: Hypothesis, context: PlanningContext) -> float:
    """Return the factor by which the requests or the messages for the suspected service have grown."""
    signs = context.signs
    queues = [queue for queue in _queues_of(cause, context.telemetry) if queue in signs]
    return max([signs[cause.service].surge, *(signs[queue].traffic_growth for queue in queues)])


def _queues_of(cause: Hypothesis, telemetry: Observations) -> tuple[ServiceName, ...]:
    """Return the queues that the suspected service consumes, if the fault is a queue backlog."""
    if cause.fault != "queue_backlog":
        return ()
    reading = IncidentReading(telemetry)
    return tuple(name for name in sorted(reading.names) if cause.service in reading.consumers(name))


def _targets(name: ActionName, cause: Hypothesis, telemetry: Observations) -> list[ServiceName]:
    """Return the services that the action could be applied to, in order of preference.

    Most actions apply only to the suspected service. For `block_sources`, the edge services come first, because attack
    traffic is best blocked at the edge.
    """
    if not get_named_kind(name).stops_fault(cause.fault):
        return [cause.service]
    edges = [each.name for each in telemetry.topology.services if each.kind == "edge" and each.name != cause.service]
    return [*sorted(edges), cause.service]


def _why_not_applicable(kind: ActionKind, target: ServiceName, signs: Signs | None, context: PlanningContext) -> str:
    """Explain why the agents lack the evidence for an action on a target, or return an empty string if they have it."""
    spec = context.catalogue[kind.name]
    unrelated = {note.object for note in context.diagnosis.side_notes}
    defects = [defect for defect in context.defects if defect.service == target or defect.object not in unrelated]
    if reason := explain_useless_action(kind.name, target, defects, context.graph):
        return f"{spec.noun} was ruled out for {target}. {reason}"
    unmet = describe_unmet_precondition(signs, spec.preconditions) if signs else f"There is no data about {target}."
    reason = kind.explain_unknown_requirement(target, context.telemetry) or unmet
    return reason and f"{spec.noun} was ruled out. {reason}"


def _select_use(uses: list[GeneralFix], cause: Hypothesis, signs: Signs | None) -> GeneralFix | None:
    """Return an action's only use. Of rollbacks, return that of the suspected change, or else of the newest release."""
    rollbacks = {use.change.reference: use for use in reversed(uses) if use.change}
    if not rollbacks or signs is None:
        return next(iter(uses), None)
    suspected = (review.change.reference for review in signs.suspected_changes)
    releases = (change.reference for change in signs.deploys if change.kind == "deploy")
    return next((rollbacks[name] for name in (cause.change, *suspected, *releases) if name in rollbacks), None)


def _services_relieved(action: Action, cause: Hypothesis, context: PlanningContext) -> tuple[ServiceName, ...]:
    """Return the services whose metrics can show that the action worked."""
    services = (cause.service, *_queues_of(cause, context.telemetry))
    release = find_blamed_release(context.telemetry) if get_action_kind(action).undoes_release else None
    if release and release.service == action.target:
        # A bad release may affect only its callers.
        return (*services, *context.graph.dependents(action.target))
    return services


def _rationale(spec: ActionSpec, action: Action, cause: Hypothesis, signs: Signs) -> str:
    """Return the rationale that is signed as part of the plan. People see `describe_plan_reason` instead."""
    purpose = f"{spec.word} {action.target} ({spec.summary})"
    if cause.probability > 0:
        fault = cause.fault.replace("_", " ")
        purpose += f", because of {fault} of {cause.service} with probability {cause.probability:.0%}"
    else:
        purpose += ": the trouble shows there, but no cause was found"
    if reference := get_action_kind(action).get_undone_release(action):
        reasons = [review.reason for review in signs.suspected_changes if review.change.reference == reference]
        suspicion = reasons[0] if reasons else "nothing but its time speaks against it"
        purpose += f"; deploy {reference}: {suspicion}"
    undo = "can be taken back" if spec.reversible else "cannot be taken back"
    return f"{purpose[0].upper()}{purpose[1:]}. It {undo}; while it runs {spec.disturbs:.0%} of the capacity is away."
