"""The endpoints for Twilio's webhooks, authenticated by Twilio's signature."""

from typing import Annotated, Any
from urllib.parse import parse_qsl

from fastapi import APIRouter, Path, Request, Response

from incident_commander.core.store import Database
from incident_commander.incidents.people.phone_answers import PhoneAnswers, Phones
from incident_commander.oncall.channels.twilio import TwilioAccount, ask_for_key, build_sms_twiml, build_voice_twiml
from incident_commander.oncall.channels.twilio_errors import DeliveryReport
from incident_commander.oncall.replies.urls import KEYS_PATH, REPORTS_PATH, TEXTS_PATH
from incident_commander.oncall.service import Notifications

from .alerts.body import read_bytes
from .problems import BodyTooLarge, Problem, Refused

SIGNATURE_HEADER = "X-Twilio-Signature"
MAX_FORM_BYTES = 64 * 1024
"""Twilio's largest request is a message of 1,600 characters, each of which takes up to 12 bytes in a form."""

PageKey = Annotated[str, Path(pattern="^[0-9a-f]{32}$", description="Identifies the page.")]
_RESPONSES: dict[int | str, dict[str, Any]] = {
    200: {"content": {"text/xml": {}}, "description": "Instructions for Twilio, in TwiML."},
    401: {"model": Problem, "description": "The signature is missing or wrong."},
    413: {"model": Problem, "description": "The body is too large."},
}


class Twiml(Response):
    """Instructions for Twilio."""

    media_type = "text/xml"


def build_twilio_router(database: Database, notifications: Notifications) -> APIRouter:
    """Create the routes for text messages, key presses and delivery reports."""
    router = APIRouter(tags=["on call"], default_response_class=Response, responses=_RESPONSES)
    answers = PhoneAnswers(database, notifications)

    @router.post(TEXTS_PATH, summary="The webhook URL for the incoming messages of a Twilio number")
    async def twilio_text(request: Request) -> Twiml:
        account, form = await _signed_form(answers, request, TEXTS_PATH)
        phones = Phones(person=form.get("From", ""), twilio=form.get("To", ""))
        return Twiml(
            build_sms_twiml(await answers.text(account, phones, form.get("Body", ""), form.get("OptOutType", "")))
        )

    @router.post(f"{KEYS_PATH}/{{page}}", summary="Receive from Twilio the key that a person pressed during a call")
    async def twilio_key(request: Request, page: PageKey) -> Twiml:
        path = f"{KEYS_PATH}/{page}"
        account, form = await _signed_form(answers, request, path)
        if words := await answers.key_press(account, page, form.get("To", ""), form.get("Digits", "")):
            return Twiml(build_voice_twiml(f"{words} Goodbye."))
        return Twiml(ask_for_key(notifications.sent_pages.base + path, "That key is not an option"))

    @router.post(f"{REPORTS_PATH}/{{page}}", summary="Receive Twilio's delivery report for a text message or a call")
    async def twilio_report(request: Request, page: PageKey) -> Twiml:
        account, form = await _signed_form(answers, request, f"{REPORTS_PATH}/{page}")
        status = form.get("MessageStatus") or form.get("CallStatus", "")
        report = DeliveryReport("MessageStatus" not in form, status, form.get("ErrorCode", ""))
        await answers.report(account, page, Phones(person=form.get("To", ""), twilio=form.get("From", "")), report)
        return Twiml(build_sms_twiml(""))

    return router


async def _signed_form(answers: PhoneAnswers, request: Request, path: str) -> tuple[TwilioAccount, dict[str, str]]:
    """Return the account that signed a request, and the request's fields. Raises Refused."""
    body = await read_bytes(request)
    if len(body) > MAX_FORM_BYTES:
        raise BodyTooLarge(MAX_FORM_BYTES)
    fields = parse_qsl(body.decode(errors="replace"), keep_blank_values=True)
    account = answers.signer(path, fields, request.headers.get(SIGNATURE_HEADER, ""))
    if account is None:
        remedy = "give Twilio this path under IC_BACKEND_URL or IC_PUBLIC_URL, and check the channel's auth token"
        raise Refused(401, SIGNATURE_HEADER, "", "the signature is missing or wrong", remedy)
    return account, dict(fields)
