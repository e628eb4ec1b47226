"""Finds which service in a call graph caused an alerting service's latency or errors, using only metrics.

The analysis first tests whether the alerting service is abnormal compared with its reference period. The service is
tested both alone and together with its most unusual dependency. The analysis then measures how much latency or errors
each service added while the alerting service was affected (`excess_errors`), and traces the excess to its origin
(`blame`). A service that merely drifted since the reference period shows no excess, and no service is blamed under
normal conditions.
"""

from dataclasses import dataclass

import numpy as np

from ....domain.telemetry import FloatArray
from ....domain.texts.wording import number
from ...anomalies.departure import QUIET, Departure, departure_of
from ...call_graph import reached_from
from .blame import Calls, blame_of, callees_seen
from .excess_errors import CallMetrics, Excess, Harm, course_of, excess_of

SIGNIFICANT = 0.01
"""The accepted probability of reporting a cause when nothing is wrong."""
_LOOKS = 2
"""The number of tests in the correction for multiple testing.

One test examines the alerting service alone, and the other includes its dependencies.
"""
_HOPELESS = 0.2
"""The dependencies are not tested if the alerting service's own tail probability (p-value) is above this value."""
_STAYED, _MOVED = 1.0, 10.0
"""How far a service's level is assumed to have drifted since the reference period.

Both values are in standard deviations of a sample. `_STAYED` applies to stable levels, and `_MOVED` applies to levels
that drift.
"""
_LEAST_ROWS = 8
"""The minimum number of reference samples needed to compute a correlation."""
_SHARPNESS, _UNSEEN = 1.75, 0.01
"""The exponent that converts blame to a probability, and the probability that no listed service is the cause.

Both were fitted on simulated systems with faults in any service. The tests use different seeds.
"""
_LEAST_BLAME = 1e-3
"""The minimum blame for a service to be listed as a suspect."""


@dataclass(frozen=True, slots=True)
class Suspect:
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
    suspects: tuple[Suspect, ...]


def localise(calls: Calls, target: str, alerted: CallMetrics) -> Localisation:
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
    past, now = alerted.reference[:, column], alerted.window[:, column]
    departure = departure_of(past, now)
    excess = _excess(departure, past[np.isfinite(past)], now, alerted)
    chance = min(1.0, _LOOKS * departure.probability)
    if chance > SIGNIFICANT:
        chance = min(chance, _LOOKS * _with_callees(departure, calls, target, alerted, excess))
    if chance > SIGNIFICANT:
        return Localisation(chance, ())
    blame = blame_of(calls, target, alerted.nodes, excess)
    named = sorted((node for node in blame if blame[node] >= _LEAST_BLAME), key=lambda node: (-blame[node], node))
    whole = sum(blame[node] ** _SHARPNESS for node in named) / (1.0 - _UNSEEN)
    suspects = (Suspect(n, blame[n] ** _SHARPNESS / whole, _evidence(n, calls, target, alerted, excess)) for n in named)
    return Localisation(chance, tuple(suspects))


def _excess(departure: Departure, usual: FloatArray, now: FloatArray, metrics: CallMetrics) -> Excess:
    """Return the latency or errors that each node added.

    The baseline is the period in which the alerting service's samples were lowest. If that service's whole level has
    shifted, the baseline is the reference period instead.
    """
    if departure.rise <= departure.level and departure.rise < 1.0:
        return excess_of(metrics, course_of(now, float(np.quantile(now[np.isfinite(now)], QUIET))), _MOVED)
    return excess_of(metrics, course_of(now, float(np.median(usual)) if usual.size else 0.0), _STAYED)


def _with_callees(departure: Departure, calls: Calls, target: str, metrics: CallMetrics, excess: Excess) -> float:
    """Return the lowest tail probability from combining the target with each dependency (Fisher 1925, s. 21.1).

    Two services that always rise together count as one piece of evidence. The more they are correlated in the reference
    period, the closer the result is to the geometric mean of the two probabilities (Brown 1975).
    """
    at_target = min(1.0, 2.0 * min(departure.probability, departure.blip))
    if at_target > _HOPELESS:
        return 1.0
    column = metrics.nodes.index(target)
    reached = set(reached_from(target, calls))
    columns = [i for i, node in enumerate(metrics.nodes) if node in reached]
    least = 1.0
    for i in columns:
        if excess.total[i] > 0.0:
            tail = departure_of(metrics.reference[:, i], metrics.window[:, i]).probability
            product = max(at_target * min(1.0, len(columns) * tail), float(np.finfo(np.float64).tiny))
            together = _correlation(metrics.reference[:, column], metrics.reference[:, i])
            apart = float(np.log(product * (1.0 - np.log(product))))
            least = min(least, float(np.exp((1.0 - together) * apart + together * np.log(product) / 2.0)))
    return least


def _correlation(one: FloatArray, other: FloatArray) -> float:
    """Return Spearman's correlation, clamped to [0, 1].

    It is 1 if there are too few samples, and 0 for a constant series.
    """
    both = np.isfinite(one) & np.isfinite(other)
    if int(both.sum()) < _LEAST_ROWS:
        return 1.0
    ranks = [np.searchsorted(np.sort(each[both]), each[both]).astype(np.float64) for each in (one, other)]
    centred = [each - each.mean() for each in ranks]
    size = float(np.sqrt((centred[0] @ centred[0]) * (centred[1] @ centred[1])))
    return max(0.0, float(centred[0] @ centred[1]) / size) if size > 0.0 else 0.0


def _evidence(node: str, calls: Calls, target: str, metrics: CallMetrics, excess: Excess) -> tuple[str, ...]:
    amount = dict(zip(metrics.nodes, excess.total.tolist(), strict=True))
    added = amount.get(node, 0.0)
    if added <= 0.0:
        return (f"{node} shows no clear rise itself, but none of its dependencies explains the problem.",)
    i = metrics.nodes.index(node)
    was, became = _worded(metrics.harm, float(excess.usual[i])), _worded(metrics.harm, float(excess.level[i]))
    what, unit = ("latency", "s of waiting") if metrics.harm == "latency" else ("error rate", "failed requests")
    in_step = f", at the same time as that of {target}" if node != target else ""
    said = [f"The {what} of {node} rose from {was} to {became}{in_step}."]
    if node != target and amount[target] > 0.0:
        share = added / amount[target]
        part = f"or {share:.0%} of" if share <= 1.0 else "which is enough to explain all of"
        said.append(f"In total, that added {number(added)} {unit}, {part} the increase at {target}.")
    if not (measured := callees_seen(calls, node, amount)):
        return tuple(said)
    below = sum(amount[c] for c in measured)
    part = f"{min(1.0, below / added):.0%}" if round(below / added, 2) else "None"
    return (*said, f"{part} of the increase came from its measured dependencies.")


def _worded(harm: Harm, value: float) -> str:
    return f"{number(1000 * value)} ms" if harm == "latency" else f"{value * 100:.3g}%"
