"""Signs and verifies links that let a person acknowledge an incident or cover a shift without signing in."""

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from urllib.parse import quote

from incident_commander.core.base import IncidentId

PATH = "/api/ack"
COVER_PATH = "/api/cover"
VALID_FOR = timedelta(hours=24)
_EXPIRY_BYTES, _SIGNATURE_BYTES = 4, 14
"""The sizes in bytes of the expiry time and the signature in a link's token.

Together they encode to 24 characters, so that the link and the subject fit in one SMS.
"""


class BadLink(Exception):
    """A link cannot be used. The message says why."""


class Links:
    """The links of an installation. Each is valid for one person, one incident or absence, and a limited time.

    Args:
        seal: Returns the installation's HMAC of a message, in hex.
        base: The URL of the API.
        count_revocations: Returns how often a person's account was revoked. Each revocation ends their earlier links.
    """

    def __init__(self, seal: Callable[[bytes], str], base: str, count_revocations: Callable[[str], int]) -> None:
        self._count_revocations = count_revocations
        self._seal = seal
        self._base = base

    def link(self, incident_id: IncidentId, person: str, now: datetime) -> str:
        """Return the acknowledgement URL for a person in the routes file."""
        token = self._token(b"acknowledge", incident_id, person, now + VALID_FOR)
        return f"{self._base}{PATH}/{quote(incident_id, safe='')}/{token}"

    def person(self, incident_id: IncidentId, token: str, people: Iterable[str], now: datetime) -> str:
        """Return the person for whom a link was created.

        Raises:
            BadLink: The link was altered or has expired, or its person was revoked or removed from the routes file.
        """
        return self._person(b"acknowledge", incident_id, token, people, now)

    def cover_link(self, absence_id: str, person: str, until: datetime) -> str:
        """Return the URL at which a colleague can take the shifts of an absence."""
        return f"{self._base}{COVER_PATH}/{absence_id}/{self._token(b'cover', absence_id, person, until)}"

    def colleague(self, absence_id: str, token: str, people: Iterable[str], now: datetime) -> str:
        """Return the person for whom a `cover_link` was created. Raises BadLink as `person` does."""
        return self._person(b"cover", absence_id, token, people, now)

    def _token(self, purpose: bytes, subject: str, person: str, until: datetime) -> str:
        expiry = int(until.timestamp()).to_bytes(_EXPIRY_BYTES)
        return urlsafe_b64encode(expiry + self._signature(purpose, subject, person, expiry)).decode()

    def _person(self, purpose: bytes, subject: str, token: str, people: Iterable[str], now: datetime) -> str:
        try:
            signed = urlsafe_b64decode(token)
        except ValueError:
            signed = b""
        expiry, signature = signed[:_EXPIRY_BYTES], signed[_EXPIRY_BYTES:]
        matching = (
            each for each in people if hmac.compare_digest(self._signature(purpose, subject, each, expiry), signature)
        )
        if (person := next(matching, None)) is None:
            raise BadLink("This link is not valid. Check that you copied all of it, and that you still have access.")
        if datetime.fromtimestamp(int.from_bytes(expiry), UTC) < now:
            raise BadLink("This link has expired. Use the link in a newer message, or sign in.")
        return person

    def _signature(self, purpose: bytes, subject: str, person: str, expiry: bytes) -> bytes:
        revocations = self._count_revocations(person)
        signed = (subject, person, revocations) if revocations else (subject, person)
        message = purpose + b"\0" + expiry + repr(signed).encode()
        return bytes.fromhex(self._seal(message))[:_SIGNATURE_BYTES]
