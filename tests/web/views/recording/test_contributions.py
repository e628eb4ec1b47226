"""The recording in which the local implementations of the AWS AI services have work to do."""

from incident_commander.web.views.recording.contributions import build_contributions_view, fill_unused_steps
from tests.loopback.account.stand_in_recordings import LOCAL, RUNBOOKS
from tests.web.ui.recorded import FILES, kept

EXAMPLE = kept(f"{LOCAL}.json")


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


def test_a_step_from_the_selected_recording_names_its_case():
    selected = build_contributions_view(kept("database_cascade-3.json"))
    steps = find_steps(fill_unused_steps(build_contributions_view(EXAMPLE), selected, 3))
    assert steps["Strands"].text == "In case 3: Ran the model's investigation."
    assert steps["Strands"].source.endswith("not Bedrock")
    assert steps["Claude"].origin == "local"
