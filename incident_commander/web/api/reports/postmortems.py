"""Routes to download a postmortem, list its versions, and publish the public postmortem."""

from collections.abc import Callable
from typing import Annotated

from fastapi import Query, Request, Response
from pydantic import BaseModel

from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database
from incident_commander.incidents.people.edits import publish_postmortem
from incident_commander.incidents.people.requests import PostmortemAsked
from incident_commander.incidents.people.versions import Version
from incident_commander.incidents.stage_context import load_record
from incident_commander.web.views.limited import redact_record
from incident_commander.web.views.reports.postmortems import (
    Audience,
    load_postmortem,
    load_visible_pins,
    load_with_figure,
)
from incident_commander.web.views.reports.status.file import StatusFile

from ..alerts.body import JsonBodyRouter
from ..incidents.people import REFUSALS
from ..incidents.routes import IncidentKey
from ..operators import Acting
from .downloads import FILES, FileFormat, build_download_response


class Versions(BaseModel):
    """The edits of a postmortem, oldest first."""

    versions: tuple[Version, ...]


def build_postmortems_router(database: Database, read_status_file: Callable[[], StatusFile | None]) -> JsonBodyRouter:
    """Create the routes below `/api/incidents/{incident_id}/postmortem`."""
    router = JsonBodyRouter(prefix="/api/incidents/{incident_id}/postmortem", tags=["incidents"], responses=REFUSALS)

    @router.get("/file", summary="The postmortem as Markdown or PDF", response_class=Response, responses=FILES)
    async def file(
        request: Request,
        incident_id: IncidentKey,
        format: FileFormat = "md",
        audience: Audience = "internal",
        version: Annotated[int | None, Query(ge=0, description="0: the generated text; default: the newest")] = None,
    ) -> Response:
        record, figure = await load_with_figure(database, IncidentId(incident_id))
        within = request.user.rights.within("read")
        visible = redact_record(record, within, is_signed_in=request.user.is_signed_in)
        pins = await load_visible_pins(database, IncidentId(incident_id), within)
        shown = load_postmortem(visible, audience, read_status_file(), version, pins, figure)
        name = "public-postmortem" if audience == "public" else f"{incident_id}-postmortem"
        return await build_download_response(shown.markdown, name, format, None if audience == "public" else figure)

    @router.get("/versions", summary="Every edit of the postmortem")
    async def versions(incident_id: IncidentKey, audience: Audience = "internal") -> Versions:
        record = await load_record(database, IncidentId(incident_id))
        return Versions(versions=load_postmortem(record, audience, read_status_file()).versions)

    @router.post("/public", summary=publish_postmortem.__doc__)
    async def publish(incident_id: IncidentKey, asked: PostmortemAsked, operator: Acting) -> Versions:
        await publish_postmortem(database, IncidentId(incident_id), operator.name, asked)
        return await versions(incident_id, "public")

    return router
