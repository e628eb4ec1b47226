"""Removes an outage that a fix has ended from the telemetry of the incident's next occurrence.

The outage would otherwise be the baseline, against which the same errors and metrics look normal. Changes and the
states of platforms stay, because the cause can be older than the fix.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta

import numpy as np

from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Gap, LogRecord, MetricSeries, Observations, Window

MAX_TIME_BEFORE_ALERT = timedelta(minutes=3)  # A rule usually averages over a window, and then waits.
_VARIABLE_PART = re.compile(r"\w*\d\w*")
_OMISSION = Gap(
    signal="details",
    reason="the metrics and errors of this incident's earlier outage are left out, so that they do not count as normal",
    remedy="look at that period in your monitoring tools",
)


def list_earlier_outages(record: IncidentRecord) -> list[Window]:
    """Return the periods of the alerts that had cleared when a resolved incident was reopened."""
    if (reopened := record.reopened) is None or reopened.payload["from"] != "resolved":
        return []
    alerts = (event.payload for event in record.of_kind("alert.resolved") if event.sequence < reopened.sequence)
    return [
        Window(start=datetime.fromisoformat(str(start)) - MAX_TIME_BEFORE_ALERT, end=datetime.fromisoformat(str(end)))
        for start, end in ((alert.get("starts_at"), alert.get("ends_at")) for alert in alerts)
        if start and end
    ]


def remove_outages(seen: Observations, outages: Sequence[Window]) -> Observations:
    """Return the telemetry without the samples of some periods, and without the log lines that were new in them."""
    # The usual lines stay, because a pause in them would make their present rate look like a rise.
    first = min(outage.start for outage in outages)
    usual = {_identify_line(line) for line in seen.logs if line.at < first}
    return replace(
        seen,
        metrics=tuple(_remove_samples(series, outages) for series in seen.metrics),
        instances=tuple(_remove_samples(series, outages) for series in seen.instances),
        discovered=tuple(_remove_samples(series, outages) for series in seen.discovered),
        alerts=tuple(
            replace(alert, series=alert.series and _remove_samples(alert.series, outages)) for alert in seen.alerts
        ),
        logs=tuple(
            line
            for line in seen.logs
            if not any(outage.start <= line.at <= outage.end for outage in outages) or _identify_line(line) in usual
        ),
        gaps=tuple(dict.fromkeys((*seen.gaps, _OMISSION))),
    )


def _identify_line(line: LogRecord) -> tuple[str, str]:
    return line.service, _VARIABLE_PART.sub("", line.message.partition("\n")[0])


def _remove_samples(series: MetricSeries, outages: Sequence[Window]) -> MetricSeries:
    times = series.timestamps
    stays = np.all([(times < outage.start.timestamp()) | (times > outage.end.timestamp()) for outage in outages], 0)
    return replace(series, timestamps=times[stays], values=series.values[stays]) if stays.any() else series
