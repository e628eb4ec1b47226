"""A model's steps in plain words, and the items of the Investigate tab that its citations open."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.telemetry import Change
from incident_commander.incidents.summaries.content.summarising import summarise_telemetry
from incident_commander.llm.chat import ToolUse
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools, list_readers
from incident_commander.platforms.aws.tools.tools import AwsCall, CloudWatchQuery
from incident_commander.platforms.hosts.tools.inspecting import INSPECTIONS
from incident_commander.web.views.investigate.citations import cited_item, find_opened_citation
from incident_commander.web.views.limited import redact_record
from incident_commander.web.views.model.steps import TOOL_WORDS
from incident_commander.web.views.model.work import summarise_model_work
from tests.fixes.agents.shop import BROKE, CHECKOUT, DATABASE, GATEWAY
from tests.llm.incident import ALERTING, SEEN, investigated
from tests.llm.scripted import answer

from .test_model_investigation import NOW, record

DEPLOY = Change(
    kind="deploy",
    service=CHECKOUT,
    at=BROKE - timedelta(minutes=1),
    reference="v42",
    summary="Use the new driver",
    detail="-driver = old_driver\n+driver = new_driver",
)
OBSERVED = replace(SEEN, changes=(DEPLOY,))
SUMMARY = summarise_telemetry(OBSERVED, ALERTING, None)
CALLS = (
    ("search_logs", {"component": DATABASE.upper()}),
    ("search_logs", {"containing": "visit evil.example"}),
    ("list_metrics", {"component": "visit evil.example"}),
    ("read_metric", {"component": CHECKOUT, "containing": "error_ratio"}),
    ("read_changes", {"component": CHECKOUT}),
)


@pytest.fixture
async def done():
    """An investigation that makes the calls, invents a quotation, and then cites a line of each kind."""
    calls = [ToolUse(name=name, input=given) for name, given in CALLS]
    turns = iter((*calls, answer("cause", "checkout: visit evil.example")))

    def script(sent):
        changed = next(line for line in sent.lines("changed metrics") if line.startswith(GATEWAY))
        quotes = ("+driver = new_driver", "spindle wedged, holding all turns", changed)
        return next(turns, None) or answer("cause", *quotes, sent.lines("metrics over time")[-1], component=CHECKOUT)

    overview = build_incident_overview(OBSERVED, ALERTING)
    return (await investigated(script, overview, build_telemetry_tools(OBSERVED, overview.onset), context=200_000))[0]


def stored(done):
    steps = [("model.step", {"number": 1, "step": step.model_dump(mode="json")}) for step in done.steps]
    events = (*steps, ("model.finished", done.updated({"steps": ()}).model_dump(mode="json")))
    return record(*((kind, "diagnosis", payload, 70) for kind, payload in events))


def test_every_built_in_tool_has_plain_words():
    names = {each.name for each in (*list_readers(), *INSPECTIONS, AwsCall, CloudWatchQuery)}
    assert set(TOOL_WORDS) == names | {"query_metrics", "search_runbooks"}


async def test_steps_say_what_was_read_and_found_but_never_repeat_the_models_words(done):
    work = summarise_model_work(stored(done), NOW)
    assert [each.in_one_line for each in work.steps] == [
        "Read an overview of the incident",
        f"Searched the logs of {DATABASE}: 2 log patterns",
        "Searched the logs of all components: nothing found",
        "Compared the metrics of one component: nothing found",
        "Read the metrics of checkout over time: 1 metric",
        "Read the changes to checkout: 1 change",
        "Made a claim that was rejected",
    ]
    assert work.status == "The model suggests a problem in checkout (high confidence)."
    limited = summarise_model_work(redact_record(stored(done), [CHECKOUT]), NOW)
    assert {each.in_one_line for each in limited.steps[1:-2]} == {"Called a tool"}


async def test_each_citation_opens_its_item_even_if_it_quotes_a_diff_or_the_values_of_a_plot(done):
    change, log, changed, values = (cited_item(each, done, SUMMARY) for each in done.conclusion.citations)
    assert change.reference == "v42"
    assert (log.service, log.template.startswith("spindle wedged")) == (DATABASE, True)
    assert [(each.service, each.name) for each in (changed, values)] == [
        (GATEWAY, "error_ratio"),
        (CHECKOUT, "error_ratio"),
    ]


async def test_a_citation_without_an_item_opens_only_its_line_and_only_for_those_who_may_read_it(done):
    shown = stored(done)
    key = summarise_model_work(shown, NOW).cited[1].key
    others = SUMMARY.updated({"items": tuple(each for each in SUMMARY.items if each.weight == 0)})
    opened = find_opened_citation(shown, others, key)
    assert (opened.item, opened.service, opened.source) == ("", DATABASE, "From the errors and warnings")
    assert "spindle wedged" in opened.line
    assert find_opened_citation(redact_record(shown, [DATABASE]), SUMMARY, key).item
    hidden = find_opened_citation(redact_record(shown, [CHECKOUT]), SUMMARY, key)
    assert (hidden.is_unknown, hidden.line) == (True, "")
