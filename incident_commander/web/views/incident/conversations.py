"""Answers people's questions about an incident, and remembers each conversation."""

import asyncio
import contextlib
import hashlib
import json
import re
import secrets
from collections.abc import AsyncGenerator
from dataclasses import dataclass
from datetime import UTC
from typing import TYPE_CHECKING, Self

from incident_commander.core.access import Operator
from incident_commander.core.base import Value
from incident_commander.core.incident import Incident
from incident_commander.core.llm.questions import (
    MAX_QUESTION_LENGTH,
    CitableFact,
    Exchange,
    Inquiry,
    LocalAnswer,
    ModelReply,
    Statement,
)
from incident_commander.core.privacy.concealment import conceal_quotations
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import get_reader_zone, use_reader_zone
from incident_commander.core.utilities.shortening import flatten_text

from ..local_times import localise_model_text_times, localise_text_times
from ..pages.address import BACKTEST, RECORDING, build_incident_href
from ..pages.incident.data import IncidentData
from ..pages.incident.questions import list_incident_facts, rank_facts, search_incident_facts
from .timeline import list_verbatim_texts

if TYPE_CHECKING:
    from incident_commander.incidents.model.answers import ModelAnswers

_SIMULATED_CLOCK = re.compile(r"(?<=:\d\d) simulated time")
MAX_STORED_QUESTIONS = 20
"""The maximum number of questions that are stored for one conversation."""
_UNFINISHED = "The model has not finished its answer. Ask again if it does not appear."
_ONE_AT_A_TIME = "The model is still answering the previous question. Ask again when it has finished."


class _Conversation(Value):
    exchanges: tuple[Exchange, ...] = ()


_CONVERSATIONS = KeyFamily("ask/{}/{}", _Conversation, is_masked=True)
_Key = ValueKey[_Conversation] | None
"""The key of a conversation, or None if it is not stored."""


@dataclass(frozen=True, slots=True)
class Asker:
    """The person who asks a question.

    Attributes:
        key: Identifies this person's conversation about an incident. It is empty if the conversation is not stored.
        may_spend: Whether this person's questions may be sent to a language model, which costs money.
        within: The lower-case names of the services that this person may read, or None for all services.
        responds_to: The lower-case names of the services whose incidents this person may ask a model about, or None for
            all services.
        is_signed_in: Whether the answers are shown only to this signed-in person. In Slack, they are not.
    """

    key: str
    may_spend: bool = False
    within: tuple[str, ...] | None = None
    responds_to: tuple[str, ...] | None = None
    is_signed_in: bool = False

    @classmethod
    def of(cls, who: Operator) -> Self:
        """Create the asker for a user of the pages.

        If the user's read access to services changes, a new conversation starts without the earlier answers.
        """
        within = who.log_access or who.rights.within("read")  # a model's tools read the logs of these services
        key = hashlib.sha256(json.dumps((who.name, who.has_account, within)).encode()).hexdigest()[:32]
        may_spend = bool(who.name) and who.rights.has_somewhere("respond")
        return cls(key if who.name else "", may_spend, within, who.rights.within("respond"), who.is_signed_in)

    def may_spend_on(self, incident: Incident) -> bool:
        """Return whether this person's questions about an incident may be sent to a language model."""
        services = (name.lower() for name in incident.established_services)
        return self.may_spend and (self.responds_to is None or any(name in self.responds_to for name in services))

    def conversation(self, incident: str) -> _Key:
        """Return the key under which this person's conversation about an incident is stored.

        The conversation is archived together with the incident. Return None if it is not stored.
        """
        return _CONVERSATIONS.of(incident, self.key) if self.key and _is_stored(incident) else None


