"""Applies the difference between two versions of a file to a third one, in which other lines have changed."""

from __future__ import annotations

from itertools import product

from ..diffs import LineMatcher, split_lines
from ..redaction import redact_lines

Hunk = tuple[int, int, list[bytes]]
"""The start and the end of some lines of a file, and the lines that replace them."""


def merge_contents(base: bytes, wanted: bytes, present: bytes) -> bytes | None:
    """Return `present` with the changes from `base` to `wanted`, or None if both have changed the same lines."""
    lines = base.splitlines(True)
    own, others = _list_hunks(lines, wanted), _list_hunks(lines, present)
    if any(are_hunks_overlapping(one, other) for one, other in product(own, others)):
        return None
    merged = b"".join(apply_hunks(lines, [*own, *others]))
    # Neither may two lines be joined, nor may a secret lose the line that has it masked.
    is_intact = _list_masked_lines(merged) <= _list_masked_lines(wanted) | _list_masked_lines(present)
    return merged if is_intact else None


def are_hunks_overlapping(one: Hunk, other: Hunk) -> bool:
    """Return whether two hunks replace the same line, or add lines at the same place."""
    return one[:2] == other[:2] or (one[0] < other[1] and other[0] < one[1])


def apply_hunks(lines: list[bytes], hunks: list[Hunk]) -> list[bytes]:
    changed = list(lines)
    for start, end, added in sorted(hunks, reverse=True):
        changed[start:end] = added
    return changed


def _list_hunks(lines: list[bytes], content: bytes) -> list[Hunk]:
    changed = content.splitlines(True)
    operations = LineMatcher(None, lines, changed).get_opcodes()
    return [(start, end, changed[first:last]) for kind, start, end, first, last in operations if kind != "equal"]


def _list_masked_lines(content: bytes) -> set[tuple[str, str]]:
    lines = split_lines(content)
    return set(zip(lines, redact_lines(lines)))
