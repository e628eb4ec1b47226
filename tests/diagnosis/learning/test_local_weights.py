"""Labelled incidents move a few weights, in the right direction and within their bounds."""

import pytest

from incident_commander.diagnosis.learning.fitting import TrainingExample
from incident_commander.diagnosis.learning.local_weights import (
    MAX_ROWS,
    MAX_RULES,
    find_taught_rules,
    learn_weights,
    select_likeliest_rows,
)
from incident_commander.diagnosis.root_cause.evidence import EvidenceTableRow

START = {"busy": 2.0, "errors": 1.0, "calm": -1.0, "unseen": 1.0}
ROWS = (
    EvidenceTableRow("web", "overload", {"busy": 1.0, "retired": 1.0}, 0.0),
    EvidenceTableRow("orders", "bad_deploy", {"errors": 1.0, "calm": 0.2}, 0.0),
    EvidenceTableRow(None, "unknown", {}, 0.0),
)
CORRECTED = TrainingExample(ROWS, "orders", ("bad_deploy",))


def test_a_correction_weakens_what_misled_and_strengthens_what_was_right() -> None:
    learned = learn_weights([CORRECTED], START)
    assert learned["busy"] < 2.0
    assert learned["errors"] > 1.0
    assert learned.keys().isdisjoint({"unseen", "retired"})


def test_more_labels_move_a_weight_further_but_never_beyond_half_or_twice() -> None:
    one, many = learn_weights([CORRECTED], START), learn_weights([CORRECTED] * 200, START)
    assert many["errors"] > one["errors"]
    assert many == pytest.approx({"busy": 1.0, "errors": 2.0, "calm": -0.5})


def test_only_a_few_weights_change() -> None:
    start = {f"rule_{number}": 0.1 + number / 100 for number in range(30)}
    rows = (
        EvidenceTableRow("orders", "overload", dict.fromkeys(start, 1.0), -9.0),
        EvidenceTableRow(None, "unknown", {}, 0.0),
    )
    assert len(learn_weights([TrainingExample(rows, "orders")], start)) == MAX_RULES


def test_without_examples_nothing_changes() -> None:
    assert learn_weights([], START) == {}


def test_a_label_is_credited_only_with_the_changes_that_it_asked_for() -> None:
    confirmed = TrainingExample(ROWS, "web", ("overload",))
    learned = learn_weights([CORRECTED] * 5 + [confirmed], START)
    assert "busy" in find_taught_rules(CORRECTED, START, learned)
    assert find_taught_rules(confirmed, START, learned) == []


def test_of_a_large_diagnosis_the_likeliest_rows_and_no_cause_are_stored() -> None:
    rows = [
        EvidenceTableRow(None, "unknown", {}, -5.0),
        *(EvidenceTableRow(f"s{n}", "overload", {"busy": n / 1000}, 0.0) for n in range(1000)),
    ]
    kept = select_likeliest_rows(rows, START)
    assert (len(kept), kept[0].service, kept[1].service) == (MAX_ROWS, None, "s999")


def test_an_example_that_was_stored_with_a_rule_that_no_longer_exists_still_teaches():
    rows = [
        EvidenceTableRow("db", "overload", {"own_symptom": 1.0, "first_error": 1.0}),
        EvidenceTableRow("web", "unknown", {"no_cause": 1.0}),
    ]
    learned = learn_weights([TrainingExample(rows, "db", ())], {"own_symptom": 1.0, "no_cause": 3.0})
    assert learned["own_symptom"] > 1.0
    assert "first_error" not in learned
