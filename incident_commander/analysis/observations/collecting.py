"""Collects the facts of an incident, and settles which component each of them is about."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from ...domain.base import ServiceName
from ...domain.telemetry import MetricSeries, Observations
from ..meaning.errors import parse_error
from ..meaning.observation_kinds import CONNECTING, observation_kind, observation_kinds
from .components import Components
from .in_logs import observe_logs
from .in_series import observe_series
from .observation import Observation
from .period import Period

_LEAST = 0.15
"""The smallest size of a fact that is kept."""
_OF_CLIENT = (*CONNECTING, "bad_login", "forbidden", "name_not_found", "handshake", "missing_in_database", "read_only")
"""The errors about a dependency that a wrong setting in the caller also produces."""
_SIDE_EFFECTS = ("idle", "error", "new_message", "demand", "abandoned")
_USED_UP = ("out_of_space", "out_of_memory", "memory_limit")
_OF_JOBS = re.compile(r"job|task|messages|celery|consumer")
_AT_ONCE_SECONDS = 45.0
_DOUBTFUL = 0.25
"""The weight of a fact that is routine, or whose component is unknown."""


def observe(seen: Observations, period: Period, components: Components) -> tuple[Observation, ...]:
    """Return the facts in all series, log lines and alerts, strongest first."""
    series: defaultdict[ServiceName, list[MetricSeries]] = defaultdict(list)
    for each in (*seen.metrics, *seen.discovered):
        series[each.service].append(each)
    found = [*observe_logs(seen, period, components), *_in_alerts(seen, components)]
    standard = frozenset(seen.metrics)
    for service, own in series.items():
        found += (_unless_routine(f, seen, period) for f in observe_series(service, own, standard, period, components))
    best: dict[tuple[str, ServiceName, ServiceName, str], Observation] = {}
    for fact in sorted((each for each in found if each.size >= _LEAST), key=_order):
        best.setdefault((fact.kind, fact.about, fact.source, fact.signal), fact)
    facts = list(best.values())
    changes = [(each.about, each.since) for each in facts if each.kind == "changed"]
    changes += [(each.service, each.at.timestamp()) for each in seen.changes if each.service and each.kind != "commit"]
    facts = [_placed(fact, facts, changes, components) for fact in facts]
    facts = [_as_client(_with_twin(fact, facts, components), components) for fact in facts]
    alive = {name for name in {fact.about for fact in facts} if _is_alive(name, series[name], facts, seen, period)}
    return tuple(sorted(filter(None, (_settled(fact, facts, alive, components) for fact in facts)), key=_order))


def _order(fact: Observation) -> tuple[float, bool, int, str]:
    return -round(fact.strength, 2), fact.source != fact.about, len(fact.what), fact.what


def _unless_routine(fact: Observation, seen: Observations, period: Period) -> Observation:
    """Discount a rise that also took place at this time on a day without alerts."""
    if fact.series and (day := period.recurs(fact.series, seen.quiet_days)):
        return replace(fact, what=f"{fact.what}, as it did {day} without harm", size=_DOUBTFUL * fact.size)
    return fact


def _in_alerts(seen: Observations, components: Components) -> Iterator[Observation]:
    """Yield what the source of an alert measured, such as the phase in which a probe fails."""
    for alert in seen.alerts:
        if alert.service and alert.finding and (reason := parse_error(alert.finding)):
            is_dns = observation_kind(reason.kind).about == "dns"
            about = (is_dns and components.blamed_in(alert.service, reason, "")) or alert.service
            what = alert.finding[0].lower() + alert.finding[1:].removesuffix(".")
            yield Observation(reason.kind, about, alert.service, "alerts", what, alert.fired_at.timestamp() - 60, 0.9)


def _placed(
    fact: Observation, facts: Sequence[Observation], changes: Sequence[tuple[str, float]], components: Components
) -> Observation:
    """Decide which component a fact is about, where its own telemetry leaves that open."""

    def was_changed(name: ServiceName) -> bool:
        return any(who == name and -_AT_ONCE_SECONDS / 2 <= fact.since - at <= _AT_ONCE_SECONDS for who, at in changes)

    same = [each for each in facts if each.kind == fact.kind]
    if fact.about in components.machines and fact.signal == "metrics":
        hosted = sorted({each.about for each in facts if fact.about in components.machines_of(each.about)})
        path = fact.series.metric if fact.series else ""
        owners = [name for name in hosted if any(each.about == name for each in same) or components.is_in(name, path)]
        return replace(fact, about=owners[0]) if len(owners) == 1 else fact
    is_queue = components.kind_of(fact.about) == "queue" or _OF_JOBS.search(fact.what)
    if fact.kind == "no_consumers" or (fact.kind == "backlog" and is_queue):
        consumers = components.consumers(fact.about) if components.kind_of(fact.about) != "edge" else frozenset()
        consumers = consumers & {each.about for each in facts} or consumers
        unplaced = replace(fact, size=_DOUBTFUL * fact.size) if fact.kind == "no_consumers" else fact
        return replace(fact, about=min(consumers)) if len(consumers) == 1 else unplaced
    if not fact.is_placed:
        return _among_dependencies(fact, facts, was_changed(fact.source), components)
    # If one caller alone fails to use a dependency that shows nothing else, and was just changed, it is at fault.
    callers = {each.source for each in same if each.about == fact.about} - {fact.about}
    own = {each.kind for each in facts if each.source == each.about == fact.about} - {fact.kind, *_SIDE_EFFECTS}
    if fact.kind in _OF_CLIENT and len(callers) == 1 and not own and was_changed(caller := callers.pop()):
        return replace(fact, kind="misconfigured" if fact.kind in CONNECTING else fact.kind, about=caller)
    return fact


def _with_twin(fact: Observation, facts: Sequence[Observation], components: Components) -> Observation:
    """Attribute what several servers of one program show alike to the server that shows it most clearly."""
    alike = [each for each in facts if each.kind == fact.kind and components.are_twins(each.about, fact.about)]
    return (
        replace(fact, about=min(alike, key=lambda each: (each.source != each.about, _order(each))).about)
        if alike
        else fact
    )


def _as_client(fact: Observation, components: Components) -> Observation:
    """Restate an error that an application passes on from an unknown dependency as a fault of the application."""
    if fact.kind not in _OF_CLIENT or fact.about != fact.source or components.is_store(fact.source):
        return fact
    said = fact.what.lower()
    forms = (name for name, form in observation_kinds().items() if any(each.search(said) for each in form.unplaced))
    form = next(forms, None)
    # A missing permission is the caller's fault, whereas a read-only database that is found later is at fault itself.
    return replace(fact, kind=form, is_placed=fact.is_placed or fact.kind == "forbidden") if form else fact


def _among_dependencies(
    fact: Observation, facts: Sequence[Observation], was_changed: bool, components: Components
) -> Observation:
    """Attribute an error that names no dependency to the one that shows it too, has stopped, or fails in any way."""
    is_connecting, source = fact.kind in CONNECTING, fact.source
    if was_changed and not is_connecting:
        return replace(fact, is_placed=True)
    called = {name for name in components.callees(source) if components.kind_of(name) != "dns"}
    possible = called | components.may_call(source)
    shown = [each for each in facts if each.strength >= 0.2 and each.kind not in _SIDE_EFFECTS]
    is_passed_on = any(each.kind == fact.kind and source in components.callees(each.source) for each in facts)
    choices = (
        {each.about for each in shown if each.kind == fact.kind and not is_connecting} & called,
        {each.about for each in shown if each.kind in ("down", "hung") and is_connecting} & possible,
        {each.about for each in shown if is_connecting or (fact.kind != "forbidden" and not is_passed_on)} & called,
        called if is_connecting and possible == called else set(),
    )
    suspected = next(filter(None, choices), set())
    if len(suspected) == 1:
        is_sure = fact.kind != "failing" and (not is_connecting or suspected == choices[1])
        return replace(fact, about=suspected.pop(), size=0.9 * fact.size, is_placed=is_sure)
    return replace(fact, kind="cut_off") if is_connecting else replace(fact, is_placed=is_passed_on or not possible)


def _is_alive(
    name: ServiceName, own: Sequence[MetricSeries], facts: Sequence[Observation], seen: Observations, period: Period
) -> bool:
    """Return whether a component still logs or answers its monitoring around the time of the first alert."""
    if any(each.about == name and each.kind in ("monitoring_denied", "connections_full") for each in facts):
        return True
    stops = [each.since for each in facts if each.about == name and each.kind in ("down", "hung")]
    start, end = max((*stops, period.onset)) + 20, period.first_alert + 60
    is_silent = any((each.about, each.kind, each.signal) == (name, "idle", "logs") for each in facts)
    if not is_silent and sum(start <= each.at.timestamp() <= end for each in seen.logs if each.service == name) >= 2:
        return True
    has_probe_failed = any(
        each.about == each.source == name and each.kind in ("timed_out", "failing") for each in facts
    )
    if has_probe_failed:
        return False
    if not stops:
        return any(each.metric in ("instances", "probe_success_ratio") for each in own)
    probes = (each for each in own if each.metric == "probe_success_ratio")
    return any(each.timestamps.max(initial=0) >= start and each.values[-3:].all() for each in probes)


def _settled(
    fact: Observation, facts: Sequence[Observation], alive: set[ServiceName], components: Components
) -> Observation | None:
    """Correct the form of a fact in the light of the others about the same component, or drop it."""
    forms = {each.kind for each in facts if each.about == fact.about}
    told = {each.kind for each in facts if each.about == fact.about != each.source}
    if fact.kind in ("down", "hung") and fact.about in alive:
        if not told:
            return replace(fact, kind="unmonitored")
        is_one_instance = fact.series is not None and fact.series.metric == "up" and bool(fact.series.instance)
        return fact if is_one_instance else replace(fact, kind="unavailable")
    if fact.kind in _USED_UP and fact.signal == "metrics":
        # A gauge can be wrong, and a resource can be full without harm.
        hosted = (name for name in components.graph.callers if fact.about in components.machines_of(name))
        users = {user for name in (fact.about, *hosted) for user in (name, *components.graph.dependents(name))}
        felt = (each for each in facts if each.about in users and (each.kind, each.signal) != (fact.kind, "metrics"))
        return (
            fact
            if any(each.strength >= 0.2 and each.kind != "error" for each in felt)
            else replace(fact, size=0.3 * fact.size)
        )
    stops = (each.since for each in facts if (each.about, each.kind) == (fact.about, "down"))
    if fact.source == fact.about and fact.signal == "logs" and not fact.is_effect and fact.kind != "idle":
        # A process that dies gives its reason only once.
        is_last_word = any(abs(fact.since - at) <= _AT_ONCE_SECONDS for at in stops)
        return replace(fact, size=max(fact.size, 0.9)) if is_last_word else fact
    is_checked = fact.kind == "unavailable" and fact.signal == "metrics" and components.kind_of(fact.source) == "edge"
    if is_checked and fact.about in alive - {fact.source} and forms <= {"unavailable", "idle", "failing"}:
        is_well = all(each.kind in ("idle", "error", "changed") for each in facts if each.source == fact.about)
        return replace(fact, kind="health_check", about=fact.source) if is_well else fact
    if fact.kind == "demand":  # callers retry when idle sessions have taken the connections
        stores = {fact.about, *components.callees(fact.about)} if components.is_store(fact.about) else set()
        return None if any(f.kind == "held" and f.about in stores and f.since < fact.since for f in facts) else fact
    if fact.kind == "slow_link" and any(each.kind == fact.kind and each.about != fact.about for each in facts):
        return None  # the monitoring system itself is slow
    if fact.kind == "idle":
        # Work that stops because none arrives is no fault.
        if fact.signal == "logs" and fact.about in alive and "backlog" not in forms:
            return None
        if "backlog" in forms:
            return replace(fact, kind="stalled")
        if "timed_out" in told and "down" not in forms and fact.about not in alive:
            return replace(fact, kind="hung", size=0.8 * fact.size)
        around = {each.kind for each in facts if fact.about in components.callees(each.about)}
        return fact if told or ("cut_off" in around and "idle" not in around) else None
    if fact.kind in ("refused", "timed_out") and fact.about != fact.source and fact.about in alive and fact.is_placed:
        own = {each.kind for each in facts if each.source == fact.about}
        if not own - {"abandoned", "error", "new_message", "idle"}:
            return replace(fact, kind="unreachable")
        if fact.kind == "refused" and not forms & {"down", "crashed"}:
            return replace(fact, kind="unavailable")
    return fact
