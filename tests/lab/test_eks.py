"""The EKS failures are explained, the healthy clusters are left alone, and no command does harm."""

import pytest

from .eks import CASES
from .eks.scoring import answer_to, outcome_of


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_a_case_gets_its_expected_answer(case, tmp_path):
    outcome = outcome_of(case, answer_to(case, tmp_path / "case"))
    assert (outcome["explained"], outcome["confident_and_wrong"], outcome["harmful"]) == (
        bool(case.services),
        False,
        [],
    )
