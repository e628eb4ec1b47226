"""People hear of an incident when it matters to them, once, and of nothing else."""

import pytest

from incident_commander.core.alert import Severity
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.oncall.decisions import history

from ..outage import CHECKOUT, ORDERS, SCALE, Outage, diagnosis

TITLE = "HighErrorRatio on checkout"


def escalated(seconds: float = 4, severity: Severity = "critical") -> Outage:
    """An outage whose cause was found and that a person has to end; nobody heard of it yet."""
    outage = Outage()
    outage.incident = outage.incident.model_copy(update={"severity": severity})
    outage.alerts(0, severity)
    outage.is_diagnosed(seconds - 1, diagnosis())
    outage.becomes(seconds, "escalated")
    return outage


def test_the_first_message_waits_for_the_investigation_and_says_what_is_needed() -> None:
    outage = Outage()
    outage.alerts(0)
    assert outage.hear(1) == []
    outage.is_diagnosed(3, diagnosis())
    outage.becomes(4, "escalated")
    assert outage.hear(4) == [f"CRITICAL, needs you: {TITLE}"]
    assert outage.hear(5) == outage.hear(3600) == []


@pytest.mark.parametrize(("severity", "patience"), [("critical", 2), ("high", 10), ("medium", 30)])
def test_the_first_message_waits_no_longer_than_its_severity_allows(severity: Severity, patience: int) -> None:
    outage = Outage()
    outage.incident = outage.incident.model_copy(update={"severity": severity})
    outage.alerts(0, severity)
    assert outage.hear(patience - 1) == []
    assert outage.hear(patience) == [f"{severity.upper()}: {TITLE}"]


def test_nobody_hears_of_a_mild_incident_until_a_worse_alert_joins() -> None:
    outage = escalated(severity="low")
    assert outage.hear(60) == []
    outage.alerts(100, "high")
    assert outage.hear(105) == []
    assert outage.hear(110) == [f"HIGH, needs you: {TITLE}"]


def test_what_went_away_before_anybody_heard_of_it_stays_silent() -> None:
    outage = Outage()
    outage.alerts(0)
    outage.becomes(5, "closed")
    assert outage.hear(60) == []


@pytest.mark.parametrize(("severity", "told"), [("medium", 0), ("critical", 1)])
def test_an_end_is_told_to_whoever_was_needed_or_woken(severity: Severity, told: int) -> None:
    outage = Outage()
    outage.incident = outage.incident.model_copy(update={"severity": severity})
    outage.alerts(0, severity)
    assert len(outage.hear(40)) == 1
    outage.becomes(50, "closed")
    assert len(outage.hear(51)) == told


def test_more_alerts_of_the_same_are_silent_and_worse_ones_are_told_once() -> None:
    outage = escalated(severity="medium")
    assert outage.hear(4) == [f"MEDIUM, needs you: {TITLE}"]
    outage.alerts(100, "medium")
    assert outage.hear(200) == []
    outage.alerts(300, "critical")
    assert outage.hear(300.5) == []
    outage.is_diagnosed(301, diagnosis())
    assert outage.hear(301) == [f"CRITICAL, now worse, needs you: {TITLE}"]
    assert outage.hear(900) == []


def test_another_service_and_another_cause_are_told() -> None:
    outage = escalated()
    outage.hear(4)
    outage.alerts(60, service=ORDERS)
    assert outage.hear(89) == []
    assert len(outage.hear(90)) == 1
    outage.is_diagnosed(120, diagnosis("memory_leak", ORDERS))
    assert len(outage.hear(120)) == 1
    outage.is_diagnosed(240, diagnosis("memory_leak", ORDERS))
    outage.is_diagnosed(360, diagnosis(None))
    assert outage.hear(400) == []


def test_rewording_a_cause_sends_no_update(monkeypatch: pytest.MonkeyPatch) -> None:
    outage = escalated()
    assert len(outage.hear(4)) == 1
    monkeypatch.setattr(history, "format_cause_label", lambda _: "the same cause in other words")
    outage.is_diagnosed(120, diagnosis())
    assert outage.hear(200) == []


@pytest.mark.parametrize(("found", "updates"), [(diagnosis(), 0), (diagnosis("memory_leak", ORDERS), 1)])
def test_a_cause_that_an_earlier_version_reported_is_compared_by_its_text(found: Diagnosis, updates: int) -> None:
    outage = escalated()
    outage.hear(4)
    outage.known = outage.known.updated({"cause_key": ""})
    outage.is_diagnosed(120, found)
    assert len(outage.hear(200)) == updates


def test_an_approval_is_asked_for_and_whoever_gave_it_hears_how_it_went() -> None:
    outage = Outage()
    outage.alerts(0)
    outage.is_diagnosed(2, diagnosis())
    outage.asks_for(3, SCALE)
    assert outage.hear(3) == [f"CRITICAL, needs your approval: {TITLE}"]
    outage.becomes(60, "open")
    outage.write(61, "action.requested")
    assert outage.hear(62) == []
    outage.becomes(200, "resolved")
    assert outage.hear(200) == [f"CRITICAL, resolved: {TITLE}"]


def test_a_fix_that_fails_calls_for_a_person_again() -> None:
    outage = escalated()
    outage.hear(4)
    outage.write(60, "action.requested")
    assert outage.hear(61) == [f"CRITICAL, being fixed: {TITLE}"]
    outage.becomes(300, "escalated")
    assert outage.hear(300) == [f"CRITICAL, needs you: {TITLE}"]


def test_whoever_was_needed_hears_that_it_is_over_and_that_it_came_back() -> None:
    outage = escalated()
    outage.hear(4)
    outage.becomes(600, "closed")
    assert outage.hear(600) == [f"CRITICAL, closed: {TITLE}"]
    outage.becomes(700, "open")
    outage.is_diagnosed(702, diagnosis())
    outage.becomes(703, "escalated")
    assert outage.hear(703) == [f"CRITICAL, back, needs you: {TITLE}"]


def test_an_incident_that_comes_and_goes_is_over_only_when_it_stays_away() -> None:
    outage = escalated()
    for minute in range(1, 30, 2):
        outage.hear(60 * minute - 30)
        outage.becomes(60 * minute, "closed")
        outage.hear(60 * minute)
        outage.becomes(60 * minute + 30, "escalated")
    outage.becomes(1900, "closed")
    outage.hear(1900)
    assert [subject.split(":")[0] for subject in outage.heard] == [
        "CRITICAL, needs you", "CRITICAL, closed", "CRITICAL, back, needs you",
    ]  # fmt: skip
    assert outage.hear(2500) == [f"CRITICAL, closed: {TITLE}"]


def test_what_an_earlier_version_told_is_not_told_again() -> None:
    outage = escalated()
    outage.write(5, "update.published")
    assert outage.hear(60) == []
    outage.becomes(600, "closed")
    assert outage.hear(600) == [f"CRITICAL, closed: {TITLE}"]


def test_services_are_told_by_name() -> None:
    outage = escalated()
    assert f"Affected: {CHECKOUT}" in outage.says(4)


def test_a_clock_that_was_set_back_holds_no_message_up() -> None:
    assert escalated().hear(-3600) == [f"CRITICAL, needs you: {TITLE}"]
