"""Forecasts when RDS instances will run out of storage, based on the last hour and the last week."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

import numpy as np

from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.telemetry import DATABASE_FINDING, Gap, Incomplete, LogRecord
from incident_commander.core.texts import wording as text
from incident_commander.diagnosis.forecast.trend_line import extrapolate_line_to_limit

from ..estate import DbInstance
from ..names import AwsServiceNames
from ..place import AccountRegion

_GIB, _DAY_SECONDS, _MIN_POINTS = 2.0**30, 86400.0, 10
_FREED = 0.05
"""The increase in free space, as a fraction of the volume, that indicates a resize or a cleanup.

Only the samples after the last such increase are used for the trend.
"""


@dataclass(frozen=True, slots=True)
class _Trend:
    past: timedelta
    period_seconds: int
    horizon_seconds: float


_TRENDS = (_Trend(timedelta(hours=1), 60, _DAY_SECONDS), _Trend(timedelta(days=7), 3600, 30 * _DAY_SECONDS))


async def forecast_rds_storage(
    place: AccountRegion, names: AwsServiceNames, instances: Sequence[DbInstance], now: datetime
) -> tuple[LogRecord, ...]:
    """Return a finding for each instance that is forecast to run out of storage.

    The hourly trend takes precedence over the weekly one. Raises AwsError.
    """
    sized = {f"db{n}": db for n, db in enumerate(instances) if db.gib > 1 and not db.engine.startswith("aurora")}
    if not sized:
        return ()
    source, at = await place.source("cloudwatch"), now - timedelta(seconds=1)
    found: dict[str, LogRecord] = {}
    gaps: list[Gap] = []
    for trend in _TRENDS:
        queries = [_query(key, db, trend) for key, db in sized.items()]
        asked = {"MetricDataQueries": queries, "StartTime": now - trend.past, "EndTime": now}
        results = (await place.read_all(MetricResults, "cloudwatch", "GetMetricData", asked)).metric_data_results
        for key, db in sized.items():
            pages = [each for each in results if each.id == key]
            if pages and pages[-1].status_code != "Complete":
                reason = f"{place.name}: the storage history of {db.id} is {pages[-1].status_code}"
                gaps.append(Gap(signal="logs", reason=reason, remedy="check FreeStorageSpace in CloudWatch"))
            elif key not in found and (said := await asyncio.to_thread(_forecast, db, pages, trend)):
                attributes = ((DATABASE_FINDING, "storage"),)
                soon = trend.horizon_seconds <= _DAY_SECONDS
                found[key] = LogRecord(at, names.of(db.id), "WARN" if soon else "INFO", said, attributes, source)
    return Incomplete(found.values(), gaps)


class MetricResult(Pascal):
    id: str
    status_code: str = "Complete"
    timestamps: tuple[datetime, ...] = ()
    values: tuple[float, ...] = ()


class MetricResults(Pascal):
    """A response of GetMetricData."""

    metric_data_results: tuple[MetricResult, ...] = ()


def _query(key: str, db: DbInstance, trend: _Trend) -> dict[str, object]:
    dimensions = [{"Name": "DBInstanceIdentifier", "Value": db.id}]
    metric = {"Namespace": "AWS/RDS", "MetricName": "FreeStorageSpace", "Dimensions": dimensions}
    return {"Id": key, "MetricStat": {"Metric": metric, "Period": trend.period_seconds, "Stat": "Minimum"}}


def _forecast(db: DbInstance, pages: Sequence[MetricResult], trend: _Trend) -> str:
    """Describe when the storage will run out.

    Return an empty string if it will last beyond the forecast period, or if there are too few samples.
    """
    samples = sorted(sample for page in pages for sample in zip(page.timestamps, page.values, strict=False))
    times, free = np.array([at.timestamp() for at, _ in samples]), np.array([value / _GIB for _, value in samples])
    first = int(np.flatnonzero(np.diff(free) > _FREED * db.gib).max(initial=-1)) + 1
    if free.size - first < _MIN_POINTS:
        return ""
    forecast = extrapolate_line_to_limit(times[first:], -free[first:], 0.0, trend.horizon_seconds)
    if not forecast.going_to or forecast.seconds is None:
        return ""
    scaling = f"can grow it to {db.max_gib} GiB" if db.max_gib > db.gib else "is off or at its maximum"
    return (
        f"{db.id} has {free[-1]:.1f} of {db.gib} GiB free and uses {forecast.slope * 3600:.3g} GiB per hour, so it "
        f"will be full in about {text.format_duration(forecast.seconds)}. Storage autoscaling {scaling}"
    )
