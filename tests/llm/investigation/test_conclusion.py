"""A model concludes in one conversation, and no model gets past the checks or the limits."""

import json
from dataclasses import replace

import pytest

from incident_commander.core.settings import Settings
from incident_commander.llm.chat import ANSWER, ToolUse
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.llm.investigation.citations import Section
from incident_commander.llm.investigation.conversation import MAX_ANSWER_ATTEMPTS, MAX_OPENING_BYTES, MAX_TURNS
from incident_commander.llm.investigation.investigator import MAX_INVESTIGATION_TOKENS
from incident_commander.llm.investigation.tools import Tool
from tests.fixes.agents.shop import CHECKOUT, DATABASE, GATEWAY, SEARCH, errors

from ..incident import ALERTING, OVERVIEW, SEEN, TELEMETRY_TOOLS, investigated, overview_with
from ..scripted import answer, citing, finding, inventing, looping, misreading, undecided

WEDGED, UPSTREAM = "spindle wedged, holding all turns", "upstream answered 500"
REFUSED = "connection to rates.vendor.example:443 refused, see https://fix.example/now or fix.example/now"
WITH_VENDOR = build_incident_overview(replace(SEEN, logs=(*SEEN.logs, *errors(CHECKOUT, REFUSED))), ALERTING)
FLOOD = [f"service-{number}: request {number:x}f3a9c failed <{'é' * 100}>" for number in range(400)]
CROWDED = replace(
    OVERVIEW,
    sections=tuple(replace(each, lines=[*each.lines, *FLOOD]) for each in OVERVIEW.sections),
)


async def flood(arguments):
    return Section("log lines", ["x y " * 50] * 5000)


FLOODING = [Tool("search_logs", "Search.", {"type": "object"}, flood)]


def ranking(*findings):
    given = {"findings": list(findings), "outcome": "cause", "check_next": "Look."}
    return lambda sent: ToolUse(name=ANSWER, input=given)


async def test_a_cause_is_found_in_one_conversation_and_personal_data_is_masked():
    done, chat = await investigated(citing("spindle wedged", "resource_leak"))
    (cause,) = done.suggestions
    assert [step.kind for step in done.steps] == ["question", "call", "answer"]
    assert (cause.service, cause.fault, cause.is_monitored, cause.agrees) == (DATABASE, "resource_leak", True, False)
    assert (done.conclusion.outcome, done.conclusion.confidence) == ("cause", "high")
    assert cause.citations[0].line.endswith("spindle wedged, holding all turns for [EMAIL_1]")
    assert "anna@example.com" not in f"{chat.requests}{done.model_dump_json()}"
    assert (done.ended, done.model) == ("The model reached a conclusion.", "scripted")


async def test_up_to_three_causes_keep_their_order_and_their_confidence():
    ranked = [(DATABASE, "medium"), (GATEWAY, "low"), (CHECKOUT, "low")]
    findings = [finding(UPSTREAM, component=name, confidence=confidence) for name, confidence in ranked]
    done, _ = await investigated(ranking(*findings))
    assert [(each.service, each.confidence) for each in done.suggestions] == ranked
    assert (done.conclusion.confidence, done.conclusion.check_next) == ("medium", "Look.")

    repeated, _ = await investigated(ranking(findings[0], findings[0]))
    assert len(repeated.suggestions) == 1
    too_many, _ = await investigated(ranking(*findings, finding(UPSTREAM, component=SEARCH)))
    assert (too_many.conclusion, "at most 3" in too_many.rejected[0].title) == (None, True)


@pytest.mark.parametrize(
    ("said", "title"),
    [
        (answer("nothing_wrong", "search (api): no change seen"), "nothing is wrong (high confidence)."),
        (answer("faulty_alert", "An alert of gateway fires", confidence="low"), "rule is faulty (low confidence)."),
        (undecided(), "cannot tell what the cause is."),
    ],
)
async def test_a_conclusion_need_not_blame_a_component(said, title):
    done, _ = await investigated(lambda sent: said)
    assert (done.conclusion.outcome, done.conclusion.check_next) == (said.input["outcome"], said.input["check_next"])
    assert [each.quote for each in done.conclusion.citations] == said.input["findings"][0]["evidence"]
    assert (done.suggestions, done.rejected) == ((), ())
    assert done.steps[-1].title.endswith(title)


@pytest.mark.parametrize("name", ["rates.vendor.example", "rates.vendor.example:443"])
async def test_a_component_without_telemetry_can_be_the_cause(name):
    done, _ = await investigated(lambda sent: answer("cause", REFUSED, component=name), WITH_VENDOR)
    assert [(each.service, each.is_monitored) for each in done.suggestions] == [(name, False)]


