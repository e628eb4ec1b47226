"""Routes to read, preview, replace, undo, import and export the on-call routes."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Literal

from fastapi import APIRouter, Request, Response
from pydantic import BaseModel, Field, SecretStr

from incident_commander.core.base import JsonObject, Value
from incident_commander.oncall.duty.threads import compute_in_thread
from incident_commander.oncall.importing.client import ImportFailed
from incident_commander.oncall.importing.report import ImportReport
from incident_commander.oncall.importing.service import Importer, read_organisation
from incident_commander.oncall.importing.sources.catalogue import SOURCES
from incident_commander.oncall.routes.documents import redact_urls
from incident_commander.oncall.routes.editor import (
    Outdated,
    ReadOnly,
    Routes,
    RoutesEditor,
    RoutesPreview,
    Unconfirmed,
    parse_routes_toml,
)
from incident_commander.oncall.routes.routing_file import RoutingError

from ..alerts.body import build_model_body_schema, read_as
from ..operators import GUARDED, Acting
from ..problems import Problem, Refused
from .answers import build_json_response

PATH = "/api/on-call/routes"
_CONFLICT = "The revision is outdated, the change needs a confirmation, or a routes file takes precedence."


class ChangeAsked(Value):
    """A change to the routes that were read at `revision`. `confirm` accepts the risks that its preview lists."""

    revision: int
    confirm: bool = False


class RoutesAsked(ChangeAsked):
    """New routes, with the keys of a routes file. A placeholder keeps the stored URL."""

    routes: JsonObject = Field(repr=False)


class ImportAsked(ChangeAsked):
    """New routes, as the text of a routes file. A placeholder keeps the stored URL."""

    toml: str = Field(repr=False)


class PreviewAsked(Value):
    """The routes to preview, in `routes` or `toml`, or else the routes in use. `labels` describes an alert to route."""

    routes: JsonObject | None = Field(default=None, repr=False)
    toml: str | None = Field(default=None, repr=False)
    labels: dict[str, str] | None = None


class OrganisationAsked(Value):
    """An import from another on-call tool. The key is used only to read, and is never stored.

    Attributes:
        url: The address of the tool's API, in place of a region.
        same_people: Pairs `USER=PERSON` that match an imported user to an existing person.
        matchers: The answers to the report's `questions`, by their IDs. Saving remembers them for later imports.
        save: Whether to save the import. Without it, nothing is changed.
        confirm: Whether to accept the changes in the report's `to_confirm`.
    """

    tool: Literal["opsgenie", "pagerduty", "grafana-oncall"]
    key: SecretStr
    region: str = ""
    url: str = ""
    same_people: tuple[str, ...] = ()
    matchers: dict[str, str] = {}
    save: bool = False
    confirm: bool = False


def build_editing_router(editor: RoutesEditor) -> APIRouter:
    """Create the routes under `/api/on-call/routes`."""
    router = APIRouter(tags=["on call"], responses=GUARDED | {409: {"model": Problem, "description": _CONFLICT}})

    @router.get(PATH, summary="The people, schedules and routes, with placeholders for URLs", response_model=Routes)
    async def current(_: Acting) -> Response:
        return await build_json_response(await editor.current())

    @router.put(
        PATH,
        summary="Replace the people, schedules and routes",
        response_model=Routes,
        openapi_extra=build_model_body_schema(RoutesAsked),
    )
    async def replace(request: Request, operator: Acting) -> Response:
        asked = await _read(RoutesAsked, request)
        with _refusals():
            return await build_json_response(
                await editor.replace(operator.name, asked.revision, asked.routes, confirm=asked.confirm)
            )

    @router.post(
        f"{PATH}/preview",
        summary="Show who would be paged",
        response_model=RoutesPreview,
        openapi_extra=build_model_body_schema(PreviewAsked),
    )
    async def preview(request: Request, _: Acting) -> Response:
        asked = await _read(PreviewAsked, request)
        with _refusals():
            document = (
                asked.routes if asked.toml is None else await compute_in_thread(partial(parse_routes_toml, asked.toml))
            )
            return await build_json_response((await editor.review(document, asked.labels)).preview())

    @router.post(
        f"{PATH}/undo",
        summary="Undo the last change to the routes",
        response_model=Routes,
        openapi_extra=build_model_body_schema(ChangeAsked),
    )
    async def undo(request: Request, operator: Acting) -> Response:
        asked = await _read(ChangeAsked, request)
        with _refusals():
            return await build_json_response(await editor.undo(operator.name, asked.revision, confirm=asked.confirm))

    @router.post(
        f"{PATH}/import",
        summary="Import a routes file",
        response_model=Routes,
        openapi_extra=build_model_body_schema(ImportAsked),
    )
    async def import_file(request: Request, operator: Acting) -> Response:
        asked = await _read(ImportAsked, request)
        with _refusals():
            document = await compute_in_thread(partial(parse_routes_toml, asked.toml))
            return await build_json_response(
                await editor.replace(operator.name, asked.revision, document, confirm=asked.confirm)
            )

    @router.post(
        f"{PATH}/import-organisation",
        summary="Preview or save an import from another on-call tool",
        response_model=ImportReport,
        openapi_extra=build_model_body_schema(OrganisationAsked),
    )
    async def import_organisation(request: Request, operator: Acting) -> Response:
        asked = await _read(OrganisationAsked, request)
        with _refusals():
            return await build_json_response(await _import_organisation(editor, operator.name, asked))

    @router.get(f"{PATH}/export", summary="Export a routes file, with placeholders for URLs", response_class=Response)
    async def export(_: Acting) -> Response:
        headers = {"Cache-Control": "no-store", "Content-Disposition": 'attachment; filename="routes.toml"'}
        with _refusals():
            return Response(await editor.export(), headers=headers, media_type="application/toml")

    return router


async def _import_organisation(editor: RoutesEditor, by: str, asked: OrganisationAsked) -> ImportReport:
    source, key, now = SOURCES[asked.tool], asked.key.get_secret_value(), editor.database.now()
    try:
        organisation = await read_organisation(source, key, now, lambda _: None, region=asked.region, address=asked.url)
    except ImportFailed as error:
        raise Refused(422, "tool", asked.tool, str(error), "nothing was imported") from None
    importer = Importer(editor)
    proposal, _ = await importer.preview(organisation, same_people=asked.same_people, matchers=asked.matchers)
    if asked.save:
        await importer.save(by, proposal, proposal.report.to_confirm if asked.confirm else ())
    return proposal.report


async def _read[M: BaseModel](model: type[M], request: Request) -> M:
    """Read a body as `read_as` does, but never quote it in an error, because it may contain secret URLs."""
    try:
        return await read_as(model, request)
    except Refused as error:
        fault = error.fault
        raise Refused(error.status, redact_urls(fault.field), "", redact_urls(fault.problem), fault.remedy) from None


@contextmanager
def _refusals() -> Iterator[None]:
    try:
        yield
    except RoutingError as error:
        raise Refused(422, "routes", "", str(error), f"GET {PATH} shows the current routes") from None
    except Outdated as error:
        raise Refused(409, "revision", "", str(error), f"GET {PATH} returns the current revision") from None
    except Unconfirmed as error:
        raise Refused(409, "confirm", False, str(error), 'to save it anyway, send "confirm": true') from None
    except ReadOnly as error:
        raise Refused(409, "routes", "", str(error), "edit that file, or unset IC_NOTIFY_FILE") from None
