"""Finds traffic surges, and determines each surge's source (customers or attackers) and target service.

A flash crowd differs from an attack in its senders and its outcome (Jung, Krishnamurthy & Rabinovich, *Flash crowds and
denial of service attacks*, WWW 2002). A crowd consists of returning customers who send requests at the usual rate and
make purchases. An attack comes from few or unknown addresses and makes no purchases.
"""

import re
from collections.abc import Iterator

import numpy as np

from ....domain.base import ServiceName
from ....domain.telemetry import Observations
from ...anomalies.deviations import Deviation, clean
from ...call_graph import CallGraph, mentioned
from ...clues import DECISIVE, REFUTING, SLIGHT, STRONG, SUPPORTING, Clue, Lead
from ...logs.patterns import Pattern
from ...meaning.metric_kinds import meaning_of, words_in
from ...weights import says
from ...words import multiple, sentence
from ..reading import IncidentReading
from ..registry import lead_rule, shared_lead_rule
from ..resources import GROWN, SIMULTANEOUS_SECONDS, SURGE, is_symptom, own_strength, traffic_factor
from .entry_points import behind, edges

_MULTIPLIED, _LESS = 1.8, 0.9
"""The traffic factors that identify a retry storm.

A service's incoming traffic is at least `_MULTIPLIED` times its usual level, while the traffic of a dependency is below
`_LESS` times its usual level.
"""


@shared_lead_rule
def hostile_traffic(reading: IncidentReading) -> Iterator[Lead]:
    """For each edge service that receives hostile requests, suggest an attack on the most loaded service behind it."""
    observations, graph = reading.telemetry, reading.graph
    for edge in edges(observations, graph):
        if lead := _attack(edge, observations, reading.deviations, reading.patterns, graph):
            yield lead


