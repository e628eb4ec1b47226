"""Reads alert firing periods from the `ALERTS` series that Prometheus writes for its rules."""

import math
from collections.abc import Iterator
from datetime import timedelta

import numpy as np

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Firing, Gap, Window, convert_epoch_to_utc
from incident_commander.telemetry.json_api import ApiError, ResponseTooLarge

from ..client import PrometheusClient, RangeSeries, convert_warnings_to_gaps

STEP_SECONDS = 15
"""The resolution of start and end times. A day has 5,760 steps, within Prometheus's limit of 11,000 points."""

_MIN_WINDOW_TO_SPLIT = timedelta(minutes=10)


async def read_firings(client: PrometheusClient, match: str, window: Window) -> tuple[Firing, ...]:
    """Return the firing periods, clipped to the window. A period that has not ended continues in the next window.

    Raises:
        SourceUnavailable: The server does not answer.
    """
    first, end = (math.ceil(each.timestamp() / STEP_SECONDS) * STEP_SECONDS for each in (window.start, window.end))
    if first >= end:
        return ()
    try:
        answer = await client.range(f'ALERTS{{alertstate="firing",{match}}}', first, end - STEP_SECONDS, STEP_SECONDS)
    except ApiError as error:
        if not isinstance(error, ResponseTooLarge) or window.end - window.start < _MIN_WINDOW_TO_SPLIT:
            raise SourceUnavailable(Gap(signal="alerts", reason=error.reason, remedy=error.remedy)) from error
        middle = window.start + (window.end - window.start) / 2
        earlier = await read_firings(client, match, Window(start=window.start, end=middle))
        return earlier + await read_firings(client, match, Window(start=middle, end=window.end))
    if answer.warnings:  # a firing that is missing would count as an alert that never fired
        raise SourceUnavailable(*convert_warnings_to_gaps("alerts", answer.warnings))
    return tuple(firing for series in answer.series for firing in _firings(series))


def _firings(series: RangeSeries) -> Iterator[Firing]:
    labels = {name: value for name, value in series.labels.items() if name not in ("__name__", "alertstate")}
    breaks = np.flatnonzero(np.diff(series.timestamps) > 1.5 * STEP_SECONDS) + 1
    for times in np.split(series.timestamps, breaks):
        if times.size:
            yield Firing(
                labels=labels, start=convert_epoch_to_utc(times[0]), end=convert_epoch_to_utc(times[-1] + STEP_SECONDS)
            )
