"""Tells a fix that has failed from one whose Kubernetes rollout needs more time than its checks have."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import CheckOutcome
from incident_commander.core.kubernetes import ClusterState

from ..agents.workloads import RunningWorkload, find_running_workload

MAX_ROLLOUT_PAUSE = timedelta(minutes=10)
"""An unfinished rollout has stalled if no new pod has become ready for this long, as by Kubernetes' own default."""
MIN_TIME_AFTER_ROLLOUT = timedelta(minutes=5)
"""How long a metric needs to show the effect of a finished rollout. Rates usually look back this far."""


def allow_for_slow_rollout(
    missed: CheckOutcome, targets: Sequence[ServiceName], clusters: Sequence[ClusterState], began_at: datetime
) -> CheckOutcome:
    """Return the outcome of a missed check, as one that proves nothing if a rollout of the fix needs more time."""
    for service in targets:
        target = find_running_workload(clusters, service)
        if target is None or (progressed_at := max(_list_ready_times(target, began_at), default=None)) is None:
            continue
        needed = MAX_ROLLOUT_PAUSE
        if target.is_complete:
            needed = max(MIN_TIME_AFTER_ROLLOUT, timedelta(seconds=missed.check.hold_seconds))
        if missed.judged_at - progressed_at < needed:
            reason = (
                f"The rollout of {target.name} needs more time than the checks have. It has "
                f"{target.workload.readiness}, and a new pod became ready at {progressed_at:%H:%M:%S} UTC."
            )
            return missed.updated({"seen": False, "reason": reason})
    return missed


def _list_ready_times(target: RunningWorkload, began_at: datetime) -> Iterator[datetime]:
    """Yield when each pod that was created since the fix became ready. One that has restarted shows no progress."""
    for pod in target.pods:
        is_new = pod.created >= began_at.replace(microsecond=0)  # Kubernetes records whole seconds.
        has_restarted = any(status.restart_count for status in pod.statuses)
        ready = pod.status.condition("Ready", "True")
        if is_new and not has_restarted and ready and ready.last_transition_time:
            yield ready.last_transition_time
