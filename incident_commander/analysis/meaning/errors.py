"""Reads an error for its reason. Log lines, the labels of metrics, events and failed spans all take this path."""

import re
from dataclasses import dataclass
from functools import cache, lru_cache

from ...domain.findings import FaultKind
from .observation_kinds import CONNECTING, observation_kind, observation_kinds

_HEAD, _TAIL = 700, 400
"""How much of a long message is read. A stack trace has its reason at the start or at the end."""
_BEFORE, _LONGEST = 90, 170
_FRAME = re.compile(r'^(?:\s+(?:at |File "|\S)|.{0,120}?\bSTATEMENT:  ).*', re.MULTILINE)
"""Matches the lines that show code or a query rather than what went wrong."""
_ONLY_MENTIONED = re.compile(r"(?<![\w.])[A-Z]\w*(?:Error|Exception)(?= [a-z])|-XX:\S+|\b\w+ ?= ?\d\w*")
"""Matches the settings and the names of exceptions that a routine line merely mentions."""
_HEDGED = re.compile(r"\b(?:perhaps|possibl[ey]|probably|maybe|might|may (?:be|have))\b")
"""Matches the words with which a program guesses at a reason."""
_HEADER = re.compile(
    r"^(?:Caused by: |.{0,120}?\b(?:(?i:error|warn(?:ing)?)|FATAL|INFO|LOG)\b[\]: -]+(?:[\d#]+: \*\d+ )?)"
)


@dataclass(frozen=True, slots=True)
class ParsedError:
    """Why an operation failed.

    Attributes:
        form: The name of the form of observation.
        line: The line that gives the reason, which may also name the operation and the dependency.
        excerpt: The part of that line that is worth quoting. This is untrusted text.
    """

    kind: str
    is_vague: bool
    line: str
    excerpt: str


@lru_cache(maxsize=8192)
def parse_error(text: str, *, is_routine: bool = False) -> ParsedError | None:
    """Return the most telling reason that a text gives, or None.

    Args:
        is_routine: Whether the text was logged below the level of a warning.
    """
    text = _FRAME.sub("", text if len(text) <= _HEAD + _TAIL else f"{text[:_HEAD]}\n{text[-_TAIL:]}")
    text = _ONLY_MENTIONED.sub(lambda found: " " * len(found[0]), text) if is_routine else text
    lower = text.lower()
    for form, is_vague, pattern in _patterns():
        if found := pattern.search(lower):
            start = text.rfind("\n", 0, found.start()) + 1
            line = text[start:].partition("\n")[0]
            is_vague = is_vague or bool(_HEDGED.search(lower, max(start, found.start() - 30), found.start()))
            return ParsedError(form, is_vague, line, excerpt_of(line, found.start() - start))
    return None


def fault_in(text: str) -> FaultKind | None:
    """Return the kind of fault that a message states by itself, or None. A failed call to a dependency states none."""
    reason = parse_error(text)
    if reason is None or reason.is_vague or reason.kind in (*CONNECTING, "name_not_found"):
        return None
    return next(reversed(observation_kind(reason.kind).faults), None)


def excerpt_of(line: str, at: int = 0) -> str:
    """Return the part of a line around a position, without the line's level and logger."""
    header = _HEADER.match(line)
    start = header.end() if header and header.end() <= (at or len(line) // 2) else 0
    if len(line) - start > _LONGEST and at - start > _BEFORE:
        start = line.find(" ", at - _BEFORE, at) + 1 or at
    part = line[start:].partition("\n")[0]
    return part if len(part) <= _LONGEST else f"{part[:_LONGEST].rpartition(' ')[0] or part[:_LONGEST]}…"


@cache
def _patterns() -> list[tuple[str, bool, re.Pattern[str]]]:
    """Return each form's patterns. A hint at a specific reason comes before the phrases of the general ones."""
    found = [
        (name, is_vague and name != "changed", re.compile("|".join(each.pattern for each in phrases)))
        for name, form in observation_kinds().items()
        for is_vague, phrases in ((False, form.phrases), (True, form.hints))
        if phrases
    ]
    return sorted(found, key=lambda each: 1 if each[1] else 0 if observation_kinds()[each[0]].weight >= 0.5 else 2)
