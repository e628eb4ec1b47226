"""Answers the questions that people ask in the Slack thread of an incident."""

import asyncio
import contextlib
import logging
import re
import time
from collections.abc import AsyncGenerator
from dataclasses import dataclass, field, replace
from datetime import timedelta

from incident_commander.core.base import IncidentId, JsonObject, get_utc_now
from incident_commander.core.llm.questions import Exchange, LocalAnswer
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.store import Unit, UnknownIncident
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.incidents.slack.message import build_answer_message
from incident_commander.incidents.slack.threads import (
    SlackMention,
    add_waiting,
    find_thread_incident,
    link_thread,
    list_unanswered_mentions,
    update_waiting_question,
)
from incident_commander.incidents.slack.users import SlackUser
from incident_commander.oncall.channels import SlackOverHttps, SlackRefused
from incident_commander.oncall.channels.slack import Posted
from incident_commander.oncall.incident_text import build_incident_url

from ..limited import redact_record_for_messages
from ..operations import Operations
from ..pages.incident.data import IncidentData
from .conversations import Asker

LOOK_SECONDS = 0.5
PAUSE_SECONDS = 1.5
"""The pause between calls to Slack. Slack allows 50 updates a minute and one message a second, and approval requests
share these limits.
"""
MAX_ATTEMPTS = 4
MAX_QUESTION_AGE = timedelta(hours=1)
"""The age at which a waiting question is discarded. Questions can reach this age during an outage, for example."""
_INCIDENT = re.compile(r"(?:https?://\S*/)?\b(inc-\w+)\S*", re.ASCII)
_NO_ROLE = "Your account may not read this incident."
_NO_INCIDENT = "This thread is not about a known incident. Add the incident's ID or link to your question."
_TEXT_NOT_ALLOWED = (
    "The model was not asked, because an admin has not allowed its text in Slack. Ask on the incident's page instead."
)
_ROLE_TOO_NARROW = "The model was not asked, because in Slack that needs the responder role for all services."
_FAILED = "The question could not be answered. See the server's log."

log = logging.getLogger(__name__)


