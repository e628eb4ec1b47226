"""Defines trial mode, in which real alerts page nobody while a team's old pager is still on duty."""

from datetime import datetime, timedelta

from ..alert import Severity
from ..base import UtcDatetime, Value

MAX_DAYS = 30
MAX_DURATION = timedelta(days=MAX_DAYS)
CLOCK_TOLERANCE = timedelta(minutes=1)
"""How far a worker's clock may be behind the clock of the worker that started trial mode."""


class TrialMode(Value):
    """One period of trial mode. This is the payload of `trial_mode.started`, `.changed` and `.ended`.

    Attributes:
        by, reason: Who made the last change, and the last reason given. Both are empty if trial mode ended by itself.
        latest_end: The time beyond which trial mode cannot be extended.
        is_reminded: Whether the admins have been reminded of `ends_at`.
        is_over: Whether the end has been recorded and announced. Paging resumes at `ends_at` even if it has not.
    """

    started_at: UtcDatetime
    ends_at: UtcDatetime
    latest_end: UtcDatetime
    by: str
    reason: str = ""
    is_reminded: bool = False
    is_over: bool = False

    def is_on(self, now: datetime) -> bool:
        """Return whether paging is off at this time. A clock that is set back cannot lengthen trial mode."""
        return not self.is_over and timedelta() < self.ends_at - now <= MAX_DURATION + CLOCK_TOLERANCE

    @property
    def end_text(self) -> str:
        """The end as text, which pages convert to the reader's time zone."""
        return format_utc_date_and_time(self.ends_at)

    @property
    def headline(self) -> str:
        """The sentence with which every page and message says that paging is off."""
        return f"Trial mode is on: paging is off until {self.end_text}."


class WithheldPage(Value):
    """A page that was not sent because of trial mode. This is the payload of `page.withheld`.

    Attributes:
        recipient: The person or shared channel. It is empty for a channel that gets every message.
        channels: The names of the channels on which the page would have been sent.
        step: The step of the route's escalation, counted from 1 in each round.
        round: The pass through the escalation's steps, counted from 1.
        is_fallback: Whether the page would have been sent because the route reaches nobody.
    """

    recipient: str
    channels: tuple[str, ...]
    alert: str
    severity: Severity
    step: int
    round: int = 1
    is_fallback: bool = False

    @property
    def who(self) -> str:
        """The recipient's name, or the channels' names if there is no recipient."""
        return self.recipient or ", ".join(self.channels)

    @property
    def stage(self) -> str:
        """The page's place in the escalation, such as `Step 2, round 3`."""
        step = f"Fallback step {self.step}" if self.is_fallback else f"Step {self.step}"
        return f"{step}, round {self.round}" if self.round > 1 else step


def format_utc_date_and_time(moment: datetime) -> str:
    """Format a UTC time as `5 Jan 2027 at 09:00 UTC`."""
    return f"{moment.day} {moment:%b %Y at %H:%M} UTC"
