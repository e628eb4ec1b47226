"""Builds the candidate root causes (pairs of a service and a kind of fault), and finds which ones explain others."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ..anomalies.deviations import Deviation
from ..call_graph import CallGraph
from ..meaning.metric_kinds import meaning_of
from .leads import Leads
from .reading import IncidentReading
from .resources import GROWN, SIMULTANEOUS_SECONDS, WAITING, fault_shown, is_symptom, own_strength, traffic_factor

LOADS: frozenset[FaultKind] = frozenset(("overload", "attack_traffic"))
"""The faults caused by too many requests, which spread from callers to their dependencies."""
_LEAST = 0.1
"""The minimum strength at which an abnormal resource becomes a candidate cause."""
_ONE_SCRAPE_SECONDS = 15.0
"""The time by which a cause can lag behind its effect in the metrics, because metrics are scraped at intervals."""
_OUTSIDE = 0.8
"""The strength given to the symptoms of an external service, which reports no resource metrics."""
_LOGGING_SHARE = 0.5
"""Missing logs suggest that a service is external only if at least this share of the calling services have logs.

The value was set by judgement.
"""
_PARTLY = 0.4
"""The factor that applies when a dependency only partly explains a caller's problem.

This is the case if the dependency has symptoms but no known fault, or if the caller's problem is its CPU or memory
usage.
"""


@dataclass(frozen=True, slots=True, eq=False)
class Candidate:
    """A candidate root cause, which is a service and a kind of fault. Instances are compared by identity.

    Attributes:
        own: The deviation that best shows the fault, or None if only an alert or a lead suggests it.
        strength: How clearly the service's own resources show the fault, in [0, 1].
        led: The strength of the best lead for this candidate, in [0, 1].
        is_older: Whether the fault began long before the problem that the alerts report.
    """

    service: ServiceName
    fault: FaultKind
    deviation: Deviation | None
    strength: float
    onset: float
    lead_strength: float = 0.0
    is_older: bool = False


def seen_candidates(reading: IncidentReading, leads: Leads) -> tuple[Candidate, ...]:
    """Return a candidate for each fault that a service's resources or a lead suggest.

    A service with unexplained symptoms gets the fault `unknown`.
    """
    found: dict[tuple[ServiceName, FaultKind], Candidate] = {}
    outside = set() if reading.components.is_discovered else _outside(reading) - {lead.service for lead in leads.leads}
    for d in reading.abnormal:
        service = d.series.service
        fault = fault_shown(d, reading.telemetry.topology.kind_of(service), reading.deviations)
        if fault == "memory_leak" and any(
            (each.about, each.kind) == (service, "memory_limit") for each in reading.observations
        ):
            fault = "out_of_memory"  # a store that is full of data has no leak, and a restart would lose that data
        strength = (
            own_strength(d)
            if fault != "connection_pool_exhaustion" or reading.has_evidence_for(service, fault)
            else 0.0
        )
        if d.meaning.resource == "queue" and reading.consumers(service):
            continue
        if strength < _LEAST:
            if not is_symptom(d):
                continue
            strength, fault = (_OUTSIDE * d.score, "dependency_failure") if service in outside else (0.0, "unknown")
        known = found.get((service, fault))
        is_older = reading.is_older(d)
        if known is None or (not is_older, strength) > (not known.is_older, known.strength):
            onset = min(d.onset, known.onset) if known and not known.is_older else d.onset
            found[service, fault] = Candidate(service, fault, d, strength, onset, is_older=is_older)
    for lead in leads.leads:
        # An attack replaces the overload that it causes.
        replaced = found.pop((lead.service, "overload"), None) if lead.fault == "attack_traffic" else None
        symptoms = found.get((lead.service, "unknown"))
        known = (
            found.get((lead.service, lead.fault))
            or replaced
            or symptoms
            or Candidate(lead.service, lead.fault, None, 0.0, lead.onset)
        )
        led = max(lead.strength, known.lead_strength if known.fault == lead.fault else 0.0)
        found[lead.service, lead.fault] = replace(
            known, fault=lead.fault, onset=min(lead.onset, known.onset), lead_strength=led
        )
    return tuple(found[key] for key in sorted(found))


def _outside(reading: IncidentReading) -> set[ServiceName]:
    """Return the services that appear to be external.

    Such a service is called by others, but has no outgoing calls, logs, deployments or resource metrics. The result is
    empty if the internal services also lack this telemetry, because its absence then proves nothing.
    """
    seen, graph = reading.telemetry, reading.graph
    inside = {s.service for s in seen.metrics if meaning_of(s.metric, s.unit).kind == "saturation"}
    inside |= {c.service for c in seen.changes if c.service and c.kind == "deploy"}
    logging = _logging(reading)
    if not inside and len(logging & graph.callees.keys()) < _LOGGING_SHARE * len(graph.callees):
        return set()
    return graph.callers.keys() - graph.callees.keys() - inside - logging


def _logging(reading: IncidentReading) -> set[ServiceName]:
    """Return the services whose logs are collected. A service with only one new informational line is excluded."""
    logs = reading.telemetry.logs
    counts = Counter(record.service for record in logs)
    return {
        record.service
        for record in logs
        if counts[record.service] > 1 or record.level not in ("DEBUG", "INFO") or record.at.timestamp() < reading.since
    }


def further_candidates(onsets: Mapping[ServiceName, float], known: Sequence[Candidate]) -> tuple[Candidate, ...]:
    """Return a candidate with the fault `unknown` for each suspected service that has no candidate yet."""
    named = {candidate.service for candidate in known if candidate.fault == "unknown"}
    return tuple(Candidate(service, "unknown", None, 0.0, onsets[service]) for service in sorted(onsets.keys() - named))


def explained_by(
    candidate: Candidate,
    candidates: Sequence[Candidate],
    reading: IncidentReading,
    sources: Mapping[ServiceName, ServiceName],
) -> tuple[float, ServiceName | None]:
    """Return how much of the candidate's problem a dependency explains, in [0, 1], and the name of that dependency."""
    best: tuple[float, ServiceName | None] = (0.0, None)
    if candidate.fault in ("attack_traffic", "credential_compromise"):
        return best
    below = frozenset(reading.graph.dependencies(candidate.service))
    # Waiting (latency, pools, queues, retries) travels up the calls; CPU and storage use is a service's own.
    waits = candidate.deviation is None or candidate.strength == 0 or candidate.deviation.meaning.resource in WAITING
    waits = waits or (candidate.fault == "overload" and is_retried(candidate.service, reading.deviations))
    for other in (other for other in candidates if other.service in below and not other.is_older):
        if (
            candidate.fault in LOADS
            and not other.lead_strength
            and other.fault in LOADS
            and sources.get(other.service) == candidate.service
        ):
            continue
        if other.onset > candidate.onset and candidate.service in reading.graph.dependencies(other.service):
            continue
        share = math.exp(-max(0.0, other.onset - candidate.onset - _ONE_SCRAPE_SECONDS) / SIMULTANEOUS_SECONDS)
        if shown := max(other.strength, other.lead_strength):
            share *= shown * (1.0 if waits else _PARTLY)
        elif candidate.service in reading.consumers(other.service) and other.deviation is None:
            continue
        else:
            share *= _PARTLY * (other.deviation.score if other.deviation else 1.0) * (candidate.strength == 0)
        if share > best[0]:
            best = (share, other.service)
    return best


