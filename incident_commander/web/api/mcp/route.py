"""Serves MCP over streamable HTTP. It keeps no sessions, so any worker can answer any request."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Coroutine
from functools import cache
from typing import cast

from fastapi import APIRouter, Request, Response
from fastapi.responses import JSONResponse
from fastapi.routing import APIRoute
from starlette.types import ASGIApp, Receive, Scope, Send

from incident_commander.core.access import TooManyAttempts, Unauthenticated
from incident_commander.core.access.rights import Forbidden
from incident_commander.incidents.people.assistance import Assistance
from incident_commander.incidents.people.permission import Permission

from ..problems import Refused

PATH = "/api/mcp"
_REFUSALS = (Unauthenticated, Forbidden, TooManyAttempts, Refused)
_INVALID_REQUEST = -32600
_HOW_TO_SIGN_IN = "create an API token on /ops/account, and set the header `Authorization: Bearer TOKEN` in the client"


def build_mcp_router(assistance: Assistance, permission: Permission) -> APIRouter:
    """Create the route `POST /api/mcp`."""
    router, loading = APIRouter(tags=["mcp"], route_class=JsonRpcRoute), asyncio.Lock()

    @cache
    def load() -> ASGIApp:
        from .server import build_mcp_app

        return build_mcp_app(assistance, permission)

    @router.post(PATH, summary="Model Context Protocol over streamable HTTP")
    async def mcp(request: Request) -> Response:
        # Where everybody may read, the gate does not identify the caller, but some tools need more.
        request.scope["user"] = await permission.identity.of(request)
        async with loading:
            return _AnsweredBy(await asyncio.to_thread(load))

    @router.get(PATH, status_code=405, summary="Tells MCP clients that the server sends no notifications")
    async def no_stream() -> Response:
        return Response(status_code=405, headers={"Allow": "POST"})

    return router


class _AnsweredBy(Response):
    """Delegates reading the request body and sending the response to an ASGI application."""

    def __init__(self, app: ASGIApp) -> None:
        super().__init__()
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._app(scope, receive, send)


class JsonRpcRoute(APIRoute):
    """A route whose error responses include the fields of a JSON-RPC error in addition to the standard fields."""

    def get_route_handler(self) -> Callable[[Request], Coroutine[object, object, Response]]:
        """Return the standard route handler, wrapped so that its errors use the JSON-RPC format.

        The standard handler includes the authorisation check, so authorisation errors are converted too.
        """
        handle = super().get_route_handler()

        async def translated(request: Request) -> Response:
            try:
                return await handle(request)
            except _REFUSALS as error:
                handlers = request.app.exception_handlers
                kind = next(kind for kind in type(error).__mro__ if kind in handlers)
                return _as_json_rpc(await cast(Awaitable[Response], handlers[kind](request, error)))

        return translated


def _as_json_rpc(refusal: Response) -> Response:
    fault = json.loads(bytes(refusal.body))["error"]
    lacks_only_name = fault["field"] == "operator"
    remedy = _HOW_TO_SIGN_IN if refusal.status_code == 401 and not lacks_only_name else fault["remedy"]
    message = f"Incident Commander refused the request: {fault['problem']}; {remedy}"
    headers = {name: value for name, value in refusal.headers.items() if name != "content-length"}
    error = {"code": _INVALID_REQUEST, "message": message, **fault}
    return JSONResponse({"jsonrpc": "2.0", "id": None, "error": error}, refusal.status_code, headers)
