"""Decides whether a request may send alerts, and whether its sender may also end them."""

import re
from collections.abc import Awaitable, Callable
from functools import partial

from fastapi import Request
from starlette.requests import HTTPConnection

from incident_commander.alerts.sources.pagerduty import ROUTING_KEY_CHARACTERS
from incident_commander.core.access.alert_secret import resolve_alert_access
from incident_commander.core.access.identity import Identity, find_client_address
from incident_commander.core.access.senders import SenderAuthenticator, UnknownSender, read_opsgenie_api_key
from incident_commander.core.settings import AlertAccess
from incident_commander.web.setup.known_senders import KnownSender, KnownSenders

from ..alerts.body import MAX_OWN_BYTES, read_bytes

KEY_NAME = "incident_commander.key_name"
"""The ASGI scope key that holds the name of a sender's API key in IC_ALERT_SECRETS."""
HAS_SECRET = "incident_commander.has_secret"
"""The ASGI scope key that records whether the sender of a change event presented a valid secret.

If routing keys are required, this value authenticates senders that do not have a routing key.
"""
UNPROVEN = "incident_commander.unproven"
"""The ASGI scope key that marks a request whose credentials are in its body, and have therefore not been checked."""
SENDER_SECRET = "incident_commander.sender_secret"
"""The ASGI scope key that marks a sender's request. It holds the sender's valid secret, or no bytes."""
HAS_ADMIN_TOKEN = "incident_commander.has_admin_token"
"""The ASGI scope key that marks a sender's request with an admin's token."""
SNS_ACCOUNT = "incident_commander.sns_account"
"""The ASGI scope key that holds the AWS account of the topic in a verified SNS message."""
_MUST_BE_AMONG = "incident_commander.must_be_among"
"""The ASGI scope key that holds the `KnownSenders`, if the sender has no credentials and only those may end alerts."""

SEND_SECRET = (
    'send the header "Authorization: Bearer SECRET", or add ?token=SECRET to the URL. Admins see the secret in Setup, '
    'and "incident-commander alerts secret" prints it on the server'
)

_SNS_PATH = "/api/alerts/sns"
_NOT_PLAIN = re.compile(r"[^A-Za-z0-9 -]")
_NOT_IN_ADDRESS = re.compile(r"[^0-9a-f.:]")
_PORT = re.compile(r"(\.\d+|\]):\d+$")
_TOPIC_ACCOUNT = re.compile(r":(\d{12}):")
_MAX_NAME_LENGTH = 45
_OPSGENIE_ENDPOINTS = ("/v2/alerts", "/v2/heartbeats")


