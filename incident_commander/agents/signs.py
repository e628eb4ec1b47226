"""Summarises each service's exhausted resources, logs and changes, and whether a dependency explains its problem."""

from dataclasses import dataclass

from ..actions.catalogue import Precondition
from ..analysis.anomalies.deviations import Deviation, deviations_seen
from ..analysis.call_graph import CallGraph, call_graph, mentioned
from ..analysis.changes.review import Review, review_by_words
from ..analysis.clues import Clue, Lead, Passing
from ..analysis.logs.patterns import Pattern, rising_patterns
from ..analysis.meaning.metric_kinds import NO_TROUBLE, meaning_of
from ..analysis.root_cause.lead_rules.load_surges import are_repeated
from ..analysis.root_cause.lead_rules.releases import blamed_release
from ..analysis.root_cause.lead_rules.volumes import Filler, what_fills
from ..analysis.root_cause.leads import Leads, leads_in
from ..analysis.root_cause.reading import reading_of
from ..analysis.root_cause.resources import (
    FAULT_OF_RESOURCE,
    is_symptom,
    jumped,
    onset_of,
    own_strength,
    traffic_factor,
)
from ..analysis.words import sentence
from ..domain.base import ServiceName
from ..domain.findings import FaultKind
from ..domain.telemetry import Change, Observations, from_epoch

SIMULTANEOUS_SECONDS = 120.0
"""Problems that begin within this many seconds of each other are treated as simultaneous."""
OF_THE_PROCESS: frozenset[FaultKind] = frozenset(
    ("queue_backlog", "slow_instance", "resource_leak", "memory_leak", "connection_pool_exhaustion")
)
"""The kinds of fault that are attributed to a process's internal state if traffic has not increased.

Few metrics reveal these faults.
"""
RUNS_AWAY = 0.7
"""The chance that a restart fixes high CPU usage or a full pool.

A restart ends a runaway loop or a leak, but does not reduce the resources that each request needs.
"""
_LEAKED = 2.0
"""A leak is confirmed if memory usage has grown by this factor, after adjusting for traffic growth."""
_LEAK_CONCERN = 0.8
_NEARLY_FULL = 0.85
_BUSY = 0.7
_RECENT_SECONDS = 5400.0


