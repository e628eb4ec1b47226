"""Defines a route for each alert source that is listed in `alerts/sources`."""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from functools import partial
from typing import Literal

from fastapi import APIRouter, Request, Response
from fastapi.responses import JSONResponse
from pydantic import BaseModel, JsonValue

from incident_commander.alerts import BadAlert, Parsed, TooManyAlerts
from incident_commander.alerts.sources import ENDPOINTS, AlertEndpoint, Post, prometheus
from incident_commander.core.alert import URGENT
from incident_commander.core.texts.wording import capitalise_first_letter

from ..problems import Fault, Refused, convert_bad_alert
from ..services import ApiServices
from .requests import REFUSALS, AlertsAnswer, AlertsRefused, read_alerts, receive_alerts, take_in


class V1Answer(BaseModel):
    """The standard response, wrapped in the response format of Alertmanager's API version 1."""

    status: Literal["success"] = "success"
    data: AlertsAnswer


class V1Refused(BaseModel):
    """An error response in the format of Alertmanager's API version 1.

    The `fault` field contains the error object that the other endpoints of this API return.
    """

    status: Literal["error"] = "error"
    errorType: Literal["bad_data"] = "bad_data"
    error: str
    fault: Fault


def build_alerts_router(services: ApiServices) -> APIRouter:
    """Create a route for each alert source, and `POST /api/v1/alerts` for older versions of Prometheus."""
    router = APIRouter(tags=["alerts"])
    for endpoint in (*ENDPOINTS, *services.plugin_endpoints):
        router.post(
            endpoint.path,
            response_model=AlertsAnswer,
            responses=REFUSALS,
            summary=capitalise_first_letter(endpoint.takes),
            openapi_extra=_body(endpoint),
        )(_route(endpoint, services))

    @router.post(
        "/api/v1/alerts",
        response_model=V1Answer,
        responses={
            **{status: {**REFUSALS[status], "model": V1Refused} for status in (400, 413, 415, 422)},
            503: REFUSALS[503],
        },
        summary="Receive alerts in the format of Alertmanager's API version 1",
        openapi_extra=_body(prometheus.ENDPOINT),
    )
    async def prometheus_v1(request: Request) -> Response:
        try:
            taken = await take_in(
                request,
                services,
                await read_alerts(request, services, create_alert_parser(prometheus.ENDPOINT, request, services)),
            )
        except Refused as error:
            return _refuse_v1(error.status, error.fault)
        except BadAlert as error:
            return _refuse_v1(413 if isinstance(error, TooManyAlerts) else 422, convert_bad_alert(error))
        if isinstance(taken, AlertsRefused):
            return _refuse_v1(422, taken.error)
        return Response(V1Answer(data=taken).model_dump_json(), media_type="application/json")

    return router


def _route(endpoint: AlertEndpoint, services: ApiServices) -> Callable[[Request], Awaitable[Response]]:
    async def post_alerts(request: Request) -> Response:
        return await receive_alerts(
            request, services, create_alert_parser(endpoint, request, services), may_block=endpoint.may_block
        )

    return post_alerts


def create_alert_parser(
    endpoint: AlertEndpoint, request: Request, services: ApiServices
) -> Callable[[JsonValue], Parsed]:
    """Return the endpoint's parser for the body of a request."""

    def read(body: JsonValue) -> Parsed:
        return endpoint.read(Post(body, request.headers, datetime.now(UTC), tuple(services.senders)))

    return partial(_read_or_postpone, read) if endpoint.path in services.incomplete_paths else read


def _read_or_postpone(read: Callable[[JsonValue], Parsed], body: JsonValue) -> Parsed:
    """Parse a body, or ask its sender to retry, because a part that is switched off may be able to read it."""
    try:
        parsed = read(body)
    except TooManyAlerts:
        raise
    except BadAlert:
        parsed = None
    if parsed is None or _may_lose_page(parsed):
        problem = "it cannot be read while a sender file or a plugin of this server is switched off"
        raise Refused(503, "body", "", problem, "send it again after an admin has corrected that")
    return parsed


def _may_lose_page(parsed: Parsed) -> bool:
    """Return whether a body was not fully understood, and nothing in it would page."""
    pages = any(alert.status == "firing" and alert.severity in URGENT for alert in parsed.alerts)
    return not pages and bool(parsed.bad or parsed.notes)


def _body(endpoint: AlertEndpoint) -> dict[str, object]:
    """Return the OpenAPI definition of the endpoint's request body."""
    content = {kind: {"schema": schema} for kind, schema in endpoint.bodies.items()}
    return {"requestBody": {"required": True, "description": endpoint.about, "content": content}}


def _refuse_v1(status: int, fault: Fault) -> JSONResponse:
    refusal = V1Refused(error=f"{fault.field}: {fault.problem}; {fault.remedy}", fault=fault)
    return JSONResponse(refusal.model_dump(mode="json"), status)
