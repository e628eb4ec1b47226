"""Separates a log line's tokens into words that describe the event and tokens that look like values."""

import re

from incident_commander.diagnosis.vocabulary import build_word_set

from .scanning import VARIABLE, Form, is_mark

MIN_VALUES = 4
"""The number of distinct words that must occur at a position for that position to count as a variable.

A smaller number of words is treated as a fixed set of alternatives, such as ok, warning and critical.
"""
MESSAGE_KEYS = build_word_set("msg message event error err")
"""The fields of a structured log line whose value describes the event."""
_PREPOSITIONS = build_word_set("of to for from in on at by as with via")
_FUNCTION_WORDS = _PREPOSITIONS | build_word_set(
    "a an the is are was were be been has have had and or not no it its this that set"
)
_BEFORE_VALUES = _PREPOSITIONS | frozenset("=:([{<\"'“@,")
_RESOURCE = re.compile(r"[a-z][a-z_-]+(?:[./][a-z_-]{2,})+")


def count_meaningful_words(tokens: Form) -> int:
    """Return the number of words, excluding variables and stop words such as articles and prepositions."""
    return sum(
        word != VARIABLE and not is_mark(word) and word.lower() not in _FUNCTION_WORDS
        for token in tokens
        for word in token.split(" ")
    )


def expects_value(before: Form) -> bool:
    """Return whether a value is expected next, because the tokens end with a key, a preposition or an opening mark."""
    return bool(before) and before[-1] in _BEFORE_VALUES and before[-2:] != (":", ":")


def is_resource_name(token: str) -> bool:
    """Return whether a token looks like a host, file or package name, such as `shop.example.de` or `src/main.py`."""
    return not token.isalpha() and _RESOURCE.fullmatch(token) is not None
