"""Parses and stores the events in which people mention the Slack app, and links Slack threads to incidents.

https://docs.slack.dev/apis/events-api
"""

import re

from pydantic import BaseModel, Field

from incident_commander.core.base import IncidentId, JsonObject, UtcDatetime, Value, get_utc_now
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily, PresenceMarker, ValueKey
from incident_commander.oncall.channels.slack import Posted

MAX_WAITING_QUESTIONS = 20
_MAX_SEEN_EVENTS = 200
"""The number of Slack events that are remembered in order to detect duplicates.

Slack retries an event for about five minutes, and far fewer questions than this are answered in that time.
"""
_MAX_STORED_TEXT_LENGTH = 4_000
_ID, _TS = "^[A-Z0-9]{1,30}$", r"^\d{1,12}\.\d{1,9}$"
_USER = re.compile(r"<@[^<>]*>")
_LINK = re.compile(r"<([^<>|]*)(?:\|([^<>]*))?>")


class TooManyQuestions(Exception):
    """The limit of MAX_WAITING_QUESTIONS unanswered questions has been reached."""


class SlackMention(Value):
    """A person's message that mentions the app.

    Attributes:
        text: The text of the message, without Slack's markup for mentions and links.
        incident: The incident that the message is about, or empty if it is not about a known incident.
        reply_ts: Identifies the reply, once it is posted.
    """

    channel: str
    ts: str
    thread_ts: str
    user: str
    text: str
    received_at: UtcDatetime
    incident: str = ""
    reply_ts: str = ""

    @property
    def thread(self) -> Posted:
        """The thread to reply in."""
        return Posted(self.channel, self.thread_ts)

    @property
    def key(self) -> str:
        """A key that is the same for every event about this message, including Slack's retries and the person's
        edits.
        """
        return f"{self.channel}/{self.ts}"


class SlackEvent(BaseModel):
    """The body of a request from the Events API."""

    type: str
    challenge: str = Field(default="", max_length=1000)
    event: JsonObject = {}

    def mention(self) -> SlackMention | None:
        """Return the mention in this event, or None for other events and for messages from bots.

        Raises ValidationError.
        """
        event = self.event
        is_from_bot = event.get("bot_id") or event.get("subtype") == "bot_message" or not event.get("user")
        if self.type != "event_callback" or event.get("type") != "app_mention" or is_from_bot:
            return None
        sent = _AppMention.model_validate(event)
        text = _LINK.sub(lambda link: link[2] or link[1], _USER.sub("", sent.text[:_MAX_STORED_TEXT_LENGTH]))
        return SlackMention(
            channel=sent.channel,
            ts=sent.ts,
            thread_ts=sent.thread_ts or sent.ts,
            user=sent.user,
            text=text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&").strip(" \n,:"),
            received_at=get_utc_now(),
        )


class _AppMention(BaseModel):
    channel: str = Field(pattern=_ID)
    user: str = Field(pattern=_ID)
    ts: str = Field(pattern=_TS)
    thread_ts: str | None = Field(default=None, pattern=_TS)
    text: str = ""


class _Inbox(Value):
    waiting: tuple[SlackMention, ...] = ()
    seen: tuple[str, ...] = ()


_INBOX = ValueKey("slack/questions", _Inbox)
_THREADS = KeyFamily("slack/thread/{}/{}/{}", PresenceMarker)


async def link_thread(unit: Unit, thread: Posted, incident: IncidentId) -> None:
    """Record which incident a thread is about.

    The record's name contains the incident id, so the record is archived with the incident.
    """
    await unit.values.put(_THREADS.of(thread.channel, thread.ts, incident), PresenceMarker())


async def find_thread_incident(unit: Unit, thread: Posted) -> IncidentId | None:
    """Return the incident that a Slack thread is linked to, or None if there is none."""
    prefix = _THREADS.of(thread.channel, thread.ts, "").name
    names = await unit.values.names(prefix)
    return IncidentId(names[0].removeprefix(prefix)) if names else None


async def find_first_thread(unit: Unit, incident: IncidentId) -> str:
    """Return the timestamp of an incident's oldest thread, or an empty string if it has none."""
    names = await unit.values.list_names_of_incident(incident, _THREADS.prefix)
    return min((name.split("/")[3] for name in names), default="")


async def add_waiting(unit: Unit, mention: SlackMention) -> bool:
    """Store a question until it is answered. Return False if it was received before. Raises TooManyQuestions."""
    inbox = await _inbox(unit)
    if mention.key in inbox.seen:
        return False
    if len(inbox.waiting) >= MAX_WAITING_QUESTIONS:
        raise TooManyQuestions(f"{MAX_WAITING_QUESTIONS} questions from Slack are waiting for an answer")
    await unit.values.put(
        _INBOX, _Inbox(waiting=(*inbox.waiting, mention), seen=(*inbox.seen, mention.key)[-_MAX_SEEN_EVENTS:])
    )
    return True


async def list_unanswered_mentions(unit: Unit) -> tuple[SlackMention, ...]:
    """Return the questions without a final answer, oldest first."""
    return (await _inbox(unit)).waiting


async def update_waiting_question(unit: Unit, mention: SlackMention, *, is_done: bool = False) -> None:
    """Store the new state of a waiting question, or remove the question if `is_done` is true."""
    inbox = await _inbox(unit)
    kept = [mention if each.key == mention.key else each for each in inbox.waiting]
    await unit.values.put(
        _INBOX, inbox.updated({"waiting": tuple(each for each in kept if not (is_done and each is mention))})
    )


async def _inbox(unit: Unit) -> _Inbox:
    return await unit.values.get(_INBOX) or _Inbox()
