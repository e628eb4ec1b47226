"""Reads a window's metrics from CloudWatch with as few requests as possible, and reports partial data as a gap."""

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime

import numpy as np
from pydantic import Field

from incident_commander.core.aws.metric_periods import infer_metric_period
from incident_commander.core.aws.sdk import AwsError, Pascal, Rejected
from incident_commander.core.base import ServiceName
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, MetricSeries, Window
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.telemetry.ttl_cache import TtlCache

from ..alarms.definitions import CloudWatchAlarm
from ..console import build_statistics_link
from ..estate import AwsInventory
from ..inventory import InventoryCache
from ..place import AccountRegion
from ..rds.storage import MetricResult
from .columns import CloudWatchGrid, MetricColumn, combine_columns, compute_ratio_column
from .listing import Lister, MetricListing, WantedStatistic
from .readings import CloudWatchReadings

MAX_QUERIES_PER_REQUEST = 500
"""The maximum number of queries in one GetMetricData call."""
MAX_QUERIES_PER_WINDOW = 2500
"""The maximum number of queries for one window."""
KEPT_SECONDS = 60.0

_MIN_VALUES_FOR_PERIOD = 4
"""Fewer values of a sparse count may be evenly spaced by chance."""
_NAMED = 3
_MAX_INVALID_QUERIES = 8
"""The search for invalid queries in a rejected request stops after finding this many."""


@dataclass(slots=True)
class _Found:
    """The values of one query from all pages, keyed by the start of their periods."""

    points: dict[float, float] = field(default_factory=dict)
    status: str = ""
    messages: tuple[str, ...] = ()


