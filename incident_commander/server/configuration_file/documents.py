"""Walks through the content of the configuration file, writes it as TOML, and finds the line of a key."""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from datetime import date, time
from typing import Any

from incident_commander.core.files.toml import TomlError, parse_toml

Content = Any
"""A value of TOML: a table, a list, or a single value."""
KeyPath = tuple[str | int, ...]
"""The keys and list positions that lead to a value. The first key is the name of a top-level table."""

REFERENCE_KEY = "secret_ref"
_KEY = r"""(?:[\w-]+|"(?:[^"\\]|\\.)*"|'[^']*')"""
_DOTTED_KEY = rf"{_KEY}(?:\s*\.\s*{_KEY})*"
_STATEMENT = re.compile(rf"\s*(?:(?P<open>\[\[?)\s*(?P<table>{_DOTTED_KEY})\s*]]?\s*(#|$)|(?P<key>{_DOTTED_KEY})\s*=)")


class BadContent(ValueError):
    """A value of the configuration file cannot be used. The message says why, and what to do."""

    def __init__(self, path: Iterable[str | int], problem: str) -> None:
        super().__init__(problem)
        self.path: KeyPath = tuple(path)


@dataclass(frozen=True, slots=True)
class SecretReference:
    """Stands for a secret. `source` is where it comes from, such as `env:SLACK_URL`."""

    source: str


def walk_values(content: Content, path: KeyPath) -> Iterator[tuple[KeyPath, Content]]:
    """Yield each single value, and each empty table or list, with its path."""
    if isinstance(content, dict | list) and content:
        for key, inner in content.items() if isinstance(content, dict) else enumerate(content):
            yield from walk_values(inner, (*path, key))
    else:
        yield path, content


def walk_table_texts(table: str, content: Content) -> Iterator[tuple[KeyPath, str]]:
    """Yield each text of a top-level table with its path."""
    return ((path, value) for path, value in walk_values(content, (table,)) if isinstance(value, str))


def map_texts(content: Content, path: KeyPath, convert: Callable[[KeyPath, str], Content]) -> Content:
    """Return a copy in which each text is converted."""
    if isinstance(content, dict):
        return {key: map_texts(inner, (*path, key), convert) for key, inner in content.items()}
    if isinstance(content, list):
        return [map_texts(inner, (*path, number), convert) for number, inner in enumerate(content)]
    return convert(path, content) if isinstance(content, str) else content


def list_keys(path: KeyPath) -> tuple[str, ...]:
    """Return a path without its list positions."""
    return tuple(key for key in path if isinstance(key, str))


def is_under(path: KeyPath, patterns: Iterable[str]) -> bool:
    """Return whether a path is at or below one of some patterns, such as `mcp.servers.*.env`."""
    keys = list_keys(path)
    for pattern in patterns:
        wanted = pattern.split(".")
        if len(wanted) <= len(keys) and all(want in ("*", key) for want, key in zip(wanted, keys, strict=False)):
            return True
    return False


def format_key_path(path: KeyPath) -> str:
    """Format a path as `policy.rules[2].decision`. Positions are counted from 1."""
    return "".join(f"[{key + 1}]" if isinstance(key, int) else f".{_format_key(key)}" for key in path)[1:]


def format_toml_value(content: Content) -> str:
    """Return a value as one line of TOML."""
    if isinstance(content, SecretReference):
        return format_toml_value({REFERENCE_KEY: content.source})
    if isinstance(content, dict):
        pairs = ", ".join(f"{_format_key(key)} = {format_toml_value(inner)}" for key, inner in content.items())
        return f"{{ {pairs} }}" if pairs else "{}"
    if isinstance(content, list):
        return f"[{', '.join(map(format_toml_value, content))}]"
    if isinstance(content, date | time):
        return content.isoformat()
    if isinstance(content, float):
        return repr(content)
    # Reading a file removes some invisible characters, and a terminal would obey others.
    return re.sub("[\x7f-\x9f\u200b\u2028\u2029\ufeff]", _escape, json.dumps(content, ensure_ascii=False))


def format_toml_tables(table: dict[str, Content], prefix: str = "") -> Iterator[str]:
    """Yield the lines of a table, followed by those of the tables in it."""
    yield from (f"{_format_key(key)} = {format_toml_value(inner)}" for key, inner in table.items() if _is_inline(inner))
    for key, inner in table.items():
        if _is_inline(inner):
            continue
        name = prefix + _format_key(key)
        for entry in inner if isinstance(inner, list) else [inner]:
            if isinstance(inner, list):
                yield f"\n[[{name}]]"
            elif not entry or any(map(_is_inline, entry.values())):
                yield f"\n[{name}]"
            yield from format_toml_tables(entry, f"{name}.")


def find_key_line(text: str, path: KeyPath) -> int:
    """Return the line that defines a path, or else the first line that shares the most keys with it."""
    best_line, best_length = 1, 0
    for number, defined in _list_definitions(text):
        shared = next((at for at, pair in enumerate(zip(defined, path, strict=False)) if pair[0] != pair[1]), None)
        length = min(len(defined), len(path)) if shared is None else shared
        if length > best_length:
            best_line, best_length = number, length
    return best_line


def _list_definitions(text: str) -> Iterator[tuple[int, KeyPath]]:
    table: KeyPath = ()
    lengths = Counter[KeyPath]()
    for number, line in enumerate(text.split("\n"), 1):
        if (statement := _STATEMENT.match(line[:1000])) is None:
            continue
        if statement["key"]:
            yield number, (*table, *_split_key(statement["key"]))
            continue
        table, keys = (), _split_key(statement["table"])
        for depth, key in enumerate(keys, 1):
            table = (*table, key)
            lengths[table] += depth == len(keys) and statement["open"] == "[["
            table = (*table, lengths[table] - 1) if lengths[table] else table
        yield number, table


def _split_key(dotted: str) -> KeyPath:
    try:
        return next(walk_values(parse_toml(f"{dotted} = 0"), ()))[0]
    except TomlError:  # The line is inside a text of several lines.
        return ()


def _is_inline(content: Content) -> bool:
    entries = content if isinstance(content, list) and content else [content]
    return not all(isinstance(entry, dict) for entry in entries)


def _format_key(key: str) -> str:
    return key if re.fullmatch(r"[A-Za-z0-9_-]+", key) else format_toml_value(key)


def _escape(character: re.Match[str]) -> str:
    return f"\\u{ord(character[0]):04x}"
