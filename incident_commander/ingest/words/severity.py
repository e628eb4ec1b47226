"""Reads the severity of an alert from the words that monitoring tools use; `severity.toml` lists them."""

import re
from collections.abc import Iterator, Mapping
from functools import cache, lru_cache
from pathlib import Path

from pydantic import Field

from ...domain.alert import Severity
from ...domain.files.toml import load_toml
from ..bad_alert import shown
from .word_table import WordTable

UNSTATED: Severity = "medium"
"""The severity of an alert that states none, or an unknown one."""

_FILE = Path(__file__).with_name("severity.toml")
_LEVEL = r"P[0-5]|SEV[- ]?[0-5]"
_IN_NAME = re.compile(rf"^({_LEVEL})(?=[ :_-])|[\[(]({_LEVEL})[\])]|(?<=[ _-])({_LEVEL})$", re.IGNORECASE)
_PARTS = re.compile(r"\s+[-|/]\s+|[:(),]")
"""What separates the two halves of `1 - Critical` and `P1 (page)`."""


class SeverityWords(WordTable[Severity]):
    """The content of `severity.toml`.

    Attributes:
        labels: Labels that state a severity; the first one with a known word counts.
    """

    labels: tuple[str, ...] = Field(min_length=1)


@cache
def severity_words() -> SeverityWords:
    """The words from `severity.toml`, validated."""
    return load_toml(_FILE, SeverityWords)


def severity(labels: Mapping[str, str]) -> Severity:
    """The severity that the labels state, UNSTATED if they state none."""
    return stated_severity(labels) or UNSTATED


def stated_severity(labels: Mapping[str, str]) -> Severity | None:
    """The severity that the labels state; None if they state none or an unknown one.

    If no label states it, a level before or after the rule's name counts: `[P1] disk full`, since CloudWatch has no
    field for it.
    """
    if level := next((level for _, value in _stating(labels) if (level := severity_of(value))), None):
        return level
    named = _IN_NAME.search(labels.get("alertname", ""))
    return severity_of(named[1] or named[2] or named[3]) if named else None


def note_unknown_severity(labels: Mapping[str, str], field: str, notes: list[str]) -> None:
    """Add a note if the labels of `field` state only an unknown severity."""
    stating = next(_stating(labels), None)
    if stating is not None and stated_severity(labels) is None:
        name, word = stating
        notes.append(f"{field}.labels[{name!r}] is {shown(word)}, an unknown severity, taken as {UNSTATED}")


@lru_cache(maxsize=1024)
def severity_of(value: str, source: str = "") -> Severity | None:
    """The severity that a word or number means; None for an unknown one.

    Args:
        source: The sender of the alert: some tools count in the opposite direction.
    """
    words, candidates = severity_words(), (value, *_PARTS.split(value))
    return next((level for each in candidates if (level := words.meaning(each, source))), None)


def _stating(labels: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    lowered = {name.lower(): value for name, value in labels.items()}
    return ((name, lowered[name]) for name in severity_words().labels if lowered.get(name))
