"""Converts imported overrides to ours, each of which puts one person in the place of one person or of everybody."""

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import zip_longest

from incident_commander.core.oncall.override import Override
from incident_commander.oncall.schedules.model import MAX_TURN_DURATION, Schedule
from incident_commander.oncall.schedules.rotation import compute_rotation_covers
from incident_commander.oncall.schedules.turns import OnCallCover, split_at_period_bounds

from .. import model
from .schedules_layers import convert_rotation_to_layer

IMPORTED_PREFIX = "ovr-imported-"
"""The start of the ID of every imported override."""
IMPORTED_BY = "import"


@dataclass(frozen=True, slots=True)
class ScheduleReplacement:
    """A period in which a person replaces another, or everybody. Without a person, it marks an inexact period."""

    start: datetime
    end: datetime
    person: str | None
    replaces: str | None = None


@dataclass(frozen=True, slots=True)
class _Place:
    """The people, by their old IDs, who fill a rotation at one time."""

    rotation: str | None
    level: int
    people: frozenset[str]


def replaces_everybody(override: model.ImportedOverride) -> bool:
    return override.replaces is None and not override.rotations


def compute_override_changes(
    rotations: Sequence[model.ImportedRotation],
    overrides: Sequence[model.ImportedOverride],
    people: Mapping[str, str],
    now: datetime,
) -> list[ScheduleReplacement]:
    """Return the changes that have the effect of the last of these overrides, when they follow the earlier ones."""
    *earlier, override = overrides
    start, end = override.starts_at, override.ends_at
    names = [people[each] for each in override.people if each in people]
    if replaces_everybody(override):
        changes = [ScheduleReplacement(start, end, names[0])] if names else []
        return changes if len(set(names)) == 1 else [*changes, ScheduleReplacement(start, end, None)]
    if len(names) == 1 and not override.rotations and override.replaces in people:
        return [ScheduleReplacement(start, end, names[0], people[override.replaces or ""])]
    if not rotations:
        return [ScheduleReplacement(start, end, None)]
    start, end = max(start, now - MAX_TURN_DURATION), min(end, now + MAX_TURN_DURATION)
    changes = [ScheduleReplacement(end, override.ends_at, None)] if end < override.ends_at else []
    for begin, until, places in _places(rotations, earlier, start, end) if start < end else ():
        before, after = _on_call(places, people), _on_call(_overridden(places, override), people)
        for person, replaced in _replacements(before, after):
            _add(changes, ScheduleReplacement(begin, until, person, replaced))
    return changes


def clip_changes_outside(
    changes: Sequence[ScheduleReplacement], start: datetime, end: datetime
) -> list[ScheduleReplacement]:
    """Return the parts of the changes that are outside a period."""
    parts = ((replace(each, end=min(each.end, start)), replace(each, start=max(each.start, end))) for each in changes)
    return [part for pair in parts for part in pair if part.start < part.end]


def convert_changes_to_overrides(
    changes: Sequence[ScheduleReplacement], schedule: str, now: datetime
) -> tuple[Override, ...]:
    """Return the current and future changes as overrides. The same change gets the same ID in every import."""
    overrides: dict[str, Override] = {}
    for change in changes:
        if change.person is None or change.end <= now:
            continue
        key = repr((schedule, change.person, change.replaces, change.start.timestamp(), change.end.timestamp()))
        while (override_id := IMPORTED_PREFIX + hashlib.sha256(key.encode()).hexdigest()[:12]) in overrides:
            key += " again"
        overrides[override_id] = Override(
            id=override_id,
            schedule=schedule,
            person=change.person,
            replaces=change.replaces,
            starts_at=change.start,
            ends_at=change.end,
            by=IMPORTED_BY,
        )
    return tuple(overrides.values())


def _places(
    rotations: Sequence[model.ImportedRotation],
    overrides: Sequence[model.ImportedOverride],
    start: datetime,
    end: datetime,
) -> Iterator[tuple[datetime, datetime, list[_Place]]]:
    """Divide a period wherever a shift or an override begins or ends, and yield who fills each rotation."""
    # Every turn gets a stand-in, because an override can also fill an empty turn.
    layers = [convert_rotation_to_layer(each, [["anybody"]] * len(each.turns), "UTC", start) for each in rotations]
    shifts = compute_rotation_covers(Schedule.model_validate({"time_zone": "UTC", "layers": layers}), start, end)
    periods = [OnCallCover(each.starts_at, each.ends_at, (), turn=index) for index, each in enumerate(overrides)]
    for begin, until, active in split_at_period_bounds([*shifts, *periods], start, end):
        turns = [(rotations[each.layer], each.turn) for each in active if each.people]
        places = [_Place(each.name, each.level, frozenset(each.turns[turn % len(each.turns)])) for each, turn in turns]
        for index in sorted(each.turn for each in active if not each.people):
            places = _overridden(places, overrides[index])
        yield begin, until, places


def _overridden(places: list[_Place], override: model.ImportedOverride) -> list[_Place]:
    if replaces_everybody(override) and not places:
        return [_Place(None, 0, frozenset(override.people))]

    def changed(place: _Place) -> _Place:
        if override.rotations and place.rotation not in override.rotations:
            return place
        if override.replaces is None:
            return replace(place, people=frozenset(override.people))
        if override.replaces in place.people:
            return replace(place, people=(place.people - {override.replaces}).union(override.people))
        return place

    return [changed(place) for place in places]


def _on_call(places: Sequence[_Place], people: Mapping[str, str]) -> set[str]:
    known = [(place.level, people[each]) for place in places for each in place.people if each in people]
    highest = max((level for level, _ in known), default=0)
    return {name for level, name in known if level == highest}


def _replacements(before: set[str], after: set[str]) -> list[tuple[str | None, str | None]]:
    """Return who replaces whom to get from one group to another. A pair without a person marks an inexact result."""
    joining, leaving = sorted(after - before), sorted(before - after)
    if before == after:
        return []
    if not after:
        return [(None, None)]
    if not before:
        return [(joining[0], None), *([(None, None)] if len(joining) > 1 else [])]
    # To take a person off call, somebody who is on call anyway replaces them.
    pairs = zip_longest(joining, leaving)
    return [(person or min(after), replaced) if replaced else (None, None) for person, replaced in pairs]


def _add(changes: list[ScheduleReplacement], change: ScheduleReplacement) -> None:
    """Add a change, or extend the last one if this one continues it."""
    if changes and changes[-1] == replace(change, start=changes[-1].start, end=change.start):
        changes[-1] = replace(changes[-1], end=change.end)
    else:
        changes.append(change)
