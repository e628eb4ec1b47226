import numpy as np
import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, MetricSeries
from incident_commander.diagnosis.call_graph import CallGraph
from incident_commander.diagnosis.root_cause.origin.observed_origin import find_observed_origin

from ..series import EPOCH, STEP, level, series

N = 240
BEGUN = 200
ONSET, END = EPOCH.timestamp() + STEP * BEGUN, EPOCH.timestamp() + STEP * N
EDGE, API, DB, OTHER = (ServiceName(name) for name in ("edge", "api", "db", "other"))
GRAPH = CallGraph(
    {EDGE: frozenset({API, OTHER}), API: frozenset({DB})},
    {API: frozenset({EDGE}), OTHER: frozenset({EDGE}), DB: frozenset({API})},
)


def raised(value: float, by: float, seed: int, at: int = BEGUN) -> FloatArray:
    values = level(value, N, seed)
    values[at:] += by
    return values


def company(added_ms: dict[ServiceName, float]) -> list[MetricSeries]:
    usual = {EDGE: 100.0, API: 60.0, DB: 10.0, OTHER: 20.0}
    latencies = [
        series(name, "latency_avg", "ms", raised(usual[name], added_ms.get(name, 0.0), 10 + i))
        for i, name in enumerate(usual)
    ]
    return latencies + [series(name, "requests", "per_second", level(50, N, 40 + i)) for i, name in enumerate(usual)]


def test_blames_the_deepest_service_that_explains_its_callers() -> None:
    origin = find_observed_origin(company({EDGE: 200, API: 200, DB: 200}), GRAPH, EDGE, ONSET, END)
    assert origin is not None
    assert origin.symptom == "latency"
    assert origin.localisation.suspects[0].node == DB
    assert origin.clues[DB].strength > 0.4 > 0 > origin.clues[API].strength
    assert origin.clues[OTHER].strength < 0
    assert "rose from 10 ms to 2" in origin.clues[DB].what


def test_blames_the_middle_where_what_it_calls_is_well() -> None:
    origin = find_observed_origin(company({EDGE: 200, API: 200}), GRAPH, EDGE, ONSET, END)
    assert origin is not None
    assert next(suspect.node for suspect in origin.localisation.suspects) == API


def test_has_no_clue_in_normal_times() -> None:
    origin = find_observed_origin(company({}), GRAPH, EDGE, ONSET, END)
    assert origin is not None
    assert origin.clues == {}
    assert not origin.localisation.suspects


@pytest.mark.parametrize("unit", ["percent", "ratio"])
@pytest.mark.parametrize("availability", [True, False])
def test_reads_errors_and_availability_alike(unit: str, availability: bool) -> None:
    whole = 100.0 if unit == "percent" else 1.0
    metrics = []
    for i, (name, bad) in enumerate({EDGE: 0.1, API: 0.1, DB: 0.1, OTHER: 0.0}.items()):
        failed = np.clip(raised(0.002, bad, 70 + i), 0, 1)
        values = whole * ((1 - failed) if availability else failed)
        metrics.append(series(name, "availability" if availability else "error_rate", unit, values))
    origin = find_observed_origin(metrics, GRAPH, EDGE, ONSET, END)
    assert origin is not None
    assert origin.symptom == "errors"
    assert origin.localisation.suspects[0].node == DB


def test_counted_errors_are_divided_by_the_traffic() -> None:
    metrics = []
    for i, (name, bad) in enumerate({EDGE: 5.0, API: 5.0, DB: 0.0}.items()):
        metrics.append(series(name, "errors", "per_second", np.clip(raised(0.1, bad, 90 + i), 0, None)))
        metrics.append(series(name, "requests", "per_second", level(50, N, 95 + i)))
    origin = find_observed_origin(metrics, GRAPH, EDGE, ONSET, END)
    assert origin is not None
    assert origin.localisation.suspects[0].node == API


def test_says_nothing_without_metrics_of_the_alerting_service_or_rows_before_the_onset() -> None:
    metrics = company({EDGE: 200})
    assert find_observed_origin([s for s in metrics if s.service != EDGE], GRAPH, EDGE, ONSET, END) is None
    assert find_observed_origin(metrics, GRAPH, EDGE, EPOCH.timestamp() + STEP, END) is None
    assert find_observed_origin([], GRAPH, EDGE, ONSET, END) is None


def test_stands_gaps_and_series_on_other_clocks() -> None:
    metrics = company({EDGE: 200, API: 200, DB: 200})
    cut = np.s_[20:60]
    thinned = [
        MetricSeries(s.service, s.metric, s.unit, np.delete(s.timestamps, cut) + 3 * i, np.delete(s.values, cut))
        for i, s in enumerate(metrics)
    ]
    origin = find_observed_origin(thinned, GRAPH, EDGE, ONSET, END)
    assert origin is not None
    assert origin.localisation.suspects[0].node == DB


@pytest.mark.parametrize(
    ("metric", "unit", "scale"),
    [
        ("error_rate", "", 1.0),
        ("error_ratio", "", 1.0),
        ("error_pct", "", 1.0),
        ("error_pct", "", 100.0),
        ("error_percent", "", 100.0),
        ("error_rate", "per_second", 50.0),
    ],
)
def test_reports_the_same_error_rate_however_it_is_measured(metric: str, unit: str, scale: float) -> None:
    failed = np.where(np.arange(N) < BEGUN, 0.004, 0.25)
    metrics = [series(name, "requests", "per_second", np.full(N, 50.0)) for name in (EDGE, API)]
    metrics += [series(EDGE, metric, unit, scale * failed), series(API, metric, unit, np.full(N, scale * 0.004))]
    origin = find_observed_origin(metrics, GRAPH, EDGE, ONSET, END)
    assert origin is not None
    assert "The error rate of edge rose from 0.4% to 25%." in origin.clues[EDGE].what


def failing_with_gap(dependency_errors: float, calls_in_gap: float) -> list[MetricSeries]:
    """Return the metrics of a caller that fails completely in the second half of its problem, when `api` has a gap."""
    gap = slice(BEGUN + 20, N)
    edge, api, calls = raised(0.001, 0.4, 1), raised(0.001, dependency_errors, 2), level(50, N, 3)
    edge[gap], api[gap], calls[gap] = 1.0, np.nan, calls_in_gap
    api[BEGUN + 19] = 0.0005 + dependency_errors
    return [
        series(EDGE, "error_rate", "ratio", edge),
        series(EDGE, "requests", "per_second", level(50, N, 4)),
        series(API, "error_rate", "ratio", api),
        series(API, "requests", "per_second", calls),
    ]


@pytest.mark.parametrize(
    ("dependency_errors", "calls_in_gap", "is_blamed"),
    [(0.4, np.nan, {}), (0.0, np.nan, {EDGE: True}), (0.0, 0.0, {EDGE: True, API: False})],
    ids=["failing before the gap", "healthy before the gap", "no longer called"],
)
def test_a_gap_in_the_metrics_of_a_dependency_does_not_rule_it_out(
    dependency_errors: float, calls_in_gap: float, is_blamed: dict[ServiceName, bool]
) -> None:
    metrics = failing_with_gap(dependency_errors, calls_in_gap)
    origin = find_observed_origin(metrics, GRAPH, EDGE, ONSET + 10 * STEP, END)
    assert origin is not None
    assert {service: clue.strength > 0 for service, clue in origin.clues.items()} == is_blamed
