"""Each emulated AWS account meets its floors."""

import os
import sys
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from unittest.mock import patch

import pytest

from ..lab.aws.conftest import FOLDER, lab
from ..lab.aws.reading import use_credentials_of
from ..lab.aws.responding import incidents_of
from .floors import Measure, Score, assert_meets_floors, mistakes, successes

__all__ = ["lab"]

pytestmark = pytest.mark.usefixtures("accuracy_run")

ACCOUNTS = ["shop", *sorted(file.parent.name for file in FOLDER.glob("*/first-contact.json"))]
"""The shop has no first-contact score, because the checks were developed on it."""
NUMBERS = count()


@pytest.fixture(autouse=True)
def without_real_accounts(lab) -> Iterator[None]:
    with patch.dict(os.environ):
        lab.run.leave_real_accounts()
        yield


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", ACCOUNTS)
async def test_an_account_meets_its_floors(lab, name: str, tmp_path: Path) -> None:
    options = lab.run.make_parser().parse_args([sys.executable])
    options.account_class, faults = lab.run.load(name)
    answers = {}
    for _, fault in faults:
        account = lab.run.account_with(fault, next(NUMBERS), lab.emulator, options)
        folder = tmp_path / fault.name
        folder.mkdir()
        with pytest.MonkeyPatch.context() as monkeypatch:
            use_credentials_of(account, monkeypatch)
            incidents = await incidents_of(account, lab.run.settings(account, folder, options))
        answers[fault.name], _ = lab.run.judge_all(fault, account, incidents)
    unanswered = [fault for fault, answer in answers.items() if not answer["answered"]]
    assert not unanswered, "These faults fired no alarm, or got no diagnosis."
    assert_meets_floors(f"aws/{name}", score_of(answers))


def score_of(answers: dict[str, dict]) -> Score:
    faults = {name: answer for name, answer in answers.items() if answer["real"]}
    false_alarms = {name: answer for name, answer in answers.items() if not answer["real"]}
    curable = {name: answer for name, answer in faults.items() if answer["curable"]}
    return {
        "faults": Measure(len(faults)),
        "right_service": successes({name: each["resource"] for name, each in faults.items()}),
        "right_reason": successes({name: each["reason"] for name, each in faults.items()}),
        "curable": Measure(len(curable)),
        "cures_proposed": successes({name: each["cured"] for name, each in curable.items()}),
        "without_fault": Measure(len(false_alarms)),
        "left_alone": successes({name: is_left_alone(each) for name, each in false_alarms.items()}),
        "confident_and_wrong": mistakes({name: each["wrong_and_sure"] for name, each in answers.items()}),
        "useless_actions": mistakes({name: each["useless_action"] for name, each in answers.items()}),
    }


def is_left_alone(answer: dict) -> bool:
    return not answer["wrong_and_sure"] and not answer["useless_action"]
