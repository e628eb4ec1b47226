"""A fix may be written only for a target with a measured symptom, or one that is connected to such a service."""

from dataclasses import replace

import pytest

from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.fixes.written import WrittenFix
from incident_commander.core.llm.investigation import Citation
from incident_commander.core.telemetry import LogRecord
from incident_commander.fixes.written.blanks import list_offered_blanks
from incident_commander.fixes.written.review import build_review
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of
from tests.platforms.hosts.actions.test_patch_plans import patchable_host
from tests.platforms.hosts.actions.test_plans import BEGAN, CATALOGUE, host, observed, probe_signal

pytestmark = pytest.mark.usefixtures("long_computation")

APP = host(state="running")
SEEN = observed(
    APP.updated({"services": (*APP.services, ("crond", "backup"))}),
    host("far-1", state="running").updated({"services": (("appd", "wiki"),)}),
)


def review(target, seen=SEEN):
    fix = WrittenFix(incident_id="inc-1", kind="copy", target=target, script="appctl unlock")
    return build_review(case_of(seen), fix, CATALOGUE, None, ("edge",), ())


@pytest.mark.parametrize(
    ("target", "rests_on_logs"), [("edge", False), ("app", True), ("app-1", True), ("backup", True)]
)
def test_a_dependency_its_host_and_the_services_there_are_connected_to_a_symptom(target, rests_on_logs):
    found = review(target)
    assert ([cited.service for cited in found.evidence], found.rests_on_logs) == (["edge"], rests_on_logs)


@pytest.mark.parametrize(
    ("target", "seen"),
    [
        ("wiki", replace(SEEN, logs=(LogRecord(BEGAN, "edge", "ERROR", "connection to wiki refused"),))),
        ("app", replace(SEEN, alerts=(replace(probe_signal(), is_trusted=False),))),
    ],
)
def test_neither_a_log_line_nor_the_text_of_an_alert_is_evidence(target, seen):
    with pytest.raises(FixRefused, match="No symptom was measured"):
        review(target, seen)


@pytest.mark.parametrize(("name", "target"), [("pay.example", "app"), ("app-1", "app-1")])
def test_a_name_without_telemetry_stands_for_its_host_or_for_the_service_that_was_quoted(name, target):
    quoted = Citation(quote="cannot connect", line="app: cannot connect", source="errors", service="app")
    blamed = cause(name, "dependency_failure", is_monitored=False, citations=(quoted,))
    assert [blank.fix.target for blank in list_offered_blanks(case_of(SEEN), {0: blamed}, CATALOGUE)] == [target]


def test_the_services_on_a_blamed_machine_are_offered():
    seen = observed(patchable_host())
    blanks = list_offered_blanks(case_of(seen), {0: cause("app-1", "disk_full")}, CATALOGUE)
    assert [(blank.fix.kind, blank.fix.target) for blank in blanks] == [("copy", "app-1"), ("patch", "app")]
