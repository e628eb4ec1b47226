"""Finds hostile traffic at the edge of the system, and the service that it targets.

A flash crowd differs from an attack in its senders and its outcome (Jung, Krishnamurthy & Rabinovich, *Flash crowds and
denial of service attacks*, WWW 2002). A crowd consists of returning customers who send requests at the usual rate and
make purchases. An attack comes from few or unknown addresses and makes no purchases.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries
from incident_commander.diagnosis.anomalies.deviations import Deviation, clean_series
from incident_commander.diagnosis.call_graph import find_service_names_in_text
from incident_commander.diagnosis.clues import REFUTING, STRONG, SUPPORTING, Clue, Lead
from incident_commander.diagnosis.logs.patterns import TemplatePattern
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.weights import has_topic_phrase
from incident_commander.diagnosis.words import describe_deviation

from ..incident_reading import IncidentReading
from ..registry import shared_lead_rule
from ..resources import GROWN, compute_traffic_factor, is_symptom, measure_own_exhaustion
from .entry_points import find_edge_services, find_services_behind_edge

_URL_SEPARATORS = re.compile(r"[/?=]")

_MIN_LOAD = 0.2
"""The load, in [0, 1], above which a service is noticeably under pressure."""
_SYMPTOM_LOAD_WEIGHT = 0.5
"""How much latency or errors count as load, compared with a saturated CPU. They have many other causes."""
_TRAFFIC_LOAD_WEIGHT = 0.6
"""How much doubled traffic counts as load, compared with a saturated CPU. The service may have room for it."""
_LOGGED_TARGET_BONUS = 0.5
"""The load that is added to a service that the edge's logs mention, when the target is chosen."""
_EDGE_LOAD_MARGIN = 0.2
"""How much more loaded than a service behind it the edge must be to count as the target. It sees every attack."""

_FULL_REFUSAL_SCORE = 0.5
"""The deviation score at which refused requests count fully. An edge refuses only a part of an attack."""
_MIN_ADDED_TRAFFIC_SHARE = 0.02
"""The least additional traffic that is assumed, as a share of the usual traffic, so that noise is not magnified."""
_CROWD_SUSPICIOUS_FACTOR = 2.0
"""A harmless crowd may have this many times the usual share of suspicious clients, because it brings new visitors."""
_FULL_SUSPICIOUS_EXCESS = 0.3
"""The share of the additional requests, beyond what a crowd explains, at which suspicious clients count fully."""

_MIN_CONVERSION_SAMPLES = 20
"""With fewer samples, the usual conversion rate cannot be told apart from the current one."""
_RECENT_CONVERSION_SAMPLES = 8
"""The number of latest samples whose median is the current conversion rate."""
_MIN_CUSTOMER_CONVERSION = 0.5
"""Additional requests come from customers if they lead to purchases at more than this share of the usual rate."""


@dataclass(frozen=True, slots=True)
class _AttackSigns:
    """The signs of an attack at one edge service.

    Attributes:
        suspicious_clients: Rises in the share of requests that come from few or unknown sources.
        refusals: Rises in the requests that the edge blocks or rate-limits.
        challenges: Log patterns about challenged or blocked clients.
    """

    suspicious_clients: list[Deviation]
    refusals: list[Deviation]
    challenges: list[TemplatePattern]

    @property
    def edge_is_defending(self) -> bool:
        return bool(self.refusals or self.challenges)


@shared_lead_rule
def hostile_traffic(reading: IncidentReading) -> Iterator[Lead]:
    """For each edge service that receives hostile requests, suggest an attack on the most loaded service behind it."""
    for edge in find_edge_services(reading.telemetry, reading.graph):
        signs = _attack_signs(edge, reading)
        if not signs.suspicious_clients and not signs.edge_is_defending:
            continue
        lead = _attack_lead(edge, signs, reading)
        if lead.support >= SUPPORTING:
            yield lead


def _attack_signs(edge: ServiceName, reading: IncidentReading) -> _AttackSigns:
    deviations = [d for d in reading.harmful if d.series.service == edge]
    return _AttackSigns(
        suspicious_clients=[d for d in deviations if d.meaning.kind == "clients"],
        refusals=[d for d in deviations if d.meaning.kind == "refusals"],
        challenges=[p for p in reading.patterns if p.service == edge and has_topic_phrase("challenged", p.example)],
    )


def _attack_lead(edge: ServiceName, signs: _AttackSigns, reading: IncidentReading) -> Lead:
    """Collect the clues for and against an attack that enters at an edge service."""
    target = _attacked_service(edge, signs.challenges, reading)
    load = _load_of(target, reading)
    growth = compute_traffic_factor(edge, reading.deviations)

    clues = list(_clues_at_edge(signs, growth))
    if load > _MIN_LOAD:
        what = f"{target} is under load while the suspicious requests arrive."
        clues.append(Clue("metrics", what, SUPPORTING * load))
    if purchases := _purchases_clue(edge, growth, reading):
        clues.append(purchases)
    has_no_effect = load < _MIN_LOAD and growth < GROWN
    if has_no_effect and not signs.edge_is_defending:
        what = f"Only one request count is unusual at {edge}, so it may be a measurement error."
        clues.append(Clue("metrics", what, REFUTING))

    onsets = [d.onset for d in (*signs.suspicious_clients, *signs.refusals)]
    onset = min(onsets, default=reading.telemetry.onset_hint.timestamp())
    return Lead(target, "attack_traffic", onset, tuple(clues), concern=0.0)


