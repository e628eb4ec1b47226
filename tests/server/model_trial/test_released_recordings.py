"""Files that released versions wrote with `--record`.

Each file in `released/` was written by the version in its name, with a scripted model, for the cases of `data`.
"""

import json
from pathlib import Path

import pytest

from .cases import run, write_unfamiliar

RELEASED = Path(__file__).with_name("released")
pytestmark = pytest.mark.parametrize("version", ["8871c966", "c75552e5"])


@pytest.fixture
def data(tmp_path: Path) -> Path:
    write_unfamiliar(tmp_path / "first/tariff")
    write_unfamiliar(tmp_path / "first/postage", line="the postage meter has jammed")
    return tmp_path


def test_diagnose_shows_the_stored_conclusion_and_says_so(data: Path, version: str) -> None:
    result = run("diagnose", data / "first/tariff/data", "--replay", RELEASED / f"{version}-diagnose.jsonl")
    text = " ".join(result.stdout.split())
    assert result.exit_code == 0, result.output
    assert "Suggested by the model: a bad configuration of mail" in text
    assert "citations could not be checked against today's data, and it proposes no fix" in text


def test_a_case_gets_its_own_conclusion_from_a_file_with_several(data: Path, version: str) -> None:
    result = run("diagnose", data / "first/tariff/data", "--replay", RELEASED / f"{version}-bench.jsonl", "--json")
    said = json.loads(result.stdout)["model"]
    assert (said["requests_differ"], said["model"], said.get("fix")) == (True, "scripted", None)
    assert "tariff table" in said["suggestions"][0]["citations"][0]["quote"]


def test_the_conclusion_about_another_case_is_not_shown(data: Path, version: str) -> None:
    file, alert = RELEASED / f"{version}-diagnose.jsonl", data / "first/tariff/data/alert.json"
    alert.write_text(alert.read_text().replace("shop", "mail"))
    for case in ("postage", "tariff"):
        result = run("diagnose", data / "first" / case / "data", "--replay", file)
        assert result.exit_code == 1
        assert "Suggested by the model" not in result.stdout


@pytest.mark.usefixtures("long_computation")
def test_the_benchmark_scores_the_stored_conclusions_and_says_so(data: Path, version: str) -> None:
    arguments = ("--shipped", "--seeds", 0, "--data", data, "--replay", RELEASED / f"{version}-bench.jsonl")
    result = run("bench", "causes", *arguments)
    assert result.exit_code == 0, result.output
    assert "In 2 of 2 cases, the recorded requests differ" in result.stdout
    assert "first/postage: a bad configuration of mail" in result.stdout
    pooled = json.loads(run("bench", "causes", *arguments, "--json").stdout)["model"]["pooled"]
    assert (pooled["requests_differ"], pooled["right_suggestions"], pooled["unanswered"]) == (2, 2, 0)
