"""Verifies the signature (version 0) of requests from Slack, and rejects expired and replayed requests.

https://docs.slack.dev/authentication/verifying-requests-from-slack
"""

import hashlib
import hmac
import math
import time
from collections.abc import Callable

from cachetools import TTLCache
from pydantic import SecretStr

from .authenticator import Unauthenticated

SIGNATURE_HEADER = "X-Slack-Signature"
TIMESTAMP_HEADER = "X-Slack-Request-Timestamp"
FRESH_SECONDS = 300
"""The maximum difference between a request's timestamp and this machine's clock. Slack recommends this value."""


class NotFromSlack(Unauthenticated):
    """Raised when a request cannot be verified as coming from Slack.

    `field` is the invalid header, and `remedy` says what to do.
    """


class SlackSignatures:
    """Verifies the requests of one Slack app.

    Signatures are remembered in memory until they expire, so a process that has just started would accept a replay of a
    recent request. Such a replay is harmless, because it only repeats an answer that was already given, and each answer
    is counted only once.
    """

    def __init__(self, secret: SecretStr, now: Callable[[], float] = time.time) -> None:
        self._secret = secret
        self._now = now
        self._seen: TTLCache[str, None] = TTLCache(math.inf, 2 * FRESH_SECONDS, now)

    def verify(self, body: bytes, timestamp: str, signature: str) -> None:
        """Check that Slack sent this body recently and that the request is not a replay.

        Args:
            timestamp: The X-Slack-Request-Timestamp header, in seconds since 1970.
            signature: The X-Slack-Signature header: `v0=` followed by the hexadecimal HMAC-SHA256 of
                `v0:timestamp:body`.

        Raises:
            NotFromSlack: The signature is wrong, or the request is too old or was received before.
        """
        # Check the signature first: an unsigned request must not learn anything else.
        if not hmac.compare_digest(sign(self._secret, body, timestamp).encode(), signature.encode("utf-8", "replace")):
            raise NotFromSlack(
                SIGNATURE_HEADER,
                "the signature is missing or does not match the body and time",
                "set IC_SLACK_SIGNING_SECRET to the signing secret of the app that sends this",
            )
        if not timestamp.isascii() or not timestamp.isdigit() or abs(self._now() - int(timestamp[:16])) > FRESH_SECONDS:
            raise NotFromSlack(
                TIMESTAMP_HEADER,
                f"the request was signed more than {FRESH_SECONDS} s before or after the current time",
                "press the button again; if that does not help, check this machine's clock",
            )
        if signature in self._seen:
            raise NotFromSlack(SIGNATURE_HEADER, "this request was received before", "press the button again")
        self._seen[signature] = None


def sign(secret: SecretStr, body: bytes, timestamp: str) -> str:
    """Return the signature that Slack computes for a request body (signature version 0)."""
    base = b"v0:" + timestamp.encode("utf-8", "replace") + b":" + body
    return "v0=" + hmac.new(secret.get_secret_value().encode(), base, hashlib.sha256).hexdigest()
