"""Finds mistakes in the schedules of a routes file, and determines their line numbers."""

import re
from collections.abc import Collection, Mapping, Sequence

from pydantic import ValidationError
from pydantic_core import InitErrorDetails, PydanticCustomError

from ...domain.texts.toml_text import line_of, nearest
from .model import Schedule

Location = Sequence[int | str]


def check_people(schedules: Mapping[str, Schedule], people: Collection[str]) -> None:
    """Check that every person in a rotation is defined in the routes file.

    Raises:
        ValidationError: A person is not defined. The error points to the layer's `people` key.
    """
    for name, schedule in schedules.items():
        for number, layer in enumerate(schedule.layers):
            for person in (person for turn in layer.people for person in turn if person not in people):
                hint = nearest(person, tuple(people)) if people else f"; add a table [people.{person}]"
                problem = PydanticCustomError("person", "{text}", {"text": f"{person!r} is not under [people]{hint}"})
                where = ("schedules", name, "layers", number, "people")
                raise ValidationError.from_exception_data("file", [InitErrorDetails(type=problem, loc=where, input="")])


def layer_line(text: str, location: Location) -> int | None:
    """Return the line number of a location in a `[[schedules.NAME.layers]]` table, or None if it is elsewhere."""
    if not _in_layer(location):
        return None
    header = rf"""(?m)^[ \t]*\[\[\s*schedules\s*\.\s*["']?{re.escape(str(location[1]))}["']?\s*\.\s*layers\s*]]"""
    return line_of(re.sub(header, "[[layers]]", text), location[2:]) if re.search(header, text) else None


def _in_layer(location: Location) -> bool:
    return len(location) > 3 and (location[0], location[2]) == ("schedules", "layers")
