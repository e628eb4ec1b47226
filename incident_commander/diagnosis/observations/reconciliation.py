"""Corrects each observation in the light of the others.

A rule returns a corrected copy of an observation, None to drop it, or the observation itself if it has nothing to
correct. The first rule in `RULES` that corrects or drops an observation decides. All rules see the other observations
as they were before any correction.
"""

from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass, replace

from incident_commander.core.aws.cloudwatch_names import parse_cloudwatch_name
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations

from ..meaning.metric_kinds import infer_metric_meaning
from ..meaning.observation_kinds import (
    CALLER_MAY_CAUSE,
    CONNECTING,
    EXHAUSTED,
    HOST_CHANGES,
    SIDE_EFFECTS,
    STOPPED,
    get_observation_kind,
)
from .components import Components
from .liveness import describe_sign_of_life, find_running_components, find_single_instances
from .logs.error_reports import FULL_SIZE_LINES, MIN_SEVERE_WEIGHT
from .observation import MIN_SIGNIFICANT_STRENGTH, Observation, ObservationIndex, follows_change
from .period import IncidentPeriod
from .systemd_units import is_from_systemd

NO_IMPACT_FACTOR = 0.25
"""Scales the size of a full resource that affects nobody. It is still cited, but suggests no fault by itself."""
HARMLESS_POOL_FACTOR = 0.1
"""Scales the size of a full pool that demonstrably delays nobody, so that it no longer explains a caller's problem."""
MAX_SECONDS_FROM_EXIT = 45.0
"""A log line belongs to the exit of its process if it is this close, because only the next scrape notices the exit."""
MIN_EXIT_REASON_SIZE = 0.9
"""The size of the reason that a process gives as it exits. It cannot repeat the line, so one counts nearly in full."""
MIN_ERROR_SHARE = 0.05
"""An error is rare below this share of a service's most frequent one. A failed request may log several lines."""
BYSTANDER_FACTOR = 0.7
"""Scales the size of an error that probably affects few requests, so that even a plain exception ranks higher."""
MAX_SECONDS_TO_FOLLOW = 30.0
"""Errors follow from an earlier one if they begin this soon after it. A longer time admits more coincidences."""
MIN_CHANGE_STRENGTH = 0.6
"""The strength at which a change on a host is close enough to the symptoms to be blamed for errors about others."""
LOST_HOST_SIZE = 1.25
"""The size of a host's failure that two sources show. It then outranks the services that have stopped with it."""
INFERRED_HANG_FACTOR = 0.8
"""Scales the size of a hang that is inferred from timeouts, so that a hang that was measured ranks higher."""


@dataclass(frozen=True, slots=True)
class ReconciliationContext:
    """What a rule knows besides its observation.

    Attributes:
        running: The components that showed signs of life around the first alert.
        alive: The components that run now although something claims that they are down. They may still hang.
        alerting: The services that have an alert.
        affected: Those services, and everything that they depend on.
        with_metrics: The services that have any series.
        with_logs: The services whose logs were read.
        single: The services that are scraped at exactly one address.
        timed: The components whose latency is measured.
    """

    observations: ObservationIndex
    components: Components
    running: Set[ServiceName]
    alive: Set[ServiceName]
    alerting: Set[ServiceName]
    affected: Set[ServiceName]
    with_metrics: Set[ServiceName]
    with_logs: Set[ServiceName]
    single: Set[ServiceName]
    timed: Set[ServiceName]


Rule = Callable[[Observation, ReconciliationContext], Observation | None]


def reconcile_observations(
    observations: Sequence[Observation], telemetry: Observations, period: IncidentPeriod, components: Components
) -> list[Observation]:
    """Return the observations after their correction, without those that the others explain away."""
    index = ObservationIndex(observations)
    alerting = {alert.service for alert in telemetry.alerts if alert.service}
    context = ReconciliationContext(
        observations=index,
        components=components,
        running=find_running_components(index, telemetry, period),
        alive={
            claim.about
            for claim in (*index.of_kind("down"), *index.of_kind("refused"))
            if claim.is_ongoing and describe_sign_of_life(claim.about, telemetry, claim.since)
        },
        alerting=alerting,
        affected=alerting.union(*map(components.graph.dependencies, alerting)),
        with_metrics={series.service for series in (*telemetry.metrics, *telemetry.discovered)},
        with_logs={record.service for record in telemetry.logs},
        single=find_single_instances(telemetry),
        timed={
            each.service for each in telemetry.metrics if infer_metric_meaning(each.metric, each.unit).kind == "latency"
        },
    )
    corrected = [_apply_rules(each, context) for each in observations]
    return [each for each in corrected if each is not None]