def _clues_at_edge(signs: _AttackSigns, growth: float) -> Iterator[Clue]:
    for deviation in signs.suspicious_clients:
        yield _suspicious_clients_clue(deviation, growth)
    for refusal in signs.refusals:
        strength = SUPPORTING * min(1.0, refusal.score / _FULL_REFUSAL_SCORE)
        yield Clue("metrics", describe_deviation(refusal), strength, refusal.onset)
    if signs.challenges:
        pattern = signs.challenges[0]
        yield Clue("logs", pattern.sentence, STRONG, pattern.first_seen.timestamp())


def _suspicious_clients_clue(deviation: Deviation, growth: float) -> Clue:
    """Return a clue about the share of the additional requests that come from few or unknown sources."""
    scale = deviation.capacity or 1.0
    usual_share = deviation.excursion.baseline / scale
    current_share = deviation.excursion.latest / scale
    # Both amounts of added traffic are multiples of the usual traffic.
    added_suspicious = max(current_share * growth - usual_share, 0.0)
    added_total = max(growth - 1.0, added_suspicious, _MIN_ADDED_TRAFFIC_SHARE)
    share_of_added = min(1.0, added_suspicious / added_total)

    excess = share_of_added - _CROWD_SUSPICIOUS_FACTOR * usual_share
    weight = float(np.clip(excess / _FULL_SUSPICIOUS_EXCESS, 0.0, 1.0))
    what = f"{describe_deviation(deviation)} That is {share_of_added:.0%} of the additional requests."
    return Clue("metrics", what, deviation.excursion.score * weight)


def _purchases_clue(edge: ServiceName, growth: float, reading: IncidentReading) -> Clue | None:
    """Return evidence against an attack if the additional requests lead to purchases.

    Unknown clients alone do not prove an attack, because a marketing campaign also brings them.
    """
    if growth < GROWN:
        return None
    for series in reading.series.get(edge, ()):
        if infer_metric_meaning(series.metric, series.unit).kind != "conversion":
            continue
        conversion = _conversion_of_added_traffic(series, growth)
        if conversion > _MIN_CUSTOMER_CONVERSION:
            what = f"The additional requests at {edge} lead to purchases at {conversion:.0%} of the usual rate."
            return Clue("metrics", what, REFUTING * conversion)
    return None


def _conversion_of_added_traffic(conversion: MetricSeries, growth: float) -> float:
    """Return the conversion rate of the additional requests as a share of the usual rate, up to 1, or 0 if unknown."""
    _, values = clean_series(conversion.timestamps, conversion.values)
    if values.size < _MIN_CONVERSION_SAMPLES:
        return 0.0
    usual_rate = float(np.median(values[: values.size // 2]))
    if usual_rate <= 0:
        return 0.0
    current_rate = float(np.median(values[-_RECENT_CONVERSION_SAMPLES:]))
    added_purchases = current_rate * growth - usual_rate
    expected_purchases = usual_rate * (growth - 1.0)
    return min(added_purchases / expected_purchases, 1.0)


def _attacked_service(edge: ServiceName, challenges: list[TemplatePattern], reading: IncidentReading) -> ServiceName:
    """Return the likeliest target behind an edge service, or the edge service itself if there is none."""
    backends = find_services_behind_edge(edge, reading.telemetry, reading.graph)
    logged = _backends_in_logs(backends, challenges, reading)

    def likelihood(service: ServiceName) -> tuple[float, ServiceName]:
        bonus = _LOGGED_TARGET_BONUS if service in logged else 0.0
        return _load_of(service, reading) + bonus, service

    likeliest = max(backends, key=likelihood, default=edge)
    if likeliest in logged:
        return likeliest
    load = _load_of(likeliest, reading)
    if load > _MIN_LOAD and load + _EDGE_LOAD_MARGIN >= _load_of(edge, reading):
        return likeliest
    return edge


def _backends_in_logs(
    backends: tuple[ServiceName, ...], challenges: list[TemplatePattern], reading: IncidentReading
) -> set[ServiceName]:
    """Return the services whose names appear in the URLs of challenged requests."""
    logged: set[ServiceName] = set()
    for pattern in challenges:
        logged.update(find_service_names_in_text(_URL_SEPARATORS.sub(" ", pattern.example), backends))
    # A path such as /search need not lead to the service of that name, so traffic must confirm it where it can.
    busier = {service for service in backends if compute_traffic_factor(service, reading.deviations) >= GROWN}
    return logged & busier if busier else logged


def _load_of(service: ServiceName, reading: IncidentReading) -> float:
    """Return how loaded a service is, in [0, 1], judging by its CPU, its symptoms and its traffic."""
    deviations = [d for d in reading.harmful if d.series.service == service]
    cpu = max((measure_own_exhaustion(d) for d in deviations if d.meaning.resource == "cpu"), default=0.0)
    symptoms = max((d.score for d in deviations if is_symptom(d)), default=0.0)
    added_traffic = min(1.0, max(0.0, compute_traffic_factor(service, reading.deviations) - 1.0))
    return max(cpu, _SYMPTOM_LOAD_WEIGHT * symptoms, _TRAFFIC_LOAD_WEIGHT * added_traffic)
