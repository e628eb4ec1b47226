"""A model answers in Slack only if everybody in the channel may read its text."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.llm.questions import ModelReply, Statement
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.incidents.slack.threads import SlackMention
from incident_commander.web.views.incident.slack_threads import SlackThreads
from tests.core.access.team import team_in

MODEL_TEXT = "The payroll database logs the salary of each employee."
ROUTES = """
people.grace = { notify = "json://127.0.0.1:9/grace", account = "Grace", names = ["U1"] }
routes = [{ notify = "grace" }]
"""


@pytest.mark.parametrize(
    ("is_allowed", "role", "model_answers"),
    [(True, "responder", True), (False, "admin", False), (True, "responder:checkout", False), (True, "viewer", False)],
)
async def test_a_model_answers_only_if_its_text_is_allowed_and_the_asker_may_use_it(
    tmp_path, is_allowed, role, model_answers
):
    (tmp_path / "routes.toml").write_text(ROUTES)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml") as team:
        await team.member(role)
        incident, operations = await team.incident("checkout"), team.commander.operations
        await operations.personal_channels.load()
        reply = ModelReply(statements=(Statement(text=MODEL_TEXT, facts=()),))
        operations.conversations.model = Mock(answer=AsyncMock(return_value=reply))
        shown = asyncio.Queue()
        slack = Mock(
            post_in_thread=AsyncMock(side_effect=lambda _, message: shown.put_nowait(str(message)) or "2.0"),
            update=AsyncMock(side_effect=lambda _, message: shown.put_nowait(str(message))),
        )
        threads = SlackThreads(operations, slack, "C1", frozenset(), "", 0, MessageText(may_quote_model=is_allowed))
        question = f"What broke in {incident}?"
        await threads.receive(
            SlackMention(channel="C1", ts="1.0", thread_ts="1.0", user="U1", text=question, received_at=get_utc_now())
        )
        answering = asyncio.create_task(threads.run())
        while "working on its answer" in (answer := await shown.get()):
            pass
        answering.cancel()
        await asyncio.wait([answering])
    assert (MODEL_TEXT in answer, "The model was not asked" in answer) == (model_answers, not model_answers)
    assert "Open the incident" in answer
