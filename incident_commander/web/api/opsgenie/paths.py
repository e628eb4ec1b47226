"""Recognises requests to the Opsgenie-compatible API, rejects unsupported endpoints, and formats errors as Opsgenie
does.
"""

import json
import re
import time
from collections.abc import Sequence
from string import punctuation
from urllib.parse import quote, unquote_to_bytes

from fastapi import APIRouter, Request
from starlette.datastructures import Headers, MutableHeaders
from starlette.routing import Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from ..problems import Problem, build_error_response
from .protocol import BEGAN, build_common_fields, build_unsupported_error

_SERVED = re.compile(r"(?:/+jsm/ops/integration)?/+v2/+(alerts|heartbeats)(/.*)?", re.DOTALL)
"""Matches the supported Opsgenie paths, with or without the prefix that Jira Service Management adds."""
_OTHERS = re.compile(
    r"/v1/(?:json|incidents|maintenance|services)(?:/.*)?"
    r"|/v2/(?:account|escalations|integrations|policies|schedules|teams|users)(?:/.*)?"
)
_OF_ALERTS = re.compile(r"/v2/alerts/(?:count|saved-searches(?:/.*)?|.+/(?:attachments|logs|notes|recipients))")
"""Matches the paths under `/v2/alerts` that would otherwise be mistaken for an alert identifier in a GET request."""


class OpsgeniePaths:
    """Middleware for the Opsgenie routes. It leaves the path URL-encoded, because an alias may contain `/`."""

    def __init__(self, app: ASGIApp, routers: Sequence[APIRouter]) -> None:
        self._app = app
        self._routes = [route for router in routers for route in router.routes if isinstance(route, Route)]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Forward the request, or reject it if the endpoint is not supported."""
        path = _opsgenie_path(scope) if scope["type"] == "http" else None
        if path is None:
            await self._app(scope, receive, send)
            return
        scope = {**scope, "path": path, "raw_path": path.encode(), BEGAN: time.monotonic()}
        send = _with_opsgenie_errors(scope, send)
        allowed = {method for route in self._routes if route.path_regex.match(path) for method in route.methods or ()}
        if scope["method"] == "HEAD" and path.endswith("/ping"):
            scope["method"] = "GET"
        if not allowed or (scope["method"] == "GET" and _OF_ALERTS.fullmatch(path)):
            await build_error_response(404, build_unsupported_error(Request(scope)).fault)(scope, receive, send)
        elif scope["method"] not in allowed:
            headers = {"Allow": ", ".join(sorted(allowed))}
            await build_error_response(405, build_unsupported_error(Request(scope), 405).fault, headers)(
                scope, receive, send
            )
        else:
            await self._app(scope, receive, send)


def _opsgenie_path(scope: Scope) -> str | None:
    """Return the URL-encoded path of a request to the Opsgenie API, or None for any other request.

    The Jira Service Management prefix and any trailing slash are removed.
    """
    if _OTHERS.fullmatch(scope["path"]):
        return quote(scope["path"])
    if not _SERVED.fullmatch(scope["path"]):
        return None
    raw = scope.get("raw_path", b"").partition(b"?")[0]
    # Some servers give no raw path, and middleware may have changed only the other one.
    is_same = unquote_to_bytes(raw).decode(errors="replace") == scope["path"]
    served = _SERVED.fullmatch(quote(raw, safe=punctuation) if is_same else quote(scope["path"]))
    return f"/v2/{served[1]}{re.sub('^/+', '/', served[2] or '').rstrip('/')}" if served else None


def _with_opsgenie_errors(scope: Scope, send: Send) -> Send:
    """Wrap `send` so that Opsgenie's fields are added to the error response of any check or handler."""
    start: Message = {}

    async def converting(message: Message) -> None:
        if message["type"] == "http.response.start" and _is_problem(message):
            start.update(message)
            return
        if start and message["type"] == "http.response.body":
            fault = Problem.model_validate_json(message["body"]).error
            value = f" (it is {fault.value})" if fault.value else ""
            sentence = f"{fault.field}: {fault.problem}{value}; {fault.remedy}"
            fields = {"message": sentence, "errors": {fault.field: sentence}, "error": fault.model_dump()}
            message = {**message, "body": json.dumps(fields | build_common_fields(scope)).encode()}
            MutableHeaders(scope=start)["content-length"] = str(len(message["body"]))
            await send(start)
        await send(message)

    return converting


def _is_problem(start: Message) -> bool:
    return start["status"] >= 400 and Headers(raw=start["headers"]).get("content-type") == "application/json"
