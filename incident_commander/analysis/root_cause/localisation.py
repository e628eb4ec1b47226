"""Finds which service of a call graph caused the latency or errors of an alerting service, from metrics alone.

First it tests whether there is anything to explain: the tail probability of the alerting service's window under its own
reference, alone or combined with the most unusual service it calls. Then it measures how much latency or errors each
service added in step with it, relative to the rows in which the alerting service was healthy (`excess_errors`), and who
caused that (`blame`). A service that only changed since the reference was taken shows no excess, and nobody is named in
normal times.
"""

from dataclasses import dataclass

import numpy as np

from ...domain.telemetry import FloatArray
from ...domain.texts.wording import number
from ..anomalies.departure import QUIET, Departure, departure_of
from ..call_graph import reached_from
from .blame import Calls, blame_of, callees_seen
from .excess_errors import CallMetrics, Excess, Harm, course_of, excess_of

SIGNIFICANT = 0.01
"""Accepted probability of naming a cause in normal times."""
_LOOKS = 2
"""Number of tests: the target alone, and the target with the services it calls."""
_HOPELESS = 0.2
"""Tail probability of the target above which its callees are not tested."""
_STAYED, _MOVED = 1.0, 10.0
"""How far levels may have drifted since the reference, in units of a row's spread, if they stayed or if they moved."""
_LEAST_ROWS = 8
"""Fewest rows of a reference from which a correlation is computed."""
_SHARPNESS, _UNSEEN = 1.75, 0.01
"""The probability of a cause is proportional to its blame to this power; the second value is the probability that no
named service is the cause. Both were fitted on simulated companies with faults anywhere; the tests use other seeds."""
_LEAST_BLAME = 1e-3
"""Services with less blame are not listed."""


@dataclass(frozen=True, slots=True)
class Suspect:
    """A service that may have caused the problem.

    Attributes:
        probability: That it is the cause, in [0, 1], given that there is one.
        evidence: The observations, a sentence each.
    """

    node: str
    probability: float
    evidence: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Localisation:
    """The suspects, the likeliest first; none if the alerting service behaves as usual.

    Attributes:
        chance: The probability of a window like this in normal times.
    """

    chance: float
    suspects: tuple[Suspect, ...]


def localise(calls: Calls, target: str, alerted: CallMetrics) -> Localisation:
    """Rank the services that may have caused the latency or errors of `target`.

    Args:
        calls: The services that each service calls. May have cycles, unconnected parts and services without metrics.
        target: The alerting service, a column of `alerted`.
        alerted: The metric that is alerted on.

    Raises:
        ValueError: `target` has no metrics.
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
    """What each node added: above its quiet rows or, if the target's level is more unusual, above its reference."""
    if departure.rise <= departure.level and departure.rise < 1.0:
        return excess_of(metrics, course_of(now, float(np.quantile(now[np.isfinite(now)], QUIET))), _MOVED)
    return excess_of(metrics, course_of(now, float(np.median(usual)) if usual.size else 0.0), _STAYED)


def _with_callees(departure: Departure, calls: Calls, target: str, metrics: CallMetrics, excess: Excess) -> float:
    """The least combined tail probability of the target and one service below it (Fisher 1925, s. 21.1).

    Two services that always rise together are one piece of evidence: the stronger their correlation in the reference,
    the closer the combination is to the geometric mean of the tails, which is Fisher's for complete dependence (Brown
    1975).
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
    """Spearman's correlation, in [0, 1]; 1 if there are too few rows, 0 for a series that does not vary."""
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
        said.append(f"In total, that added {number(added)} {unit}, or {share:.0%} of the increase at {target}.")
    below = sum(amount[c] for c in callees_seen(calls, node, amount))
    return (*said, f"Its dependencies explain {min(1.0, below / added):.0%} of the rise.")


def _worded(harm: Harm, value: float) -> str:
    return f"{number(1000 * value)} ms" if harm == "latency" else f"{value * 100:.3g}%"
