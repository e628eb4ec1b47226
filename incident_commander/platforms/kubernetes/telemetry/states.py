"""Determines which pods and containers are failing, and when they started to fail."""

from datetime import datetime, timedelta

from incident_commander.core.kubernetes import ClusterState, ContainerStatus, KubernetesEvent, Pod
from incident_commander.core.telemetry import Window

_STARTING = ("ContainerCreating", "PodInitializing")
_SETTLED = timedelta(minutes=10)
"""The Kubernetes default for both the rollout progress deadline and the crash back-off reset period."""


def find_chronic_pods(state: ClusterState, window: Window) -> set[str]:
    """Return the pods that were in back-off both before and during the window, as `Pod namespace/name`.

    Most clusters have a few pods that crash all the time. Their logs show only the latest crash, which would look like
    the start of an incident.
    """
    backing_off = (event for event in state.of(KubernetesEvent) if event.reason == "BackOff")
    return {event.about for event in backing_off if event.first < window.start <= event.last}


def has_failed(status: ContainerStatus, window: Window) -> bool:
    """Return whether a container has terminated unsuccessfully since the window began."""
    ended = status.ended
    if ended is None or (ended.finished_at or window.start) < window.start:
        return False
    return ended.exit_code != 0 or status.state.terminated is None


def is_failing(pod: Pod, now: datetime) -> bool:
    """Return whether any container of a pod cannot start, keeps crashing, or runs without becoming ready."""
    for status in pod.statuses:
        waiting, ended = status.state.waiting, status.ended
        crashed = ended is not None and ended.exit_code != 0 and now - (ended.finished_at or now) < _SETTLED
        if (
            (waiting is not None and waiting.reason not in _STARTING)
            or (crashed and (status.restart_count > 2 or not status.ready))
            or (status.state.running is not None and not pod.ready and now - pod.created > _SETTLED)
        ):
            return True
    return False
