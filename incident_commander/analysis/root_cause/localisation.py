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
from .blame import Calls, blame_of, callees_seen, reached_from
from .excess_errors import Baseline, CallMetrics, Excess, Harm, baselines_of, course_of, excess_of

SIGNIFICANT = 0.01
"""Accepted probability of naming a cause in normal times."""
_LOOKS = 2
"""Number of tests: the target alone, and the target with the services it calls."""
_HOPELESS = 0.2
"""Tail probability of the target above which its callees are not tested."""
_SIDE = 0.1
"""Weight of the other metric (errors for latency, and vice versa) in the blame."""
_STAYED, _MOVED = 1.0, 10.0
"""How far levels may have drifted since the reference, in units of a row's spread, if they stayed or if they moved."""
_LEAST_ROWS = 8
"""Fewest rows of a reference from which a correlation is computed."""
_SHARPNESS, _UNSEEN = 1.75, 0.01
"""The probability of a cause is proportional to its blame to this power; the second value is the probability that no
named service is the cause. Both were fitted on simulated companies with faults anywhere; the tests use other seeds."""
_LEAST = 1e-3
"""Services with less blame are not listed."""


@dataclass(frozen=True, slots=True)
class Suspect:
    """A service that may have caused the problem.

    Attributes:
        score: Its share of the blame, in [0, 1].
        probability: That it is the cause, in [0, 1], given that there is one.
        excess: What it added over the window: seconds, or failed calls.
        own: The part of the excess that its callees do not explain.
        deviation: Its excess in standard errors.
        evidence: The observations, a sentence each.
    """

    node: str
    score: float
    probability: float
    excess: float
    own: float
    deviation: float
    evidence: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Localisation:
    """The suspects, the likeliest first; none if the alerting service behaves as usual.

    Attributes:
        chance: The probability of a window like this in normal times.
        reason: Why nobody is named, or "".
    """

    target: str
    chance: float
    suspects: tuple[Suspect, ...]
    reason: str = ""


def localise(calls: Calls, target: str, alerted: CallMetrics, other: CallMetrics | None = None) -> Localisation:
    """Rank the services that may have caused the latency or errors of `target`.

    Args:
        calls: The services that each service calls. May have cycles, unconnected parts and services without metrics.
        target: The alerting service, a column of `alerted`.
        alerted: The metric that is alerted on.
        other: The other metric, over the same rows, possibly with other nodes; it decides where the first does not.

    Raises:
        ValueError: `target` has no metrics.
    """
    if target not in alerted.nodes:
        raise ValueError(f"the alerting service {target!r} is not among the {len(alerted.nodes)} with metrics")
    column = alerted.nodes.index(target)
    past, now = alerted.reference[:, column], alerted.window[:, column]
    departure = departure_of(past, now)
    views = _views(departure, past, now, alerted)
    chance = min(1.0, _LOOKS * departure.probability)
    if chance > SIGNIFICANT:
        chance = min(chance, _LOOKS * _with_callees(departure, calls, target, alerted, views[0].excess))
    if chance > SIGNIFICANT:
        return Localisation(
            target, chance, (), (f"{target} behaves as usual: values like these are not rare (p = {chance:.2g}).")
        )

    blame: dict[str, float] = {}
    besides = () if other is None else baselines_of(other)
    for view in views:
        for node, part in _blame(calls, target, alerted, other, besides, view).items():
            blame[node] = blame.get(node, 0.0) + view.weight * part
    named = sorted((node for node in blame if blame[node] >= _LEAST), key=lambda node: (-blame[node], node))
    sharpened = {node: blame[node] ** _SHARPNESS for node in named}
    whole = sum(sharpened.values()) / (1.0 - _UNSEEN)
    return Localisation(
        target,
        chance,
        tuple(
            _suspect(node, blame[node], sharpened[node] / whole, calls, target, alerted, views[0].excess)
            for node in named
        ),
    )


@dataclass(frozen=True, slots=True, eq=False)
class _View:
    """What each node added, assuming that levels stayed as in the reference, or that they moved."""

    weight: float
    course: FloatArray
    drift: float
    excess: Excess


def _views(departure: Departure, past: FloatArray, now: FloatArray, metrics: CallMetrics) -> list[_View]:
    """Both views, the likelier first; weighted by how improbable each makes the target's window."""
    said = -np.log(np.maximum([departure.level, departure.rise], np.finfo(np.float64).tiny))
    total = float(said.sum())
    views: list[_View] = []
    known, usual = now[np.isfinite(now)], past[np.isfinite(past)]
    baselines = baselines_of(metrics)
    wells = (
        float(np.median(usual)) if usual.size else 0.0,
        float(np.quantile(known, QUIET)) if known.size else 0.0,
    )
    for weight, well, drift in zip(said / total if total > 0 else (1.0, 0.0), wells, (_STAYED, _MOVED), strict=True):
        course = course_of(now, well)
        views.append(_View(float(weight), course, drift, excess_of(metrics, baselines, course, drift)))
    return sorted(views, key=lambda view: -view.weight)


def _blame(
    calls: Calls,
    target: str,
    alerted: CallMetrics,
    other: CallMetrics | None,
    besides: tuple[Baseline, ...],
    view: _View,
) -> dict[str, float]:  # fmt: skip
    blame = blame_of(calls, target, alerted.nodes, view.excess)
    if other is None:
        return blame
    aside = blame_of(calls, target, other.nodes, excess_of(other, besides, view.course, view.drift))
    return {node: (1 - _SIDE) * part + _SIDE * aside.get(node, 0.0) for node, part in blame.items()}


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
    reached = set(reached_from(calls, target)) - {target}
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


def _suspect(
    node: str, score: float, probability: float, calls: Calls, target: str, metrics: CallMetrics, excess: Excess
) -> Suspect:  # fmt: skip
    amount = dict(zip(metrics.nodes, excess.total.tolist(), strict=True))
    added = amount.get(node, 0.0)
    below = sum(amount[c] for c in callees_seen(calls, node, amount))
    deviation = 0.0
    said: list[str] = []
    if added > 0.0:
        i = metrics.nodes.index(node)
        deviation = float(excess.deviation[i])
        was, became = _worded(metrics.harm, float(excess.usual[i])), _worded(metrics.harm, float(excess.level[i]))
        what = "latency" if metrics.harm == "latency" else "error rate"
        in_step = f", at the same time as that of {target}" if node != target else ""
        said.append(f"The {what} of {node} rose from {was} to {became}{in_step}.")
        coin = f"{number(added)} s of waiting" if metrics.harm == "latency" else f"{number(added)} failed requests"
        at_target = amount[target]
        if node != target and at_target > 0.0:
            said.append(f"In total, that added {coin}, or {added / at_target:.0%} of the increase at {target}.")
        said.append(f"Its dependencies explain {min(1.0, below / added):.0%} of the rise.")
    else:
        said.append(f"{node} shows no such change itself, but other metrics of {target} point to it.")
    return Suspect(node, score, probability, added, max(0.0, added - below), deviation, tuple(said))


def _worded(harm: Harm, value: float) -> str:
    return f"{number(1000 * value)} ms" if harm == "latency" else f"{value * 100:.3g}%"