@lead_rule
def more_demand(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest an overload when traffic grew at the entry point and most services behind it saw proportional growth."""
    seen = reading.telemetry
    counted = {s for s in seen.metrics if {"requests", "request", "rps"} & set(words_in(s.metric))}
    asked = {series.service for series in counted}
    rising = (
        d for d in reading.deviations if d.meaning.kind == "traffic" and d.ongoing and d.excursion.direction == "up"
    )
    grown = {d.series.service: d for d in rising if d.series in counted}
    if len(grown) < max(2, 0.6 * len(asked)):
        return
    factors = {service: traffic_factor(service, reading.deviations) for service in grown}
    entries = [service for service in grown if not reading.graph.callers.get(service, frozenset()) & asked]
    entry = max(entries or sorted(grown), key=lambda service: (factors[service], service))
    since = grown[entry].onset - 1.5 * SIMULTANEOUS_SECONDS
    pressed = [
        d.series.service
        for d in reading.harmful
        if (d.meaning.kind == "saturation" or is_symptom(d)) and d.onset >= since
    ]
    if factors[entry] < SURGE or min(factors.values()) < factors[entry] / 2 or not pressed:
        return
    loaded = [service for service in pressed if service in grown] or pressed
    paged = set(loaded) & reading.alerting.keys()
    service = paged.pop() if len(paged) == 1 else entry if entry in pressed else loaded[0]
    # Unless that service is saturated itself, the bottleneck is the last one below it that gets more and suffers.
    below = [
        name
        for name in reading.graph.dependencies(service)
        if name in grown and reading.symptomatic.get(name, 0.0) > STRONG
    ]
    service = (
        below[-1]
        if below and seen.topology.calls and reading.resource_strength(service, "overload") < STRONG
        else service
    )
    what = f"Requests to {entry} grew to {multiple(factors[entry])} times the usual rate"
    clues = (
        Clue("metrics", f"{what}, and they grew similarly at {len(grown)} of {len(asked)} services.", DECISIVE),
        Clue("metrics", f"Traffic rose first. {sentence(grown[entry])}", SLIGHT, grown[entry].onset),
    )
    yield Lead(service, "overload", grown[entry].onset, clues, 0.5)


def are_repeated(service: ServiceName, found: tuple[Deviation, ...], graph: CallGraph) -> bool:
    """Return whether a service is in a retry storm, receiving many more requests while sending fewer to its
    dependencies.

    A retry storm continues after its trigger is gone. Shedding load ends it, but adding capacity may not (Bronson et
    al., *Metastable failures in distributed systems*, HotOS 2021).
    """
    if traffic_factor(service, found) < _MULTIPLIED:
        return False
    below = [traffic_factor(callee, found) for callee in graph.callees.get(service, frozenset())]
    return bool(below) and min(below) < _LESS


def _attack(
    edge: ServiceName,
    observations: Observations,
    found: tuple[Deviation, ...],
    patterns: tuple[Pattern, ...],
    graph: CallGraph,
) -> Lead | None:
    here = [d for d in found if d.series.service == edge and d.harmful_now]
    strange = [d for d in here if d.meaning.kind == "clients"]
    refused = [d for d in here if d.meaning.kind == "refusals"]
    challenged = [p for p in patterns if p.service == edge and says("challenged", p.example)]
    if not strange and not challenged and not refused:
        return None
    target, pressed = _target(edge, behind(edge, observations, graph), found, challenged)
    growth = traffic_factor(edge, found)
    clues = [_strangers(d, growth) for d in strange]
    clues += [Clue("metrics", sentence(d), SUPPORTING * min(1.0, 2.0 * d.score), d.onset) for d in refused]
    clues += [Clue("logs", p.sentence, STRONG, p.first_seen.timestamp()) for p in challenged[:1]]
    if pressed > 0.2:
        clues.append(
            Clue("metrics", f"{target} is under load while the suspicious requests arrive.", SUPPORTING * pressed)
        )
    clues += _buyers(edge, observations, growth)
    if not refused and not challenged and pressed < 0.2 and growth < GROWN:
        clues.append(
            Clue("metrics", f"Only one request count is unusual at {edge}, so it may be a measurement error.", REFUTING)
        )
    lead = Lead(
        service=target,
        fault="attack_traffic",
        onset=min((d.onset for d in (*strange, *refused)), default=observations.onset_hint.timestamp()),
        clues=tuple(clues),
        concern=0.0,
    )
    return lead if lead.support >= SUPPORTING else None


def _strangers(deviation: Deviation, growth: float) -> Clue:
    """Return a clue about the share of the additional requests that come from few or unknown sources."""
    excursion, whole = deviation.excursion, deviation.capacity or 1.0
    usual, now = excursion.baseline / whole, excursion.latest / whole
    more = max(now * growth - usual, 0.0)
    of_those = min(1.0, more / max(growth - 1.0, more, 0.02))
    what = f"{sentence(deviation)} That is {of_those:.0%} of the additional requests."
    return Clue("metrics", what, deviation.excursion.score * float(np.clip((of_those - 2.0 * usual) / 0.3, 0.0, 1.0)))


def _buyers(edge: ServiceName, observations: Observations, growth: float) -> list[Clue]:
    """Return evidence against an attack if the additional requests lead to purchases.

    Unknown clients alone do not prove an attack, because a marketing campaign also brings them.
    """
    if growth < GROWN:
        return []
    for series in observations.metrics:
        if series.service != edge or meaning_of(series.metric, series.unit).kind != "conversion":
            continue
        _, values = clean(series.timestamps, series.values)
        usual = float(np.median(values[: values.size // 2])) if values.size >= 20 else 0.0
        if usual <= 0:
            continue
        buy = (float(np.median(values[-8:])) * growth - usual) / (usual * (growth - 1.0))
        if buy > 0.5:
            what = f"The additional requests at {edge} lead to purchases at {min(buy, 1.0):.0%} of the usual rate."
            return [Clue("metrics", what, REFUTING * min(buy, 1.0))]
    return []


def _target(
    edge: ServiceName, routes: tuple[ServiceName, ...], found: tuple[Deviation, ...], challenged: list[Pattern]
) -> tuple[ServiceName, float]:
    """Return the attacked service and how loaded it is.

    If no service behind the edge is a likely target, the edge service itself is returned.
    """
    named = {name for pattern in challenged for name in mentioned(re.sub(r"[/?=]", " ", pattern.example), routes)}
    if busier := {service for service in routes if traffic_factor(service, found) >= GROWN}:
        named &= busier  # a path such as /search need not lead to the service of that name

    def pressed(service: ServiceName) -> float:
        own = [d for d in found if d.series.service == service and d.harmful_now]
        busy = max((own_strength(d) for d in own if d.meaning.resource == "cpu"), default=0.0)
        felt = max((d.score for d in own if is_symptom(d)), default=0.0)
        grown = min(1.0, max(0.0, traffic_factor(service, found) - 1.0))
        return max(busy, 0.5 * felt, 0.6 * grown)

    likely = max(routes, key=lambda s: (pressed(s) + (0.5 if s in named else 0.0), s), default=edge)
    force = pressed(likely)
    if likely in named or (force > 0.2 and force + 0.2 >= pressed(edge)):
        return likely, force
    return edge, pressed(edge)
