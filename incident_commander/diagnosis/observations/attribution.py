"""Decides which component each observation is about, where its own telemetry leaves that open."""

import re
from collections.abc import Sequence, Set
from dataclasses import dataclass, replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations

from ..meaning.observation_kinds import CALLER_MAY_CAUSE, CONNECTING, SIDE_EFFECTS, STOPPED, load_observation_kinds
from .change_links import list_changes_off_hosts
from .components import Components
from .observation import DOUBTFUL_FACTOR, MIN_SIGNIFICANT_STRENGTH, Observation, ObservationIndex
from .strongest import build_strength_sort_key

MAX_SECONDS_AFTER_CHANGE = 45.0
"""An error that begins this soon after a change is put down to it. A longer time admits more coincidences."""
MAX_SECONDS_BEFORE_CHANGE = 22.5
"""An error may seem to begin this long before its change, because a restart is noticed only at the next scrape."""
INFERRED_FACTOR = 0.9
"""Scales the size if the dependency was inferred, so that an error that names the dependency ranks higher."""

_JOB_WORDS = re.compile(r"job|task|messages|celery|consumer")


@dataclass(frozen=True, slots=True)
class _Context:
    """What is known besides the observation that is being attributed. `changes` holds (component, time) pairs."""

    observations: ObservationIndex
    components: Components
    changes: Sequence[tuple[str, float]]

    def was_just_changed(self, component: ServiceName, when: float) -> bool:
        delays = (when - changed_at for name, changed_at in self.changes if name == component)
        return any(-MAX_SECONDS_BEFORE_CHANGE <= delay <= MAX_SECONDS_AFTER_CHANGE for delay in delays)

    def showing_faults(self, kinds: Set[str] | None = None) -> set[ServiceName]:
        """Return the components that clearly show a fault of one of the given kinds, or of any kind."""
        faults = [each for each in self.observations.all if _is_clear_fault(each)]
        return {each.about for each in faults if kinds is None or each.kind in kinds}


def attribute_observations(
    observations: Sequence[Observation], telemetry: Observations, components: Components
) -> list[Observation]:
    """Return the observations, each with the component that it is most likely about."""
    context = _Context(ObservationIndex(observations), components, _changes(observations, telemetry))
    attributed = ObservationIndex(_to_component(each, context) for each in observations)
    merged = [_to_clearest_twin(each, attributed, components) for each in attributed.all]
    return [_restate_for_client(each, components) for each in merged]


def _changes(observations: Sequence[Observation], telemetry: Observations) -> list[tuple[str, float]]:
    """Return the observed and the reported changes. A commit alone changes nothing that runs.

    If a probe watches a service, it shows whether a restart has loaded a change, and that change needs a link.
    """
    watched = {service for host in telemetry.hosts if host.report for _, service in host.services}
    restarts = (restart for restart in observations if restart.kind == "changed" and restart.about not in watched)
    changes: list[tuple[str, float]] = [(restart.about, restart.since) for restart in restarts]
    for change in list_changes_off_hosts(telemetry):
        if change.service and change.kind != "commit":
            changes.append((change.service, change.at.timestamp()))
    return changes


def _to_component(observation: Observation, context: _Context) -> Observation:
    if observation.about in context.components.machines and observation.signal == "metrics":
        return _to_hosted_service(observation, context)
    if _is_about_queued_work(observation, context.components):
        return _to_consumer(observation, context)
    if observation.is_placed:
        return _to_changed_caller(observation, context)
    if observation.kind in CONNECTING:
        return _to_unreachable_dependency(observation, context)
    return _to_failing_dependency(observation, context)


def _to_hosted_service(observation: Observation, context: _Context) -> Observation:
    """Move a machine's observation to the one service on it that shows the same, or that the series names.

    For example, a full file system at /var/lib/mysql is about MySQL.
    """
    components = context.components
    hosted = [name for name in context.observations.subjects if observation.about in components.machines_of(name)]
    showing_same = {each.about for each in context.observations.of_kind(observation.kind)}
    metric = observation.series.metric if observation.series else ""
    owners = [name for name in hosted if name in showing_same or components.is_in(name, metric)]
    return replace(observation, about=owners[0]) if len(owners) == 1 else observation


def _is_about_queued_work(observation: Observation, components: Components) -> bool:
    if observation.kind == "backlog":
        kind = components.kind_of(observation.about)
        is_queue = kind == "queue" or (kind == "cache" and "queue" in observation.what)
        return is_queue or bool(_JOB_WORDS.search(observation.what))
    return observation.kind == "no_consumers"


def _to_consumer(observation: Observation, context: _Context) -> Observation:
    """Move a queue's observation to its worker. For example, RabbitMQ reports the backlog of a worker that hangs."""
    is_proxy = context.components.kind_of(observation.about) == "edge"
    consumers = frozenset() if is_proxy else context.components.consumers(observation.about)
    suspects = (consumers & context.observations.subjects) or consumers
    if len(suspects) == 1:
        return replace(observation, about=min(suspects))
    if observation.kind == "no_consumers":
        return replace(observation, size=DOUBTFUL_FACTOR * observation.size)
    return observation


