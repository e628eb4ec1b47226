"""Posts updates, handovers, roles, the call and follow-ups in an incident's Slack thread."""

import logging
from datetime import datetime, timedelta
from functools import partial

from incident_commander.core.base import Value
from incident_commander.core.event import Event, EventKind
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.oncall.channels import Slack, SlackRefused
from incident_commander.oncall.channels.slack import Posted
from incident_commander.oncall.incident_text import build_page_story, load_recent_record

from .message import build_coordination_message
from .threads import find_first_thread, link_thread

MAX_AGE = timedelta(hours=24)
"""Older events are not posted, for example when Slack is connected again after a long time."""
_KINDS: tuple[EventKind, ...] = (
    "incident.noted", "note.withdrawn", "incident.handed_over", "role.set", "call.set", "action_item.set",
)  # fmt: skip

log = logging.getLogger(__name__)


class _Position(Value):
    sequence: int


_POSITION = ValueKey("slack/coordination", _Position)
"""The last event that was posted. It is stored after Slack has accepted it, so a crash can only repeat a message."""


async def post_coordination(database: Database, slack: Slack, page: str, now: datetime) -> None:
    """Post what people have done since the last call, oldest first. Raises SlackRefused."""
    async with database.read() as unit:
        position = await unit.values.get(_POSITION)
        newest = await unit.ledger.last_of_kinds(_KINDS)
        events = await _read_after(unit, position.sequence, now) if position and position.sequence < newest else []
    for event in events:
        thread = await _post(database, slack, page, event)
        await retry_during_outage(partial(_record, database, event.sequence, event, thread))
    if position is None or position.sequence < newest:  # What happened before the first start is not news.
        await _record(database, max([newest, *(event.sequence for event in events)]))


async def _read_after(unit: Unit, sequence: int, now: datetime) -> list[Event]:
    events = []
    async for event in unit.ledger.iterate_newest_first(_KINDS):
        if event.sequence <= sequence or event.recorded_at < now - MAX_AGE:
            break
        if event.kind != "incident.noted" or "update" in event.payload:
            events.append(event)
    return events[::-1]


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
        await unit.values.put(_POSITION, _Position(sequence=sequence))
        if event and thread:
            await link_thread(unit, thread, event.incident_id)