def _apply_rules(observation: Observation, context: ReconciliationContext) -> Observation | None:
    for rule in RULES:
        corrected = rule(observation, context)
        if corrected is not observation:
            return corrected
    return observation


def _stopped_but_running(observation: Observation, context: ReconciliationContext) -> Observation:
    """A component that seems to have stopped but shows signs of life is only unmonitored, or cut off from its callers.

    For example, `up` falls to 0 because an exporter has crashed, while the database goes on logging.
    """
    is_seen_on_host = observation.signal == "host" or is_from_systemd(observation)
    if observation.kind not in STOPPED or is_seen_on_host:
        return observation
    name = observation.about
    if name not in context.running:
        is_disproved = observation.kind == "down" and observation.is_ongoing and name in context.alive
        return replace(observation, kind="unavailable") if is_disproved and not observation.still_runs else observation
    if not context.observations.kinds_reported_by_others(name):
        return replace(observation, kind="unmonitored")
    series = observation.series
    is_of_instance = series is not None and series.metric == "up" and bool(series.instance)
    is_one_instance_hung = observation.kind == "hung" and is_of_instance and name not in context.single
    if observation.still_runs or is_one_instance_hung:
        return observation  # the signs of life come from the other instances
    return replace(observation, kind="unavailable")


def _exhausted_without_impact(observation: Observation, context: ReconciliationContext) -> Observation:
    """A gauge at its limit counts for little if nothing that uses the resource shows a problem.

    For example, a cache normally fills all of its memory. A gauge can also be wrong.
    """
    if observation.kind not in EXHAUSTED or not _is_gauge(observation):
        return observation
    users = _users_of(observation.about, context)
    # A managed service has no log that could show the impact of its full disk, so an alert has to.
    is_managed = observation.series is not None and bool(parse_cloudwatch_name(observation.series.help))
    if is_managed and observation.kind == "out_of_space" and not users.isdisjoint(context.alerting):
        return observation
    for other in context.observations.all:
        is_same_gauge = other.kind == observation.kind and _is_gauge(other)
        is_specific = other.kind != "error" and other.strength >= MIN_SIGNIFICANT_STRENGTH
        if other.about in users and is_specific and not is_same_gauge:
            return observation
    return replace(observation, size=NO_IMPACT_FACTOR * observation.size)


def _is_gauge(observation: Observation) -> bool:
    # An error message shows that a write has really failed.
    is_measured_disk = observation.signal == "host" and observation.kind == "out_of_space" and not observation.message
    return observation.signal == "metrics" or is_measured_disk


def _caused_by_changed_caller(observation: Observation, context: ReconciliationContext) -> Observation:
    """Errors about a dependency are the caller's own if they began when its files were changed, and the other's not.

    For example, an application is given a wrong password, and the database logs that its login fails.
    """
    dependency = observation.about
    if observation.kind not in CALLER_MAY_CAUSE or observation.signal == "host":
        return observation
    on_hosts = [each for each in context.observations.all if each.signal == "host" and not each.is_effect]
    if any(each.about == dependency and each.strength >= MIN_CHANGE_STRENGTH for each in on_hosts):
        return observation
    is_about_a_client = observation.source == dependency and observation.kind not in (*CONNECTING, "read_only")
    callers = context.components.graph.callers.get(dependency, ()) if is_about_a_client else [observation.source]
    for change in on_hosts:
        is_in_caller = change.kind in HOST_CHANGES and change.about in callers and change.about != dependency
        if is_in_caller and change.strength >= MIN_CHANGE_STRENGTH and follows_change(observation, change):
            kind = "cut_off" if observation.kind in (*CONNECTING, "read_only") else observation.kind
            return replace(observation, kind=kind, about=change.about)
    return observation


