"""A known service with an unknown kind of fault is reported as that everywhere, together with what else changed."""

from pathlib import Path

import pytest

from incident_commander.core.diagnosis.findings import ChangedMetric, Diagnosis, Location
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.diagnosis_texts import describe_value_change
from incident_commander.fixes.agents.diagnosis import DiagnosisFindings
from incident_commander.incidents.fixing.authorisation import find_plan_refusal
from incident_commander.incidents.learning.memory import summarise_for_memory
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.telemetry.case_folder import read_case
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.views.terminal.case_report import DiagnosedCase
from incident_commander.web.views.terminal.case_text import format_case_report
from tests.telemetry.case_folder.cases import small_case
from tests.web.ui import story

FAILING = "tariffs is failing; the reason is not known"
WAITS = ChangedMetric(
    service="tariffs",
    metric="row_lock_waits",
    instance="10.0.0.7:9104",
    help="<b>Waits</b> for a\x1b[2J lock",
    before=2,
    after=340,
    score=80,
)
LOCATED = Diagnosis(
    verdict="inconclusive",
    hypotheses=(story.DIAGNOSIS.hypotheses[0].updated({"service": "tariffs", "fault": "unknown", "probability": 0.6}),),
    location=Location(service="tariffs", verdict="likely", probability=0.93, fault="unknown", fault_probability=0.6),
    also_changed=(WAITS,),
)


def record_of(diagnosis: Diagnosis, status: str = "escalated") -> IncidentRecord:
    made = story.events(("diagnosis.made", "diagnosis", story.json(diagnosis), 70.0))
    return IncidentRecord(story.incident(status, None).updated({"verdict": diagnosis.verdict}), made)


def test_the_page_names_the_service_and_what_else_changed() -> None:
    record = record_of(LOCATED)
    page = story.all_tabs(record.events, shown=record.incident)
    assert page.overview.cause.headline.startswith("Suspected: tariffs ")
    assert page.about.verdict == "located"
    assert (page.hypotheses[0].fault, page.hypotheses[0].probability_text) == ("reason not known", "93%")
    assert FAILING in [row.title for row in page.timeline]
    (row,) = page.also_changed
    assert (row.metric, row.subject, row.change) == ("row_lock_waits", "tariffs (10.0.0.7:9104)", "rose from 2 to 340")


def test_after_the_end_the_service_is_still_named() -> None:
    record = record_of(LOCATED, "closed")
    assert story.all_tabs(record.events, shown=record.incident).overview.cause.headline.startswith(
        "Suspected: tariffs "
    )
    assert summarise_for_memory(record, ()).suspected.service == "tariffs"
    written = write_postmortem(record.incident, record.events)
    assert "**Suspected: tariffs is failing; the reason is not known.**" in written
    assert "did not find the root cause" not in written
    assert "no root cause" not in written
    assert "- row_lock_waits of tariffs (10.0.0.7:9104) rose from 2 to 340. &lt;b&gt;Waits" in written


def test_the_status_reason_and_the_assistant_name_the_service() -> None:
    record = record_of(LOCATED)
    assert find_plan_refusal(story.DO_NOTHING, LOCATED, record).endswith(f"{FAILING}.")
    explained = build_incident_explanation(record)
    assert (explained.cause, explained.failing) == ("", FAILING)
    assert explained.also_changed[0].startswith("row_lock_waits of tariffs")


def test_a_service_that_is_only_a_guess_is_not_called_failing() -> None:
    record = record_of(LOCATED.updated({"location": LOCATED.location.updated({"verdict": "inconclusive"})}))
    page = story.all_tabs(record.events, shown=record.incident)
    assert page.overview.cause.headline == "Suspected: the problem is at or behind tariffs."
    assert page.also_changed


def test_the_terminal_and_the_json_have_both(tmp_path: Path) -> None:
    findings = DiagnosisFindings(diagnosis=LOCATED, nothing=0.05, evidence=(), confidence=0.6)
    diagnosed = DiagnosedCase(read_case(small_case(tmp_path / "data")), findings, 0.1)
    printed = format_case_report(diagnosed)
    assert printed.startswith("LOCATED: tariffs is failing (93% confidence); the reason is not known.\n")
    assert "What else changed\n  - row_lock_waits of tariffs (10.0.0.7:9104) rose from 2 to 340." in printed
    assert "\x1b" not in printed
    assert diagnosed.report().model_dump(mode="json")["also_changed"][0]["after"] == 340


@pytest.mark.parametrize(
    ("before", "after", "said"),
    [(2e-9, 1e-9, "fell from 2e-09 to 1e-09"), (100.01, 100.2, "rose from 100.01 to 100.2")],
)
def test_rounding_does_not_hide_a_change(before: float, after: float, said: str) -> None:
    assert describe_value_change(WAITS.updated({"before": before, "after": after})) == said
