"""Builds the plans that fix a defect in a Kubernetes cluster, in an AWS account or on a host."""

from incident_commander.core.aws.account_fields import is_known_in_full
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Cure, Defect, Hypothesis
from incident_commander.core.fixes.plan import Action, Argument, Plan
from incident_commander.diagnosis.anomalies.deviations import find_significant_deviations
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds
from incident_commander.fixes.settings import find_restorable_setting
from incident_commander.fixes.verification import build_action_checks, build_aws_fix_checks

from ..cures import MORE_MEMORY, choose_action_for_defect, find_cure_target
from ..plan_warnings import add_plan_warnings
from ..workloads import RunningWorkload, find_running_workload
from .planning import PlanningContext, PlanOrReason


def build_plans_for_defect(defect: Defect, cause: Hypothesis, context: PlanningContext) -> list[PlanOrReason]:
    """Return a plan for each way to fix a defect, or the reason why it was ruled out."""
    if defect.host and defect.cures:
        return [context.on_hosts(cause.fault).for_cure(cure, defect) for cure in defect.cures]
    if defect.cures:
        return [_plan_aws_cure(cure, defect, cause, context) for cure in defect.cures]
    return [plan_cluster_fix(defect, cause, context)]


def plan_cluster_fix(defect: Defect, cause: Hypothesis, context: PlanningContext) -> PlanOrReason:
    """Return the plan that fixes a Kubernetes defect, or a sentence that explains why there is none."""
    name = choose_action_for_defect(defect)
    if name is None:
        return f"No action can remove this defect. {defect.fix}"
    telemetry = context.telemetry
    catalogue = context.catalogue
    spec = catalogue[name]
    target = find_running_workload(telemetry.clusters, defect.service)
    if target is None:
        return f"{spec.noun} was ruled out. The name {defect.service} matches no workload, or more than one."
    arguments: dict[str, Argument] = {}
    if name == "rollback":
        arguments["reference"] = target.reference_from(defect.rollout)
    elif name == "raise_memory":
        if not _template_limits_memory(target):
            return f"{spec.noun} was ruled out. The pod template of {target.name} sets no memory limit."
        arguments["factor"] = MORE_MEMORY
    try:
        action = catalogue.action(name, defect.service, arguments)
        catalogue.check(action, None if spec.any_workload else telemetry.topology.kind_of(defect.service))
    except OutOfBounds as error:
        return str(error)
    plan = Plan(
        action=action,
        addresses=cause.fault,
        undo=catalogue.undo(action),
        reversible=spec.reversible,
        checks=build_action_checks(
            defect.service, spec, find_significant_deviations(telemetry), telemetry, defect=defect
        ),
        rationale=f"{spec.verb} {defect.service} ({spec.summary}). {defect.what}",
    )
    return add_plan_warnings(plan, telemetry, defect)


def _template_limits_memory(target: RunningWorkload) -> bool:
    """Return whether the pod template limits the memory of the OOM-killed containers, or else of the main one."""
    template = target.workload.template
    limited = {container.name for container in template.spec.every if "memory" in container.resources.limits}
    return limited.issuperset(target.killed or (template.main.name,))


def _plan_aws_cure(cure: Cure, defect: Defect, cause: Hypothesis, context: PlanningContext) -> PlanOrReason:
    """Return the plan for one cure of an AWS defect, or a sentence that explains why it was ruled out."""
    telemetry = context.telemetry
    spec = context.catalogue[cure.action]
    target = find_cure_target(cure, defect, telemetry)
    if cure.action == "rollback" and all(change.reference != defect.rollout for change in telemetry.changes):
        return f"{spec.noun} was ruled out. No deployment of {target} is known."
    if cure.action == "restore_setting" and not _may_restore(cure):
        return f"{spec.noun} was ruled out. A person has to change {cure.setting} of {target}."
    try:
        action = _aws_action(cure, defect, target, context.catalogue)
    except OutOfBounds as error:
        return str(error)
    relieved = (defect.service, *defect.affected, *context.incident.services)
    plan = Plan(
        action=action,
        addresses=cause.fault,
        undo=context.catalogue.undo(action),
        reversible=spec.reversible,
        checks=build_aws_fix_checks(target, spec, telemetry, relieved),
        rationale=f"{spec.verb} {target} ({spec.summary}). {defect.what}",
        cure=cure,
    )
    return add_plan_warnings(plan, telemetry, defect)


def _may_restore(cure: Cure) -> bool:
    """Return whether the setting may be changed automatically, both to its previous value and back again."""
    setting = find_restorable_setting(cure.setting)
    values = (cure.previous, cure.current)
    return setting is not None and all(is_known_in_full(value) and setting.accepts(value) for value in values)


def _aws_action(cure: Cure, defect: Defect, target: ServiceName, catalogue: Catalogue) -> Action:
    if cure.action == "restore_setting":
        return catalogue.restoring(target, cure)
    arguments: dict[str, Argument] = {"reference": defect.rollout} if cure.action == "rollback" else {}
    return catalogue.action(cure.action, target, arguments)
