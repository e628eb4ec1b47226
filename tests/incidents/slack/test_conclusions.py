"""A model's conclusion is posted once in an incident's Slack thread, and a disagreement is on the approval request."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock, patch

import pytest
from pydantic import SecretStr

from incident_commander.core.oncall.message_text import MessageText
from incident_commander.incidents.slack.questions import SlackAsking
from incident_commander.oncall.channels import SlackOverHttps
from tests.conclusions import (
    FOUND_BY_MODEL,
    IN_ITS_WORDS,
    TITLE,
    UNMONITORED,
    WORDS,
    cause,
    conclude,
    has_model_text,
)
from tests.core.store.databases import incident
from tests.loopback.slack import BOT_TOKEN, CHANNEL, ts_of
from tests.oncall.test_service import breaks
from tests.web.api.acting import asked

from .test_escalations import database as database
from .test_escalations import theirs as theirs
from .test_questions import PAGE, Questions, asking

CHECKS = "The built-in checks point to another cause: checkout is overloaded."
SUGGESTS = f"{FOUND_BY_MODEL} {CHECKS}"
QUOTES = f"Likely: {TITLE}. Found by the model. {CHECKS}"


async def look(database, theirs, *, may_quote=False):
    """Post what is due as a bot, in a process that has just started."""
    bot = SlackOverHttps(None, SecretStr(BOT_TOKEN), CHANNEL, f"{theirs.url}/api")
    await SlackAsking(database, Questions(), bot, PAGE, pause_seconds=0, message_text=MessageText(may_quote)).look()
    return [(each["text"], each.get("thread_ts")) for each in theirs.messages[1:]]


@pytest.fixture
async def posted(database, theirs):
    await look(database, theirs)
    await breaks(database, "inc-1")
    await look(database, theirs)
    return "inc-1"


async def test_each_conclusion_is_posted_once_in_the_thread(database, theirs, posted):
    await conclude(database, posted, cause())
    theirs.refusals = ["ratelimited"]
    assert await look(database, theirs) == []
    assert await look(database, theirs) == [(SUGGESTS, ts_of(0))]
    await conclude(database, posted, cause(), confidence="low")
    assert len(await look(database, theirs)) == 1
    await conclude(database, posted, UNMONITORED)
    assert "a component without telemetry" in (await look(database, theirs))[1][0]
    assert not has_model_text(json.dumps(theirs.messages))


async def test_a_process_that_dies_while_posting_does_not_cause_a_second_update(database, theirs, posted):
    await conclude(database, posted, cause())
    post = SlackOverHttps.post

    async def post_and_die(client, message):
        await post(client, message)
        raise asyncio.CancelledError

    with patch.object(SlackOverHttps, "post", post_and_die), pytest.raises(asyncio.CancelledError):
        await look(database, theirs)
    assert len(await look(database, theirs)) == 1


@pytest.mark.parametrize("field", ["snoozed_until", "ended_at"])
async def test_nothing_is_posted_about_a_snoozed_or_ended_incident(database, theirs, posted, field):
    async with database.write() as unit:
        stored = await unit.incidents.get(posted)
        await unit.incidents.update(stored.updated({field: datetime.now(UTC) + timedelta(hours=1)}))
    await conclude(database, posted, cause())
    assert await look(database, theirs) == []


async def test_a_webhook_posts_in_the_channel_but_only_about_incidents_that_it_has_posted(database, theirs):
    await asking(database, Questions(), theirs).look()
    for name, severity in (("inc-1", "high"), ("inc-2", "low")):
        await breaks(database, name, severity)
    await asking(database, Questions(), theirs).look()
    for name in ("inc-1", "inc-2"):
        await conclude(database, name, cause())
    await asking(database, Questions(), theirs).look()
    assert [each["text"] for each in theirs.messages] == ["Needs you: Errors of inc-1", SUGGESTS]


async def test_an_approval_request_is_posted_again_when_the_model_disagrees(database, theirs):
    async with database.write() as unit:
        await unit.incidents.add(incident())
    disputed = asked().updated({"disagreement": "The model disagrees.", "disagreement_key": "abc"})
    for request in (asked(), disputed, disputed):
        await asking(database, AsyncMock(return_value=[request]), theirs).look()
    assert ["The model disagrees." in json.dumps(each) for each in theirs.messages] == [False, True]
    assert [json.loads(each["blocks"][-1]["elements"][0]["value"])["shown"] for each in theirs.messages] == ["", "abc"]


async def test_the_models_words_are_posted_only_if_that_is_allowed_and_they_are_plain_prose(database, theirs, posted):
    await conclude(database, posted, cause(), **WORDS)
    assert await look(database, theirs) == [(SUGGESTS, ts_of(0))]
    await conclude(database, posted, cause("search"), **WORDS)
    assert (await look(database, theirs, may_quote=True))[1][0] == f"{QUOTES} {IN_ITS_WORDS}"
    await conclude(database, posted, cause("edge"), title="<!channel> edge is down")
    assert (await look(database, theirs, may_quote=True))[2][0] == SUGGESTS.replace("cart", "edge")


async def test_a_request_for_help_begins_with_the_models_answer_which_is_then_not_repeated(database, theirs):
    await look(database, theirs)
    await breaks(database, "inc-1")
    await conclude(database, "inc-1", cause(), **WORDS)
    assert await look(database, theirs, may_quote=True) == []
    sections = [each["text"]["text"] for each in theirs.messages[0]["blocks"] if each["type"] == "section"]
    assert sections[1] == f"*Cause*\n{QUOTES}\n{IN_ITS_WORDS}"
    assert [section.partition("\n")[0] for section in sections[2:]] == ["*Fix*", "*Next step*"]