def _placed_by_change(observation: Observation, context: ReconciliationContext) -> Observation:
    """An error that names no component is the fault of the service that logs it, if a change there explains it.

    For example, an application is given a host name that does not exist.
    """
    links = (change.link for change in context.observations.about(observation.source) if change.link)
    is_explained = not observation.is_placed and any(observation.kind in link.effects for link in links)
    return replace(observation, about=observation.source, is_placed=True) if is_explained else observation


def _placed_by_probe(observation: Observation, context: ReconciliationContext) -> Observation:
    """An error that names no component is about the one on which a host probe has measured that very fault.

    For example, a proxy logs "certificate has expired", which could also be said of a backend's certificate.
    """
    if observation.is_placed:
        return observation
    same = context.observations.of_kind(observation.kind)
    measured = {other.about for other in same if other.signal == "host" and other.is_ongoing and not other.is_hint}
    nearby = measured & {observation.source} or measured & context.components.callees(observation.source)
    is_stated = (
        len(nearby) == 1 and get_observation_kind(observation.kind).about != "self" and not observation.is_effect
    )
    return replace(observation, about=min(nearby), is_placed=True) if is_stated else observation


def _lost_with_its_services(observation: Observation, context: ReconciliationContext) -> Observation:
    """A host that does not answer has failed, if its monitoring has also lost it or one of its services."""
    if observation.kind != "node_lost" or observation.signal != "host" or not observation.is_vague:
        return observation
    machine = observation.about
    stopped = (each.about for each in context.observations.all if each.kind in STOPPED)
    is_lost = any(name == machine or machine in context.components.machines_of(name) for name in stopped)
    return replace(observation, is_vague=False, size=LOST_HOST_SIZE) if is_lost else observation


def _pool_held_by_caller(observation: Observation, context: ReconciliationContext) -> Observation:
    """A component that is as fast as ever does not delay its callers, even if their connections fill its pool.

    For example, an application leaks connections, so that its own pool and that of its database are both full.
    """
    name = observation.about
    if observation.kind != "pool_full" or observation.signal != "metrics" or name not in context.timed:
        return observation
    has_no_other_problem = context.observations.kinds_about(name) <= {"pool_full", "busy"}
    callers_are_full = any(
        name in context.components.callees(each.about) for each in context.observations.of_kind("pool_full")
    )
    if has_no_other_problem and callers_are_full:
        return replace(observation, size=HARMLESS_POOL_FACTOR * observation.size)
    return observation


def _users_of(component: ServiceName, context: ReconciliationContext) -> set[ServiceName]:
    """Return a component, the services that run on it, and everything that depends on one of these."""
    components = context.components
    hosted = [
        name
        for name in {*components.graph.callers, *context.observations.subjects}
        if component in components.machines_of(name)
    ]
    users = {component, *hosted}
    for name in (component, *hosted):
        users.update(components.graph.dependents(name))
    return users


def _reason_for_exit(observation: Observation, context: ReconciliationContext) -> Observation:
    """What a process logs as it goes down counts nearly in full, although it is logged only once.

    For example, a server logs "invalid configuration" and exits.
    """
    is_in_its_log = observation.signal == "logs" and observation.source == observation.about
    if not is_in_its_log or observation.is_effect or observation.kind == "idle":
        return observation
    exit_times = [each.since for each in context.observations.about(observation.about) if each.kind == "down"]
    if any(abs(observation.since - at) <= MAX_SECONDS_FROM_EXIT for at in exit_times):
        return replace(observation, size=max(observation.size, MIN_EXIT_REASON_SIZE))
    return observation


def _rare_beside_other_errors(observation: Observation, context: ReconciliationContext) -> Observation:
    """An error is only a hint if the same service logs another one far more often, because it explains few failures.

    For example, a database logs seven duplicate keys among hundreds of waits for a lock. What is logged only once, or
    is never routine, such as a crash or a full disk, still counts.
    """
    kind = get_observation_kind(observation.kind)
    is_never_routine = kind.is_event or (kind.weight >= MIN_SEVERE_WEIGHT and kind.about == "self")
    if not observation.line_count or observation.is_vague or is_never_routine:
        return observation
    for other in context.observations.all:
        is_other_error = other.source == observation.source and other.kind not in ("new_message", "changed")
        is_far_more_frequent = observation.line_count < MIN_ERROR_SHARE * other.line_count
        if is_other_error and is_far_more_frequent and not _sets_off(observation, other):
            return _as_hint(observation)
    return observation


