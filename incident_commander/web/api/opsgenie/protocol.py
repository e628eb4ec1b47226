"""Shared helpers that read the caller's API key and format responses for the Opsgenie routes."""

import time
import uuid
from urllib.parse import unquote

from fastapi import Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, JsonValue
from starlette.types import Scope

from incident_commander.alerts import hash_routing_key
from incident_commander.core.access.senders import read_opsgenie_api_key
from incident_commander.core.base import Digest, JsonObject

from ..guards.sender_check import KEY_NAME
from ..problems import Problem, Refused

BEGAN = "incident_commander.opsgenie"
"""The ASGI scope key that holds the monotonic time at which an Opsgenie request arrived."""

_SERVED = (
    "this server can create, read, close, acknowledge and update single alerts, add notes, tags and details to them, "
    "and manage and ping heartbeats; /docs lists these routes"
)


class OpsgenieAnswer(BaseModel):
    """A response in Opsgenie's format. `took` is in seconds. `notes` is an extra field that Opsgenie does not have."""

    requestId: str
    took: float
    result: str | None = None
    data: JsonObject | None = None
    notes: tuple[str, ...] = ()


class Refusal(Problem):
    """An error response in Opsgenie's format. It also has the `error` field that the other endpoints return."""

    message: str
    errors: dict[str, str]
    requestId: str
    took: float


RESPONSES: dict[int | str, dict[str, object]] = {
    "4XX": {"model": Refusal, "description": "The request is invalid, or there is no such alert or heartbeat."},
    422: {"model": Refusal, "description": "A field is invalid."},
    503: {"model": Refusal, "description": "Send the request again after `Retry-After` seconds."},
}


def hash_caller_key(request: Request) -> Digest:
    """Return the SHA-256 hash of the caller's API key. A missing key is hashed as the empty string."""
    return hash_routing_key(read_opsgenie_api_key(request))


def find_key_team(request: Request) -> str:
    """Return the team that owns the caller's API key, if its name in IC_ALERT_SECRETS has the form `TEAM/SENDER`."""
    team, slash, _ = str(request.scope.get(KEY_NAME, "")).partition("/")
    return team if slash else ""


def decode_path_parameter(parameter: str) -> str:
    """Decode a path parameter, which `OpsgeniePaths` leaves URL-encoded."""
    return unquote(parameter)


def build_opsgenie_response(request: Request, status: int, **fields: JsonValue) -> JSONResponse:
    """Return a response in Opsgenie's format, with the given fields of `OpsgenieAnswer`."""
    return JSONResponse(build_common_fields(request.scope) | fields, status)


def build_common_fields(scope: Scope) -> JsonObject:
    """Return the fields that every response has."""
    return {"took": round(time.monotonic() - scope[BEGAN], 3), "requestId": str(uuid.uuid4())}


def build_unsupported_error(request: Request, status: int = 404) -> Refused:
    """Return the error for an Opsgenie endpoint that is not supported."""
    asked = f"{request.method} {request.scope['path']}"
    return Refused(status, "request", asked, "this part of Opsgenie's API is not supported", _SERVED)
