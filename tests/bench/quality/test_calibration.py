from datetime import UTC, datetime
from pathlib import Path

import pytest

from incident_commander.bench.input_files import BadData
from incident_commander.bench.quality.calibration import (
    Halves,
    build_calibration_report,
    collect_data_set_predictions,
    collect_demo_predictions,
    format_calibration_report,
)
from incident_commander.bench.quality.diagnoses import ScoredDiagnosis
from incident_commander.bench.quality.reliability import StatedProbability
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind, Hypothesis

NOW = datetime(2026, 11, 24, 12, tzinfo=UTC)


def hypothesis(rank: int, service: str, fault: FaultKind, probability: float) -> Hypothesis:
    return Hypothesis(rank=rank, service=ServiceName(service), fault=fault, probability=probability)


def run(seed: int, *hypotheses: Hypothesis) -> ScoredDiagnosis:
    return ScoredDiagnosis(
        scenario="leak", seed=seed, variant="", expected_service=ServiceName("orders"), expected_fault="memory_leak",
        verdict="likely", hypotheses=hypotheses,
    )  # fmt: skip


def test_a_cause_is_true_where_its_service_and_its_kind_are() -> None:
    runs = [
        run(2, hypothesis(1, "orders", "memory_leak", 0.8), hypothesis(2, "orders", "overload", 0.1)),
        run(3, hypothesis(1, "search", "memory_leak", 0.6), hypothesis(2, "orders", "memory_leak", 0.3)),
    ]
    lead, others = collect_demo_predictions(runs, range(2, 4))
    assert (lead.fitted, lead.reported) == ([StatedProbability(0.8, True)], [StatedProbability(0.6, False)])
    assert (others.fitted, others.reported) == ([StatedProbability(0.1, False)], [StatedProbability(0.3, True)])


def test_what_is_reported_on_is_never_fitted_on() -> None:
    fitted = [StatedProbability(0.9, False)] * 50
    one = build_calibration_report(
        [Halves("lead", "even", "odd", fitted, [StatedProbability(0.9, True)] * 10)], NOW, "command"
    )
    other = build_calibration_report(
        [Halves("lead", "even", "odd", fitted, [StatedProbability(0.2, False)] * 90)], NOW, "command"
    )
    assert one.sources[0].map == other.sources[0].map
    assert one.sources[0].fitted == 50
    assert one.sources[0].raw.count == 10
    assert one.sources[0].calibrated.brier > one.sources[0].raw.brier, "the halves disagree, and that shows"


def test_a_source_with_nothing_to_report_on_is_left_out_with_the_reason() -> None:
    report = build_calibration_report(
        [Halves("lead", "even seeds", "odd seeds", [StatedProbability(0.5, True)], [])], NOW, "command"
    )
    assert report.sources == ()
    assert report.left_out == ("lead: nothing was stated in odd seeds",)
    assert "left out: lead" in format_calibration_report(report)


def test_given_series_are_told_by_their_layout_also_one_folder_below(tmp_path: Path) -> None:
    for name, slope in (("a", 0.1), ("b", 0.2)):
        path = tmp_path / "any" / "data" / "own" / f"{name}.csv"
        path.parent.mkdir(parents=True, exist_ok=True)
        rows = [
            f"2026-03-02 {i // 12:02d}:{i % 12 * 5:02d}:00,{50 + slope * i + i * 7919 % 13 / 13}" for i in range(240)
        ]
        path.write_text("\n".join(["timestamp,value", *rows]) + "\n")
    (halves,) = collect_data_set_predictions(tmp_path)
    assert halves.fitted
    assert halves.reported
    assert all(0.0 <= each.probability <= 1.0 for each in halves.reported)


def test_a_folder_without_a_known_layout_is_named_with_what_was_looked_for(tmp_path: Path) -> None:
    with pytest.raises(BadData, match="ground_truth"):
        collect_data_set_predictions(tmp_path)
    with pytest.raises(BadData, match="is not a folder"):
        collect_data_set_predictions(tmp_path / "absent")
