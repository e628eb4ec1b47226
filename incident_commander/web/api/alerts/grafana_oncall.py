"""Serves the URLs of integrations that were imported from Grafana OnCall, so a sender changes only the host name."""

import logging
from datetime import UTC, datetime
from functools import partial
from typing import Annotated

from fastapi import APIRouter, Path, Request, Response
from pydantic import JsonValue
from starlette.types import ASGIApp, Receive, Scope, Send

from incident_commander.alerts import Parsed
from incident_commander.alerts.grafana_oncall.heartbeats import ping_integration_heartbeat
from incident_commander.alerts.grafana_oncall.integrations import (
    PATH_PREFIX,
    Integration,
    IntegrationPath,
    find_integration,
    parse_integration_path,
)
from incident_commander.alerts.grafana_oncall.payloads import (
    SNS_TYPE,
    parse_integration_notification,
    parse_integration_payload,
)
from incident_commander.alerts.grafana_oncall.rerouting import split_alerts_by_route
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.routing import Routing

from ..problems import Problem, Refused
from ..services import ApiServices
from .body import ACCEPTS_FORMS
from .requests import (
    REFUSALS,
    AlertsAnswer,
    build_alert_body_schema,
    get_sender_address,
    receive_alerts,
)
from .sns import receive_sns_message

_ROUTE = "/integrations/v1/{type}/{token}"
_HIDDEN_PATH = _ROUTE.format(type="TYPE", token="TOKEN")
_SENT_PATH = "incident_commander.integration_path"
"""The ASGI scope key with the parts of the path that was sent, or None if it was not an integration's path."""
_UNKNOWN_TOKEN: dict[int | str, dict[str, object]] = {403: {"model": Problem, "description": "The token is unknown."}}
_PathPart = Annotated[str, Path(description="As in the integration's URL in Grafana OnCall.")]

_log = logging.getLogger(__name__)


class IntegrationPaths:
    """Middleware that takes the token out of an integration's path, so that no log line or error can contain it."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Forward the request. An integration's path loses its prefix and its trailing slash too."""
        if scope["type"] == "http" and PATH_PREFIX.search(scope["path"]):
            sent = parse_integration_path(scope["path"])
            path = f"{_HIDDEN_PATH}/heartbeat" if sent and sent.is_heartbeat else _HIDDEN_PATH
            method = "GET" if scope["method"] == "HEAD" else scope["method"]
            scope = {**scope, "method": method, "path": path, "raw_path": path.encode(), _SENT_PATH: sent}
        await self._app(scope, receive, send)


def build_grafana_oncall_router(services: ApiServices) -> APIRouter:
    """Create the routes for the alerts and the heartbeat of an integration. The token is their only credential."""
    router = APIRouter(prefix=_ROUTE, tags=["Grafana OnCall"], responses=_UNKNOWN_TOKEN)

    @router.post(
        "",
        response_model=AlertsAnswer,
        responses=REFUSALS,
        openapi_extra=build_alert_body_schema("A payload in the format of the integration's type.", {"type": "object"}),
    )
    async def post_integration_alerts(request: Request, type: _PathPart, token: _PathPart) -> Response:
        """Receive alerts at the URL of an imported integration."""
        integration = await _authenticate(request, services)
        # The token decides the type, whatever the URL says. Notifications about lost alerts name the path.
        request.scope["path"] = _ROUTE.format(type=integration.type, token="TOKEN")
        if integration.type == SNS_TYPE:
            return await receive_sns_message(request, services, partial(parse_integration_notification, integration))
        request.scope[ACCEPTS_FORMS] = True
        return await receive_alerts(request, services, partial(_parse_payload, integration, services.routing))

    @router.get("/heartbeat")
    @router.post("/heartbeat")
    async def ping_integration(request: Request, type: _PathPart, token: _PathPart) -> str:
        """Report that the sender of an imported integration is alive. The body is ignored."""
        integration = await _authenticate(request, services)
        await ping_integration_heartbeat(services.intake, integration)
        return "Ok."

    return router


def _parse_payload(integration: Integration, routing: Routing, body: JsonValue) -> Parsed:
    now = datetime.now(UTC)
    parsed = parse_integration_payload(integration, body, now)
    return split_alerts_by_route(integration, parsed, lambda alert: routing.route_for(RouteCriteria.of(alert), now).key)


async def _authenticate(request: Request, services: ApiServices) -> Integration:
    sent: IntegrationPath | None = request.scope.get(_SENT_PATH)
    if sent is not None:
        async with services.database.read() as unit:
            if integration := await find_integration(unit, sent.token_sha256):
                return integration
    _log.warning("sender=<%s> | a request with an unknown integration token was refused", get_sender_address(request))
    remedy = "use the integration's URL from Grafana OnCall with this server's host name, or import again if it is new"
    raise Refused(403, "token", "", "no imported integration has this URL", remedy)
