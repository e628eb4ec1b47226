"""The endpoint for PagerDuty's v3 webhooks, authenticated by PagerDuty's signature."""

import logging

from fastapi import APIRouter, Request
from pydantic import BaseModel, ValidationError

from incident_commander.core.base import JsonObject
from incident_commander.core.texts.messages import format_validation_error
from incident_commander.incidents.people.pagerduty import EVENT_TYPES, WebhookEvent
from incident_commander.oncall.channels.pagerduty import AlertsUnreadable

from .alerts.body import read_bytes
from .problems import Problem, Refused
from .services import ApiServices

SIGNATURE_HEADER = "X-PagerDuty-Signature"

log = logging.getLogger(__name__)


class WebhookResult(BaseModel):
    """The result of a webhook: either the change that it made or the reason that it was ignored."""

    outcome: str


def build_pagerduty_webhook_router(services: ApiServices) -> APIRouter:
    """Create the route `POST /api/pagerduty/webhook`.

    The route returns status 200 even for events that it cannot use, because PagerDuty disables a subscription that
    receives errors.
    """
    router = APIRouter(tags=["incidents"])

    @router.post(
        "/api/pagerduty/webhook",
        summary="The URL of a PagerDuty v3 webhook subscription",
        responses={
            401: {"model": Problem, "description": "The signature is missing or wrong."},
            403: {"model": Problem, "description": "No signing secret is set."},
            413: {"model": Problem, "description": "The body is too large."},
            422: {"model": Problem, "description": "The body is not a v3 webhook."},
            503: {"model": Problem, "description": "Send it again later."},
        },
    )
    async def received(request: Request) -> WebhookResult:
        webhooks = services.pagerduty_webhooks
        remedy = "add the subscription's secret to IC_PAGERDUTY_WEBHOOK_SECRETS and start again"
        if webhooks is None:
            raise Refused(403, "request", "", "webhooks from PagerDuty are not configured", remedy)
        body = await read_bytes(request)
        if not webhooks.is_signed(body, request.headers.get(SIGNATURE_HEADER, "")):
            raise Refused(401, SIGNATURE_HEADER, "", "the signature is missing or wrong", remedy)
        event = _event_of(body)
        if event is None:
            return WebhookResult(outcome="ignored: this type of event is not used")
        try:
            return WebhookResult(outcome=await webhooks.apply(event))
        except AlertsUnreadable as error:
            log.warning("event=<%s>, reason=<%s> | a PagerDuty webhook was not applied", event.id, error)
            if error.temporary:
                raise Refused(503, "event.data.id", event.data.id, str(error), "send it again later") from error
            return WebhookResult(outcome=f"ignored: {error}")

    return router


class _Webhook(BaseModel):
    event: JsonObject


def _event_of(body: bytes) -> WebhookEvent | None:
    try:
        event = _Webhook.model_validate_json(body).event
        return WebhookEvent.model_validate(event) if event.get("event_type") in EVENT_TYPES else None
    except ValidationError as error:
        raise Refused(422, "body", "", format_validation_error(error), "use a v3 webhook subscription") from error
