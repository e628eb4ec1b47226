"""Computes until when the options of a step hold an alert back."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta

from incident_commander.core.utilities.hours import WeeklyHours

from ..routes.routing import Chain
from ..routes.step_options import StepOptions


@dataclass(frozen=True, slots=True)
class StepHold:
    """A step that does not page yet. `until` is None if it waits for more alerts."""

    options: StepOptions
    until: datetime | None


def find_step_hold(
    steps: Sequence[StepOptions], ready_at: datetime, alert_times: Sequence[datetime], now: datetime
) -> StepHold | None:
    """Return what holds back the last of these steps, or None if it may page as soon as it is ready.

    Args:
        steps: The step that would page, preceded by the steps that are skipped because they have no recipients.
        ready_at: When the step would page if no step had options.
        alert_times: When the route's alerts were received, in order.
    """
    hold, at = None, ready_at
    for options in steps:
        before = at
        at += timedelta(minutes=options.wait_minutes)
        if not _has_enough_alerts(options, alert_times):
            return StepHold(options, None)
        if options.wait_for_hours:
            # The hours of a skipped step need only have begun once, or two steps might never be open together.
            at = find_start_of_hours(options.wait_for_hours, max(at, now) if options is steps[-1] else at)
        if at > max(before, now):
            hold = StepHold(options, at)
    return hold


def remove_step_holds(chain: Chain, indexes: Collection[int]) -> Chain:
    """Return a chain in which the steps with these indexes hold nothing back.

    A chain with exact times is left as it is, because Grafana OnCall applies every wait each time that it is reached.
    """
    if chain.has_exact_times:
        return chain
    options = (StepOptions(number=own.number) if index in indexes else own for index, own in enumerate(chain.options))
    return replace(chain, options=tuple(options))


def remove_alert_thresholds(steps: Sequence[StepOptions]) -> tuple[StepOptions, ...]:
    """Return options with which no step waits for more alerts. Their other waits still apply."""
    return tuple(options.updated({"min_alerts": 1, "min_alerts_within_minutes": None}) for options in steps)


def find_start_of_hours(hours: Sequence[WeeklyHours], at: datetime) -> datetime:
    """Return the first moment from `at` on that is within any of these hours."""
    starts: list[datetime] = []
    for period in hours:
        if at in period:
            return at
        midnight = at.astimezone(period.zone).replace(hour=0, minute=0, second=0, microsecond=0)
        for days in range(15):  # a change of the clocks can skip a short period in one week
            start = midnight + timedelta(days=days, minutes=period.start)
            starts += (start.replace(fold=fold).astimezone(UTC) for fold in (0, 1))
    return min((start for start in starts if start > at and any(start in period for period in hours)), default=at)


def _has_enough_alerts(options: StepOptions, times: Sequence[datetime]) -> bool:
    if options.min_alerts == 1:
        return True
    spans = [last - first for first, last in zip(times, times[options.min_alerts - 1 :], strict=False)]
    minutes = options.min_alerts_within_minutes
    return bool(spans) and (minutes is None or min(spans) <= timedelta(minutes=minutes))
