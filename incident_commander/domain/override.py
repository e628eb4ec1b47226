"""An override: one person is on call for a schedule for some time, in place of whoever the schedule names."""

from .base import UtcDatetime, Value


class Override(Value):
    """Payload of `override.set` and `override.removed`. It applies for `starts_at <= t < ends_at`.

    Attributes:
        by: Who added it.
    """

    id: str
    schedule: str
    person: str
    starts_at: UtcDatetime
    ends_at: UtcDatetime
    reason: str = ""
    by: str

    @property
    def summary(self) -> str:
        """Who is on call for what, and when."""
        times = f"from {self.starts_at:%Y-%m-%d %H:%M} to {self.ends_at:%Y-%m-%d %H:%M} UTC"
        return f"{self.person} is on call for {self.schedule} {times}" + (f": {self.reason}" if self.reason else "")
