"""Encodes and decodes the request IDs that Opsgenie clients use to poll the status of a request.

Each request is processed before the response is sent, so the result can be encoded in the request ID. Any worker can
then report the status without storing it.
"""

import re
import uuid
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import NamedTuple

from incident_commander.core.base import Fingerprint

ACTIONS = {
    "create": ("Create", "Created alert"),
    "close": ("Close", "Closed"),
    "acknowledge": ("Acknowledge", "Acknowledged"),
    "notes": ("Add Note", "Note added"),
    "tags": ("Add Tags", "Tags added"),
    "details": ("Add Details", "Details added"),
    "message": ("Update Message", "Message updated"),
    "description": ("Update Description", "Description updated"),
    "priority": ("Update Priority", "Priority updated"),
}
"""Maps the last segment of each action's path to the action's name and its status after success."""


class _Result(NamedTuple):
    success: bool
    status: str


# Zabbix stops polling only for a success or for statuses that begin like `noalias` and `closed`.
RESULTS = {
    "done": _Result(True, ""),
    "noted": _Result(True, "The incident has alerts of other senders, so the acknowledgement was stored as a note"),
    "noalias": _Result(False, "There is no open alert with this alias"),
    "unknown": _Result(False, "Alert does not exist"),
    "closed": _Result(False, "Alert is already closed"),
}
NO_ALERT = Fingerprint("0" * 32)

_FORM = re.compile(
    rf"([0-9a-f]{{8}}(?:-[0-9a-f]{{4}}){{3}}-[0-9a-f]{{12}})-([0-9]{{16}})-({'|'.join(ACTIONS)})-({'|'.join(RESULTS)})"
)


@dataclass(frozen=True, slots=True)
class RequestId:
    """A processed request.

    Attributes:
        action: A key of ACTIONS.
        result: A key of RESULTS.
    """

    alert: Fingerprint
    action: str
    result: str
    at: datetime

    def __str__(self) -> str:
        return f"{uuid.UUID(self.alert)}-{round(self.at.timestamp() * 1e6)}-{self.action}-{self.result}"

    @classmethod
    def parse(cls, text: str) -> RequestId | None:
        """Parse a request ID. Return None if this server did not generate it."""
        if (parts := _FORM.fullmatch(text)) is None:
            return None
        at = datetime.fromtimestamp(int(parts[2]) / 1e6, UTC)
        return cls(Fingerprint(uuid.UUID(parts[1]).hex), parts[3], parts[4], at)

    @property
    def status(self) -> str:
        """A human-readable description of the result."""
        return RESULTS[self.result].status or ACTIONS[self.action][1]
