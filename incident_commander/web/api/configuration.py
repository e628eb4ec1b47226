"""The routes that export and apply the configuration file, and that publish its JSON Schema."""

import asyncio

from fastapi import Response
from fastapi.responses import JSONResponse, PlainTextResponse

from incident_commander.core.configuration.applying import (
    ConfigurationForbidden,
    ConfigurationOutdated,
    ConfigurationRequest,
    ConfigurationResult,
    RemoteConfiguration,
)
from incident_commander.core.entries import NotSaved

from .alerts.body import JsonBodyRouter
from .operators import GUARDED, PLAIN_TEXT, Acting
from .problems import Problem, Refused

PATH = "/api/configuration"

_STATUSES = {ConfigurationForbidden: 403, ConfigurationOutdated: 409}
_CONFLICT: dict[int | str, dict[str, object]] = {
    409: {"model": Problem, "description": "Somebody else has changed the configuration, or it cannot be read."}
}


def build_configuration_router(configuration: RemoteConfiguration) -> JsonBodyRouter:
    """Create the routes under `/api/configuration`."""
    router = JsonBodyRouter(tags=["configuration"])

    @router.get(
        PATH,
        response_class=Response,
        responses=PLAIN_TEXT | GUARDED | _CONFLICT,
        summary="The configuration in effect as a TOML file, with a reference in place of each secret",
    )
    async def export_configuration(_: Acting) -> PlainTextResponse:
        try:
            return PlainTextResponse(await configuration.export_text(), headers={"Cache-Control": "no-store"})
        except NotSaved as error:
            raise Refused(409, "configuration", "", str(error), "correct this on the server") from None

    @router.post(
        PATH,
        responses=GUARDED | _CONFLICT,
        summary="Apply a configuration file whole or not at all, or show what it would change",
    )
    async def apply_configuration(asked: ConfigurationRequest, operator: Acting) -> ConfigurationResult:
        try:
            return await configuration.apply_remotely(operator, asked)
        except NotSaved as error:
            status = _STATUSES.get(type(error), 422)
            raise Refused(status, "text", "", str(error), "nothing was changed, so you can send it again") from None

    @router.get(f"{PATH}/schema.json", summary="The JSON Schema of the configuration file, for editors")
    async def configuration_schema() -> JSONResponse:
        return JSONResponse(await asyncio.to_thread(configuration.build_schema))

    return router
