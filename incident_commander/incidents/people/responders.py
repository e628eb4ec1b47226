"""Adds a responder to an incident. They are paged, but the incident is not handed over to them."""

import secrets
from datetime import datetime
from difflib import get_close_matches

from pydantic import BaseModel, ConfigDict, Field

from incident_commander.core.access.form_fields import Line, Name
from incident_commander.core.base import IncidentId
from incident_commander.core.oncall.responders import ResponderRequest
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import NotPossible, require_open_real_incident
from incident_commander.core.store.responders import load_responder_requests, record_request
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.routes.routing import Recipient, Routing

from .assignees import UnknownPerson

MAX_REQUESTS = 50
"""The maximum number of requests for one incident."""
_MAX_NAMES = 5


class ResponderAsked(BaseModel):
    """A request to add a responder to an incident."""

    model_config = ConfigDict(extra="forbid")

    name: Name = Field(description="The person, schedule, team or shared channel to page.")
    message: Line = Field(default="", description="What you need from them. It is included in the page.")


class ResponderAdded(BaseModel):
    """The request that pages the responder. `is_new` is false if they were already being paged."""

    incident_id: str
    request: ResponderRequest
    is_new: bool

    @property
    def notice(self) -> str:
        """The result, as a sentence for the person who asked."""
        subject = self.request.subject
        return f"Paging {subject}." if self.is_new else f"A request has already been sent to {subject}."


async def add_responder(
    database: Database, routing: Routing, incident_id: IncidentId, by: str, asked: ResponderAsked
) -> ResponderAdded:
    """Record a request for a responder, whom the leader then pages. Repeating a waiting request has no effect.

    Raises:
        UnknownIncident: There is no incident with this ID.
        NotPossible: The incident has ended, belongs to a demo run, or has too many requests.
        UnknownPerson: The name is unknown, or none of its people can be paged now.
    """
    async with database.write(urgent=True) as unit:
        await require_open_real_incident(unit, incident_id)
        name = _known_name(routing, asked.name)
        recipients = _recipients(routing, name, database.now())
        request = ResponderRequest(
            id=secrets.token_hex(6),
            name=name,
            people=tuple(each.name for each in recipients if each.is_person),
            shared_channels=tuple(each.name for each in recipients if not each.is_person),
            by=by,
            message=asked.message,
        )
        earlier = (await load_responder_requests(unit, incident_id)).values()
        if same := next((each for each in earlier if _is_repeated(each, request)), None):
            return ResponderAdded(incident_id=incident_id, request=same, is_new=False)
        if len(earlier) >= MAX_REQUESTS:
            raise NotPossible(f"this incident already has {MAX_REQUESTS} requests for responders, which is the limit")
        await record_request(unit, incident_id, request, by)
    return ResponderAdded(incident_id=incident_id, request=request, is_new=True)


def list_responder_names(routing: Routing) -> tuple[str, ...]:
    """Return the names that can be added as responders. A schedule may have nobody on call at the moment."""
    groups = (*routing.file.schedules, *routing.file.teams) if routing.file else ()
    return (*groups, *routing.by_name, *routing.directory.unlisted)


def _is_repeated(earlier: ResponderRequest, new: ResponderRequest) -> bool:
    """Return whether a request adds nothing. A shared channel never answers, so it can be sent another message."""
    is_same = earlier.state == "waiting" and earlier.recipients == new.recipients
    return is_same and (bool(new.people) or earlier.message == new.message)


def _known_name(routing: Routing, written: str) -> str:
    """Return a name as the routes spell it. A person is also found by their account or another of their names."""
    names = list_responder_names(routing)
    if written in names:
        return written
    known = {name.casefold(): name for name in names}
    if written.casefold() in known:
        return known[written.casefold()]
    if person := routing.directory.anybody(written):
        return person.name
    if not names:
        raise UnknownPerson("nobody can be paged, because no people or schedules are set up on the On call page")
    nearest = get_close_matches(written.casefold(), known, 1)
    hint = f"; the nearest name is {known[nearest[0]]!r}" if nearest else ""
    raise UnknownPerson(f"the routes have no person, schedule or team named {written!r}{hint}")


def _recipients(routing: Routing, name: str, now: datetime) -> tuple[Recipient, ...]:
    unlisted = routing.directory.unlisted.get(name)
    chosen = [routing.by_name[person] for person in routing.resolve_chosen_name(name, now)]
    if not chosen and unlisted:
        chosen = [unlisted]
    if found := tuple(recipient for recipient in chosen if recipient.is_reachable):
        return found
    if name in routing.by_name or unlisted:
        raise UnknownPerson(f"{name} cannot be paged, because they have no channel")
    if people := routing.names_of(name, now):
        raise UnknownPerson(
            f"{name} cannot be paged, because there is no channel for {format_shortened_list(people, _MAX_NAMES)}"
        )
    raise UnknownPerson(f"{name} cannot be paged, because nobody is on call for it now")
