"""People ask in the Slack thread of an incident, and get one reply that grows."""

import asyncio
import contextlib
import json
import threading
import time
from itertools import count

import pytest
from pydantic import SecretStr

from incident_commander.incidents.slack.threads import MAX_WAITING_QUESTIONS, list_unanswered_mentions
from incident_commander.server.operating.jobs import run_background_jobs
from tests.core.access.team import team_in
from tests.llm.model_server import model_server
from tests.loopback.slack import BOT_TOKEN, CHANNEL, SIGNING_SECRET, mention, signed_event, slack, ts_of
from tests.oncall.test_service import breaks
from tests.running import wait_until

from .asking import ALERT, statements

_SENT = count()


@pytest.fixture
def theirs(monkeypatch):
    monkeypatch.setattr("incident_commander.web.views.incident.slack_threads.LOOK_SECONDS", 0.01)
    with slack() as running:
        yield running


@contextlib.asynccontextmanager
async def app(folder, theirs, **more):
    settings = {"slack_bot_token": BOT_TOKEN, "slack_channel": CHANNEL, "slack_api_url": f"{theirs.url}/api"}
    settings |= {"slack_approvers": ["U012ABCDE", "U9"]} | more
    async with team_in(folder, slack_signing_secret=SIGNING_SECRET, **settings) as team:
        team.commander.slack_threads.pause_seconds = 0.01
        yield team


async def send(team, event, **how):
    """Each request gets its own time, and so its own signature, as Slack's retries do."""
    request = signed_event(event, time.time() + next(_SENT), **how)
    headers = {name: value for name, value in request.headers.items() if name != "host"}
    return await team.visitor().post(request.url.path, content=request.content, headers=headers)


async def answer_all(team):
    async with run_background_jobs(team.commander.slack_threads.run), asyncio.timeout(60):
        while True:
            async with team.commander.database.read() as unit:
                if not await list_unanswered_mentions(unit):
                    return
            await asyncio.sleep(0.01)


def first_text(message):
    return message["blocks"][0]["text"]["text"]


async def test_only_signed_events_are_accepted_and_the_url_is_verified(tmp_path, theirs):
    async with app(tmp_path, theirs) as team:
        verify = {"type": "url_verification", "token": "unused", "challenge": "abc123"}
        assert (await send(team, verify)).json()["challenge"] == "abc123"
        assert (await send(team, verify, secret=SecretStr("another"))).status_code == 401
        assert (await send(team, mention("hello", "../x"))).status_code == 422
        for ignored in (
            mention("status", "1.1", bot_id="B1"),
            mention("status", "1.2", type="message"),
            mention("status", "1.3", channel="D0ELSEWHERE"),
            {"type": "app_rate_limited"},
        ):
            assert (await send(team, ignored)).json()["queued"] is False
        codes = [(await send(team, mention("status", f"2.{n}"))).status_code for n in range(MAX_WAITING_QUESTIONS + 1)]
        assert codes == [200] * MAX_WAITING_QUESTIONS + [503]


async def test_without_a_model_a_question_in_our_thread_is_answered_once_even_after_a_restart(tmp_path, theirs):
    async with app(tmp_path, theirs) as team:
        await team.commander.asking.look()
        await breaks(team.commander.database, "new")
        await team.commander.asking.look()
        asked = mention("what should I do?", "5.1", ts_of(0))
        assert [(await send(team, asked)).json()["queued"] for _ in range(2)] == [True, False]
    async with app(tmp_path, theirs) as team:
        theirs.refusals.append("ratelimited")
        await answer_all(team)
        assert (await send(team, asked)).json()["queued"] is False
    _, reply = theirs.messages
    assert (reply["thread_ts"], reply["unfurl_links"]) == (ts_of(0), False)
    assert first_text(reply).startswith("Check the alert's query")


async def test_a_link_connects_a_thread_and_only_approvers_may_ask(tmp_path, theirs):
    async with app(tmp_path, theirs, slack_approvers=["U012ABCDE"]) as team:
        link = f"<https://ic.example/ops/incidents/{await team.incident('orders')}?tab=now>"
        await send(team, mention("is orders ok?", "1.1"))
        await send(team, mention(f"{link} is orders ok?", "1.2", "1.1"))
        await send(team, mention("is orders ok?", "1.3", "1.1", user="U9"))
        await send(team, mention("is orders ok?", "1.4", "1.1"))
        await answer_all(team)
    assert [first_text(each)[:26] for each in theirs.messages] == [
        "This thread is not about a",
        "orders has 1 firing alert.",
        "You cannot ask questions h",
        "orders has 1 firing alert.",
    ]


async def test_without_a_list_of_approvers_a_guest_learns_only_how_to_link_an_account(tmp_path, theirs):
    async with app(tmp_path, theirs, slack_approvers=[]) as team:
        await send(team, mention(f"{await team.incident('orders')} is orders ok?", "1.1", user="U0GUEST"))
        await answer_all(team)
    (reply,) = theirs.messages
    assert ("add U0GUEST to your other names" in first_text(reply), "orders" in str(reply)) == (True, False)


@pytest.mark.usefixtures("processes")
async def test_a_models_answer_updates_one_reply_as_plain_text_and_holds_up_no_escalation(tmp_path, theirs):
    hostile, release = "<!channel> see <https://evil.example|this> & *run* it", threading.Event()
    with model_server(lambda sent: release.wait(60) and statements((hostile, ALERT))) as model:
        async with app(tmp_path, theirs, ai_text_in_messages=True, **model.settings) as team:
            await team.commander.asking.look()
            await send(team, mention(f"why is {await team.incident('orders')} a &lt;b&gt;?", "1.1"))
            async with run_background_jobs(team.commander.slack_threads.run):
                await asyncio.to_thread(wait_until, lambda: model.sent, 60, "a request to the model")
                assert "The model is working" in str(theirs.messages[0])
                await breaks(team.commander.database, "new")
                await team.commander.asking.look()
                assert theirs.messages[1]["text"].startswith("Needs you")
            release.set()  # The first answer was interrupted, as by a restart.
            await send(team, mention("and since when?", "1.2", "1.1", user="U9"))
            await answer_all(team)
    reply, _, _ = theirs.messages
    assert reply["blocks"][0]["text"]["type"] == "plain_text"
    assert first_text(reply).startswith("&lt;!channel&gt; see &lt;https://evil.example|this&gt; &amp;")
    assert "evil" not in reply["text"]
    assert "working" not in json.dumps(reply)
    assert "Question: why is a &lt;b&gt;?" in model.sent[-1].lines("earlier")


async def test_a_user_whose_account_may_not_read_the_incident_gets_no_answer(tmp_path, theirs):
    async with app(tmp_path, theirs) as team:
        await team.invitation("U0VIC", "viewer:cart")
        await send(team, mention(f"{await team.incident('orders')} is orders ok?", "1.1", user="U0VIC"))
        await answer_all(team)
    assert [first_text(each) for each in theirs.messages] == ["Your account may not read this incident."]
