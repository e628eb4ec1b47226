"""Converts Grafana OnCall's schedules, with their overrides and shift swaps."""

from collections.abc import Collection, Iterator, Sequence
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from incident_commander.oncall.importing import model
from incident_commander.oncall.schedules.turns import OnCallCover, split_at_period_bounds

from . import shapes
from .irregular import list_single_shifts
from .rotations import Recurrence, convert_recurring_shift

_INVALID = (ZoneInfoNotFoundError, ValueError, OSError, OverflowError)
_ADVICE = "Check the schedule on the On call page, and add or change a layer for this shift."
_UNEVEN = "is hourly and limited to some days. Grafana OnCall can leave gaps in those, so the turns here may differ"


def convert_grafana_schedule(
    schedule: shapes.GrafanaSchedule,
    shifts: Sequence[shapes.GrafanaShift],
    swaps: Sequence[shapes.Swap],
    final_shifts: tuple[model.ImportedShift, ...] | None,
    people: Collection[str],
    now: datetime,
    findings: list[model.ImportFinding],
) -> model.ImportedSchedule:
    """Convert a schedule, given the shifts and the swaps of all schedules, and the IDs of the pageable users."""

    def report(problem: str, advice: str) -> None:
        findings.append(model.ImportFinding(kind="schedule", subject=schedule.title, problem=problem, advice=advice))

    rotations: list[model.ImportedRotation] = []
    overrides: list[OnCallCover] = []
    for shift in _shifts_of(schedule, shifts):
        try:
            if shift.type == "override":
                overrides.append(_override(shift, people))
                continue
            converted, problem = _rotations(Recurrence.of(shift, schedule, now))
        except _INVALID:
            converted, problem = [], "was not imported, because its times or its recurrence rule cannot be used here"
        rotations += converted
        if problem:
            report(f"The shift {shift.title!r} {problem}.", _ADVICE)
    own_swaps = [each for each in swaps if each.schedule == schedule.id and each.swap_end > now]
    if any(each.status == "open" for each in own_swaps):
        problem = "Swap requests that nobody has taken were not imported, so the people who asked stay on call."
        report(problem, "Ask them to select “I am away” on the On call page to request cover again.")
    return model.ImportedSchedule(
        id=schedule.id,
        name=schedule.title,
        time_zone=schedule.time_zone or "UTC",
        rotations=tuple(rotations),
        overrides=(*_together(overrides, now), *_taken(own_swaps)),
        ical=schedule.ical_url_primary or "",
        ical_overrides="" if schedule.enable_web_overrides else schedule.ical_url_overrides or "",
        final_shifts=final_shifts,
    )


def _shifts_of(schedule: shapes.GrafanaSchedule, shifts: Sequence[shapes.GrafanaShift]) -> list[shapes.GrafanaShift]:
    has_overrides = schedule.type == "web" or schedule.enable_web_overrides
    listed = set(schedule.shifts)
    own = [each for each in shifts if each.id in listed or each.schedule == schedule.id]
    return sorted(
        (each for each in own if has_overrides or each.type != "override"), key=lambda each: (each.start, each.id)
    )


def _rotations(recurrence: Recurrence) -> tuple[list[model.ImportedRotation], str]:
    """Return a shift's rotations, and the end of a sentence about what was not converted."""
    if not any(recurrence.groups) or recurrence.has_ended:
        return [], ""
    if (rotations := convert_recurring_shift(recurrence)) is not None:
        shift = recurrence.shift
        is_uneven = shift.frequency == "hourly" and shift.by_day and len(recurrence.groups) > 1
        return rotations, _UNEVEN if is_uneven else ""
    rotations, last_day = list_single_shifts(recurrence)
    problem = f"repeats in a way that a layer cannot, such as monthly. Its turns were imported only up to {last_day}"
    return rotations, problem if last_day else ""


def _override(shift: shapes.GrafanaShift, people: Collection[str]) -> OnCallCover:
    zone = ZoneInfo(shift.time_zone or "UTC")
    start, end = shift.start, shift.start + timedelta(seconds=shift.duration)
    users = tuple(each for each in shift.users if each in people)
    return OnCallCover(start.replace(tzinfo=zone), end.replace(tzinfo=zone), users)


def _together(overrides: Sequence[OnCallCover], now: datetime) -> Iterator[model.ImportedOverride]:
    """Yield overrides that do not overlap. In Grafana OnCall, the people of overlapping ones are all on call."""
    current = [each for each in overrides if each.people and each.end > max(now, each.start)]
    if not current:
        return
    for start, end, active in split_at_period_bounds(
        current, min(each.start for each in current), max(each.end for each in current)
    ):
        if people := sorted({person for each in active for person in each.people}):
            yield model.ImportedOverride(people=tuple(people), starts_at=start, ends_at=end)


def _taken(swaps: Sequence[shapes.Swap]) -> Iterator[model.ImportedOverride]:
    for swap in sorted(swaps, key=lambda each: each.created_at):
        if swap.benefactor and swap.status == "taken":
            yield model.ImportedOverride(
                people=(swap.benefactor,), replaces=swap.beneficiary, starts_at=swap.swap_start, ends_at=swap.swap_end
            )
