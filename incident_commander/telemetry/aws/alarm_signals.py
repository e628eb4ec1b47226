"""Matches a CloudWatch alarm to its metric and threshold, using the metrics that have already been read."""

from collections.abc import Sequence
from dataclasses import replace

from ...aws import AwsError
from ...domain.alert import Alert
from ...domain.ports import SourceUnavailable
from ...domain.telemetry import AlertSignal, MetricSeries, Window
from .inventory import InventoryCache
from .listing import Alarm, Lister, WantedStatistic
from .place import Place
from .readings import Readings


class AlarmSignals:
    """Implements `AlertRulesPort` for one account and region. It reuses the requests made for reading metrics."""

    def __init__(self, place: Place, inventory_cache: InventoryCache, lister: Lister, readings: Readings) -> None:
        self._place = place
        self._inventory = inventory_cache
        self._lister = lister
        self._readings = readings

    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
    ) -> tuple[AlertSignal | None, ...]:
        """Return the metric and threshold behind each alert, or None for an alert that matches no alarm.

        Raises:
            SourceUnavailable: The alarms cannot be listed.
        """
        if not any(alert.labels.get("region") == self._place.region for alert in alerts):
            return (None,) * len(alerts)
        try:
            account, listing = await self._place.account(), await self._lister.listing()
            source, names = await self._place.source("cloudwatch"), (await self._inventory.inventory()).names
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("alerts", error, "the alarms")) from error
        alarms = {(account, self._place.region, alarm.name): alarm for alarm in listing.alarms}
        own = {(each.service, each.metric): each for each in metrics if each.source.startswith(source)}

        def signal_of(alert: Alert, alarm: Alarm) -> AlertSignal:
            watched = tuple(dict.fromkeys(each.metric.metric_name for each in alarm.metrics))
            signal = replace(AlertSignal.of(alert), metrics=watched, is_trusted=True)
            for wanted in _statistics(alarm, listing.wanted):
                service, metric = names.of(wanted.owner, wanted.metric.cluster), wanted.reading.metric
                if series := own.get((service, metric)):
                    return _with_threshold(replace(signal, series=series), alarm, wanted)
                for ratio in self._readings.ratios:  # a count of errors is read only as a part of all requests
                    if metric in ratio.part and (series := own.get((service, ratio.metric))):
                        return replace(signal, series=series, direction=alarm.direction)
            return signal

        found = (
            alarms.get((each.labels.get("account", ""), each.labels.get("region", ""), each.name)) for each in alerts
        )
        return tuple(signal_of(alert, alarm) if alarm else None for alert, alarm in zip(alerts, found, strict=True))


def _statistics(alarm: Alarm, wanted: Sequence[WantedStatistic]) -> list[WantedStatistic]:
    """Return the statistics that are read for an alarm's metrics, with the alarm's own statistic first."""
    found = [
        (each.reading.stat != watched.stat, each)
        for watched in alarm.metrics
        for each in wanted
        if (each.metric.namespace, each.metric.metric_name) == (watched.metric.namespace, watched.metric.metric_name)
        and each.metric.of == watched.metric.of
    ]
    return [each for _, each in sorted(found, key=lambda pair: pair[0])]


def _with_threshold(signal: AlertSignal, alarm: Alarm, wanted: WantedStatistic) -> AlertSignal:
    """Add the alarm's threshold to the signal, converted to the unit of the series.

    The threshold is added only if the series and the alarm use the same statistic.
    """
    reading = wanted.reading
    if reading.left_of is not None:  # the alarm watches the free space, and the series is the used share
        return replace(signal, direction="above" if alarm.direction == "below" else None)
    if alarm.threshold is None or reading.stat != alarm.metrics[0].stat:
        return replace(signal, direction=alarm.direction)
    threshold = alarm.threshold * reading.times / (alarm.period_seconds if reading.rate else 1)
    return replace(signal, threshold=threshold, direction=alarm.direction)
