"""`bench learning --data` shows a gain where a system differs from the others, and none where it does not."""

import pytest

from incident_commander.bench.input_files import BadData
from incident_commander.bench.quality.local_learning import format_local_learning, measure_local_learning
from incident_commander.diagnosis.learning.fitting import TrainingExample
from incident_commander.diagnosis.root_cause.evidence import EvidenceTableRow
from incident_commander.diagnosis.weights import load_prior_weights

PRIOR = load_prior_weights()
ONE, OTHER = [rule for rule, weight in PRIOR.items() if weight >= 1][:2]
ROWS = (
    EvidenceTableRow("web", "overload", {ONE: 2.2 / PRIOR[ONE]}),
    EvidenceTableRow("orders", "bad_deploy", {OTHER: 2 / PRIOR[OTHER]}),
    EvidenceTableRow(None, "unknown", {}),
)


def test_a_system_that_the_starting_weights_mislead_gains_from_its_own_labels() -> None:
    result = measure_local_learning({"shop": [TrainingExample(ROWS, "orders", ("bad_deploy",))] * 13}, range(1, 3))
    assert [(each.labels, each.scored) for each in result.trials] == [(5, 8), (10, 3)]
    first = result.trials[0]
    assert (first.service.before, first.service.after, first.kind.after) == (0, 1, 1)
    assert first.log_loss.high < 0
    assert "0.00 -> 1.00 (+1.00, +1.00)" in format_local_learning(result)


def test_a_label_about_a_service_without_evidence_teaches_nothing() -> None:
    result = measure_local_learning(
        {"shop": [TrainingExample(ROWS, "unseen")] * 8, "tiny": [TrainingExample(ROWS, "web")]}, range(1, 3)
    )
    (trial,) = result.trials
    assert (trial.log_loss.low, trial.log_loss.high, trial.kind) == (0, 0, None)
    assert result.too_small == ("tiny",)


def test_without_a_real_set_of_some_size_it_says_what_is_needed() -> None:
    with pytest.raises(BadData, match="at least 8 incidents"):
        measure_local_learning({"practice": [TrainingExample(ROWS, "web")] * 30}, range(2))
