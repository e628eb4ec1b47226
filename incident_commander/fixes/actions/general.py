"""Lists and plans the uses of the general actions, which any executor can run on a service that it knows."""

from collections.abc import Sequence
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import Action, ActionName, Plan
from incident_commander.core.telemetry import Change, Observations
from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

from ..agents.plan_warnings import list_plan_warnings
from ..agents.signs import Signs
from ..agents.workloads import find_running_workload
from ..verification import build_order_checks
from .kind import get_action_kind, get_named_kind
from .platform_action import FixCandidate, FixContext
from .platform_fixes import list_platform_fixes


@dataclass(frozen=True, kw_only=True)
class GeneralFix(FixCandidate):
    """A use of a general action. The catalogue completes and checks the arguments of `action` when it is planned."""

    action: Action


def list_general_candidates(
    name: ActionName, service: ServiceName, signs: Signs | None, telemetry: Observations
) -> list[GeneralFix]:
    """Return the uses of an action on a service. A rollback has one for each recent release, the newest first."""
    if not get_named_kind(name).undoes_release:
        return [build_general_candidate(Action(name=name, target=service), signs, telemetry)]
    first_symptoms = build_incident_reading(telemetry).alert_symptoms
    workload = find_running_workload(telemetry.clusters, service)
    changes = (*signs.deploys, *(review.change for review in signs.suspected_changes)) if signs else ()
    rollbacks = []
    for change in dict.fromkeys(changes):
        if not first_symptoms.precede(change):  # A later release was a response to the symptoms.
            reference = workload.reference_from(change.reference) if workload else change.reference
            action = Action(name=name, target=service, arguments={"reference": reference})
            rollbacks.append(build_general_candidate(action, signs, telemetry, change))
    return rollbacks


def build_general_candidate(
    action: Action, signs: Signs | None, telemetry: Observations, change: Change | None = None
) -> GeneralFix:
    """Return a use with the reason, if there is one, why the state of its target rules it out."""
    target, platforms = action.target, list_platform_fixes()
    measured = (platform.identify_filler(target, telemetry) for platform in platforms)
    # Logs that a new setting asks for, such as an audit log, are wanted, and would come back if they were deleted.
    logged = signs.filler if signs and not (signs.filler == "logs" and signs.reconfigured) else None
    filler = next((kind for kind in measured if kind), None) or logged
    reasons = (platform.explain_ruled_out(action, telemetry) for platform in platforms)
    reason = get_action_kind(action).explain_unsuitable(target, filler, telemetry) or next(filter(None, reasons), "")
    return GeneralFix(service=target, action=action, change=change, ruled_out=reason)


def plan_general_fix(fix: GeneralFix, context: FixContext, defects: Sequence[Defect] = ()) -> Plan:
    """Return the plan for a use. It may be verified by the end of one of the `defects`. Raises OutOfBounds."""
    catalogue, telemetry, spec = context.catalogue, context.telemetry, context.catalogue[fix.action.name]
    action = catalogue.action(fix.action.name, fix.service, fix.action.arguments)
    action = action.updated({"listed_as": fix.action.listed_as})
    return catalogue.build_plan(
        action,
        spec.summary,
        addresses=context.fault,
        checks=build_order_checks(action, spec, telemetry, context.relieved, defects),
        warnings=(*fix.warnings, *list_plan_warnings(action, None, telemetry, None)),
    )
