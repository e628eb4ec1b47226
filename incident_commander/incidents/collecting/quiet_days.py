"""Reads the same time of day from yesterday and from last week, so that routine work is not blamed for an incident."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta

import numpy as np

from incident_commander.core.alert import Alert
from incident_commander.core.ports import Environment, SourceUnavailable
from incident_commander.core.telemetry import AlertSignal, Details, Observations, Suspect, Window
from incident_commander.diagnosis.root_cause.alerts import mark_threshold_breaches
from incident_commander.diagnosis.root_cause.detail_targets import find_busier_services

from .alert_signals import read_alert_signals
from .details import read_details

DAYS_AGO = (1, 7)
AROUND_ONSET = timedelta(minutes=10)
MAX_SERVICES, MAX_ALERTS = 2, 3


async def add_quiet_days(seen: Observations, environment: Environment, firing: Sequence[Alert]) -> Observations:
    """Return the observations with `quiet_days` filled in for the services that have become busier.

    Nothing is read unless an alert's threshold is known, because only that shows whether an earlier day was quiet.
    """
    pairs = zip(firing, seen.alerts, strict=False)
    alerts = [alert for alert, signal in pairs if signal.series and signal.threshold is not None][:MAX_ALERTS]
    if not alerts or environment.clock.kind == "simulated":
        return seen
    if not (busier := (await asyncio.to_thread(find_busier_services, seen))[:MAX_SERVICES]):
        return seen

    async def read(days: int) -> Details:
        then = seen.onset_hint - timedelta(days=days)
        window = Window(start=then - AROUND_ONSET, end=then + AROUND_ONSET)
        try:
            metrics = await environment.metrics.metrics(window)
        except SourceUnavailable as error:
            return Details(gaps=error.gaps)
        if not metrics:
            return Details()
        signals = await read_alert_signals(environment.rules, alerts, window, metrics)
        if signals.gaps or not all(map(_was_quiet, signals)):
            return Details(gaps=tuple(signals.gaps))
        found = await read_details(environment.details, [Suspect(name) for name in busier], window)
        return replace(found, discovered=(*(each for each in metrics if each.service in busier), *found.discovered))

    earlier = Details.of(await asyncio.gather(*map(read, DAYS_AGO)))
    gaps = dict.fromkeys((*seen.gaps, *(gap.updated({"signal": "details"}) for gap in earlier.gaps)))
    return replace(seen, quiet_days=earlier.discovered, gaps=tuple(gaps))


def _was_quiet(signal: AlertSignal) -> bool:
    """Return whether an alert's value stayed within its threshold. An error ratio has no series without errors."""
    beyond = mark_threshold_breaches(signal, signal.series.values if signal.series else np.empty(0))
    return beyond is not None and not beyond.any()
