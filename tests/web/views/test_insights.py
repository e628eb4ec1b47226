"""What /ops shows of what is known elsewhere: each piece with who gave it, and links that lead nowhere unsafe."""

import pytest

from incident_commander.core.event import EventKind
from incident_commander.core.llm.requests import AiAnswers, Knowledge, Passage
from incident_commander.core.llm.usage import FREE, Usage
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.web.views.incident.insights import InsightsView, build_insights_view
from tests.web.api.used import asked_for, called
from tests.web.ui import story

LOCAL = Provenance(kind="live", source="local")
AWS = Provenance(kind="live", source="AWS bedrock-agent-runtime")
GIVEN: EventKind = "counsel.given"
POSTMORTEM = Passage(title="Postmortem of inc-77", text="a leak", where="https://wiki.example.com/inc-77", score=0.83)


def shown(*advice: AiAnswers) -> InsightsView:
    told = [(GIVEN, "response", each.model_dump(mode="json"), float(place)) for place, each in enumerate(advice)]
    record = IncidentRecord(story.incident(), story.events(*told))
    return build_insights_view(record, asked_for(story.ID))


def by(agent: str, task: str, **otherwise: object) -> Usage:
    asked = {"service": "Q Business", "agent": agent, "task": task, "model": "a-1"}
    return called(**asked | otherwise)


def test_knowledge_and_guidance_are_told_with_who_gave_each() -> None:
    first = AiAnswers(
        knowledge=Knowledge(text="It was a leak.", passages=(POSTMORTEM,)), usage=(by("diagnosis", "ask"),)
    )
    here = by("resolution", "ask", service=None, model="", provenance=LOCAL, cost=FREE, fell_back="Q Business: denied")
    later = AiAnswers(guidance=Knowledge(text="", passages=(POSTMORTEM,)), usage=(by("resolution", "ask"), here))
    knowledge, guidance = shown(first, later).rows
    assert (knowledge.name, knowledge.text) == ("knowledge", "It was a leak.")
    assert [(each.by, each.source, each.fell_back) for each in knowledge.answered] == [("Q Business", "loopback", "")]
    assert [(each.by, each.source, each.fell_back) for each in guidance.answered] == [
        ("Local documents", "local", "Q Business: denied")
    ]
    (source,) = knowledge.sources
    assert (source.title, source.link) == ("Postmortem of inc-77", "https://wiki.example.com/inc-77")
    assert source.note == "relevance 0.83, rated by the search"


def test_similar_incidents_name_all_who_found_and_ordered_them() -> None:
    found = by("diagnosis", "retrieve").model_copy(update={"service": "Knowledge Bases"})
    remembered = by("diagnosis", "recall", service=None, provenance=LOCAL)
    ordered = by("diagnosis", "embed").model_copy(update={"service": "Titan embeddings"})
    (similar,) = shown(AiAnswers(similar=(POSTMORTEM,), usage=(found, remembered, ordered))).rows
    assert [each.by for each in similar.answered] == ["Knowledge Bases", "Local memory", "Titan embeddings"]
    assert len(similar.sources) == 1


def test_where_nobody_was_asked_there_is_nothing() -> None:
    assert shown().rows == ()
    assert shown(AiAnswers(usage=(called(),))).rows == ()


def test_what_was_asked_and_found_nothing_is_told_all_the_same() -> None:
    (similar,) = shown(AiAnswers(usage=(by("diagnosis", "retrieve", provenance=AWS),))).rows
    assert (similar.name, similar.sources) == ("similar", ())


@pytest.mark.parametrize(
    "where",
    [
        "javascript:alert(1)",
        "http://wiki.example.com/plain",
        "s3://runbooks/pools.md",
        "https://",
        "https://user:secret@wiki.example.com/",
        "https://wiki.example.com/a b",
        "https://wiki.example.com/\u202egpj",
        "https://[wiki",
        f"https://wiki.example.com/{'a' * 3000}",
        "inc-77",
        "",
    ],
)
def test_only_a_plain_https_address_is_a_link(where: str) -> None:
    passage = POSTMORTEM.model_copy(update={"where": where})
    (row,) = shown(AiAnswers(knowledge=Knowledge(text="x", passages=(passage,)), usage=(by("diagnosis", "ask"),))).rows
    assert row.sources[0].link == ""


def test_what_a_guard_found_is_told_once_each_and_long_text_is_cut() -> None:
    view = shown(AiAnswers(guarded=("masked: email", "x" * 5000)), AiAnswers(guarded=("masked: email",)))
    assert [len(each) for each in view.guarded] == [len("masked: email"), 603]


def test_the_incidents_budget_and_calls_are_told() -> None:
    view = shown()
    assert (view.budget.name, view.calls) == ("This incident", "1 call")
    assert view.budget.text == "$0.00035 spent of $0.50, $0.50 left"