def _to_changed_caller(observation: Observation, context: _Context) -> Observation:
    """Blame a caller that was just changed, if it alone fails to use a dependency that shows no other fault.

    For example, an application is restarted with the wrong port for its database, and its connections are refused.
    """
    if observation.kind not in CALLER_MAY_CAUSE:
        return observation
    dependency = observation.about
    reporters = {each.source for each in context.observations.about(dependency) if each.kind == observation.kind}
    callers = reporters - {dependency}
    other_faults = context.observations.kinds_self_reported(dependency) - SIDE_EFFECTS - {observation.kind}
    if len(callers) != 1 or other_faults:
        return observation
    caller = callers.pop()
    if not context.was_just_changed(caller, observation.since):
        return observation
    kind = "misconfigured" if observation.kind in CONNECTING else observation.kind
    return replace(observation, kind=kind, about=caller)


def _to_unreachable_dependency(observation: Observation, context: _Context) -> Observation:
    """Find the dependency for a failed connection that names none, such as a bare "connection refused".

    Only a dependency that has stopped is certain. One that shows any fault, or the only one, is a guess. A dependency
    that is merely assumed is not blamed for lack of another.
    """
    known = _known_dependencies(observation.source, context.components)
    possible = known | context.components.may_call(observation.source)
    stopped = context.showing_faults(STOPPED) & possible
    suspects = stopped or context.showing_faults() & known
    if not suspects and possible == known:
        suspects = known if known <= context.components.observed_callees(observation.source) else set()
    if len(suspects) == 1:
        return _attribute_to_dependency(observation, min(suspects), is_certain=bool(stopped))
    return replace(observation, kind="cut_off")


def _to_failing_dependency(observation: Observation, context: _Context) -> Observation:
    """Find the dependency for any other error that names none, such as "too many connections".

    It is the one that shows the same error, or else the one that shows any fault.
    """
    source = observation.source
    if context.was_just_changed(source, observation.since):
        return replace(observation, is_placed=True)

    known = _known_dependencies(source, context.components)
    same_kind = context.observations.of_kind(observation.kind)
    is_repeated_by_caller = any(source in context.components.callees(each.source) for each in same_kind)
    # Of two services that may call each other and both fail to name a dependency, neither explains the other.
    unsure = {other.source for other in same_kind if not other.is_placed}
    peers = {name for name in unsure if source in context.components.may_call(name)}
    suspects = context.showing_faults({observation.kind}) & (known | (context.components.may_call(source) - peers))
    # A dependency's other faults explain neither a missing permission nor an error that the source gives its callers.
    if not suspects and observation.kind != "forbidden" and not is_repeated_by_caller:
        suspects = context.showing_faults() & known
    if len(suspects) == 1:
        return _attribute_to_dependency(observation, min(suspects), is_certain=observation.kind != "failing")

    has_dependencies = bool(known or context.components.may_call(source))
    return replace(observation, is_placed=is_repeated_by_caller or not has_dependencies)


def _known_dependencies(service: ServiceName, components: Components) -> set[ServiceName]:
    """Return what a service calls, except name servers, whose failures have errors of their own."""
    return {name for name in components.callees(service) if components.kind_of(name) != "dns"}


def _is_clear_fault(observation: Observation) -> bool:
    return observation.kind not in SIDE_EFFECTS and observation.strength >= MIN_SIGNIFICANT_STRENGTH


def _attribute_to_dependency(observation: Observation, dependency: ServiceName, *, is_certain: bool) -> Observation:
    return replace(observation, about=dependency, size=INFERRED_FACTOR * observation.size, is_placed=is_certain)


def _to_clearest_twin(observation: Observation, observations: ObservationIndex, components: Components) -> Observation:
    """Attribute what several servers of one program show alike to the server that shows it most clearly.

    For example, a client's error may be matched with a replica, although the primary logs the same error itself.
    """
    same_kind = observations.of_kind(observation.kind)
    at_twins = [each for each in same_kind if components.are_twins(each.about, observation.about)]
    if not at_twins:
        return observation
    first_hand = [each for each in at_twins if each.source == each.about]
    return replace(observation, about=min(first_hand or at_twins, key=build_strength_sort_key).about)


def _restate_for_client(observation: Observation, components: Components) -> Observation:
    """Restate an error that an application passes on from an unknown dependency as a fault of the application.

    For example, "read-only transaction" does not mean that the application is read-only, but that it writes to a
    replica.
    """
    is_left_with_client = observation.about == observation.source and not components.is_store(observation.source)
    if observation.kind not in CALLER_MAY_CAUSE or not is_left_with_client:
        return observation
    # A missing permission is the caller's fault, whereas a read-only database that is found later is at fault itself.
    is_placed = observation.is_placed or observation.kind == "forbidden"
    text = observation.what.lower()
    for name, kind in load_observation_kinds().items():
        if any(pattern.search(text) for pattern in kind.unplaced):
            return replace(observation, kind=name, is_placed=is_placed)
    return observation
