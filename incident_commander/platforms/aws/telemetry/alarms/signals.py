"""Gives a CloudWatch alarm its service, its series and its threshold."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import timedelta

import numpy as np

from incident_commander.core.alarm import ALARM_ACCOUNT
from incident_commander.core.alert import Alert
from incident_commander.core.aws.sdk import AwsError
from incident_commander.core.base import ServiceName
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import AlertSignal, Gap, Incomplete, MetricSeries, Window

from ..inventory import InventoryCache
from ..metrics.cloudwatch import CloudWatchMetrics
from ..metrics.columns import MAX_LOST_PERIODS, SETTLED_SECONDS
from ..metrics.dimensions import find_alarm_service
from ..metrics.listing import Lister, WantedStatistic, build_alarm_statistic
from ..metrics.readings import CloudWatchReadings
from ..names import AwsServiceNames
from ..place import AccountRegion
from .definitions import CloudWatchAlarm

MAX_SINGLE_READS = 3
"""The number of alarms whose series get a request of their own, which metric math and daily metrics need."""

_MINUTE = 60
_MIN_SAMPLES = 3
"""A series with fewer samples shows no change. If its alarm has a long period, it is read for a longer time."""
_MIN_LONG_PERIOD_SECONDS = 3600
_LONG_PERIODS = 7
"""How many of an alarm's long periods are read. For a daily metric, that is a week."""


class AlarmSignals:
    """Implements `AlertRulesPort` for one account and region. It reuses the metrics that have already been read."""

    def __init__(
        self,
        place: AccountRegion,
        inventory_cache: InventoryCache,
        lister: Lister,
        readings: CloudWatchReadings,
        metrics: CloudWatchMetrics,
    ) -> None:
        self._place = place
        self._inventory = inventory_cache
        self._lister = lister
        self._readings = readings
        self._metrics = metrics

    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
    ) -> tuple[AlertSignal | None, ...]:
        """Return the signal behind each alert, or None for an alert that matches no alarm.

        A signal has the service of the resource that its alarm watches. A composite alarm has the signal of its first
        alarm that fires.

        Raises:
            SourceUnavailable: The alarms cannot be listed.
        """
        if not any(alert.labels.get("region") == self._place.region for alert in alerts):
            return (None,) * len(alerts)
        try:
            alarms, gaps = await self._alarms_of(alerts)
            listing, source = await self._lister.listing(), await self._place.source("cloudwatch")
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("alerts", error, "the alarms")) from error
        inventory = await self._inventory.inventory()
        read = {(series.service, series.metric): series for series in metrics if series.source.startswith(source)}
        signals = {}
        for number, alarm in alarms.items():
            stated = alerts[number].service
            services = (find_alarm_service(watched.metric, stated, inventory) for watched in alarm.metrics)
            signal = replace(
                AlertSignal.of(alerts[number]),
                service=next(services, stated),
                metrics=tuple(dict.fromkeys(watched.metric.metric_name for watched in alarm.metrics)),
                is_trusted=True,
            )
            signals[number] = self._with_read_series(signal, alarm, listing.wanted, inventory.names, read)
        of_metrics = {number for number, signal in signals.items() if signal.series is not None}
        signals |= await self._with_unread_series(signals, alarms, window, gaps)
        signals |= await self._with_single_reads(signals, alarms, window, gaps)
        signals = {
            number: _with_silence(signal, alarms[number], window, is_metric=number in of_metrics)
            for number, signal in signals.items()
        }
        return Incomplete((signals.get(number) for number in range(len(alerts))), gaps)

    async def _alarms_of(self, alerts: Sequence[Alert]) -> tuple[dict[int, CloudWatchAlarm], list[Gap]]:
        """Return the metric alarm behind each alert of this account and region, keyed by the alert's position."""
        place = await self._place.account(), self._place.region
        own = {
            number: alert
            for number, alert in enumerate(alerts)
            if (alert.labels.get(ALARM_ACCOUNT) or alert.labels.get("account"), alert.labels.get("region")) == place
        }
        behind, gaps = await self._lister.alarms_behind([alert.name for alert in own.values()])
        matched = {number: alert for number, alert in own.items() if behind.get(alert.name)}
        return {number: behind[alert.name][0].for_labels(alert.labels) for number, alert in matched.items()}, gaps

    def _with_read_series(
        self,
        signal: AlertSignal,
        alarm: CloudWatchAlarm,
        wanted: Sequence[WantedStatistic],
        names: AwsServiceNames,
        read: Mapping[tuple[ServiceName, str], MetricSeries],
    ) -> AlertSignal:
        """Add the series that was read by default for one of an alarm's metrics, if there is one."""
        for statistic in _statistics(alarm, wanted):
            service, metric = names.of(statistic.owner, statistic.metric.cluster), statistic.reading.metric
            if series := read.get((service, metric)):
                return _with_series(signal, series, alarm, statistic)
            for ratio in self._readings.ratios:  # a count of errors is read only as a part of all requests
                if metric in ratio.part and (series := read.get((service, ratio.metric))):
                    return replace(signal, series=series, direction=None if alarm.queries else alarm.direction)
        return signal

    async def _with_unread_series(
        self, signals: Mapping[int, AlertSignal], alarms: Mapping[int, CloudWatchAlarm], window: Window, gaps: list[Gap]
    ) -> dict[int, AlertSignal]:
        """Return the signals that had no series, with that of their alarm's first metric. This takes one request."""
        wanted = {
            number: build_alarm_statistic(alarms[number].metrics[0], signal.service)
            for number, signal in signals.items()
            if signal.series is None and signal.service and alarms[number].metrics
        }
        try:
            read, incomplete = await self._metrics.each(list(wanted.values()), window)
        except AwsError as error:
            gaps.append(self._place.gap("alerts", error, "the metrics of the alarms"))
            return {}
        gaps += incomplete
        return {
            number: _with_series(signals[number], series, alarms[number], statistic)
            for (number, statistic), series in zip(wanted.items(), read, strict=True)
            if series
        }

    async def _with_single_reads(
        self, signals: Mapping[int, AlertSignal], alarms: Mapping[int, CloudWatchAlarm], window: Window, gaps: list[Gap]
    ) -> dict[int, AlertSignal]:
        """Return the signals of alarms on metric math or on infrequent metrics, with the series that they compare."""
        numbers = [
            number
            for number, signal in signals.items()
            if alarms[number].queries or _is_infrequent(signal, alarms[number])
        ][:MAX_SINGLE_READS]
        reads = (self._with_single_read(signals[number], alarms[number], window, gaps) for number in numbers)
        return dict(zip(numbers, await asyncio.gather(*reads), strict=True))

    async def _with_single_read(
        self, signal: AlertSignal, alarm: CloudWatchAlarm, window: Window, gaps: list[Gap]
    ) -> AlertSignal:
        if alarm.period_seconds >= _MIN_LONG_PERIOD_SECONDS:
            start = window.end - timedelta(seconds=_LONG_PERIODS * alarm.period_seconds)
            window = Window(start=min(start, window.start), end=window.end)
        service = signal.service or ServiceName(alarm.name)
        try:
            if alarm.queries:
                series = await self._metrics.expression(alarm, service, window)
                compared = replace(signal, series=series, threshold=alarm.threshold, direction=alarm.direction)
                return replace(compared, service=service) if series else signal
            statistic = build_alarm_statistic(alarm.metrics[0], service)
            [series], _ = await self._metrics.each([statistic], window)
        except AwsError as error:
            gaps.append(self._place.gap("alerts", error, "the metrics of the alarms"))
            return signal
        return _with_series(signal, series, alarm, statistic) if series else signal


