"""Reads the severity of an alert from the words that monitoring tools use; `severity.toml` lists them."""

import re
from collections.abc import Iterable, Mapping
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal

from pydantic import Field

from ...domain.alert import URGENT, Severity
from ...domain.files.toml import load_toml
from ..bad_alert import shown
from .word_table import WordTable, plain

UNSTATED: Severity = "medium"
"""The severity of an alert that states none, or an unknown one."""

_Meaning = Literal["critical", "high", "medium", "low", "unchosen"]
_FILE = Path(__file__).with_name("severity.toml")
_LEVEL = r"P[0-5]|SEV[- ]?[0-5]"
_IN_NAME = re.compile(rf"^({_LEVEL})(?=[ :_-])|[\[(]({_LEVEL})[\])]|(?<=[ _-])({_LEVEL})$", re.IGNORECASE)
_WORD_IN_NAME = re.compile(
    r"[\[(](critical|crit)[\])]|^(critical)(?=:| [-|] )|^(?-i:(CRITICAL))[-_]|(?<!non)(?<!not)(?:[-_]| - )(critical)$"
    r"|^(?:\[[^\[\]]{1,40}\] ?){0,3}\[(high|major|low|minor|info)\]",
    re.IGNORECASE,
)
"""A word that is set apart as a level. `high` and `low` often describe the metric, so only leading tags count."""
_PARTS = re.compile(r"\s+[-|/]\s+|[:(),]")
"""What separates the two halves of `1 - Critical` and `P1 (page)`."""


class SeverityWords(WordTable[_Meaning]):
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
    rule = labels.get("alertname", "")
    named = _IN_NAME.search(rule) or _WORD_IN_NAME.search(rule)
    words = [word for _, word in _stating(labels)]
    level = first_severity([*words, *filter(None, named.groups())] if named else words)
    if level is not None:
        return level
    others = (severity_of(word) for name, word in labels.items() if name.lower().endswith("severity"))
    return next((each for each in others if each in URGENT), None)


def first_severity(words: Iterable[str], source: str = "") -> Severity | None:
    """The severity of the first known word. After a word which says that nobody chose one, it is at least UNSTATED."""
    unchosen = False
    for word in words:
        meaning = _meaning(word, source)
        if meaning == "unchosen":
            unchosen = True
        elif meaning is not None:
            return UNSTATED if unchosen and meaning == "low" else meaning
    return UNSTATED if unchosen else None


def note_unknown_severity(labels: Mapping[str, str], field: str, notes: list[str]) -> None:
    """Add a note if the labels of `field` state only an unknown severity, or that nobody chose one."""
    for name, word in _stating(labels)[:1]:
        if severity_of(word) is None and severity(labels) == UNSTATED:
            note_severity(word, f"{field}.labels[{name!r}]", UNSTATED, notes)


def note_severity(word: str, field: str, taken_as: Severity, notes: list[str], source: str = "") -> None:
    """Add a note if a word is no severity."""
    if word and severity_of(word, source) is None:
        what = "which says that no severity was chosen" if _meaning(word, source) else "an unknown severity"
        notes.append(f"{field} is {shown(word)}, {what}, taken as {taken_as}")


def severity_of(value: str, source: str = "") -> Severity | None:
    """The severity that a word or number means; None for an unknown one, and for one such as `unspecified`.

    Args:
        source: The sender of the alert: some tools count in the opposite direction.
    """
    meaning = _meaning(value, source)
    return None if meaning == "unchosen" else meaning


def states_severity(label: str) -> bool:
    """Whether a label states the severity."""
    return _rank(label) is not None


@lru_cache(maxsize=1024)
def _meaning(value: str, source: str) -> _Meaning | None:
    words = severity_words()
    meanings = [meaning for each in (value, *_PARTS.split(value)) if (meaning := words.meaning(each, source))]
    return "unchosen" if "unchosen" in meanings else next(iter(meanings), None)


def _stating(labels: Mapping[str, str]) -> list[tuple[str, str]]:
    """The labels that state a severity, in the order in which they count."""
    ranked = sorted((rank, name, word) for name, word in labels.items() if word and (rank := _rank(name)) is not None)
    return [(name, word) for _, name, word in ranked]


@lru_cache(maxsize=4096)
def _rank(label: str) -> int | None:
    names = [plain(name) for name in severity_words().labels]
    return names.index(plain(label)) if plain(label) in names else None
