"""Finds which service in a call graph caused an alerting service's latency or errors, using only metrics.

The analysis first tests whether the alerting service is abnormal compared with its reference period. The service is
tested both alone and together with its most unusual dependency. The analysis then measures how much latency or errors
each service added while the alerting service was affected (`excess_errors`), and traces the excess to its origin
(`blame`). A service that merely drifted since the reference period shows no excess, and no service is blamed under
normal conditions.
"""

from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray
from incident_commander.core.texts.wording import format_number
from incident_commander.diagnosis.anomalies.departure import QUIET, Departure, measure_departure
from incident_commander.diagnosis.call_graph import find_reachable_services

from .blame import Calls, compute_blame_shares, find_measured_callees
from .excess_errors import CallMetrics, Excess, Harm, compute_sample_severity, estimate_excess

SIGNIFICANCE_LEVEL = 0.01
"""The accepted probability of reporting a cause when nothing is wrong."""
_TEST_COUNT = 2
"""The number of tests in the correction for multiple testing.

One test examines the alerting service alone, and the other includes its dependencies.
"""
_MAX_TARGET_P_VALUE = 0.2
"""The dependencies are not tested if the alerting service's own p-value is above this, because it looks normal."""
_SMALL_DRIFT = 1.0
"""How far levels are assumed to have drifted since the reference period, in standard deviations of a sample."""
_LARGE_DRIFT = 10.0
"""The drift that is assumed if the window has its own healthy samples. They are then trusted over the reference."""
_MIN_CORRELATION_SAMPLES = 8
"""The number of reference samples below which a correlation is mostly chance."""
_BLAME_EXPONENT = 1.75
"""The exponent that converts blame to a probability.

It was fitted on simulated systems with faults in any service. The tests use different seeds.
"""
_UNLISTED_CAUSE_PROBABILITY = 0.01
"""The probability that no listed service is the cause. It was fitted together with `_BLAME_EXPONENT`."""
_MIN_BLAME = 1e-3
"""The share of the blame that a service needs to be listed as a suspect. The walk leaves traces of it everywhere."""


@dataclass(frozen=True, slots=True)
class BlamedNode:
    """A service that may have caused the problem.

    Attributes:
        probability: The probability that this service is the cause, assuming that a cause exists.
        evidence: The observations, one sentence each.
    """

    node: str
    probability: float
    evidence: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Localisation:
    """The suspected services, most likely first. The list is empty if the alerting service behaves normally.

    Attributes:
        chance: The probability of observing such a window under normal conditions.
    """

    chance: float
    suspects: tuple[BlamedNode, ...]


def localise_origin(calls: Calls, target: str, alerted: CallMetrics) -> Localisation:
    """Rank the services that may have caused the latency or errors of `target`.

    Args:
        calls: The services that each service calls. The graph may have cycles, disconnected parts and services without
            metrics.
        target: The alerting service, which must be a column of `alerted`.
        alerted: The metric that the alert is about.

    Raises:
        ValueError: If `target` has no metrics.
    """
    if target not in alerted.nodes:
        raise ValueError(f"the alerting service {target!r} is not among the {len(alerted.nodes)} with metrics")
    column = alerted.nodes.index(target)
    departure = measure_departure(alerted.reference[:, column], alerted.window[:, column])
    excess = _excess_during_problem(alerted, column, departure)
    chance = min(1.0, _TEST_COUNT * departure.probability)
    if chance > SIGNIFICANCE_LEVEL:
        chance = min(chance, _TEST_COUNT * _p_value_with_dependencies(departure, calls, target, alerted, excess))
    if chance > SIGNIFICANCE_LEVEL:
        return Localisation(chance, ())

    probabilities = _cause_probabilities(compute_blame_shares(calls, target, alerted.nodes, excess))
    suspects = (
        BlamedNode(node, probability, _evidence(node, calls, target, alerted, excess))
        for node, probability in probabilities.items()
    )
    return Localisation(chance, tuple(suspects))


def _excess_during_problem(metrics: CallMetrics, target_column: int, departure: Departure) -> Excess:
    """Return the latency or errors that each node added.

    If the alerting service rose within the window, the baseline is the period in which its samples were lowest.
    Otherwise, the baseline is the reference period.
    """
    window = metrics.window[:, target_column]
    rose_within_window = departure.rise <= departure.level and departure.rise < 1.0
    if rose_within_window:
        healthy_value = float(np.quantile(window[np.isfinite(window)], QUIET))
        return estimate_excess(metrics, compute_sample_severity(window, healthy_value), _LARGE_DRIFT)
    reference = metrics.reference[:, target_column]
    reference = reference[np.isfinite(reference)]
    healthy_value = float(np.median(reference)) if reference.size else 0.0
    return estimate_excess(metrics, compute_sample_severity(window, healthy_value), _SMALL_DRIFT)