def _unnoticed_by_callers(observation: Observation, context: ReconciliationContext) -> Observation:
    """An error is only a hint if the affected callers do not mention it, and their logs point elsewhere.

    For example, a database rejects a reporting tool's password while the application fails with a new exception.
    """
    name = observation.about
    if observation.signal != "logs" or observation.is_effect or name in context.alerting:
        return observation
    components = context.components
    callers = {each for each in context.affected if name in components.callees(each) | components.may_call(each)}
    reports = [each for each in context.observations.all if each.source in callers]
    if not callers or any(each.about == name or each.kind == observation.kind for each in reports):
        return observation
    fails_otherwise = any(_is_own_stated_error(each) for each in reports)
    # A client whose login is rejected cannot do anything, so it would say so in its log.
    known_callers = callers & components.graph.callers.get(name, frozenset())
    is_other_clients_login = (
        observation.kind == "bad_login" and bool(known_callers) and known_callers <= context.with_logs
    )
    return _as_hint(observation) if fails_otherwise or is_other_clients_login else observation


def _is_own_stated_error(observation: Observation) -> bool:
    is_own = observation.about == observation.source and not observation.is_effect and not observation.is_hint
    return is_own and observation.line_count >= FULL_SIZE_LINES


def _as_hint(observation: Observation) -> Observation:
    return replace(observation, is_vague=True, size=BYSTANDER_FACTOR * observation.size)


def _sets_off(reason: Observation, other: Observation) -> bool:
    """Return whether errors without a reason of their own began right after a reason, as after one failed login."""
    return other.is_effect and 0 <= other.since - reason.since <= MAX_SECONDS_TO_FOLLOW


def _wrong_health_check(observation: Observation, context: ReconciliationContext) -> Observation:
    """If a proxy marks a backend as down that runs and shows no fault, the proxy's health check is wrong.

    For example, HAProxy checks a path that the application does not serve.
    """
    if observation.kind != "unavailable" or observation.signal != "metrics":
        return observation
    proxy = observation.source
    backend = observation.about
    if context.components.kind_of(proxy) != "edge" or backend == proxy or backend not in context.running:
        return observation
    only_gets_no_requests = context.observations.kinds_about(backend) <= {"unavailable", "idle", "failing"}
    reports_no_fault = context.observations.kinds_from(backend) <= {"idle", "error", "changed"}
    if only_gets_no_requests and reports_no_fault:
        return replace(observation, kind="health_check", about=proxy)
    return observation


def _demand_from_retries(observation: Observation, context: ReconciliationContext) -> Observation | None:
    """More requests to a store are no surge if idle sessions had already taken its connections.

    For example, clients keep retrying at PgBouncer while open transactions hold all connections to PostgreSQL.
    """
    if observation.kind != "demand" or not context.components.is_store(observation.about):
        return observation
    stores = {observation.about, *context.components.callees(observation.about)}
    held = context.observations.of_kind("held")
    was_held_before = any(each.about in stores and each.since < observation.since for each in held)
    return None if was_held_before else observation


def _slow_monitoring(observation: Observation, context: ReconciliationContext) -> Observation | None:
    """If the links to several machines seem slow, the monitoring is slow, for example an overloaded Prometheus."""
    if observation.kind != "slow_link":
        return observation
    is_slow_elsewhere = any(each.about != observation.about for each in context.observations.of_kind("slow_link"))
    return None if is_slow_elsewhere else observation


def _silent_but_running(observation: Observation, context: ReconciliationContext) -> Observation | None:
    """A silent log is no fault if the component runs and no work waits, for example when no requests arrive."""
    if observation.kind != "idle" or observation.signal != "logs" or observation.about not in context.running:
        return observation
    return observation if "backlog" in context.observations.kinds_about(observation.about) else None


def _idle_with_backlog(observation: Observation, context: ReconciliationContext) -> Observation:
    """A component that is idle while work waits has stalled, for example a worker whose queue keeps growing."""
    if observation.kind == "idle" and "backlog" in context.observations.kinds_about(observation.about):
        return replace(observation, kind="stalled")
    return observation


