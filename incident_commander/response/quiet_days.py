"""Reads the same time of day from yesterday and from last week, so that routine work is not blamed for an incident."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta

from ..analysis.root_cause.suspects import busier_services
from ..domain.alert import Alert
from ..domain.ports import Environment, SourceUnavailable
from ..domain.telemetry import AlertSignal, Details, MetricSeries, Observations, Suspect, Window
from .alert_signals import alert_signals

DAYS_AGO = (1, 7)
AROUND_ONSET = timedelta(minutes=10)
MOST_SERVICES, MOST_ALERTS = 2, 3


async def with_quiet_days(seen: Observations, environment: Environment, firing: Sequence[Alert]) -> Observations:
    """Return the observations with `quiet_days` filled in for the services that have become busier.

    Nothing is read unless an alert's threshold is known, because only that shows whether an earlier day was quiet.
    """
    pairs = zip(firing, seen.alerts, strict=False)
    alerts = [alert for alert, signal in pairs if signal.series and signal.threshold is not None][:MOST_ALERTS]
    if not alerts or environment.clock.kind == "simulated":
        return seen
    if not (busier := (await asyncio.to_thread(busier_services, seen))[:MOST_SERVICES]):
        return seen

    async def read(days: int) -> list[MetricSeries]:
        then = seen.onset_hint - timedelta(days=days)
        window = Window(start=then - AROUND_ONSET, end=then + AROUND_ONSET)
        metrics = await environment.metrics.metrics(window)
        if not metrics:
            return []
        signals = await alert_signals(environment.rules, alerts, window, metrics)
        if signals.gaps or any(map(_was_firing, signals)):
            return []
        suspects = [Suspect(name) for name in busier]
        details = Details.of(await asyncio.gather(*(each.details(suspects, window) for each in environment.details)))
        return [each for each in (*metrics, *details.discovered) if each.service in busier]

    try:
        days = await asyncio.gather(*map(read, DAYS_AGO))
    except SourceUnavailable as error:
        return replace(seen, gaps=(*seen.gaps, *(gap.updated({"signal": "details"}) for gap in error.gaps)))
    return replace(seen, quiet_days=tuple(series for day in days for series in day))


def _was_firing(signal: AlertSignal) -> bool:
    """Return whether an alert's value reached its threshold, or may have done so."""
    if signal.threshold is None:
        return True
    values = signal.series.values if signal.series else ()
    return any(
        value <= signal.threshold if signal.direction == "below" else value >= signal.threshold for value in values
    )