def _p_value_with_dependencies(
    departure: Departure, calls: Calls, target: str, metrics: CallMetrics, excess: Excess
) -> float:
    """Return the lowest p-value from combining the target with each dependency that has an excess."""
    # Taking the better of two tests doubles the p-value (Bonferroni correction).
    target_p_value = min(1.0, 2 * min(departure.probability, departure.blip))
    if target_p_value > _MAX_TARGET_P_VALUE:
        return 1.0
    target_reference = metrics.reference[:, metrics.nodes.index(target)]
    dependencies = set(find_reachable_services(target, calls))
    columns = [column for column, node in enumerate(metrics.nodes) if node in dependencies]
    lowest = 1.0
    for column in columns:
        if excess.total[column] > 0.0:
            reference = metrics.reference[:, column]
            p_value = measure_departure(reference, metrics.window[:, column]).probability
            corrected = min(1.0, len(columns) * p_value)
            correlation = _correlation(target_reference, reference)
            lowest = min(lowest, _combine_p_values(target_p_value, corrected, correlation))
    return lowest


def _combine_p_values(first: float, second: float, correlation: float) -> float:
    """Combine the p-values of two services (Fisher 1925, s. 21.1).

    Two services that always rise together count as one piece of evidence. The more they are correlated in the reference
    period, the closer the result is to the geometric mean of the two probabilities (Brown 1975).
    """
    product = max(first * second, float(np.finfo(np.float64).tiny))
    log_if_independent = float(np.log(product * (1.0 - np.log(product))))
    log_if_identical = np.log(product) / 2
    return float(np.exp((1.0 - correlation) * log_if_independent + correlation * log_if_identical))


def _correlation(first: FloatArray, second: FloatArray) -> float:
    """Return Spearman's correlation, clamped to [0, 1].

    It is 1 if there are too few samples, and 0 for a constant series.
    """
    in_both = np.isfinite(first) & np.isfinite(second)
    if int(in_both.sum()) < _MIN_CORRELATION_SAMPLES:
        return 1.0
    first_ranks = _centred_ranks(first[in_both])
    second_ranks = _centred_ranks(second[in_both])
    norm = float(np.sqrt((first_ranks @ first_ranks) * (second_ranks @ second_ranks)))
    return max(0.0, float(first_ranks @ second_ranks) / norm) if norm > 0.0 else 0.0


def _centred_ranks(values: FloatArray) -> FloatArray:
    ranks = np.searchsorted(np.sort(values), values).astype(np.float64)
    return np.asarray(ranks - ranks.mean())


def _cause_probabilities(blame: dict[str, float]) -> dict[str, float]:
    """Convert the nodes' blame to the probability that each is the cause, most likely first."""
    suspects = sorted((node for node in blame if blame[node] >= _MIN_BLAME), key=lambda node: (-blame[node], node))
    weights = {node: blame[node] ** _BLAME_EXPONENT for node in suspects}
    total = sum(weights.values()) / (1.0 - _UNLISTED_CAUSE_PROBABILITY)
    return {node: weight / total for node, weight in weights.items()}


def _evidence(node: str, calls: Calls, target: str, metrics: CallMetrics, excess: Excess) -> tuple[str, ...]:
    """Return the sentences that explain why a node is a suspect."""
    totals = dict(zip(metrics.nodes, excess.total.tolist(), strict=True))
    added = totals.get(node, 0.0)
    if added <= 0.0:
        return (f"{node} shows no clear rise itself, but none of its dependencies explains the problem.",)
    sentences = [_describe_rise(node, target, metrics, excess)]
    if node != target and totals[target] > 0.0:
        sentences.append(_describe_contribution(added, target, totals[target], metrics.symptom))
    if callees := find_measured_callees(calls, node, totals):
        sentences.append(_describe_inherited_share(sum(totals[callee] for callee in callees) / added))
    return tuple(sentences)


def _describe_rise(node: str, target: str, metrics: CallMetrics, excess: Excess) -> str:
    column = metrics.nodes.index(node)
    before = _format_value(float(excess.usual[column]), metrics.symptom)
    after = _format_value(float(excess.level[column]), metrics.symptom)
    quantity = "latency" if metrics.symptom == "latency" else "error rate"
    if node == target:
        return f"The {quantity} of {node} rose from {before} to {after}."
    return f"The {quantity} of {node} rose from {before} to {after}, at the same time as that of {target}."


def _describe_contribution(added: float, target: str, added_at_target: float, symptom: Harm) -> str:
    unit = "s of waiting" if symptom == "latency" else "failed requests"
    share = added / added_at_target
    if share <= 1.0:
        return f"In total, that added {format_number(added)} {unit}, or {share:.0%} of the increase at {target}."
    return (
        f"In total, that added {format_number(added)} {unit}, "
        f"which is enough to explain all of the increase at {target}."
    )


def _describe_inherited_share(share: float) -> str:
    if round(share, 2) == 0:
        return "None of the increase came from its measured dependencies."
    return f"{min(1.0, share):.0%} of the increase came from its measured dependencies."


def _format_value(value: float, symptom: Harm) -> str:
    return f"{format_number(1000 * value)} ms" if symptom == "latency" else f"{value * 100:.3g}%"
