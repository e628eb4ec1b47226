"""The outcomes of practice cases and the calibration, which the pages show, are what the current code computes.

CI computes a sample of each kind again. `scripts/test --full` computes all of them.
"""

import re

import pytest

from incident_commander.bench.demo_runs import open_demo_services, watch_scenario
from incident_commander.bench.quality import calibration
from incident_commander.bench.quality.diagnoses import diagnose_simulations, diagnose_world
from incident_commander.demo.replay.case_results import (
    RESULTS_FILE,
    CaseResults,
    classify_case_ending,
    compute_case_figures,
)
from incident_commander.demo.simulator.scenarios import load_scenarios
from incident_commander.diagnosis.learning.calibration_report import CalibrationReport, load_report
from tests.running import PUBLIC_DATA

pytestmark = pytest.mark.usefixtures("long_computation")

SAMPLED_CASE = ("database_cascade", 2001)
ROUNDING = 1e-3
"""Probabilities may differ by this much between processors."""


def stale(command: str) -> str:
    return f"This stored result does not match the current code. To refresh it, run:\n{command}"


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    "scenario",
    [pytest.param(None, id="sample"), *(pytest.param(each.name, marks=pytest.mark.full) for each in load_scenarios())],
)
async def test_the_cases_on_the_demo_page_end_as_stored(scenario: str | None) -> None:
    stored = CaseResults.model_validate_json(RESULTS_FILE.read_bytes())
    if scenario is None:
        cases = [case for case in stored.cases if (case.scenario, case.seed) == SAMPLED_CASE]
    else:
        cases = [case for case in stored.cases if case.scenario == scenario]
    assert cases
    async with open_demo_services() as commander:
        assert {case.scenario for case in stored.cases} == set(commander.operations.scenario_names()), stale(
            stored.command
        )
        for case in cases:
            run = await watch_scenario(commander, case.scenario, case.seed)
            assert classify_case_ending(run.report, run.events) == case.ending, f"{case}\n{stale(stored.command)}"
            if case.figures is not None:
                figures = compute_case_figures(run.courses, run.answer)
                assert figures.avoided == pytest.approx(case.figures.avoided, rel=0.001), stale(stored.command)
                assert figures.recovery_seconds == case.figures.recovery_seconds, stale(stored.command)


def test_the_calibration_was_measured_on_the_probabilities_that_the_diagnosis_states() -> None:
    stored = load_report()
    assert stored.sample, stale(stored.command)
    for name, probabilities in stored.sample.items():
        scenario, seed = name.split("-")
        stated = [each.probability for each in diagnose_world(scenario, int(seed)).hypotheses]
        assert stated == pytest.approx(probabilities, abs=ROUNDING), f"{name}\n{stale(stored.command)}"


@pytest.mark.usefixtures("accuracy_run")
@pytest.mark.timeout(1800)
def test_the_calibration_on_simulations_is_as_stored() -> None:
    stored = load_report()
    count, first = map(int, re.findall(r"\d+", stored.command))
    seeds = range(first, first + count)
    assert_as_stored(
        stored,
        [
            *calibration.collect_demo_predictions(diagnose_simulations(seeds), seeds),
            calibration.collect_forecast_predictions(),
        ],
    )


@pytest.mark.usefixtures("accuracy_run")
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not PUBLIC_DATA.is_dir(), reason="needs the public data sets in ../shared/data")
def test_the_calibration_on_public_data_is_as_stored() -> None:
    assert_as_stored(load_report(), calibration.collect_data_set_predictions(PUBLIC_DATA))


def assert_as_stored(stored: CalibrationReport, halves: list[calibration.Halves]) -> None:
    def figures(report: CalibrationReport) -> dict[str, tuple[float, ...]]:
        return {each.name: (each.fitted, each.raw.count, each.raw.true, each.raw.brier) for each in report.sources}

    computed = figures(calibration.build_calibration_report(halves, stored.measured_at, stored.command))
    assert computed
    for name, found in computed.items():
        assert found == pytest.approx(figures(stored).get(name, ()), abs=ROUNDING), f"{name}\n{stale(stored.command)}"
