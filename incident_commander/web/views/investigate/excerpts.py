"""Shortens log lines and labels so that their telling part remains. An opened row always has the whole text."""

import re

from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.shortening import shorten_text

_MAX_WORD_CHARACTERS, _WORD_START_CHARACTERS = 60, 20
"""The length to which a URL or a path is shortened, and how much of that is taken from its start."""
_START_SHARE = 0.35
"""The share of a shortened line that is taken from its start. Most messages end with the reason for the failure."""
_TIME = r"(?:\d{4}[-/]\d\d[-/]\d\d[T ])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d| UTC)?"
_LEVEL = r"TRACE|DEBUG|INFO|NOTICE|WARN(?:ING)?|ERROR|CRIT(?:ICAL)?|FATAL"
_PREFIX = re.compile(rf"^(?:(?:{_TIME}|{_LEVEL}|\[(?i:{_TIME}|{_LEVEL})\]):? (?:- )?)+")
_LONG_ID = re.compile(r"\b(?:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=\d*[a-f])[0-9a-f]{20,})\b", re.IGNORECASE)
_ID_END_CHARACTERS = 4
_PLAIN_FIELD = re.compile(r' (?![\w.]*(?:err|exception|reason|msg|message|status|code)[\w.]*=)[\w.]+=[^\s"]+(?= |$)')
"""A field such as `port=25`, whose value is one word and whose name does not suggest a reason for a failure."""
_REPEATED_ELLIPSES = re.compile("(?: …){2,}")
_CAUSE_FIRST = "Caused by: "
"""How the text of a stack trace begins when the log reader has moved its innermost exception to the front."""


def extract_log_excerpt(line: str, max_characters: int, search: str = "") -> str:
    """Return the telling part of a log line. If a search has found the line, the result includes a word that it found.

    The time and the level are left out, because a row shows them. A line that is still too long loses its plain
    fields, and then its middle.
    """
    whole = text.format_as_one_line(line, len(line))
    short = _with_fewer_fields(shorten_long_words(_PREFIX.sub("", whole)), max_characters)
    was_cut = whole.endswith("…")  # so its real end is not stored
    short = _shorten_line(short, max_characters, keeps_end=not was_cut and not whole.startswith(_CAUSE_FIRST))
    found = [word for word in search.lower().replace("|", " ").split() if word in whole.lower()]
    if not found or any(word in short.lower() for word in found):
        return short
    start = max(0, whole.lower().find(found[0]) - round(max_characters * _START_SHARE))
    return text.format_as_one_line(f"…{whole[start:]}" if start else whole, max_characters)


def shorten_long_words(words: str) -> str:
    """Leave out the middle of long IDs, and of other long words such as URLs and tokens."""
    words = _LONG_ID.sub(lambda id: f"{id[0][:_ID_END_CHARACTERS]}…{id[0][-_ID_END_CHARACTERS:]}", words)
    end_length = _MAX_WORD_CHARACTERS - _WORD_START_CHARACTERS - len("…")
    return " ".join(
        shorten_text(word, _MAX_WORD_CHARACTERS, counts_mark=True, keep_end=end_length) for word in words.split(" ")
    )


def _with_fewer_fields(line: str, max_characters: int) -> str:
    """Leave out plain fields, beginning with the last one, until the line fits."""
    for field in reversed(list(_PLAIN_FIELD.finditer(line))):
        if len(line) <= max_characters:
            break
        line = line[: field.start()] + _REPEATED_ELLIPSES.sub(" …", f" …{line[field.end() :]}")
    return line


def _shorten_line(line: str, max_characters: int, *, keeps_end: bool) -> str:
    """Shorten a line at spaces."""
    if len(line) <= max_characters:
        return line
    if not keeps_end:
        return f"{line[: max_characters - 1].rsplit(' ', 1)[0]} …"
    start = line[: round(max_characters * _START_SHARE)].rsplit(" ", 1)[0]
    end = line[len(start) + len(" … ") - max_characters :].split(" ", 1)[-1]
    return f"{start} … {end}"
