"""Runs the Kubernetes checks and merges their results into one defect for each cause."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.kubernetes.failing_pods import FailingPods
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.call_graph import find_reachable_services
from incident_commander.diagnosis.defects.checking import run_checks
from incident_commander.diagnosis.defects.detected import CERTAIN, DetectedDefect

from .checks import CHECKS
from .checks.control_plane import is_component
from .checks.operators import add_operator_reports
from .contrast import describe_pod_difference
from .effects import merge_effects_into_causes
from .operators import Operators
from .rollouts import add_rollback_fix, find_bad_rollout
from .safety import replace_unsafe_fix
from .used_objects import PASSIVE_KINDS, Key, get_object_key
from .view import InspectedCluster

_MAX_GAP_FOR_SHARED_ADDRESS = timedelta(minutes=15)
"""Workloads share one defect if they stop reaching the same address within this time of each other."""


def find_cluster_defects(
    state: ClusterState, logs: Sequence[LogRecord] = (), *, latent: bool = False
) -> tuple[Defect, ...]:
    """Return the current defects in a cluster, with the most certain and widespread first.

    Args:
        logs: The logs of the cluster's containers, which are used to explain crashes.
        latent: If true, return only the defects that have no known impact.
    """
    return tuple(
        defect.stored for defect in find_cluster_causes(InspectedCluster(state, logs)) if defect.is_latent == latent
    )


def find_cluster_causes(cluster: InspectedCluster) -> list[DetectedDefect]:
    """Return one defect for each cause in a cluster, with the most certain and widespread first.

    Workloads that fail for the same reason share one defect. A workload that fails because of a dependency shares that
    dependency's defect.
    """
    near_alerts = cluster.alerting.union(
        *(find_reachable_services(each, cluster.dependencies) for each in cluster.alerting)
    )
    defects = _with_shared_addresses(list(_detect(cluster)))
    defects = [_merge_defects(group, near_alerts, cluster) for group in _grouped_by_cause(defects)]
    defects = merge_effects_into_causes(defects, cluster)
    defects = _linked_to_alerts(defects, near_alerts, cluster)
    return sorted(defects, key=lambda defect: (-defect.certainty, -len(defect.affected), defect.subject))


def _detect(cluster: InspectedCluster) -> Iterator[DetectedDefect]:
    """Yield the defects of all checks, except those whose pods or reports an earlier defect already covers."""
    operators = cluster.index(Operators)
    explained: set[FailingPods] = set()
    quoted: set[Key] = set()
    for defect in run_checks(CHECKS, cluster):
        is_operator_failure = bool(defect.quotes)
        is_explained = defect.explains and explained.issuperset(defect.explains)
        if is_explained or (is_operator_failure and quoted.issuperset(defect.quotes)):
            continue
        defect = replace_unsafe_fix(add_operator_reports(defect, operators), cluster)
        if not is_operator_failure and not defect.is_latent:
            quoted.update(defect.quotes)
        if not is_operator_failure and defect.about and defect.about.kind in PASSIVE_KINDS:
            quoted.add(get_object_key(defect.about))
        explained.update(defect.explains)
        yield _with_control_plane(defect)


def _with_control_plane(defect: DetectedDefect) -> DetectedDefect:
    """Make a defect concern the whole cluster if it is about a component of Kubernetes that has no ready pod."""
    app = defect.app
    if not app or not is_component(app) or app.ready_pods:
        return defect
    if "dns" in app.name:
        defect = replace(defect, title="the cluster's DNS is down", what=f"The cluster's DNS is down: {defect.what}")
    return replace(defect, fault="control_plane_failure", is_global=True, is_symptom=False, certainty=CERTAIN)


def _with_shared_addresses(defects: list[DetectedDefect]) -> list[DetectedDefect]:
    """Give workloads one shared cause if they stopped reaching the same address at about the same time."""
    by_address = group_by((defect for defect in defects if defect.unreachable), lambda defect: defect.unreachable)
    return [_with_shared_address(defect, by_address.get(defect.unreachable, [])) for defect in defects]


def _with_shared_address(defect: DetectedDefect, with_same_address: list[DetectedDefect]) -> DetectedDefect:
    for other in with_same_address:
        if other.app is not defect.app and abs(other.since - defect.since) < _MAX_GAP_FOR_SHARED_ADDRESS:
            return replace(defect, fault="dependency_failure", shared=f"address {defect.unreachable}", aspect=None)
    return defect


def _grouped_by_cause(defects: list[DetectedDefect]) -> list[list[DetectedDefect]]:
    groups: dict[Hashable, list[DetectedDefect]] = {}
    for defect in defects:
        unshared = (defect.check, defect.app or defect.name, defect.fault if defect.explains else defect.what)
        groups.setdefault(defect.shared or unshared, []).append(defect)
    return list(groups.values())


def _merge_defects(
    group: list[DetectedDefect], near_alerts: frozenset[ServiceName], cluster: InspectedCluster
) -> DetectedDefect:
    """Merge defects that have the same cause into one, whose fix is a rollback if a rollout introduced it.

    A defect of a node is preferred as the main one. The next choice is a defect of an alerting service or one of its
    dependencies.
    """
    main = min(
        group, key=lambda each: (each.app is not None, each.service not in near_alerts, -each.certainty, each.since)
    )
    defect = replace(
        main,
        certainty=max(each.certainty for each in group),
        affected=frozenset(service for each in group for service in _directly_affected(each)),
        cluster=cluster.state.name,
    )
    apps = list(dict.fromkeys(failing.app for each in group for failing in each.explains))
    if defect.is_symptom and apps and (contrast := describe_pod_difference(apps, cluster)):
        defect = replace(defect, what=f"{defect.what} {contrast}")
    if defect.app and not defect.is_latent and (rollout := find_bad_rollout(defect, cluster)):
        defect = add_rollback_fix(defect, defect.app, rollout)
    return replace(defect, aspect=None)  # a lambda could not be pickled


def _directly_affected(defect: DetectedDefect) -> Iterator[ServiceName]:
    if defect.app:
        yield defect.app.service
    yield from defect.victims
    yield from (failing.app.service for failing in defect.explains)


def _linked_to_alerts(
    defects: list[DetectedDefect], near_alerts: frozenset[ServiceName], cluster: InspectedCluster
) -> list[DetectedDefect]:
    """Record whether each defect explains the alerts. `near_alerts` has the alerting services and all they need."""
    namespaces = {app.namespace for app in cluster.apps if app.service in near_alerts}
    linked = [_link_to_alerts(defect, near_alerts, namespaces, cluster) for defect in defects]
    if any(defect.explains_alert and _is_origin(defect) for defect in linked):
        # The alerts need no other cause, so no unknown dependency is assumed.
        return [replace(defect, explains_alert=bool(defect.explains_alert)) for defect in linked]
    return linked


def _link_to_alerts(
    defect: DetectedDefect, near_alerts: frozenset[ServiceName], namespaces: set[str], cluster: InspectedCluster
) -> DetectedDefect:
    if defect.is_global or defect.service in near_alerts or not near_alerts.isdisjoint(defect.affected):
        return replace(defect, explains_alert=True)
    if namespaces and defect.app and defect.app.namespace not in namespaces:
        return replace(defect, explains_alert=False, is_elsewhere=True)
    are_dependencies_known = near_alerts != cluster.alerting
    return replace(defect, explains_alert=False if are_dependencies_known else None)


def _is_origin(defect: DetectedDefect) -> bool:
    """Return whether a defect makes pods fail and cannot be the result of another defect."""
    may_be_effect = defect.is_symptom and not defect.rollout
    return bool(defect.explains) and defect.certainty >= CERTAIN and not may_be_effect
