"""Finds the settings that a diff changes, with their names, old and new values, and new-to-old ratios.

Two lines that differ only in their literals count as a changed setting, in a configuration file or in code.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import product, takewhile
from typing import NamedTuple

from ..vocabulary import build_word_set
from .amounts import LITERAL, compute_change_factor, parse_amount
from .diffs import Hunk, normalise_code_line

SETTINGS_FILE = re.compile(r"\.(ya?ml|toml|ini|conf|cfg|properties|env|json|tfvars|cnf)$")
_ASSIGNMENT = re.compile(r"^\s*-?\s*(?P<key>\"?[\w.$/-]+\"?)\s*(?::=|=>|:|=)\s*(?P<value>[^{}\[\](),]+?),?\s*$")
_OPTION = re.compile(r"-{1,2}(Xm[xsn]|Xss|[A-Za-z][\w.-]*?[A-Za-z])[=: ]?(\d[\w.]*)")
_SWITCH = re.compile(r"(?<![\w-])-{1,2}[A-Za-z][^\s\"'`]+")
_NAME_LINE = re.compile(r"\s*-?\s*\"?(?:name|key|parameter_name|ParameterName)\"?\s*[:=]\s*[\"']?([\w.-]+)")
_GENERIC_KEYS = frozenset(("value", "default", "values"))
_SPACED_ASSIGNMENT = re.compile(r"^\s*(?P<key>[A-Za-z][\w.-]*)\s+(?P<value>[^\s{}=;]+);?\s*$")
_STOP_WORDS = build_word_set(
    "cfg config conf self this return var const let final static private public int int64 float64 string time new def "
    "func options opts default defaults app type true false nil null if else for in is and or not val value"
)
_SPACED_FILE_TYPES = (".conf", ".cnf", ".cfg", ".vcl")
"""The types of file in which a space may separate a key from its value."""
_MAX_NAME_LENGTH = 60
"""The number of characters at which a setting's name is cut, so that it fits into a sentence."""
_MIN_PLURAL_LENGTH = 4
"""A shorter word that ends in "s" is usually an abbreviation, such as "tls" or "dns"."""


@dataclass(frozen=True, slots=True)
class ChangedSetting:
    """A setting whose value changed.

    Attributes:
        words: The words in its name.
        context_words: The words in its parent keys, its function and the name of its file.
        old, new: The values as written. One is None if the setting was added or removed.
        factor: The new value divided by the old one, or None unless both are amounts of the same kind.
        line: The added line, or the removed line if the setting was removed.
    """

    words: frozenset[str]
    context_words: frozenset[str]
    name: str
    old: str | None
    new: str | None
    factor: float | None
    line: str

    @property
    def is_added_or_removed(self) -> bool:
        """Whether the diff shows only one of the two values."""
        return self.old is None or self.new is None


class ChangedSettings(NamedTuple):
    """The settings that a hunk changes, and the lines that contain them."""

    settings: tuple[ChangedSetting, ...]
    removed_lines: frozenset[str]
    added_lines: frozenset[str]


class _ParsedLine(NamedTuple):
    """A line with its literals. `skeleton` is its text without the literals and without whitespace."""

    text: str
    skeleton: str
    literals: list[str]


class _Assignment(NamedTuple):
    value: str | None
    line: str


_UNASSIGNED = _Assignment(value=None, line="")


def find_changed_settings(hunk: Hunk) -> ChangedSettings:
    """Return the settings that a hunk changes, and the lines that contain them."""
    removed, added = _distinct_changed_lines(hunk)
    settings: list[ChangedSetting] = []
    removed_lines: set[str] = set()
    added_lines: set[str] = set()
    for old_line, new_line in _pairs_with_changed_literals(removed, added):
        removed_lines.add(old_line.text)
        added_lines.add(new_line.text)
        values = zip(old_line.literals, new_line.literals, strict=False)
        settings += [_setting(hunk, new_line.text, old, new) for old, new in values if old != new]

    # The other lines may contain settings whose value changed its form, or that were added or removed.
    other_removed = [line for line in removed if line not in removed_lines]
    other_added = [line for line in added if line not in added_lines]
    for before, after in _changed_assignments(other_removed, other_added, hunk.path):
        removed_lines.add(before.line)
        added_lines.add(after.line)
        settings.append(_setting(hunk, after.line or before.line, before.value, after.value))
    return ChangedSettings(tuple(settings), frozenset(removed_lines), frozenset(added_lines))


def find_changed_option(setting: ChangedSetting) -> ChangedSetting | None:
    """If both values are lists of command-line options, return the option that changed. Otherwise, return None.

    The result is the first option whose value changed. If no value changed, it is the removed and added options, or
    None if there are no such options.
    """
    return _option_with_new_value(setting) or _replaced_switches(setting)


def extract_identifier_words(text: str) -> frozenset[str]:
    """Split CamelCase and snake_case identifiers into lower-case words, adding the singular form of each plural."""
    spaced = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", " ", text)
    words = {word.lower() for word in re.findall(r"[A-Za-z]+", spaced)}
    singulars = {word.removesuffix("s") for word in words if len(word) >= _MIN_PLURAL_LENGTH}
    return frozenset(words | singulars)


