"""Converts the UTC times in finished sentences, such as those of a stored diagnosis, to the reader's time zone.

A time is recognised by the word `UTC` after it. The result names its zone too, so converting twice is harmless.
"""

import re
from calendar import isleap
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Annotated, NamedTuple, cast

from pydantic import BaseModel

from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_zone_name, get_reader_zone

_Conversion = Callable[[str, datetime], str]

VERBATIM = "verbatim"
Verbatim = Annotated[str, VERBATIM]
"""Text that `localise_view_times` leaves alone: a log line, a command, a query, or anything that a person wrote."""
BY_MODEL = "by a model"
ModelText = Annotated[str, BY_MODEL]
"""A model's own sentences. It reads all its data in UTC, so its times are converted even if they name no zone."""

_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_WEEKDAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
_ISO_DATE = r"(?P<iso>\d{4}-\d\d-\d\d)"
_NAMED_DATE = (
    rf"(?:(?P<weekday>{'|'.join(_WEEKDAYS)}) )?(?P<day>\d\d?) (?P<month>{'|'.join(_MONTHS)})(?: (?P<year>\d{{4}}))?"
)
_MOMENT = re.compile(rf"(?:(?:{_ISO_DATE}|{_NAMED_DATE})(?P<gap> at |,? ))?(?P<clock>\d\d:\d\d(?::\d\d)?)")
_ANY_MOMENT = re.sub(r"\?P<\w+>", "?:", _MOMENT.pattern)
_LINK = r" to | and | until | ?[-\u2013] ?"
_TIME_OR_PERIOD = rf"(?<![\w:.])(?:(?P<start>{_ANY_MOMENT})(?P<link>{_LINK}))?(?P<end>{_ANY_MOMENT}) UTC(?!\w|[+-]\d)"
# A quoted log line can contain quotations of its own, and has no closing mark if it was cut short.
_INNER_QUOTATION = r'(?<=[\s=:,(\[{])"(?=\S)[^"]*"'
_QUOTATION = rf""""(?:[^"]|{_INNER_QUOTATION})*"?|“[^”]*”?|`[^`]*`|(?<!\w)'[^']*'(?!\w)"""
_QUOTATION_OR_TIME = re.compile(f"{_QUOTATION}|{_TIME_OR_PERIOD}")
_PREPOSITIONS = "at|since|from|until|by|around|about|between|before|after"
_QUOTATION_OR_TIME_WITHOUT_ZONE = re.compile(
    rf"{_QUOTATION}|(?<![\w-])(?P<time>(?i:{_PREPOSITIONS}) (?>{_ANY_MOMENT}(?:(?:{_LINK}){_ANY_MOMENT})?))"
    r"(?!\w|[.:+-]\d| \(?[A-Z]{2,5}\b| [ap]\.?m\b| local)"
)


class WrittenTime(NamedTuple):
    """A time that was found in a sentence. `parts` are the pieces of its text, such as `month` and `clock`."""

    moment: datetime
    parts: dict[str, str]

    @property
    def has_date(self) -> bool:
        """Whether the sentence states the date."""
        return bool(self.parts["gap"])

    @property
    def has_seconds(self) -> bool:
        """Whether the sentence states the seconds."""
        return self.parts["clock"].count(":") > 1


def localise_view_times[T](view: T, near: datetime) -> T:
    """Apply `localise_text_times` to every text in a view, except in fields that are `Verbatim`."""
    return view if get_reader_zone() is UTC else cast(T, _localise_value(view, near))


def localise_text_times(sentence: str, near: datetime, verbatim: Iterable[str] = ()) -> str:
    """Return a sentence with its UTC times in the reader's time zone. Text in quotation marks is not changed.

    Args:
        near: A moment close to those in the sentence. It supplies any missing date, which determines whether daylight
            saving time applies.
        verbatim: Parts of the sentence that must not change either, such as a person's comment.
    """
    if " UTC" not in sentence or get_reader_zone() is UTC:
        return sentence
    kept = [f"(?i:{re.escape(each)})" for each in verbatim if " UTC" in each]
    pattern = re.compile("|".join([*kept, _QUOTATION_OR_TIME.pattern])) if kept else _QUOTATION_OR_TIME

    def replacement(found: re.Match[str]) -> str:
        try:
            return _local_period(found, near.astimezone(UTC)) if found["end"] else found[0]
        except ValueError, OverflowError:  # it only looks like a time, as 25:61 does
            return found[0]

    return pattern.sub(replacement, sentence)


def localise_model_text_times(sentence: str, near: datetime) -> str:
    """Like `localise_text_times`, for a `ModelText`."""
    if get_reader_zone() is UTC:
        return sentence
    labelled = _QUOTATION_OR_TIME_WITHOUT_ZONE.sub(lambda found: found[0] + (" UTC" if found["time"] else ""), sentence)
    return localise_text_times(labelled, near)


