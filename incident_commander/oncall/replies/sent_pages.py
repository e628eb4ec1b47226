"""Stores the pages that were sent through Twilio, so that any worker can match an answer or a report to its page."""

import asyncio
import logging
import secrets
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Literal

from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.alert import SEVERITIES, Severity
from incident_commander.core.base import IncidentId, UtcDatetime, Value
from incident_commander.core.oncall.notification import EscalationStep, Notification
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily

from ..channels import Channel, Message
from ..channels.message import ListEntry, ReplyPrompt
from ..links import VALID_FOR
from .urls import KEYS_PATH, REPORTS_PATH, find_public_api_url

Answer = Literal["acknowledge", "escalate"]
"""All that a reply or a key press can do."""

CODE_DIGITS = 6
PREFIX = "replies/"
"""The prefix of the names of the values that expire."""
PRUNE_SECONDS = 3600.0
_VALUES_AT_ONCE = 200
_TIME_KEY_PREFIX = "0" * 18
"""Begins the key of a message that is not stored. The key's other 14 digits are the time at which it was sent."""
_EPOCH, _MICROSECOND = datetime(1970, 1, 1, tzinfo=UTC), timedelta(microseconds=1)

log = logging.getLogger(__name__)


class PagedIncident(Value):
    """An incident as it was when a page about it was written.

    Attributes:
        seen: The sequence number of the last event that the page knew of.
        steps: The escalation steps that the page carries out.
        is_named: Whether the page says what is broken. A combined page may not have room for every incident.
    """

    id: IncidentId
    seen: int
    at: UtcDatetime
    severity: Severity
    steps: tuple[EscalationStep, ...]
    is_named: bool = True


class Expiring(Value):
    """A stored value that is deleted after `expires_at`."""

    expires_at: UtcDatetime


class SentPage(Expiring):
    """A text message or a call. A test page has no incidents.

    Attributes:
        person: Empty for a shared channel, whose pages cannot be answered.
        key: Identifies the page in callback URLs. For a text message it is a keyed hash of the code.
        account: The SID of the Twilio account that sent the page.
        answers: The answers that were received. Each is accepted only once.
        missed: The numbers that the page did not reach.
    """

    key: str
    person: str
    channel: str
    account: str
    numbers: tuple[str, ...]
    is_call: bool
    incidents: tuple[PagedIncident, ...]
    answers: tuple[Answer, ...] = ()
    missed: tuple[str, ...] = ()

    @property
    def sent_at(self) -> datetime:
        return self.expires_at - VALID_FOR


class _AnyExpiring(Expiring, extra="ignore"):
    """The expiry of a value of any type."""


_PAGES = KeyFamily(PREFIX + "pages/{}", SentPage)
_EXPIRING = KeyFamily(PREFIX + "{}", _AnyExpiring)