class Conversations:
    """Answers questions from stored data, and also with a language model if `model` is set.

    `model` is replaced when an admin connects or disconnects a model.
    """

    def __init__(self, database: Database, model: ModelAnswers | None) -> None:
        self._database, self.model = database, model
        self._answering: set[str] = set()

    async def history(self, incident: str, asker: Asker) -> tuple[Exchange, ...]:
        """Return the questions so far with their answers, oldest first."""
        async with self._database.read() as unit:
            return tuple(map(_conceal_facts, await _read(unit, asker.conversation(incident))))

    async def clear(self, incident: str, asker: Asker) -> None:
        if key := asker.conversation(incident):
            async with self._database.write() as unit:
                await unit.values.delete(key)

    async def ask(self, data: IncidentData, asker: Asker, question: str) -> AsyncGenerator[Exchange]:
        """Yield an immediate answer from stored data, followed by the model's partial answers as they stream in.

        The last item is the final answer.
        """
        if refusal := _refusal(question):
            yield Exchange(
                id=secrets.token_hex(8), question=flatten_text(question[:80]), stored=LocalAnswer(text=refusal)
            )
            return
        question = flatten_text(question)
        with use_reader_zone(UTC):  # the answer is stored, and is sent to the model
            asked = Exchange(id=secrets.token_hex(8), question=question, stored=search_incident_facts(question, data))
        key, model = asker.conversation(data.name), self.model
        is_for_model = (
            model is not None and asker.may_spend_on(data.record.incident) and model.covers(data.record.incident)
        )
        if model is None or not is_for_model or asker.key in self._answering:
            asked = asked.updated({"note": _ONE_AT_A_TIME if is_for_model else ""})
            await self._add(key, asked)
            yield asked
            return
        self._answering.add(asker.key)
        try:
            earlier = await self._add(key, asked.updated({"note": _UNFINISHED}))
            yield asked.updated({"is_running": True})
            within = asker.within if _is_stored(data.name) else ()
            with use_reader_zone(UTC):
                inquiry = Inquiry(question, _facts(asked, data), earlier, data.services, within, asker.is_signed_in)
            async with contextlib.aclosing(self._replies(model, data.record, inquiry, asked, key)) as replies:
                async for exchange in replies:
                    yield exchange
        finally:
            self._answering.discard(asker.key)

    async def _replies(
        self, model: ModelAnswers, record: IncidentRecord, inquiry: Inquiry, asked: Exchange, key: _Key
    ) -> AsyncGenerator[Exchange]:
        """Stream the model's replies. A slow consumer skips intermediate states and never blocks the model."""
        replies: asyncio.Queue[ModelReply | None] = asyncio.Queue()
        answering = asyncio.create_task(model.answer(record, inquiry, replies.put_nowait))
        answering.add_done_callback(lambda _: replies.put_nowait(None))
        try:
            while (reply := await replies.get()) is not None:
                if replies.empty():
                    yield asked.with_reply(reply, is_running=True)
        finally:
            answering.cancel()
        answered = asked.with_reply(answering.result())
        await self._replace(key, answered)
        yield answered

    async def _add(self, key: _Key, exchange: Exchange) -> tuple[Exchange, ...]:
        """Store a new question, and return the earlier exchanges."""
        if key is None:
            return ()
        async with self._database.write() as unit:
            earlier = await _read(unit, key)
            await _write(unit, key, (*earlier, exchange))
        return earlier

    async def _replace(self, key: _Key, exchange: Exchange) -> None:
        """Store the answer to a question, unless the conversation was cleared in the meantime."""
        async with self._database.write() as unit:
            if key and (stored := await _read(unit, key)):
                await _write(unit, key, tuple(exchange if each.id == exchange.id else each for each in stored))


def localise_exchange(exchange: Exchange, data: IncidentData) -> Exchange:
    """Convert the times in an answer for display. The question, commands and a model's tool results do not change."""
    if get_reader_zone() is UTC:
        return exchange
    written = [each for event in data.record.events for each in list_verbatim_texts(event)]
    written += [change.summary for change in data.snapshot.changes]

    def converted(sentence: str) -> str:
        return localise_text_times(_SIMULATED_CLOCK.sub(" UTC", sentence), data.record.began_at, written)

    def cited(facts: tuple[CitableFact, ...]) -> tuple[CitableFact, ...]:
        return tuple(each.updated({"text": converted(each.text)}) if each.href else each for each in facts)

    stored = exchange.stored.updated({"text": converted(exchange.stored.text), "facts": cited(exchange.stored.facts)})
    statements = (
        Statement(text=localise_model_text_times(each.text, data.record.began_at), facts=cited(each.facts))
        for each in exchange.statements
    )
    return exchange.updated({"stored": stored, "statements": tuple(statements)})


def _conceal_facts(exchange: Exchange) -> Exchange:
    """Hide the log lines of other services in an answer that was stored before they were hidden."""
    return conceal_quotations(exchange).updated({"question": exchange.question})


def _refusal(question: str) -> str:
    if len(question) > MAX_QUESTION_LENGTH:
        return f"This question has {len(question):,} characters. Shorten it to {MAX_QUESTION_LENGTH} or fewer."
    return "" if flatten_text(question) else 'Type a question, such as "What should I do?"'


def _facts(asked: Exchange, data: IncidentData) -> list[CitableFact]:
    """Return the facts to send to the model, most relevant first."""
    known, window, now = list_incident_facts(data), data.snapshot.window, build_incident_href(data.name, "now")
    first = [
        CitableFact(
            text=f"Incident: {data.record.incident.title} ({text.format_incident_status(data.record.incident)})",
            href=now,
        )
    ]
    if window is not None:
        read = (
            f"These facts cover only {text.format_utc_date_time(window.start)} to "
            f"{text.format_utc_date_time(window.end)} UTC."
        )
        first.append(CitableFact(text=read, href=build_incident_href(data.name, "evidence")))
    summary = (each for each in known if each.href == now)
    return list(dict.fromkeys((*first, *asked.stored.facts, *summary, *rank_facts(asked.question, known), *known)))


def _is_stored(incident: str) -> bool:
    return incident.isprintable() and not incident.startswith((RECORDING, BACKTEST))


async def _read(unit: Unit, key: _Key) -> tuple[Exchange, ...]:
    stored = await unit.values.get(key) if key else None
    return stored.exchanges if stored else ()


async def _write(unit: Unit, key: ValueKey[_Conversation], exchanges: tuple[Exchange, ...]) -> None:
    await unit.values.put(key, _Conversation(exchanges=exchanges[-MAX_STORED_QUESTIONS:]))
