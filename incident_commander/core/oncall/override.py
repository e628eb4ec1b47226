"""Defines on-call overrides, in which one person temporarily replaces whoever is scheduled."""

from ..base import UtcDatetime, Value


class Override(Value):
    """A temporary change of who is on call, from `starts_at` until `ends_at`.

    This is the payload of `override.set` and `override.removed`, which leaves out the reason.

    Attributes:
        replaces: The only person who is taken off call. If it is null, everybody who is scheduled is replaced.
        by: The person who added the override.
    """

    id: str
    schedule: str
    person: str
    replaces: str | None = None
    starts_at: UtcDatetime
    ends_at: UtcDatetime
    reason: str = ""
    by: str

    @property
    def summary(self) -> str:
        """A sentence that states the person on call, the schedule and the period."""
        times = f"from {self.starts_at:%Y-%m-%d %H:%M} to {self.ends_at:%Y-%m-%d %H:%M} UTC"
        return f"{self.person} is on call for {self.schedule}{self.in_place_of} {times}"

    @property
    def in_place_of(self) -> str:
        """The words ` in place of NAME`, or an empty string if everybody is replaced."""
        return f" in place of {self.replaces}" if self.replaces else ""
