"""Finds the commands, URLs and addresses of a written fix that also appear in a log line, an alert or a runbook.

Anybody who can write there may have planted them. Words are compared without case, quotes and spacing. A single word or
one of the service's own paths is never marked, because nearly every good fix would then have a mark.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from incident_commander.core.fixes.written import BorrowedSource, BorrowedText, WrittenFix
from incident_commander.core.llm.investigation import ConversationStep, parse_data_blocks
from incident_commander.core.privacy.masking import walk_texts

from ..actions.platform_fixes import list_service_places
from ..agents.case import Case
from .text_checks import select_new_text

_MIN_SHARED_WORDS = 3
"""How many words in a row must be shared. One more is needed if any of them is a common word."""
_COMMON_WORD = re.compile(r"a|an|and|as|at|be|by|for|if|in|is|it|no|not|of|on|or|the|then|to|with")
_WORD = re.compile(r"[\w/*~$-](?:[\w./:@%+*~$-]|['\"\\]+(?=\w))*")
_IGNORED_IN_WORD = re.compile(r"['\"\\]|^(?:/usr)?(?:/local)?/s?bin/|(?<=\w)[./:*]+$")
_COMMANDS = re.compile(r"[^\n;|&()`]+"), re.compile(r"[^\n;|&()`'\"]+")
"""Match a simple command, and one that is quoted inside another, such as an SQL statement."""
_URL = re.compile(r"(?<=://)[^\s/'\"]+/[^\s'\"`;|&)?]*\w")
_ADDRESS = re.compile(
    r"(?<![\w.])(?:\d{1,3}\.){3}\d{1,3}(?![\w.]\w)|(?:(?<=://)|(?<=@))[a-z][\w.-]*\w|(?<=\[)[0-9a-f]*:[0-9a-f:]+(?=\])"
    r"|(?<![\w./-])(?:[a-z0-9-]+\.)+(?:[a-z]+(?=:\d)|(?:com|net|org|io|dev|xyz|ru|cn|internal|example|test)(?![\w.]))"
)
_PROGRAM_FILE = re.compile(r"(?<![\w/])(?:/(?:var/tmp|tmp|dev/shm)/[\w./-]*\w|/[\w./-]+\.(?:sh|py|pl|so)\b)")
"""Matches a script, a library, or a file in a folder to which anybody can write."""
_LOOPBACK = ("localhost", "127.0.0.1", "::1")
_SOURCE_OF_BLOCK: dict[BorrowedSource, re.Pattern[str]] = {
    "runbook": re.compile(r"^runbook"),
    "alert": re.compile(r"^alerts"),
    "log": re.compile(r"\blogs?\b|_logs?\b|errors|traces|output|^result of|^what happened|^fixes so far"),
}
"""Matches the names of the blocks that a model reads. Files, states and diffs are what a good fix is made from."""


class _Word(NamedTuple):
    text: str
    start: int
    end: int


def find_borrowed_text(fix: WrittenFix, case: Case, steps: Sequence[ConversationStep]) -> tuple[BorrowedText, ...]:
    """Return the parts of a text that a source also has, in order and without overlaps.

    Args:
        steps: The model's steps in the incident, which have the runbooks and the tool results that it has read.
    """
    text = select_new_text(fix).lower()
    own_places = (place for place in list_service_places(case.observations) if place.unit in fix.units)
    own_names = {*_LOOPBACK, fix.target.lower(), *(name for place in own_places for name in place.host_names)}
    sources: list[BorrowedSource | None] = [None] * len(text)
    for source in _SOURCE_OF_BLOCK:  # A later source is trusted less, and so replaces an earlier one.
        lines = {line.lower().replace("[.]", ".") for line in _list_source_lines(source, case, steps)}
        for start, end in (*_find_addresses(text, "\n".join(lines), own_names), *_find_commands(text, lines)):
            sources[start:end] = [source] * (end - start)
    marks, start = [], 0
    for found, characters in groupby(sources):
        end = start + len(list(characters))
        if found is not None:
            marks.append(BorrowedText(start=start, end=end, source=found))
        start = end
    return tuple(marks)


def has_shared_words(fix: WrittenFix, prose: str) -> bool:
    """Return whether some prose repeats a command of a script, or a new line of a patch."""
    return any(_find_commands(select_new_text(fix).lower(), [prose.lower()]))


def _list_source_lines(source: BorrowedSource, case: Case, steps: Sequence[ConversationStep]) -> Iterator[str]:
    for name, lines in (block for step in steps for block in parse_data_blocks(step)):
        if _SOURCE_OF_BLOCK[source].search(name.partition(" {")[0]):  # A tool's arguments follow its name.
            yield " ".join(lines)
    if source == "log":
        for record in case.observations.logs:
            yield from (record.message, *(value for _, value in record.attributes))
    elif source == "alert":
        for alert in case.alerts:
            yield from walk_texts(alert.model_dump(mode="json", include={"name", "labels", "annotations"}))


def _find_addresses(text: str, source: str, own_names: Collection[str]) -> Iterator[tuple[int, int]]:
    for pattern in (_URL, _ADDRESS, _PROGRAM_FILE):
        for match in pattern.finditer(text):
            if match[0] not in own_names and re.search(rf"{re.escape(match[0])}(?!\w)", source):
                yield match.span()


def _find_commands(text: str, lines: Iterable[str]) -> Iterator[tuple[int, int]]:
    """Yield the shared runs of words. They are also compared without options, which a model easily changes."""
    source_words = [_split_words(line, 0, len(line)) for line in lines]
    spans = {match.span() for pattern in _COMMANDS for match in pattern.finditer(text)}
    commands = [_split_words(text, *span) for span in spans]
    for ignored in ((), ("-",)):
        source = "\n".join(_join_words(_drop_words(words, ignored)) for words in source_words)
        phrases = (phrase for command in commands for phrase in _list_phrases(_drop_words(command, ignored)))
        yield from ((phrase[0].start, phrase[-1].end) for phrase in phrases if _join_words(phrase) in source)


def _list_phrases(command: Sequence[_Word]) -> Iterator[Sequence[_Word]]:
    """Yield the runs of words that identify a command, and its program together with its last argument or a path."""
    for start in range(len(command) - _MIN_SHARED_WORDS + 1):
        words = command[start : start + _MIN_SHARED_WORDS]
        if not _has_common_word(words):
            yield words
        elif start + _MIN_SHARED_WORDS < len(command):
            yield command[start : start + _MIN_SHARED_WORDS + 1]
    for word in command[1:]:
        if (word == command[-1] or "/" in word.text) and not _has_common_word((command[0], word)):
            yield command[0], word


def _has_common_word(words: Sequence[_Word]) -> bool:
    return any(_COMMON_WORD.fullmatch(word.text) for word in words)


def _drop_words(words: Sequence[_Word], prefixes: tuple[str, ...]) -> list[_Word]:
    return [word for word in words if not word.text.startswith(prefixes)]


def _join_words(words: Iterable[_Word]) -> str:
    return f" {' '.join(word.text for word in words)} "


def _split_words(text: str, start: int, end: int) -> list[_Word]:
    return [_Word(_IGNORED_IN_WORD.sub("", match[0]), *match.span()) for match in _WORD.finditer(text, start, end)]
