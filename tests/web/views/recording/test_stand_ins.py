"""The pages show what a recorded run asked a stand-in server, and nothing that the server made up."""

import pytest

from incident_commander.core.llm.investigation import Conclusion, ConversationStep, ModelFix, ModelInvestigation
from incident_commander.core.llm.requests import AiAnswers, Draft
from incident_commander.core.provenance import Provenance
from incident_commander.demo.replay.stand_ins import remove_stand_in_data
from incident_commander.web.views.incident.insights import build_insights_view
from incident_commander.web.views.incident.timeline import build_timeline_rows
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.recording.analytics import build_analytics_view
from incident_commander.web.views.recording.communication import build_communication_view
from incident_commander.web.views.recording.confidence import build_confidence_view
from incident_commander.web.views.recording.decisions import build_decisions_tab
from incident_commander.web.views.recording.picture.view import build_picture_view
from incident_commander.web.views.recording.reasoning import build_reasoning_view
from incident_commander.web.views.recording.services import build_ai_services_view
from incident_commander.web.views.recording.summary import build_recording_header
from tests.web.api.used import called
from tests.web.ui import story
from tests.web.ui.recorded import FILES, kept, recording

SAID = "The pool is too small."


def with_events(*told):
    return recording().model_copy(update={"events": story.events(*story.TOLD, *told)})


def answered(source, **fields):
    return called(provenance=Provenance(kind="live", source=source), latency_ms=4321, **fields)


def investigated(usage, **result):
    begun = ModelInvestigation(started_at=story.at(70))
    conclusion = Conclusion(outcome="nothing_wrong", confidence="high", explanation=SAID)
    steps = (
        ConversationStep(kind="call", title="The model was called", usage=(usage,)),
        ConversationStep(kind="answer", title=SAID),
    )
    finished = begun.updated({"conclusion": conclusion, "ended": "Done.", **result})
    return with_events(
        ("model.started", "diagnosis", story.json(begun), 400),
        *(("model.step", "diagnosis", {"number": 1, "step": story.json(step)}, 400) for step in steps),
        ("model.finished", "diagnosis", story.json(finished), 400),
    )


@pytest.mark.parametrize("name", [file.name for file in FILES])
def test_no_view_of_a_shipped_recording_has_a_stand_ins_words_or_identifiers(name):
    shipped = kept(name)
    record = IncidentData.of_recording(name, shipped).record
    tabs = (
        build_analytics_view,
        build_communication_view,
        build_confidence_view,
        build_decisions_tab,
        build_reasoning_view,
        build_ai_services_view,
    )
    views = (
        build_recording_header(name, shipped),
        build_picture_view(shipped),
        build_insights_view(record, None),
        *build_timeline_rows(record),
        *record.events,
    )
    shown = "".join(each.model_dump_json() for each in (*views, *(tab(shipped) for tab in tabs)))
    request_ids = [each.request_id for each in shipped.record.ai_usage if each.request_id]
    made_up = ["scripted", "stand-in document", "s3://", "KB12345678", "AbCdEf0123", '"gr1', "grounding rated"]
    assert [each for each in (*made_up, "Drafted by", "127.0.0.1", *request_ids) if each in shown] == []
    assert shipped.is_as_recorded()


def test_a_call_to_a_stand_in_shows_the_service_its_purpose_and_the_request():
    shipped = kept("storage_failure-1.json")
    view = build_ai_services_view(shipped)
    assert {each.service for each in view.requests} == {
        "Claude", "Nova", "Titan embeddings", "Knowledge Bases", "Guardrails", "Q Business", "Agent memory",
    }  # fmt: skip
    assert len({each.model for each in view.requests if each.service == "Nova"}) == 3
    assert ("Q Business", "ChatSync") in [(each.service, each.operation) for each in view.requests]
    assert (view.answers, view.has_guardrail) == ((), False)
    assert {(each.stand_in, each.latency, each.tokens, each.cost) for each in view.calls} == {(True, "", "", "")}
    assert "$" not in view.totals
    assert build_recording_header("one", shipped).answered == "Requests for 7 AWS services, with no real answers"


def test_a_fix_that_a_stand_in_chose_is_left_out():
    fix = ModelFix(plan=story.RAISE_POOL, reason=SAID)
    recorded = investigated(answered("loopback", service="Strands", task="investigate"), fix=fix)
    (shown,) = remove_stand_in_data(recorded.record).model_investigations
    assert shown.fix is None


def test_an_answer_from_aws_is_shown():
    usage = answered("AWS bedrock-runtime", service="Claude", task="draft", request_id="r-1")
    answers = AiAnswers(draft=Draft(text=SAID), usage=(usage,))
    view = build_ai_services_view(with_events(("counsel.given", "response", story.json(answers), 400)))
    assert ([each.text for each in view.answers], view.calls[0].request, view.requests) == ([SAID], "r-1", ())


def test_an_investigation_by_a_stand_in_has_no_answer():
    shown = investigated(answered("loopback", service="Strands", task="investigate")).shown_record
    assert SAID not in str(shown.events)
    assert shown.model_investigations[0].ended == "No real service answered."


@pytest.mark.parametrize(
    ("host", "source", "is_timed"),
    [("127.0.0.1:8000", "OpenAI-compatible endpoint", False), ("api.openai.com", "api.openai.com", True)],
)
def test_an_investigation_through_an_endpoint_is_labelled_with_the_endpoints_kind(host, source, is_timed):
    recorded = investigated(answered(host, service="OpenAI-compatible", task="investigate"))
    view = build_ai_services_view(recorded)
    assert (view.traces[0].kind, view.traces[0].source, bool(view.calls[0].latency)) == ("recorded", source, is_timed)
    assert SAID in view.traces[0].model_dump_json()
    assert "through an OpenAI-compatible endpoint" in view.investigated_by
    assert (
        build_recording_header("one", recorded).answered == "Investigation recorded from an OpenAI-compatible endpoint"
    )
