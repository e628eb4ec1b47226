"""The diagnosis on recordings of two real systems. The rules were written with them in view, so this guards them."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from incident_commander.core.provenance import Provenance
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.telemetry.case_folder import read_case
from incident_commander.web.views.terminal.case_report import build_diagnosis_input, diagnose_folder

RECORDED = Path(__file__).with_name("recorded")
CASES = sorted(path.parent for path in RECORDED.glob("*/*/ground_truth.json"))


def test_all_sixteen_faults_are_recorded():
    assert len(CASES) == 16


@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case.parent.name}-{case.name}")
def test_the_service_and_the_kind_are_right(case):
    truth = json.loads((case / "ground_truth.json").read_text())
    diagnosis = diagnose_folder(case / "data").findings.diagnosis
    if truth["service"] is None:
        assert diagnosis.verdict == diagnosis.location.verdict == "inconclusive"
        assert diagnosis.next_question.startswith("Check the alert's threshold.")
    else:
        assert diagnosis.location.service in (truth["service"], *truth.get("also_right", ()))
        assert diagnosis.location.fault in truth["kinds"]
        is_only_the_alert = all(each.signal == "alerts" for each in diagnosis.hypotheses[0].evidence)
        assert (diagnosis.location.verdict == "inconclusive") == is_only_the_alert


def test_what_else_changed_lists_the_lock_waits_with_their_help_text():
    changed = diagnose_folder(RECORDED / "othershop/locks/data").findings.diagnosis.also_changed
    assert changed[0].service == "mysql"
    assert any("row_lock" in each.metric and each.after > each.before and each.help for each in changed)


def test_a_recording_and_a_live_incident_get_the_same_answer():
    seen, alerting, impact = build_diagnosis_input(read_case(RECORDED / "realshop/deploy/data"))
    live = replace(seen, provenance=Provenance(kind="live", source="local"))
    assert diagnose_from_telemetry(seen, alerting, impact).rows == diagnose_from_telemetry(live, alerting, impact).rows


def test_a_certificate_that_only_its_alert_shows_gets_the_next_step_of_its_kind():
    assert "certificate" in diagnose_folder(RECORDED / "othershop/certificate/data").findings.diagnosis.next_question
