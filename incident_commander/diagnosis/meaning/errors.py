"""Reads an error for its reason. Log lines, the labels of metrics, events and failed spans all take this path."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache, lru_cache
from typing import NamedTuple

from incident_commander.core.diagnosis.findings import FaultKind

from .exception_lines import EXCEPTION_LINE, is_exception_line, shorten_long_urls
from .observation_kinds import NOT_REACHED, get_observation_kind, load_observation_kinds

MAX_HEAD_CHARACTERS = 700
"""How much of the start of a long message is read. A Java stack trace has its reason there."""
MAX_TAIL_CHARACTERS = 400
"""How much of the end of a long message is read. A Python stack trace has its reason there."""
MAX_EXCEPTION_CHARACTERS = 400
"""How much is read of the first and the last exception in between."""
MAX_EXCERPT_CHARACTERS = 170
"""The usual length of a quotation, which must fit into a notification. The reason and its address may exceed it."""
MAX_CHARACTERS_BEFORE_REASON = 90
"""How much of a shortened quotation may come before the reason, so that the reason is not cut off."""
MIN_CHARACTERS_AFTER_REASON = 80
"""How much of a shortened quotation follows the reason, because the name of what failed usually comes next."""
MAX_WORD_CHARACTERS = 200
"""The length up to which a word, such as a path or an ARN, is completed when a quotation is shortened."""
MAX_HEDGE_DISTANCE_CHARACTERS = 30
"""A word such as "perhaps" refers to a reason only if it comes this shortly before it."""
MIN_WEIGHT_BEFORE_HINTS = 0.5
"""The phrases of a kind with less weight, such as "bad gateway", are tried only after the hints of all kinds."""

_CODE_LINE = re.compile(
    rf"(?<=\n)[ \t]++(?!{EXCEPTION_LINE.pattern})\S.*"  # an indented line after the first
    r'|\A[ \t]+(?:at |File ").*'  # a stack frame that was logged as a message of its own
    r"|^.{0,120}?\bSTATEMENT:  .*",  # the query that PostgreSQL logs after an error
    re.MULTILINE,
)
"""Matches the lines that show code or a query rather than what went wrong."""
_BLANK_LINES = re.compile(r"\n{2,}")
_ONLY_MENTIONED = re.compile(r"(?<![\w.])[A-Z]\w*(?:Error|Exception)(?= [a-z])|-XX:\S+|\b\w+ ?= ?\d\w*")
"""Matches the settings and the names of exceptions that a routine line merely mentions."""
_HEDGE = re.compile(r"\b(?:perhaps|possibl[ey]|probably|maybe|might|may (?:be|have))\b")
"""Matches the words with which a program guesses at a reason."""
_HEADER = re.compile(
    r"^(?:[ \t]*Caused by: |.{0,120}?\b(?:(?i:error|warn(?:ing)?)|FATAL|INFO|LOG)\b[\]: -]+(?:[\d#]+: \*\d+ )?)"
)
"""Matches the start of a line up to its level, which usually holds the time and the logger."""
_REST_OF_WORD = re.compile(rf"\S{{0,{MAX_WORD_CHARACTERS}}}")
_ENDPOINT = re.compile(
    r"""(?<![^\s"'=(\[])(?:\w+[:=] ?"?)?(?:[a-z]+://)?"""  # the name of the field and the scheme, if there are any
    r"(?:(?:[a-z][\w.-]*|\d+(?:\.\d+){3}|\[[\da-f:]+\]):\d{2,5}\b(?![^\s/]*@)|unix:/[\w./-]+|port \d+)"
)
"""Matches a port with its host, or a socket. What precedes an `@` is a password rather than a port."""
_COPIED_ENDING = re.compile(r"Caused by: (?P<copy>.+)\n.*: (?P=copy)$", re.MULTILINE)
"""Matches a cause that repeats the end of the next line."""
_URL_ORIGIN = re.compile(r'\b[a-z]{2,12}://(?![^\s"]*@)[\w.-]+(?::\d+)?')
"""Matches the scheme, host and port of a URL, unless the URL may contain a password."""
_QUOTED_VALUE = re.compile(r'(?P<opening>(?:[\w.-]{1,40}=)?")(?:\\.|[^"\\])*"?[\s,:;]*')
"""Matches a value in double quotes, with the name of its field and the punctuation that follows it."""


@dataclass(frozen=True, slots=True)
class ParsedError:
    """Why an operation failed.

    Attributes:
        kind: The name of the kind of observation.
        is_vague: Whether the text only suggests that kind.
        line: The line that gives the reason, which may also name the operation and the dependency.
        excerpt: The part of that line that is worth quoting. This is untrusted text.
    """

    kind: str
    is_vague: bool
    line: str
    excerpt: str


class _Matcher(NamedTuple):
    """All phrases, or all hints, of one kind of observation."""

    kind: str
    pattern: re.Pattern[str]
    is_vague: bool


@lru_cache(maxsize=8192)
def parse_error(text: str, *, is_routine: bool = False) -> ParsedError | None:
    """Return the most specific reason that a text gives, or None.

    Args:
        is_routine: Whether the text was logged below the level of a warning.
    """
    text = _relevant_part(text, is_routine=is_routine)
    lower = text.lower()
    for matcher in _matchers():
        match = matcher.pattern.search(lower)
        if match is None:
            continue
        line_start = text.rfind("\n", 0, match.start()) + 1
        line = text[line_start:].partition("\n")[0]
        hedge_start = max(line_start, match.start() - MAX_HEDGE_DISTANCE_CHARACTERS)
        is_hedged = _HEDGE.search(lower, hedge_start, match.start()) is not None
        return ParsedError(
            kind=matcher.kind,
            is_vague=matcher.is_vague or is_hedged,
            line=line,
            excerpt=_excerpt_at(text, *_in_original_line(text, *match.span())),
        )
    return None


def find_stated_fault(text: str) -> FaultKind | None:
    """Return the kind of fault that a message states by itself, or None. A failed call to a dependency states none."""
    reason = parse_error(text)
    if reason is None or reason.is_vague or reason.kind in NOT_REACHED:
        return None
    # The earlier faults of a kind need further observations, which a message alone does not provide.
    faults = get_observation_kind(reason.kind).faults
    return faults[-1] if faults else None


def infer_error_kind(text: str) -> str | None:
    """Return the kind of observation that a message states or suggests, or None."""
    reason = parse_error(text)
    return reason.kind if reason else None


def extract_error_excerpt(line: str, reason_start: int = 0, reason_end: int = 0) -> str:
    """Return the part of a line around the reason that it gives, without the line's level and logger.

    A shortened line keeps the host of the last URL before the reason, the reason, the words that follow it, and the
    first address and port after it. An ellipsis marks each omission.
    """
    start = _message_start(line, reason_start)
    is_reason_late = len(line) - start > MAX_EXCERPT_CHARACTERS and reason_start - start > MAX_CHARACTERS_BEFORE_REASON
    beginning = ""
    if is_reason_late:
        beginning, start = _shortened_beginning(line, reason_start)
    return beginning + _shortened_end(line, start, reason_end)


def is_excerpt_of(excerpt: str, text: str) -> bool:
    """Return whether a text contains everything that an excerpt quotes."""
    return all(part.strip() in text for part in excerpt.split("…"))


def _in_original_line(text: str, reason_start: int, reason_end: int) -> tuple[int, int]:
    """Return where a reason is in the line that was logged.

    When logs are read, the end of a long line is copied in front of it. Only the line itself says what was called.
    """
    copied = _COPIED_ENDING.match(text)
    if copied is None or not copied.start("copy") <= reason_start < copied.end("copy"):
        return reason_start, reason_end
    distance = copied.end() - copied.end("copy")
    return reason_start + distance, reason_end + distance


def _excerpt_at(text: str, reason_start: int, reason_end: int) -> str:
    line_start = text.rfind("\n", 0, reason_start) + 1
    return extract_error_excerpt(
        text[line_start:].partition("\n")[0], reason_start - line_start, reason_end - line_start
    )


def _shortened_end(line: str, start: int, reason_end: int) -> str:
    line = line[:start] + line[start:].partition("\n")[0]
    shortest_end = max(start + MAX_EXCERPT_CHARACTERS, reason_end + MIN_CHARACTERS_AFTER_REASON)
    rest_of_word = _REST_OF_WORD.match(line, shortest_end)
    end = rest_of_word.end() if rest_of_word else shortest_end
    if end >= len(line):
        return line[start:]
    endpoint = _ENDPOINT.search(line, reason_end, reason_end + MAX_HEAD_CHARACTERS)
    if endpoint is None or endpoint.end() <= end:
        return f"{line[start:end]}…"
    if endpoint.start() <= end:
        return f"{line[start : endpoint.end()]}…"
    return f"{line[start:end]} … {endpoint[0]}…"


def _message_start(line: str, reason_at: int) -> int:
    header = _HEADER.match(line)
    # A word such as "error" after the reason, or late in a line without one, belongs to the message.
    max_header_end = reason_at or len(line) // 2
    indentation = len(line) - len(line.lstrip(" \t"))
    return header.end() if header and header.end() <= max_header_end else indentation


def _shortened_beginning(line: str, reason_at: int) -> tuple[str, int]:
    """Return the text that replaces the beginning of a long line, and the position at which the line continues."""
    space = line.find(" ", reason_at - MAX_CHARACTERS_BEFORE_REASON, reason_at)
    start = space + 1 if space >= 0 else reason_at
    value = next((each for each in _QUOTED_VALUE.finditer(line) if each.start() < start < each.end()), None)
    if value is None:
        return _omission(line[:start]), start
    if value.end() <= reason_at:
        return _omission(line[: value.end()]), value.end()
    if reason_at - value.start() <= MAX_EXCERPT_CHARACTERS:
        return _omission(line[: value.start()]), value.start()
    # The reason is far inside a quoted value, so only the opening of that value is kept.
    return _omission(line[: value.start()]) + value["opening"] + _omission(line[value.start() : start]), start


def _omission(omitted: str) -> str:
    """Return an ellipsis for omitted text, with the last host in it, which is usually what could not be called."""
    if origins := _URL_ORIGIN.findall(omitted):
        return f"…{origins[-1]}… "
    return "…" if omitted else ""


def _relevant_part(text: str, *, is_routine: bool) -> str:
    text = _BLANK_LINES.sub("\n", _CODE_LINE.sub("", text))
    if len(text) > MAX_HEAD_CHARACTERS + MAX_TAIL_CHARACTERS:
        text = _without_middle(shorten_long_urls(text))
    if is_routine:
        return _ONLY_MENTIONED.sub(lambda match: " " * len(match[0]), text)
    return text


def _without_middle(text: str) -> str:
    """Return the beginning and the end of a long text, and the first and the last exception in between."""
    if len(text) <= MAX_HEAD_CHARACTERS + MAX_TAIL_CHARACTERS:
        return text
    head, tail = text[:MAX_HEAD_CHARACTERS], text[-MAX_TAIL_CHARACTERS:]
    if "\n" not in text[MAX_HEAD_CHARACTERS:-MAX_TAIL_CHARACTERS]:
        return f"{head}…{tail}"
    exceptions = [line for line in text.split("\n")[1:] if is_exception_line(line)]
    kept = dict.fromkeys(line[:MAX_EXCEPTION_CHARACTERS] for line in (*exceptions[:1], *exceptions[-1:]))
    return "\n".join((f"{head}…", *kept, f"…{tail}"))


@cache
def _matchers() -> list[_Matcher]:
    """Return the matchers in the order in which they are tried: specific phrases, hints, then general phrases."""
    matchers = []
    for name, kind in load_observation_kinds().items():
        if kind.phrases:
            matchers.append(_Matcher(name, _any_of(kind.phrases), is_vague=False))
        if kind.hints:
            # The hints of a change, such as "reloading", leave no doubt that something was changed.
            matchers.append(_Matcher(name, _any_of(kind.hints), is_vague=name != "changed"))
    stated = [each for each in matchers if not each.is_vague]
    specific = [each for each in stated if get_observation_kind(each.kind).weight >= MIN_WEIGHT_BEFORE_HINTS]
    vague = [each for each in matchers if each.is_vague]
    general = [each for each in stated if each not in specific]
    return [*specific, *vague, *general]


def _any_of(patterns: Sequence[re.Pattern[str]]) -> re.Pattern[str]:
    return re.compile("|".join(each.pattern for each in patterns))
