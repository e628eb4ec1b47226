"""Defines the records of an AWS account that a diagnosis may lack, because AWS delivers them late."""

from datetime import datetime, timedelta

from ..base import UtcDatetime, Value
from ..telemetry import Gap

USUAL_DELAY = timedelta(minutes=6)
"""CloudTrail delivers a call after about five minutes, and a five-minute metric arrives a minute after its period."""
MAX_DELAY = timedelta(minutes=16)
"""CloudTrail delivers nearly all calls within 15 minutes, and what was read from it is cached for another minute."""


class LateRecords(Value):
    """What a diagnosis still waits for.

    Attributes:
        read_at: When the account was read.
        until: When the last record that matters will have arrived.
        lacks_author: Whether the change that is blamed is not in CloudTrail yet.
    """

    read_at: UtcDatetime
    until: UtcDatetime
    lacks_author: bool = False

    def next_check(self, last_check: datetime) -> datetime | None:
        """Return when more records can have arrived since the last check, or None if all had arrived by then."""
        usually_at = self.until - MAX_DELAY + USUAL_DELAY
        return next((at for at in (usually_at, self.until) if at > last_check), None)

    @property
    def gap(self) -> Gap | None:
        """The notice for the reader of the diagnosis, or None if all records had time to arrive."""
        if self.read_at >= self.until:
            return None
        reason = f"changes shortly before {self.read_at:%H:%M} UTC may be missing, because CloudTrail reports them late"
        return Gap(signal="changes", reason=reason, remedy=f"they will have arrived by {self.until:%H:%M} UTC")
