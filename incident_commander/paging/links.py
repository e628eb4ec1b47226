"""Signs and verifies links that let a person acknowledge an incident without signing in."""

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from urllib.parse import quote

from ..domain.base import IncidentId

PATH = "/api/ack"
VALID_FOR = timedelta(hours=24)
_EXPIRY_BYTES, _SIGNATURE_BYTES = 4, 14
"""The sizes in bytes of the expiry time and the signature in a link's token.

Together they encode to 24 characters, so that the link and the subject fit in one SMS.
"""


class BadLink(Exception):
    """A link cannot be used. The message says why."""


class Links:
    """The acknowledgement links of an installation. Each is valid for one person, one incident and a limited time.

    Args:
        seal: Returns the installation's HMAC of a message, in hex.
        base: The URL of the API.
    """

    def __init__(self, seal: Callable[[bytes], str], base: str) -> None:
        self._seal = seal
        self._base = base

    def link(self, incident_id: IncidentId, person: str, now: datetime) -> str:
        """Return the acknowledgement URL for a person in the routes file."""
        expiry = int((now + VALID_FOR).timestamp()).to_bytes(_EXPIRY_BYTES)
        token = urlsafe_b64encode(expiry + self._signature(incident_id, person, expiry)).decode()
        return f"{self._base}{PATH}/{quote(incident_id, safe='')}/{token}"

    def person(self, incident_id: IncidentId, token: str, people: Iterable[str], now: datetime) -> str:
        """Return the person for whom a link was created.

        Raises:
            BadLink: The link was altered or has expired, or its person has been removed from the routes file.
        """
        try:
            signed = urlsafe_b64decode(token)
        except ValueError:
            signed = b""
        expiry, signature = signed[:_EXPIRY_BYTES], signed[_EXPIRY_BYTES:]
        matching = (
            each for each in people if hmac.compare_digest(self._signature(incident_id, each, expiry), signature)
        )
        if (person := next(matching, None)) is None:
            raise BadLink("This link is not valid. Check that you copied all of it.")
        if datetime.fromtimestamp(int.from_bytes(expiry), UTC) < now:
            raise BadLink("This link has expired. Use the link in a newer message, or sign in.")
        return person

    def _signature(self, incident_id: IncidentId, person: str, expiry: bytes) -> bytes:
        message = b"acknowledge\0" + expiry + repr((incident_id, person)).encode()
        return bytes.fromhex(self._seal(message))[:_SIGNATURE_BYTES]
