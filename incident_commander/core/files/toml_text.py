"""Helpers for error messages about TOML files: the line of a value, and a suggestion for a misspelt word."""

import re
from collections.abc import Sequence
from difflib import get_close_matches


def find_toml_line(text: str, location: Sequence[int | str]) -> int | None:
    """Return the line number of a key such as ("rules", 1, "actions"), or of the table that should contain it.

    Return None if neither is found.
    """
    lines = text.splitlines()
    table, rest = (re.escape(str(location[0])) if location else ""), location[1:]
    if rest and isinstance(rest[0], int):
        header = _header(lines, rf"\[\[\s*{table}\s*]]", rest[0])
        if header is not None:
            return _key_line(lines, header, str(rest[1]) if len(rest) > 1 else "")
    elif rest:
        inner = _header(lines, rf"\[\s*{table}\s*\.\s*[\"']?{re.escape(str(rest[0]))}[\"']?\s*]", 0)
        if inner is not None:
            return _key_line(lines, inner, str(rest[1]) if len(rest) > 1 else "")
        if (header := _header(lines, rf"\[\s*{table}\s*]", 0)) is not None:
            return _key_line(lines, header, str(rest[0]))
    return _key_line(lines, 0, str(location[0]) if location else "") or None


def suggest_similar_word(word: str, known: Sequence[str]) -> str:
    """Return a suggestion such as `; do you mean 'services'?`, or the list of valid words if none is similar."""
    near = get_close_matches(word, known, n=1)
    return f"; do you mean {near[0]!r}?" if near else f"; choose from {', '.join(known)}"


def _header(lines: Sequence[str], form: str, number: int) -> int | None:
    """Return the line number of a matching table header. `number` selects among the matches, starting at 0."""
    found = [at for at, line in enumerate(lines, 1) if re.match(rf"\s*{form}", line)]
    return found[number] if number < len(found) else None


def _key_line(lines: Sequence[str], header: int, key: str) -> int:
    """Return the line number of a key within a table. If the key is missing, return the line of the table's header."""
    for number, line in enumerate(lines[header:], header + 1):
        if key and re.match(rf"\s*[\"']?{re.escape(key)}[\"']?\s*[.=]", line):
            return number
        if line.lstrip().startswith("["):
            break
    return header