@dataclass(frozen=True, slots=True)
class Signs:
    """A summary of one service's metrics, logs and changes.

    Attributes:
        deviations: Its harmful anomalies that are still ongoing.
        strengths: How strongly its own resources show each kind of fault, in [0, 1].
        onset: When its problem began, in seconds since the epoch, or infinity if it has none.
        symptom: How abnormal its latency, errors or availability are, in [0, 1].
        own_logs: Its warnings and errors that have become more frequent and mention no other service.
        blames: The services that it mentions in warnings and errors that have become more frequent.
        blamed_by: The services that mention it in warnings and errors that have become more frequent.
        deploys: Its deployments and pushed configuration changes, newest first.
        convicted: The deployments whose timing and content suggest that they caused its problem.
        reconfigured: Whether the timing and content of a configuration change suggest that it caused the problem.
        explained_by: A dependency whose problem began no later than this service's problem, and the share of this
            service's problem that the dependency explains.
        dependents: The number of services that depend on it.
        carries_traffic: Whether it has a request rate metric.
        slow: How abnormal its latency is, in [0, 1].
        grown: The ratio of its current request rate to its usual rate, or 1 if the rate is normal.
        surge: The highest value of `grown` among the service and its callers. Callers are included because a saturated
            service cannot count all the requests sent to it.
        repeated: Whether most of its requests are retries.
        demand: The ratio of its current request rate to what its CPUs can handle, or 0 if CPU usage is normal.
        leads: Signs of faults that do not exhaust a resource. For an edge service, these include attacks on the
            services behind it.
        filler: The kind of data that is filling its volume, if any.
        passes: Why its problem is expected to end by itself, and the probability of that outcome. None if the problem
            is not expected to end by itself.
    """

    service: ServiceName
    deviations: tuple[Deviation, ...]
    strengths: dict[FaultKind, float]
    onset: float
    symptom: float
    own_logs: tuple[Pattern, ...]
    blames: frozenset[ServiceName]
    blamed_by: frozenset[ServiceName]
    deploys: tuple[Change, ...]
    convicted: tuple[Review, ...]
    reconfigured: bool
    explained_by: tuple[ServiceName, float] | None
    dependents: int
    carries_traffic: bool
    slow: float
    grown: float
    surge: float
    repeated: bool
    demand: float
    leads: tuple[Lead, ...]
    filler: Filler | None
    passes: Passing | None

    def unmet(self, preconditions: tuple[Precondition, ...]) -> str:
        """Describe the first precondition that is not met, or return an empty string if all are met."""
        for precondition in preconditions:
            missing = self._missing(precondition)
            if missing:
                return missing
        return ""

    def _missing(self, precondition: Precondition) -> str:
        match precondition:
            case "recent_deploy":
                began = self.onset if self.deviations else float("inf")
                fits = [c for c in self.deploys if c.at.timestamp() <= began + SIMULTANEOUS_SECONDS]
                return "" if fits else f"There was no deployment of {self.service} before the problem began."
            case "saturated":
                return "" if self._used_up(("cpu", "queue"), _BUSY) else f"There is enough capacity in {self.service}."
            case "pool_exhausted":
                return (
                    ""
                    if self._used_up(("pool",), _NEARLY_FULL)
                    else f"No connection pool of {self.service} is exhausted."
                )
            case "own_trouble":
                shown = self.deviations or any(lead.service == self.service for lead in self.leads)
                return "" if shown else f"Nothing is abnormal in {self.service} itself."
            case "carries_traffic":
                return "" if self.carries_traffic else f"No traffic to {self.service} is measured."

    def _used_up(self, resources: tuple[str, ...], share: float) -> bool:
        return any(
            d.meaning.resource in resources
            and d.meaning.kind == "saturation"
            and (d.fullness >= share if d.fullness is not None else d.score >= 0.5)
            for d in self.deviations
        )


def read_signs(observations: Observations) -> dict[ServiceName, Signs]:
    """Read the data of every service that has metrics or is in the topology."""
    found = deviations_seen(observations)
    bad = tuple(d for d in found if d.harmful and d.ongoing and d.meaning.kind not in NO_TROUBLE)
    graph = call_graph(observations)
    names = frozenset(s.service for s in observations.metrics) | {s.name for s in observations.topology.services}
    own = {name: tuple(d for d in bad if d.series.service == name) for name in sorted(names)}
    strengths = {name: _strengths(own[name]) for name in own}
    began = {name: onset_of(deviations) for name, deviations in own.items() if deviations}
    split = from_epoch(min(began.values(), default=observations.onset_hint.timestamp()) - SIMULTANEOUS_SECONDS)
    patterns = tuple(
        pattern
        for pattern in rising_patterns(observations.logs, observations.window.start, split, observations.window.end)
        if pattern.bad
    )
    read = leads_to_act_on(observations)
    leads = {name: _leads_at(name, read, observations, graph) for name in own}
    for name, pointing in leads.items():
        strengths[name] = _with_leads(strengths[name], pointing)
    named = {id(p): frozenset(mentioned(p.example, names)) - {p.service} for p in patterns}
    faults = {name: _main_fault(strengths[name], own[name]) for name in own}
    reviews = review_by_words(observations.changes, stopped_since(read) | began, names, faults)
    if release := blamed_release(observations):
        reason = (
            "the problem began with it"
            if not release.differences
            else "its new instances perform worse than the old ones"
        )
        others = (each for each in reviews if each.service != release.service or each.change.kind != "deploy")
        reviews = (Review(release.change, release.service, True, reason), *others)
    symptom = {
        name: max((d.score for d in deviations if is_symptom(d)), default=0.0) for name, deviations in own.items()
    }
    carrying = {
        series.service for series in observations.metrics if meaning_of(series.metric, series.unit).kind == "traffic"
    }
    return {
        name: Signs(
            service=name,
            deviations=own[name],
            strengths=strengths[name],
            onset=began.get(name, float("inf")),
            symptom=symptom[name],
            own_logs=tuple(p for p in patterns if p.service == name and not named[id(p)]),
            blames=frozenset().union(*(named[id(p)] for p in patterns if p.service == name)),
            blamed_by=frozenset(p.service for p in patterns if name in named[id(p)]),
            deploys=_deploys(name, observations, began.get(name, observations.window.end.timestamp())),
            convicted=tuple(r for r in reviews if r.service == name and _may_have_caused(r, faults[name])),
            reconfigured=any(r.service == name and r.blamed and r.change.kind == "config" for r in reviews),
            explained_by=None if leads[name] else _explained(name, strengths, symptom, began, graph),
            dependents=len(graph.dependents(name)),
            carries_traffic=name in carrying,
            slow=max((d.score for d in own[name] if d.meaning.kind == "latency"), default=0.0),
            grown=traffic_factor(name, found),
            surge=max(traffic_factor(each, found) for each in (name, *graph.callers.get(name, ()))),
            repeated=are_repeated(name, found, graph),
            demand=traffic_factor(name, found) * _usual_load(own[name]),
            leads=leads[name],
            filler=_filler(leads[name], observations),
            passes=read.passing_at(name, graph),
        )
        for name in own
    }


