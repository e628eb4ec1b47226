"""Finds mistakes in the schedules of a routes file."""

from collections.abc import Collection, Mapping, Sequence
from datetime import UTC, date, datetime, time, timedelta
from functools import lru_cache

from pydantic import ValidationError
from pydantic_core import InitErrorDetails, PydanticCustomError

from incident_commander.core.files.toml_text import suggest_similar_word

from .model import Layer, Schedule
from .rotation import MAX_CACHED_SCHEDULES, compute_rotation_covers, find_people_outside_hours
from .turns import compute_turns
from .wording import format_people

_MAX_CYCLE_DURATION = timedelta(days=5 * 366)
"""A layer with a longer cycle is not checked for people without shifts, because the check would be slow."""


def check_people(schedules: Mapping[str, Schedule], people: Collection[str]) -> None:
    """Check that every schedule takes its people from the routes file, directly or as the backup of a rotation.

    Raises:
        ValidationError: A person or a rotation is not defined. The error points to the key that names it.
    """
    for name, schedule in schedules.items():
        if schedule.backup_of:
            _check_rotation(name, schedule.backup_of, schedules)
        for number, layer in enumerate(schedule.layers):
            for person in (person for person in layer.everybody if person not in people):
                hint = suggest_similar_word(person, tuple(people)) if people else f"; add a table [people.{person}]"
                raise _mistake(f"{person!r} is not under [people]{hint}", name, "layers", number, "people")


def _check_rotation(backup: str, name: str, schedules: Mapping[str, Schedule]) -> None:
    if name not in schedules or not schedules[name].layers:
        rotations = [key for key, each in schedules.items() if each.layers]
        hint = suggest_similar_word(name, rotations) if rotations else "; add one first"
        raise _mistake(f"{name!r} is not a schedule with 'layers'{hint}", backup, "backup_of")


def _mistake(text: str, *location: int | str) -> ValidationError:
    problem = PydanticCustomError("person", "{text}", {"text": text})
    details = InitErrorDetails(type=problem, loc=("schedules", *location), input="")
    return ValidationError.from_exception_data("file", [details])


@lru_cache(maxsize=MAX_CACHED_SCHEDULES)
def check_people_without_shifts(schedule: Schedule, today: date) -> tuple[str, ...]:
    """Return a message for each layer that lists people who will never be on call for the schedule.

    A layer that ends before everybody can have had a turn is not checked.
    """
    checked = {
        number: layer
        for number, layer in enumerate(schedule.layers, 1)
        if layer.cycle <= min(_MAX_CYCLE_DURATION, (layer.last_day or date.max) - max(layer.first_day, today))
    }
    missing = {person for layer in checked.values() for person in layer.everybody}
    # The pattern repeats until a layer begins or ends, so one cycle after each such day shows every shift.
    for day in {max(day, today) for layer in schedule.layers for day in (layer.first_day, layer.last_day) if day}:
        if missing:
            start = datetime.combine(day, time(), UTC)
            end = start + max(layer.cycle for layer in checked.values())
            turns = compute_turns(compute_rotation_covers(schedule, start, end), start, end, tuple(missing))
            missing -= {person for turn in turns for person in turn.people}
    return tuple(
        f"Layer {number} never puts {format_people(people)} on call, because {_why_no_shifts(schedule, layer, people)}."
        for number, layer in checked.items()
        if (people := [person for person in layer.everybody if person in missing])
    )


def _why_no_shifts(schedule: Schedule, layer: Layer, people: Sequence[str]) -> str:
    if layer.count_days != "covered" and find_people_outside_hours(schedule, layer).intersection(people):
        return "all of their turns are outside its hours. Set count_days = 'covered' in that layer"
    return "later layers take priority during all of their turns. Change the order of the layers, or their 'hours'"
