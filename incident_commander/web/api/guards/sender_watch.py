"""Tells `KnownSenders` whether each request to an alert endpoint was accepted or refused."""

from dataclasses import dataclass

from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from incident_commander.core.access.senders import DOCTOR_AGENT, list_sent_tokens
from incident_commander.web.setup.known_senders import KnownSenders

from .sender_check import HAS_ADMIN_TOKEN, SENDER_SECRET, UNPROVEN, identify_sender, is_unverified_sender

PROOF_FAILED = "incident_commander.proof_failed"
"""The ASGI scope key that marks a refusal for the credentials in a body, whose status is not 401 or 403."""
PARTLY_REFUSED = "incident_commander.partly_refused"
"""The ASGI scope key that marks a successful request of which a part was refused, because its sender is not known."""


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
    sender, scope = identify_sender(request, path), request.scope
    if sender.program == DOCTOR_AGENT:
        return
    if is_unverified_sender(request):
        is_refused = status == 401 or PARTLY_REFUSED in scope
        if is_refused or status < 300:
            senders.note_unverified(sender, is_refused=is_refused)
        return
    sender.has_own_proof = UNPROVEN in scope or HAS_ADMIN_TOKEN in scope or path.startswith("/integrations/")
    if status < 300:
        sender.fingerprint = senders.secret.compute_fingerprint(scope[SENDER_SECRET])
        senders.note_accepted(sender)
    elif status in (401, 403) or scope.get(PROOF_FAILED):
        senders.note_refused(sender, list_sent_tokens(request))
