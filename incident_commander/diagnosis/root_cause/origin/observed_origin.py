"""Traces an alerting service's latency or errors to their origin, and returns the result as clues for the diagnosis."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, MetricSeries
from incident_commander.diagnosis.call_graph import CallGraph
from incident_commander.diagnosis.clues import Clue

from .excess_errors import CallMetrics, Harm, compute_sample_severity
from .localisation import BlamedNode, Localisation, localise_origin
from .metric_tables import build_error_table, build_latency_table, build_time_grid

_RULED_OUT_BLAME_SHARE = 0.08
"""A service is ruled out if its blame is at most this fraction of the average blame per service."""
_MAX_UNMEASURED_SHARE = 0.25
"""The share of the problem that may fall into gaps in a service's metrics. It allows for a few missed scrapes."""
_USUAL_QUANTILE = 0.95
"""The quantile of the reference period above which a value is abnormal. That period may include the first failures."""


@dataclass(frozen=True, slots=True)
class ObservedOrigin:
    """The origin of an alerting service's problem.

    Attributes:
        symptom: The kind of metric that was analysed, which is latency or errors.
        localisation: The ranking, which has no suspects if nothing is unusual.
        clues: One clue for the alerting service and one for each dependency that has metrics. Empty if there are
            no suspects. A clue that a gap in the metrics may have caused is left out.
    """

    symptom: Harm
    localisation: Localisation
    clues: Mapping[ServiceName, Clue]


def find_observed_origin(
    metrics: Sequence[MetricSeries],
    graph: CallGraph,
    alerting: ServiceName,
    onset: float,
    until: float,
    harm: Harm | None = None,
) -> ObservedOrigin | None:
    """Find the origin of an alerting service's problem from the latency, errors and traffic of all services.

    A clue's strength is the service's share of the blame. If the service has less than the average share, the strength
    is negative instead, down to -1.

    Args:
        onset: When the problem began, in seconds since the epoch. Samples from well before this time form the reference
            period.
        until: The end of the window.
        harm: The kind of metric that the alert is about (latency or errors). If None, the more unusual of the two is
            used.

    Returns:
        The origin, or None if the alerting service has no latency or error metric, or too few samples around the onset.
    """
    grid = build_time_grid([series for series in metrics if series.service == alerting], onset, until)
    if grid is None:
        return None
    calls = {str(caller): callees for caller, callees in graph.callees.items()}
    origins = []
    for table in (build_latency_table(metrics, grid), build_error_table(metrics, grid)):
        if table is None or alerting not in table.nodes:
            continue
        localisation = localise_origin(calls, alerting, table)
        origin = ObservedOrigin(table.symptom, localisation, _clues(localisation, table, graph, alerting))
        if table.symptom == harm:
            return origin
        origins.append(origin)
    return min(origins, key=lambda origin: (origin.localisation.chance, origin.symptom), default=None)


def _clues(
    localisation: Localisation, table: CallMetrics, graph: CallGraph, alerting: ServiceName
) -> dict[ServiceName, Clue]:
    if not localisation.suspects:
        return {}
    suspects = {suspect.node: suspect for suspect in localisation.suspects}
    measured = sorted({alerting, *graph.dependencies(alerting)}.intersection(table.nodes))
    clues = {}
    for service in measured:
        suspect = suspects.get(service) or BlamedNode(service, probability=0.0, evidence=())
        strength = _clue_strength(suspect.probability, len(measured))
        if strength > 0:
            what = " ".join(suspect.evidence)
        else:
            what = f"{suspect.probability:.0%} of the problem in {alerting} originates in {service}."
        clues[service] = Clue("metrics", what, strength)
    return _remove_clues_from_gaps(clues, table, graph, alerting)


def _remove_clues_from_gaps(
    clues: dict[ServiceName, Clue], table: CallMetrics, graph: CallGraph, alerting: ServiceName
) -> dict[ServiceName, Clue]:
    """Return the clues without those that take a gap in the metrics of a dependency for a sign of its health.

    Such a dependency is not ruled out. If it was abnormal when its metrics stopped, it probably went on to fail
    completely, so the blame that is left for its callers says nothing either.
    """
    alerting_values = table.window[:, table.nodes.index(alerting)]
    severity = compute_sample_severity(alerting_values, float(np.nanmin(alerting_values)))
    unknown: set[ServiceName] = set()
    for service in (service for service, clue in clues.items() if clue.strength < 0):
        column = table.nodes.index(service)
        # A service that is no longer called has no latency or error ratio either, but its calls are still counted.
        is_gap = np.isnan(table.window[:, column]) & np.isnan(table.window_calls[:, column])
        if severity[is_gap].sum() > _MAX_UNMEASURED_SHARE * severity.sum():
            was_abnormal = _was_abnormal_before_gaps(table.reference[:, column], table.window[:, column])
            unknown.update((service, *graph.dependents(service)) if was_abnormal else (service,))
    return {service: clue for service, clue in clues.items() if service not in unknown}


def _was_abnormal_before_gaps(reference: FloatArray, window: FloatArray) -> bool:
    """Return whether a service's last values before the gaps in a window were above its usual range."""
    last_values = window[:-1][np.isfinite(window[:-1]) & np.isnan(window[1:])]
    usual_values = reference[np.isfinite(reference)]
    return bool(
        last_values.size and usual_values.size and np.median(last_values) > np.quantile(usual_values, _USUAL_QUANTILE)
    )


def _clue_strength(probability: float, service_count: int) -> float:
    """Return the probability itself if it is at least an equal share, and a value in [-1, 0) otherwise."""
    share_of_average = probability * service_count
    if share_of_average >= 1:
        return probability
    return max(-1.0, math.log(max(share_of_average, _RULED_OUT_BLAME_SHARE), 1 / _RULED_OUT_BLAME_SHARE))
