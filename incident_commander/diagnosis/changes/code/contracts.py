"""Finds changes to what other programs rely on, such as tags, keys, routes, topics, headers, columns and wire types."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from incident_commander.diagnosis.vocabulary import build_word_set

from ..diffs import emits_telemetry, quote_code_line
from ..effect_kinds import Effect
from ..settings import extract_identifier_words

BROKEN_CONTRACT_WEIGHT = 0.8
"""The weight of a removed name or a changed type. It is below 1, because no other program may have relied on it."""
_NEW_VALUE_WEIGHT = 0.5
"""The weight of a new constant, which breaks only the programs that reject unknown values."""
_MAX_NAME_LENGTH = 119
"""A longer string is more likely to be data than a name."""
_MAX_QUOTED_LENGTH = 50

_KEYWORDS = build_word_set(
    "return if else for while import from package var let const throw raise await yield case default go defer del "
    "assert with type class func def public new"
)
_TAG = re.compile(r"\b(json|xml|yaml|db|bson|form|protobuf|avro):")
_STRING = re.compile(r"\"([^\"]+)\"|'([^']+)'|`([^`]+)`")
_IDENTIFIER = re.compile(r"^[\w./:{}$%@*-]{2,}$")
_CONSTANT = re.compile(r"^[A-Z][A-Z0-9]*_?[A-Z0-9_]{2,}$")
_CACHE_KEY = re.compile(r"(?i)\bcache\w*key|\bkey\b\s*(:?=|=)|cacheKey|key_?for|keyFor")
_PROTOBUF_FIELD = re.compile(
    r"^\s*(?:optional |repeated |required )?(?P<type>[\w.<>, ]+?)\s+(?P<name>\w+)\s*=\s*\d+\s*;"
)
_STRUCT_FIELD = re.compile(
    r"^\s*(?P<name>[A-Za-z_]\w*)\??(?:\s*:\s*|\s+)\*?(?P<type>[\w.<>\[\]|? ]+?)\s*(?:`.*`|;|,)?$"
)


class _Field(NamedTuple):
    name: str
    type: str


def find_contract_effects(removed: list[str], added: list[str]) -> Iterator[Effect]:
    """Yield an effect for each removed name, changed type, new constant and changed cache key."""
    added_strings = {text for line in added for text in find_string_literals(line)}
    for line in removed:
        if not emits_telemetry(line):
            yield from _removed_names(line, added_strings)
            yield from _changed_types(line, added)
    yield from _new_values(removed, added)
    yield from _changed_cache_keys(removed, added)


def find_string_literals(line: str) -> list[str]:
    """Return the string literals in a line."""
    return [text for groups in _STRING.findall(line) for text in groups if text]


def is_name(text: str) -> bool:
    """Return whether a string literal looks like an identifier that other programs may rely on, rather than prose."""
    return bool(_IDENTIFIER.match(text) or _TAG.search(text))


def _removed_names(line: str, added_strings: set[str]) -> Iterator[Effect]:
    removed_strings = [text for text in find_string_literals(line) if text not in added_strings]
    names = [text for text in removed_strings if len(text) <= _MAX_NAME_LENGTH and is_name(text)]
    if names:
        parts = [part for name in names for part in re.findall(r"[\w-]{4,}", name)]
        description = f"no longer uses the name {names[0][:_MAX_QUOTED_LENGTH]!r}"
        yield Effect("contract", BROKEN_CONTRACT_WEIGHT, description, names=frozenset((*names, *parts)))


def _changed_types(line: str, added: list[str]) -> Iterator[Effect]:
    """Yield an effect if the field in a removed line is declared again with a different type."""
    old = _declared_field(line)
    if old is None:
        return
    for new in map(_declared_field, added):
        if new is not None and new.name == old.name and new.type != old.type:
            description = f"changes the type of {old.name} from {old.type} to {new.type}"
            yield Effect(
                "contract", BROKEN_CONTRACT_WEIGHT, description, names=extract_identifier_words(old.name) | {old.name}
            )


def _declared_field(line: str) -> _Field | None:
    if match := _PROTOBUF_FIELD.match(line):
        return _Field(match["name"], match["type"])
    match = _STRUCT_FIELD.match(line)
    if match is None or match["name"] in _KEYWORDS or not match["type"].strip():
        return None
    return _Field(match["name"], match["type"].strip())


def _new_values(removed: list[str], added: list[str]) -> Iterator[Effect]:
    old_code = " ".join(removed)
    for line in added:
        values = [text for text in find_string_literals(line) if _CONSTANT.match(text) and text not in old_code]
        if values and not emits_telemetry(line):
            yield Effect("contract", _NEW_VALUE_WEIGHT, f"introduces the value {values[0]!r}", names=frozenset(values))


def _changed_cache_keys(removed: list[str], added: list[str]) -> Iterator[Effect]:
    new_keys = [line for line in added if _CACHE_KEY.search(line)]
    if new_keys and any(_CACHE_KEY.search(line) for line in removed):
        yield Effect("cache_key", 1.0, f"builds other cache keys: {quote_code_line(new_keys[0])}")
