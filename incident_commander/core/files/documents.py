"""Walks through the content of a configuration file, and writes it as TOML."""

import json
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from datetime import date, time
from typing import Any

Content = Any
"""A value of TOML: a table, a list, or a single value."""
KeyPath = tuple[str | int, ...]
"""The keys and list positions that lead to a value. The first key is the name of a top-level table."""

REFERENCE_KEY = "secret_ref"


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


def format_toml_tables(table: dict[str, Content], prefix: str = "", *, heads_lists: bool = False) -> Iterator[str]:
    """Yield the lines of a table, followed by those of the tables in it.

    Args:
        heads_lists: Whether a table gets a header for its lists of tables, although TOML needs none.
    """
    yield from (f"{_format_key(key)} = {format_toml_value(inner)}" for key, inner in table.items() if _is_inline(inner))
    for key, inner in table.items():
        if _is_inline(inner):
            continue
        name = prefix + _format_key(key)
        for entry in inner if isinstance(inner, list) else [inner]:
            if isinstance(inner, list):
                yield f"\n[[{name}]]"
            elif _needs_header(entry, heads_lists=heads_lists):
                yield f"\n[{name}]"
            yield from format_toml_tables(entry, f"{name}.", heads_lists=heads_lists)


def _needs_header(table: dict[str, Content], *, heads_lists: bool) -> bool:
    return not table or any(_is_inline(inner) or (heads_lists and isinstance(inner, list)) for inner in table.values())


def _is_inline(content: Content) -> bool:
    entries = content if isinstance(content, list) and content else [content]
    return not all(isinstance(entry, dict) for entry in entries)


def _format_key(key: str) -> str:
    return key if re.fullmatch(r"[A-Za-z0-9_-]+", key) else format_toml_value(key)


def _escape(character: re.Match[str]) -> str:
    return f"\\u{ord(character[0]):04x}"
