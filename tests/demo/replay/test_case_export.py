"""An incident of the practice company, written as a case folder, is diagnosed from there as it is in the company."""

from pathlib import Path

import pytest

from incident_commander.demo.replay.case_export import simulate_demo_case
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.telemetry.case_folder import write_case
from incident_commander.web.views.terminal.case_report import diagnose_folder

pytestmark = pytest.mark.usefixtures("long_computation")


@pytest.mark.parametrize(("scenario", "seed"), [("storage_failure", 1), ("security_breach", 1)])
def test_a_practice_incident_is_diagnosed_from_its_folder_as_in_the_company(
    tmp_path: Path, scenario: str, seed: int
) -> None:
    case = simulate_demo_case(scenario, seed)
    assert case is not None
    assert case.alert.service is not None
    write_case(tmp_path, case)
    here = diagnose_from_telemetry(case.observations, {case.alert.service: case.alert.fired_at}).diagnosis
    there = diagnose_folder(tmp_path).findings.diagnosis
    assert there == here


def test_a_scenario_that_is_none_is_refused() -> None:
    with pytest.raises(ValueError, match="nonsense"):
        simulate_demo_case("nonsense", 1)
