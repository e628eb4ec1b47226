"""Finds out what a service answered to a message, because Apprise reports only success or failure.

`observed_requests` and `observed_smtplib` stand in for the two libraries. What is sent through them during a call of
`observe_delivery` decides its result. The libraries themselves are not changed.
"""
# ruff: noqa: ANN401 - the stand-ins pass their arguments on

import smtplib
import ssl
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial
from http import HTTPStatus
from http.client import responses
from types import SimpleNamespace
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import requests

from incident_commander.core.utilities.http import RoutingSession, describe_http_failure
from incident_commander.core.utilities.network import create_trusting_context
from incident_commander.core.utilities.retry_after import parse_retry_delay

from .mail_failures import NO_STARTTLS, explain_smtp_reply, explain_smtp_session_error
from .smtp_login import Smtp
from .twilio import API_HOST
from .twilio_api import read_field
from .twilio_errors import OPTED_OUT, explain_error, is_error_code

_ABOUT_THE_MESSAGE = frozenset({400, 413, 414, 422, 431})
_REMEDIES = {
    (301,): "update the address in its URL, or use the HTTPS form of its scheme, such as jsons",
    (400,): "it rejected either the message or a value in its URL",
    (401, 403): "check the credentials and the recipients in its URL",
    (404, 410): "check its URL",
}
_TWILIO_REMEDIES = {
    (400,): "check both phone numbers, and the logs in the Twilio Console",
    (401, 403, 404): "check the account SID and the auth token",
}
_UNEXPLAINED = "it did not accept the message; check that it is reachable and that its credentials are valid"
_SMTP_FIRST_ERROR, _SMTP_SEND_DATA, _SMTP_TOO_LARGE, _SMTP_FIRST_PERMANENT = 400, 354, 552, 500


class MessageRefusal(str):
    """The reason for a failure that concerns only one message. The channel may still accept other messages."""


class OptedOut(MessageRefusal):
    """The reason for a failure whose recipient, `number`, has blocked texts from Twilio."""

    number = ""


class Accepted(str):
    """The empty result of a message that Twilio has queued. `sids` has Twilio's ID of it for each recipient."""

    sids: Mapping[str, str]


class InternalError(str):
    """The reason for a failure with status 500. Either the service is down, or one message makes it fail."""


class RateLimit(str):
    """The reason for a failure whose response had a Retry-After header, which asks for a delay of `seconds`."""

    seconds = 0.0


@dataclass(slots=True)
class _Observation:
    fields: Mapping[str, str]
    has_sent: bool = False
    has_succeeded: bool = False
    last_smtp_code: int = 0
    failures: list[str] = field(default_factory=list)
    twilio_sids: dict[str, str] = field(default_factory=dict)


_observation: ContextVar[_Observation | None] = ContextVar("observation", default=None)


def observe_delivery(send: Callable[[], bool], fields: Mapping[str, str]) -> str:
    """Call `send`, and return an empty string if a request was sent and accepted, or else the reason for the failure.

    The reason never contains text from the request or the response, because both may contain the URL's secrets.

    Args:
        send: Sends a message through the observed clients, and returns whether it believes that it succeeded.
        fields: Form fields to add to each HTTP request, for options of a service that Apprise lacks.
    """
    seen = _Observation(fields)
    token = _observation.set(seen)
    try:
        succeeded = send()
    finally:
        _observation.reset(token)
    if seen.failures and not (succeeded and seen.has_succeeded):
        return seen.failures[0]
    if not seen.has_sent:
        return MessageRefusal("no request was sent for this message; check the recipients and the options in its URL")
    if succeeded and seen.twilio_sids:
        accepted = Accepted()
        accepted.sids = seen.twilio_sids
        return accepted
    return "" if succeeded else _UNEXPLAINED


def note_request() -> None:
    """Note that a request is being sent with a protocol whose answers are not observed."""
    _seen().has_sent = True


def _seen() -> _Observation:
    return _observation.get() or _Observation({})