def _idle_with_timeouts(observation: Observation, context: ReconciliationContext) -> Observation:
    """An idle component whose callers time out hangs, for example a frozen process that still holds its port."""
    name = observation.about
    if observation.kind != "idle" or name in context.running:
        return observation
    callers_time_out = "timed_out" in context.observations.kinds_reported_by_others(name)
    if callers_time_out and "down" not in context.observations.kinds_about(name):
        return replace(observation, kind="hung", size=INFERRED_HANG_FACTOR * observation.size)
    return observation


def _idle_without_demand(observation: Observation, context: ReconciliationContext) -> Observation | None:
    """Work that stops because none arrives is no fault, for example in a database whose application is down."""
    name = observation.about
    if observation.kind != "idle" or context.observations.kinds_reported_by_others(name):
        return observation
    kinds_at_callers = {
        each.kind for each in context.observations.all if name in context.components.callees(each.about)
    }
    callers_keep_trying = "cut_off" in kinds_at_callers and "idle" not in kinds_at_callers
    return observation if callers_keep_trying else None


def _blocked_network_path(observation: Observation, context: ReconciliationContext) -> Observation:
    """If callers cannot connect to a component that runs and shows no fault, the path to it is blocked.

    For example, a firewall rule drops the packets to a healthy database. A refusal only hints at that, because the
    caller may use the wrong port. So do timeouts, if the component has no metrics that could show a fault, and
    timeouts between two machines that only log lines show, because a caller that is short of time logs the same.
    """
    is_failed_connection = observation.kind in ("refused", "timed_out") and observation.is_placed
    if not is_failed_connection or not _is_call_to_running_component(observation, context):
        return observation
    # A surge of traffic could make it time out by itself.
    harmless = (SIDE_EFFECTS - {"demand"}) | {"packet_loss"}
    if not context.observations.kinds_from(observation.about) <= harmless:
        return observation
    is_doubtful = observation.kind == "refused" or observation.about not in context.with_metrics
    between = _find_machines_of_calls(observation.about, context) if observation.kind == "timed_out" else ()
    blocked = replace(observation, kind="unreachable", between=between)
    losses = (other for other in context.observations.of_kind("packet_loss") if other.about in between)
    if loss := next(losses, None):
        return replace(blocked, what=f"{observation.what}, and {loss.what}")
    is_only_text = bool(between) and observation.signal == "logs"
    return replace(blocked, is_vague=observation.is_vague or is_doubtful or is_only_text)


def _find_machines_of_calls(name: ServiceName, context: ReconciliationContext) -> tuple[ServiceName, ...]:
    """Return the only machine from which calls to a component time out, and the component's own, if they differ."""
    sources = {other.source for other in context.observations.about(name) if other.kind == "timed_out"} - {name}
    callers = frozenset[ServiceName]().union(*map(context.components.machines_of, sources))
    called = context.components.machines_of(name)
    return (*callers, *called) if len(callers) == len(called) == 1 and callers != called else ()


def _refused_while_running(observation: Observation, context: ReconciliationContext) -> Observation:
    """A refused connection does not show that a running component is down. It may listen on another port."""
    is_alive = observation.is_ongoing and observation.about in context.alive
    if observation.kind != "refused" or not (is_alive or _is_call_to_running_component(observation, context)):
        return observation
    for other in context.observations.about(observation.about):
        is_stop = other.kind == "down" and (not is_alive or other.still_runs)
        if is_stop or (other.kind == "crashed" and other.is_ongoing == observation.is_ongoing):
            return observation
    return replace(observation, kind="unavailable")


def _is_call_to_running_component(observation: Observation, context: ReconciliationContext) -> bool:
    return observation.about != observation.source and observation.about in context.running


RULES: tuple[Rule, ...] = (
    _stopped_but_running,
    _caused_by_changed_caller,
    _placed_by_change,
    _placed_by_probe,
    _lost_with_its_services,
    _exhausted_without_impact,
    _pool_held_by_caller,
    _reason_for_exit,
    _rare_beside_other_errors,
    _unnoticed_by_callers,
    _wrong_health_check,
    _demand_from_retries,
    _slow_monitoring,
    _silent_but_running,
    _idle_with_backlog,
    _idle_with_timeouts,
    _idle_without_demand,
    _blocked_network_path,
    _refused_while_running,
)
