"""A service that no longer runs is named as the cause from the first sample on, and only where it is missed."""

from collections.abc import Iterable

import numpy as np
import pytest

from incident_commander.core.telemetry import MetricSeries
from incident_commander.diagnosis.root_cause import Ranking, rank_causes
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.root_cause.lead_rules.stopped_services import stopped_service

from ..series import level, series
from .test_ranking import N, deploy, leading, observe


def errors(service: str, failing: int, share: float = 0.4) -> MetricSeries:
    """A service of whose newest `failing` samples so large a share of requests fails."""
    values = np.full(N, 0.001)
    values[N - failing :] = share if failing else 0.001
    return series(service, "error_ratio", "ratio", values)


def running(service: str, gone: int, before: float = 2.0) -> MetricSeries:
    """Instances of a service that has had none for its newest `gone` samples."""
    values = np.full(N, before)
    values[N - gone :] = 0.0
    return series(service, "instances", "count", values)


def ranked(*metrics: MetricSeries) -> Ranking:
    return rank_causes(observe([series("search", "latency_p99_ms", "ms", level(120, N, 8)), *metrics]))


def ended(metrics: Iterable[MetricSeries], samples: int) -> list[MetricSeries]:
    """The series without their newest samples."""
    return [
        MetricSeries(each.service, each.metric, each.unit, each.timestamps[:-samples], each.values[:-samples])
        for each in metrics
    ]


@pytest.mark.parametrize("samples", [1, 2, 10, 80])
def test_a_service_without_instances_is_the_cause_of_its_callers_errors(samples: int) -> None:
    ranking = ranked(running("orders-db", samples), errors("orders", samples), errors("edge", samples, 0.2))
    assert leading(ranking) == ("orders-db", "service_down")
    assert ranking.hypotheses[0].probability > 0.75


def test_fewer_instances_are_not_none() -> None:
    fewer = np.full(N, 3.0)
    fewer[-20:] = 1.0
    given = observe([series("orders", "instances", "count", fewer), errors("edge", 20)])
    assert tuple(stopped_service(IncidentReading(given))) == ()


def test_a_service_that_never_ran_did_not_stop() -> None:
    given = observe([running("orders", N), errors("edge", 20)])
    assert tuple(stopped_service(IncidentReading(given))) == ()


@pytest.mark.parametrize(("samples", "down"), [(1, False), (3, False), (8, True)])
def test_a_release_may_leave_a_service_without_instances_for_a_minute(samples: int, down: bool) -> None:
    live = deploy("orders", N - samples, "orders 2.0 is live")
    given = observe([running("orders", samples, before=1.0), errors("edge", samples)], (live,))
    assert bool(tuple(stopped_service(IncidentReading(given)))) is down


def test_a_service_that_nobody_misses_is_no_cause() -> None:
    given = observe([running("orders-db", 40), errors("orders", 0)])
    assert tuple(stopped_service(IncidentReading(given))) == ()


def test_a_service_of_which_nothing_is_measured_any_more_is_down_where_its_callers_fail() -> None:
    own = [
        series("orders-db", name, unit, level(50, N, seed))
        for seed, (name, unit) in enumerate((("cpu_utilization", "percent"), ("latency_p99_ms", "ms"), ("qps", "")))
    ]
    assert leading(ranked(*ended(own, 20), errors("orders", 20))) == ("orders-db", "service_down")
    quiet = observe([*ended(own, 20), errors("orders", 0)])
    assert tuple(stopped_service(IncidentReading(quiet))) == ()
