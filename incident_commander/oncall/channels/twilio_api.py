"""Reads an account and the status of a message from Twilio's API.

The calls block. They use `requests`, as Apprise does, so that the same proxy and certificates apply.
"""

import logging
from http import HTTPStatus
from urllib.parse import quote

import requests

from incident_commander.core.utilities.http import RoutingSession, describe_http_failure

from .twilio import API_HOST, TwilioLine, TwilioLogin
from .twilio_errors import ACCOUNT_SUSPENDED, TRIAL_ACCOUNT, DeliveryReport, explain_error, is_error_code

TIMEOUT_SECONDS = 10.0
_REJECTED = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND)
_WRONG_LOGIN_CODES = ("20003", "20404")

log = logging.getLogger(__name__)


def check_account(login: TwilioLogin) -> str:
    """Return why an account cannot send pages, or an empty string if no problem is found."""
    try:
        response = _get(login, ".json")
    except requests.RequestException as error:
        return (
            f"Twilio could not be reached ({describe_http_failure(error)}); "
            f"check that this server can connect to {API_HOST}"
        )
    if response.status_code != HTTPStatus.OK:
        return _explain_refused_login(response)
    if read_field(response, "status") in ("suspended", "closed"):
        return explain_error(ACCOUNT_SUSPENDED)
    return explain_error(TRIAL_ACCOUNT) if read_field(response, "type") == "Trial" else ""


def fetch_report(line: TwilioLine, sid: str) -> DeliveryReport | None:
    """Return the current status of a text message or a call, or None if Twilio does not give it."""
    try:
        response = _get(line.login, f"/{'Calls' if line.is_call else 'Messages'}/{quote(sid, safe='')}.json")
        response.raise_for_status()
    except requests.RequestException as error:
        log.warning(
            "reason=<%s> | the status of a test page could not be read from Twilio", describe_http_failure(error)
        )
        return None
    return DeliveryReport(line.is_call, read_field(response, "status"), read_field(response, "error_code"))


def read_field(response: requests.Response, name: str) -> str:
    """Return a field of Twilio's JSON as text. It is empty if it is missing, as in a proxy's error page."""
    try:
        content = response.json()
    except ValueError:
        return ""
    return str(content.get(name) or "") if isinstance(content, dict) else ""


def _explain_refused_login(response: requests.Response) -> str:
    code = read_field(response, "code")
    if is_error_code(code) and code not in _WRONG_LOGIN_CODES:
        return f"Twilio answered {response.status_code} with error {code}: {explain_error(code)}"
    if response.status_code in _REJECTED:
        return (
            "Twilio rejected the account SID or the auth token; "
            "copy both from the Twilio Console, and check that the account is active"
        )
    return f"Twilio answered {response.status_code}; try again later"


def _get(login: TwilioLogin, path: str) -> requests.Response:
    url = f"https://{API_HOST}/2010-04-01/Accounts/{login.account_sid}{path}"
    with RoutingSession() as session:
        return session.get(url, auth=(login.user, login.secret), timeout=TIMEOUT_SECONDS, allow_redirects=False)