def _with_silence(signal: AlertSignal, alarm: CloudWatchAlarm, window: Window, *, is_metric: bool) -> AlertSignal:
    """Give an alarm on a count the sum over its period, which falls to 0 when AWS stops reporting the events.

    A metric keeps such a gap for ten minutes, because its values may be late. That would hide the outage of an alarm on
    too few events, and the recovery from an alarm on errors that no metric covers.
    """
    series, period = signal.series, max(alarm.period_seconds, _MINUTE)
    is_count = not alarm.queries and [watched.stat for watched in alarm.metrics] == ["Sum"]
    if series is None or signal.threshold is None or not is_count or (is_metric and signal.direction == "above"):
        return signal
    first, last, settled = series.timestamps[0], series.timestamps[-1], window.end.timestamp() - SETTLED_SECONDS
    if period >= _MIN_LONG_PERIOD_SECONDS or last - first < period:
        return signal
    has_stopped = not series.values[-1] or settled - last >= max(series.reach, _MINUTE) + MAX_LOST_PERIODS * _MINUTE
    times = np.arange(first, (max(settled, last) if has_stopped else last) + 1, _MINUTE)
    counts = np.interp(times, series.timestamps, series.values, right=0) * _MINUTE
    sums = np.convolve(counts, np.ones(period // _MINUTE), "valid").round(6)
    summed = replace(series, timestamps=times[-sums.size :], values=sums / period, reach=period)
    return replace(signal, series=replace(summed, metric=signal.name) if is_metric else summed)


def _is_infrequent(signal: AlertSignal, alarm: CloudWatchAlarm) -> bool:
    has_few_samples = signal.series is None or signal.series.values.size < _MIN_SAMPLES
    return bool(alarm.metrics) and has_few_samples and alarm.period_seconds >= _MIN_LONG_PERIOD_SECONDS


def _statistics(alarm: CloudWatchAlarm, wanted: Sequence[WantedStatistic]) -> list[WantedStatistic]:
    """Return the statistics that are read for an alarm's metrics, with the alarm's own statistic first."""
    matching = [
        (statistic.reading.stat != watched.stat, statistic)
        for watched in alarm.metrics
        for statistic in wanted
        if statistic.metric.metric_name == watched.metric.metric_name and statistic.metric.key == watched.metric.key
    ]
    return [statistic for _, statistic in sorted(matching, key=lambda pair: pair[0])]


def _with_series(
    signal: AlertSignal, series: MetricSeries, alarm: CloudWatchAlarm, wanted: WantedStatistic
) -> AlertSignal:
    """Add a series to a signal, and the alarm's threshold in the unit of that series.

    The threshold is added only if the series and the alarm use the same statistic.
    """
    signal, reading = replace(signal, series=series, threshold=None), wanted.reading
    if alarm.queries:  # the threshold is for the result of an expression
        return signal
    if reading.left_of is not None:  # the alarm watches the free space, and the series is the used share
        return replace(signal, direction="above" if alarm.direction == "below" else None)
    if alarm.threshold is None or reading.stat != alarm.metrics[0].stat:
        return replace(signal, direction=alarm.direction)
    threshold = alarm.threshold * reading.times / (alarm.period_seconds if reading.rate else 1)
    return replace(signal, threshold=threshold, direction=alarm.direction)