class SenderCheck:
    """Checks the credentials of requests to the alert endpoints, and records the result in their ASGI scope."""

    def __init__(self, identity: Identity, known: KnownSenders | None) -> None:
        self._identity, self._known = identity, known
        settings = identity.settings
        self._senders = SenderAuthenticator(settings.alert_secrets)
        self._checks_its_senders = {
            _SNS_PATH: bool(settings.sns_topics),
            **dict.fromkeys(("/v2/enqueue", "/v2/change/enqueue"), bool(settings.pagerduty_routing_keys)),
        }
        keys = (key for key in settings.pagerduty_routing_keys if len(key.get_secret_value()) == ROUTING_KEY_CHARACTERS)
        secrets = {f"sender {at}": key for at, key in enumerate((*keys, *settings.alert_secrets.values()))}
        self._deployers = SenderAuthenticator(secrets)

    async def admit(self, request: Request, path: str) -> None:
        """Admit a request, or raise UnknownSender if it lacks a secret that is required."""
        body = partial(read_bytes, request)
        access = await self._read_access()
        request.scope[SENDER_SECRET] = b""
        if self._checks_its_senders.get(path):
            request.scope[UNPROVEN] = True
            if path == "/v2/change/enqueue":
                has_secret = bool(await self._find_secret(self._deployers, request, body))
                request.scope[HAS_SECRET] = has_secret or await self._identity.has_admin_token(request)
            return
        length = request.headers.get("content-length", "")
        # Reading a large body for its signature would refuse a sender that needs no secret.
        may_read = access == "secret" or (length.isdecimal() and float(length) <= MAX_OWN_BYTES)
        request.scope[SENDER_SECRET] = await self._find_secret(self._senders, request, body if may_read else _no_body)
        request.scope[KEY_NAME] = self._senders.name_of(read_opsgenie_api_key(request))
        if request.scope[SENDER_SECRET]:
            return
        if await self._identity.has_admin_token(request):
            request.scope[HAS_ADMIN_TOKEN] = True
        elif access == "known" and self._known is not None:
            request.scope[_MUST_BE_AMONG] = self._known
        elif access != "anybody":
            request.scope[SENDER_SECRET] = await self._find_new_secret(request)
            if not request.scope[SENDER_SECRET]:
                raise UnknownSender("Authorization", "this request has no valid alert secret", SEND_SECRET)

    async def may_start_alerts(self, request: Request) -> bool:
        """Return whether a request to any path could start an alert, judging by its headers and its URL."""
        if "origin" in request.headers:
            return False
        if await self._read_access() != "secret" or await self._find_secret(self._senders, request, _no_body):
            return True
        return await self._identity.has_admin_token(request)

    async def _read_access(self) -> AlertAccess:
        if self._known is not None and not self._known.secret.is_loaded:
            await self._known.load()  # Otherwise, a worker that has just started would refuse its known senders.
        return resolve_alert_access(self._identity.settings, self._known.secret if self._known else None)

    async def _find_secret(
        self, secrets: SenderAuthenticator, request: Request, body: Callable[[], Awaitable[bytes]]
    ) -> bytes:
        return await secrets.find_secret(request, body, self._known.secret.value if self._known else "")

    async def _find_new_secret(self, request: Request) -> bytes:
        """Return the request's secret if another process has created it since this worker last looked."""
        if self._known is None or self._known.secret.value:
            return b""
        await self._known.secret.load()
        return await self._find_secret(self._senders, request, partial(read_bytes, request))


def is_unverified_sender(request: HTTPConnection) -> bool:
    """Return whether the sender of an admitted request may only start alerts."""
    known: KnownSenders | None = request.scope.get(_MUST_BE_AMONG)
    return known is not None and not known.is_known(identify_sender(request, request.scope["path"]))


def build_unverified_refusal(what: str) -> UnknownSender:
    """Return the error for a sender that may only start alerts. `what` is what it tried, such as `end an alert`."""
    remedy = f"{SEND_SECRET}. An admin can also mark this sender as known in Setup"
    return UnknownSender("Authorization", f"only a known sender may {what}", remedy)


def require_verified_sender(request: HTTPConnection, what: str) -> None:
    """Raise UnknownSender if the sender may only start alerts. `what` is as in `build_unverified_refusal`."""
    if is_unverified_sender(request):
        raise build_unverified_refusal(what)


def identify_sender(request: HTTPConnection, path: str) -> KnownSender:
    """Return the program, the address and the endpoint of a request."""
    if path == _SNS_PATH and (account := _find_sns_account(request)):
        # All customers of SNS share its addresses.
        return KnownSender(program="Amazon SNS", address=f"account {account}", endpoint=path)
    program = request.headers.get("user-agent", "").partition("/")[0]  # without the version, which upgrades change
    return KnownSender(
        program=_NOT_PLAIN.sub("", program[:_MAX_NAME_LENGTH]) or "an unnamed program",
        address=_find_address(request),
        endpoint=next(filter(path.startswith, _OPSGENIE_ENDPOINTS), path),
    )


def _find_sns_account(request: HTTPConnection) -> str:
    """Return the account in the signed message. The header names it for a request that was refused before that."""
    claimed = _TOPIC_ACCOUNT.search(request.headers.get("x-amz-sns-topic-arn", ""))
    return str(request.scope.get(SNS_ACCOUNT, claimed[1] if claimed else ""))


def _find_address(request: HTTPConnection) -> str:
    """Return the sender's address. Behind an untrusted proxy, strangers would otherwise share it with the senders."""
    client = find_client_address(request)
    hops = ",".join(request.headers.getlist("x-forwarded-for"))
    last_hop = _NOT_IN_ADDRESS.sub("", _PORT.sub(r"\1", hops.rpartition(",")[2].strip()[:_MAX_NAME_LENGTH]))
    return f"{last_hop} via {client}" if last_hop and client == request.scope.get("peer") else client


async def _no_body() -> bytes:
    return b""
