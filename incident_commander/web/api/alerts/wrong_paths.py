"""Accepts alerts sent to a path with an extra slash or prefix. For other wrong paths, suggests the right endpoint."""

from collections.abc import Mapping

from starlette.requests import Request
from starlette.types import ASGIApp, Receive, Scope, Send

from incident_commander.alerts import Overloaded, format_rejected_value, sources
from incident_commander.alerts.parsing.other_formats import recognise_body_format

from ..guards.gate import RequestGate
from ..opsgenie.protocol import BEGAN
from ..problems import Fault, Refused, build_error_response
from ..services import ApiServices
from .body import read_parsed
from .requests import get_sender_address

ENDPOINTS = {endpoint.path: endpoint.takes for endpoint in sources.ENDPOINTS} | {
    "/api/alerts/sns": "CloudWatch alarms by SNS",
    "/api/v1/alerts": "alerts of older versions of Prometheus",
    "/v2/enqueue": "PagerDuty events",
    "/v2/change/enqueue": "PagerDuty change events and deployments",
}
"""The paths of the alert endpoints, and the format that each endpoint accepts."""

_NEAR = ("/api/alerts/", "/api/v1/", "/api/v2/", "/v2/")
"""Path prefixes that are used only by alert endpoints."""


class NearMisses:
    """Middleware that corrects or rejects requests with a wrong path.

    It does not redirect, because some senders omit the body when they follow a redirect.
    """

    def __init__(self, app: ASGIApp, services: ApiServices, gate: RequestGate) -> None:
        self._lost_alerts, self._gate = services.lost_alerts, gate
        self._endpoints = ENDPOINTS | {endpoint.path: endpoint.takes for endpoint in services.plugin_endpoints}
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Forward the request, or reject it and suggest the correct endpoint."""
        unchecked = scope["type"] == "http" and BEGAN not in scope  # `OpsgeniePaths` has checked the others
        if unchecked and not (scope["path"] in self._endpoints and scope["method"] == "POST"):
            path = "/" + "/".join(part for part in scope["path"].split("/") if part)
            # Prometheus puts the `path_prefix` of its Alertmanager before the path.
            path = next((endpoint for endpoint in self._endpoints if path.endswith(endpoint)), path)
            if path in self._endpoints:
                scope = {**scope, "path": path, "raw_path": path.encode()}
            if f"{path}/".startswith(_NEAR) and (path not in self._endpoints or scope["method"] != "POST"):
                request = Request(scope, receive)
                fault = await _refuse(path, self._endpoints, scope, receive, send)
                if fault and scope["method"] == "POST" and await self._gate.senders.may_start_alerts(request):
                    self._lost_alerts.report(
                        "an unknown path", get_sender_address(request), fault.problem, fault.remedy
                    )
                return
        await self._app(scope, receive, send)


async def _refuse(path: str, endpoints: Mapping[str, str], scope: Scope, receive: Receive, send: Send) -> Fault | None:
    """Reject a request. Return the error if the body has the format of one of the endpoints."""
    request = Request(scope, receive)
    asked = format_rejected_value(f"{request.method} {request.url.path}")
    if path in endpoints:
        remedy = f"send {endpoints[path]} by POST; GET /api/incidents lists the resulting incidents"
        fault = Fault(field="request", value=asked, problem="Method Not Allowed", remedy=remedy)
        await build_error_response(405, fault, {"Allow": "POST"})(scope, receive, send)
        return None
    try:
        what, remedy = await read_parsed(request, recognise_body_format)
    except Refused, Overloaded:
        what, remedy = "", ""
    problem = f"there is no such endpoint{f', and the body is {what}' if remedy else ''}"
    every = "; ".join(f"{takes} to {endpoint}" for endpoint, takes in endpoints.items())
    every += "; Opsgenie alerts to /v2/alerts"
    fault = Fault(field="request", value=asked, problem=problem, remedy=remedy or f"send {every}")
    await build_error_response(404, fault)(scope, receive, send)
    return fault if remedy else None