def _distinct_changed_lines(hunk: Hunk) -> tuple[list[str], list[str]]:
    """Return the distinct removed and added lines, except those that have no effect or are on both sides."""
    removed = {line: normalise_code_line(line) for line in hunk.removed}
    added = {line: normalise_code_line(line) for line in hunk.added}
    ignored = {""} | (set(removed.values()) & set(added.values()))
    return (
        [line for line, code in removed.items() if code not in ignored],
        [line for line, code in added.items() if code not in ignored],
    )


def _pairs_with_changed_literals(removed: list[str], added: list[str]) -> Iterator[tuple[_ParsedLine, _ParsedLine]]:
    """Yield pairs of a removed and an added line that differ only in their literals. No line is in two pairs."""
    paired: set[str] = set()
    for old, new in product(map(_parse_line, removed), map(_parse_line, added)):
        only_literals_differ = old.skeleton == new.skeleton and old.literals != new.literals
        if only_literals_differ and paired.isdisjoint((old.text, new.text)):
            paired.update((old.text, new.text))
            yield old, new


def _parse_line(line: str) -> _ParsedLine:
    skeleton = re.sub(r"\s+", "", LITERAL.sub("\0", line))
    literals = [match.group().strip() for match in LITERAL.finditer(line)]
    return _ParsedLine(line, skeleton, literals)


def _changed_assignments(removed: list[str], added: list[str], path: str) -> Iterator[tuple[_Assignment, _Assignment]]:
    """Yield the old and new assignment of each key. In code, a key counts only if both of its values are amounts."""
    old_assignments = _assignments(removed, path)
    new_assignments = _assignments(added, path)
    for key in old_assignments | new_assignments:
        before = old_assignments.get(key, _UNASSIGNED)
        after = new_assignments.get(key, _UNASSIGNED)
        if SETTINGS_FILE.search(path) or (_is_amount(before.value) and _is_amount(after.value)):
            yield before, after


def _assignments(lines: list[str], path: str) -> dict[str, _Assignment]:
    """Return the last assignment to each key."""
    assignments = {}
    for line in lines:
        match = _ASSIGNMENT.match(line)
        if match is None and path.endswith(_SPACED_FILE_TYPES):
            match = _SPACED_ASSIGNMENT.match(line)
        if match is not None:
            assignments[match["key"].strip('"')] = _Assignment(match["value"], line)
    return assignments


def _is_amount(value: str | None) -> bool:
    return value is not None and parse_amount(value) is not None


def _setting(hunk: Hunk, line: str, old: str | None, new: str | None) -> ChangedSetting:
    lines_above = list(takewhile(lambda text: text != line, (text for _, text in hunk.lines)))
    name, identifiers = _name_and_identifiers(line, new or old or line, lines_above)
    words = extract_identifier_words(" ".join(identifiers)) - _STOP_WORDS
    file_name = hunk.path.rpartition("/")[2]
    context_words = extract_identifier_words(" ".join((*_enclosing_lines(lines_above, line), hunk.section, file_name)))
    old = old and old.strip()
    new = new and new.strip()
    return ChangedSetting(
        words=words or extract_identifier_words(line) - _STOP_WORDS,
        context_words=context_words - _STOP_WORDS,
        name=name[:_MAX_NAME_LENGTH].strip(".:="),
        old=old,
        new=new,
        factor=compute_change_factor(old, new, words | context_words),
        line=line.strip(),
    )


def _name_and_identifiers(line: str, value: str, lines_above: list[str]) -> tuple[str, list[str]]:
    """Return the name of the setting that a line assigns `value` to, and all identifiers that describe it."""
    before_value = line.partition(value)[0]
    identifiers = re.findall(r"[A-Za-z_$][\w.$/-]*", before_value if before_value.strip() else line)
    name = identifiers[-1] if identifiers else line.strip()
    if name.strip(".").lower() not in _GENERIC_KEYS:
        return name, identifiers
    # The name is on a line above, as in `name = "max_connections"` or `- name: LIMIT`.
    for text in reversed(lines_above):
        if match := _NAME_LINE.match(text):
            return match[1], [match[1], *identifiers]
    return (identifiers[0] if identifiers else name), identifiers


def _enclosing_lines(lines_above: list[str], line: str) -> list[str]:
    """Return the preceding lines that enclose a line, based on indentation."""
    enclosing: list[str] = []
    depth = len(line) - len(line.lstrip())
    for text in reversed(lines_above):
        indent = len(text) - len(text.lstrip())
        if indent < depth and normalise_code_line(text):
            enclosing.append(text)
            depth = indent
    return enclosing


def _option_with_new_value(setting: ChangedSetting) -> ChangedSetting | None:
    old_values = dict(_OPTION.findall(setting.old or ""))
    for name, new in _OPTION.findall(setting.new or ""):
        old = old_values.get(name, new)
        if old != new:
            words = extract_identifier_words(name)
            factor = compute_change_factor(old, new, words)
            return replace(setting, words=words | setting.words, name=f"-{name}", old=old, new=new, factor=factor)
    return None


def _replaced_switches(setting: ChangedSetting) -> ChangedSetting | None:
    old_switches = _SWITCH.findall(setting.old or "")
    new_switches = _SWITCH.findall(setting.new or "")
    removed = " ".join(switch for switch in old_switches if switch not in new_switches)
    added = " ".join(switch for switch in new_switches if switch not in old_switches)
    if not removed and not added:
        return None
    old = removed or None
    new = added or None
    if (old, new) == (setting.old, setting.new):
        return None  # the values consist of nothing but these switches
    return replace(setting, words=extract_identifier_words(f"{removed} {added}") | setting.words, old=old, new=new)
