"""Finds the pods that are currently failing, and when they began to fail.

Events of healthy pods are never used as evidence.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from ..utilities.grouping import group_by
from . import Container, ContainerStatus, KubernetesEvent, Object, Pod
from .apps import App

SETTLED = timedelta(minutes=10)
"""The uptime after which a container counts as recovered. The kubelet resets its crash back-off after the same time."""
_MAX_BACK_OFF = timedelta(minutes=5)
"""The kubelet's maximum delay before it restarts a crashed container."""
_RESTARTS_UNTIL_MAX_BACK_OFF = 6
"""The delay starts at 10 seconds and doubles with each restart, so it reaches its maximum with the sixth."""
_RECOVERY_UPTIME_FACTOR = 2
"""A container has left its crash loop once it has run this many times as long as before its last crash."""
_RESTART_ALLOWANCE = timedelta(seconds=30)
"""The time added for the restart itself, so that a container that crashed at once does not recover at once."""


@dataclass(frozen=True, eq=False)
class FailingPods:
    """A group of a workload's pods that fail in the same way. Instances are compared by identity.

    Attributes:
        pod: The oldest pod, which represents the group.
        warnings: That pod's warning events, latest first.
    """

    app: App
    pod: Pod
    count: int
    since: datetime
    warnings: tuple[KubernetesEvent, ...]

    def warning(self, *reasons: str) -> str:
        """Return the message of the latest warning with one of these reasons, or an empty string."""
        return next((event.message for event in self.warnings if event.reason in reasons), "")

    @property
    def containers(self) -> list[tuple[Container, ContainerStatus]]:
        """The containers of the pod that have a status, with init containers first."""
        named = {container.name: container for container in self.pod.spec.every}
        return [(named[status.name], status) for status in self.pod.statuses if status.name in named]

    @property
    def failing_containers(self) -> list[Container]:
        """The containers of the pod that are not ready or have exited."""
        return [container for container, status in self.containers if not status.ready or status.ended]

    def subject(self, container: Container) -> str:
        """Return the subject of a sentence about a container, such as `The container of checkout`."""
        if container in self.pod.spec.init_containers:
            return f"The init container {container.name} of {self.app.name}"
        if len(self.pod.spec.containers) == 1 or container.name == self.app.name:
            return f"The container of {self.app.name}"
        return f"The container {container.name} of {self.app.name}"

    @property
    def is_creating(self) -> bool:
        """Whether the pod is assigned to a node but none of its containers has been created."""
        waiting = (status.state.waiting for status in self.pod.statuses)
        starting = all(each and each.reason in ("ContainerCreating", "PodInitializing") for each in waiting)
        return bool(self.pod.spec.node_name) and starting


def group_failing_pods(
    app: App, now: datetime, events: Callable[[Object], Sequence[KubernetesEvent]]
) -> Iterator[FailingPods]:
    """Yield the pods of a workload that are not ready or have just restarted, grouped by their state."""
    groups = group_by((pod for pod in app.pods if pod.is_active and _is_failing(pod, now)), _group_key)
    for pods in groups.values():
        oldest = min(pods, key=lambda each: (each.created, each.name))
        warnings = tuple(event for event in events(oldest) if event.type == "Warning")
        yield FailingPods(app=app, pod=oldest, count=len(pods), since=_since(oldest, warnings, now), warnings=warnings)


def has_just_ended(status: ContainerStatus, now: datetime) -> bool:
    """Return whether a container exited unexpectedly and is either still down or was restarted only recently."""
    ended = status.ended
    if ended is None or (ended.exit_code == 0 and status.state.terminated is not None):
        return False
    return status.state.running is None or now - (ended.finished_at or now) < SETTLED


def is_down_or_crash_looping(status: ContainerStatus, now: datetime) -> bool:
    """Return whether a container is down or in a crash loop.

    A container is not in a crash loop if it has been running much longer than it ran before its last crash.
    """
    ended = status.ended
    if ended is None or not has_just_ended(status, now):
        return False
    if status.state.running is None:
        return True
    finished = ended.finished_at or now
    previous_uptime = finished - (ended.started_at or finished)
    has_outlived_previous_run = now - finished >= _RECOVERY_UPTIME_FACTOR * previous_uptime + _RESTART_ALLOWANCE
    return (status.restart_count > 1 or not status.ready) and not has_outlived_previous_run


def _is_failing(pod: Pod, now: datetime) -> bool:
    return not pod.ready or any(has_just_ended(status, now) for status in pod.statuses)


def _group_key(pod: Pod) -> Hashable:
    """Return a key that is equal for pods that fail in the same way."""
    states = ((status.state.waiting, status.ended) for status in pod.statuses)
    reasons = tuple((waiting and waiting.reason, ended and ended.reason) for waiting, ended in states)
    return pod.owner and pod.owner.uid, pod.spec.node_name, pod.spec.claims, reasons


def _since(pod: Pod, warnings: Sequence[KubernetesEvent], now: datetime) -> datetime:
    """Return when the problem began."""
    times = [_first_crash(status, warnings, now) for status in pod.statuses if has_just_ended(status, now)]
    if not pod.ready:
        unready = pod.status.condition("Ready", "False")
        times.append((unready and unready.last_transition_time) or pod.created)
    return max(pod.created, min(times))


def _first_crash(status: ContainerStatus, warnings: Sequence[KubernetesEvent], now: datetime) -> datetime:
    """Estimate when a container began to crash, because its status shows only the latest crash."""
    last_crash = (status.ended and status.ended.finished_at) or now
    back_offs = [event for event in warnings if event.reason == "BackOff"]
    if back_offs:
        return min(last_crash, *(max(event.first, event.last - event.count * _MAX_BACK_OFF) for event in back_offs))
    if not is_down_or_crash_looping(status, now):
        return last_crash
    slow_restarts = max(0, status.restart_count - _RESTARTS_UNTIL_MAX_BACK_OFF)
    return last_crash - slow_restarts * _MAX_BACK_OFF