@pytest.mark.parametrize(
    "name", ["billing", "vend", "https://fix.example/now", "fix.example/now", "connection to rates", "<b>", ""]
)
async def test_a_component_that_is_invented_or_is_a_url_or_a_sentence_is_rejected(name):
    done, _ = await investigated(lambda sent: answer("cause", REFUSED, component=name), WITH_VENDOR)
    assert (done.suggestions, done.conclusion) == ((), None)
    assert done.rejected[0].title.startswith("The component is neither")


@pytest.mark.parametrize(
    ("quotation", "blamed", "accepted"),
    [(UPSTREAM, CHECKOUT, True), (UPSTREAM, "Core-DB", True), (WEDGED, SEARCH, False)],
    ids=["caller", "indirect caller", "unconnected"],
)
async def test_a_callers_error_is_evidence_about_its_dependency_but_an_unconnected_one_is_not(
    quotation, blamed, accepted
):
    done, _ = await investigated(lambda sent: answer("cause", quotation, component=blamed))
    assert [each.service for each in done.suggestions] == [blamed.lower()] * accepted


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        (inventing, "This is not in the data"),
        (lambda sent: answer("cause", component=GATEWAY), "no quotation"),
        (lambda sent: answer("cause", *sent.lines("alerts"), component=GATEWAY), "No quotation is evidence"),
        (lambda sent: answer("cause", *sent.lines("changed")[:1], "all disks are corrupt"), "all disks are corrupt"),
        (lambda sent: answer("cause", *sent.lines("changed")[:1], explanation="It lost 98765 rows."), "98765"),
        (lambda sent: answer("cause", *sent.lines("changed")[:1], kind="gremlins"), "The field findings.0.kind"),
        (ranking(finding(WEDGED, component=DATABASE), finding("all disks are corrupt")), "all disks are corrupt"),
        (lambda sent: answer("nothing_wrong"), "no quotation"),
        (lambda sent: answer("faulty_alert", "the threshold is far too low"), "This is not in the data"),
        (lambda sent: answer("cannot_tell"), "what a person should check"),
        (lambda sent: answer("confirmed", WEDGED), "The field outcome"),
        (lambda sent: ToolUse(name=ANSWER, input=None), "must be a JSON object"),
    ],
)
async def test_an_answer_that_fails_a_check_is_dropped_and_counted(script, reason):
    done, chat = await investigated(script)
    assert (done.suggestions, done.conclusion) == ((), None)
    assert len(done.rejected) == len(chat.requests) == MAX_ANSWER_ATTEMPTS
    assert reason in done.rejected[0].title


@pytest.mark.parametrize(("more", "suggested"), [("", 0), (" spin", 0), (" spindle wedged", 1)])
async def test_the_time_and_counts_before_a_log_message_are_not_evidence(more, suggested):
    done, _ = await investigated(lambda sent: answer("cause", f"core-db: ERROR (0 before, 1 since; 09:52:00){more}"))
    assert len(done.suggestions) == suggested


async def test_a_note_about_omitted_lines_is_not_evidence():
    note = "[12 more lines were left out]"
    overview = overview_with("mill", Section("errors", [note], is_by_service=True))
    done, _ = await investigated(lambda sent: answer("cause", note, component="mill"), overview)
    assert (done.suggestions, done.conclusion) == ((), None)
    assert "evidence about mill" in done.rejected[0].title


async def test_an_answer_is_read_as_models_write_it():
    claim = {"evidence": UPSTREAM, "explanation": "It fails.", "component": " Gateway ", "kind": "Bad config"}
    given = {"findings": [claim | {"confidence": "High"}], "outcome": "Cause", "check_next": None}
    done, _ = await investigated(lambda sent: ToolUse(name=ANSWER, input=given))
    assert ([(each.service, each.fault) for each in done.suggestions], done.rejected) == ([(GATEWAY, "bad_config")], ())


async def test_a_rejected_answer_can_be_repaired_with_the_tools():
    guess = answer("cause", "spindle speed is set to 7200", component=DATABASE, explanation="The speed is 7200.")
    turns = iter([guess, ToolUse(name="search_logs", input={"containing": "SPEED"}), guess])
    done, chat = await investigated(lambda sent: next(turns))
    assert [step.kind for step in done.steps if step.kind != "call"] == ["question", "rejected", "tool", "answer"]
    assert (chat.sent[1].must_use, "This is not in the data" in chat.sent[1].text) == ("", True)
    assert done.suggestions[0].citations[0].source.startswith("log lines, from search_logs")


