"""Endpoints that are compatible with PagerDuty's Events API v2, so existing senders only need a new URL."""

from datetime import UTC, datetime
from functools import partial
from typing import Literal

from fastapi import APIRouter, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, JsonValue

from incident_commander.alerts import BadAlert, parse_pagerduty, parse_pagerduty_change
from incident_commander.alerts.deployments import Ignored, parse_deployment
from incident_commander.alerts.sources.pagerduty import (
    MAX_DEDUP_KEY_CHARACTERS,
    MAX_LINKS,
    MAX_SUMMARY_CHARACTERS,
    ROUTING_KEY_CHARACTERS,
    SEVERITY_WORDS,
    PagerDutyEvent,
)
from incident_commander.core.access.senders import UnknownSender
from incident_commander.core.base import JsonObject
from incident_commander.core.change import ReportedChange

from ..guards.sender_check import HAS_SECRET, require_verified_sender
from ..problems import Problem, Refused, convert_bad_alert
from ..services import ApiServices
from .requests import build_alert_body_schema, read_alerts, store_alerts


class EventTaken(BaseModel):
    """A PagerDuty-compatible response that confirms that an event was stored."""

    status: Literal["success"] = "success"
    message: Literal["Event processed"] = "Event processed"
    dedup_key: str
    notes: tuple[str, ...] = ()


class ChangeTaken(BaseModel):
    """A PagerDuty-compatible response that confirms that a change event was stored."""

    status: Literal["success"] = "success"
    message: Literal["Change event processed"] = "Change event processed"


class ChangeIgnored(BaseModel):
    """The response to a GitHub, GitLab or Argo CD webhook that reports no deployment. `message` gives the reason."""

    status: Literal["ignored"] = "ignored"
    message: str


class EventRefused(Problem):
    """The response to an invalid event, in PagerDuty's format.

    It also has the `error` field that the other endpoints return.
    """

    status: Literal["invalid event"] = "invalid event"
    message: Literal["Event object is invalid"] = "Event object is invalid"
    errors: tuple[str, ...]


_ERRORS: dict[int | str, dict[str, object]] = {
    400: {"model": EventRefused, "description": "The event is invalid. Do not send it again."},
    413: {"model": EventRefused, "description": "The body is too large."},
    415: {"model": EventRefused, "description": "The body is compressed."},
    503: {"model": Problem, "description": "Send it again after `Retry-After` seconds."},
}
_TEXT: JsonObject = {"type": ["string", "null"]}
_TIME: JsonValue = {"type": ["string", "null"], "format": "date-time"}
_KEY: JsonValue = {"type": "string", "minLength": ROUTING_KEY_CHARACTERS, "maxLength": ROUTING_KEY_CHARACTERS}
_DETAILS: JsonValue = {"type": ["object", "string", "null"]}


def _build_link_list_schema(address: str) -> JsonValue:
    return {
        "type": ["array", "null"],
        "maxItems": MAX_LINKS,
        "items": {"type": "object", "required": [address], "properties": {address: {"type": "string"}, "text": _TEXT}},
    }


_EXAMPLE_KEY = "0123456789abcdef0123456789abcdef"
_EVENT: JsonValue = {
    "type": "object",
    "required": ["routing_key", "event_action"],
    "properties": {
        "routing_key": _KEY,
        "event_action": {"type": "string", "enum": ["trigger", "acknowledge", "resolve"]},
        "dedup_key": {"type": ["string", "null"], "maxLength": MAX_DEDUP_KEY_CHARACTERS},
        "payload": {
            "type": ["object", "null"],
            "description": "`summary`, `source` and `severity` are required of a trigger.",
            "properties": {
                "summary": {"type": ["string", "null"], "maxLength": MAX_SUMMARY_CHARACTERS},
                "source": _TEXT,
                "severity": {**_TEXT, "description": f"{', '.join(SEVERITY_WORDS)}, or another tool's word for these."},
                "timestamp": _TIME,
                "component": _TEXT,
                "group": _TEXT,
                "class": _TEXT,
                "custom_details": _DETAILS,
            },
        },
        "client": _TEXT,
        "client_url": _TEXT,
        "links": _build_link_list_schema("href"),
        "images": _build_link_list_schema("src"),
    },
    "example": {
        "routing_key": _EXAMPLE_KEY,
        "event_action": "trigger",
        "dedup_key": "checkout/errors",
        "payload": {
            "summary": "one checkout in ten fails",
            "source": "shop-7.example.com",
            "severity": "critical",
            "component": "checkout",
        },
    },
}
_CHANGE: JsonValue = {
    "type": "object",
    "required": ["routing_key", "payload"],
    "properties": {
        "routing_key": _KEY,
        "payload": {
            "type": "object",
            "required": ["summary"],
            "properties": {
                "summary": {"type": "string", "minLength": 1, "maxLength": MAX_SUMMARY_CHARACTERS},
                "source": _TEXT,
                "timestamp": _TIME,
                "custom_details": _DETAILS,
            },
        },
        "links": _build_link_list_schema("href"),
    },
    "example": {
        "routing_key": _EXAMPLE_KEY,
        "payload": {
            "summary": "checkout 4.2 is live",
            "source": "pipeline-3",
            "custom_details": {"service": "checkout", "kind": "deploy", "version": "4.2"},
        },
    },
}


