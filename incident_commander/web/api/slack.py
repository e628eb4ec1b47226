"""The endpoints for button presses, questions and slash commands in Slack, authenticated by Slack's signature."""

import logging
from typing import Literal
from urllib.parse import parse_qs, parse_qsl

from fastapi import APIRouter, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, JsonValue, TypeAdapter, ValidationError
from starlette.background import BackgroundTask

from incident_commander.core.access import BadReason, validate_reason
from incident_commander.core.access.rights import Forbidden
from incident_commander.core.access.slack_signature import SIGNATURE_HEADER, TIMESTAMP_HEADER, NotFromSlack
from incident_commander.core.store import UnknownIncident
from incident_commander.core.texts.wording import add_full_stop
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.incidents.fixing.approvals import NotAwaiting, NotPermitted
from incident_commander.incidents.people.assignment import acknowledge_own_share
from incident_commander.incidents.people.manual import NotPossible
from incident_commander.incidents.slack.commands import SlashCommand, SlashCommands
from incident_commander.incidents.slack.message import (
    NotOurs,
    Press,
    build_button_reply,
    build_public_reply,
    escape_slack_text,
    parse_button_press,
)
from incident_commander.incidents.slack.threads import SlackEvent, TooManyQuestions
from incident_commander.incidents.slack.users import SlackUser
from incident_commander.oncall.channels import SlackRefused
from incident_commander.oncall.decisions.entitlement import Entitlement

from .alerts.body import read_bytes
from .problems import Problem, Refused
from .services import ApiServices, SlackApp

_JSON: TypeAdapter[JsonValue] = TypeAdapter(JsonValue)
_FORM: dict[str, object] = {
    "requestBody": {
        "required": True,
        "content": {
            "application/x-www-form-urlencoded": {
                "schema": {
                    "type": "object",
                    "required": ["payload"],
                    "properties": {"payload": {"type": "string", "description": "The interaction, as JSON"}},
                }
            }
        },
    }
}
_COMMAND: dict[str, object] = {
    "requestBody": {
        "required": True,
        "content": {"application/x-www-form-urlencoded": {"schema": SlashCommand.model_json_schema()}},
    }
}
_EVENT: dict[str, object] = {
    "requestBody": {"required": True, "content": {"application/json": {"schema": {"type": "object"}}}}
}
_REFUSALS: dict[int | str, dict[str, object]] = {
    401: {"model": Problem, "description": "The request is not from Slack, is too old, or was received before."},
    403: {"model": Problem, "description": "No signing secret is set."},
    413: {"model": Problem, "description": "The body is too large."},
}

log = logging.getLogger(__name__)


class PressResult(BaseModel):
    """The result of a button press. The user who pressed the button receives the same text in Slack."""

    answered: bool
    outcome: str


class EventResult(BaseModel):
    """Acknowledges an event.

    Attributes:
        challenge: The challenge value from Slack's URL verification request, returned unchanged.
        queued: Whether the event is a new question that will be answered.
    """

    challenge: str
    queued: bool


class CommandResult(BaseModel):
    """The reply to a slash command. Slack shows it only to the user who sent the command."""

    response_type: Literal["ephemeral"] = "ephemeral"
    text: str


def build_slack_router(services: ApiServices) -> APIRouter:
    """Create the routes `POST /api/slack/actions`, `/api/slack/events` and `/api/slack/commands`."""
    router = APIRouter(tags=["approvals"])

    @router.post(
        "/api/slack/actions",
        response_model=PressResult,
        responses={
            **_REFUSALS,
            422: {"model": Problem, "description": "The payload is not from a button of this app."},
            503: {"model": Problem, "description": "Press again in a moment."},
        },
        summary="The interactivity request URL of the Slack app",
        openapi_extra=_FORM,
    )
    async def pressed(request: Request) -> JSONResponse:
        app, body = await _verify_request(services, request)
        try:
            press = parse_button_press(_payload(body))
        except NotOurs as error:
            raise Refused(
                422, "payload", "", str(error), "press a button in a message from this installation"
            ) from error
        heard = await _answer(services, app, press)
        reply = BackgroundTask(_reply, app, press, heard)
        return JSONResponse(heard.model_dump(), background=reply)

    @router.post(
        "/api/slack/events",
        responses={
            **_REFUSALS,
            403: {"model": Problem, "description": "No signing secret or no bot token is set."},
            422: {"model": Problem, "description": "The body is not an event."},
            503: {"model": Problem, "description": "Too many questions are waiting. Slack sends the event again."},
        },
        summary="The request URL for the events of the Slack app",
        openapi_extra=_EVENT,
    )
    async def happened(request: Request) -> EventResult:
        """Store a question so that the leader process can answer it later.

        The answer cannot be part of the response, because Slack waits only three seconds for a response.
        """
        app, body = await _verify_request(services, request)
        if app.threads is None:
            remedy = "set IC_SLACK_BOT_TOKEN and IC_SLACK_CHANNEL and start again"
            raise Refused(403, "request", "", "a webhook cannot reply in threads", remedy)
        try:
            event = SlackEvent.model_validate_json(body)
            mention = event.mention()
        except ValidationError as error:
            raise Refused(
                422, "body", "", "this is not an event from Slack", "send it from Slack's Events API"
            ) from error
        try:
            return EventResult(challenge=event.challenge, queued=bool(mention and await app.threads.receive(mention)))
        except TooManyQuestions as error:
            raise Refused(503, "request", "", str(error), "ask again in a minute") from error

    @router.post(
        "/api/slack/commands",
        responses={
            **_REFUSALS,
            422: {"model": Problem, "description": "The body is not a slash command."},
            503: {"model": Problem, "description": "Send the command again in a moment."},
        },
        summary="The request URL for the slash command of the Slack app",
        openapi_extra=_COMMAND,
    )
    async def commanded(request: Request) -> CommandResult:
        app, body = await _verify_request(services, request)
        return CommandResult(text=escape_slack_text(await _run_command(services, app, body)))

    return router