class SentPages:
    """The pages that can be answered.

    Attributes:
        base: The configured URL of the API, or an empty string if Twilio cannot call it, which turns replies off.
    """

    def __init__(self, database: Database, api: str) -> None:
        self._database = database
        self.base = find_public_api_url(api)

    async def make_answerable(self, channel: Channel, message: Message, batch: Sequence[Notification]) -> Message:
        """Store the pages in a batch, and return their message with a prompt and a request for a delivery report."""
        pages = _pages_in(batch, channel.name) if channel.twilio else []
        if not pages:
            return self.request_report(channel, message)
        entries: dict[str, ListEntry] = {incident.id: ListEntry(subject) for incident, subject in pages}
        if message.listing:  # It adds the notes, and entries such as a request for approval or a new alert.
            entries |= message.listing.entries
        return await self._with_prompt(channel, message, [incident for incident, _ in pages], list(entries.values()))

    async def make_test_answerable(self, channel: Channel, message: Message) -> Message:
        """Return a test page with a prompt, so that its recipient can try answering."""
        return await self._with_prompt(channel, message, (), (ListEntry(message.subject),))

    def request_report(self, channel: Channel, message: Message) -> Message:
        """Return a message with a request for a delivery report, which affects only the health of its channel."""
        if not (self.base and channel.twilio and channel.twilio.account):
            return message
        key = f"{_TIME_KEY_PREFIX}{(self._database.now() - _EPOCH) // _MICROSECOND:014x}"
        return replace(message, report_url=f"{self.base}{REPORTS_PATH}/{key}")

    def key_of(self, code: str) -> str:
        """Return the key of the text message with this code. The code itself is not stored."""
        return self._database.seal(b"reply code\0" + code.encode())[:32]

    async def get(self, unit: Unit, key: str) -> SentPage | None:
        """Return a page, or None if there is none with this key or it has expired."""
        page = await unit.values.get(_PAGES.of(key))
        return page if page and page.expires_at > self._database.now() else None

    async def put(self, unit: Unit, page: SentPage) -> None:
        """Store a new or changed page."""
        await unit.values.put(_PAGES.of(page.key), page)

    async def keep_pruning(self) -> None:
        """Delete expired values regularly, until cancelled."""
        while True:
            try:
                await self.prune()
            except SQLAlchemyError:
                log.exception("expired reply codes could not be deleted, trying again later")
            await asyncio.sleep(PRUNE_SECONDS)

    async def prune(self) -> None:
        """Delete the pages and the counts of wrong replies that have expired."""
        after = ""
        while True:
            async with self._database.read() as unit:
                documents = await unit.values.documents(PREFIX, after, _VALUES_AT_ONCE)
            if not documents:
                return
            after, now = next(reversed(documents)), self._database.now()
            if expired := [name for name, document in documents.items() if _EXPIRING.parse(document).expires_at <= now]:
                await self._delete(expired, now)

    async def _delete(self, names: Sequence[str], now: datetime) -> None:
        async with self._database.write() as unit:
            for key in map(_EXPIRING.with_name, names):
                stored = await unit.values.get(key)  # it may have been renewed
                if stored is not None and stored.expires_at <= now:
                    await unit.values.delete(key)

    async def _with_prompt(
        self, channel: Channel, message: Message, incidents: Sequence[PagedIncident], entries: Sequence[ListEntry]
    ) -> Message:
        line = channel.twilio
        if not (self.base and line and line.account and line.numbers):
            return message
        named = line.format_entries(entries)
        marked = tuple(each.updated({"is_named": at < len(named)}) for at, each in enumerate(incidents))
        try:
            async with self._database.write(urgent=True) as unit:
                needs_code = channel.person and not line.is_call
                code, key = await self._unused_code(unit) if needs_code else ("", secrets.token_hex(16))
                page = SentPage(
                    expires_at=self._database.now() + VALID_FOR,
                    key=key,
                    person=channel.person,
                    channel=channel.name,
                    account=line.account.sid,
                    numbers=line.numbers,
                    is_call=line.is_call,
                    incidents=marked,
                )
                await self.put(unit, page)
        except SQLAlchemyError:
            log.exception("channel=<%s> | a page is sent without a code, which could not be stored", channel.name)
            return message
        paged = len(incidents) or len(entries)  # A test page has no incident.
        prompt = ReplyPrompt(code, named, paged, len(entries) - len(named), f"{self.base}{KEYS_PATH}/{key}")
        return replace(
            message, prompt=prompt if channel.person else None, report_url=f"{self.base}{REPORTS_PATH}/{key}"
        )

    async def _unused_code(self, unit: Unit) -> tuple[str, str]:
        """Return a random code that no stored page has, and its key."""
        while True:
            code = f"{secrets.randbelow(10**CODE_DIGITS):0{CODE_DIGITS}}"
            if not await unit.values.has(_PAGES.of(self.key_of(code))):
                return code, self.key_of(code)


def read_time_key(key: str) -> datetime | None:
    """Return when the message with this key of `request_report` was sent, or None if the key is a page's."""
    return _EPOCH + int(key, 16) * _MICROSECOND if key.startswith(_TIME_KEY_PREFIX) else None


def _pages_in(batch: Sequence[Notification], channel: str) -> list[tuple[PagedIncident, str]]:
    """Return the open incidents for which a batch pages a channel, most severe first, each with its subject."""
    pages: dict[IncidentId, tuple[PagedIncident, str]] = {}
    for each in batch:
        steps = tuple(step for delivery in each.deliveries if delivery.channel == channel for step in delivery.pages)
        earlier = pages.pop(each.incident_id, None)
        if each.ending:
            continue
        if steps and each.seen:
            steps += earlier[0].steps if earlier else ()
            paged = PagedIncident(
                id=each.incident_id, seen=each.seen, at=each.created_at, severity=each.severity, steps=steps
            )
            pages[paged.id] = paged, each.subject
        elif earlier:
            pages[each.incident_id] = earlier[0], each.subject
    return sorted(pages.values(), key=lambda page: SEVERITIES.index(page[0].severity))
