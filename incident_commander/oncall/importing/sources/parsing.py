"""Parses the objects in a response one by one, so that an unexpected value in one of them does not end the import."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Annotated, ClassVar
from zoneinfo import ZoneInfo

from pydantic import AfterValidator, BaseModel, JsonValue, PrivateAttr, ValidationError, model_validator

from ..model import ImportFinding

_NAMING_FIELDS = ("name", "summary", "fullName", "username", "id")
_AREAS = ("Africa", "America", "Asia", "Atlantic", "Australia", "Europe", "Pacific", "US", "Canada")
_LEGACY_ZONES = {
    "Atlantic Time (Canada)": "America/Halifax",
    "Eastern Time (US & Canada)": "America/New_York",
    "Central Time (US & Canada)": "America/Chicago",
    "Mountain Time (US & Canada)": "America/Denver",
    "Pacific Time (US & Canada)": "America/Los_Angeles",
    "Samoa": "Pacific/Apia",
}
"""PagerDuty's older names for some time zones. Most of the others are the name of the zone's city."""


def _known_zone(name: str) -> str:
    for candidate in (_LEGACY_ZONES.get(name, name), *(f"{area}/{name.replace(' ', '_')}" for area in _AREAS)):
        with suppress(KeyError, OSError):
            return ZoneInfo(candidate).key
    raise ValueError("unknown time zone")


ZoneName = Annotated[str, AfterValidator(_known_zone)]


class Shape(BaseModel):
    """A part of a response. Fields that are not declared are discarded, and a null counts as a missing field."""

    decides_routing: ClassVar[bool] = False
    """Whether alerts could be muted by mistake if such an object is left out."""

    _unread: tuple[str, ...] = PrivateAttr(default=())

    @property
    def unread(self) -> tuple[str, ...]:
        """The fields that `parse_response_object` left out, even in part. A rule with any is not understood."""
        return self._unread

    @model_validator(mode="before")
    @classmethod
    def _without_nulls(cls, sent: object) -> object:
        return {name: value for name, value in sent.items() if value is not None} if isinstance(sent, dict) else sent


_Place = tuple[str | int, ...]


def parse_response_object[ShapeT: Shape](
    shape: type[ShapeT], sent: JsonValue, path: str, findings: list[ImportFinding]
) -> ShapeT | None:
    """Return an object without the fields and list entries that are invalid, or None if it cannot do without them.

    A finding names whatever was left out. `path` is the part of the API that returned the object.
    """
    fields = sent if isinstance(sent, dict) else {}
    try:
        return shape.model_validate(sent)
    except ValidationError as error:
        places = [each["loc"] for each in error.errors()]
    with suppress(ValidationError):
        if fields:
            rest = shape.model_validate(_without(fields, places))
            rest._unread = tuple(dict.fromkeys(str(place[0]) for place in places))
            findings.append(
                _describe_invalid_field(fields, path, places, f"so all or part of {', '.join(rest.unread)} was ignored")
            )
            return rest
    finding = _describe_invalid_field(fields, path, places, "so it was left out")
    findings.append(finding.updated({"loses_routing": shape.decides_routing}))
    return None


def parse_response_entries[ShapeT: Shape](
    shape: type[ShapeT], entries: Iterable[JsonValue], path: str, findings: list[ImportFinding]
) -> list[ShapeT]:
    """Return the entries of a list that `parse_response_object` can read."""
    return [each for sent in entries if (each := parse_response_object(shape, sent, path, findings)) is not None]


def identify_entry(sent: JsonValue) -> str:
    """Return a text that identifies an entry in its list, even if it cannot be parsed."""
    return str(sent.get("id") or sent) if isinstance(sent, dict) else str(sent)


def _without(fields: dict[str, JsonValue], places: Sequence[_Place]) -> dict[str, JsonValue]:
    """Remove each invalid field, or only the invalid entries if the field is a list."""
    invalid = {place[:2] for place in places}
    names = {place[0] for place in places}
    kept: dict[str, JsonValue] = {}
    for name, value in fields.items():
        if name not in names:
            kept[name] = value
        elif isinstance(value, list) and (name,) not in invalid:
            kept[name] = [each for position, each in enumerate(value) if (name, position) not in invalid]
    return kept


def _describe_invalid_field(
    fields: dict[str, JsonValue], path: str, places: Sequence[_Place], effect: str
) -> ImportFinding:
    """Name the first invalid field, but not its value, which could be a secret."""
    names = (fields.get(each) for each in _NAMING_FIELDS)
    field = ".".join(map(str, places[0])) or "its content"
    return ImportFinding(
        kind="account",
        subject=next((each for each in names if each and isinstance(each, str)), path),
        problem=f"This object from {path} has a missing or unexpected value for {field}, {effect}.",
        advice="Compare it with the old tool, and add what is missing on the On call page.",
    )
