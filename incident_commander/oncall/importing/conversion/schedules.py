"""Converts an imported schedule to a schedule of the routes file and its overrides."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from pydantic import ValidationError

from incident_commander.core.oncall.override import Override
from incident_commander.core.texts.wording import format_count
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.schedules.model import MAX_LAYERS, Layer, Schedule
from incident_commander.oncall.schedules.wording import format_schedule_time

from .. import model
from ..sources.source import COMPARED_PERIOD
from .schedules_gaps import find_deleted_user_gaps, has_planned_gaps
from .schedules_layers import UNUSABLE, convert_rotation_to_layer
from .schedules_overrides import (
    IMPORTED_PREFIX,
    ScheduleReplacement,
    clip_changes_outside,
    compute_override_changes,
    convert_changes_to_overrides,
    replaces_everybody,
)
from .schedules_readings import choose_rotation_readings, is_clock_change_unproven

FILL_TURNS = "Give those turns to somebody else on the On call page."
_ADD_A_LAYER = "Add a layer for it on the On call page."


@dataclass(frozen=True, slots=True)
class ConvertedSchedule:
    """The result of converting one schedule.

    Attributes:
        document: The `[schedules.NAME]` table, or None if the schedule cannot exist here.
        overrides: The current and future overrides, in the order in which they apply.
    """

    document: Document | None
    overrides: tuple[Override, ...]
    findings: tuple[model.ImportFinding, ...]


def convert_schedule(
    schedule: model.ImportedSchedule, name: str, people: Mapping[str, str], now: datetime
) -> ConvertedSchedule:
    """Convert a schedule that is called `name` in our routes. No calendar is fetched.

    Args:
        people: The name in our routes for each of the old tool's IDs. A missing ID is a deleted user.
    """
    conversion = _Conversion(schedule, people, now)
    conversion.check_zone()
    if schedule.ical and not schedule.rotations:
        document, changes = conversion.calendar(), conversion.overrides([], None)
    else:
        document, changes = conversion.rotation()
    overrides = convert_changes_to_overrides(changes, name, now) if document else ()
    return ConvertedSchedule(document, overrides, tuple(dict.fromkeys(conversion.findings)))


def is_imported(override: Override) -> bool:
    """Return whether an override was created by an import."""
    return override.id.startswith(IMPORTED_PREFIX)


@dataclass(slots=True)
class _Conversion:
    schedule: model.ImportedSchedule
    people: Mapping[str, str]
    now: datetime
    zone: ZoneInfo = field(default_factory=lambda: ZoneInfo("UTC"))
    findings: list[model.ImportFinding] = field(default_factory=list)

    def check_zone(self) -> None:
        try:
            self.zone = ZoneInfo(self.schedule.time_zone)
        except UNUSABLE:
            problem = f"The time zone {self.schedule.time_zone!r} is not known, so the schedule uses UTC."
            self._report(problem, "Choose the schedule's time zone on the On call page.")

    def calendar(self) -> Document | None:
        addresses = {"ical": self.schedule.ical, "ical_overrides": self.schedule.ical_overrides}
        document = {key: url for key, url in addresses.items() if url} | {"time_zone": self.zone.key}
        try:
            Schedule.model_validate(document)
        except ValidationError:
            problem = "The schedule was not imported, because the address of its calendar does not use HTTPS."
            self._report(problem, "Add the schedule on the On call page, with an https:// or webcal:// address.")
            return None
        return document

    def rotation(self) -> tuple[Document | None, list[ScheduleReplacement]]:
        rotations = self._usable_rotations()
        self._report_deleted_users(rotations)
        self._report_unproven_clock(rotations)
        layers = self._layers(rotations)
        changes = self.overrides(rotations, layers)
        if self.schedule.ical_overrides:
            problem = "The calendar of overrides was not imported, because a rotation cannot have one."
            self._report(problem, "Add its upcoming events as overrides on the On call page.")
        if not layers:
            problem = "The schedule was not imported, because it has no current or future shifts for any person."
            self._report(problem, "If you still need it, add it on the On call page, and add it to its routes.")
            return None, []
        document: Document = {"time_zone": self.zone.key, "layers": layers}
        if rotations and has_planned_gaps(rotations, self.now):
            document["warn_of_gaps"] = False
        return document, changes

    def overrides(
        self, rotations: Sequence[model.ImportedRotation], layers: list[Document] | None
    ) -> list[ScheduleReplacement]:
        """Convert the overrides. One that puts several people on call is added to `layers`, if there can be any."""
        changes: list[ScheduleReplacement] = []
        # A schedule needs a layer, so all of its overrides become layers if it has nothing else.
        min_people_in_layer = 2 if layers else 1
        for count, override in enumerate(self.schedule.overrides, 1):
            start, end = override.starts_at, override.ends_at
            if end <= max(start, self.now):
                continue
            names = self._names(override.people)
            has_room = layers is not None and len(layers) < MAX_LAYERS
            if layers is not None and has_room and replaces_everybody(override) and len(names) >= min_people_in_layer:
                layers.append(
                    convert_rotation_to_layer(_as_rotation(override, self.zone), [names], self.zone.key, self.now)
                )
                changes = clip_changes_outside(changes, start, end)
                continue
            added = compute_override_changes(rotations, self.schedule.overrides[:count], self.people, self.now)
            if any(each.person is None and each.end > self.now for each in added):
                self._report_override(override)
            changes += added
        return changes

    def _usable_rotations(self) -> list[model.ImportedRotation]:
        """Return the rotations that have not ended and can be layers, from the lowest level to the highest."""
        usable = []
        rotations = choose_rotation_readings(self.schedule.rotations, self.schedule.final_shifts or (), self.now)
        for rotation in sorted(rotations, key=lambda each: each.level):
            begins = max(self.now, rotation.starts_at or rotation.first_turn_at)
            if any(rotation.turns) and (rotation.ends_at is None or rotation.ends_at > begins) and self._fits(rotation):
                usable.append(rotation)
        for rotation in usable[MAX_LAYERS:]:
            problem = (
                f"The rotation {rotation.name!r} was not imported, because a schedule has at most {MAX_LAYERS} layers."
            )
            self._report(problem, "Add its shifts as overrides, or split the schedule.")
        return usable[:MAX_LAYERS]

    def _fits(self, rotation: model.ImportedRotation) -> bool:
        try:
            layer = Layer.model_validate(convert_rotation_to_layer(rotation, rotation.turns, self.zone.key, self.now))
        except UNUSABLE:
            reason = "its time zone, its dates or the length of its turns cannot be used here"
            self._report(f"The rotation {rotation.name!r} was not imported, because {reason}.", _ADD_A_LAYER)
            return False
        if layer.turn_length != rotation.turn_length and len(rotation.turns) > 1:
            problem = f"The turns of the rotation {rotation.name!r} were rounded to a whole number of hours."
            self._report(problem, "Check the layer's handovers on the On call page.")
        return True

    def _layers(self, rotations: Sequence[model.ImportedRotation]) -> list[Document]:
        layers: list[Document] = []
        previous_level = None
        for rotation in rotations:
            turns = [self._names(turn) for turn in rotation.turns]
            if any(turns):
                joins: Document = {"joins_previous": True} if rotation.level == previous_level else {}
                layers.append(convert_rotation_to_layer(rotation, turns, self.zone.key, self.now) | joins)
                previous_level = rotation.level
        return layers

    def _names(self, ids: Sequence[str]) -> list[str]:
        return list(dict.fromkeys(self.people[each] for each in ids if each in self.people))

    def _report_deleted_users(self, rotations: Sequence[model.ImportedRotation]) -> None:
        if all(person in self.people for each in rotations for turn in each.turns for person in turn):
            return
        end = self.now + COMPARED_PERIOD
        gaps = find_deleted_user_gaps(rotations, self.schedule.overrides, self.people, self.now, end)
        cause = "A user who was deleted or cannot be paged still has turns"
        period = f"in the next {COMPARED_PERIOD.days} days"
        if gaps:
            problem = f"{cause}, which leaves {format_count(len(gaps), 'gap')} {period}."
        else:
            problem = f"{cause}, but this leaves no gap {period}."
        self._report(problem, FILL_TURNS, affects_paging=bool(gaps))

    def _report_unproven_clock(self, rotations: Sequence[model.ImportedRotation]) -> None:
        if any(is_clock_change_unproven(each, self.schedule.final_shifts or (), self.now) for each in rotations):
            problem = (
                "Hourly handovers here keep their local time when the clocks change. The compared period does not show "
                "whether the old tool moves them by an hour."
            )
            self._report(problem, "Check the handover times after the next clock change.", affects_paging=False)

    def _report_override(self, override: model.ImportedOverride) -> None:
        subject = (
            f"The override from {format_schedule_time(override.starts_at, self.zone)} to "
            f"{format_schedule_time(override.ends_at, self.zone)}"
        )
        if self._names(override.people):
            problem = f"{subject} was not fully imported, because an override here replaces one person with one other."
        elif override.people:
            problem = f"{subject} is for a deleted user, so the people who are scheduled stay on call."
        else:
            problem = f"{subject} leaves nobody on call. Here, the people who are scheduled stay on call."
        self._report(problem, "Check who is on call in that period, and add an override or a layer if necessary.")

    def _report(self, problem: str, advice: str, *, affects_paging: bool = True) -> None:
        name = self.schedule.name
        self.findings.append(
            model.ImportFinding(
                kind="schedule", subject=name, problem=problem, advice=advice, affects_paging=affects_paging
            )
        )


def _as_rotation(override: model.ImportedOverride, zone: ZoneInfo) -> model.ImportedRotation:
    return model.ImportedRotation(
        name="",
        turns=(override.people,),
        turn_length=timedelta(weeks=1),
        first_turn_at=override.starts_at,
        ends_at=override.ends_at,
        time_zone=zone.key,
    )
