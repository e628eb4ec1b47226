"""What all of Opsgenie's routes have in common: the caller's key, and the form of responses."""

import time
import uuid
from urllib.parse import unquote

from fastapi import Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, JsonValue
from starlette.types import Scope

from ...access.senders import api_key
from ...domain.base import Digest, JsonObject
from ...ingest import integration
from ..problems import Problem, Refused

BEGAN = "incident_commander.opsgenie"
"""The key in the ASGI scope of the monotonic time at which a request to Opsgenie's API arrived."""

_SERVED = (
    "this server can create, read, close, acknowledge and update single alerts, add notes, tags and details to them, "
    "and manage and ping heartbeats; /docs lists these routes"
)


class Answer(BaseModel):
    """Opsgenie's response. `took` is in seconds, and `notes` is our addition."""

    requestId: str
    took: float
    result: str | None = None
    data: JsonObject | None = None
    notes: tuple[str, ...] = ()


class Refusal(Problem):
    """Opsgenie's error response, with the usual `error` in addition."""

    message: str
    errors: dict[str, str]
    requestId: str
    took: float


RESPONSES: dict[int | str, dict[str, object]] = {
    "4XX": {"model": Refusal, "description": "The request is invalid, or there is no such alert or heartbeat."},
    422: {"model": Refusal, "description": "A field is invalid."},
    503: {"model": Refusal, "description": "Send the request again after `Retry-After` seconds."},
}


def key_of(request: Request) -> Digest:
    """The SHA-256 of the caller's API key. Callers without a key share that of the empty text."""
    return integration(api_key(request))


def unescaped(parameter: str) -> str:
    """A path parameter, which `OpsgeniePaths` leaves as it was sent."""
    return unquote(parameter)


def answered(request: Request, status: int, **fields: JsonValue) -> JSONResponse:
    """A response with these fields of `Answer`."""
    return JSONResponse(common_fields(request.scope) | fields, status)


def common_fields(scope: Scope) -> JsonObject:
    """The fields that every response has."""
    return {"took": round(time.monotonic() - scope[BEGAN], 3), "requestId": str(uuid.uuid4())}


def not_served(request: Request, status: int = 404) -> Refused:
    """The refusal of a part of Opsgenie's API that does not exist here."""
    asked = f"{request.method} {request.scope['path']}"
    return Refused(status, "request", asked, "this part of Opsgenie's API is not supported", _SERVED)
