"""Finds the ways in which the new instances of a release are worse than the old ones, and describes them."""

from collections.abc import Iterator

import numpy as np
import numpy.typing as npt

from incident_commander.core.telemetry import FloatArray, convert_epoch_to_utc
from incident_commander.core.texts.wording import format_count
from incident_commander.diagnosis.clues import DECISIVE, SLIGHT, STRONG, SUPPORTING, Clue

from .cohorts import DeployedRelease
from .comparison import (
    KINDS_WITH_WARM_UP,
    MIN_LASTING_MINUTES,
    CohortComparison,
    compare_cohorts,
    compute_typical_by_minute,
)
from .measures import EPSILON, MINUTE, MeasureKind, ReleaseMeasure, Thresholds

_DISPLAY_NAMES: dict[MeasureKind, str] = {"failures": "failure rate", "cpu": "CPU use", "memory": "memory use"}
_RATIOS: dict[MeasureKind, Thresholds] = {
    "failures": Thresholds(normal=2.0, conclusive=5.0),
    "events": Thresholds(normal=3.0, conclusive=10.0),
    "latency": Thresholds(normal=2.0, conclusive=6.0),
    "cpu": Thresholds(normal=2.0, conclusive=5.0),
    "memory": Thresholds(normal=1.3, conclusive=2.0),
}
"""The thresholds for the ratio of the new instances' value to the old instances' value. Healthy instances vary too."""
_INCREASES: dict[MeasureKind, Thresholds] = {
    "failures": Thresholds(normal=0.005, conclusive=0.04),
    "latency": Thresholds(normal=10.0, conclusive=80.0),
    "cpu": Thresholds(normal=0.1, conclusive=0.5),
    "memory": Thresholds(normal=0.05, conclusive=0.25),
}
"""The thresholds for the absolute difference, which keep a large ratio of two tiny values from counting.

Latency is in milliseconds, and the other values are shares of the requests or of the resource.
"""
_STANDARD_ERRORS = Thresholds(normal=1.5, conclusive=3.0)
"""The thresholds for a difference in failure rate, in standard errors. The rate is noisy if there are few requests."""
_IDLE_MINUTES = Thresholds(normal=1.5, conclusive=5.0)
"""How long a new instance must be idle to count as evidence. Only minutes in which it should have been busy count."""
_NEARLY_FULL_SHARE = 0.9
"""The share of a resource from which a higher usage is a problem in itself."""
_MIN_BUSY_RATIO = 0.15
"""A new instance is idle if its minutes with requests, divided by those of an old instance, are below this ratio."""
_BUSY_QUANTILE = 0.75
"""The quantile that stands for a typical instance. It is above the median, because some run for only a short time."""
_MIN_ABNORMAL_SHARE = 0.5
"""The old instances have a problem too if at least this share of their minutes is abnormal."""


def find_cohort_differences(release: DeployedRelease) -> tuple[Clue, ...]:
    """Return the ways in which the new instances are worse than the old ones, the clearest first."""
    clues = [*_silent_instances(release), *_idle_instances(release), *_worse_metrics(release)]
    return tuple(sorted((clue for clue in clues if clue.strength > 0), key=lambda clue: -clue.strength))


def is_compared(release: DeployedRelease) -> bool:
    """Return whether new and old instances served requests side by side for long enough to be compared."""
    comparisons = (compare_cohorts(release, cohorts) for cohorts in release.request_cohorts)
    return any(comparison is not None and comparison.is_concurrent for comparison in comparisons)


def are_old_instances_above(release: DeployedRelease, measure: ReleaseMeasure, *, level: float, since: float) -> bool:
    """Return whether the old instances were mostly above `level` after `since`, in any metric like `measure`."""
    for cohorts in release.cohorts:
        is_alike = cohorts.measure.kind == measure.kind and cohorts.measure.callee == measure.callee
        if not is_alike or not cohorts.old.size:
            continue
        values = compute_typical_by_minute(cohorts.old, measure.kind)[release.times >= since]
        values = values[~np.isnan(values)]
        if values.size and np.mean(values > level) >= _MIN_ABNORMAL_SHARE:
            return True
    return False


def _worse_metrics(release: DeployedRelease) -> Iterator[Clue]:
    for cohorts in release.cohorts:
        comparison = compare_cohorts(release, cohorts)
        if comparison is None or comparison.sustained <= comparison.old:
            continue
        measure = cohorts.measure
        strength = _size(measure, comparison) * _importance(measure, comparison) * _reliability(measure, comparison)
        yield Clue("metrics", _describe(release, measure, comparison), strength, comparison.since)


def _size(measure: ReleaseMeasure, comparison: CohortComparison) -> float:
    """Score how far the difference is beyond normal variation, in [0, 1]."""
    size = _RATIOS[measure.kind].strength(comparison.sustained / max(comparison.old, EPSILON))
    if measure.unit in ("ratio", "ms") and measure.kind in _INCREASES:
        size = min(size, _INCREASES[measure.kind].strength(comparison.sustained - comparison.old))
    if measure.kind == "failures":
        size *= _STANDARD_ERRORS.strength(comparison.standard_errors)
    return size