def build_pagerduty_router(services: ApiServices) -> APIRouter:
    """Create the routes `POST /v2/enqueue` and `POST /v2/change/enqueue`."""
    router = APIRouter(tags=["alerts"])

    def parse_event(body: JsonValue) -> PagerDutyEvent:
        return parse_pagerduty(body, datetime.now(UTC), services.pagerduty_integrations)

    def parse_change(request: Request, body: JsonValue) -> ReportedChange | Ignored:
        now = datetime.now(UTC)
        deployment = parse_deployment(body, request.headers, now, request.query_params.get("service", ""))
        if deployment is None:
            return parse_pagerduty_change(body, now, services.pagerduty_integrations)
        if services.pagerduty_integrations and not request.scope.get(HAS_SECRET):
            remedy = "use one of IC_ALERT_SECRETS or IC_PAGERDUTY_ROUTING_KEYS as the secret of the webhook"
            raise UnknownSender("Authorization", "deployments need the secret of their source", remedy)
        return deployment

    @router.post(
        "/v2/enqueue",
        status_code=202,
        response_model=EventTaken,
        responses=_ERRORS,
        summary="An alert event in the format of PagerDuty's Events API v2",
        openapi_extra=build_alert_body_schema("An alert event; unknown keys are accepted.", _EVENT),
    )
    async def enqueue(request: Request) -> JSONResponse:
        try:
            event = await read_alerts(request, services, parse_event)
        except (BadAlert, Refused) as error:
            return _refusal(error)
        if event.alert is None:
            require_verified_sender(request, "acknowledge an alert")
            await services.intake.acknowledge(event.fingerprint, "pagerduty")
        else:
            await store_alerts(request, services, (event.alert,))
        return JSONResponse(EventTaken(dedup_key=event.dedup_key, notes=event.notes).model_dump(), status_code=202)

    @router.post(
        "/v2/change/enqueue",
        status_code=202,
        response_model=ChangeTaken | ChangeIgnored,
        responses=_ERRORS,
        summary="A change event in the format of PagerDuty's Events API v2, used as evidence for diagnosis",
        openapi_extra=build_alert_body_schema(
            "A change event, or a deployment webhook of GitHub, GitLab or Argo CD.", _CHANGE
        ),
    )
    async def enqueue_change(request: Request) -> JSONResponse:
        try:
            change = await read_alerts(request, services, partial(parse_change, request))
        except (BadAlert, Refused) as error:
            return _refusal(error)
        if isinstance(change, Ignored):
            return JSONResponse(ChangeIgnored(message=change.reason).model_dump(), status_code=202)
        require_verified_sender(request, "report a change")
        await services.intake.record_changes((change,))
        return JSONResponse(ChangeTaken().model_dump(), status_code=202)

    return router


def _refusal(error: BadAlert | Refused) -> JSONResponse:
    """Return the error response.

    Like PagerDuty, it uses status 400 for errors that the other endpoints report as 422.
    """
    status, fault = (error.status, error.fault) if isinstance(error, Refused) else (400, convert_bad_alert(error))
    return JSONResponse(
        EventRefused(
            error=fault, errors=(f"{fault.field}: {fault.problem} (it is {fault.value}); {fault.remedy}",)
        ).model_dump(),
        status_code=status,
    )