def leads_to_act_on(observations: Observations) -> Leads:
    """Return the suspected faults that all voting agents use, with added evidence for confirmed memory leaks.

    A leak is confirmed if memory usage has grown much more than traffic. A process without a known memory limit never
    looks nearly full, so its leak would otherwise be ignored until requests fail.
    """
    leads, found = leads_in(observations), deviations_seen(observations)
    confirmed = tuple(
        Lead(d.series.service, "memory_leak", d.onset, (Clue("metrics", sentence(d), d.score, d.onset),), _LEAK_CONCERN)
        for d in found
        if d.harmful_now and d.meaning.resource == "memory" and d.capacity is None and not jumped(d)
        and d.excursion.latest >= _LEAKED * d.excursion.baseline * traffic_factor(d.series.service, found)
        and leads.at(d.series.service, "memory_leak") is not None
    )  # fmt: skip
    return Leads((*leads.leads, *confirmed), leads.passing)


def leads_without_changes(observations: Observations) -> Leads:
    """Return the suspected faults for an agent that does not look at deployments and other changes."""
    return leads_to_act_on(reading_of(observations).without_changes if observations.changes else observations)


def stopped_since(leads: Leads) -> dict[ServiceName, float]:
    """Return when each stopped service went down, in seconds since the epoch.

    The metrics of such a service may not show the outage yet.
    """
    return {lead.service: lead.onset for lead in leads.leads if lead.fault == "service_down"}


def support_for(leads: Leads, *faults: FaultKind) -> dict[ServiceName, float]:
    """Return, for each service, the combined strength of the evidence for the given kinds of fault, in [0, 1]."""
    support: dict[ServiceName, float] = {}
    for lead in leads.leads:
        if lead.fault in faults:
            support[lead.service] = min(1.0, support.get(lead.service, 0.0) + lead.strength)
    return support


def _strengths(own: tuple[Deviation, ...]) -> dict[FaultKind, float]:
    strengths: dict[FaultKind, float] = {}
    for deviation in own:
        fault = FAULT_OF_RESOURCE.get(deviation.meaning.resource)
        if fault is not None:
            strengths[fault] = max(strengths.get(fault, 0.0), min(1.0, own_strength(deviation)))
    return strengths


def _leads_at(name: ServiceName, read: Leads, observations: Observations, graph: CallGraph) -> tuple[Lead, ...]:
    """Return the suspected faults of a service. For an edge service, include attacks on the services behind it."""
    edge = observations.topology.kind_of(name) == "edge"
    behind = frozenset(graph.dependencies(name)) if edge else frozenset[ServiceName]()
    return tuple(
        lead
        for lead in read.leads
        if lead.service == name or (lead.fault == "attack_traffic" and lead.service in behind)
    )


