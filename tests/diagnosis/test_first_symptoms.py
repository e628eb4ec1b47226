"""When the symptom behind an alert began."""

from datetime import UTC, datetime

import numpy as np

from incident_commander.core.telemetry import AlertSignal, MetricSeries, Observations, Window, convert_epoch_to_utc
from incident_commander.diagnosis.first_symptoms import find_alert_spans
from incident_commander.diagnosis.root_cause.alerts import read_alert

START = datetime(2026, 3, 4, 12, 0, tzinfo=UTC).timestamp()


def test_a_scale_in_to_the_threshold_is_not_the_start_of_the_problem():
    tasks = np.array([5.0] * 3 + [4.0] * 48 + [2.0] * 6)
    times = START + 60.0 * np.arange(tasks.size)
    series = MetricSeries(service="web", metric="instances", unit="count", timestamps=times, values=tasks)
    fired_at = convert_epoch_to_utc(times[-1])
    alert = AlertSignal("few tasks", "web", fired_at, series=series, threshold=4, direction="below")
    [span] = find_alert_spans([alert], Observations(Window(start=convert_epoch_to_utc(START), end=fired_at), fired_at))
    assert span.start == read_alert(alert, START).onset == times[51]
