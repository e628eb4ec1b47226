"""The recordings in which the local implementations of the AWS AI services have work to do."""

import pytest

from incident_commander.web.views.recording.contributions import build_contributions_view
from tests.loopback.account.stand_in_recordings import RUNBOOKS, WITH_MEMORY
from tests.web.ui.recorded import FILES, kept

EXAMPLE = kept(f"{WITH_MEMORY}.json")
SEARCHES = ("Knowledge Bases", "Q Business", "Titan embeddings")


def find_steps(view):
    return {row.service: row for row in view.services}


def test_each_step_shows_the_item_that_the_ledger_has_and_none_is_attributed_to_aws():
    steps = find_steps(build_contributions_view(EXAMPLE))
    ((earlier_incident, _),) = EXAMPLE.record.recalled.similar
    assert earlier_incident != EXAMPLE.incident.id
    assert earlier_incident in steps["Agent memory"].item
    assert steps["Agent memory"].detail == "That counted as evidence for the cause."
    for service in ("Knowledge Bases", "Q Business"):
        assert steps[service].item in (RUNBOOKS / "connection-pools.md").read_text()
    assert "Roll back that deploy." in steps["Q Business"].item
    assert "password=[hidden-" in steps["Guardrails"].item
    assert steps["Claude"].text == "A template wrote the summary."
    assert steps["Nova"].text == "Changed nothing."
    assert steps.pop("Strands").origin == "unused"
    assert {row.origin for row in steps.values()} == {"local"}


def test_no_recording_contains_the_secret_of_the_demos_alert():
    assert [file.name for file in FILES if "not-a-real-password" in file.read_text()] == []


@pytest.mark.parametrize(
    ("name", "runbook"),
    [(WITH_MEMORY, "connection-pools.md"), ("api_overload-3", "overload.md"), ("memory_leak-3", "memory.md")],
)
def test_the_searches_quote_only_the_runbook_for_the_fault(name, runbook):
    steps = find_steps(build_contributions_view(kept(f"{name}.json")))
    assert {steps[service].source for service in SEARCHES} - {""} == {runbook}


def test_without_a_runbook_for_the_fault_the_searches_say_so():
    steps = find_steps(build_contributions_view(kept("security_breach-1.json")))
    assert {(steps[service].text, steps[service].item) for service in SEARCHES} == {("Found nothing relevant.", "")}
