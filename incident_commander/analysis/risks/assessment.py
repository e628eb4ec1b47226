"""Turns the history of a resource into a risk, and judges later whether the risk came true or was removed."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime

import numpy as np

from ...domain.findings import Defect
from ...domain.risk import Capacity, Risk, risk_id
from ...domain.telemetry import Change, FloatArray
from ..anomalies.deviations import clean
from ..forecast import Forecast, time_to_limit
from ..forecast.trend_line import line_to_limit
from .growth import BLOCKS, LONGEST_HORIZON_SECONDS, Growth, find_growth, moving, restarts, scale_of
from .sentences import ADVICE, expiry_evidence, growth_evidence, headline

_PLOTTED_POINTS = 60
_LIKELY = 0.8
_OVERDUE = 0.75
"""A renewal is overdue when the time left is below this share of the time that was left at earlier renewals."""
_LEAST_ERROR = 0.1
"""The smallest distance from the median to each end of the interval, as a share of the time left."""
_FULL = 0.995
"""The share at which a resource counts as exhausted. Writes and allocations fail slightly before the limit."""


def assess(capacity: Capacity, now: datetime, changes: Sequence[Change] = ()) -> Risk | None:
    """Return the risk that a resource runs out, or None. Of those that have run out, only an expiry is a risk."""
    times, values, limit = _rising(capacity, now)
    has_expired = capacity.kind == "expiry" and times.size and values[-1] > limit and (times.size < 2 or np.ptp(values))
    if capacity.is_elastic or not times.size or (values[-1] >= limit and not has_expired):
        return None
    if capacity.kind == "expiry":
        left, renewed_at = limit - float(values[-1]), _left_at_renewal(times, values, limit)
        if left > LONGEST_HORIZON_SECONDS or (renewed_at is not None and left > max(0, _OVERDUE * renewed_at)):
            return None
        evidence = expiry_evidence(_time(times[-1] + left), renewed_at, has_expired=left < 0)
        return _risk(capacity, now, Forecast(1.0, left, left, left, 1.0, float(values[-1])), evidence)
    growth = find_growth(times, values, limit)
    if growth is None or now.timestamp() - times[-1] > BLOCKS * growth.block_seconds:
        return None
    # Growth that is close to the noise must have been visible a little earlier too.
    ends = np.searchsorted(times, times[-1] - growth.block_seconds * np.array((0.5, 0.75, 1.0)), side="right")
    persists = growth.is_plain or any(find_growth(times[:end], values[:end], limit) for end in ends)
    if not persists or (forecast := _forecast(growth, limit)) is None:
        return None
    began = _time(_onset(times, values, growth))
    evidence = growth_evidence(capacity, growth, began, now, changes, len(restarts(values, limit)))
    return _risk(capacity, now, forecast, evidence)


def has_crossed(capacity: Capacity, since: datetime) -> bool:
    """Return whether the resource has run out since a time, even if a restart has freed it again."""
    times, values, limit = _rising(capacity)
    after = times >= since.timestamp()
    if not after.any():
        return False
    if capacity.kind == "expiry":
        return bool(values[after].max() >= limit)
    full = limit - (1 - _FULL) * scale_of(values, limit)
    reached = values[after].max() >= (full if values[after][0] < full else limit)
    return bool(reached or after[restarts(values, limit)].any())


def is_clear(capacity: Capacity, since: datetime, now: datetime) -> bool | None:
    """Return whether the data since a fix shows that the limit will not be crossed, or None if it is too early."""
    times, values, limit = _rising(capacity, now)
    after = times > since.timestamp()
    if after.sum() < (1 if capacity.kind == "expiry" else BLOCKS - 1):
        return None
    if values[-1] >= limit:
        return False
    if capacity.kind == "expiry" or capacity.is_elastic:
        return assess(capacity, now) is None
    before = find_growth(times[~after], values[~after], limit)
    times, values = times[after], values[after]
    seen = float(times[-1] - times[0])
    horizon = before.horizon_seconds if before else min(3 * seen, LONGEST_HORIZON_SECONDS)
    line = line_to_limit(times, values, limit, horizon)
    scatter = float(np.median(np.abs(values - line.level - line.slope * (times - times[-1]))))
    if line.seconds is not None and line.slope * seen > 6 * scatter:
        return False
    # If the earlier growth would still cross the limit, wait until it would have stood out from the noise.
    if before and line.level + before.rate * horizon >= limit and before.rate * seen < 6 * scatter:
        return None
    return True


def risk_of_defect(defect: Defect, source: str, now: datetime) -> Risk:
    """Return the risk for a defect that no alert has reported."""
    return Risk(
        id=risk_id(source, defect.service, defect.check, defect.object), service=defect.service, metric=defect.check,
        kind="other", subject=defect.object, what=defect.what, advice=defect.fix, expected_at=defect.since,
        earliest=defect.since, latest=None, probability=1.0, at=now, source=source, cures=defect.cures, defect=defect,
    )  # fmt: skip


def _rising(capacity: Capacity, until: datetime | None = None) -> tuple[FloatArray, FloatArray, float]:
    """Return the times, the values and the limit, with the signs chosen so that the limit is an upper one."""
    times, values = clean(capacity.series.timestamps, capacity.series.values)
    end = np.searchsorted(times, until.timestamp() + 1e-3, side="right") if until else times.size
    sign = 1.0 if capacity.direction == "above" else -1.0
    return times[:end], sign * values[:end], sign * capacity.limit


def _left_at_renewal(times: FloatArray, values: FloatArray, limit: float) -> float | None:
    """Return the least time that may have been left at an earlier renewal, or None if there was no renewal."""
    expiries = times + limit - values
    renewed = np.diff(expiries) > 0.1 * (limit - values[1:]) + 0.5 * np.diff(times)
    return float((expiries[:-1] - times[1:])[renewed].min()) if renewed.any() else None


def _forecast(growth: Growth, limit: float) -> Forecast | None:
    """Forecast the moving peak, mean or trough that grows. Return None unless it is likely to cross the limit."""
    times, curve = moving(growth.statistic, growth.times, growth.values, growth.block_seconds)
    found = time_to_limit(times, curve - curve[-1] + growth.level, limit, "above", 2 * growth.horizon_seconds)
    if found is None or found.probability < _LIKELY or found.earliest is None:
        return None
    # The moving statistic is smoother than the series, so the interval is widened by the unevenness and the noise.
    seconds, factor = (limit - growth.level) / growth.rate, 1 + _LEAST_ERROR + 0.5 * growth.unevenness
    noise = float(np.median(np.abs(np.diff(growth.values, 2)))) / growth.rate
    latest = None if found.latest is None else max(found.latest, seconds * factor + noise)
    return replace(found, seconds=seconds, earliest=min(found.earliest, seconds / factor), latest=latest)


def _onset(times: FloatArray, values: FloatArray, growth: Growth) -> float:
    """Return when the growth began, which is where the series is furthest below a line with half of its slope."""
    return float(times[np.argmin(values - 0.5 * growth.rate * (times - times[-1]))])


def _risk(capacity: Capacity, now: datetime, forecast: Forecast, evidence: str) -> Risk:
    series = capacity.series
    times, values, _ = _rising(capacity, now)
    parts = np.array_split(np.arange(times.size - 1), _PLOTTED_POINTS - 1)
    shown = [*(part[np.argmax(values[part])] for part in parts if part.size), -1]
    sign = 1.0 if capacity.direction == "above" else -1.0
    risk = Risk(
        id=capacity.id, service=series.service, metric=series.metric, kind=capacity.kind, subject=capacity.subject,
        what="", evidence=evidence, advice=ADVICE[capacity.kind], probability=min(1.0, forecast.probability), at=now,
        expected_at=_time(times[-1] + (forecast.seconds or 0.0)),
        earliest=_time(times[-1] + (forecast.earliest or 0.0)),
        latest=None if forecast.latest is None else _time(times[-1] + min(forecast.latest, 365 * 86400.0)),
        unit=series.unit, limit=capacity.limit, direction=capacity.direction,
        points=tuple((float(times[index]), sign * float(values[index])) for index in shown),
        source=capacity.source, locator=capacity.locator, labels=dict(capacity.labels), cures=capacity.cures,
    )  # fmt: skip
    return risk.model_copy(update={"what": headline(risk, now)})


def _time(seconds: float) -> datetime:
    return datetime.fromtimestamp(round(seconds), UTC)
