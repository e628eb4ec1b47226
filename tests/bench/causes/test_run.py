import json
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from incident_commander.bench.causes import run
from incident_commander.bench.causes.ablation import measure_rule_effects
from incident_commander.core.base import ServiceName
from incident_commander.diagnosis import weights
from incident_commander.diagnosis.learning.fitting import TrainingExample
from incident_commander.diagnosis.root_cause.evidence import EvidenceTableRow
from incident_commander.diagnosis.weights import Weights, load_default_weights, load_prior_weights
from incident_commander.web.views.terminal.case_report import diagnose_folder

from .made_up import bench_causes, write_case


@pytest.fixture
def data(tmp_path: Path) -> Path:
    folder = tmp_path / "data"
    write_case(folder / "first" / "deploy", {"service": "shop", "kinds": ["bad_deploy"]})
    write_case(folder / "first" / "calm", {"service": None}, failing=None)
    write_case(folder / "first" / "mislabelled", {"service": "mail"})
    write_case(folder / "second" / "deploy", {"service": "shop", "kinds": ["bad_deploy"]})
    return folder


@pytest.fixture
def weights_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    copy = Path(shutil.copy(weights.FILE, tmp_path))
    monkeypatch.setattr(weights, "FILE", copy)
    before = load_default_weights()
    yield copy
    weights.write_weights(before)


def report(*arguments: object) -> dict[str, Any]:
    result = bench_causes(*arguments, "--json")
    assert result.exit_code == 0, result.output
    return json.loads(result.stdout, object_hook=lambda fields: fields | {"cpu_seconds": None})


def test_with_the_shipped_weights_a_case_gets_the_answer_of_diagnose(data: Path) -> None:
    found = report("--data", data, "--shipped")
    assert [(each["name"], each["cases"]) for each in found["sets"]] == [("first", 3), ("second", 1)]
    assert (found["pooled"]["top1"]["right"], found["pooled"]["top1"]["of"]) == (2, 3)
    direct = diagnose_folder(data / "second" / "deploy" / "data").report()
    case = found["cases"][-1]
    assert (case["verdict"], case["probability"]) == (direct.verdict, direct.hypotheses[0].probability)


def test_the_labels_of_a_set_change_the_answers_of_other_sets_but_never_its_own(data: Path) -> None:
    before = report("--data", data, "--ablate")
    assert before["weights"] == "held_out"
    assert before == report("--data", data, "--ablate")
    (data / "second" / "deploy" / "ground_truth.json").write_text('{"service": null}')
    after = report("--data", data)
    pairs = zip(before["cases"], after["cases"], strict=True)
    assert {old["set"] for old, new in pairs if old["probability"] != new["probability"]} == {"first"}


def test_every_set_counts_the_same_in_a_fit(data: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_case(data / "third" / "deploy", {"service": "shop"})
    given = []

    def fit(examples: Sequence[TrainingExample], start: Weights) -> Weights:
        given.append([example.weight for example in examples])
        return start

    monkeypatch.setattr(run, "fit_weights", fit)
    report("--data", data)
    assert sum(given[-1][:3]) == pytest.approx(given[-1][3])


def test_a_single_set_gets_the_shipped_weights_and_the_text_says_so(data: Path) -> None:
    text = bench_causes("--data", data, "--set", "first", "--misses", "--ablate").stdout
    assert text.startswith("There is no other set to fit weights on, so the shipped weights are used.")
    assert "first/mislabelled: expected mail (any kind), got shop" in text
    assert "second" not in text.split("without the rule")[0]
    assert all(rule in text for rule in load_prior_weights())


def test_fit_writes_the_weights_that_are_shipped_from_then_on(data: Path, weights_file: Path) -> None:
    before = weights_file.read_text()
    assert bench_causes("--data", data, "--fit", "--shipped").exit_code == 2
    fitted = report("--data", data, "--fit")
    assert weights_file.read_text() != before
    assert fitted["cases"] == report("--data", data, "--shipped")["cases"]


def test_ablation_shows_what_is_lost_without_a_rule_and_where() -> None:
    useful, other, unused, *_ = load_prior_weights()
    db, web = ServiceName("db"), ServiceName("web")
    rival, nothing = EvidenceTableRow(web, "overload", {other: 1.0}), EvidenceTableRow(None, "unknown", {}, -50.0)
    examples = [
        ("a", TrainingExample((EvidenceTableRow(db, "disk_full", {useful: 1.0}), rival, nothing), db, ("disk_full",))),
        ("b", TrainingExample((rival, nothing), web)),
    ]
    used = {useful: 2.0, other: 1.0}
    by_rule = {each.rule: each for each in measure_rule_effects(examples, {"a": used, "b": used})}
    lost = by_rule[useful]
    assert (lost.applies, lost.service, lost.kind, lost.most_affected) == (1, -1, -1, "a")
    assert (lost.log_loss, lost.its_log_loss) == pytest.approx((0.5, 1.0))
    assert (by_rule[other].applies, by_rule[other].service, by_rule[other].log_loss < 0) == (2, 0, True)
    assert (by_rule[unused].applies, by_rule[unused].most_affected) == (0, None)
