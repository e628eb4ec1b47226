from datetime import UTC, datetime

import numpy as np
import pytest

from incident_commander.bench.causes.baselines import Baselines, compute_baseline_rankings
from incident_commander.bench.causes.report import build_causes_report, format_causes_report
from incident_commander.bench.causes.scores import CaseLabel, CaseScore, score_diagnosis
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind, Hypothesis, Location, Verdict
from incident_commander.core.telemetry import MetricSeries, Observations, Window, convert_epoch_to_utc

DB, WEB = ServiceName("db"), ServiceName("web")


def scored(truth: ServiceName | None, verdict: Verdict, *answers: tuple[ServiceName, FaultKind, float]) -> CaseScore:
    kinds: tuple[FaultKind, ...] = ("disk_full",) if truth else ()
    label = CaseLabel("own", "case", "", truth, frozenset([truth] if truth else []), kinds, Baselines((WEB, DB), (DB,)))
    hypotheses = tuple(
        Hypothesis(rank=rank, service=service, fault=fault, probability=probability)
        for rank, (service, fault, probability) in enumerate(answers, 1)
    )
    places = (
        Location(service=service, verdict=verdict, probability=1.0, fault=fault, fault_probability=probability)
        for service, fault, probability in answers
    )
    return score_diagnosis(label, Diagnosis(verdict=verdict, hypotheses=hypotheses, location=next(places, None)))


def test_answers_are_counted_by_service_kind_and_verdict() -> None:
    cases = [
        scored(DB, "confirmed", (DB, "disk_full", 0.9)),
        scored(DB, "confirmed", (DB, "overload", 0.9)),
        scored(
            DB, "likely", (WEB, "disk_full", 0.6), (WEB, "overload", 0.2), (WEB, "unknown", 0.1), (DB, "unknown", 0.1)
        ),
        scored(None, "likely", (WEB, "overload", 0.6)),
        scored(None, "inconclusive"),
    ]
    report = build_causes_report(cases, "shipped")
    pooled = report.pooled
    counts = (pooled.top1, pooled.top3, pooled.kind, pooled.left_alone, *pooled.zscore, pooled.baro[0])
    assert [(each.right, each.of) for each in counts] == [(2, 3), (3, 3), (1, 3), (1, 2), (0, 3), (3, 3), (3, 3)]
    assert pooled.likely.model_dump() == {"answers": 2, "wrong": 2, "wrong_kind": 0}
    assert pooled.confirmed.model_dump() == {"answers": 2, "wrong": 0, "wrong_kind": 1}
    assert (pooled.service_calibration.stated, pooled.service_calibration.right) == pytest.approx((0.8, 0.4))
    assert (pooled.cause_calibration.stated, pooled.cause_calibration.right) == pytest.approx((0.6, 0.2))
    assert [(each.low, each.answers, each.right) for each in report.service_bins] == [(0.0, 1, 0.0), (0.85, 4, 0.5)]
    text = format_causes_report(report, misses=True)
    assert text.count("own/case: ") == 3
    assert "own/case: expected db (disk_full), got db (overload, 0.90, confirmed)" in text


def test_the_baselines_rank_by_the_largest_change_before_the_alert() -> None:
    times = 1.7e9 + 60.0 * np.arange(40)
    noise = np.tile([0.0, 1.0], 20)

    def series(service: str, first: int, added: float) -> MetricSeries:
        return MetricSeries(ServiceName(service), "latency", "ms", times, 10 + noise + added * (times >= times[first]))

    metrics = (series("web", 28, 5.0), series("db", 28, 50.0), series("later", 33, 5000.0))
    window = Window(start=convert_epoch_to_utc(times[0]), end=convert_epoch_to_utc(times[-1]))
    assert compute_baseline_rankings(Observations(window, convert_epoch_to_utc(times[29]), metrics)) == Baselines(
        (DB, WEB, ServiceName("later")), (DB, WEB, ServiceName("later"))
    )
    assert compute_baseline_rankings(Observations(window, datetime(2020, 1, 1, tzinfo=UTC), metrics)) == Baselines()
    assert compute_baseline_rankings(Observations(window, window.end)) == Baselines()
