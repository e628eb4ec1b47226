"""Lets alert requests bypass the FastAPI and Reflex layers, which add 45% to the time needed to process an alert."""

from collections.abc import Awaitable
from dataclasses import dataclass
from typing import cast

from fastapi import FastAPI, Request, Response
from starlette.types import ASGIApp, Receive, Scope, Send

from incident_commander.alerts.sources import ENDPOINTS

from ..guards.gate import RequestGate
from ..guards.headers import SecurityHeaders
from ..guards.sender_watch import SenderWatch
from ..services import ApiServices
from .requests import receive_alerts
from .routes import create_alert_parser

_ENDPOINTS = {endpoint.path: endpoint for endpoint in ENDPOINTS}


@dataclass(frozen=True, slots=True)
class AlertShortcut:
    """Handles alert requests with the same checks, headers and error responses as `build_alerts_router`."""

    api: FastAPI
    services: ApiServices
    gate: RequestGate

    def before(self, app: ASGIApp) -> ASGIApp:
        """Wrap `app` in middleware that handles alert requests and forwards all others.

        Browser requests are also forwarded, because they need CORS.
        """
        direct = SecurityHeaders(SenderWatch(self._answer, self.services.known_senders))

        def choose(scope: Scope, receive: Receive, send: Send) -> Awaitable[None]:
            is_alert = scope["type"] == "http" and scope["method"] == "POST" and scope["path"] in _ENDPOINTS
            if is_alert and all(name != b"origin" for name, _ in scope["headers"]):
                return direct(scope, receive, send)
            return app(scope, receive, send)

        return choose

    async def _answer(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive)
        try:
            await self.gate(request)
            response = await receive_alerts(
                request, self.services, create_alert_parser(_ENDPOINTS[scope["path"]], request, self.services)
            )
        except Exception as error:
            kind = next(kind for kind in type(error).__mro__ if kind in self.api.exception_handlers)
            refusal = await cast(Awaitable[Response], self.api.exception_handlers[kind](request, error))
            await refusal(scope, receive, send)
            if kind is Exception:  # unforeseen: the server logs its traceback
                raise
        else:
            await response(scope, receive, send)


def create_alert_shortcut(api: FastAPI) -> AlertShortcut:
    """Return the `AlertShortcut` middleware for an application created by `build_api`."""
    shortcut: AlertShortcut = api.state.alert_shortcut
    return shortcut
