"""Holds the questions that four agents ask about the fix for a Kubernetes defect. Each has its own."""

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.kubernetes import (
    Autoscaler,
    KubernetesService,
    LimitRange,
    Node,
    format_kubernetes_quantity,
    parse_kubernetes_quantity,
)
from incident_commander.core.texts.wording import format_count, join_with_and
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.cures import (
    DOUBTFUL,
    MAX_DEFECT_AGE,
    MORE_MEMORY,
    PLAUSIBLE,
    SHOWN,
    choose_action_for_defect,
)
from incident_commander.fixes.agents.preference import Rating
from incident_commander.fixes.agents.workloads import RunningWorkload


def score_workload_failure(defect: Defect, target: RunningWorkload, case: Case) -> Rating:
    """Score whether the workload is currently failing in the way that the fix assumes.

    This is the detection agent's question.
    """
    name = defect.service
    if name not in case.incident.services and case.incident.began_at - defect.since > MAX_DEFECT_AGE:
        return Rating(DOUBTFUL, f"The problem in {name} began more than a day before this incident.")
    if choose_action_for_defect(defect) == "scale_out":
        return Rating(
            SHOWN, f"The autoscaler of {name} needs more than the current {format_count(len(target.pods), 'pod')}."
        )
    if killed := target.killed:
        return Rating(
            SHOWN, f"The pods of {name} report that container {join_with_and(sorted(killed))} was OOM-killed."
        )
    earlier = target.earlier
    if any(each.made(pod) for pod in target.pods if not pod.ready for each in earlier):
        return Rating(DOUBTFUL, f"Pods of an earlier revision of {name} are not ready either.")
    if not target.is_complete:
        return Rating(SHOWN, f"The rollout of {target.name} has not finished. It has {target.workload.readiness}.")
    return Rating(PLAUSIBLE, f"The pods of {name} are ready, but the defect is still there: {defect.what}")


def score_pod_recovery(defect: Defect, target: RunningWorkload, case: Case) -> Rating:
    """Score whether the pods that the fix creates would run. This is the prediction agent's question."""
    name = defect.service
    if choose_action_for_defect(defect) == "raise_memory":
        return _room_for_memory(target, name)
    if choose_action_for_defect(defect) == "scale_out":
        return _room_for_replicas(target, name)
    earlier = target.earlier
    if serving := [each for each in earlier if any(map(each.made, target.ready))]:
        return Rating(
            SHOWN, f"Revision {serving[-1].number} of {name} still has ready pods, so a rollback to it should work."
        )
    if not earlier:
        return Rating(0.0, f"No earlier revision of {name} is stored.")
    return Rating(
        PLAUSIBLE, f"The defect will remain until {name} is changed. Revision {earlier[-1].number} predates it."
    )


def can_be_applied(defect: Defect, target: RunningWorkload, case: Case) -> Rating:
    """Score whether the fix would take effect and stay in place. This is the resolution agent's question."""
    workload = target.workload
    if choose_action_for_defect(defect) == "scale_out":
        autoscalers = (each for each in target.state.of(Autoscaler) if defect.object == f"{each.kind} {each.path}")
        if owner := next((each.owner for each in autoscalers), None):
            return Rating(
                0.0, f"{defect.object} is controlled by {owner.kind} {owner.name}, which would revert the change."
            )
        return Rating(SHOWN, f"Scaling out raises the limits of {defect.object}, which is at its maximum.")
    if owner := workload.owner:
        return Rating(0.0, f"{target.name} is controlled by {owner.kind} {owner.name}, which would revert the change.")
    if workload.spec.paused or workload.spec.update_strategy.type == "OnDelete":
        return Rating(0.0, f"{target.name} is paused or uses the OnDelete strategy, so no pod would be replaced.")
    if defect.rollout:
        return Rating(SHOWN, f"Rollout {defect.rollout} of {target.name} introduced the defect, and it can be undone.")
    return Rating(SHOWN, f"The memory limit of {target.name} can be raised, and lowered again if that does not help.")


def score_workload_impact(defect: Defect, target: RunningWorkload, case: Case) -> Rating:
    """Score whether the defect puts requests at risk or affects an alerting service.

    This is the communication agent's question.
    """
    name = defect.service
    callers = build_call_graph(case.observations).dependents(name)
    if not {name, *defect.affected, *callers} & set(case.incident.services):
        return Rating(DOUBTFUL, f"None of the alerting services depends on {name}.")
    wanted = target.workload.counts[0]
    if len(target.ready) < wanted:
        readiness = f"{target.name} has {len(target.ready)} of {wanted} replicas ready"
        if callers or _has_kubernetes_service(target):
            return Rating(SHOWN, f"{readiness} to serve requests.")
        return Rating(PLAUSIBLE, f"{readiness} for background work.")
    if target.is_complete:
        return Rating(PLAUSIBLE, f"All replicas of {name} have the defect, so every request to it is at risk.")
    return Rating(
        PLAUSIBLE, f"The old pods of {name} are still running, so undoing its failed rollout would not affect users."
    )


def _has_kubernetes_service(target: RunningWorkload) -> bool:
    """Return whether a Kubernetes Service sends requests to the workload's pods."""
    labels = target.workload.template.metadata.labels.items()
    services = (each for each in target.state.of(KubernetesService) if each.namespace == target.workload.namespace)
    return any(each.spec.selector and each.spec.selector.items() <= labels for each in services)


def _room_for_replicas(target: RunningWorkload, name: str) -> Rating:
    """Score whether the cluster could schedule more pods of a workload."""
    if unscheduled := [pod for pod in target.pods if not pod.spec.node_name]:
        pods = format_count(len(unscheduled), "unscheduled pod")
        return Rating(DOUBTFUL, f"New replicas would not start, because {name} already has {pods}.")
    return Rating(SHOWN, f"Every pod of {name} is scheduled, so additional replicas should start and share the load.")


def _room_for_memory(target: RunningWorkload, name: str) -> Rating:
    """Score whether the LimitRanges and the largest node allow a higher memory limit."""
    state = target.state
    template = target.workload.template
    killed = [each for each in template.spec.every if each.name in target.killed] or [template.main]
    wanted = MORE_MEMORY * max(parse_kubernetes_quantity(each.resources.limits.get("memory", "")) for each in killed)
    new_limit = format_kubernetes_quantity("memory", wanted)
    for ranges in (each for each in state.of(LimitRange) if each.namespace == target.workload.namespace):
        if any(0 < parse_kubernetes_quantity(each.max.get("memory", "")) < wanted for each in ranges.spec.limits):
            return Rating(
                0.0, f"LimitRange {ranges.name} would reject pods of {name} with a memory limit of {new_limit}."
            )
    largest_node = max(
        (parse_kubernetes_quantity(each.status.allocatable.get("memory", "")) for each in state.of(Node)), default=0
    )
    if 0 < largest_node < wanted:
        return Rating(DOUBTFUL, f"No node has the {new_limit} of memory that {name} would be allowed to use.")
    return Rating(
        PLAUSIBLE, f"{name} will keep being OOM-killed at its current limit. The cluster allows a limit of {new_limit}."
    )
