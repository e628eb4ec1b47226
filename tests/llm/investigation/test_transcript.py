"""A conversation goes on from its stored steps, and a conclusion can have two faults or a broken link."""

import json
from dataclasses import replace

import pytest

from incident_commander.llm.chat import ANSWER, ToolUse
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.llm.investigation.transcript import AnsweredQuestion, build_answered_question
from tests.fixes.agents.shop import CHECKOUT, DATABASE, GATEWAY, errors

from ..incident import ALERTING, SEEN, investigated
from ..scripted import citing, finding

WEDGED, UPSTREAM = "spindle wedged, holding all turns", "upstream answered 500"
FAILED = "This fix did not end the incident: restart the database."
LATER = build_incident_overview(replace(SEEN, logs=errors(CHECKOUT, "no voucher left for bob@example.com")), ALERTING)


def concluding(*findings, **fields):
    return lambda sent: ToolUse(name=ANSWER, input={"findings": list(findings), "outcome": "cause", **fields})


def searching_first(sent):
    if not sent.lines("log lines"):
        return ToolUse(name="search_logs", input={"containing": "speed"})
    return citing("spindle wedged")(sent)


async def test_the_model_sees_what_it_read_and_said_before_and_what_has_happened_since():
    first, before = await investigated(searching_first)
    done, chat = await investigated(
        citing("no voucher"), LATER, earlier=[build_answered_question(first)], happened=[FAILED]
    )
    read, said, asked = (message["content"][0]["text"] for message in chat.requests[0].messages)
    assert read.startswith(before.sent[0].text)
    assert "spindle speed is set to 7200" in read
    assert said.startswith(f"The cause is in {DATABASE}")
    assert FAILED in asked
    assert "The incident has gone on since your last answer." in asked
    assert done.suggestions[0].service == CHECKOUT
    assert done.suggestions[0].citations[0].line.endswith("[EMAIL_2]"), "[EMAIL_1] stands for somebody else"


async def test_data_that_the_model_read_earlier_is_no_evidence_of_the_present_state():
    first, _ = await investigated(citing("spindle wedged"))
    script = concluding(finding(WEDGED, component=DATABASE))
    done, _ = await investigated(script, LATER, earlier=[build_answered_question(first)], happened=[FAILED])
    assert done.conclusion is None
    assert done.rejected[0].title.startswith(f"No quotation is evidence about {DATABASE}")


@pytest.mark.parametrize("context", [8_192, 32_000])
async def test_a_long_conversation_is_shortened_to_fit_and_keeps_the_answers(context):
    earlier = [AnsweredQuestion("old " * 5_000, ("result " * 500,) * 20, f"Answer {number}.") for number in range(7)]
    done, chat = await investigated(citing("spindle wedged"), context=context, earlier=earlier, happened=[FAILED])
    assert done.suggestions[0].service == DATABASE
    assert len(json.dumps(chat.requests[0].messages)) < 2 * context
    assert "Answer 6." in chat.sent[0].text


async def test_two_simultaneous_faults_are_told_apart_from_an_alternative():
    script = concluding(
        finding(WEDGED, component=DATABASE, simultaneous=True),
        finding(UPSTREAM, component=CHECKOUT),
        finding(UPSTREAM, component=GATEWAY, simultaneous=True),
    )
    done, _ = await investigated(script)
    assert [each.is_simultaneous for each in done.suggestions] == [False, False, True]
    assert [each.service for each in done.faults] == [DATABASE, GATEWAY]


@pytest.mark.parametrize(("named", "stored"), [(DATABASE.upper(), DATABASE), (CHECKOUT, None)])
async def test_a_link_between_two_components_can_be_the_cause(named, stored):
    done, _ = await investigated(concluding(finding(WEDGED, component=CHECKOUT, link_to=named)))
    assert (done.suggestions[0].service, done.suggestions[0].link_to) == (CHECKOUT, stored)


async def test_the_other_end_of_a_link_must_be_a_known_component():
    done, _ = await investigated(concluding(finding(WEDGED, component=DATABASE, link_to="evil.example")))
    assert done.conclusion is None
    assert done.rejected[0].title.startswith("`link_to` is not in the list of components")


async def test_the_title_and_the_summary_are_checked_like_the_explanation():
    found = finding(WEDGED, component=DATABASE)
    done, _ = await investigated(concluding(found, title="The spindle\nis wedged.", summary="Orders fail."))
    assert (done.conclusion.title, done.conclusion.summary) == ("The spindle is wedged", "Orders fail.")
    done, _ = await investigated(concluding(found, title="The spindle is wedged", summary="4711 orders were lost."))
    assert (done.conclusion, done.rejected[0].invented) == (None, ("4711",))
