"""Defines absences: periods in which colleagues cover a person's on-call shifts."""

from datetime import datetime

from ..base import UtcDatetime, Value

DIRECT_PAGES = "direct pages"
"""Takes the place of a schedule's name for the pages that a person gets because a route or its team names them."""
COVER_REMOVED = "/removed"
"""Ends the key of an `absence.covered` event in which a colleague gave shifts back."""


class AgreedCover(Value):
    """A colleague who takes the shifts of an absent person, from the time `since`.

    Attributes:
        schedule: The schedule whose shifts they take, or `direct pages` for the routes and teams that name the absent
            person. If it is null, they take all of these.
    """

    person: str
    schedule: str | None = None
    since: UtcDatetime


class Absence(Value):
    """A period in which a person is away. They stay on call for each shift that nobody covers.

    This is the payload of `absence.added`, `absence.covered` and `absence.cancelled`. It does not include the reason.

    Attributes:
        time_zone: The time zone in which messages state the period.
        by: The person who entered the absence.
        covers: The colleagues who cover, in the order in which they agreed. The first who can take a shift gets it.
    """

    id: str
    person: str
    starts_at: UtcDatetime
    ends_at: UtcDatetime
    time_zone: str = "UTC"
    by: str
    covers: tuple[AgreedCover, ...] = ()

    @property
    def summary(self) -> str:
        """A sentence that states the person, the period and who covers."""
        times = f"from {self.starts_at:%Y-%m-%d %H:%M} to {self.ends_at:%Y-%m-%d %H:%M} UTC"
        covers = "".join(f", {each.person} covers {each.schedule or 'all schedules'}" for each in self.covers)
        return f"{self.person} is away {times}{covers}"

    def overlaps(self, start: datetime, end: datetime) -> bool:
        return self.starts_at < end and self.ends_at > start
