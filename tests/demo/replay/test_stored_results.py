"""The stored results that the pages show are what the current code computes.

CI computes a sample of each kind again. `scripts/test --full` computes all of them.
"""

import os
import re
from pathlib import Path

import pytest

from incident_commander.bench.practice import open_practice_services, watch_scenario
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
from incident_commander.server.cli.demo.recordings import chosen_recordings
from tests.forked import run_command
from tests.loopback.account import stand_in_recordings
from tests.running import PUBLIC_DATA, REPOSITORY

pytestmark = pytest.mark.usefixtures("long_computation")

RECORDINGS = [f"{each.scenario}-{each.seed}" for each in chosen_recordings()]
SAMPLED_RECORDING = "api_overload-3"
SAMPLED_CASE = ("database_cascade", 2001)
ROUNDING = 1e-3
"""Probabilities may differ by this much between processors."""


def stale(*commands: str) -> str:
    return "This stored result does not match the current code. To refresh it, run:\n" + "\n".join(commands)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    "run", [each if each == SAMPLED_RECORDING else pytest.param(each, marks=pytest.mark.full) for each in RECORDINGS]
)
def test_a_recording_is_what_the_agents_do(run: str, tmp_path: Path) -> None:
    if run in stand_in_recordings.RUNS:
        done = stand_in_recordings.record(run, "--diff")
    else:
        scenario, seed = run.split("-")
        folder = str(REPOSITORY / "assets" / "scenarios")
        arguments = ["record-scenarios", "--diff", "--only", scenario, "--seed", seed, "--folder", folder]
        done = run_command(arguments, {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}, tmp_path)
    remedy = stale("incident-commander record-scenarios", f"python -m {stand_in_recordings.__name__}")
    assert done.returncode == 0, f"{done.stdout}{done.stderr or ''}{remedy}"
    assert f"{run}.json: the same" in done.stdout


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
    async with open_practice_services() as commander:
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
            *calibration.collect_practice_predictions(diagnose_simulations(seeds), seeds),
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
