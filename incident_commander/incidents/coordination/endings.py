"""Tells the team and the stakeholders when their incident ends or is reopened, because paging may not know of them."""

from incident_commander.core.base import IncidentId
from incident_commander.core.event import Event
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import IncidentRecord, reopens_incident
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.story.team import build_team
from incident_commander.core.story.updates import list_updates
from incident_commander.core.texts.wording import join_sentences
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications

from ..event_text import describe_ledger_event
from .news import LedgerPosition, read_news
from .notices import list_told_channels, notify_people, notify_team

_POSITION = ValueKey("coordination/endings", LedgerPosition)


async def announce_endings(database: Database, notifications: Notifications) -> None:
    """Queue a message about each incident with an update or a team that has just ended or been reopened."""
    async with database.read() as unit:
        changes, position = await read_news(unit, _POSITION, ("incident.status_changed",), database.now())
        newest = {
            change.incident_id: change
            for change in changes
            if change.payload["to"] in ("resolved", "closed") or reopens_incident(change)
        }
        shared = [
            change
            for key, change in newest.items()
            if await unit.ledger.newest_of(key, ("incident.noted", "role.set"), 1)
        ]
    if position is not None:
        async with database.write() as unit:
            await unit.values.put(_POSITION, position)
            for change in shared:
                await _announce(unit, notifications, change)


async def _announce(unit: Unit, notifications: Notifications, change: Event) -> None:
    incident = await unit.incidents.get(change.incident_id)
    record = IncidentRecord(incident, await unit.ledger.of_incident(incident.id))
    routing, team, updates = notifications.routing, build_team(record), list_updates(record.events)
    if not (updates or team.responders):
        return
    # Only a person's reason is sent, because those of the agents can quote logs or a model.
    why, described = read_coded_reason(change.kind, change.payload, change.actor), describe_ledger_event(change)
    by = change.actor if why.code in ("closed_by_person", "reopened_by_person") else ""
    others = [name for update in updates for name in (update.by, update.channel) if name]
    if reopens_incident(change):
        body = described.detail if by else "The problem is back."
        await notify_team(unit, notifications, record, by, others, described.title, body)
        return
    body = join_sentences(f"{described.title}.", why.comment if by else "")
    if why.successor:
        body = f"“{incident.title}” was merged into this incident, which has any further updates."
    told = {channel.name for channel in await list_told_channels(unit, routing, incident)}
    names = (team.lead, *(member.name for member in team.responders), *others)
    untold = [name for name in names if name and told.isdisjoint(_list_channels_of(routing, name))]
    current = await unit.incidents.get(IncidentId(why.successor or incident.id))
    await notify_people(unit, notifications, current, by, untold, "Merged" if why.successor else described.title, body)


def _list_channels_of(routing: Routing, name: str) -> tuple[str, ...]:
    return routing.by_name[name].channels if name in routing.by_name else routing.channels_of(name)
