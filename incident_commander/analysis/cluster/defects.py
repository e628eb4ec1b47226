"""Runs the Kubernetes checks and merges their findings into one defect for each cause."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from ...domain.base import ServiceName
from ...domain.cluster import ClusterState
from ...domain.findings import Defect
from ...domain.telemetry import LogRecord
from ..call_graph import reached_from
from ..defects.finding import CERTAIN, LATENT, POSSIBLE, PROBABLE, Finding
from .checks import CHECKS
from .checks.control_plane import is_component
from .checks.operators import with_reports
from .contrast import difference
from .failing_pods import FailingPods
from .operators import Key, Operators
from .rollouts import introduced_by, with_rollback
from .safety import made_safe
from .view import Cluster

_CONNECTED = timedelta(hours=1)
"""Two problems are treated as unrelated if their start times differ by more than this."""
_TOGETHER = timedelta(minutes=15)
"""Workloads share one defect if they stop reaching the same address within this time of each other."""
_LASTING, _LASTING_IF_POSSIBLE = timedelta(minutes=10), timedelta(minutes=30)
"""How long a defect must have lasted to be a risk. Rollouts and new nodes cause brief failures that need no fix."""
MOST_AFFECTED = 50
"""The maximum number of affected services that a defect lists."""


@dataclass(frozen=True, slots=True)
class Cause:
    """A defect together with its underlying finding and all affected services.

    Attributes:
        explains_alert: Whether an alerting service or one of its dependencies is affected. It is None if the
            dependencies of the alerting services are unknown.
        is_elsewhere: Whether the defect is unrelated to the alerting services and is also in a different namespace.
    """

    defect: Defect
    finding: Finding
    affected: frozenset[ServiceName]
    explains_alert: bool | None = None
    is_elsewhere: bool = False

    @property
    def is_covered(self) -> bool:
        """Whether the workload still has its desired number of ready pods, and only additional pods are failing."""
        app, failing_pods = self.finding.app, self.finding.explains
        is_about_new_pods = self.defect.check == "refused_pods" or (
            failing_pods and not any(t.pod.ready for t in failing_pods)
        )
        return bool(app and is_about_new_pods and len(self.affected) == 1 and app.ready_pods >= app.desired_pods > 0)


def defects_in(state: ClusterState, logs: Sequence[LogRecord] = (), *, latent: bool = False) -> tuple[Defect, ...]:
    """Return the current defects in a cluster, with the most certain and widespread first.

    Args:
        logs: The logs of the cluster's containers, which are used to explain crashes.
        latent: If true, return only the defects that have no known impact.
    """
    causes = causes_in(Cluster(state, logs))
    return tuple(each.defect for each in causes if (each.finding.certainty <= LATENT) == latent)


def lasting(causes: Iterable[Cause], now: datetime) -> tuple[Defect, ...]:
    """Return the defects that deserve attention without an alert, because they have an impact and have lasted.

    A state that may be intended counts only if its start is known. Side notes never count.
    """
    return tuple(
        each.defect
        for each in causes
        if each.finding.certainty >= (POSSIBLE if each.finding.is_dated else PROBABLE)
        and now - each.defect.since >= (_LASTING if each.finding.certainty >= PROBABLE else _LASTING_IF_POSSIBLE)
    )


def causes_in(cluster: Cluster) -> list[Cause]:
    """Return all defects in a cluster.

    Workloads that fail for the same reason share one cause. A workload that fails because of a dependency shares that
    dependency's cause.
    """
    groups: dict[object, list[tuple[str, Finding]]] = {}
    for check, finding in _with_shared_addresses([*_findings(cluster)]):
        alone = (check, finding.app or finding.name, finding.fault if finding.explains else finding.what)
        groups.setdefault(finding.shared or alone, []).append((check, finding))
    near = cluster.alerting.union(*(reached_from(each, cluster.dependencies) for each in cluster.alerting))
    causes = [_cause(group, near, cluster) for group in groups.values()]
    namespaces = {app.namespace for app in cluster.apps if app.service in near}
    causes = [_related(each, near, namespaces, cluster) for each in _without_effects(causes, cluster)]
    if any(each.explains_alert and _is_origin(each) for each in causes):
        # The alerts need no other cause, so no unknown dependency is assumed.
        causes = [replace(each, explains_alert=bool(each.explains_alert)) for each in causes]
    return sorted(causes, key=lambda each: (-each.finding.certainty, -len(each.affected), each.defect.object))


def _findings(cluster: Cluster) -> Iterator[tuple[str, Finding]]:
    """Yield the findings of all checks, skipping those about pods that an earlier check has already explained."""
    explained: set[FailingPods] = set()
    operators, quoted = cluster.index(Operators), set[Key]()
    for check, finding in ((each, found) for each in CHECKS for found in each(cluster)):
        is_explained = finding.explains and explained.issuperset(finding.explains)
        if is_explained or (finding.quotes and quoted.issuperset(finding.quotes)):
            continue
        is_of_operator, finding = bool(finding.quotes), made_safe(with_reports(finding, operators), cluster)
        quoted.update(() if is_of_operator or finding.certainty <= LATENT else finding.quotes)
        explained.update(finding.explains)
        yield check.__name__, _with_control_plane(finding)


def _with_control_plane(finding: Finding) -> Finding:
    """Make a finding concern the whole cluster if it is about a component of Kubernetes that has no ready pod."""
    app = finding.app
    if not app or not is_component(app) or app.ready_pods:
        return finding
    what = f"The cluster's DNS is down: {finding.what}" if "dns" in app.name else finding.what
    return replace(
        finding, fault="control_plane_failure", what=what, is_global=True, is_symptom=False, certainty=CERTAIN
    )


def _with_shared_addresses(findings: list[tuple[str, Finding]]) -> Iterator[tuple[str, Finding]]:
    """Give workloads one shared cause if they stopped reaching the same address at about the same time."""
    alike: dict[str, list[Finding]] = {}
    for _, finding in findings:
        alike.setdefault(finding.unreachable, []).append(finding)
    for check, finding in findings:
        others = alike[finding.unreachable] if finding.unreachable else ()
        if any(each.app is not finding.app and abs(each.since - finding.since) < _TOGETHER for each in others):
            finding = replace(finding, fault="dependency_failure", shared=f"address {finding.unreachable}", aspect=None)
        yield check, finding


def _cause(group: list[tuple[str, Finding]], near: frozenset[ServiceName], cluster: Cluster) -> Cause:
    """Merge findings that have the same cause into one `Cause`.

    A finding about a node is preferred as the main finding. The next choice is a finding about an alerting service or
    one of its dependencies.
    """
    check, finding = min(
        group,
        key=lambda each: (each[1].app is not None, each[1].service not in near, -each[1].certainty, each[1].since),
    )
    affected = frozenset(name for _, each in group for name in _affected(each))
    finding = replace(finding, certainty=max(each.certainty for _, each in group))
    apps = [*dict.fromkeys(failing.app for _, each in group for failing in each.explains)]
    if finding.is_symptom and apps and (differs := difference(apps, cluster)):
        finding = replace(finding, what=f"{finding.what} {differs}")
    about = finding.about or (finding.app.owner if finding.app else None)
    defect = Defect(
        service=finding.service,
        fault=finding.fault,
        check=check,
        cluster=cluster.state.name,
        object=f"{about.kind} {about.path}" if about else finding.name,
        what=finding.what,
        fix=finding.fix,
        command=finding.command,
        since=finding.since,
        affected=_listed(affected),
    )
    if finding.app and finding.certainty > LATENT and (rollout := introduced_by(finding, cluster)):
        undone = with_rollback(finding, finding.app, rollout)
        defect = defect.updated({name: getattr(undone, name) for name in ("rollout", "fault", "fix", "command")})
    return Cause(defect, replace(finding, aspect=None), affected)  # a lambda could not be pickled


def _without_effects(causes: list[Cause], cluster: Cluster) -> list[Cause]:
    """Merge each finding that is only a symptom into the defect that explains it.

    That defect may be in the same service or in a dependency, or it may affect the whole cluster.
    """
    harmful = [each for each in causes if each.finding.certainty > LATENT]
    at: dict[ServiceName, list[Cause]] = {}
    for each in harmful:
        for service in {each.defect.service, *(failing.app.service for failing in each.finding.explains)}:
            at.setdefault(service, []).append(each)
    everywhere = [each for each in harmful if each.finding.is_global]
    victims: dict[Finding, set[ServiceName]] = {each.finding: set() for each in causes}
    for waiting in (each for each in causes if each.finding.waits_for):
        if other := next((each for each in harmful if each.finding.app is waiting.finding.waits_for), None):
            victims[other.finding] |= waiting.affected | victims.pop(waiting.finding)
    for symptom in (each for each in causes if each.finding.is_symptom and each.finding in victims):
        service = symptom.defect.service
        below = reached_from(service, cluster.dependencies)
        reasons = (other for name in (service, *reversed(below)) for other in at.get(name, ()))
        for other in (*everywhere, *reasons):
            if other.finding in victims and _explains(other, symptom):
                victims[other.finding] |= symptom.affected | victims.pop(symptom.finding)
                break
    return [_with(each, victims[each.finding]) for each in causes if each.finding in victims]


def _explains(other: Cause, symptom: Cause) -> bool:
    if other.defect.service == symptom.defect.service:
        return not other.finding.is_symptom
    is_down = other.finding.app is None or not other.finding.explains or not other.finding.app.ready_pods
    is_timely = not other.finding.is_dated or abs(other.finding.since - symptom.finding.since) < _CONNECTED
    is_weaker = other.finding.is_symptom and other.finding.certainty < symptom.finding.certainty
    return is_down and is_timely and not is_weaker and not symptom.defect.rollout


def _related(cause: Cause, near: frozenset[ServiceName], namespaces: set[str], cluster: Cluster) -> Cause:
    """Return a copy of the cause, annotated with its relationship to the alerting services.

    `near` contains the alerting services and all their dependencies.
    """
    finding = cause.finding
    if finding.is_global or finding.service in near or not near.isdisjoint(cause.affected):
        return replace(cause, explains_alert=True)
    is_elsewhere = bool(namespaces and finding.app and finding.app.namespace not in namespaces)
    is_known = is_elsewhere or near != cluster.alerting
    return replace(cause, explains_alert=False if is_known else None, is_elsewhere=is_elsewhere)


def _is_origin(cause: Cause) -> bool:
    """Return whether a defect makes pods fail and cannot be the result of another defect."""
    finding = cause.finding
    return (
        bool(finding.explains) and finding.certainty >= CERTAIN and bool(cause.defect.rollout or not finding.is_symptom)
    )


def _with(cause: Cause, victims: set[ServiceName]) -> Cause:
    affected = cause.affected | victims
    return Cause(cause.defect.updated({"affected": _listed(affected)}), cause.finding, affected)


def _affected(finding: Finding) -> Iterable[ServiceName]:
    own = (finding.app.service,) if finding.app else ()
    return (*own, *finding.victims, *(failing.app.service for failing in finding.explains))


def _listed(services: Iterable[ServiceName]) -> tuple[ServiceName, ...]:
    return tuple(sorted(services)[:MOST_AFFECTED])
