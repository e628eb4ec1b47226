"""Sends messages to one browser with Web Push (RFC 8030), encrypted (RFC 8291) and signed with VAPID (RFC 8292)."""

import asyncio
import json
import re
from base64 import urlsafe_b64decode
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from http import HTTPStatus
from typing import Self

import requests
from cryptography.hazmat.primitives.asymmetric import ec
from webpush import WebPush
from webpush.types import WebPushSubscription
from webpush.vapid import VAPID

from .answers import observe_delivery, observed_requests
from .channel import TIMEOUT_SECONDS, BadChannel, Channel
from .connection_checks import ConnectionCheck
from .message import COMMAND, LINK, Message

KNOWN_SERVICES = (
    "https://fcm.googleapis.com",
    "https://*.push.services.mozilla.com",
    "https://*.push.apple.com",
    "https://*.notify.windows.com",
)
"""The origins of the push services of Chrome, Firefox, Safari and Edge."""
TTL_SECONDS = 3600
"""How long a push service keeps a message for a device that is offline."""

_TITLE_BYTES, _BODY_BYTES = 300, 1000
"""These limits keep a message below the 4,096 bytes that every push service accepts, even after JSON escaping."""
_AUTH_BYTES = 16
_ENDPOINT = re.compile(r"(https?://[a-z0-9.-]+(?::[0-9]{1,5})?)/[!-~]{1,2000}")
_EXPIRED = (HTTPStatus.NOT_FOUND, HTTPStatus.GONE)
_REFUSED = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)
_PLACEHOLDER_CONTACT = "incident-commander@example.com"
"""The contact that replaces one at a private host name, which Apple refuses (web-push-libs/web-push issue 947)."""
_PUBLIC_DOMAIN = re.compile(r".+\.(?!(?:local|localhost|internal|invalid)$)[a-z][a-z0-9-]+")
_LINK_LINE = re.compile(rf"(?:Acknowledge|Incident|Runbook|Dashboard|Panel): {LINK.pattern}")
"""A line that Incident Commander adds to a message only for its link."""


@dataclass(frozen=True, slots=True)
class PushKey:
    """The installation's VAPID key pair in PEM format, and the public key in the form that browsers need."""

    private: bytes = field(repr=False)
    public: bytes
    for_browsers: str

    @classmethod
    def generate(cls) -> Self:
        """Create a new key pair."""
        return cls(*VAPID.generate_keys())


@dataclass(frozen=True, slots=True, repr=False)
class Subscription:
    """The address and the encryption keys that a browser got from its push service. All three are secret."""

    endpoint: str
    p256dh: str
    auth: str

    def check(self, services: Sequence[str]) -> None:
        """Raise BadChannel unless the keys are valid and the push service is a known one or is in `services`."""
        if (found := _ENDPOINT.fullmatch(self.endpoint)) is None:
            raise BadChannel("the address of the push subscription is not valid; add the device again")
        if not any(fnmatchcase(found[1], each.lower().rstrip("/")) for each in (*KNOWN_SERVICES, *services)):
            raise BadChannel(f"{found[1][:100]} is not a known push service; an admin can add it to IC_PUSH_SERVICES")
        try:
            ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), urlsafe_b64decode(f"{self.p256dh}=="))
            is_valid = len(urlsafe_b64decode(f"{self.auth}==")) == _AUTH_BYTES
        except ValueError:
            is_valid = False
        if not is_valid:
            raise BadChannel("the keys of the push subscription are not valid; add the device again")


@dataclass(frozen=True, slots=True)
class PushSender:
    """What all push messages of an installation share.

    Attributes:
        contact: The email address by which push services identify the sender.
        services: The origins of the push services that are allowed in addition to the known ones.
    """

    key: PushKey
    contact: str
    services: Sequence[str]

    @property
    def contacts(self) -> tuple[str, ...]:
        """The contacts to try in turn. A host name that looks public may still be private, such as `ic.corp`."""
        looks_public = _PUBLIC_DOMAIN.fullmatch(self.contact.partition("@")[2])
        return (self.contact, _PLACEHOLDER_CONTACT) if looks_public else (_PLACEHOLDER_CONTACT,)


