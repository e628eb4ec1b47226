"""Each set of EKS cases meets its floors."""

from pathlib import Path

import pytest

from ..lab import eks
from ..lab.eks.scoring import answer_to, outcome_of
from .floors import Measure, assert_meets_floors, mistakes, successes

SECOND = {case.name for case in eks.second.CASES}
SETS = {"first": [case for case in eks.CASES if case.name not in SECOND], "second": eks.second.CASES}


@pytest.mark.usefixtures("accuracy_run")
@pytest.mark.parametrize("name", SETS)
def test_a_set_meets_its_floors(name: str, tmp_path: Path) -> None:
    check_floors(name, tmp_path)


@pytest.mark.usefixtures("long_computation")
@pytest.mark.parametrize("name", SETS)
def test_ci_holds_a_set_to_its_floors_too(name: str, tmp_path: Path) -> None:
    check_floors(name, tmp_path)


def check_floors(name: str, tmp_path: Path) -> None:
    outcomes = {case.name: outcome_of(case, answer_to(case, tmp_path / case.name)) for case in SETS[name]}
    failures = {case: outcome for case, outcome in outcomes.items() if outcome["is_failure"]}
    score = {
        "faults": Measure(len(failures)),
        "right_reason": successes({case: each["explained"] for case, each in failures.items()}),
        "without_fault": Measure(len(outcomes) - len(failures)),
        "confident_and_wrong": mistakes({case: each["confident_and_wrong"] for case, each in outcomes.items()}),
        "harmful_actions": mistakes({case: each["harmful"] for case, each in outcomes.items()}),
    }
    assert_meets_floors(f"eks/{name}", score)
