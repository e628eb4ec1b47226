"""Reads a window's metrics from CloudWatch with as few requests as possible, and reports partial data as a gap.

Each sample covers the period that ends at its timestamp. The newest periods are left out, because AWS is still adding
data to them.
"""

import asyncio
import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime

import numpy as np
from pydantic import Field

from ...aws import AwsError, Pascal, Rejected
from ...domain.base import ServiceName
from ...domain.ports import SourceUnavailable
from ...domain.telemetry import FloatArray, Gap, Incomplete, MetricSeries, Window
from ...domain.texts.messages import some_of
from ..ttl_cache import TtlCache
from .estate import Inventory
from .inventory import InventoryCache
from .listing import Lister, Listing, WantedStatistic
from .place import Place
from .readings import Ratio, Readings

A_REQUEST = 500
"""The maximum number of queries in one GetMetricData call."""
MOST_QUERIES = 2500
"""The maximum number of queries for one window."""
MOST_POINTS = 240
SETTLED_SECONDS = 90.0
"""The minimum age of a period before it is read.

AWS services report their metrics a minute or more late, and an incomplete period would look like a drop in the metric.
"""
KEPT_SECONDS = 60.0

_PERIODS = (60, 300, 900, 3600, 21600, 86400)
_KEPT_DAYS = {60: 15, 300: 63, 900: 63}
"""The number of days for which CloudWatch retains data, keyed by period in seconds. Older data cannot be read."""
_NAMED = 3
_MOST_REFUSED = 8
"""The search for invalid queries in a rejected request stops after finding this many."""


@dataclass(frozen=True, slots=True)
class _Span:
    """The time span to query, aligned to whole periods. Times are Unix seconds."""

    start: int
    end: int
    period: int

    @classmethod
    def of(cls, window: Window, now: float) -> "_Span":
        days = (now - window.start.timestamp()) / 86400
        kept = (each for each in _PERIODS if days < _KEPT_DAYS.get(each, math.inf))
        period = next((each for each in kept if window.seconds / each <= MOST_POINTS), _PERIODS[-1])
        end = min(window.end.timestamp(), now - SETTLED_SECONDS)
        start = math.floor(window.start.timestamp() / period) * period
        return cls(start, max(start, math.floor(end / period) * period), period)


@dataclass(slots=True)
class _Found:
    """The samples of one query, from all pages."""

    times: list[datetime] = field(default_factory=list)
    values: list[float] = field(default_factory=list)
    status: str = ""
    messages: tuple[str, ...] = ()


