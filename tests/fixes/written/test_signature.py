"""A fault is recognised by the log lines that belong to it, and not by those that happened to accompany it."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.llm.investigation import Citation
from incident_commander.core.telemetry import LogRecord
from incident_commander.fixes.written.signature import build_signature, has_signature
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of
from tests.platforms.hosts.actions.test_plans import host, observed

MISSING = '10.0.0.1 - "GET /files/map.json HTTP/1.1" 404 341'
SERVED = '10.0.0.1 - "GET /files/map.json HTTP/1.1" 200 105'
DENIED = '10.0.0.1 - "GET /files/map.json HTTP/1.1" 403 12'
REFUSED = "permission denied for table stations"


def build_outage(line, blip="", service="files", level="INFO", hosts=()):
    """Return a case whose log has this line since the onset. `blip` is an error that appears once, at the onset."""
    seen = observed(*hosts)
    onset = min(seen.onset_hint, case_of(seen).alerts[0].starts_at - timedelta(minutes=1))
    seconds = range(0, int((seen.window.end - seen.window.start).total_seconds()), 5)
    moments = [seen.window.start + timedelta(seconds=second) for second in seconds]
    logs = [LogRecord(at, "files", "INFO", SERVED) for at in moments if at < onset]
    logs += [LogRecord(onset, "app", "ERROR", blip)] if blip else []
    logs += [LogRecord(at, service, level, line) for at in moments if at >= onset]
    return case_of(replace(seen, onset_hint=onset, logs=tuple(logs)))


def is_recognised(first, again, cited, service):
    citation = Citation(quote=cited, line=cited, source="log lines", service=service)
    faults = [cause("app").updated({"citations": (citation,)})]
    return has_signature(again, build_signature(first, faults, ["app"]), faults, again.observations.window.start)


@pytest.mark.parametrize(("line", "is_same"), [(MISSING, True), (SERVED, False), (DENIED, False)])
def test_a_fault_that_shows_only_in_a_status_returns_with_that_status_and_without_its_blip(line, is_same):
    first = build_outage(MISSING, blip="connection reset during a restart")
    assert is_recognised(first, build_outage(line), MISSING, "files") == is_same


@pytest.mark.parametrize(
    ("line", "is_same"), [(REFUSED, True), ("the licence server does not answer", False), ("permission denied", False)]
)
def test_an_error_that_the_model_had_to_search_for_identifies_the_fault(line, is_same):
    again = build_outage(line, service="app", level="ERROR")
    assert is_recognised(build_outage(SERVED), again, REFUSED, "app") == is_same


def test_a_cited_request_does_not_stand_for_one_with_another_status():
    again = build_outage(MISSING.replace("404", "502"), service="app", level="ERROR")
    assert not is_recognised(build_outage(SERVED), again, MISSING.replace("404", "500"), "app")


def test_the_last_error_of_a_stopped_service_is_a_sign_although_it_came_before_the_alert():
    crash = build_outage(SERVED, blip="fatal: unknown key pool_size", hosts=[host()])
    signature = build_signature(crash, [cause("app")], ["app"])
    assert "fatal: unknown key pool_size" in [sign.text for sign in signature.signs]
