"""Gives responders their roles, and sets the link to the call. Each function raises UnknownIncident or NotPossible."""

from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import (
    load_real_record,
    record_manual_change,
    require_open_real_incident,
)
from incident_commander.core.story import StoryTeam, build_message_story
from incident_commander.core.story.sentences import describe_team, format_call_line, list_update_lines
from incident_commander.core.story.team import LEAD, build_team
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications

from .drafts import draft_update
from .notices import Reach, notify_people
from .requests import CallAsked, RoleAsked


async def assign_role(
    database: Database, notifications: Notifications, incident_id: IncidentId, by: str, asked: RoleAsked
) -> Reach:
    """Give a person a role, and send them the story so far. This neither pages them nor acknowledges the incident."""
    role = LEAD if asked.role.casefold() == LEAD.casefold() else asked.role
    async with database.write() as unit:
        await require_open_real_incident(unit, incident_id)
        before = build_team(await load_real_record(unit, incident_id))
        person = _find_name_in_team(before, notifications.routing, asked.person)
        roles = {member.name: member.role for member in before.responders}
        if (person == before.lead and not before.next_lead) if role == LEAD else roles.get(person, "") == role:
            return Reach()
        await record_manual_change(unit, incident_id, "role.set", by, {"person": person, "role": role})
        if not role:
            return Reach()
        record = await load_real_record(unit, incident_id)
        story = build_message_story(record, may_quote=False)
        lines = (draft_update(record), *list_update_lines(story), describe_team(story), format_call_line(story))
        news = f"{by} made you the lead" if role == LEAD else f"{by} gave you the role {role}"
        body = "\n".join(filter(None, lines))
        return await notify_people(unit, notifications, record.incident, by, [person], news, body)


async def set_call_link(database: Database, incident_id: IncidentId, by: str, asked: CallAsked) -> None:
    """Set or remove the link to the incident's call."""
    async with database.write() as unit:
        if asked.link != build_team(await load_real_record(unit, incident_id)).call:
            await record_manual_change(unit, incident_id, "call.set", by, {"link": asked.link})


def _find_name_in_team(team: StoryTeam, routing: Routing, name: str) -> str:
    """Return the name under which a person is already in the team. Their account and the routes can differ."""
    person = routing.directory.anybody(name)
    for known in filter(None, (team.lead, *(member.name for member in team.responders))):
        if known.casefold() == name.casefold() or (person is not None and routing.directory.anybody(known) == person):
            return known
    return name