def _request(function: str, *arguments: Any, **options: Any) -> requests.Response:
    """Call a function of `requests`, such as `post`, and note the answer."""
    seen = _seen()
    if seen.fields and isinstance(options.get("data"), dict):
        options["data"] = {**options["data"], **seen.fields}
    seen.has_sent = True
    try:
        with RoutingSession() as session:
            response: requests.Response = getattr(session, function)(*arguments, **options)
    except requests.RequestException as error:
        seen.failures.append(f"it could not be reached ({describe_http_failure(error)})")
        raise
    # After a permanent redirect, the client drops the message and only fetches the new address.
    moved = [each for each in response.history if each.status_code == HTTPStatus.MOVED_PERMANENTLY]
    if moved and response.request.method != response.history[0].request.method:
        seen.failures.append(_http_failure(moved[0]))
    elif response.ok:
        seen.has_succeeded = True
        if _is_from_twilio(response):
            seen.twilio_sids[_twilio_recipient(response)] = read_field(response, "sid")
    else:
        seen.failures.append(_http_failure(response))
    return response


def _is_from_twilio(response: requests.Response) -> bool:
    return urlsplit(response.url or "").hostname == API_HOST


def _twilio_recipient(response: requests.Response) -> str:
    return dict(parse_qsl(str(response.request.body))).get("To", "")


def _describe_status(response: requests.Response, twilio_code: str) -> str:
    status = response.status_code
    if is_error_code(twilio_code):
        return f"Twilio answered {status} with error {twilio_code}: {explain_error(twilio_code)}"
    service, remedies = ("Twilio", _TWILIO_REMEDIES) if _is_from_twilio(response) else ("it", _REMEDIES)
    remedy = next((f"; {remedy}" for statuses, remedy in remedies.items() if status in statuses), "")
    return f"{service} answered {status} ({responses.get(status, 'unknown status')}){remedy}"


def _http_failure(response: requests.Response) -> str:
    status = response.status_code
    twilio_code = read_field(response, "code") if _is_from_twilio(response) else ""
    reason = _describe_status(response, twilio_code)
    if twilio_code == OPTED_OUT:
        opted_out = OptedOut(reason)
        opted_out.number = _twilio_recipient(response)
        return opted_out
    # A web application firewall that objects to a message's text answers with a web page.
    is_blocked = status == HTTPStatus.FORBIDDEN and "html" in response.headers.get("content-type", "")
    if status in _ABOUT_THE_MESSAGE or is_blocked:
        return MessageRefusal(reason)
    if status == HTTPStatus.INTERNAL_SERVER_ERROR and "retry-after" not in response.headers:
        return InternalError(reason)
    if (seconds := parse_retry_delay(response.headers)) is None:
        return reason
    limit = RateLimit(reason)
    limit.seconds = seconds
    return limit


class _Smtp(Smtp):
    def connect(self, *arguments: Any, **options: Any) -> tuple[int, bytes]:
        try:
            return super().connect(*arguments, **options)
        except OSError as error:
            _seen().failures.append(explain_smtp_session_error(error))
            raise

    def starttls(self, *arguments: Any, **options: Any) -> tuple[int, bytes]:
        try:
            return super().starttls(*arguments, **options)
        except OSError as error:
            is_missing = isinstance(error, smtplib.SMTPNotSupportedError)
            _seen().failures.append(NO_STARTTLS if is_missing else explain_smtp_session_error(error))
            raise

    def login(self, *arguments: Any, **options: Any) -> tuple[int, bytes]:
        try:
            return super().login(*arguments, **options)
        except OSError as error:
            _seen().failures.append(explain_smtp_session_error(error))
            raise

    def getreply(self) -> tuple[int, bytes]:
        code, text = super().getreply()
        seen = _seen()
        is_about_data = seen.last_smtp_code == _SMTP_SEND_DATA
        seen.has_sent, seen.last_smtp_code = True, code
        seen.has_succeeded |= is_about_data and code < _SMTP_FIRST_ERROR
        if code >= _SMTP_FIRST_ERROR:
            is_refusal = code == _SMTP_TOO_LARGE or (is_about_data and code >= _SMTP_FIRST_PERMANENT)
            seen.failures.append((MessageRefusal if is_refusal else str)(explain_smtp_reply(code)))
        return code, text


class _SmtpOverTls(_Smtp, smtplib.SMTP_SSL):
    pass


_SENDING = ("request", "get", "head", "options", "post", "put", "patch", "delete")
observed_requests = SimpleNamespace(**vars(requests) | {name: partial(_request, name) for name in _SENDING})
observed_smtplib = SimpleNamespace(**vars(smtplib) | {"SMTP": _Smtp, "SMTP_SSL": _SmtpOverTls})
trusting_ssl = SimpleNamespace(**vars(ssl) | {"create_default_context": create_trusting_context})
