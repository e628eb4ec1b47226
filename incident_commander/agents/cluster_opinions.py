"""Holds the questions that four agents ask about the fix for a Kubernetes defect. Each has its own."""

from ..analysis.call_graph import call_graph
from ..domain.cluster import Autoscaler, LimitRange, Node, Service, quantity, quantity_text
from ..domain.findings import Defect
from ..domain.texts.wording import counted, listed
from .case import Case
from .cures import DOUBTFUL, MORE_MEMORY, OLD, PLAUSIBLE, SHOWN, cure_for
from .workloads import Running


def fails_now(defect: Defect, target: Running, case: Case) -> tuple[float, str]:
    """Score whether the workload is currently failing in the way that the fix assumes.

    This is the detection agent's question.
    """
    name = defect.service
    if name not in case.incident.services and case.incident.began_at - defect.since > OLD:
        return DOUBTFUL, f"The problem in {name} began more than a day before this incident."
    if cure_for(defect) == "scale_out":
        return SHOWN, f"The autoscaler of {name} needs more than the current {counted(len(target.pods), 'pod')}."
    if killed := target.killed:
        return SHOWN, f"The pods of {name} report that container {listed(sorted(killed))} was OOM-killed."
    earlier = target.earlier
    if any(each.made(pod) for pod in target.pods if not pod.ready for each in earlier):
        return DOUBTFUL, f"Pods of an earlier revision of {name} are not ready either."
    if not target.is_complete:
        return SHOWN, f"The rollout of {target.name} has not finished. It has {target.workload.readiness}."
    return PLAUSIBLE, f"The pods of {name} are ready, but the defect is still there: {defect.what}"


def would_recover(defect: Defect, target: Running, case: Case) -> tuple[float, str]:
    """Score whether the pods that the fix creates would run. This is the prediction agent's question."""
    name = defect.service
    if cure_for(defect) == "raise_memory":
        return _room_for_memory(target, name)
    if cure_for(defect) == "scale_out":
        if waiting := sum(not pod.spec.node_name for pod in target.pods):
            return (
                DOUBTFUL,
                f"New replicas would not start, because {name} already has {counted(waiting, 'unscheduled pod')}.",
            )
        return SHOWN, f"Every pod of {name} is scheduled, so additional replicas should start and share the load."
    earlier = target.earlier
    if serving := [each for each in earlier if any(map(each.made, target.ready))]:
        return SHOWN, f"Revision {serving[-1].number} of {name} still has ready pods, so a rollback to it should work."
    if not earlier:
        return 0.0, f"No earlier revision of {name} is stored."
    return PLAUSIBLE, f"The defect will remain until {name} is changed. Revision {earlier[-1].number} predates it."


def can_be_applied(defect: Defect, target: Running, case: Case) -> tuple[float, str]:
    """Score whether the fix would take effect and stay in place. This is the resolution agent's question."""
    workload = target.workload
    if cure_for(defect) == "scale_out":
        scalers = (each for each in target.state.of(Autoscaler) if defect.object == f"{each.kind} {each.path}")
        if owner := next((each.owner for each in scalers), None):
            return 0.0, f"{defect.object} is controlled by {owner.kind} {owner.name}, which would revert the change."
        return SHOWN, f"Scaling out raises the limits of {defect.object}, which is at its maximum."
    if owner := workload.owner:
        return 0.0, f"{target.name} is controlled by {owner.kind} {owner.name}, which would revert the change."
    if workload.spec.paused or workload.spec.update_strategy.type == "OnDelete":
        return 0.0, f"{target.name} is paused or uses the OnDelete strategy, so no pod would be replaced."
    if defect.rollout:
        return SHOWN, f"Rollout {defect.rollout} of {target.name} introduced the defect, and it can be undone."
    return SHOWN, f"The memory limit of {target.name} can be raised, and lowered again if that does not help."


def affects_customers(defect: Defect, target: Running, case: Case) -> tuple[float, str]:
    """Score whether the defect puts requests at risk or affects an alerting service.

    This is the communication agent's question.
    """
    name, workload = defect.service, target.workload
    callers = call_graph(case.observations).dependents(name)
    if not {name, *defect.affected, *callers} & set(case.incident.services):
        return DOUBTFUL, f"None of the alerting services depends on {name}."
    labels = workload.template.metadata.labels.items()
    services = (each for each in target.state.of(Service) if each.namespace == workload.namespace)
    is_served = bool(callers) or any(each.spec.selector and each.spec.selector.items() <= labels for each in services)
    wanted, ready = workload.counts[0], len(target.ready)
    if ready < wanted:
        work = "to serve requests" if is_served else "for background work"
        return SHOWN if is_served else PLAUSIBLE, f"{target.name} has {ready} of {wanted} replicas ready {work}."
    if target.is_complete:
        return PLAUSIBLE, f"All replicas of {name} have the defect, so every request to it is at risk."
    return PLAUSIBLE, f"The old pods of {name} are still running, so undoing its failed rollout would not affect users."


def _room_for_memory(target: Running, name: str) -> tuple[float, str]:
    """Score whether the LimitRanges and the largest node allow a higher memory limit."""
    state, template = target.state, target.workload.template
    killed = [each for each in template.spec.every if each.name in target.killed] or [template.main]
    wanted = MORE_MEMORY * max(quantity(each.resources.limits.get("memory", "")) for each in killed)
    more = quantity_text("memory", wanted)
    for ranges in (each for each in state.of(LimitRange) if each.namespace == target.workload.namespace):
        if any(0 < quantity(each.max.get("memory", "")) < wanted for each in ranges.spec.limits):
            return 0.0, f"LimitRange {ranges.name} would reject pods of {name} with a memory limit of {more}."
    if 0 < max((quantity(each.status.allocatable.get("memory", "")) for each in state.of(Node)), default=0) < wanted:
        return DOUBTFUL, f"No node has the {more} of memory that {name} would be allowed to use."
    return PLAUSIBLE, f"{name} will keep being OOM-killed at its current limit. The cluster allows a limit of {more}."