class CloudWatchMetrics:
    """Reads the CloudWatch metrics of one account and region. Implements `MetricsPort`."""

    def __init__(
        self,
        place: Place,
        inventory_cache: InventoryCache,
        lister: Lister,
        readings: Readings,
        now: Callable[[], float] = time.time,
    ) -> None:
        self._place = place
        self._inventory = inventory_cache
        self._lister = lister
        self._readings = readings
        self._now = now
        self._cache = TtlCache[_Span, tuple[MetricSeries, ...]](KEPT_SECONDS, most=2)
        self._invalid: dict[WantedStatistic, str] = {}

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        """Return the metrics of a window. Partial data and denied requests are listed as gaps in the result.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        span = _Span.of(window, self._now())
        return await self._cache.get(span, lambda: self._read(span))

    async def each(
        self, service: ServiceName, wanted: Sequence[WantedStatistic], window: Window
    ) -> tuple[list[MetricSeries | None], list[Gap]]:
        """Return one series for each of the given statistics, and any gaps.

        At most `A_REQUEST` statistics may be given. The entry for a statistic without samples is None.

        A rate is 0 in a period without a sample, since AWS reports most events only when they happen.

        Raises:
            AwsError: The request failed.
        """
        span = _Span.of(window, self._now())
        found = await self._query(wanted, 0, span) if wanted else {}
        source, inventory = await self._place.source("cloudwatch"), await self._inventory.inventory()
        series: list[MetricSeries | None] = []
        for number, each in enumerate(wanted):
            column = _column(each, found.get(number, _Found()), span, inventory)
            if column is not None and each.reading.rate:
                column = np.nan_to_num(column)
            series.append(_sampled(service, each.reading.metric, each.reading.unit, column, span, source))
        return series, list(self._partial(wanted, found))

    def close(self) -> None:
        """Cancel running reads."""
        self._cache.close()

    async def _read(self, span: _Span) -> tuple[MetricSeries, ...]:
        try:
            source = await self._place.source("cloudwatch")
            inventory, listing = await asyncio.gather(self._inventory.inventory(), self._lister.listing())
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("metrics", error)) from error
        wanted = [each for each in listing.wanted[:MOST_QUERIES] if each not in self._invalid]
        gaps = list(self._gaps_of(listing))
        failed = 0
        found: dict[int, _Found] = {}
        starts = range(0, len(wanted), A_REQUEST)
        answers = await asyncio.gather(
            *(self._query(wanted[start : start + A_REQUEST], start, span) for start in starts), return_exceptions=True
        )
        for start, answer in zip(starts, answers, strict=True):
            if isinstance(answer, Rejected):
                kept, apart = await self._without_invalid(
                    wanted, range(start, min(start + A_REQUEST, len(wanted))), span
                )
                found.update(kept)
                gaps += [self._place.gap("metrics", error) for error in apart]
                failed += not kept
            elif isinstance(answer, AwsError):
                gaps.append(self._place.gap("metrics", answer))
                failed += 1
            elif isinstance(answer, BaseException):
                raise answer
            else:
                found.update(answer)
        gaps += [*self._partial(wanted, found), *self._refusals()]
        series = tuple(_series(wanted, found, inventory, span, source, self._readings))
        if not series and failed:
            raise SourceUnavailable(*gaps)
        return Incomplete(series, gaps) if gaps else series

    async def _query(self, wanted: Sequence[WantedStatistic], first: int, span: _Span) -> dict[int, _Found]:
        if span.end <= span.start:
            return {}
        queries = [
            {
                "Id": f"q{first + number}",
                "MetricStat": {
                    "Metric": {
                        "Namespace": each.metric.namespace,
                        "MetricName": each.metric.metric_name,
                        "Dimensions": [{"Name": name, "Value": value} for name, value in each.metric.of.items()],
                    },
                    "Period": span.period,
                    "Stat": each.reading.stat,
                },
            }
            for number, each in enumerate(wanted)
        ]
        answer = await self._place.read_all(
            _Data,
            "cloudwatch",
            "GetMetricData",
            {
                "MetricDataQueries": queries,
                "StartTime": datetime.fromtimestamp(span.start, UTC),
                "EndTime": datetime.fromtimestamp(span.end, UTC),
                "ScanBy": "TimestampAscending",
            },
        )
        found: dict[int, _Found] = {}
        for result in answer.results:
            each = found.setdefault(int(result.id.removeprefix("q")), _Found())
            each.times += result.timestamps
            each.values += result.values
            each.status = result.status_code  # PartialData only means that another page follows
            each.messages = tuple(message.value for message in result.messages)
        return found

    async def _without_invalid(
        self, wanted: Sequence[WantedStatistic], numbers: range, span: _Span
    ) -> tuple[dict[int, _Found], list[AwsError]]:
        """Bisect a rejected request to find its invalid queries, and return the results of the valid ones."""
        found: dict[int, _Found] = {}
        errors: list[AwsError] = []
        known, left = len(self._invalid), [numbers]
        while left:
            part = left.pop()
            try:
                found.update(await self._query(wanted[part.start : part.stop], part.start, span))
            except Rejected as error:
                if len(part) == 1:
                    self._invalid[wanted[part.start]] = str(error)
                elif len(self._invalid) - known >= _MOST_REFUSED:
                    errors.append(error)
                else:
                    left += [part[: len(part) // 2], part[len(part) // 2 :]]
            except AwsError as error:
                errors.append(error)
        return found, errors

    def _refusals(self) -> Iterator[Gap]:
        """Yield a gap for the queries that are skipped because AWS rejected them."""
        if not self._invalid:
            return
        names = [f"{each.reading.stat} of {each.metric.metric_name} of {each.owner}" for each in self._invalid]
        yield Gap(
            signal="metrics",
            reason=(
                f"{self._place.name}: CloudWatch rejected {some_of(names, _NAMED)}: "
                f"{next(iter(self._invalid.values()))}"
            )[:600],
            remedy="correct its statistic in IC_CLOUDWATCH_METRICS or in its alarm, and restart",
        )

    def _gaps_of(self, listing: Listing) -> Iterator[Gap]:
        yield from listing.gaps
        if len(listing.wanted) > MOST_QUERIES:
            yield Gap(
                signal="metrics",
                reason=f"{self._place.name} has {len(listing.wanted):,} relevant metrics, and only "
                f"{MOST_QUERIES:,} are read",
                remedy="spread them over accounts and regions, or read some through a Prometheus",
            )

    def _partial(self, wanted: Sequence[WantedStatistic], found: Mapping[int, _Found]) -> Iterator[Gap]:
        """Yield one gap for each reason why metrics are incomplete or missing."""
        by_reason: dict[str, list[str]] = {}
        for number, each in found.items():
            if each.status != "Complete":
                said = "; ".join(each.messages)
                reason = f"{each.status or 'no status'}{f' ({said[:200]})' if said else ''}"
                metric = wanted[number].metric
                by_reason.setdefault(reason, []).append(f"{metric.metric_name} of {wanted[number].owner}")
        for reason, names in by_reason.items():
            yield Gap(
                signal="metrics",
                reason=(
                    f"{self._place.name}: CloudWatch returned incomplete data for {some_of(names, _NAMED)}: {reason}"
                ),
                remedy="allow cloudwatch:GetMetricData on it"
                if reason.startswith("Forbidden")
                else "it will be read again; if this persists, read fewer metrics",
            )


def _series(
    wanted: Sequence[WantedStatistic],
    found: Mapping[int, _Found],
    inventory: Inventory,
    span: _Span,
    source: str,
    readings: Readings,
) -> Iterator[MetricSeries]:
    """Yield one series for each metric of each service, including the computed ratios."""
    by_metric: dict[tuple[ServiceName, str], dict[int, list[tuple[WantedStatistic, _Column]]]] = {}
    for number, each in enumerate(wanted):
        column = _column(each, found.get(number, _Found()), span, inventory)
        if column is not None:
            service = inventory.names.of(each.owner, each.metric.cluster)
            by_metric.setdefault((service, each.reading.metric), {}).setdefault(each.rank, []).append((each, column))
    told: dict[tuple[ServiceName, str], tuple[str, _Column]] = {}
    for key, ranks in by_metric.items():
        reading = ranks[min(ranks)][0][0].reading
        told[key] = reading.unit, _together([column for _, column in ranks[min(ranks)]], reading.combined)
    for (service, metric), ranks in by_metric.items():
        for ratio in readings.ratios:
            # A missing part counts as 0 only if the set defines that metric.
            if metric in ratio.whole and readings.knows(min(ranks), ratio.part):
                share = _ratio(ratio, {name: column for (of, name), (_, column) in told.items() if of == service})
                told.setdefault((service, ratio.metric), ("ratio", share))
    for (service, metric), (unit, column) in told.items():
        if not metric.startswith("_") and (series := _sampled(service, metric, unit, column, span, source)):
            yield series


_Column = FloatArray
"""An array with one value for each period of the span. Missing values are NaN."""


def _sampled(
    service: ServiceName, metric: str, unit: str, column: _Column | None, span: _Span, source: str
) -> MetricSeries | None:
    """Convert a column to a series with each sample at the end of its period. Return None if it has no samples."""
    if column is None or not (seen := np.isfinite(column)).any():
        return None
    times = span.start + (np.arange(column.size, dtype=np.float64) + 1) * span.period
    return MetricSeries(service, metric, unit, times[seen], column[seen], source)


def _column(wanted: WantedStatistic, found: _Found, span: _Span, inventory: Inventory) -> _Column | None:
    if not found.values:
        return None
    column = np.full((span.end - span.start) // span.period, np.nan)
    for at, value in zip(found.times, found.values, strict=False):
        place = int((at.timestamp() - span.start) // span.period)
        if 0 <= place < column.size and math.isfinite(value):
            column[place] = value
    reading = wanted.reading
    if reading.left_of is not None:
        whole = inventory.allocated_bytes.get(wanted.owner)
        return None if whole is None else np.clip(100.0 * (1.0 - column / whole), 0.0, 100.0)
    return column * reading.times / (span.period if reading.rate else 1.0)


def _together(columns: Sequence[_Column], how: str) -> _Column:
    stacked = np.stack(columns)
    none = ~np.isfinite(stacked).any(axis=0)
    filled = np.where(np.isfinite(stacked), stacked, -np.inf if how == "max" else 0.0)
    together = filled.max(axis=0) if how == "max" else filled.sum(axis=0)
    if how == "mean":
        together = together / np.maximum(np.isfinite(stacked).sum(axis=0), 1)
    together[none] = np.nan
    return np.asarray(together)


def _ratio(ratio: Ratio, columns: Mapping[str, _Column]) -> _Column:
    """Compute a ratio metric for each period.

    A missing numerator counts as 0. The result is NaN where both the numerator and the denominator are 0.
    """
    whole = _together([columns[name] for name in ratio.whole if name in columns], "sum")
    parts = [columns[name] for name in ratio.part if name in columns]
    part = np.nan_to_num(_together(parts, "sum")) if parts else np.zeros(whole.size)
    whole = np.where(whole == 0, part, whole)
    with np.errstate(invalid="ignore", divide="ignore"):
        return np.where(whole > 0, np.clip(part / whole, 0.0, 1.0), np.nan)


class _Message(Pascal):
    value: str = ""


class _Result(Pascal):
    id: str
    timestamps: list[datetime] = []
    values: list[float] = []
    status_code: str = ""
    messages: tuple[_Message, ...] = ()


class _Data(Pascal):
    results: tuple[_Result, ...] = Field(default=(), alias="MetricDataResults")