class PushChannel(Channel):
    """Sends messages to one device. Unlike other channels, it does not use Apprise.

    Args:
        expired: Called when the push service reports that the subscription no longer exists.
    """

    def __init__(
        self, name: str, subscription: Subscription, sender: PushSender, expired: Callable[[], Awaitable[None]]
    ) -> None:
        self.name, self.person, self.is_later_contact = name, "", False
        self._schema = "push"
        self._subscription, self._sender, self._expired = subscription, sender, expired
        self._threads = ThreadPoolExecutor(2, "push")

    def fits(self, message: Message) -> bool:
        """Return True, because a list of incidents is shortened, and its notification opens the whole list."""
        return True

    async def probe(self) -> ConnectionCheck:
        """Return an inconclusive result, because only a message can test a subscription."""
        return ConnectionCheck()

    async def send(self, message: Message) -> str:
        try:
            self._subscription.check(self._sender.services)
        except BadChannel as error:
            return str(error)
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                status, failure = await asyncio.get_running_loop().run_in_executor(self._threads, self._post, message)
        except TimeoutError:
            return f"it did not answer within {TIMEOUT_SECONDS:g} s"
        if status in _EXPIRED:
            await self._expired()
            return "its subscription has expired; add the device again on the account page"
        if HTTPStatus.MULTIPLE_CHOICES <= status < HTTPStatus.BAD_REQUEST:
            return f"the push service answered {status}, and redirects are not followed"
        if status in _REFUSED:
            return f"the push service answered {status}; check the server's clock, or add the device again"
        return failure

    def _post(self, message: Message) -> tuple[int, str]:
        """Return the response's status, or 0 if there was no response, and the reason for a failure."""
        for contact in self._sender.contacts:
            status, failure = self._post_as(contact, message)
            if status not in _REFUSED:
                break
        return status, failure

    def _post_as(self, contact: str, message: Message) -> tuple[int, str]:
        to, key, status = self._subscription, self._sender.key, 0
        keys = {"p256dh": to.p256dh, "auth": to.auth}
        request = WebPush(key.private, key.public, contact, TTL_SECONDS).get(
            payload_of(message), WebPushSubscription.model_validate({"endpoint": to.endpoint, "keys": keys})
        )
        headers = {name: str(value) for name, value in request.headers.items()}
        headers |= {"urgency": "high" if message.urgent else "normal", "content-type": "application/octet-stream"}

        def post() -> bool:
            nonlocal status
            try:
                with observed_requests.post(
                    to.endpoint,
                    request.encrypted,
                    headers=headers,
                    timeout=TIMEOUT_SECONDS,
                    allow_redirects=False,
                    stream=True,
                ) as response:
                    status = response.status_code
                    return bool(response.ok)
            except requests.RequestException:
                return False  # `observe_delivery` has the reason

        failure = observe_delivery(post, {})
        return status, failure


def payload_of(message: Message) -> bytes:
    """Return the JSON that the service worker shows."""
    lines = (line for line in message.body.splitlines() if not _is_unusable(line, message))
    payload = {
        "title": _cut(message.subject, _TITLE_BYTES),
        "body": _cut("\n".join(filter(None, lines)), _BODY_BYTES),
        "url": message.link,
        "tag": message.key,
        "urgent": message.urgent and not message.ending,
    }
    return json.dumps(payload, ensure_ascii=False).encode()


def _is_unusable(line: str, message: Message) -> bool:
    """Return whether a line is only a link or a command of ours, which cannot be used in a notification."""
    is_own_page = message.link and line.startswith(message.link) and LINK.fullmatch(line)
    return bool(is_own_page or _LINK_LINE.fullmatch(line) or line.startswith(COMMAND))


def _cut(text: str, max_bytes: int) -> str:
    encoded = re.sub(r"[\x00-\x09\x0b-\x1f]", " ", text).encode(errors="replace")
    return encoded[:max_bytes].decode(errors="ignore") + ("..." if len(encoded) > max_bytes else "")
