"""Splits texts into words to index, and splits search queries into words to look up."""

import hashlib
import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, NamedTuple

MAX_INDEXED_CHARACTERS = 8_000
"""The maximum number of characters indexed per alert. Its name and summary come first, then labels, then description.
"""
_MAX_WORD_LENGTH = 48
"""The length to which words are truncated, both in the index and in searches."""

_MAX_CACHED_CHARACTERS = 200

_ACCENTS = dict.fromkeys(range(0x300, 0x370))
_STROKES = str.maketrans("øłđħ\N{LATIN SMALL LETTER DOTLESS I}", "oldhi")
_DOT = "\N{MIDDLE DOT}"
"""The character that replaces a dot between digits, so that an IP address or a version is indexed as one word.

SQLite splits words only at ASCII characters, so it does not split at this character.
"""
_SYMBOLS = "\N{SECTION SIGN}"
"""The prefix of a word that is hex-encoded in the index to preserve its punctuation.

This applies to `name=value` pairs, and to words that have no letters or digits.
"""
FIELDS = ("name", "service", "severity", "source", "namespace", "environment")
"""The fields of an alert that can be searched for like labels."""
_DOT_IN_NUMBER = re.compile(r"\.(?<=\d\.)(?=\d)")
_ASCII_WORD = re.compile(f"[a-z0-9{_DOT}]+")
_PART_OF_NAME = re.compile(r"(?<=[a-z0-9])[A-Z]|(?<=[A-Z])[A-Z](?=[a-z]{2})|(?<=[A-Za-z])\d(?=\d\d+\b|\d*\.\d)")
_UNSPACED = re.compile("([\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3040-\u30ff\u3400-\u9fff\uac00-\ud7af]+)")
"""Matches Thai, Lao, Burmese, Khmer, Japanese, Chinese and Korean text, whose words are not separated by spaces."""


class Term(NamedTuple):
    """A word to look up. It matches the beginning of a word if `is_prefix` is set, and otherwise a whole word."""

    word: str
    is_prefix: bool


def fold_case_and_accents(text: str) -> str:
    """Return the text in lower case and without accents."""
    if text.isascii():
        return text.lower()
    plain = unicodedata.normalize("NFKD", text).casefold().translate(_ACCENTS).translate(_STROKES)
    return unicodedata.normalize("NFC", plain)


def list_searchable_texts(
    name: str, service: str | None, labels: Mapping[str, str], annotations: Mapping[str, str]
) -> list[str]:
    """Return the texts of an alert that a search covers."""
    details = annotations.get("description", ""), annotations.get("message", "")
    return [name, service or "", annotations.get("summary", ""), *labels.values(), *details]


def build_index_text(texts: Iterable[str]) -> str:
    """Return the distinct words of the texts, separated by spaces.

    A compound name is also indexed from the start of each part, so that "crash", "loop" and "crashloop" all find
    KubePodCrashLooping. Text in writing systems that do not use spaces is indexed as overlapping pairs of characters.
    """
    words: list[str] = []
    left = MAX_INDEXED_CHARACTERS
    for text in texts:
        indexed = text[:left]
        words += _split_text(indexed) if len(indexed) > _MAX_CACHED_CHARACTERS else _split_short_text(indexed)
        if (left := left - len(text)) <= 0:
            break
    return " ".join(dict.fromkeys(words))


def build_search_terms(word: str) -> list[Term]:
    """Return the terms that a text must contain to match a search word.

    A number must match exactly, unless it is at the end of the search word, where it may match as a prefix.
    """
    parts = list(_split(word)) or [_symbols(word)]
    return [
        Term(part, not part.startswith(_SYMBOLS) and (number == len(parts) or not part.isdigit()))
        for number, part in enumerate(parts, 1)
    ]


def build_pair_term(word: str) -> Term:
    """Return the term that matches `name=value` in a text, such as a note about a setting."""
    return Term(_symbols(fold_case_and_accents(word).strip(".,;()")), is_prefix=False)


def list_label_words(alert: Mapping[str, Any]) -> list[str]:
    """Return one word for each `name=value` pair that finds an alert, which is given as a mapping of its fields."""
    fields = zip(FIELDS, map(alert.get, FIELDS), strict=True)
    pairs = dict.fromkeys((*alert.get("labels", {}).items(), *alert.get("annotations", {}).items(), *fields))
    return [hash_label(name, value) for name, value in pairs if value is not None and " " not in value]


@lru_cache(maxsize=8192)
def hash_label(name: str, value: str) -> str:
    """Return the word that represents a label in the index. It is a hash, because labels can be long."""
    return _SYMBOLS * 2 + hashlib.blake2b(f"{name}={value}".lower().encode(errors="replace"), digest_size=6).hexdigest()


def _split_text(text: str) -> tuple[str, ...]:
    words: list[str] = []
    for chunk in text.split():
        words += _split_index_words(chunk) if len(chunk) > _MAX_CACHED_CHARACTERS else _remembered(chunk)
    return tuple(words)


_split_short_text = lru_cache(maxsize=2048)(_split_text)
"""A cached version of `_split_text`, because the alerts of a storm share most labels and their summary."""


def _split_index_words(chunk: str) -> tuple[str, ...]:
    words = list(_split(chunk)) or [_symbols(chunk)]
    for part in _PART_OF_NAME.finditer(chunk):
        words.append(next(_split(chunk[part.start() : part.start() + _MAX_WORD_LENGTH + 1])))
    if "=" in chunk:
        words.append(build_pair_term(chunk).word)
    if not chunk.isascii():
        words += (run[-1] for run in _UNSPACED.findall(fold_case_and_accents(chunk)))
    return tuple(words)


_remembered = lru_cache(maxsize=8192)(_split_index_words)
"""A cached version of `_split_index_words`, because alerts repeat most of their words."""


def _split(chunk: str) -> Iterator[str]:
    text = _DOT_IN_NUMBER.sub(_DOT, fold_case_and_accents(chunk).replace(_DOT, " "))
    if chunk.isascii():
        return (word[:_MAX_WORD_LENGTH] for word in _ASCII_WORD.findall(text))
    return _split_any_script(text)


def _split_any_script(text: str) -> Iterator[str]:
    letters = "".join(each if each == _DOT or unicodedata.category(each)[0] in "LMN" else " " for each in text)
    for word in _UNSPACED.sub(r" \1 ", letters).split():
        if _UNSPACED.match(word):
            yield from (word[start : start + 2] for start in range(max(1, len(word) - 1)))
        else:
            yield word[:_MAX_WORD_LENGTH]


def _symbols(chunk: str) -> str:
    return _SYMBOLS + chunk.encode(errors="replace")[:_MAX_WORD_LENGTH].hex()
