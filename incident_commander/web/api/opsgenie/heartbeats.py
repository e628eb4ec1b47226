"""The routes under `/v2/heartbeats`."""

from typing import Annotated

from fastapi import APIRouter, Path, Request
from fastapi.responses import JSONResponse
from pydantic import JsonValue

from incident_commander.alerts.opsgenie.definitions import Definition, read_heartbeat_definition
from incident_commander.alerts.opsgenie.heartbeats import OwnHeartbeats
from incident_commander.alerts.parsing.fields import convert_json_to_text, read_object
from incident_commander.core.access.senders import read_opsgenie_api_key
from incident_commander.core.access.token import MIN_TOKEN_LENGTH
from incident_commander.core.base import JsonObject
from incident_commander.core.store import Heartbeat

from ..alerts.body import build_model_body_schema, read_json
from ..guards.sender_check import is_unverified_sender, require_verified_sender
from ..problems import Refused
from ..services import ApiServices
from .protocol import (
    RESPONSES,
    OpsgenieAnswer,
    build_opsgenie_response,
    build_unsupported_error,
    decode_path_parameter,
    hash_caller_key,
)

_SWITCHES = {"enable": True, "disable": False}
_Switch = Annotated[str, Path(json_schema_extra={"enum": list(_SWITCHES)})]
_NO_INTERVAL = "This heartbeat has no interval, so one is learned from its pings. Set it with POST /v2/heartbeats."


def build_heartbeats_router(services: ApiServices) -> APIRouter:
    """Create the routes that ping and manage the heartbeats that belong to the caller's API key."""
    router = APIRouter(prefix="/v2/heartbeats", tags=["Opsgenie"], responses=RESPONSES)

    def own(request: Request) -> OwnHeartbeats:
        require_verified_sender(request, "use heartbeats")
        return OwnHeartbeats(services.intake, services.database, hash_caller_key(request))

    async def own_for_ping(request: Request, name: str) -> OwnHeartbeats:
        # Jobs often change their address, and only a known sender can have created a heartbeat with this key.
        if is_unverified_sender(request) and len(read_opsgenie_api_key(request)) >= MIN_TOKEN_LENGTH:
            heartbeats = OwnHeartbeats(services.intake, services.database, hash_caller_key(request))
            if await heartbeats.find(name):
                return heartbeats
        return own(request)

    @router.get("/{name:path}/ping", status_code=202, response_model=OpsgenieAnswer)
    @router.post("/{name:path}/ping", status_code=202, response_model=OpsgenieAnswer)
    @router.put("/{name:path}/ping", status_code=202, response_model=OpsgenieAnswer)
    @router.patch("/{name:path}/ping", status_code=202, response_model=OpsgenieAnswer)
    async def ping_heartbeat(request: Request, name: str) -> JSONResponse:
        """Report that a job is alive. The body is ignored. If no heartbeat has this name, one is created."""
        name = decode_path_parameter(name)
        pinged = _shown(await (await own_for_ping(request, name)).ping(name))
        notes: list[JsonValue] = [] if "interval" in pinged else [_NO_INTERVAL]
        return build_opsgenie_response(request, 202, result="PONG - Heartbeat received", notes=notes)

    @router.post("", status_code=201, response_model=OpsgenieAnswer, openapi_extra=build_model_body_schema(Definition))
    async def add_heartbeat(request: Request) -> JSONResponse:
        """Add a heartbeat.

        If a heartbeat with the same name exists, it is updated, because a ping may already have created it. This
        behaviour differs from Opsgenie.
        """
        fields = read_object(await read_json(request), "body")
        name = convert_json_to_text(fields.get("name"))
        return build_opsgenie_response(
            request, 201, data=_found(name, await own(request).define(name, fields, add=True))
        )

    @router.get("", response_model=OpsgenieAnswer)
    async def list_heartbeats(request: Request) -> JSONResponse:
        """List all heartbeats, sorted by name."""
        shown = sorted(map(_shown, await own(request).all()), key=lambda each: str(each["name"]))
        return build_opsgenie_response(request, 200, data={"heartbeats": list(shown)})

    @router.get("/{name:path}", response_model=OpsgenieAnswer)
    async def get_heartbeat(request: Request, name: str) -> JSONResponse:
        """Get a heartbeat by its name."""
        return build_opsgenie_response(
            request, 200, data=_found(name, await own(request).find(decode_path_parameter(name)))
        )

    @router.patch("/{name:path}", response_model=OpsgenieAnswer, openapi_extra=build_model_body_schema(Definition))
    async def update_heartbeat(request: Request, name: str) -> JSONResponse:
        """Update the heartbeat with the fields in the request body. The name cannot be changed."""
        changed = await own(request).define(
            decode_path_parameter(name), read_object(await read_json(request), "body"), add=False
        )
        return build_opsgenie_response(request, 200, data=_found(name, changed))

    @router.post("/{name:path}/{switch}", response_model=OpsgenieAnswer)
    async def switch_heartbeat(request: Request, name: str, switch: _Switch) -> JSONResponse:
        """Enable or disable a heartbeat, and restart its interval."""
        if switch not in _SWITCHES:
            raise build_unsupported_error(request)
        changed = await own(request).define(decode_path_parameter(name), {"enabled": _SWITCHES[switch]}, add=False)
        return build_opsgenie_response(request, 200, data=_found(name, changed))

    @router.delete("/{name:path}", response_model=OpsgenieAnswer)
    async def delete_heartbeat(request: Request, name: str) -> JSONResponse:
        """Delete a heartbeat and resolve its alert."""
        if not await own(request).delete(decode_path_parameter(name)):
            raise _unknown(name)
        return build_opsgenie_response(request, 200, result="Deleted")

    return router


def _found(name: str, heartbeat: Heartbeat | None) -> JsonObject:
    if heartbeat is None:
        raise _unknown(name)
    return _shown(heartbeat)


def _unknown(name: str) -> Refused:
    remedy = "GET /v2/heartbeats lists the heartbeats of this API key"
    return Refused(404, "name", decode_path_parameter(name), "there is no such heartbeat", remedy)


def _shown(heartbeat: Heartbeat) -> JsonObject:
    definition = read_heartbeat_definition(heartbeat)
    fields: JsonObject = definition.model_dump(by_alias=True, exclude_none=True) if definition else {}
    pinged: JsonObject = {"lastPingTime": heartbeat.last_at.isoformat()} if heartbeat.received else {}
    return fields | pinged | {"expired": heartbeat.missing}