def load_sources(
    candidates: Sequence[Candidate], graph: CallGraph, found: tuple[Deviation, ...]
) -> dict[ServiceName, ServiceName]:
    """Map each overloaded service to an overloaded caller whose traffic grew at least about as much and as early."""
    onsets = {d.series.service: d.onset for d in reversed(found) if d.meaning.kind == "traffic" and d.ongoing}
    growth = {
        c.service: traffic_factor(c.service, found) for c in candidates if c.fault in LOADS and c.service in onsets
    }
    overloaded = [c for c in candidates if c.fault in LOADS and growth.get(c.service, 0.0) > GROWN]
    return {
        called.service: caller.service
        for caller in sorted(overloaded, key=lambda c: (c.strength, -c.onset, c.service))
        for called in overloaded
        if called.service in graph.callees.get(caller.service, ())
        and caller.strength >= _PARTLY
        and growth[caller.service] * GROWN > growth[called.service]
        and onsets[caller.service] <= onsets[called.service] + SIMULTANEOUS_SECONDS
    }


def is_retried(service: ServiceName, found: tuple[Deviation, ...]) -> bool:
    """Return whether a service's traffic grew only after its latency or errors did, which indicates retries."""
    own = [d for d in found if d.series.service == service and d.ongoing]
    grown, suffered = [d.onset for d in own if d.meaning.kind == "traffic"], [d.onset for d in own if is_symptom(d)]
    return bool(grown and suffered) and min(grown) > min(suffered)
