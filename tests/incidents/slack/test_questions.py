"""Every question that waits for a person is asked in Slack once, and what is in it is text."""

import asyncio
import contextlib
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import SecretStr

from incident_commander.core.base import Digest, JsonObject
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.story import build_story
from incident_commander.incidents.fixing.pending_approval import PendingApproval
from incident_commander.incidents.slack.message import build_approval_message, parse_button_press
from incident_commander.incidents.slack.questions import SlackAsking
from incident_commander.oncall.channels import SlackOverHttps
from tests.core.store.databases import incident, opened
from tests.loopback.slack import LoopbackSlack, fault_of, slack
from tests.telemetry.json_server import Reply, json_server
from tests.web.api.acting import PLAN, asked

PAGE = "https://commander.example/ops"


@pytest.fixture
def theirs() -> Iterator[LoopbackSlack]:
    with slack() as running:
        yield running


class Questions:
    """What waits, as a test lets it."""

    def __init__(self, *waiting: PendingApproval) -> None:
        self.waiting = list(waiting)

    async def __call__(self) -> list[PendingApproval]:
        return self.waiting


def asking(database: Database, questions: Questions, theirs: LoopbackSlack) -> SlackAsking:
    ours = SlackOverHttps(theirs.webhook, None, "", "")
    return SlackAsking(database, questions, ours, PAGE, look_seconds=0.01, pause_seconds=0)


async def test_a_question_is_asked_once_also_by_a_process_that_comes_later(
    tmp_path: Path, theirs: LoopbackSlack
) -> None:
    another = asked().model_copy(update={"plan": Digest("b" * 64)})
    questions = Questions(asked())
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(incident())
        await asking(database, questions, theirs).look()
        await asking(database, questions, theirs).look()
        assert len(theirs.messages) == 1
        questions.waiting.append(another)
        await asking(database, questions, theirs).look()
    told = build_story(IncidentRecord(incident(), ()))
    assert theirs.messages == [build_approval_message(request, PAGE, story=told) for request in (asked(), another)]


async def test_a_question_that_slack_refused_is_asked_again_and_the_trouble_is_told_meanwhile(
    tmp_path: Path, theirs: LoopbackSlack
) -> None:
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(incident())
        ours = asking(database, Questions(asked()), theirs)
        theirs.down = True
        await ours.look()
        assert "500" in ours.trouble
        theirs.down = False
        running = asyncio.create_task(ours.run())
        while not theirs.messages or ours.trouble:  # noqa: ASYNC110 - another task's doing, which no event announces
            await asyncio.sleep(0)
        running.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await running


def test_a_message_says_all_that_a_person_decides_by() -> None:
    written = str(build_approval_message(asked(), PAGE))
    for said in (
        "Scale out checkout (by a factor of 2)", "checkout is saturated", "needs_approval", "4 of 5 voters", "payments",
        "latency p99 below 800 ms", "Scale out checkout (by a factor of 0.5)", "it makes the database worse",
        "2026-02-03 12:00:00 UTC", f"{PAGE}/incidents/inc-1",
    ):  # fmt: skip
        assert said in written.replace("&lt;", "<"), said
    assert "simulated" not in written
    assert "simulated" in str(build_approval_message(asked(simulated=True), PAGE))


def test_what_cannot_be_undone_says_so_and_asks_once_more() -> None:
    written = str(build_approval_message(asked(irreversible=True), PAGE))
    assert "Cannot be undone" in written
    assert written.count("This cannot be undone") == 2


@pytest.mark.usefixtures("long_computation")
@given(st.text(min_size=1, max_size=6000))
def test_hostile_text_stays_text_and_within_slacks_limits(text: str) -> None:
    message = build_approval_message(
        asked(f"<!channel> <@U1> {text}").model_copy(update={"rationale": text, "text": text}), PAGE
    )
    assert fault_of(message) == ""
    assert "<!channel>" not in str(message)
    assert "<@U1>" not in str(message)


def test_a_pressed_button_names_its_question() -> None:
    (value,) = {str(button["value"]) for button in _buttons(build_approval_message(asked(), PAGE))}
    press = parse_button_press(
        {
            "type": "block_actions",
            "user": {"id": "U1", "username": "gr\u202eace" + "x" * 99},
            "actions": [{"action_id": "deny", "value": value}],
            "response_url": "https://hooks.slack.com/actions/1",
        }
    )
    assert (press.incident_id, press.plan, press.pressed, press.reason) == ("inc-1", PLAN, "deny", "")
    assert press.by == f"grace{'x' * 35} (Slack U1)"


def _buttons(message: JsonObject) -> list[JsonObject]:
    blocks = message["blocks"]
    assert isinstance(blocks, list)
    (actions,) = [block for block in blocks if isinstance(block, dict) and block["type"] == "actions"]
    elements = actions["elements"]
    assert isinstance(elements, list)
    return [element for element in elements if isinstance(element, dict)]


@pytest.mark.parametrize(
    ("refusal", "attempts"),
    [(Reply("rate_limited", 429, {"Retry-After": "60"}), 1), (Reply("invalid_blocks", 400), 3)],
)
async def test_after_a_refusal_nothing_is_posted_again_at_once(tmp_path: Path, refusal: Reply, attempts: int) -> None:
    waiting = Questions(*(asked().model_copy(update={"plan": Digest(letter * 64)}) for letter in "abc"))
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(incident())
        with json_server() as server:
            server.answer = lambda _: refusal
            ours = SlackAsking(database, waiting, SlackOverHttps(SecretStr(server.url), None, "", ""), PAGE, 600, 0)
            for _ in range(3):
                await ours.look()
    assert (len(server.requests), refusal.body in ours.trouble) == (attempts, True)


async def test_a_new_request_for_the_same_fix_is_posted_too(tmp_path: Path, theirs: LoopbackSlack) -> None:
    again = asked().updated({"requested_at": asked().requested_at + timedelta(minutes=5)})
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            await unit.incidents.add(incident())
        for request in (asked(), again, again):
            await asking(database, Questions(request), theirs).look()
    assert len(theirs.messages) == 2
