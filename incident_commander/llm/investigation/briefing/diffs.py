"""Shortens a diff to the lines that a model should read."""

from collections.abc import Sequence

from incident_commander.core.marks import mark_text

SHORT_DIFF_LINES, _CONTEXT_LINES = 25, 3
"""A longer diff is cut, or is reduced to this many lines around those that match a search."""
_MAX_DIFF_LENGTH = 30_000


def shorten_diff(diff: str, max_lines: int, words: Sequence[str] = ()) -> list[str]:
    """Return the lines of a diff, and then a note on how many were left out.

    A long diff is reduced to the lines around `words`, if there are any, and otherwise to its beginning.
    """
    text = diff[:_MAX_DIFF_LENGTH]
    whole = [line for line in text.splitlines() if not line.startswith(("diff --git", "index ", "--- "))]
    kept = _relevant(whole, max_lines, words)[:max_lines]
    left_out = len(whole) - len(kept) + diff[_MAX_DIFF_LENGTH:].count("\n")
    return [*kept, mark_text("left_out", f"[{left_out} more lines were left out]")] if left_out else kept


def _relevant(lines: list[str], max_lines: int, words: Sequence[str]) -> list[str]:
    matches = {at for at, line in enumerate(lines) if any(word in line.casefold() for word in words)}
    if matches and len(lines) > SHORT_DIFF_LINES:
        near = {at + step for at in matches for step in range(-_CONTEXT_LINES, _CONTEXT_LINES + 1)}
        return [line for at, line in enumerate(lines) if at in near or line.startswith("+++ ")]
    if len(lines) > max_lines:
        return [line for line in lines if not line.startswith(" ")]
    return lines
