"""Rates are computed from raw counters without the points that a server only repeats."""

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.telemetry.prometheus.client import RangeSeries
from incident_commander.telemetry.prometheus.families import Scraped, build_comparable_series, find_constant_series
from incident_commander.telemetry.prometheus.pace import PrometheusGrid

GRID = PrometheusGrid(first=0, last=600, step=15, reach=60)
TIMES = np.arange(0.0, 601, 15)


def last_rates(**counters):
    raw = [RangeSeries(labels={"__name__": name}, timestamps=TIMES, values=values) for name, values in counters.items()]
    scraped = Scraped(ServiceName("cart"), "Prometheus", {}, {}, 0.0)
    return {series.metric: series.values[-1] for series in build_comparable_series(raw, GRID, scraped)}


def stopping(seconds_before_end):
    return 10 * np.minimum(TIMES, 600 - seconds_before_end)


def test_the_repeated_last_points_of_victoria_metrics_are_not_a_drop_in_every_counter():
    assert last_rates(orders_total=stopping(30), views_total=stopping(30)) == {}


def test_one_counter_that_stops_while_another_rises_is_a_drop():
    assert last_rates(orders_total=stopping(30), views_total=stopping(0)) == {"orders_total": 5}


def test_a_service_whose_counters_all_stop_is_a_drop():
    assert last_rates(orders_total=stopping(90), views_total=stopping(90)) == {"orders_total": 0, "views_total": 0}


def test_a_constant_gauge_keeps_its_value_and_a_constant_counter_has_no_rate():
    same = np.full(TIMES.size, 7.0)
    values = {"max_workers": same, "errors_total": same, "wait_sum": same, "wait_count": same, "queue_depth": TIMES}
    raw = [RangeSeries(labels={"__name__": name}, timestamps=TIMES, values=own) for name, own in values.items()]
    found = find_constant_series(raw, GRID, Scraped(ServiceName("cart"), "Prometheus", {}, {}, 0.0))
    assert {each.metric: each.values[-1] for each in found} == {"max_workers": 7, "errors_total": 0, "wait_count": 0}
