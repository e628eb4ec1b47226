"""Adds to a plan what its approver needs to know: what else it changes, and which tool may undo it."""

from collections.abc import Iterable, Iterator

from incident_commander.core.aws.account import Resource
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Diagnosis
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.restore_diffs import CUT_NOTE
from incident_commander.core.kubernetes import Workload
from incident_commander.core.kubernetes.revisions import parse_rollback_reference
from incident_commander.core.marks import mark_text
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.core.telemetry import Change, Observations
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.unseen_changes import warn_of_unseen
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.diagnosis.changes.managers import (
    find_resource_manager,
    find_workload_manager,
    format_drift_warning,
)
from incident_commander.diagnosis.changes.overwriting import (
    describe_overwritten_releases,
    describe_overwritten_setting,
    find_later_releases,
)

from ..actions.kind import get_action_kind
from ..actions.kinds import RaiseMemoryKind, RestartKind, RollbackKind
from .defect_fixes import find_fix_resource
from .workloads import RunningWorkload, find_running_workload

MAX_NAMED_FIELDS = 10
_TEMPLATE_HUNK = "@@ template.yaml "
_ROLLOUT_ACTIONS = (RestartKind.name, RollbackKind.name, RaiseMemoryKind.name)
"""The actions that always change the pod template of a workload."""


def list_plan_warnings(
    action: Action, defect_fix: DefectFix | None, telemetry: Observations, defect: Defect | None
) -> tuple[str, ...]:
    """Return the warnings for an action that carries out a cure, or for one that has none."""
    running = find_running_workload(telemetry.clusters, action.target) if defect_fix is None else None
    of_rollout = tuple(list_rollout_warnings(running.workload)) if running and action.name in _ROLLOUT_ACTIONS else ()
    if not get_action_kind(action).changes_configuration:
        return of_rollout
    warnings = (
        *of_rollout,
        *_template_warnings(action, telemetry),
        _overwritten(defect_fix, action, telemetry, defect),
        next(_drift(defect_fix, action, telemetry, running), ""),
    )
    return tuple(filter(None, warnings))


def may_overwrite_changes(action: Action) -> bool:
    """Return whether an action undoes a release or a setting, and with it any later change of the same thing."""
    kind = get_action_kind(action)
    return kind.undoes_release or kind.reverts_setting


def find_new_overwrite(plan: Plan, telemetry: Observations, found: Diagnosis | None) -> str:
    """Return the warning about a later change that a plan would now undo, unless the plan already has that warning."""
    for step in plan.all_steps:
        if step.action and may_overwrite_changes(step.action):
            warning = _overwritten(step.cure, step.action, telemetry, found.defect if found else None)
            if warning not in ("", *plan.warnings, *step.warnings):
                changed = f"There was another change to {step.action.target} after this fix was proposed."
                return f"{mark_text('fix_outdated', changed)} {warning}"
    return ""


def list_rollout_warnings(workload: Workload) -> Iterator[str]:
    """Yield a warning if a new pod template would interrupt a workload, or reach only some of its pods."""
    wanted, ready, _ = workload.counts
    if ready and workload.may_stop_all_pods:
        yield f"Kubernetes stops all old pods first, so {workload.name} is unavailable until a new pod is ready."
    if 0 < (partition := workload.spec.update_strategy.rolling_update.partition) < wanted:
        yield (
            f"{workload.name} has the partition {partition}, so Kubernetes replaces only {wanted - partition} "
            f"of its {wanted} pods."
        )


def find_overwritten_releases(action: Action, telemetry: Observations) -> list[Change]:
    """Return the deployments that followed the one which a rollback undoes."""
    first, last = parse_rollback_reference(str(action.arguments.get("reference", "")))
    changes = [each for each in telemetry.changes if each.service == action.target]
    undone = next((each for each in changes if each.reference == first), None)
    if undone and (later := find_later_releases(undone, changes)):
        return later
    return [each for each in changes if each.reference == last] if last != first else []


def _template_warnings(action: Action, telemetry: Observations) -> Iterator[str]:
    """Yield what a rollback changes in a pod template besides its images, and what cannot be shown of that."""
    if not get_action_kind(action).undoes_release or not find_running_workload(telemetry.clusters, action.target):
        return
    first, _ = parse_rollback_reference(str(action.arguments["reference"]))
    releases = [change for change in telemetry.changes if (change.service, change.reference) == (action.target, first)]
    details = [change.detail for change in (*releases, *find_overwritten_releases(action, telemetry))]
    lines = [line for detail in details if _TEMPLATE_HUNK in detail for line in detail.split("\n")]
    changed = [line[1:] for line in lines if line.startswith(("+", "-"))]
    if CUT_NOTE in lines:
        yield warn_of_unseen(
            "the list of fields that the rollback changes is truncated. See `kubectl rollout history --revision`."
        )
    if hidden := _name_fields(line for line in changed if HIDDEN in line):
        yield warn_of_unseen(f"the values of {hidden} are hidden, because they may be secrets.")
    if changed:
        subject = (
            "Besides the image, the rollback" if any(line.startswith("image=") for line in lines) else "The rollback"
        )
        yield f"{subject} changes back {_name_fields(changed)}."


def _name_fields(lines: Iterable[str]) -> str:
    names = (line.partition(":")[0] for line in lines)
    unique = dict.fromkeys(f"argument {name}" if name.isdecimal() else format_as_one_line(name) for name in names)
    return format_shortened_list(list(unique), MAX_NAMED_FIELDS)


def _overwritten(defect_fix: DefectFix | None, action: Action, telemetry: Observations, defect: Defect | None) -> str:
    if get_action_kind(action).undoes_release:
        first, last = parse_rollback_reference(str(action.arguments["reference"]))
        unreported = f"This also undoes the later deployment {last}." if last != first else ""
        return describe_overwritten_releases(find_overwritten_releases(action, telemetry)) or unreported
    if not get_action_kind(action).reverts_setting or defect_fix is None or defect is None:
        return ""
    resource = find_fix_resource(defect_fix, telemetry)
    undone = next((each for each in telemetry.changes if each.reference == defect.change), None)
    return (
        describe_overwritten_setting(resource, defect_fix.setting, undone, telemetry.changes)
        if resource and undone
        else ""
    )


def _drift(
    defect_fix: DefectFix | None, action: Action, telemetry: Observations, target: RunningWorkload | None
) -> Iterator[str]:
    """Yield a warning for each tool that manages what a plan changes."""
    if target and (manager := find_workload_manager(target.workload)):
        yield format_drift_warning(manager, action.target)
    for resource in _resources(defect_fix, action, telemetry):
        if manager := find_resource_manager(resource, telemetry.changes):
            yield format_drift_warning(manager, action.target)


def _resources(defect_fix: DefectFix | None, action: Action, telemetry: Observations) -> list[Resource]:
    """Return the AWS resource that a plan changes or, if it names none, those of its target."""
    if defect_fix is not None:
        resource = find_fix_resource(defect_fix, telemetry)
        return [resource] if resource else []
    return [each for state in telemetry.accounts for each in state.resources if each.service == action.target]
