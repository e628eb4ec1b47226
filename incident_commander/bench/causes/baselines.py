"""Ranks services by three simple baseline methods, which a diagnosis should outperform."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import Workload
from incident_commander.core.telemetry import FloatArray, MetricSeries, Observations

RECENT_SECONDS = 120.0
"""The pre-alert period that the z-score method compares with earlier data. It covers at least two samples."""
_MIN_SPREAD, _MIN_RELATIVE_SPREAD = 1e-9, 1e-3
"""Small amounts that are added to every spread, so that a constant series gets a finite score."""
_MIN_BASELINE_ROWS = 3


@dataclass(frozen=True, slots=True)
class Baselines:
    """Each method's ranking of the services, top suspect first. A ranking is empty if there are too few metrics.

    Attributes:
        zscore: Ranked by the metric whose recent mean is furthest from its earlier mean, in standard deviations.
        baro: Ranked by a simplified version of BARO (Pham et al., FSE 2024). The method finds one change point across
            all latencies. It then ranks by the metric that deviates most from its earlier median, in interquartile
            ranges.
        least_ready: Ranked by the share of a workload's replicas that are ready, then by name. Empty if there is no
            cluster data.
    """

    zscore: tuple[ServiceName, ...] = ()
    baro: tuple[ServiceName, ...] = ()
    least_ready: tuple[ServiceName, ...] = ()


def compute_baseline_rankings(observations: Observations) -> Baselines:
    """Rank the services by their metrics up to the first alert, and by their ready replicas."""
    counts = ((*each.counts[:2], state.service(each)) for state in observations.clusters for each in state.of(Workload))
    shares = sorted((min(1.0, ready / wanted) if wanted else 1.0, service) for wanted, ready, service in counts)
    return replace(_by_metrics(observations), least_ready=tuple(dict.fromkeys(service for _, service in shares)))


def _by_metrics(observations: Observations) -> Baselines:
    series = [each for each in observations.metrics if each.values.size]
    gaps = [np.median(np.diff(each.timestamps)) for each in series if each.timestamps.size > 1]
    if not gaps:
        return Baselines()
    step, fired = max(1, int(np.median(gaps))), observations.onset_hint.timestamp()
    times = np.unique(np.concatenate([each.timestamps // step * step for each in series]))
    times = times[times <= fired]
    if times.size < 2:
        return Baselines()
    values = np.array([_on_grid(each, times, step) for each in series])
    recent = int(np.count_nonzero(times <= fired - max(RECENT_SECONDS, 2 * step)))
    changed = _change_point(values[["lat" in each.metric.lower() for each in series]])
    return Baselines(
        zscore=_rank_services(series, _zscores(values, recent)) if 1 < recent < times.size else (),
        baro=_rank_services(series, _robust_scores(values, changed)) if changed > 0 else (),
    )


def _on_grid(series: MetricSeries, times: FloatArray, step: int) -> FloatArray:
    """Return the mean of each time step. Empty steps are forward-filled, and leading empty steps are back-filled."""
    steps, of_sample = np.unique(series.timestamps // step * step, return_inverse=True)
    means = np.bincount(of_sample, weights=series.values) / np.bincount(of_sample)
    return np.asarray(means[np.maximum(np.searchsorted(steps, times, side="right") - 1, 0)])


def _zscores(values: FloatArray, cut: int) -> FloatArray:
    usual = values[:, :cut].mean(axis=1)
    return np.asarray(abs(values[:, cut:].mean(axis=1) - usual) / _spread(values[:, :cut].std(axis=1, ddof=1), usual))


def _robust_scores(values: FloatArray, cut: int) -> FloatArray:
    low, median, high = np.quantile(values[:, :cut], (0.25, 0.5, 0.75), axis=1)
    return np.asarray(abs(values[:, cut:] - median[:, None]).max(axis=1) / _spread(high - low, median))


def _spread(spread: FloatArray, level: FloatArray) -> FloatArray:
    return np.asarray(spread + _MIN_SPREAD + abs(level) * _MIN_RELATIVE_SPREAD)


def _change_point(latencies: FloatArray) -> int:
    """Return the row that best splits the standardised latencies [series, row] into two parts with different means.

    Rows in the first third are not considered.
    """
    rows = latencies.shape[1]
    cuts = np.arange(max(_MIN_BASELINE_ROWS, rows // 3), rows - 1)
    if not cuts.size:
        return int(rows - 2)
    centred = latencies - np.median(latencies, axis=1, keepdims=True)
    sums = np.cumsum(centred / (latencies.std(axis=1, ddof=1, keepdims=True) + _MIN_SPREAD), axis=1)
    before = sums[:, cuts - 1]
    explained = before**2 / cuts + (sums[:, -1:] - before) ** 2 / (rows - cuts)
    return int(cuts[np.argmax(explained.sum(axis=0))])


def _rank_services(series: Sequence[MetricSeries], scores: FloatArray) -> tuple[ServiceName, ...]:
    finite = [(-score, each.service) for each, score in zip(series, scores, strict=True) if np.isfinite(score)]
    return tuple(dict.fromkeys(service for _, service in sorted(finite)))
