"""Finds the settings that limit capacity in the text of a file, whatever its format is."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from .names import CAPACITY_NAMES, CLIENT_SIDE_WORDS, NEVER_CAPACITY_WORDS, OPTION_NAMES, PROGRAMS_OWN_NAMES

MAX_LIMITED_COUNT = 1_000_000
"""A larger number of connections, workers or files stands for "unlimited"."""
MIN_PLAIN_BYTES = 1_000_000
"""A smaller amount of memory without a unit is in some unit that only its program knows."""
MAX_SETTING_LINE_CHARACTERS = 500
MAX_SETTING_NAME_CHARACTERS = 150

_UNIT_BYTES = {"k": 2**10, "m": 2**20, "g": 2**30}
_AMOUNT = r"(?P<digits>[1-9]\d{0,12})(?P<unit> ?[kKmMgG]i?[bB]?)?"
_OWN_LINE = re.compile(
    r"""\s*(?:- +|export +|php_\w+\[)?["']?(?P<name>-{0,2}[A-Za-z][\w.-]*)["'\]]?(?:\s*[=:]\s*|\s+)"""
)
_WHOLE_VALUE = re.compile(rf"""(["']?){_AMOUNT}\1\s*[;,]?\s*""")
_OPTION = re.compile(rf"""(?<=[\s"'=])(?P<name>(?:{"|".join(OPTION_NAMES)})(?=[ =])|-Xmx)[ =]?""")
_OPTION_VALUE = re.compile(rf"""{_AMOUNT}(?=[\s;"']|$)""")
_TRAILING_COMMENT = re.compile(r"(?:^|\s)(?:[#;]|//).*")
_INI_SECTION = re.compile(r"\[+([^\]]*)\]+\s*")
_HEADING = re.compile(r"""[\s<"'-]*((?:(?:frontend|backend|listen|upstream|server|IfModule) +)?[\w.-]+)""")


class CapacitySetting(NamedTuple):
    """A limit in a file.

    Attributes:
        name: The setting with the sections around it, such as `events/worker_connections`.
        unit: The suffix of its number, as the file spells it.
        unit_bytes: For memory, the size of that unit. It is 0 for any other resource.
        start, end: The position of its digits in the file.
    """

    name: str
    resource: str
    value: int
    unit: str
    unit_bytes: int
    start: int
    end: int


class _Assignment(NamedTuple):
    """Any setting. `amount` is None unless its value is a whole number, whose line begins at `offset`."""

    sections: tuple[str, ...]
    name: str
    amount: re.Match[str] | None
    offset: int


@cache  # A report that is too long is built several times.
def find_capacity_settings(path: str, content: bytes) -> list[CapacitySetting]:
    """Return the limits in a file. One that is repeated in its section is left out, because either may count."""
    assignments = list(_list_assignments(content.decode("latin-1")))  # Each byte stays one character.
    counts = Counter((entry.sections, split_setting_name(entry.name)) for entry in assignments)
    single = (entry for entry in assignments if counts[entry.sections, split_setting_name(entry.name)] == 1)
    return [setting for entry in single if (setting := _read_capacity_setting(path, entry))]


def split_setting_name(name: str) -> str:
    """Return a name in small letters, with `_` between its words."""
    return "_".join(re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", name)).lower()


def _list_assignments(text: str) -> Iterator[_Assignment]:
    """Yield the settings with their sections, which are INI's headings and the lines above with less indentation."""
    parents: list[tuple[int, str]] = []
    for whole in re.finditer(r"[^\r\n]+", text):
        line = _TRAILING_COMMENT.sub("", whole[0])
        if len(line) > MAX_SETTING_LINE_CHARACTERS:
            continue
        if section := _INI_SECTION.fullmatch(line):
            parents = [(-1, re.sub(r"[^\w.:-]+", " ", section[1], flags=re.ASCII).strip())]
        elif heading := _HEADING.match(line):
            indentation = len(line) - len(line.lstrip())
            parents = [parent for parent in parents if parent[0] < indentation]
            sections = tuple(name for _, name in parents)
            if own := _OWN_LINE.match(line):
                yield _Assignment(sections, own["name"], _WHOLE_VALUE.fullmatch(line, own.end()), whole.start())
            for option in _OPTION.finditer(line, heading.end()):
                amount = _OPTION_VALUE.match(line, option.end())
                yield _Assignment((*sections, heading[1]), option["name"], amount, whole.start())
            parents.append((indentation, heading[1]))


def _read_capacity_setting(path: str, entry: _Assignment) -> CapacitySetting | None:
    name = "/".join((*entry.sections, entry.name))
    if entry.amount is None or len(name) > MAX_SETTING_NAME_CHARACTERS or not name.isascii():
        return None
    own_words = split_setting_name(entry.name)
    for pattern, meanings in PROGRAMS_OWN_NAMES.items():
        if re.search(pattern, f"{path}:{name}"):
            own_words = meanings.get(own_words, own_words)
    words = "_".join((*map(split_setting_name, entry.sections), own_words))
    resource, value, unit = _find_limited_resource(words), int(entry.amount["digits"]), entry.amount["unit"] or ""
    unit_bytes = _find_unit_bytes(words, value, unit) if resource == "memory" else 0
    is_count = resource not in ("", "memory") and not unit and value <= MAX_LIMITED_COUNT
    if not is_count and not unit_bytes:
        return None
    start, end = entry.amount.span("digits")
    return CapacitySetting(name, resource, value, unit, unit_bytes, entry.offset + start, entry.offset + end)


def _find_limited_resource(words: str) -> str:
    """Return the resource that a setting limits, or an empty string. `words` begin with those of its sections."""
    for resource, patterns in CAPACITY_NAMES.items():
        if known := re.search(f"(?:^|_)(?:{'|'.join(patterns)})$", words):
            before = words[: known.start()].split("_")
            if any(re.fullmatch("|".join(NEVER_CAPACITY_WORDS), word) for word in before):
                return ""
            is_client_side = resource == "connections" and not set(before).isdisjoint(CLIENT_SIDE_WORDS)
            return "pool" if is_client_side else resource
    return ""


def _find_unit_bytes(words: str, value: int, unit: str) -> int:
    """Return the size of the unit of an amount of memory, or 0 if it is not known."""
    if unit:
        return _UNIT_BYTES[unit.strip()[0].lower()]
    if words.endswith("_mb"):
        return _UNIT_BYTES["m"]
    return 1 if value >= MIN_PLAIN_BYTES else 0
