"""Defines what a step of a route can say apart from its recipients: when it pages, and whose turn it is."""

from collections.abc import Iterator
from typing import Any, Literal, Self

from pydantic import Field, model_validator

from incident_commander.core.base import Value
from incident_commander.core.texts.wording import format_duration
from incident_commander.core.utilities.hours import HoursList

MAX_WAIT_MINUTES = 24 * 60
"""A day. Longer waits are written as hours to wait for."""
MAX_COUNTED_ALERTS = 1000
"""The most alerts that a step can wait for, because the time of each one is kept in memory."""


class StepOptions(Value):
    """The options of one step. It waits for its minutes, then for its alerts, and then for its hours.

    The steps after it wait too.

    Attributes:
        number: The step: 1 is the route's `notify`, 2 is the first entry in its `then`, and so on.
        wait_minutes: How long the step waits before it pages, in addition to the wait after the previous step.
        wait_for_hours: The step waits until the time is within one of these hours.
        min_alerts: The step waits until the incident has had this many alerts on the route. Repeats count.
        min_alerts_within_minutes: Only the alerts that were received within this time of each other count.
        take_turns: Whether the step pages only the next of its people and schedules each time.
        rules: Which of each person's rules the step uses. By default, the alert's severity decides.
    """

    number: int = Field(ge=1)
    wait_minutes: float = Field(default=0, ge=0, le=MAX_WAIT_MINUTES, exclude_if=lambda minutes: not minutes)
    wait_for_hours: HoursList = Field(default=(), exclude_if=lambda hours: not hours)
    min_alerts: int = Field(default=1, ge=1, le=MAX_COUNTED_ALERTS, exclude_if=lambda count: count == 1)
    min_alerts_within_minutes: float | None = Field(
        default=None, gt=0, le=7 * MAX_WAIT_MINUTES, exclude_if=lambda minutes: minutes is None
    )
    take_turns: bool = Field(default=False, exclude_if=lambda takes_turns: not takes_turns)
    rules: Literal["urgent", "ordinary"] | None = Field(default=None, exclude_if=lambda rules: rules is None)

    def __repr_args__(self) -> Iterator[tuple[str | None, Any]]:
        # A route's key and its digest contain this text, so an option that is added later must not change it.
        fields = type(self).model_fields
        for name, value in super().__repr_args__():
            if name == "wait_for_hours" and value:
                yield name, [hours.written for hours in value]
            elif name is not None and value != fields[name].default:
                yield name, value

    @property
    def can_hold(self) -> bool:
        """Whether the step can hold an alert back."""
        return bool(self.wait_minutes or self.wait_for_hours or self.min_alerts > 1)

    def describe_count(self) -> str:
        """Return the alerts that the step waits for, such as `3 alerts within 10 min`."""
        minutes = self.min_alerts_within_minutes
        within = f" within {format_duration(60 * minutes)}" if minutes else ""
        return f"{self.min_alerts:,} alerts{within}"

    def describe_wait(self) -> str:
        """Return what the step waits for, such as `30 min, then 3 alerts`, or an empty string if it does not wait."""
        parts = [format_duration(60 * self.wait_minutes)] if self.wait_minutes else []
        if self.min_alerts > 1:
            parts.append(self.describe_count())
        if self.wait_for_hours:
            parts.append(" or ".join(f"the hours {hours.written}" for hours in self.wait_for_hours))
        return ", then ".join(parts)

    @model_validator(mode="after")
    def _time_has_count(self) -> Self:
        if self.min_alerts_within_minutes is not None and self.min_alerts == 1:
            raise ValueError("'min_alerts_within_minutes' needs 'min_alerts', which must be at least 2")
        return self
