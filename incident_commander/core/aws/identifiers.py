"""Finds the identifiers of AWS resources in texts, so that a call, a configuration and an error can be compared."""

import re
from collections.abc import Iterable

from .account import ApiCall
from .arn import get_arn_name

MAX_TEXT_CHARACTERS = 4000
"""How much of a text is searched. An error names what failed long before that."""
_MIN_NAME_CHARACTERS = 6
"""A shorter name could be equal to another word by chance."""
_WORD = re.compile(r"[\w.-]+")
_PLAIN_WORD = re.compile(r"[A-Za-z]+|[\d.-]+|(?:[a-z]+-){2,3}\d[a-z]?")
"""Matches what identifies no resource: a single word, a number, a region or an Availability Zone."""


def extract_resource_name(identifier: str) -> str:
    """Return the part of an ARN, a path or a prefixed name that the resource is called by, in lower case."""
    return get_arn_name(identifier.rstrip("/.:*")).lower()


def extract_distinctive_names(identifiers: Iterable[str]) -> set[str]:
    """Return the distinctive names in some ARNs, IDs and host names."""
    names = {name for identifier in identifiers for name in _with_first_label(extract_resource_name(identifier))}
    return set(filter(_is_distinctive, names))


def find_resource_names(text: str) -> set[str]:
    """Return the words of a text that may be the name of a resource."""
    return extract_distinctive_names(split_identifier_words(text))


def split_identifier_words(text: str) -> set[str]:
    """Return the words of a text in lower case. A host name or a version is one word, and an ARN has several."""
    return {word.rstrip(".") for word in _WORD.findall(text[:MAX_TEXT_CHARACTERS].lower())}


def list_mentioned_names(call: ApiCall) -> list[str]:
    """Return the distinctive names that a call mentions, starting with that of the resource that it changed."""
    return list(dict.fromkeys(filter(_is_distinctive, map(extract_resource_name, call.mentions))))


def _with_first_label(name: str) -> tuple[str, ...]:
    """Return a name and, if it is an endpoint of AWS, its first label, which is usually the resource's ID."""
    return (name, name.partition(".")[0]) if name.endswith(".amazonaws.com") else (name,)


def _is_distinctive(name: str) -> bool:
    return len(name) >= _MIN_NAME_CHARACTERS and not _PLAIN_WORD.fullmatch(name)