def split_at_times(sentence: str, near: datetime) -> Iterator[str | WrittenTime]:
    """Yield the UTC times of a sentence, and the text around them, for a page that the browser converts itself."""
    position = 0
    for found in (each for each in _QUOTATION_OR_TIME.finditer(sentence) if each["end"]):
        try:
            times = _written_times(found, near)
        except ValueError, OverflowError:
            continue
        yield from (sentence[position : found.start()], times[0])
        if found["start"]:
            yield from (found["link"], times[1])
        position = found.end()
    yield sentence[position:]


def parse_nearest_time(written: str, near: datetime) -> datetime:
    """Parse a UTC time such as `26 Dec 07:07`, whose missing parts come from `near`. Raises ValueError."""
    return _moment(_parts(written), near)


def _localise_value(value: object, near: datetime, convert: _Conversion = localise_text_times) -> object:
    if isinstance(value, str):
        return convert(value, near)
    if isinstance(value, BaseModel):
        fields = ((name, getattr(value, name), how) for name, how in _conversions(type(value)).items())
        changed = {name: new for name, old, how in fields if (new := _localise_value(old, near, how)) is not old}
        return value.model_copy(update=changed) if changed else value
    if type(value) in (tuple, list):
        items = cast(list[object], value)
        converted = [_localise_value(each, near, convert) for each in items]
        return value if all(new is old for new, old in zip(converted, items, strict=True)) else type(items)(converted)
    return value


@cache
def _conversions(model: type[BaseModel]) -> dict[str, _Conversion]:
    """Return the function that converts each field of a model, for the fields that are not `Verbatim`."""
    return {
        name: localise_model_text_times if BY_MODEL in field.metadata else localise_text_times
        for name, field in model.model_fields.items()
        if VERBATIM not in field.metadata
    }


def _local_period(found: re.Match[str], near: datetime) -> str:
    """Convert a single time, or a period whose two ends share the word `UTC`."""
    *earlier, end = _written_times(found, near)
    if not earlier:
        return f"{_in_reader_zone(end)} {format_zone_name(end.moment)}"
    (start,) = earlier
    if (
        start.has_date
        and not end.has_date
        and convert_to_reader_zone(start.moment).date() != convert_to_reader_zone(end.moment).date()
    ):
        end = WrittenTime(end.moment, start.parts | {"clock": end.parts["clock"]})
    first_zone = (
        "" if format_zone_name(start.moment) == format_zone_name(end.moment) else f" {format_zone_name(start.moment)}"
    )
    return f"{_in_reader_zone(start)}{first_zone}{found['link']}{_in_reader_zone(end)} {format_zone_name(end.moment)}"


def _written_times(found: re.Match[str], near: datetime) -> tuple[WrittenTime, ...]:
    """Parse a time, or the start and the end of a period. An end without a date takes it from the other end."""
    end_parts = _parts(found["end"])
    if not found["start"]:
        return (WrittenTime(_moment(end_parts, near), end_parts),)
    start_parts = _parts(found["start"])
    start = WrittenTime(_moment(start_parts, _moment(end_parts, near)), start_parts)
    end = WrittenTime(_moment(end_parts, start.moment), end_parts)
    if start.has_date and not end.has_date and end.moment < start.moment:
        end = WrittenTime(end.moment + timedelta(days=1), end_parts)
    return start, end


def _parts(written: str) -> dict[str, str]:
    found = _MOMENT.fullmatch(written)
    if found is None:
        raise ValueError(f"{written!r} is not a time")
    return found.groupdict("")


def _moment(written: dict[str, str], near: datetime) -> datetime:
    """Return the moment that is closest to `near` among those that the text can mean."""
    if written["iso"]:
        dates = [written["iso"]]
    elif written["month"]:
        years = [int(written["year"])] if written["year"] else [near.year - 1, near.year, near.year + 1]
        month, day = _MONTHS.index(written["month"]) + 1, int(written["day"])
        dates = [f"{year}-{month:02}-{day:02}" for year in years if (month, day) != (2, 29) or isleap(year)]
    else:
        dates = [f"{near.date() + timedelta(days=days)}" for days in (-1, 0, 1)]
    moments = [datetime.fromisoformat(f"{date}T{written['clock']}Z") for date in dates]
    return min(moments, key=lambda moment: abs(moment - near))


def _in_reader_zone(time: WrittenTime) -> str:
    """Format a moment in the reader's time zone, with the same parts as the text that it replaces."""
    shown, written = convert_to_reader_zone(time.moment), time.parts
    clock = f"{shown:%H:%M:%S}"[: len(written["clock"])]
    if written["iso"]:
        return f"{shown:%Y-%m-%d}{written['gap']}{clock}"
    if not written["month"]:
        return clock
    weekday = f"{shown:%a} " if written["weekday"] else ""
    day = f"{shown:%d}" if written["day"].startswith("0") else shown.day
    year = f" {shown.year}" if written["year"] else ""
    return f"{weekday}{day} {shown:%b}{year}{written['gap']}{clock}"
