"""The routes that declare an incident and add a responder to one."""

from incident_commander.core.base import IncidentId
from incident_commander.incidents.people.assignees import UnknownPerson
from incident_commander.incidents.people.declaring import Declaration, Declared, record_declaration
from incident_commander.incidents.people.responders import ResponderAdded, ResponderAsked, add_responder

from ..alerts.body import JsonBodyRouter
from ..operators import GUARDED, Acting, build_incident_error_docs
from ..problems import Refused
from ..services import ApiServices
from .routes import IncidentKey


def build_declaring_router(services: ApiServices) -> JsonBodyRouter:
    """Create the routes `POST /api/incidents` and `POST /api/incidents/{incident_id}/responders`."""
    router = JsonBodyRouter(tags=["incidents"])

    @router.post(
        "/api/incidents",
        responses=GUARDED,
        summary="Declare an incident; sending the same request again does not open another one",
    )
    async def declare_incident(asked: Declaration, operator: Acting) -> Declared:
        is_limited = not operator.rights.has("respond")
        return await record_declaration(
            services.database, services.intake, services.routing, operator.name, asked, is_limited=is_limited
        )

    @router.post(
        "/api/incidents/{incident_id}/responders",
        responses=build_incident_error_docs("The incident has ended."),
        summary="Page a person or a schedule without handing the incident over",
    )
    async def add_incident_responder(
        incident_id: IncidentKey, asked: ResponderAsked, operator: Acting
    ) -> ResponderAdded:
        key = IncidentId(incident_id)
        try:
            return await add_responder(services.database, services.routing, key, operator.name, asked)
        except UnknownPerson as error:
            raise Refused(422, "name", asked.name, str(error), "choose somebody who can be paged now") from error

    return router