async def _run_command(services: ApiServices, app: SlackApp, body: bytes) -> str:
    try:
        sent = SlashCommand.model_validate(dict(parse_qsl(body.decode("utf-8"), max_num_fields=50)))
    except ValueError as error:
        raise Refused(422, "body", "", "this is not a slash command", "send it from Slack") from error
    user = SlackUser.recognise(services.routing, app.approvers, sent.user_id, sent.user_name)
    ops = services.notifications.page if services.notifications else "/ops"
    return await SlashCommands(services.database, services.intake, services.routing, ops, user).run(sent)


async def _verify_request(services: ApiServices, request: Request) -> tuple[SlackApp, bytes]:
    app = services.slack
    if app is None:
        remedy = "set IC_SLACK_SIGNING_SECRET to the app's signing secret and start again"
        raise Refused(403, "request", "", "answers from Slack are not configured", remedy)
    body = await read_bytes(request)
    try:
        app.signatures.verify(
            body, request.headers.get(TIMESTAMP_HEADER, ""), request.headers.get(SIGNATURE_HEADER, "")
        )
    except NotFromSlack as error:
        raise Refused(401, error.field, "", str(error), error.remedy) from error
    await services.operations.personal_channels.load()  # so that a revocation or a change of roles applies at once
    return app, body


def _payload(body: bytes) -> JsonValue:
    try:
        (payload,) = parse_qs(body.decode("utf-8"), strict_parsing=True, max_num_fields=10)["payload"]
        return _JSON.validate_json(payload)
    except (ValueError, KeyError, ValidationError) as error:
        raise NotOurs("the form has no field `payload` with JSON") from error


async def _answer(services: ApiServices, app: SlackApp, press: Press) -> PressResult:
    try:
        return PressResult(answered=True, outcome=await _apply(services, app, press))
    except UnknownIncident:
        return PressResult(
            answered=False, outcome="This incident is unknown here; the message is from another installation."
        )
    except BadReason as refusal:
        return PressResult(
            answered=False, outcome=f"Not answered: {refusal}. Write it into the field, then press again."
        )
    except (NotAwaiting, NotPermitted, NotPossible, Forbidden, OutOfBounds) as refusal:
        return PressResult(answered=False, outcome=add_full_stop(f"Not answered: {refusal}"))


async def _apply(services: ApiServices, app: SlackApp, press: Press) -> str:
    routing, username = services.routing, press.by.removesuffix(f" (Slack {press.user_id})")
    user = SlackUser.recognise(routing, app.approvers, press.user_id, username)
    responder = user.build_responder(press.by)
    entitlement = Entitlement(services.database, routing, responder)
    if not (press.pressed == "take" and user.channels and await entitlement.was_paged(press.incident_id)):
        user.require_role()
    reason = validate_reason(press.reason, required=press.pressed in ("deny", "close"))
    if press.pressed == "take":
        await entitlement.to_respond(press.incident_id, only_acknowledges=True)
        share = await acknowledge_own_share(services.database, routing, press.incident_id, responder, reason)
        async with services.database.read() as unit:
            title = (await unit.incidents.get(press.incident_id)).title
        if share.only_answers:
            return f"{press.by} has joined as a responder: {title}"
        return f"Acknowledged by {press.by}{' for their own team' if share.others else ''}: {title}"
    if press.pressed == "close":
        await entitlement.to_respond(press.incident_id, only_acknowledges=False)
        await entitlement.to_close(press.incident_id)
        closed = await services.operations.manual.close(press.incident_id, press.by, reason)
        return f"Closed by {press.by}: {closed.title}"
    if not user.rights.has_somewhere("approve"):
        raise Forbidden("your account needs the approver role")
    denied = press.pressed == "deny"
    earlier = await services.operations.approvals.answer(
        press.incident_id,
        press.plan,
        "denied" if denied else "approved",
        press.by,
        reason,
        "class" if press.pressed == "approve_class" else "plan",
        shown=press.shown,
        responder=responder,
        requested_at=press.requested_at,
    )
    return f"{'Denied' if denied else 'Approved'} by {earlier.by if earlier else press.by}."


async def _reply(app: SlackApp, press: Press, heard: PressResult) -> None:
    if app.slack is None:
        return
    taken = heard.answered and press.pressed == "take"
    message = build_public_reply(heard.outcome) if taken else build_button_reply(heard.outcome, replace=heard.answered)
    try:
        await app.slack.reply(press.reply_to, message)
    except SlackRefused as refusal:
        log.warning("incident=<%s>, reason=<%s> | the result could not be sent to Slack", press.incident_id, refusal)
