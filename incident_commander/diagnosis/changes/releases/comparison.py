"""Compares one metric of a release's new instances with that of the old ones, as a canary analysis does.

Anything that affects both groups, such as a failing dependency or more traffic, cancels out (difference in
differences). Only the second half of the period is used, because a new process needs to warm up and a leak takes time
to show.
"""

from dataclasses import dataclass

import numpy as np

from incident_commander.core.telemetry import FloatArray

from .cohorts import Cohorts, DeployedRelease
from .measures import EPSILON, MeasureKind

MIN_LASTING_MINUTES = 3
"""The number of minutes that a difference must last to get its full weight."""
KINDS_WITH_WARM_UP: frozenset[MeasureKind] = frozenset(("latency", "cpu"))
"""The measures that are high while a process starts, compiles its code and fills its caches."""
_WARM_UP_MINUTES = 2
"""The number of minutes after an instance starts during which those measures are ignored."""
_BURSTY_KINDS: frozenset[MeasureKind] = frozenset(("failures", "events"))
"""The measures that are zero most of the time, so that a median would hide them."""
_WORSE_SHARE_OF_GAP = 0.25
"""A minute counts as worse if it exceeds the old level by this share of the typical gap. Less may be noise."""
_SUSTAINED_QUANTILE = 0.25
"""The quantile that stands for the level that the new instances reach most of the time."""
_FINAL_MINUTES = 2
"""A level counts as sustained only if the new instances still reach it within this many minutes of the end."""
_MIN_INSTANCES_FOR_MAJORITY = 3
"""With fewer new instances than this, it is enough that half of them are worse."""


@dataclass(frozen=True, slots=True)
class CohortComparison:
    """The typical values of the new and the old instances.

    Attributes:
        sustained: A level that the new instances reach most of the time, including at the end of the period. Warm-up
            therefore cannot explain this level.
        standard_errors: The mean difference per minute, divided by its standard error.
        net_worse_minutes: The minutes in which the new instances were worse, minus those in which they were better.
        since: The first minute in which the new instances were worse.
        is_concurrent: Whether both groups ran at the same time. If not, `old` was measured before the release.
    """

    new: float
    sustained: float
    old: float
    standard_errors: float
    new_instances: int
    old_instances: int
    net_worse_minutes: int
    since: float
    is_concurrent: bool


def compare_cohorts(release: DeployedRelease, cohorts: Cohorts) -> CohortComparison | None:
    """Compare the new and the old instances over the second half of the time in which both were running.

    If they did not run at the same time, compare the resource usage before and after the release instead. Return None
    if neither is possible.
    """
    if not cohorts.new.size or not cohorts.old.size:
        return None
    kind = cohorts.measure.kind
    times = release.times
    warm_instances = _without_warm_up(cohorts.new, kind)
    new = compute_typical_by_minute(warm_instances, kind)
    old = compute_typical_by_minute(cohorts.old, kind)
    # Instances differ by the machine that they run on, so the worst of the old ones shows what is normal.
    baseline = max(_instance_levels(cohorts.old[:, times < release.began], kind), default=0.0)

    minutes = np.flatnonzero(~np.isnan(new) & ~np.isnan(old))
    is_concurrent = minutes.size >= MIN_LASTING_MINUTES
    if not is_concurrent:
        minutes = np.flatnonzero(~np.isnan(new))
        old = np.full(times.size, baseline)
        if kind not in ("cpu", "memory") or not baseline or not minutes.size:
            return None
    period = minutes[-max(MIN_LASTING_MINUTES + 1, minutes.size // 2) :]

    old_level = max(_level(old[period], kind), 0.0 if kind == "failures" else baseline)
    new_level = _level(new[period], kind)
    instance_levels = _instance_levels(warm_instances[:, period], kind)
    if not _most_exceed(instance_levels, old_level):
        new_level = min(new_level, old_level)  # one bad instance among good new ones is not a bad release

    margin = _WORSE_SHARE_OF_GAP * (new_level - old_level)
    is_worse = new[period] > np.maximum(old[period], old_level) + margin
    is_better = new[period] < old[period]
    first_worse_minute = (compute_typical_by_minute(cohorts.new, kind) > old_level + margin).argmax()
    return CohortComparison(
        new=new_level,
        sustained=_sustained_level(new[period], new_level, kind),
        old=old_level,
        standard_errors=_standard_errors(new[period] - old[period]),
        new_instances=len(instance_levels),
        old_instances=len(_instance_levels(cohorts.old[:, period] if is_concurrent else cohorts.old, kind)),
        net_worse_minutes=int(is_worse.sum() - is_better.sum()),
        since=float(times[first_worse_minute]),
        is_concurrent=is_concurrent,
    )


def compute_typical_by_minute(values: FloatArray, kind: MeasureKind) -> FloatArray:
    """Return the typical value of a group of instances for each minute.

    For failure rates this is the mean, because a single instance may receive few requests.
    """
    typical = np.full(values.shape[1], np.nan)
    has_samples = ~np.isnan(values).all(axis=0)
    if has_samples.any():
        sampled = values[:, has_samples]
        typical[has_samples] = np.nanmean(sampled, axis=0) if kind in _BURSTY_KINDS else np.nanmedian(sampled, axis=0)
    return typical


def _without_warm_up(values: FloatArray, kind: MeasureKind) -> FloatArray:
    if kind not in KINDS_WITH_WARM_UP:
        return values
    has_started = np.maximum.accumulate(~np.isnan(values), axis=1)
    age_minutes = np.cumsum(has_started, axis=1)
    return np.where(age_minutes > _WARM_UP_MINUTES, values, np.nan)


def _level(values: FloatArray, kind: MeasureKind) -> float:
    """Return the median of the values.

    For failures, which may come in bursts, return the mean without the worst minute.
    """
    if kind in _BURSTY_KINDS:
        return float(np.sort(values)[: max(1, values.size - 1)].mean())
    return float(np.median(values))


def _instance_levels(values: FloatArray, kind: MeasureKind) -> list[float]:
    """Return the level of each instance that has samples."""
    instances = (row[~np.isnan(row)] for row in values)
    return [_level(samples, kind) for samples in instances if samples.size]


def _most_exceed(levels: list[float], limit: float) -> bool:
    exceeding = sum(level > limit for level in levels)
    if len(levels) < _MIN_INSTANCES_FOR_MAJORITY:
        return exceeding >= len(levels) / 2
    return exceeding > len(levels) / 2


def _sustained_level(values: FloatArray, level: float, kind: MeasureKind) -> float:
    if kind not in KINDS_WITH_WARM_UP:
        return level
    return float(min(level, np.quantile(values, _SUSTAINED_QUANTILE), values[-_FINAL_MINUTES:].max()))


def _standard_errors(differences: FloatArray) -> float:
    return float(differences.mean() * np.sqrt(differences.size - 1) / max(float(differences.std()), EPSILON))
