"""Severities are understood in the words of widely used tools."""

import pytest
from pydantic import ValidationError

from incident_commander.alerts.words.severity import (
    SeverityWords,
    determine_severity,
    load_severity_words,
    note_unknown_severity,
    parse_severity_word,
)


@pytest.mark.parametrize(
    ("words", "level"),
    [
        (["P0", "p1", "SEV-0", "sev0", "SEV 1", "Sev_1", "S1", "page", "Disaster", "1 - Critical"], "critical"),
        (["P2", "sev-2", "High", "error", "Major", "urgent", "P2 (High)", "2"], "high"),
        (["P3", "SEV3", "ticket", "Warning", "WARN", "Average", "3"], "medium"),
        (["P4", "P5", "SEV-4", "sev5", "info", "Informational", "none", "Minor", "4 - Low"], "low"),
        (["purple", "", "???", "P9"], None),
    ],
)  # fmt: skip
def test_a_severity_is_known_however_it_is_spelled(words: list[str], level: str | None) -> None:
    assert {word: parse_severity_word(word) for word in words} == dict.fromkeys(words, level)


def test_numbers_mean_what_the_tool_that_sent_them_means() -> None:
    assert (parse_severity_word("5"), parse_severity_word("5", "Zabbix prod")) == ("low", "critical")
    assert (parse_severity_word("Sev1"), parse_severity_word("Sev1", "Azure Monitor")) == ("critical", "high")


def test_the_first_label_with_a_known_word_counts_and_an_unknown_word_is_noted() -> None:
    notes: list[str] = []
    for labels in ({"severity": "purple", "Priority": "P2"}, {"alertname": "x"}):
        note_unknown_severity(labels, "alerts[0]", notes)
    assert (determine_severity({"severity": "purple", "Priority": "P2"}), notes) == ("high", [])
    note_unknown_severity({"severity": "purple"}, "alerts[0]", notes)
    assert determine_severity({"severity": "purple"}) == "high"
    assert notes == ["alerts[0].labels['severity'] is 'purple', an unknown severity, so it is treated as high"]


def test_a_word_with_two_meanings_is_refused_when_the_file_loads() -> None:
    shipped = load_severity_words().model_dump()
    with pytest.raises(ValidationError, match="warn is listed under two meanings"):
        SeverityWords.model_validate({**shipped, "words": {"high": ["WARN"], "medium": ["warn"]}})


@pytest.mark.parametrize(
    ("name", "level"),
    [
        ("[P1] seats-db busy", "critical"),
        ("P2 - lifts stand", "high"),
        ("sev3: doors", "medium"),
        ("seats-errors (SEV-1)", "critical"),
        ("seats-errors-p4", "low"),
        ("P99 latency of seats", "high"),
        ("p3.2xlarge gone", "high"),
    ],
)
def test_a_level_in_a_rules_name_counts_where_no_label_states_one(name: str, level: str) -> None:
    assert determine_severity({"alertname": name}) == level
    assert determine_severity({"alertname": name, "severity": "low"}) == "low"