def _with_leads(strengths: dict[FaultKind, float], leads: tuple[Lead, ...]) -> dict[FaultKind, float]:
    """For each fault, combine the evidence from resource metrics with the evidence from leads (suspected causes).

    High disk usage has little weight unless a lead also suggests a full disk.
    """
    merged = {fault: 0.3 * strength if fault == "disk_full" else strength for fault, strength in strengths.items()}
    for lead in leads:
        shown = strengths.get(lead.fault, 0.0) if lead.fault == "disk_full" else 0.0
        together = min(1.0, sum(each.strength for each in leads if each.fault == lead.fault))
        merged[lead.fault] = max(merged.get(lead.fault, 0.0), together, shown)
    return merged


def _filler(leads: tuple[Lead, ...], observations: Observations) -> Filler | None:
    lead = next((lead for lead in leads if lead.fault == "disk_full"), None)
    return what_fills(observations.logs, lead.service, lead.onset) if lead is not None else None


def _usual_load(own: tuple[Deviation, ...]) -> float:
    """Return a service's usual CPU utilisation, in [0, 1], or 0 if its current CPU usage is normal."""
    usual = [d.excursion.baseline / d.capacity for d in own if d.meaning.resource == "cpu" and d.capacity is not None]
    return max(usual, default=0.0)


def _deploys(name: ServiceName, observations: Observations, began: float) -> tuple[Change, ...]:
    return tuple(
        sorted(
            (
                change
                for change in observations.changes
                if change.service == name
                and _can_be_rolled_back(change)
                and began - change.at.timestamp() < _RECENT_SECONDS
            ),
            key=lambda change: change.at,
            reverse=True,
        )
    )


def _can_be_rolled_back(change: Change) -> bool:
    """Return whether a change was pushed by a pipeline.

    Changes found only in a platform's audit log cannot be rolled back.
    """
    return change.kind == "deploy" or (change.kind == "config" and not change.source)


def _may_have_caused(review: Review, fault: FaultKind) -> bool:
    """Return whether a suspected change should be rolled back.

    A configuration change that left a service with too little of a resource is fixed by another action.
    """
    too_small = review.change.kind == "config" and fault in FAULT_OF_RESOURCE.values()
    return review.blamed and _can_be_rolled_back(review.change) and not too_small


def _main_fault(strengths: dict[FaultKind, float], own: tuple[Deviation, ...]) -> FaultKind:
    """Return the service's main kind of fault. A change is suspected only if it can cause this kind of fault.

    Return `unknown` if any change could have caused the problem.
    """
    if not strengths:
        return "unknown"
    fault = max(strengths, key=strengths.__getitem__)
    # Any change can stop a process. Failing requests use CPU too, but without using it up.
    failing = any(d.meaning.kind == "errors" for d in own) and strengths[fault] < _BUSY
    return "unknown" if fault in ("service_down", "bad_config") or (fault == "overload" and failing) else fault


def _explained(
    name: ServiceName,
    strengths: dict[ServiceName, dict[FaultKind, float]],
    symptom: dict[ServiceName, float],
    began: dict[ServiceName, float],
    graph: CallGraph,
) -> tuple[ServiceName, float] | None:
    """Return the dependency that best explains a service's problem, and the share that it explains.

    Only dependencies are considered, because a slow service delays its callers but never its own dependencies.
    """
    if name not in began:
        return None
    best: tuple[ServiceName, float] | None = None
    for other in graph.dependencies(name):
        if other not in began or began[other] > began[name] + SIMULTANEOUS_SECONDS:
            continue
        if name in graph.dependencies(other):
            continue
        strength = max(strengths[other].values(), default=0.0)
        share = strength if strength > 0.1 else 0.6 * symptom[other]
        if share > (best[1] if best else 0.0):
            best = (other, share)
    return best
