import ast
import re
from datetime import UTC, datetime
from pathlib import Path

import pytest

from incident_commander.bench.causes.rewording import load_sentences, reword_logs
from incident_commander.bench.causes.sets import simulate_demo_cases
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.demo.simulator.signals import logs, service_log, trail

VALUES = ("GRANT role=owner", "REVOKE ALL", "Mozilla/5.0 (compatible)", "GET /", "POST /", "identity=")
"""Texts of the simulator that only fill a placeholder."""


def line(message: str) -> LogRecord:
    return LogRecord(datetime(2026, 3, 2, tzinfo=UTC), ServiceName("shop"), "ERROR", message)


def test_every_phrase_in_the_source_of_the_simulator_has_paraphrases() -> None:
    originals = "\n".join(sentence.original for sentence in load_sentences())
    phrases = []
    for module in (logs, service_log, trail):
        nodes = list(ast.walk(ast.parse(Path(str(module.__file__)).read_text())))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        texts = [node.value for node in nodes if isinstance(node, ast.Constant) and node not in docstrings]
        phrases += [text for text in texts if isinstance(text, str) and " " in text and not text.startswith(VALUES)]
    assert len(phrases) > 50
    # Numbers, identities and calls are placeholders in the data file.
    parts = {part for text in phrases for part in re.split(r"\{\w+\}|(?<==)\S+| svc-$", text)}
    assert [part for part in sorted(parts) if part not in originals] == []


def test_no_paraphrase_is_a_sentence_of_the_simulator() -> None:
    paraphrases = [text for sentence in load_sentences() for text in sentence.paraphrases]
    assert [text for text in paraphrases if any(each.pattern.fullmatch(text) for each in load_sentences())] == []


def test_the_seed_chooses_the_wording_and_the_facts_stay() -> None:
    lines = [line("call to orders answered 503 request=0a1b2c3d")]
    messages = {reword_logs(lines, seed)[0].message for seed in range(20)}
    assert len(messages) == 3
    assert all("orders" in message for message in messages)
    assert reword_logs(lines, 7) == reword_logs(lines, 7)


def test_a_line_without_a_paraphrase_is_an_error() -> None:
    with pytest.raises(ValueError, match="has no paraphrase"):
        reword_logs([line("something new")], 1)


def test_a_practice_case_has_none_of_the_simulators_lines() -> None:
    case = next(simulate_demo_cases("practice", [2]))
    assert case.observations.logs
    patterns = [sentence.pattern for sentence in load_sentences()]
    assert not any(pattern.fullmatch(record.message) for record in case.observations.logs for pattern in patterns)
