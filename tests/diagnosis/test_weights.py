"""The file of weights and phrases, and the fit of the weights."""

import pytest
from pydantic import ValidationError

from incident_commander.diagnosis import weights
from incident_commander.diagnosis.learning.fitting import TrainingExample, fit_weights
from incident_commander.diagnosis.root_cause.evidence import EvidenceTableRow
from incident_commander.diagnosis.root_cause.registry import CANDIDATE_RULES, LEAD_RULES, load_rules

START = {"helps": 1.0, "misleads": 2.0, "unused": -3.0}
ROWS = (
    EvidenceTableRow("a", "unknown", {"helps": 1.0}),
    EvidenceTableRow("b", "unknown", {"misleads": 1.0}),
    EvidenceTableRow(None, "unknown", {}),
)


@pytest.fixture
def own_file(tmp_path, monkeypatch):
    copy = tmp_path / "evidence.toml"
    copy.write_text(weights.FILE.read_text())
    monkeypatch.setattr(weights, "FILE", copy)
    yield copy
    weights._load_evidence_file.cache_clear()


def test_every_rule_has_a_weight_and_every_weight_a_rule():
    load_rules()
    only_passing = {"passing_crowd", "passing_job"}
    assert {*LEAD_RULES, *CANDIDATE_RULES, "no_cause", "no_harm"} - only_passing == set(weights.load_default_weights())


def test_a_written_weight_is_read_back_and_the_rest_of_the_file_stays(own_file):
    before = own_file.read_text().splitlines()
    weights.write_weights({"no_cause": 1.234})
    assert weights.load_default_weights()["no_cause"] == 1.23
    assert sum(old != new for old, new in zip(before, own_file.read_text().splitlines(), strict=True)) == 1


def test_a_weight_cannot_change_its_sign(own_file):
    before = own_file.read_text()
    with pytest.raises(ValidationError, match="must have the sign of its prior"):
        weights.write_weights({"no_cause": -1.0})
    assert own_file.read_text() == before


def test_the_fit_raises_what_helps_lowers_what_misleads_and_leaves_the_rest():
    fitted = fit_weights([TrainingExample(ROWS, "a")] * 5, START)
    assert fitted["helps"] > fitted["misleads"] >= 0
    assert fitted["unused"] == -3.0


def test_a_stronger_pull_keeps_the_weights_closer_to_their_start():
    loose, tight = (fit_weights([TrainingExample(ROWS, "a")], START, pull)["helps"] for pull in (0.02, 2.0))
    assert 1.0 < tight < loose


def test_only_the_named_rules_move_and_only_within_their_bounds():
    fitted = fit_weights([TrainingExample(ROWS, "a")], START, rules={"helps"}, bounds={"helps": (0.5, 1.5)})
    assert fitted == {**START, "helps": 1.5}
