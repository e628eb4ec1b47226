"""The first screen of /transparency: the picture of the reasoning, and the part of each AWS AI service."""

import pytest

from incident_commander.core.fixes.plan import CheckOutcome
from incident_commander.core.llm.requests import AiAnswers
from incident_commander.web.views.recording.confidence import build_confidence_view
from incident_commander.web.views.recording.contributions import build_contributions_view
from incident_commander.web.views.recording.picture.view import build_picture_view
from incident_commander.web.views.recording.reasoning import build_reasoning_view
from tests.web.ui import story
from tests.web.ui.recorded import FILES, kept, recording
from tests.web.views.recording import recorded
from tests.web.views.recording.test_stand_ins import answered, investigated, with_events

LEAKING_DEPLOYMENT = "database_cascade-3"


def shipped(name):
    return kept(f"{name}.json")


def nodes_of(view):
    nodes = (view.alert, *view.evidence, view.inconclusive, *view.causes, view.model, view.vote, view.fix, view.result)
    return {node.id: node for node in nodes if node.id}


def parts_in(recording):
    return {each.service: (each.origin_text, each.text) for each in build_contributions_view(recording).services}


def test_a_recording_shows_its_models_investigation_and_its_verified_fix():
    name = LEAKING_DEPLOYMENT
    view = build_picture_view(shipped(name))
    assert view.model.title == f"“{shipped(name).record.standing_investigation.conclusion.title}”"
    assert "the same cause and fix as the agents" in view.model.notes[0]
    assert view.model.label == "From an OpenAI-compatible endpoint, not Bedrock"
    assert (view.vote.title, view.fix.label) == ("5 of 5 agents agree", "Applied automatically")
    assert (view.result.label, view.result.title) == ("Resolved", "3 of 3 checks passed")


@pytest.mark.parametrize("name", [file.stem for file in FILES])
def test_every_node_is_connected_and_every_line_has_the_sign_of_its_recorded_weight(name):
    view, diagnosis = build_picture_view(shipped(name)), shipped(name).record.diagnosis
    nodes = nodes_of(view)
    ends = {end for line in view.lines for end in (line.source, line.target)}
    assert ends | {"model"} == set(nodes) | {"model"}
    for line in (each for each in view.lines if each.kind in ("supports", "contradicts")):
        cause = diagnosis.hypotheses[int(line.target.removeprefix("cause-")) - 1]
        stored = cause.evidence if line.kind == "supports" else cause.against
        shown = set(nodes[line.source].title.replace(",", "").replace(".", "").replace(":", "").split())
        assert any(all(word in each.what.replace(",", "").replace(".", "") for word in shown) for each in stored)
        assert f"{line.kind.capitalize()}: {nodes[line.target].title}." in nodes[line.source].effects


def test_a_cause_that_a_deployment_caused_does_not_compete_with_a_bad_deployment():
    run = shipped(LEAKING_DEPLOYMENT)
    view, confidence = build_picture_view(run), build_confidence_view(run)
    deployment = run.record.chosen.action.arguments["reference"]
    assert " ".join((view.causes[0].title, *view.causes[0].notes)).count(deployment) == 1
    assert deployment in view.fix.title
    assert [each.title for each in view.causes[1:]] == ["A bug in gateway", "A bug in storefront"]
    assert confidence.hypotheses[1].text == "A different fault in accounts from the same change"
    for shown in (view, confidence, build_reasoning_view(run)):
        assert "bad deployment" not in shown.model_dump_json().lower()


def test_votes_show_agreement_without_percentages():
    run = shipped("memory_leak-6")
    (vote,) = (step for step in build_reasoning_view(run).steps if step.name == "deliberate")
    assert [each.figure for each in vote.claims] == [""] * 5
    assert [each.what for each in build_confidence_view(run).agents if "vot" in each.what] == []


def test_an_inconclusive_run_without_a_quorum_has_no_root_cause_and_no_fix():
    view = build_picture_view(shipped("ddos_attack-1"))
    assert view.inconclusive.title == "No cause was found"
    assert {(each.label, each.tone) for each in view.causes} == {("", "")}
    assert [line.source for line in view.lines if line.target == "vote"] == ["inconclusive"]
    assert (view.vote.title, view.vote.notes[0]) == ("3 of 5 agents agree, 4 needed", "No decision.")
    assert (view.fix.title, view.result.title) == ("No action ran", "Handed to a person")


def test_a_plan_that_was_chosen_but_did_not_run_says_why():
    view = build_picture_view(shipped("ddos_attack-3"))
    assert view.fix.label == "Not applied"
    assert view.result.notes[0] == "No action was taken, because the root cause is uncertain."


def test_a_fix_that_failed_its_checks_is_shown_as_undone():
    failed = CheckOutcome(check=story.POOL_CHECK, met=False, observed=99, judged_at=story.at(300), reason="still full")
    told = (
        *(each for each in recorded.told() if each[0] != "check.judged"),
        ("check.judged", "verification", story.json(failed), 300),
        ("rollback.received", "practice company", story.json(story.RECEIPT), 301),
    )
    run = recorded.recording()
    escalated = run.incident.updated({"status": "escalated"})
    view = build_picture_view(run.model_copy(update={"events": story.events(*told), "incident": escalated}))
    assert (view.fix.label, view.fix.tone) == ("Applied, then undone", "warn")
    assert (view.result.label, view.result.title) == ("Handed to a person", "0 of 2 checks passed")


def test_a_run_without_an_alert_has_no_nodes_and_used_no_service():
    silent = recording(alarm=False)
    assert nodes_of(build_picture_view(silent)) == {}
    assert {origin for origin, _ in parts_in(silent).values()} == {"Not used"}


def test_a_stand_in_is_emulated_and_the_recorded_model_is_not_credited_to_claude():
    parts = parts_in(shipped(LEAKING_DEPLOYMENT))
    assert parts.pop("Strands") == ("Local", "Ran the model's investigation.")
    assert parts.pop("Guardrails") == ("Local", "Masked a secret.")  # when the alert arrived, before any request
    assert parts["Claude"] == ("Emulated", "Changed nothing.")
    assert {origin for origin, _ in parts.values()} == {"Emulated"}
    assert "went to a mock server" in build_contributions_view(shipped(LEAKING_DEPLOYMENT)).note


def test_only_an_answer_from_aws_counts_as_recorded():
    usage = (
        answered("AWS bedrock-runtime", service="Nova", task="classify"),
        answered("AWS qbusiness", service="Q Business", task="ask", error="access was denied"),
    )
    parts = parts_in(with_events(("counsel.given", "response", story.json(AiAnswers(usage=usage)), 400)))
    assert parts["Nova"] == ("AWS", "Rated the incident.")
    assert (parts["Q Business"][0], parts["Claude"][0]) == ("No answer", "Not used")


@pytest.mark.parametrize(
    ("source", "model", "claude"),
    [("AWS bedrock-runtime", "From Amazon Bedrock", "AWS"), ("loopback", "", "Emulated")],
)
def test_an_investigation_through_bedrock_is_shown_only_if_aws_answered(source, model, claude):
    run = investigated(answered(source, service="Strands", task="investigate", model="eu.anthropic.claude-sonnet"))
    assert (build_picture_view(run).model.label, parts_in(run)["Claude"][0]) == (model, claude)
