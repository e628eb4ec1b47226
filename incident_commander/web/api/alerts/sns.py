"""Receives alerts from Amazon SNS.

The endpoint is an HTTPS subscription to a topic that CloudWatch or an Alertmanager publishes to.
"""

from collections.abc import Callable
from datetime import UTC, datetime

from fastapi import APIRouter, Request, Response
from pydantic import JsonValue

from incident_commander.alerts import BadAlert, Parsed, read_envelope, read_notification
from incident_commander.alerts.sources.sns import SnsEnvelope

from ..guards.sender_check import SNS_ACCOUNT
from ..problems import Problem, convert_bad_alert
from ..services import ApiServices
from .requests import (
    REFUSALS,
    AlertsAnswer,
    build_alert_body_schema,
    build_intake_response,
    read_alerts,
    report_refusal,
    take_in,
)

_ENVELOPE: JsonValue = {
    "type": "object",
    "required": [
        "Type", "MessageId", "TopicArn", "Message", "Timestamp", "SignatureVersion", "Signature", "SigningCertURL"
    ],
    "properties": {
        "Type": {"type": "string", "enum": ["Notification", "SubscriptionConfirmation", "UnsubscribeConfirmation"]},
        "MessageId": {"type": "string"},
        "TopicArn": {"type": "string"},
        "Subject": {"type": ["string", "null"]},
        "Message": {"type": "string", "description": "Plain text, or the JSON of an alarm or an EventBridge event"},
        "Timestamp": {"type": "string", "format": "date-time"},
        "SignatureVersion": {"type": "string", "enum": ["1", "2"]},
        "Signature": {"type": "string", "description": "Base64"},
        "SigningCertURL": {"type": "string", "format": "uri"},
        "Token": {"type": "string"},
        "SubscribeURL": {"type": "string", "format": "uri"},
    },
}  # fmt: skip
_ABOUT = "SNS sends `text/plain`; the content type is ignored. Raw message delivery must be off."


def build_sns_router(services: ApiServices) -> APIRouter:
    """Create the route `POST /api/alerts/sns`."""
    router = APIRouter(tags=["alerts"])

    @router.post(
        "/api/alerts/sns",
        response_model=AlertsAnswer,
        responses={**REFUSALS, 403: {"model": Problem, "description": "The envelope could not be verified."}},
        summary="A message from Amazon SNS, with a verified signature",
        openapi_extra=build_alert_body_schema(_ABOUT, _ENVELOPE, "text/plain"),
    )
    async def sns(request: Request) -> Response:
        return await receive_sns_message(request, services, read_notification)

    return router


async def receive_sns_message(
    request: Request, services: ApiServices, read: Callable[[SnsEnvelope, datetime], Parsed]
) -> Response:
    """Verify a message from SNS. Then store the alerts that `read` finds in it, or confirm its subscription."""
    envelope = await read_alerts(request, services, read_envelope)
    now = datetime.now(UTC)
    await services.sns.verify(envelope, now)
    request.scope[SNS_ACCOUNT] = envelope.account
    if envelope.type == "Notification":
        try:
            parsed = read(envelope, now)
        except BadAlert as error:
            report_refusal(request, services, convert_bad_alert(error))
            raise
    elif envelope.type == "UnsubscribeConfirmation":
        # Do not open its SubscribeURL: that would renew the subscription that was just ended.
        parsed = Parsed((), notes=(f"{envelope.topic_arn} sends nothing here any more",))
    else:
        await services.sns.confirm(envelope)
        parsed = Parsed((), notes=(f"the subscription to {envelope.topic_arn} is confirmed",))
    return build_intake_response(await take_in(request, services, parsed))