def _importance(measure: ReleaseMeasure, comparison: CohortComparison) -> float:
    """Score how much a difference matters, in [0, 1]. A release may need more of a resource and still work well."""
    if measure.is_of_requests:
        return 1.0
    if measure.unit == "ratio" and comparison.new >= _NEARLY_FULL_SHARE:
        return DECISIVE
    if measure.unit == "ratio" or measure.kind == "events":
        return STRONG
    return SUPPORTING


def _reliability(measure: ReleaseMeasure, comparison: CohortComparison) -> float:
    """Score how long the difference lasted, up to 1. A comparison with an earlier period counts less."""
    needed_minutes = MIN_LASTING_MINUTES if measure.kind in KINDS_WITH_WARM_UP else MIN_LASTING_MINUTES - 1
    duration = min(1.0, (comparison.net_worse_minutes - 1) / needed_minutes)
    return duration if comparison.is_concurrent else duration * STRONG


def _describe(release: DeployedRelease, measure: ReleaseMeasure, comparison: CohortComparison) -> str:
    new_value = measure.text(comparison.new)
    old_value = measure.text(comparison.old)
    new_group = "the new instance" if comparison.new_instances == 1 else f"the {comparison.new_instances} new instances"
    old_group = "the old one" if comparison.old_instances == 1 else f"the {comparison.old_instances} old ones"
    contrast = f"on {new_group} of {release.service}, compared with {old_value} on {old_group}"
    if measure.kind == "failures" and measure.callee is None:
        return f"{new_value} of requests fail {contrast}."
    name = _DISPLAY_NAMES.get(measure.kind, measure.name)
    if measure.callee:
        name += f" of requests to {measure.callee}"
    if comparison.is_concurrent:
        return f"The {name} is {new_value} {contrast}."
    return f"The {name} is {new_value} {contrast} before the release."


def _silent_instances(release: DeployedRelease) -> Iterator[Clue]:
    """Yield evidence if the new instances reported no samples at all while the old ones kept reporting."""
    if not release.names_match or not release.cohorts:
        return
    first_step = release.steps[0]
    has_reported = np.maximum.accumulate(_has_samples([cohorts.new for cohorts in release.cohorts]))
    is_silent = (release.times >= first_step + MINUTE) & ~has_reported
    silent_minutes = int(is_silent.sum())
    if _has_samples([cohorts.old for cohorts in release.cohorts])[is_silent].any():
        signs_of_work = release.incoming_request_cohorts or release.request_cohorts or release.cohorts
        missed_minutes = max(_busy_minutes(cohorts.old[:, is_silent]) for cohorts in signs_of_work)
        contrast = "while the old ones kept working"
    else:
        missed_minutes = silent_minutes / 2  # without old instances, nothing shows that there were requests to serve
        contrast = "and no old instances were left"
    # Instances that report later may only have been idle or slow to start.
    strength = _IDLE_MINUTES.strength(missed_minutes) * (SLIGHT if has_reported.any() else DECISIVE)
    sentence = (
        f"The new instances of {release.service} reported no requests or other metrics for "
        f"{format_count(silent_minutes, 'minute')} after {convert_epoch_to_utc(first_step):%H:%M} UTC, {contrast}."
    )
    yield Clue("metrics", sentence, strength, first_step)


def _idle_instances(release: DeployedRelease) -> Iterator[Clue]:
    """Yield evidence if the new instances serve no requests or never call a dependency, unlike the old instances."""
    if not release.request_cohorts:
        return
    has_started = release.times >= release.steps[0] + MINUTE
    is_running = has_started & _has_samples([cohorts.new for cohorts in release.cohorts])
    is_serving = has_started & _has_samples([cohorts.new for cohorts in release.request_cohorts])
    for cohorts in release.request_cohorts:
        callee = cohorts.measure.callee
        period = is_serving if callee else is_running
        expected_minutes = _busy_minutes(cohorts.old[:, period])
        if _busy_minutes(cohorts.new[:, period]) < _MIN_BUSY_RATIO * expected_minutes:
            yield _idle_clue(release, callee, expected_minutes)


def _idle_clue(release: DeployedRelease, callee: str | None, expected_minutes: float) -> Clue:
    # Clients that keep their connections open may simply not have found the new instances yet.
    strength = _IDLE_MINUTES.strength(expected_minutes / 2) * (STRONG if callee else SUPPORTING)
    behaviour = f"sent almost no requests to {callee}" if callee else "served almost no requests"
    since = f"{convert_epoch_to_utc(release.steps[0]):%H:%M} UTC"
    sentence = f"Since {since}, the new instances of {release.service} have {behaviour}, unlike the old ones."
    return Clue("metrics", sentence, strength, release.steps[0])


def _has_samples(groups: list[FloatArray]) -> npt.NDArray[np.bool_]:
    """Return, for each minute, whether any instance has a sample."""
    return np.asarray(~np.isnan(np.concatenate(groups)).all(axis=0))


def _busy_minutes(values: FloatArray) -> float:
    """Return the number of minutes in which a typical instance has a sample, ignoring instances that have none."""
    counts = (~np.isnan(values)).sum(axis=1)
    return float(np.quantile(counts[counts > 0], _BUSY_QUANTILE)) if counts.any() else 0.0
