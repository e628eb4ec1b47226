"""Turns the history of a resource into a risk, and judges later whether the risk came true or was removed."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime

import numpy as np

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.diagnosis.risk import Capacity, Risk, build_risk_id
from incident_commander.core.telemetry import Change, FloatArray

from ..anomalies.deviations import clean_series
from ..forecast import Forecast, forecast_time_to_limit
from ..forecast.trend_line import extrapolate_line_to_limit
from .cycles import find_restart_indices
from .growth import find_growth
from .lead_time import is_premature
from .renewals import estimate_time_left_at_renewal, needs_attention
from .sentences import ADVICE, describe_expiry_evidence, describe_growth_evidence, format_risk_headline
from .steady_growth import (
    BLOCKS,
    DAY,
    MAX_HORIZON_SECONDS,
    ProjectedGrowth,
    compute_moving_statistic,
    measure_resource_size,
)

_PLOTTED_POINTS = 60
"""The number of points that a risk stores for its chart."""
_MIN_PROBABILITY = 0.8
"""How likely a crossing must be. It is well above even odds, because false warnings teach people to ignore risks."""
_MIN_ERROR_SHARE = 0.1
"""The smallest distance from the median to each end of the interval, as a share of the time left."""
_FULL_SHARE = 0.995
"""The share at which a resource counts as exhausted. Writes and allocations fail slightly before the limit."""
_EARLIER_LOOKS_BLOCKS = np.array((0.5, 0.75, 1.0))
"""How many blocks ago growth that is close to the noise must have been visible too. One of these is enough."""
_REACH_AFTER_FIX = 3
"""The horizon as a multiple of the time since a fix, if the growth before that fix is unknown."""
_MIN_RISE_TO_SCATTER = 6
"""A rise since a fix stands out from the noise once it is this many times the scatter around its line."""
_MAX_SECONDS_AHEAD = 365 * DAY
"""The latest end of an interval. Growth that almost stops would otherwise give a date that cannot be stored."""
_TIME_TOLERANCE_SECONDS = 1e-3
"""A sample this close after a time counts as made at that time, because timestamps are rounded."""


def assess_capacity_risk(capacity: Capacity, now: datetime, changes: Sequence[Change] = ()) -> Risk | None:
    """Return the risk that a resource runs out, or None. Of those that have run out, only an expiry is a risk."""
    times, values, limit = _rising(capacity, now)
    if capacity.is_elastic or not times.size:
        return None
    if capacity.kind == "expiry":
        return _risk_of_expiry(capacity, now, times, values, limit)

    growth = find_growth(times, values, limit)
    if growth is None or is_premature(capacity.kind, growth, times, values, limit):
        return None
    is_outdated = now.timestamp() - times[-1] > BLOCKS * growth.block_seconds
    if is_outdated or not _persists(growth, times, values, limit):
        return None
    forecast = _forecast(growth, limit)
    if forecast is None:
        return None
    began = _time(_onset(times, values, growth))
    evidence = describe_growth_evidence(
        capacity, growth, began=began, now=now, changes=changes, restarts=len(find_restart_indices(values, limit))
    )
    return _risk(capacity, now, forecast, evidence)


def has_crossed(capacity: Capacity, since: datetime) -> bool:
    """Return whether the resource has run out since a time, even if a restart has freed it again."""
    times, values, limit = _rising(capacity)
    after = times >= since.timestamp()
    if not after.any():
        return False
    if capacity.kind == "expiry":
        return bool(values[after].max() >= limit)
    full = limit - (1 - _FULL_SHARE) * measure_resource_size(values, limit)
    was_already_full = values[after][0] >= full
    has_filled = values[after].max() >= (limit if was_already_full else full)
    has_restarted = after[find_restart_indices(values, limit)].any()
    return bool(has_filled or has_restarted)


def is_clear(capacity: Capacity, since: datetime, now: datetime) -> bool | None:
    """Return whether the data since a fix shows that the limit will not be crossed, or None if it is too early."""
    times, values, limit = _rising(capacity, now)
    after = times > since.timestamp()
    min_samples = 1 if capacity.kind == "expiry" else BLOCKS - 1
    if after.sum() < min_samples:
        return None
    if values[-1] >= limit:
        return False
    if capacity.kind == "expiry" or capacity.is_elastic:
        return assess_capacity_risk(capacity, now) is None
    earlier_growth = find_growth(times[~after], values[~after], limit)
    return _has_stopped_growing(times[after], values[after], limit, earlier_growth)


def build_defect_risk(defect: Defect, source: str, now: datetime) -> Risk:
    """Return the risk for a defect that no alert has reported."""
    return Risk(
        id=build_risk_id(source, defect.service, defect.check, defect.object),
        service=defect.service,
        metric=defect.check,
        kind="other",
        subject=defect.object,
        what=defect.what,
        advice=defect.fix,
        expected_at=defect.since,
        earliest=defect.since,
        latest=None,
        probability=1.0,
        at=now,
        source=source,
        cures=defect.cures,
        defect=defect,
    )


def _risk_of_expiry(
    capacity: Capacity, now: datetime, times: FloatArray, values: FloatArray, limit: float
) -> Risk | None:
    """Return the risk that something expires soon without being renewed, or has expired."""
    seconds_left = limit - float(values[-1])
    is_counting = times.size < 2 or np.ptp(values) > 0
    has_expired = seconds_left < 0 and is_counting
    if seconds_left <= 0 and not has_expired:  # a constant value or 0 usually means that there is no expiry
        return None
    own_lead = estimate_time_left_at_renewal(times, limit - values)
    usual_lead = capacity.usual_lead_seconds if own_lead is None else own_lead
    if not needs_attention(capacity, float(times[-1]), seconds_left, usual_lead):
        return None
    forecast = Forecast(
        probability=1.0,
        seconds=seconds_left,
        earliest=seconds_left,
        latest=seconds_left,
        slope=1.0,
        level=float(values[-1]),
    )
    planned = None if capacity.renews_at is None else _time(capacity.renews_at)
    evidence = describe_expiry_evidence(
        _time(times[-1] + seconds_left), usual_lead, planned, has_expired=seconds_left < 0
    )
    return _risk(capacity, now, forecast, evidence)


def _persists(growth: ProjectedGrowth, times: FloatArray, values: FloatArray, limit: float) -> bool:
    """Return whether growth far exceeds the noise, or else was visible a little earlier too."""
    if growth.is_clear:
        return True
    ends = np.searchsorted(times, times[-1] - growth.block_seconds * _EARLIER_LOOKS_BLOCKS, side="right")
    return any(find_growth(times[:end], values[:end], limit) for end in ends)


def _has_stopped_growing(
    times: FloatArray, values: FloatArray, limit: float, earlier_growth: ProjectedGrowth | None
) -> bool | None:
    """Return whether the samples since a fix stay below the limit, or None if they are too few to show that."""
    elapsed_seconds = float(times[-1] - times[0])
    if earlier_growth:
        horizon_seconds = earlier_growth.horizon_seconds
    else:
        horizon_seconds = min(_REACH_AFTER_FIX * elapsed_seconds, MAX_HORIZON_SECONDS)
    line = extrapolate_line_to_limit(times, values, limit, horizon_seconds)
    scatter = float(np.median(np.abs(values - line.level - line.slope * (times - times[-1]))))
    min_visible_rise = _MIN_RISE_TO_SCATTER * scatter
    if line.seconds is not None and line.slope * elapsed_seconds > min_visible_rise:
        return False
    if earlier_growth is None:
        return True
    # If the earlier growth would still cross the limit, wait until it would have stood out from the noise.
    would_cross = line.level + earlier_growth.rate * horizon_seconds >= limit
    may_be_hidden = earlier_growth.rate * elapsed_seconds < min_visible_rise
    return None if would_cross and may_be_hidden else True


def _rising(capacity: Capacity, until: datetime | None = None) -> tuple[FloatArray, FloatArray, float]:
    """Return the times, the values and the limit, with the signs chosen so that the limit is an upper one."""
    times, values = clean_series(capacity.series.timestamps, capacity.series.values)
    end = np.searchsorted(times, until.timestamp() + _TIME_TOLERANCE_SECONDS, side="right") if until else times.size
    sign = 1.0 if capacity.direction == "above" else -1.0
    return times[:end], sign * values[:end], sign * capacity.limit


def _forecast(growth: ProjectedGrowth, limit: float) -> Forecast | None:
    """Forecast the moving peak, mean or trough that grows. Return None unless it is likely to cross the limit."""
    times, curve = compute_moving_statistic(growth.statistic, growth.times, growth.values, growth.block_seconds)
    forecast = forecast_time_to_limit(
        times, curve - curve[-1] + growth.level, limit, "above", 2 * growth.horizon_seconds
    )
    if forecast is None or forecast.probability < _MIN_PROBABILITY or forecast.earliest is None:
        return None
    # The moving statistic is smoother than the series, so the interval is widened by the unevenness and the noise.
    seconds = growth.seconds_until(limit)
    factor = 1 + _MIN_ERROR_SHARE + growth.unevenness / 2
    noise = float(np.median(np.abs(np.diff(growth.values, 2)))) / growth.rate
    latest = None if forecast.latest is None else max(forecast.latest, seconds * factor + noise)
    return replace(forecast, seconds=seconds, earliest=min(forecast.earliest, seconds / factor), latest=latest)


def _onset(times: FloatArray, values: FloatArray, growth: ProjectedGrowth) -> float:
    """Return when the growth began, which is where the series is furthest below a line with half of its slope."""
    return float(times[np.argmin(values - growth.rate / 2 * (times - times[-1]))])


def _risk(capacity: Capacity, now: datetime, forecast: Forecast, evidence: str) -> Risk:
    series = capacity.series
    times, values, _ = _rising(capacity, now)
    # The chart shows the peak of each part of the history, and the last sample.
    parts = np.array_split(np.arange(times.size - 1), _PLOTTED_POINTS - 1)
    plotted = [*(int(part[np.argmax(values[part])]) for part in parts if part.size), -1]
    sign = 1.0 if capacity.direction == "above" else -1.0
    risk = Risk(
        id=capacity.id,
        service=series.service,
        metric=series.metric,
        kind=capacity.kind,
        subject=capacity.subject,
        what="",
        evidence=evidence,
        advice=capacity.advice or ADVICE[capacity.kind],
        probability=min(1.0, forecast.probability),
        at=now,
        expected_at=_time(times[-1] + (forecast.seconds or 0.0)),
        earliest=_time(times[-1] + (forecast.earliest or 0.0)),
        latest=None if forecast.latest is None else _time(times[-1] + min(forecast.latest, _MAX_SECONDS_AHEAD)),
        unit=series.unit,
        limit=capacity.limit,
        direction=capacity.direction,
        points=tuple((float(times[index]), sign * float(values[index])) for index in plotted),
        source=capacity.source,
        locator=capacity.locator,
        labels=dict(capacity.labels),
        cures=capacity.cures,
        name=capacity.name,
        outcome=capacity.outcome,
    )
    return risk.model_copy(update={"what": format_risk_headline(risk, now)})


def _time(seconds: float) -> datetime:
    return datetime.fromtimestamp(round(seconds), UTC)
