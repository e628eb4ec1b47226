"""Authenticates the senders of alerts, either by a secret sent as a token or by an HMAC signature of the body."""

import base64
import contextlib
import hmac
from collections.abc import Awaitable, Callable, Mapping

from pydantic import SecretStr
from starlette.requests import HTTPConnection

from ..alert import Alert
from ..settings import BadSettings, Settings
from .alert_secret import AlertSecret, resolve_alert_access
from .authenticator import Unauthenticated
from .token import MIN_TOKEN_LENGTH

SIGNATURE_HEADERS = ("X-Signature-256", "X-Hub-Signature-256", "X-Grafana-Alerting-Signature", "Sentry-Hook-Signature")
"""The headers that may contain the hexadecimal HMAC-SHA256 of the body, optionally prefixed with `sha256=`."""
DOCTOR_AGENT = "incident-commander-doctor"
"""The user agent with which `doctor` provokes a refusal. It never becomes a known sender."""


class UnknownSender(Unauthenticated):
    """Raised when a request with alerts carries neither a valid secret nor a valid signature."""


class SenderAuthenticator:
    """Authenticates alert sources by their secrets. Raises BadSettings if a secret is short enough to be guessed."""

    def __init__(self, secrets: Mapping[str, SecretStr]) -> None:
        for source, secret in secrets.items():
            if len(secret.get_secret_value()) < MIN_TOKEN_LENGTH:
                raise BadSettings(
                    f"IC_ALERT_SECRETS: the secret of {source} has fewer than {MIN_TOKEN_LENGTH} characters; "
                    "create one with `openssl rand -hex 24`"
                )
        self._secrets = [secret.get_secret_value().encode() for secret in secrets.values()]
        self._names = list(secrets)

    def name_of(self, key: str) -> str:
        """Return the name under which a secret is configured, or an empty string if it is not."""
        named = zip(self._names, self._secrets, strict=True)
        return next((name for name, secret in named if hmac.compare_digest(secret, key.encode())), "")

    async def find_secret(self, request: HTTPConnection, body: Callable[[], Awaitable[bytes]], also: str = "") -> bytes:
        """Return the valid secret that a request has or is signed with, or no bytes. The secret `also` is valid too."""
        secrets = [*self._secrets, also.encode()] if also else self._secrets
        tokens = list_sent_tokens(request) if secrets else []
        signed = (request.headers[name] for name in SIGNATURE_HEADERS if name in request.headers)
        if sent := next((secret for secret in secrets if _is_among(secret, tokens)), b""):
            return sent
        if not secrets or not (signatures := [each.lower().removeprefix("sha256=").encode() for each in signed]):
            return b""
        raw = await body()
        return next(
            (key for key in secrets if _is_among(hmac.digest(key, raw, "sha256").hex().encode(), signatures)), b""
        )


def is_sender_authenticated(settings: Settings, alert: Alert, secret: AlertSecret | None = None) -> bool:
    """Return whether an alert's source accepts only authenticated senders, or a person has declared the incident."""
    if alert.is_unverified:
        return False
    if alert.is_declared or resolve_alert_access(settings, secret) == "secret":
        return True
    own_proofs = {"sns": settings.sns_topics, "pagerduty": settings.pagerduty_routing_keys}
    return bool(own_proofs.get(alert.source))


def read_opsgenie_api_key(request: HTTPConnection) -> str:
    """Return the API key of an Opsgenie-style request, checking every location that Opsgenie supports.

    Return an empty string if there is none.
    """
    scheme, _, key = request.headers.get("authorization", "").strip().partition(" ")
    if scheme.lower() == "basic":
        # Opsgenie ignores colons, so the key may be the user, the password, or all of it.
        with contextlib.suppress(ValueError):  # not base64, so it is taken as it is
            key = base64.b64decode(key).decode().strip().strip(":").rpartition(":")[2]
    return key.strip() or request.query_params.get("apiKey", "") or request.query_params.get("token", "")


def list_sent_tokens(request: HTTPConnection) -> list[bytes]:
    """Return what a request has in each place that can hold a secret."""
    scheme, _, value = request.headers.get("authorization", "").partition(" ")
    found = [value.strip().encode("latin-1"), request.query_params.get("token", "").encode()]
    found += [request.headers.get("x-gitlab-token", "").encode("latin-1"), read_opsgenie_api_key(request).encode()]
    if scheme.lower() == "basic":
        with contextlib.suppress(ValueError):  # not base64, so it proves nothing
            found.append(base64.b64decode(value).partition(b":")[2])
    return found


def _is_among(known: bytes, shown: list[bytes]) -> bool:
    return any(hmac.compare_digest(known, other) for other in shown)
