"""Tells `KnownSenders` whether each request to an alert endpoint was accepted or refused."""

import re
from dataclasses import dataclass

from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from incident_commander.core.access.identity import find_client_address
from incident_commander.core.access.senders import DOCTOR_AGENT, list_sent_tokens
from incident_commander.web.setup.known_senders import KnownSender, KnownSenders

from .gate import SENDER_SECRET, UNPROVEN

PROOF_FAILED = "incident_commander.proof_failed"
"""The ASGI scope key that marks a refusal for the credentials in a body, whose status is not 401 or 403."""

_NOT_PLAIN = re.compile(r"[^A-Za-z0-9 -]")
_NOT_IN_ADDRESS = re.compile(r"[^0-9a-f.:]")
_PORT = re.compile(r"(\.\d+|\]):\d+$")
_MAX_NAME_LENGTH = 45
_OPSGENIE_ENDPOINTS = ("/v2/alerts", "/v2/heartbeats")


@dataclass(frozen=True, slots=True)
class SenderWatch:
    """Middleware that watches the status of the requests that the gate has marked as a sender's."""

    app: ASGIApp
    senders: KnownSenders | None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        path = scope.get("path", "")  # A route may change it.

        async def watch(message: Message) -> None:
            if self.senders and SENDER_SECRET in scope and message["type"] == "http.response.start":
                _note_response(self.senders, HTTPConnection(scope), path, message["status"])
            await send(message)

        await self.app(scope, receive, watch)


def _note_response(senders: KnownSenders, request: HTTPConnection, path: str, status: int) -> None:
    program = request.headers.get("user-agent", "").partition("/")[0]  # without the version, which upgrades change
    sender = KnownSender(
        program=_NOT_PLAIN.sub("", program[:_MAX_NAME_LENGTH]) or "an unnamed program",
        address=_find_address(request),
        endpoint=next(filter(path.startswith, _OPSGENIE_ENDPOINTS), path),
        fingerprint=senders.secret.compute_fingerprint(request.scope[SENDER_SECRET]) if status < 300 else "",
        has_own_proof=UNPROVEN in request.scope or path.startswith("/integrations/"),
    )
    if status < 300 and program != DOCTOR_AGENT:
        senders.note_accepted(sender)
    elif status in (401, 403) or request.scope.get(PROOF_FAILED):
        senders.note_refused(sender, list_sent_tokens(request))


def _find_address(request: HTTPConnection) -> str:
    """Return the sender's address. Behind an untrusted proxy, strangers would otherwise share it with the senders."""
    client = find_client_address(request)
    hops = ",".join(request.headers.getlist("x-forwarded-for"))
    last_hop = _NOT_IN_ADDRESS.sub("", _PORT.sub(r"\1", hops.rpartition(",")[2].strip()[:_MAX_NAME_LENGTH]))
    return f"{last_hop} via {client}" if last_hop and client == request.scope.get("peer") else client
