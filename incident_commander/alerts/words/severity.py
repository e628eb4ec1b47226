"""Determines an alert's severity from the words that monitoring tools use, which are listed in `severity.toml`."""

import re
from collections.abc import Iterable, Mapping
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal

from pydantic import Field

from incident_commander.core.alert import URGENT, Alert, Severity
from incident_commander.core.files.toml import load_toml

from ..parsing.bad_alert import format_rejected_value
from .word_table import WordTable, normalise_word

UNSTATED: Severity = "high"
"""The severity of an alert whose own is missing or unknown. It may be an outage, so it must wake somebody up."""

_LABELS_ONLY = ("alertmanager", "prometheus", "sns", "eventbridge")
"""The sources whose alerts can state their severity only in labels."""

_Meaning = Literal["critical", "high", "medium", "low", "unchosen"]
_FILE = Path(__file__).with_name("severity.toml")
_LEVEL = r"P[0-5]|SEV[- ]?[0-5]"
_IN_NAME = re.compile(rf"^({_LEVEL})(?=[ :_-])|[\[(]({_LEVEL})[\])]|(?<=[ _-])({_LEVEL})$", re.IGNORECASE)
_WORD_IN_NAME = re.compile(
    r"[\[(](critical|crit)[\])]|^(critical)(?=:| [-|] )|^(?-i:(CRITICAL))[-_]|(?<!non)(?<!not)(?:[-_]| - )(critical)$"
    r"|^(?:\[[^\[\]]{1,40}\] ?){0,3}\[(high|major|low|minor|info)\]",
    re.IGNORECASE,
)
"""Matches a severity word that is set apart from the rest of an alert's name.

The words `high` and `low` often describe the metric, so they count only in brackets at the start of the name.
"""
_WARNING_IN_NAME = re.compile(
    r"[\[(](warn(?:ing)?)[\])]|^(warn(?:ing)?)(?=:| [-|] )|^(?-i:(WARN(?:ING)?))[-_]|(?:[-_]| - )(warn(?:ing)?)$"
    r"|^(?:\[[^\[\]]{1,40}\] ?){0,3}\[(medium)\]",
    re.IGNORECASE,
)
"""Matches a word for the medium severity in the same places. It counts only if the name has no other level."""
_PARTS = re.compile(r"\s+[-|/]\s+|[:(),]")
"""Matches the separator between the two parts of a severity such as `1 - Critical` or `P1 (page)`."""


class SeverityWords(WordTable[_Meaning]):
    """The content of `severity.toml`.

    Attributes:
        labels: The labels that can specify a severity. The first label that has a known value is used.
    """

    labels: tuple[str, ...] = Field(min_length=1)


@cache
def load_severity_words() -> SeverityWords:
    return load_toml(_FILE, SeverityWords)


def determine_severity(labels: Mapping[str, str]) -> Severity:
    """Return the severity that the labels specify, or UNSTATED if they specify none."""
    return find_stated_severity(labels) or UNSTATED


def find_stated_severity(labels: Mapping[str, str]) -> Severity | None:
    """Return the severity that the labels specify, or None if it is missing or unknown.

    If no label specifies it, a level at the start or end of the rule's name is used, as in `[P1] disk full`. This is
    needed because CloudWatch has no severity field.
    """
    level = _level(labels.get("alertname", ""), *[word for _, word in _stating(labels)])
    return level or _find_other_urgent_severity(labels)


def has_assumed_severity(alert: Alert) -> bool:
    """Return whether an alert has the default severity only because its own is missing or unknown."""
    if alert.assumes_severity:
        return True
    return alert.source in _LABELS_ONLY and alert.severity == UNSTATED and not _states_default_severity(alert.labels)


def is_assumed(
    level: Severity, labelled: Iterable[Mapping[str, str]], words: Iterable[str] = (), source: str = ""
) -> bool:
    """Return whether a severity is only the default, because none of the labels and words that it is from means it."""
    if level != UNSTATED or any(parse_severity_word(word, source) == UNSTATED for word in words):
        return False
    return not any(map(_states_default_severity, labelled))


def find_first_severity(words: Iterable[str], source: str = "") -> Severity | None:
    """Return the severity that the first recognised word in `words` means, or None if no word is recognised.

    If a word that means "not classified" comes first, the result is at least medium, so that somebody is notified.
    """
    unchosen = False
    for word in words:
        meaning = _meaning(word, source)
        if meaning == "unchosen":
            unchosen = True
        elif meaning is not None:
            return "medium" if unchosen and meaning == "low" else meaning
    return UNSTATED if unchosen else None


def note_unknown_severity(labels: Mapping[str, str], field: str, notes: list[str]) -> None:
    """Add a note if the severity in an alert's labels is unknown or means "not classified"."""
    for name, word in _stating(labels)[:1]:
        if parse_severity_word(word) is None and is_assumed(determine_severity(labels), [labels]):
            note_severity(word, f"{field}.labels[{name!r}]", UNSTATED, notes)


def note_severity(word: str, field: str, taken_as: Severity, notes: list[str], source: str = "") -> None:
    """Add a note if a word is not a known severity."""
    if word and parse_severity_word(word, source) is None:
        what = "which says that no severity was chosen" if _meaning(word, source) else "an unknown severity"
        notes.append(f"{field} is {format_rejected_value(word)}, {what}, so it is treated as {taken_as}")


def parse_severity_word(value: str, source: str = "") -> Severity | None:
    """Return the severity that a word or number means, or None if it is unknown or means `unspecified`.

    Args:
        source: The sender of the alert. It is needed because some tools number their severities in the opposite
            direction.
    """
    meaning = _meaning(value, source)
    return None if meaning == "unchosen" else meaning


def is_severity_label(label: str) -> bool:
    """Return whether a label is a severity label."""
    return _rank(label) is not None


def _states_default_severity(labels: Mapping[str, str]) -> bool:
    for _, word in _stating(labels):
        if parse_severity_word(word) == UNSTATED:
            return True
    return UNSTATED in (_level(labels.get("alertname", "")), _find_other_urgent_severity(labels))


def _find_other_urgent_severity(labels: Mapping[str, str]) -> Severity | None:
    """Return the first urgent severity in any label that ends in "severity"."""
    severities = (parse_severity_word(word) for name, word in labels.items() if name.lower().endswith("severity"))
    return next((severity for severity in severities if severity in URGENT), None)


@lru_cache(maxsize=1024)
def _level(rule: str, *words: str) -> Severity | None:
    named = _IN_NAME.search(rule) or _WORD_IN_NAME.search(rule) or _WARNING_IN_NAME.search(rule)
    return find_first_severity([*words, *filter(None, named.groups())] if named else words)


@lru_cache(maxsize=1024)
def _meaning(value: str, source: str) -> _Meaning | None:
    words = load_severity_words()
    meanings = [meaning for each in (value, *_PARTS.split(value)) if (meaning := words.meaning(each, source))]
    return "unchosen" if "unchosen" in meanings else next(iter(meanings), None)


def _stating(labels: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the labels that specify a severity, in order of precedence."""
    return [(name, labels[name]) for name in _select_severity_labels(*labels) if labels[name]]


@lru_cache(maxsize=1024)
def _select_severity_labels(*names: str) -> tuple[str, ...]:
    ranked = [(rank, name) for name in names if (rank := _rank(name)) is not None]
    return tuple(name for _, name in sorted(ranked))


@lru_cache(maxsize=4096)
def _rank(label: str) -> int | None:
    names = [normalise_word(name) for name in load_severity_words().labels]
    return names.index(normalise_word(label)) if normalise_word(label) in names else None
