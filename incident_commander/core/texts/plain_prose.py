"""Tests whether untrusted text is plain prose: a description without a link, a command or somebody to contact.

Only words, quantities and the names of known components are allowed, so that anything unusual fails, including the
disguises that nobody has thought of yet. Instructions in ordinary words are recognised by `plain_prose.toml`. That part
can miss one, so the text must still be labelled as unverified.
"""

import re
from collections.abc import Collection, Sequence
from itertools import groupby, pairwise
from pathlib import Path
from typing import Annotated, NamedTuple

from pydantic import BeforeValidator

from ..base import Value
from ..files.toml import read_toml

MIN_PHONE_DIGITS = 7
"""The number of consecutive digits that can be a phone number, which is the length of a local one."""

_Words = Annotated[frozenset[str], BeforeValidator(lambda words: {each.strip() for each in words.split(",")})]


class _Vocabulary(Value):
    refused: _Words
    programs: _Words
    contact_verbs: _Words
    action_verbs: _Words
    lead_ins: _Words
    attempts: _Words
    descriptive_followers: _Words
    descriptive_pairs: _Words
    slashed: _Words
    digits: _Words


_WORDS = _Vocabulary.model_validate(read_toml(Path(__file__).with_name("plain_prose.toml")))
_TYPOGRAPHY = str.maketrans(
    {
        "\N{LEFT SINGLE QUOTATION MARK}": "'",
        "\N{RIGHT SINGLE QUOTATION MARK}": "'",
        "\N{LEFT DOUBLE QUOTATION MARK}": '"',
        "\N{RIGHT DOUBLE QUOTATION MARK}": '"',
        "\N{EN DASH}": "-",
        "\N{EM DASH}": " - ",
        "\N{MULTIPLICATION SIGN}": "x",
        "\N{MICRO SIGN}": "u",
    }
)
_DASH = re.compile(" +- +")
_PUNCTUATED = re.compile(r"""(?P<before>\(?["']?)(?P<word>.+?)(?P<after>["']?\)?[,;:.]?["']?)""")
_NUMBER = r"(?:\d+|\d{1,3}(?:,\d{3}){1,2})"
_UNIT = r"(?:%|x|[num]?s|[kmgt]i?b?|min|h)"
_PLAIN_WORD = re.compile(
    rf"""
    [a-z][a-z0-9]*(?:[-_'][a-z0-9]+)*(?:/s)?       # orders-db, max_connections, isn't, requests/s
    | \d+-?[a-z][a-z0-9]*                          # 5xx, 30-second, 3fa9c1e
    | ~?{_NUMBER}(?:\.\d+)?{_UNIT}?(?:/s)?         # 1,200, 99.5%, 2.5s
    | \d+[-/]\d+{_UNIT}?                           # 5-10s, 20/20
    | v?\d{{1,4}}\.\d{{1,3}}(?:\.\d{{1,3}})?       # v2.4.1
    | \d\d?:\d\d(?::\d\d)?                         # 14:05
    """,
    re.VERBOSE | re.ASCII,
)
_PLAIN_NAME = re.compile(r"(?!.*[.:].*/)[a-z0-9][a-z0-9._:/-]*")
"""Anybody who can send an alert can name a component, so a name that is a URL or a mention is not accepted."""
_NAME = "<name>"
"""Stands for a known component, so that a service that is called `search` is not taken for a verb."""


class _Word(NamedTuple):
    text: str
    written: str
    begins_clause: bool
    punctuation: str


def is_plain_prose(text: str, names: Collection[str] = ()) -> bool:
    """Return whether a text only describes something, in ordinary words and with the given component names."""
    text = _DASH.sub(", ", text.translate(_TYPOGRAPHY))
    if not (text.isascii() and text.isprintable()):
        return False
    words = _words(text, {name.lower() for name in names if _PLAIN_NAME.fullmatch(name.lower())})
    if not all(map(_is_plain, words)) or _has_spaced_host(words):
        return False
    is_instruction = any(_is_imperative(words, place) for place in range(len(words)))
    return not (is_instruction or _has_refused_words(words) or _has_phone_number(words))


def _words(text: str, names: Collection[str]) -> list[_Word]:
    words: list[_Word] = []
    for parts in filter(None, map(_PUNCTUATED.fullmatch, text.split())):
        word = parts["word"].lower()
        begins_clause = not words or bool(words[-1].punctuation or parts["before"])
        is_name = word.removesuffix("'s") in names
        words.append(_Word(_NAME if is_name else word, parts["word"], begins_clause, parts["after"]))
    return words


def _is_plain(word: _Word) -> bool:
    is_name = word.text == _NAME and word.written != _NAME
    return is_name or word.text in _WORDS.slashed or _PLAIN_WORD.fullmatch(word.text) is not None


def _has_spaced_host(words: Sequence[_Word]) -> bool:
    """Return whether a full stop is followed by something other than a new sentence, as in `example. org`."""
    after_stops = (second for first, second in pairwise(words) if "." in first.punctuation)
    return any(each.written.islower() and each.text != _NAME for each in after_stops)


def _has_refused_words(words: Sequence[_Word]) -> bool:
    if any(each.text != _NAME and each.written in _WORDS.programs for each in words):
        return True
    parts = [part for each in words for part in re.split(r"[-_']", each.text)]
    pairs = {" ".join(pair) for pair in pairwise(parts)}
    if "running out" in pairs:
        pairs.discard("by running")
    return not _WORDS.refused.isdisjoint((*parts, *pairs))


def _is_imperative(words: Sequence[_Word], place: int) -> bool:
    """Return whether a word is a verb that has no subject before it, and that is not used as a noun."""
    word, before = words[place], [each.text for each in words[max(0, place - 2) : place]]
    if word.text not in _WORDS.contact_verbs and word.text not in _WORDS.action_verbs:
        return False
    follows_lead_in = bool(before) and before[-1] in _WORDS.lead_ins and " ".join(before) not in _WORDS.attempts
    if not (word.begins_clause or follows_lead_in):
        return False
    if word.punctuation or place + 1 == len(words):
        # In "the pods crash and restart", the verb shares the subject of the verb before it.
        return word.begins_clause or word.text in _WORDS.contact_verbs
    following = words[place + 1].text
    return following not in _WORDS.descriptive_followers and f"{word.text} {following}" not in _WORDS.descriptive_pairs


def _has_phone_number(words: Sequence[_Word]) -> bool:
    runs = groupby(map(_dialled_digits, words), bool)
    return any(sum(digits) >= MIN_PHONE_DIGITS for _, digits in runs)


def _dialled_digits(word: _Word) -> int:
    """Return how many digits a word could add to a phone number. A time and a number with commas add none."""
    if word.text in _WORDS.digits:
        return 1
    numbers = re.findall(r"\d[\d./_-]*", word.text)
    is_formatted = ":" in word.text or "," in word.text
    return 0 if is_formatted else max((sum(map(str.isdigit, each)) for each in numbers), default=0)