class CloudWatchMetrics:
    """Reads the CloudWatch metrics of one account and region. Implements `MetricsPort`."""

    def __init__(
        self,
        place: AccountRegion,
        inventory_cache: InventoryCache,
        lister: Lister,
        readings: CloudWatchReadings,
        now: Callable[[], float] = time.time,
    ) -> None:
        self._place = place
        self._inventory = inventory_cache
        self._lister = lister
        self._readings = readings
        self._now = now
        self._cache = place.attach_cache(
            TtlCache[CloudWatchGrid, tuple[MetricSeries, ...]](KEPT_SECONDS, max_entries=2)
        )
        self._invalid: dict[WantedStatistic, str] = {}

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        """Return the metrics of a window. Partial data and denied requests are listed as gaps in the result.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        grid = CloudWatchGrid.of(window, self._now())
        return await self._cache.get(grid, lambda: self._read(grid))

    async def each(
        self, wanted: Sequence[WantedStatistic], window: Window
    ) -> tuple[list[MetricSeries | None], list[Gap]]:
        """Return one series for each of the given statistics, named after its owner, and any gaps.

        The entry for a statistic without samples is None. A rate is 0 in a period without a sample, unless that sample
        may be late, because AWS reports most events only when they happen.

        Raises:
            AwsError: A request failed.
        """
        grid = CloudWatchGrid.of(window, self._now())
        starts = range(0, len(wanted), MAX_QUERIES_PER_REQUEST)
        answers = await asyncio.gather(
            *(self._query(wanted[start : start + MAX_QUERIES_PER_REQUEST], start, grid) for start in starts)
        )
        found = {number: result for answer in answers for number, result in answer.items()}
        source, inventory = await self._place.source("cloudwatch"), await self._inventory.inventory()
        series: list[MetricSeries | None] = [None] * len(wanted)
        for number, column in _columns(wanted, found, grid, inventory).items():
            reading = wanted[number].reading
            filled = column.with_zeros().without_partial_count() if reading.rate else column
            link = build_statistics_link(source, [wanted[number]])
            series[number] = filled.series(
                ServiceName(wanted[number].owner), reading.metric, reading.unit, source, link
            )
        return series, list(self._partial(wanted, found))

    async def expression(self, alarm: CloudWatchAlarm, service: ServiceName, window: Window) -> MetricSeries | None:
        """Return the result of an alarm's metric math, or None if it has no values or would invoke a Lambda function.

        Raises:
            AwsError: The request failed.
        """
        grid, period = CloudWatchGrid.of(window, self._now()), alarm.period_seconds
        invokes_function = any("LAMBDA" in str(query.get("Expression", "")).upper() for query in alarm.queries)
        if grid.end <= grid.start or invokes_function:
            return None
        results = await self._results(alarm.queries, grid)
        compared = next(query["Id"] for query in alarm.queries if query.get("ReturnData", True))
        points = {
            at.timestamp(): value
            for result in results
            for at, value in zip(result.timestamps, result.values, strict=False)
            if result.id == compared and at.timestamp() + period <= grid.end  # the last period may be incomplete
        }
        column = MetricColumn.of(points, grid, period, is_count=False)
        return column.series(service, "alarm_expression", "", await self._place.source("cloudwatch"))

    async def _read(self, grid: CloudWatchGrid) -> tuple[MetricSeries, ...]:
        try:
            source = await self._place.source("cloudwatch")
            inventory, listing = await asyncio.gather(self._inventory.inventory(), self._lister.listing())
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("metrics", error)) from error
        wanted = [each for each in listing.wanted[:MAX_QUERIES_PER_WINDOW] if each not in self._invalid]
        gaps = list(self._gaps_of(listing))
        failed = 0
        found: dict[int, _Found] = {}
        starts = range(0, len(wanted), MAX_QUERIES_PER_REQUEST)
        answers = await asyncio.gather(
            *(self._query(wanted[start : start + MAX_QUERIES_PER_REQUEST], start, grid) for start in starts),
            return_exceptions=True,
        )
        for start, answer in zip(starts, answers, strict=True):
            if isinstance(answer, Rejected):
                kept, apart = await self._without_invalid(
                    wanted, range(start, min(start + MAX_QUERIES_PER_REQUEST, len(wanted))), grid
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
        series = tuple(_series(wanted, _columns(wanted, found, grid, inventory), inventory, source, self._readings))
        if not series and failed:
            raise SourceUnavailable(*gaps)
        return Incomplete(series, gaps) if gaps else series

    async def _query(self, wanted: Sequence[WantedStatistic], first: int, grid: CloudWatchGrid) -> dict[int, _Found]:
        if grid.end <= grid.start:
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
                    "Period": grid.step,
                    "Stat": each.reading.stat,
                },
            }
            for number, each in enumerate(wanted)
        ]
        found: dict[int, _Found] = {}
        for result in await self._results(queries, grid):
            each = found.setdefault(int(result.id.removeprefix("q")), _Found())
            each.points.update(zip((at.timestamp() for at in result.timestamps), result.values, strict=False))
            each.status = result.status_code  # PartialData only means that another page follows
            each.messages = tuple(message.value for message in result.messages)
        return found

    async def _results(self, queries: Sequence[Mapping[str, object]], grid: CloudWatchGrid) -> tuple[_Result, ...]:
        parameters = {
            "MetricDataQueries": list(queries),
            "StartTime": datetime.fromtimestamp(grid.start, UTC),
            "EndTime": datetime.fromtimestamp(grid.end, UTC),
            "ScanBy": "TimestampAscending",
        }
        return (await self._place.read_all(_Data, "cloudwatch", "GetMetricData", parameters)).results

    async def _without_invalid(
        self, wanted: Sequence[WantedStatistic], numbers: range, grid: CloudWatchGrid
    ) -> tuple[dict[int, _Found], list[AwsError]]:
        """Bisect a rejected request to find its invalid queries, and return the results of the valid ones."""
        found: dict[int, _Found] = {}
        errors: list[AwsError] = []
        known, left = len(self._invalid), [numbers]
        while left:
            part = left.pop()
            try:
                found.update(await self._query(wanted[part.start : part.stop], part.start, grid))
            except Rejected as error:
                if len(part) == 1:
                    self._invalid[wanted[part.start]] = str(error)
                elif len(self._invalid) - known >= _MAX_INVALID_QUERIES:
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
                f"{self._place.name}: CloudWatch rejected {format_shortened_list(names, _NAMED)}: "
                f"{next(iter(self._invalid.values()))}"
            )[:600],
            remedy="correct its statistic in IC_CLOUDWATCH_METRICS or in its alarm",
        )

    def _gaps_of(self, listing: MetricListing) -> Iterator[Gap]:
        yield from listing.gaps
        if len(listing.wanted) > MAX_QUERIES_PER_WINDOW:
            yield Gap(
                signal="metrics",
                reason=f"{self._place.name} has {len(listing.wanted):,} relevant metrics, and only "
                f"{MAX_QUERIES_PER_WINDOW:,} are read",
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
                    f"{self._place.name}: CloudWatch returned incomplete data for "
                    f"{format_shortened_list(names, _NAMED)}: {reason}"
                ),
                remedy="allow cloudwatch:GetMetricData on it"
                if reason.startswith("Forbidden")
                else "it will be read again; if this persists, read fewer metrics",
            )


def _series(
    wanted: Sequence[WantedStatistic],
    columns: Mapping[int, MetricColumn],
    inventory: AwsInventory,
    source: str,
    readings: CloudWatchReadings,
) -> Iterator[MetricSeries]:
    """Yield one series for each metric of each service, including the computed ratios."""
    by_service: dict[ServiceName, dict[str, list[int]]] = {}
    for number in columns:
        statistic = wanted[number]
        service = inventory.names.of(statistic.owner, statistic.metric.cluster)
        by_service.setdefault(service, {}).setdefault(statistic.reading.metric, []).append(number)
    for service, by_metric in by_service.items():
        read = {
            metric: _combine_preferred_columns([(wanted[number], columns[number]) for number in numbers])
            for metric, numbers in by_metric.items()
        }
        inputs = {ratio.metric: (*ratio.part, *ratio.whole) for ratio in readings.ratios if ratio.metric not in read}
        for metric, unit, column in _with_ratios(read, readings):
            numbers = (number for name in inputs.get(metric, (metric,)) for number in by_metric.get(name, ()))
            link = build_statistics_link(source, (wanted[number] for number in dict.fromkeys(numbers)))
            complete = column.without_partial_count() if unit == "per_second" else column
            if not metric.startswith("_") and (series := complete.series(service, metric, unit, source, link)):
                yield series


def _combine_preferred_columns(
    read: Sequence[tuple[WantedStatistic, MetricColumn]],
) -> tuple[WantedStatistic, MetricColumn]:
    """Combine the columns of one metric of a service. Only those of the first set that has the metric are used."""
    first = min((statistic for statistic, _ in read), key=lambda statistic: statistic.rank)
    columns = [column for statistic, column in read if statistic.rank == first.rank]
    # A resource whose values are late must not lower the total. A count of errors, however, ends when they do.
    if not first.reading.metric.startswith("_"):
        columns = [column.hold_previous_values() for column in columns]
    return first, combine_columns(columns, first.reading.combined)


def _with_ratios(
    read: Mapping[str, tuple[WantedStatistic, MetricColumn]], readings: CloudWatchReadings
) -> Iterator[tuple[str, str, MetricColumn]]:
    """Yield the name, the unit and the column of each metric of a service, and of each ratio between them."""
    columns = {metric: column for metric, (_, column) in read.items()}
    yield from ((metric, statistic.reading.unit, column) for metric, (statistic, column) in read.items())
    for ratio in readings.ratios:
        # A missing part counts as 0 only if the set defines that metric.
        is_defined = any(readings.knows(read[name][0].rank, ratio.part) for name in ratio.whole if name in read)
        if is_defined and ratio.metric not in columns:
            columns[ratio.metric] = compute_ratio_column(ratio, columns)
            yield ratio.metric, "ratio", columns[ratio.metric]


def _columns(
    wanted: Sequence[WantedStatistic], found: Mapping[int, _Found], grid: CloudWatchGrid, inventory: AwsInventory
) -> dict[int, MetricColumn]:
    """Return the column of each statistic that has values, in the unit of its definition, keyed by its position."""
    columns = {}
    for number, period in _periods(wanted, found).items():
        reading = wanted[number].reading
        column = MetricColumn.of(found[number].points, grid, period, is_count=reading.rate)
        if reading.left_of is None:
            columns[number] = column.with_values(column.values * reading.times)
        elif size := inventory.allocated_bytes.get(wanted[number].owner):
            columns[number] = column.with_values(np.clip(100.0 * (1.0 - column.values / size), 0.0, 100.0))
    return columns


def _periods(wanted: Sequence[WantedStatistic], found: Mapping[int, _Found]) -> dict[int, int]:
    """Return the period of each statistic that has values. One with few values has that of the metrics beside it."""
    periods = {
        number: infer_metric_period(sorted(found[number].points)) for number in sorted(found) if found[number].points
    }
    reporters = {number: (wanted[number].metric.namespace, wanted[number].owner) for number in periods}
    certain = {number for number in periods if len(found[number].points) >= _MIN_VALUES_FOR_PERIOD}
    shortest: dict[tuple[str, str], int] = {}
    for number in sorted(certain, key=periods.__getitem__):
        shortest.setdefault(reporters[number], periods[number])
    return {
        number: period if number in certain else shortest.get(reporters[number], period)
        for number, period in periods.items()
    }


class _Message(Pascal):
    value: str = ""


class _Result(MetricResult):
    status_code: str = ""
    messages: tuple[_Message, ...] = ()


class _Data(Pascal):
    results: tuple[_Result, ...] = Field(default=(), alias="MetricDataResults")
