"""Finds hostile traffic: who sends the additional requests, and for which service.

A flash crowd and a flood differ in their senders and their outcome (Jung, Krishnamurthy & Rabinovich, *Flash crowds and
denial of service attacks*, WWW 2002): a crowd consists of customers who were seen before, each with the usual request
rate, and they buy; a flood comes from few or unknown addresses and buys nothing.
"""

import re

import numpy as np

from ...domain.base import ServiceName
from ...domain.telemetry import Observations
from ..anomalies.deviations import Deviation, clean
from ..anomalies.metric_kinds import meaning_of
from ..call_graph import CallGraph, mentioned
from ..clues import Clue, Lead
from ..logs.patterns import Pattern
from ..words import sentence
from .entry_points import behind, edges
from .resources import is_symptom, own_strength, traffic_factor

_GROWN = 1.2
_MULTIPLIED, _LESS = 1.8, 0.9
_LEAST = 1.5
_CUSTOMERS = 6.0
_CHALLENGED = ("challenge", "captcha", "user-agent", "bot ", "no cookie", "source list", "rate-based rule")


def attack_leads(
    observations: Observations, found: tuple[Deviation, ...], patterns: tuple[Pattern, ...], graph: CallGraph
) -> tuple[Lead, ...]:
    """Return, for each edge that receives hostile requests, the service they load most."""
    entries = edges(observations, graph)
    return tuple(lead for edge in entries if (lead := _attack(edge, observations, found, patterns, graph)))


def are_repeated(service: ServiceName, found: tuple[Deviation, ...], graph: CallGraph) -> bool:
    """Whether callers retry failed calls: a service gets many more requests but sends fewer to its callees.

    Such a loop continues after its cause is gone; shedding load ends it, more capacity may not (Bronson et al.,
    *Metastable failures in distributed systems*, HotOS 2021).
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
    challenged = [p for p in patterns if p.service == edge and any(w in p.example.lower() for w in _CHALLENGED)]
    if not strange and not challenged and not refused:
        return None
    target, pressed = _target(edge, behind(edge, observations, graph), found, challenged)
    growth = traffic_factor(edge, found)
    clues = [_strangers(d, growth) for d in strange]
    clues += [Clue("metrics", sentence(d), 1.5 * min(1.0, 2.0 * d.score), d.onset) for d in refused]
    clues += [Clue("logs", p.sentence, 2.5, p.first_seen.timestamp()) for p in challenged[:1]]
    if pressed > 0.2:
        clues.append(Clue("metrics", f"{target} is under load while the suspicious requests arrive.", 1.5 * pressed))
    clues += _buyers(edge, observations, growth)
    if not refused and not challenged and pressed < 0.2 and growth < _GROWN:
        clues.append(
            Clue("metrics", f"Only one request count is unusual at {edge}, so it may be a measurement error.", -6.0)
        )
    lead = Lead(
        service=target,
        fault="attack_traffic",
        onset=min((d.onset for d in (*strange, *refused)), default=observations.onset_hint.timestamp()),
        clues=tuple(clues),
        concern=0.0,
    )
    return lead if lead.weight >= _LEAST else None


def _strangers(deviation: Deviation, growth: float) -> Clue:
    """How many of the additional requests come from few or unknown sources, compared with the usual share."""
    excursion, whole = deviation.excursion, deviation.capacity or 1.0
    usual, now = excursion.baseline / whole, excursion.latest / whole
    more = max(now * growth - usual, 0.0)
    of_those = min(1.0, more / max(growth - 1.0, more, 0.02))
    what = f"{sentence(deviation)} That is {of_those:.0%} of the additional requests."
    return Clue(
        "metrics", what, 4.0 * deviation.excursion.score * float(np.clip((of_those - 2.0 * usual) / 0.3, 0.0, 1.0))
    )


def _buyers(edge: ServiceName, observations: Observations, growth: float) -> list[Clue]:
    """Evidence against an attack: the additional requests buy as customers do. A campaign brings new clients, too."""
    if growth < _GROWN:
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
            return [Clue("metrics", what, -_CUSTOMERS * min(buy, 1.0))]
    return []


def _target(
    edge: ServiceName, routes: tuple[ServiceName, ...], found: tuple[Deviation, ...], challenged: list[Pattern]
) -> tuple[ServiceName, float]:
    """The service that the requests target and how loaded it is: one behind the edge, else the edge itself."""
    named = {name for pattern in challenged for name in mentioned(re.sub(r"[/?=]", " ", pattern.example), routes)}
    if busier := {service for service in routes if traffic_factor(service, found) >= _GROWN}:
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