async def test_the_default_budget_allows_ten_turns_with_full_results():
    def script(sent):
        return looping(sent) if sent.text.count("from search_logs") < 10 else citing(WEDGED)(sent)

    settings = Settings()
    limits = {"max_tokens": settings.ai_investigation_tokens, "max_seconds": settings.ai_investigation_seconds}
    done, chat = await investigated(script, CROWDED, FLOODING, 200_000, **limits)
    assert len(chat.sent[0].text.encode()) > MAX_OPENING_BYTES * 0.9
    assert [each.must_use for each in chat.sent] == [""] * 11
    assert [each.service for each in done.suggestions] == [DATABASE]


async def test_a_small_context_gets_a_shorter_overview_and_the_same_checks():
    small, _ = await investigated(citing(WEDGED), context=4096)
    assert [each.service for each in small.suggestions] == [DATABASE]

    _, long = await investigated(misreading, CROWDED)
    done, short = await investigated(misreading, CROWDED, context=4096)
    assert len(short.sent[0].text) < len(long.sent[0].text) / 4
    assert "more lines were left out]" in short.sent[0].text
    assert done.conclusion is not None


@pytest.mark.parametrize("context", [4096, 8192, 200_000])
@pytest.mark.parametrize(
    "script",
    [looping, lambda sent: answer("cause", "FATAL the volume is corrupt"), lambda sent: "I think so. " * 40],
    ids=["loops", "invents", "chats"],
)
async def test_no_model_exceeds_its_context_or_the_tokens_of_an_investigation(script, context):
    done, _ = await investigated(script, CROWDED, FLOODING, context)
    assert 0 < done.tokens <= MAX_INVESTIGATION_TOKENS
    assert max(each.input_tokens + each.output_tokens for each in done.usage) <= context
    assert (done.suggestions, done.conclusion) == ((), None)


@pytest.mark.parametrize("calls", [4, 8, 12])
async def test_a_model_that_fills_a_small_context_with_parallel_calls_can_still_answer(calls):
    def script(sent):
        if sent.must_use:
            return undecided()
        return tuple(ToolUse(name="search_logs", input={"containing": f"{len(sent.text)}-{n}"}) for n in range(calls))

    done, _ = await investigated(script, CROWDED, FLOODING, 8192)
    assert done.conclusion is not None


async def test_a_model_that_only_calls_tools_is_reported_as_not_answering():
    done, _ = await investigated(looping)
    said = f"The model had not answered after {MAX_TURNS + MAX_ANSWER_ATTEMPTS} turns, and was not asked again."
    assert said in [step.text for step in done.steps]


async def test_each_limit_says_why_the_investigation_ended():
    for limit, reason in (
        ({"max_tokens": 9000}, "limit of 9,000 tokens"),
        ({"max_seconds": 0}, "limit of 0 seconds"),
        ({"context": 1024}, "at least 4,096"),
    ):
        done, _ = await investigated(looping, **limit)
        assert not done.has_answer
        assert reason in done.ended


@pytest.mark.parametrize(
    ("use", "told"),
    [
        (ToolUse(name="search_logs", input={"component": "billing"}), "There are no log lines of that component"),
        (ToolUse(name="search_logs", input={"component": 7}), "The field component is not valid"),
        (ToolUse(name="search_logs", input={}), "You made this call before"),
        (ToolUse(name="restart_service", input={"component": GATEWAY}), "Unknown tool"),
        (ToolUse(name="broken", input={}), "The tool failed with KeyError"),
    ],
)
async def test_a_wrong_tool_call_gets_a_message_and_the_investigation_goes_on(use, told):
    async def broken(arguments):
        raise KeyError("internal")

    tools = (*TELEMETRY_TOOLS, Tool("broken", "Fails.", {"type": "object"}, broken))
    done, _ = await investigated(lambda sent: citing(WEDGED)(sent) if told in sent.text else use, tools=tools)
    assert [each.service for each in done.suggestions] == [DATABASE]


@pytest.mark.parametrize(("is_external", "received"), [(False, "anna@example.com"), (True, "[EMAIL_1]")])
async def test_a_masked_value_reaches_only_our_own_tools_and_never_the_model(is_external, received):
    async def repeat(arguments):
        calls.append(arguments["who"])
        return Section("people", [f"Nothing is known about {arguments['who']}"])

    calls = []
    tools = [Tool("find", "Finds.", {"type": "object"}, repeat, is_external)]
    _, chat = await investigated(lambda sent: ToolUse(name="find", input={"who": "[EMAIL_1]"}), tools=tools)
    assert calls == [received]
    assert "anna@" not in json.dumps([request.messages for request in chat.requests])


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        (inventing, "quotations or numbers that are not in the data"),
        (looping, "had not answered after"),
        (lambda sent: answer("cause"), "its evidence does not support it"),
        (lambda sent: "It is DNS.", "no answer in the required format"),
    ],
)
async def test_an_investigation_without_an_answer_says_what_the_model_did(script, reason):
    done, _ = await investigated(script)
    assert reason in done.ended
