"""Posts updates, handovers, roles, the call and follow-ups in an incident's Slack thread."""

import logging
from datetime import datetime
from functools import partial

from incident_commander.core.event import Event, EventKind
from incident_commander.core.store import Database
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.oncall.channels import Slack, SlackRefused
from incident_commander.oncall.channels.slack import Posted
from incident_commander.oncall.incident_text import build_page_story, load_recent_record

from ..coordination.news import LedgerPosition, read_news
from .message import build_coordination_message
from .threads import find_first_thread, link_thread

_KINDS: tuple[EventKind, ...] = (
    "incident.noted", "note.withdrawn", "incident.handed_over", "role.set", "call.set", "action_item.set",
)  # fmt: skip

log = logging.getLogger(__name__)


_POSITION = ValueKey("slack/coordination", LedgerPosition)
"""The last event that was posted. It is stored after Slack has accepted it, so a crash can only repeat a message."""


async def post_coordination(database: Database, slack: Slack, page: str, now: datetime) -> None:
    """Post what people have done since the last call, oldest first. Raises SlackRefused."""
    async with database.read() as unit:
        events, position = await read_news(unit, _POSITION, _KINDS, now)
    for event in events:
        if event.kind != "incident.noted" or "update" in event.payload:
            thread = await _post(database, slack, page, event)
            await retry_during_outage(partial(_record, database, event.sequence, event, thread))
    if position is not None:
        await _record(database, position.sequence)


async def _post(database: Database, slack: Slack, page: str, event: Event) -> Posted | None:
    """Post an event, and return the thread that its message begins, if the incident had none."""
    async with database.read() as unit:
        record = await load_recent_record(unit, await unit.incidents.get(event.incident_id))
        thread = await find_first_thread(unit, event.incident_id)
    message = build_coordination_message(record.incident, build_page_story(record), event, page)
    if thread:
        message |= {"thread_ts": thread, "reply_broadcast": "update" in event.payload}
    try:
        posted = await slack.post(message)
    except SlackRefused as refusal:
        if not refusal.is_about_the_message:
            raise
        log.warning(
            "incident=<%s>, reason=<%s> | Slack rejected a message, so it is skipped", event.incident_id, refusal
        )
        return None
    return None if thread else posted


async def _record(database: Database, sequence: int, event: Event | None = None, thread: Posted | None = None) -> None:
    async with database.write() as unit:
        await unit.values.put(_POSITION, LedgerPosition(sequence=sequence))
        if event and thread:
            await link_thread(unit, thread, event.incident_id)