@dataclass(slots=True)
class SlackThreads:
    """Receives questions from Slack on any worker, and answers them on the leader.

    Questions are handled independently of approval requests and pages.

    Attributes:
        channel: The only channel in which a thread can be linked to an incident by its ID.
        approvers: The IDs of the users who may ask questions without a linked account.
        page: The URL of /ops.
    """

    operations: Operations
    slack: SlackOverHttps
    channel: str
    approvers: frozenset[str]
    page: str
    pause_seconds: float = PAUSE_SECONDS
    message_text: MessageText = field(default_factory=MessageText)
    _turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    _resume_at: float = 0.0

    async def receive(self, mention: SlackMention) -> bool:
        """Store a question. Return False if it is a duplicate or comes from another channel.

        Raises TooManyQuestions if too many questions are waiting.
        """
        async with self.operations.database.read() as unit:
            incident = await find_thread_incident(unit, mention.thread)
        if incident is None and mention.channel != self.channel:
            return False
        async with self.operations.database.write() as unit:
            if incident is None and not self._recognise(mention).refusal:
                incident = await _link_named(unit, mention)
            text = _INCIDENT.sub(lambda named: "" if named[1] == incident else named[0], mention.text)
            return await add_waiting(unit, mention.updated({"incident": incident or "", "text": text}))

    async def run(self) -> None:
        """Answer questions until cancelled.

        Threads are handled concurrently. Questions within a thread are answered in order.
        """
        answering: dict[Posted, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as tasks:
            async for _ in self.operations.database.activity.repeat(LOOK_SECONDS):
                answering = {thread: task for thread, task in answering.items() if not task.done()}
                async with self.operations.database.read() as unit:
                    mentions = await list_unanswered_mentions(unit)
                for each in mentions:
                    if each.thread not in answering:
                        answering[each.thread] = tasks.create_task(self._answer(each))
                if mentions:  # The next question of a thread waits for the answer to this one.
                    self.operations.database.activity.wake()

    async def _answer(self, mention: SlackMention) -> None:
        link = build_incident_url(self.page, mention.incident) if mention.incident else ""
        try:
            if get_utc_now() - mention.received_at < MAX_QUESTION_AGE:
                async with contextlib.aclosing(self._answers(mention)) as answers:
                    async for each in answers:
                        mention = await self._show(
                            mention, build_answer_message(each, link), is_final=not each.is_running
                        )
        except Exception:  # if the question stayed, its reply could be posted again and again
            log.exception("incident=<%s> | an answer could not be sent to Slack", mention.incident)
        await self._store(mention, is_done=True)

    async def _answers(self, mention: SlackMention) -> AsyncGenerator[Exchange]:
        user = self._recognise(mention)
        if user.refusal or not mention.incident:
            yield _notice(f"You cannot ask questions here, because {user.refusal}." if user.refusal else _NO_INCIDENT)
            return
        operations, obstacle = self.operations, self._explain_why_no_model(user)
        asker = Asker(f"slack-{mention.channel}-{mention.thread_ts}", may_spend=not obstacle)
        try:
            data = await IncidentData.of_stored(mention.incident, operations.database, operations.environments)
            if not user.rights.has("read", data.record.incident.established_services):
                yield _notice(_NO_ROLE)
                return
            data = replace(
                data, record=redact_record_for_messages(data.record, may_quote=self.message_text.may_quote_model)
            )
            async with contextlib.aclosing(operations.conversations.ask(data, asker, mention.text)) as answers:
                async for exchange in answers:
                    yield (
                        exchange.updated({"note": obstacle})
                        if obstacle and operations.conversations.model
                        else exchange
                    )
        except Exception:  # one question must not hold up the others
            log.exception("incident=<%s> | a question from Slack could not be answered", mention.incident)
            yield _notice(_FAILED)

    def _explain_why_no_model(self, user: SlackUser) -> str:
        """Return an empty string if a model may answer. It reads all services, and the whole channel sees its text."""
        if not self.message_text.may_quote_model:
            return _TEXT_NOT_ALLOWED
        return "" if user.rights.has("respond") else _ROLE_TOO_NARROW

    async def _show(self, mention: SlackMention, message: JsonObject, *, is_final: bool) -> SlackMention:
        """Post or update the reply. Partial answers are skipped when they would exceed Slack's rate limit."""
        if mention.reply_ts and not is_final and self._resume_at - time.monotonic() > self.pause_seconds:
            return mention
        for attempt in range(MAX_ATTEMPTS if is_final else 1):
            async with self._turn:
                await asyncio.sleep(self._resume_at - time.monotonic())
                wait_seconds = self.pause_seconds
                try:
                    return await self._send(mention, message)
                except SlackRefused as refusal:
                    log.warning("incident=<%s>, reason=<%s> | Slack rejected an answer", mention.incident, refusal)
                    wait_seconds = refusal.wait_seconds or self.pause_seconds * 2**attempt
                    if refusal.is_about_the_message:
                        break
                finally:
                    self._resume_at = time.monotonic() + wait_seconds
        return mention

    async def _send(self, mention: SlackMention, message: JsonObject) -> SlackMention:
        if mention.reply_ts:
            await self.slack.update(Posted(mention.channel, mention.reply_ts), message)
            return mention
        replied = mention.updated({"reply_ts": await self.slack.post_in_thread(mention.thread, message)})
        await self._store(replied)  # After a restart, the same reply is completed.
        return replied

    async def _store(self, mention: SlackMention, *, is_done: bool = False) -> None:
        async def store() -> None:
            async with self.operations.database.write() as unit:
                await update_waiting_question(unit, mention, is_done=is_done)

        await retry_during_outage(store)

    def _recognise(self, mention: SlackMention) -> SlackUser:
        return SlackUser.recognise(self.operations.notifications.routing, self.approvers, mention.user)


async def _link_named(unit: Unit, mention: SlackMention) -> IncidentId | None:
    """If the message contains an incident's ID or URL, link the thread to that incident."""
    if named := _INCIDENT.search(mention.text):
        with contextlib.suppress(UnknownIncident):
            incident = await unit.incidents.get(IncidentId(named[1]))
            await link_thread(unit, mention.thread, incident.id)
            return incident.id
    return None


def _notice(text: str) -> Exchange:
    return Exchange(id="", question="", stored=LocalAnswer(text=text))
