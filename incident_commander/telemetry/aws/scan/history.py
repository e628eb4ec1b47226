"""Reads the history of some limits with one request."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

import numpy as np

from ....aws import BadAnswer, NotFound, Pascal, Rejected
from ....domain.base import JsonObject
from ....domain.telemetry import FloatArray, Window, from_epoch
from ..cloudwatch import SETTLED_SECONDS
from ..place import Place
from .limits import Limited

History = tuple[Limited, float, FloatArray, FloatArray]
"""A limit, its value, and the times and values of its metric."""

FINEST_SECONDS = 300
"""The period in which AWS reports credits."""
_NO_QUOTA = ("no service quota associated", "does not support quota retrieval")


async def histories(place: Place, some: Sequence[Limited], window: Window, period: int) -> list[History]:
    """Return the worst value of each period, dated at the period's end. A limit without data is omitted.

    A quota or a certificate must be the only element of `some`. Raises AwsError.
    """
    if some[0].kind == "expiry":
        return await _expiry(place, some[0], window)
    end = (window.end.timestamp() - SETTLED_SECONDS) // FINEST_SECONDS * FINEST_SECONDS
    queries: list[JsonObject] = []
    for number, each in enumerate(some):
        stat = "Minimum" if each.limit == 0 else "Maximum"
        queries.append({"Id": f"q{number}", "MetricStat": {"Metric": each.measured, "Period": period, "Stat": stat}})
        queries += [{"Id": "quota", "Expression": "SERVICE_QUOTA(q0)"}] if each.limit is None else []
    start = end - max(1, window.seconds // period) * period
    asked = {"MetricDataQueries": queries, "StartTime": from_epoch(start), "EndTime": from_epoch(end)}
    try:
        results = (await place.read_all(_Data, "cloudwatch", "GetMetricData", asked)).metric_data_results
    except Rejected as error:
        if any(each in str(error) for each in _NO_QUOTA):  # this region does not have the quota
            return []
        raise
    if failed := set({each.id: each.status_code for each in results}.values()) - {"Complete"}:
        raise BadAnswer("cloudwatch:GetMetricData", "", f"CloudWatch returned incomplete data ({min(failed)})")
    points = defaultdict[str, list[tuple[float, float]]](list)
    for result in results:
        points[result.id] += zip((at.timestamp() + period for at in result.timestamps), result.values, strict=False)
    found: list[History] = []
    for number, each in enumerate(some):
        limit = each.limit if each.limit is not None else max(points["quota"], default=(0, 0))[1] or None
        if limit is not None and (own := points[f"q{number}"]):
            times, values = np.array(sorted(own)).T
            found.append((each, limit, times, values))
    return found


async def _expiry(place: Place, limited: Limited, window: Window) -> list[History]:
    try:
        answer = await place.read(_Described, "acm", "DescribeCertificate", {"CertificateArn": limited.resource})
    except NotFound:
        return []
    now, expiry = np.array([window.end.timestamp()]), answer.certificate.not_after
    named = replace(limited, subject=answer.certificate.domain_name or limited.subject)
    return [(named, 0.0, now, expiry.timestamp() - now)] if expiry else []


class _Certificate(Pascal):
    domain_name: str = ""
    not_after: datetime | None = None


class _Described(Pascal):
    certificate: _Certificate


class _Result(Pascal):
    id: str
    status_code: str = "Complete"
    timestamps: tuple[datetime, ...] = ()
    values: tuple[float, ...] = ()


class _Data(Pascal):
    metric_data_results: tuple[_Result, ...] = ()
