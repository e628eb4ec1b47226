"""Routes to assign an incident to a person, to hand it over and to unassign it."""

from dataclasses import replace
from typing import Annotated

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from incident_commander.core.access import Operator, validate_reason
from incident_commander.core.access.form_fields import require_non_empty
from incident_commander.core.base import IncidentId
from incident_commander.incidents.people.assignees import UnknownPerson
from incident_commander.incidents.people.assignment import assign_incident, record_handover, withdraw_assignment
from incident_commander.oncall.decisions.teams import Responder, Share, load_responder_share

from ..alerts.body import JsonBodyRouter
from ..operators import GUARDED, NO_INCIDENT, Acting, build_entitlement, build_incident_error_docs
from ..problems import Refused
from ..services import ApiServices
from .routes import IncidentKey

MAX_NAME_LENGTH = 64
_CHOOSE_ANOTHER = "choose a person in the routes who has a channel"


def _name(written: str) -> str:
    name = written.strip()
    if not name.isprintable():
        raise ValueError("the name has characters that cannot be printed")
    return name


def _reason(written: str) -> str:
    return validate_reason(written, required=False)


class ReleaseAsked(BaseModel):
    """A request to release (unassign) an incident, including the reason."""

    model_config = ConfigDict(extra="forbid", strict=True)

    reason: Annotated[str, AfterValidator(_reason)] = Field(
        default="", description="The reason, which is recorded in the ledger."
    )


class _ShareAsked(ReleaseAsked):
    all_teams: bool | None = Field(
        default=None,
        description="Set to `true` for the escalations of all teams, or to `false` for only those that "
        "paged you. By default, an acknowledgement with a token applies to all services that its role covers. "
        "`true` is refused if the role does not cover the other teams.",
    )


class HandOverAsked(_ShareAsked):
    """A request to hand an incident over to another person."""

    to: Annotated[str, AfterValidator(_name), AfterValidator(require_non_empty)] = Field(
        max_length=MAX_NAME_LENGTH, description="The person who is paged."
    )


class TakeAsked(_ShareAsked):
    """A request to assign an incident to a person."""

    by: Annotated[str, AfterValidator(_name)] = Field(
        default="",
        max_length=MAX_NAME_LENGTH,
        description="The person to assign the incident to. They are notified. If empty, it is assigned to you.",
    )


class Taken(BaseModel):
    """The person that an incident is assigned to. The name is empty if the incident is unassigned.

    `still_paging` lists the people, channels and schedules of other teams that are still being paged. `answered` is
    set if you were added as a responder, so that your acknowledgement only answered that request.
    """

    incident_id: str
    taken_by: str
    still_paging: list[str] = Field(default=[], exclude_if=lambda services: not services)
    answered: bool = Field(default=False, exclude_if=lambda answered: not answered)


async def find_known_person(
    services: ApiServices, field: str, name: str, incident_id: IncidentId, operator: Operator
) -> str:
    """Return the canonical spelling of the name in a field of a request. Raises Refused if nobody has it."""
    try:
        return await services.operations.assignees.find(name, incident_id, operator.name)
    except UnknownPerson as error:
        raise Refused(422, field, name, str(error), "correct the name, or invite this person first") from error


def build_assignment_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes `POST /api/incidents/{incident_id}/take`, `/hand-over` and `/release`."""
    router = JsonBodyRouter(tags=["incidents"])

    database, routing = services.database, services.routing

    async def share(
        incident_id: IncidentId, name: str, operator: Operator, all_teams: bool | None, *, is_person: bool
    ) -> Share:
        within = {True: None, False: (), None: operator.rights.within("respond")}[all_teams]
        channels = routing.channels_of(name) if all_teams is False or (is_person and not all_teams) else ()
        found = await load_responder_share(database, routing, incident_id, Responder(name, channels, within))
        entitlement = build_entitlement(services, operator)
        if all_teams:
            await entitlement.to_take(incident_id, found)
        elif name != operator.name:
            theirs = await load_responder_share(database, routing, incident_id, Responder.person(routing, name, within))
            await entitlement.to_take(incident_id, theirs)
        return found

    @router.post(
        "/api/incidents/{incident_id}/take",
        responses=build_incident_error_docs("The incident has ended."),
        summary="Assign an incident to yourself or somebody else; escalation stops",
    )
    async def take_incident(incident_id: IncidentKey, asked: TakeAsked, operator: Acting) -> Taken:
        key = IncidentId(incident_id)
        by = await find_known_person(services, "by", asked.by or operator.name, key, operator)
        own = await share(key, by, operator, asked.all_teams, is_person=operator.has_account)
        own = await _with_answers(services, key, own, operator, takes_over=bool(asked.all_teams) or by != operator.name)
        try:
            await assign_incident(database, routing, key, by, operator.name, asked.reason, share=own)
        except UnknownPerson as error:
            raise Refused(422, "by", by, str(error), _CHOOSE_ANOTHER) from error
        return await _taken(services, key, by, own)

    @router.post(
        "/api/incidents/{incident_id}/hand-over",
        responses=build_incident_error_docs("The incident has ended."),
        summary="Page somebody else; escalation continues until somebody acknowledges",
    )
    async def hand_over_incident(incident_id: IncidentKey, asked: HandOverAsked, operator: Acting) -> Taken:
        key = IncidentId(incident_id)
        to = await find_known_person(services, "to", asked.to, key, operator)
        own = await share(key, operator.name, operator, asked.all_teams, is_person=True)
        try:
            await record_handover(database, routing, key, to, operator.name, asked.reason, share=own)
        except UnknownPerson as error:
            raise Refused(422, "to", to, str(error), _CHOOSE_ANOTHER) from error
        return Taken(incident_id=incident_id, taken_by="")

    @router.post(
        "/api/incidents/{incident_id}/release",
        responses={**GUARDED, **NO_INCIDENT},
        summary="Release an incident; escalation continues",
    )
    async def release_incident(incident_id: IncidentKey, asked: ReleaseAsked, operator: Acting) -> Taken:
        await withdraw_assignment(database, IncidentId(incident_id), operator.name, asked.reason)
        return Taken(incident_id=incident_id, taken_by="")

    return router


async def _with_answers(
    services: ApiServices, incident_id: IncidentId, share: Share, operator: Operator, *, takes_over: bool
) -> Share:
    """Add the requests that an operator answers as a responder. A token's name is enough to recognise them."""
    routing = services.routing
    personal = await load_responder_share(
        services.database, routing, incident_id, Responder.person(routing, operator.name)
    )
    return replace(share, answers=personal.answers, only_answers=personal.only_answers and not takes_over)


async def _taken(services: ApiServices, incident_id: IncidentId, by: str, share: Share) -> Taken:
    if not share.only_answers:
        return Taken(incident_id=incident_id, taken_by=by, still_paging=list(share.others))
    async with services.database.read() as unit:
        return Taken(incident_id=incident_id, taken_by=(await unit.incidents.get(incident_id)).taken_by, answered=True)
