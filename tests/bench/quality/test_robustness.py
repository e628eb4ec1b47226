"""`bench robustness` counts the answers that survive other ways of writing the same telemetry."""

import pytest

from incident_commander.bench.input_files import BadData
from incident_commander.bench.quality.robustness import (
    format_robustness_scores,
    load_recorded_inputs,
    measure_robustness,
)
from incident_commander.bench.quality.variations import DiagnosisInput
from incident_commander.core.telemetry import Observations, Window, convert_epoch_to_utc
from tests.diagnosis.series import EPOCH, clock, series, step


def test_the_same_facts_give_the_same_answer_and_a_lost_one_is_listed():
    now = convert_epoch_to_utc(clock(200)[-1])
    metrics = (series("cart", "cpu_utilization", "percent", step(20, 97, 170, 200, 1)),)
    scores = measure_robustness(
        [("busy", DiagnosisInput(Observations(Window(start=EPOCH, end=now), now, metrics), {"cart": now}))]
    )
    assert {each.change: each.changed for each in scores.changes if each.same_answer < 1} == {
        "without metrics": ("busy: overload of cart became no fault of nobody",)
    }
    assert "MISSED" not in format_robustness_scores(scores)


def test_a_folder_without_cases_is_refused(tmp_path):
    with pytest.raises(BadData, match=r"no alert\.json"):
        list(load_recorded_inputs(tmp_path))
