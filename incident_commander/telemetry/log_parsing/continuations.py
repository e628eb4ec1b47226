"""Recognises the lines that continue an entry, such as the frames of a stack trace."""

import re
from collections.abc import Iterable, Iterator

from .level_table import load_level_table
from .text_levels import find_level_marker

_POSTGRESQL_DETAILS = "|".join(load_level_table().details)
CONTINUATION = re.compile(
    r'(?:\s|#011)+(?:at \S|File "|from \S+:\d|\.\.\. \d|Suppressed: |---> |--- End of )'
    r"|(?:\s|#011)*Caused by: |Traceback \(most|During handling of the above|The above exception was"
    r"|(?:PHP )?Stack trace:|PHP +\d+\. |#\d+ (?:/|\{main\}|\[internal)|goroutine \d+ \[|\[signal SIG|\}$"
    r"|(?=.{0,130}:  )"  # this rules out most lines quickly
    rf".{{0,120}}?\b(?:{_POSTGRESQL_DETAILS}) ?:  "
)
"""A pattern for lines that continue an entry although they have a timestamp of their own."""

_MAX_HEADER_CHARACTERS = 300
_DOTNET_HEADER = re.compile(r"(?:^| )(?:trce|dbug|info|warn|fail|crit): \S+\[\d+\]$")
_JAVA_HEADER = re.compile(r"(?:^|\d(?: \S{1,5})? )(?:[\w$]++(?:\.[\w$]++)+|[A-Z][\w$]*+)(?: [\w$<>]++)?$")
"""A pattern for the first line of `java.util.logging`, which ends with the class and the method."""
_JAVA_LEVEL = re.compile(r"([^\W\d_a-z]{2,16}): (?! )")


def is_header_of(line: str, following: str) -> bool:
    """Return whether a line only introduces the message on the next, as in `java.util.logging` and .NET's console."""
    if len(line) > _MAX_HEADER_CHARACTERS:
        return False
    if following[:1].isspace():
        return _DOTNET_HEADER.search(line) is not None
    level = _JAVA_LEVEL.match(following)
    return bool(level and find_level_marker(level[0]) and _JAVA_HEADER.search(line) and not find_level_marker(line))


def join_header_lines[Stamp](lines: Iterable[tuple[Stamp, str]]) -> Iterator[tuple[Stamp, str]]:
    """Yield consecutive lines of one program, and join each header to the message that follows it."""
    previous: tuple[Stamp, str] | None = None
    for stamp, line in lines:
        if previous and is_header_of(previous[1], line):
            yield previous[0], f"{previous[1]} {line.strip()}"
            previous = None
            continue
        if previous:
            yield previous
        previous = stamp, line
    if previous:
        yield previous
