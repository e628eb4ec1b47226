"""Reads the unified diff of a configuration file, whatever its format is."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from incident_commander.core.privacy.secret_patterns import HIDDEN

_COMMENT = re.compile(r"\s*(?:$|[#;]|//|--(?:\s|$)|<!--.*-->\s*$|<no newline at |<CR(?:LF)?>$)")
_SETTING = re.compile(
    r"""\W{0,40}
    (?:(?:define|export|set|option|env|setenv|environment|php_\w{1,20})\W{1,10})?  # a keyword before the name
    (?P<name>[a-z_][\w.-]{1,60})
    (?!://)\b  # An address is a value.
    (?P<qualifier>\ [a-z_-]{3,20}(?=\ +\d))?  # the second word of a name such as `timeout server 30s`
    ['"\]]{0,2}\s{0,40}[\s=:,>(]\s*\S  # A word without a value may itself be a value.
    """,
    re.IGNORECASE | re.VERBOSE,
)
_TRAILING_COMMENT = re.compile(r"\s+(?:#|//)\s.*")
_TOKEN = re.compile(r"""[^\s=,;"'{}()<>]+""")
_WORD = re.compile(r"\w(?:[\w.-]*\w)?")
_ASSIGNMENT = re.compile(r"""\W*(?:export )?[\w.-]+['"]?\s*(?:=|:\s)""")


class ChangedLine(NamedTuple):
    """A line that was changed, added or removed.

    Attributes:
        name: The name of its setting, or an empty string if it has none.
        old, new: The words that only its earlier and only its later version have.
        label: The word before the first changed one, such as `maxconn` in a long line of options.
        is_assignment: Whether it has the form `name = value` or `name: value`.
    """

    name: str
    old: tuple[str, ...] = ()
    new: tuple[str, ...] = ()
    label: str = ""
    is_assignment: bool = False
    text: str = ""


def parse_changed_lines(diff: str) -> Iterator[ChangedLine]:
    """Yield the changes that can have an effect. A removed and an added line are one if they set the same setting."""
    removed, added = _list_effective_lines(diff, "-"), _list_effective_lines(diff, "+")
    # Two lines with a changed secret look the same, and so does a line that was only moved.
    moved = {line for line in set(removed) & set(added) if HIDDEN not in line}
    removed = [line for line in removed if line not in moved]
    for line in (line for line in added if line not in moved):
        name = _find_name(line)
        earlier = next((other for other in removed if name and _find_name(other) == name), "")
        if earlier:
            removed.remove(earlier)
        yield _compare_lines(earlier, line)
    yield from (_compare_lines(line, "") for line in removed)


def count_added(diff: str, character: str) -> int:
    """Return how many more of a character a file has after a change, outside its comments."""
    added, removed = ("".join(_list_effective_lines(diff, mark)) for mark in "+-")
    return added.count(character) - removed.count(character)


def list_new_words(diff: str) -> set[str]:
    """Return the words that only the added lines of a change have. An address counts as its parts."""
    return _list_words(diff, "+") - _list_words(diff, "-")


def list_changed_words(diff: str) -> set[str]:
    """Return the words that a change has either brought in or taken out."""
    return _list_words(diff, "+") ^ _list_words(diff, "-")


def _list_words(diff: str, mark: str) -> set[str]:
    return set(_WORD.findall(" ".join(_list_effective_lines(diff, mark)))) - set(_WORD.findall(HIDDEN))


def _list_effective_lines(diff: str, mark: str) -> list[str]:
    return [_TRAILING_COMMENT.sub("", line).strip() for line in _lines(diff, mark) if not _COMMENT.match(line)]


def _find_name(line: str) -> str:
    setting = _SETTING.match(line)
    return setting["name"] + (setting["qualifier"] or "") if setting else ""


def _compare_lines(before: str, after: str) -> ChangedLine:
    text = after or before
    name = _find_name(text)
    old_words, new_words = _list_value_words(before, name), _list_value_words(after, name)
    old = tuple(word for word in old_words if word not in new_words)
    new = tuple(word for word in new_words if word not in old_words)
    if before and after and not old and not new and HIDDEN in text:
        old = new = (HIDDEN,)
    label = new_words[new_words.index(new[0]) - 1] if old and new and new[0] in new_words[1:] else ""
    return ChangedLine(name, old, new, label, _ASSIGNMENT.match(text) is not None, text)


def _list_value_words(line: str, name: str) -> list[str]:
    value = line.partition(name)[2] if name else line
    return [word for word in _TOKEN.findall(value) if word != ":"]


def list_changed_settings(diff: str) -> list[str]:
    """Return the names of the settings on the changed lines, without their values."""
    lines = (*_list_effective_lines(diff, "+"), *_list_effective_lines(diff, "-"))
    return list(dict.fromkeys(filter(None, map(_find_name, lines))))


def has_unnamed_change(diff: str) -> bool:
    """Return whether a diff changes a line that sets no named setting, and is more than a bracket."""
    lines = (*_list_effective_lines(diff, "+"), *_list_effective_lines(diff, "-"))
    return any(_TOKEN.search(line) and not _find_name(line) for line in lines)


def is_only_comments(diff: str) -> bool:
    """Return whether a diff is known and complete, and changes nothing but comments and empty lines."""
    is_complete = bool(diff) and "\n\\ " not in diff
    return is_complete and all(_COMMENT.match(line) for line in (*_lines(diff, "+"), *_lines(diff, "-")))


def reverses_diff(diff: str, earlier: str) -> bool:
    """Return whether a diff reverses an earlier one. If only hidden values differ, that cannot be known."""
    added, removed = _lines(diff, "+"), _lines(diff, "-")
    return added != removed and (added, removed) == (_lines(earlier, "-"), _lines(earlier, "+"))


def _lines(diff: str, mark: str) -> list[str]:
    return [line[1:] for line in diff.splitlines() if line.startswith(mark)]
