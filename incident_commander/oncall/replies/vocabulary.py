"""Loads the words that a reply may contain, and finds them in a text."""

import re
import unicodedata
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Annotated

from pydantic import AfterValidator, Field

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

_DEVICE = "{device}"
_MODEL_NUMBER = r"[a-z]?[0-9]{1,2}[a-z]?"
_IGNORED = re.compile("['\u2018\u2019\u0300-\u036f\u064b-\u0652\ufe0f\U0001f3fb-\U0001f3ff]")
"""Apostrophes, accents, Arabic vowel marks, and the style and the skin tone of an emoji."""
_WITHOUT_SPACES = re.compile("([\u2600-\u27bf\u3040-\u30ff\u4e00-\u9fff\U0001f000-\U0001faff])")
"""A character of Chinese or Japanese, or an emoji. Each counts as a word, because they are written without spaces."""


def simplify_text(text: str) -> str:
    """Return the words of a text with single spaces, and without what differs between spellings of one phrase."""
    bare = _IGNORED.sub("", unicodedata.normalize("NFKD", text.casefold()))
    return " ".join(_WITHOUT_SPACES.sub(r" \1 ", bare).replace("-", " ").split())


def _check_phrase(written: str) -> str:
    if not (phrase := simplify_text(written)):
        raise ValueError("a phrase is empty; remove it")
    return phrase


Phrases = Annotated[tuple[Annotated[str, AfterValidator(_check_phrase)], ...], Field(min_length=1)]


class Vocabulary(Value):
    """The lists of `words.toml`, which explains them. Every phrase is simplified."""

    escalating: Phrases
    acknowledging: Phrases
    agreeing: Phrases
    courtesies: Phrases
    escalation_courtesies: Phrases
    escalation_reasons: Phrases
    signatures: Phrases
    devices: Phrases
    given_names: Phrases
    opting_out: Phrases
    opting_in: Phrases

    def remove_signatures(self, clause: str) -> str:
        """Return a simplified text without the signatures of phones."""
        device = _any_of(self.devices)
        devices = f"{device}(?: (?:{device}|{_MODEL_NUMBER})){{0,5}}"
        signatures = "|".join(re.escape(phrase).replace(re.escape(_DEVICE), devices) for phrase in self.signatures)
        return re.sub(rf"(?<!\S)(?:{signatures})(?!\S)", "", clause)


@cache
def load_vocabulary() -> Vocabulary:
    """Return the words that ship with the product."""
    return load_toml(Path(__file__).with_name("words.toml"), Vocabulary)


def split_phrases(clause: str, phrases: Iterable[str]) -> set[str] | None:
    """Return the phrases of which a simplified text consists, or None if it has any other word."""
    pattern = re.compile(rf"(?<!\S){_any_of(phrases)}(?!\S)")
    return None if pattern.sub("", clause).strip() else set(pattern.findall(clause))


def _any_of(phrases: Iterable[str]) -> str:
    """Return a pattern that prefers the longest of the phrases."""
    return f"(?:{'|'.join(map(re.escape, sorted(phrases, key=len, reverse=True)))})"
