"""Compares two versions of a file.

A line that begins with a backslash says what a diff does not show. The server reads it to warn approvers.
"""

from __future__ import annotations

import bisect
import difflib
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, islice
from typing import Any

from .limits import MAX_COMPARED_LINES, MAX_DIFF_CHARACTERS, MAX_DIFF_LINE_CHARACTERS, MAX_DIFF_LINES
from .redaction import HIDDEN, Span, redact_lines

CUT_NOTE = "\\ More lines were left out."
BINARY_NOTE = "\\ The content is binary, so it is not shown."
UNCHANGED_PART = "[\u2026]"
NO_FINAL_NEWLINE = "<no newline at the end of the file>"
LINE_ENDINGS = {b"\r\n": "<CRLF>", b"\r": "<CR>"}
DIFF_CONTEXT_LINES = 2
DIFF_CONTEXT_CHARACTERS = 60
LINE_PART = re.compile(r"[^\s,;]+|[\s,;]")
"""The units in which long lines are compared, such as the addresses in a list."""


def build_redacted_diff(before: bytes, after: bytes) -> str:
    """Return a unified diff without secrets. A changed secret shows as two lines that look the same."""
    return join_diff_lines(diff_lines(before, after), MAX_DIFF_LINES)


def join_diff_lines(lines: Iterable[str], max_lines: int) -> str:
    """Return as much of a diff as the limits allow, followed by a note if that is not all of it."""
    kept = list(islice(lines, max_lines + 1))
    text = "\n".join(kept[:max_lines])
    if len(kept) <= max_lines and len(text) <= MAX_DIFF_CHARACTERS:
        return text
    return text[:MAX_DIFF_CHARACTERS].removesuffix(f"\n{CUT_NOTE}") + f"\n{CUT_NOTE}"


def diff_lines(before: bytes, after: bytes) -> Iterator[str]:
    """Yield the lines of a unified diff. The original lines are compared, and the redacted ones are shown."""
    (old, shown_old), (new, shown_new) = _compared_lines(before, after), _compared_lines(after, before)
    for group in LineMatcher(None, old, new).get_grouped_opcodes(DIFF_CONTEXT_LINES):
        old_start, new_start = group[0][1], group[0][3]
        yield f"@@ -{old_start + 1},{group[-1][2] - old_start} +{new_start + 1},{group[-1][4] - new_start} @@"
        for operation, old_from, old_to, new_from, new_to in group:
            removed, added = shown_old[old_from:old_to], shown_new[new_from:new_to]
            if operation == "equal":
                yield from (f" {_shorten_line(line, [])}" for line in added)
                continue
            removed, added = _shorten_changed_lines(removed, added)
            yield from (f"-{line}" for line in removed)
            yield from (f"+{line}" for line in added)


def _compared_lines(content: bytes, other: bytes) -> tuple[list[str], list[str]]:
    """Return the lines of a file as they are compared and as they are shown. Their endings count where they differ."""
    lines = split_lines(content)
    shown = [escape_unprintable(line) for line in redact_lines(lines)]
    if len(set(re.findall(rb"\r\n?|\n", content + b" " + other))) > 1:
        endings = [LINE_ENDINGS.get(line[len(line.rstrip(b"\r\n")) :], "") for line in content.splitlines(True)]
        lines = [f"{line}\n{ending}" for line, ending in zip(lines, endings)]
        shown = [line + ending for line, ending in zip(shown, endings)]
    if content and other.endswith((b"\n", b"\r")) and not content.endswith((b"\n", b"\r")):
        return [*lines, "\n" + NO_FINAL_NEWLINE], [*shown, NO_FINAL_NEWLINE]
    return lines, shown


def split_lines(content: bytes) -> list[str]:
    """Split before decoding, because a string is also split at characters that a secret may contain."""
    return [line.decode(errors="surrogateescape") for line in content.splitlines()]


def escape_unprintable(line: str) -> str:
    """Write each invisible character but the tab as its code, and each byte that is not UTF-8 as its value."""

    def escape(character: str) -> str:
        if character.isprintable() or character == "\t":
            return character
        is_byte = "\udc80" <= character <= "\udcff"
        return f"<0x{ord(character) & 0xFF:02X}>" if is_byte else f"<U+{ord(character):04X}>"

    return line if line.isprintable() else "".join(map(escape, line))


def _shorten_changed_lines(removed: list[str], added: list[str]) -> tuple[list[str], list[str]]:
    """Leave out the parts of long lines that the removed and the added lines have in common."""
    if all(len(line) <= MAX_DIFF_LINE_CHARACTERS for line in (*removed, *added)):
        return removed, added
    old, new = LINE_PART.findall("\n".join(removed)), LINE_PART.findall("\n".join(added))
    old_offsets, new_offsets = [0, *accumulate(map(len, old))], [0, *accumulate(map(len, new))]
    changes = [change for change in LineMatcher(None, old, new).get_opcodes() if change[0] != "equal"]
    return (
        _shorten_lines(removed, [(old_offsets[start], old_offsets[end]) for _, start, end, _, _ in changes]),
        _shorten_lines(added, [(new_offsets[start], new_offsets[end]) for _, _, _, start, end in changes]),
    )


def _shorten_lines(lines: Sequence[str], changes: Sequence[Span]) -> list[str]:
    """Shorten each long line to its changes, whose positions count from the start of the first line."""
    shortened, offset = [], 0
    starts, ends = [start for start, _ in changes], [end for _, end in changes]
    for line in lines:
        own = changes[bisect.bisect_left(ends, offset) : bisect.bisect_right(starts, offset + len(line))]
        shortened.append(_shorten_line(line, [(start - offset, end - offset) for start, end in own]))
        offset += len(line) + 1
    return shortened


def _shorten_line(line: str, changes: Sequence[Span]) -> str:
    """Return the start of a long line, its changed parts, and its hidden values, which may have changed too."""
    if len(line) <= MAX_DIFF_LINE_CHARACTERS:
        return line
    hidden = [found.span() for found in re.finditer(re.escape(HIDDEN), line)]
    parts, position = [], 0
    for start, end in sorted([(0, 0), *changes, *hidden]):
        if start - DIFF_CONTEXT_CHARACTERS > position:
            parts.append(UNCHANGED_PART)
            position = start - DIFF_CONTEXT_CHARACTERS
        parts.append(line[position : end + DIFF_CONTEXT_CHARACTERS])
        position = max(position, end + DIFF_CONTEXT_CHARACTERS)
    return "".join(parts) + (UNCHANGED_PART if position < len(line) else "")


class LineMatcher(difflib.SequenceMatcher):  # type: ignore[type-arg]
    """Aligns the lines of two files, or the parts of long lines, in a time that grows about as they do."""

    a: list[Any]
    b: list[Any]

    def get_matching_blocks(self) -> list[difflib.Match]:
        head, tail = count_equal_ends(self.a, self.b)
        old, new = self.a[head : len(self.a) - tail], self.b[head : len(self.b) - tail]
        middle: Iterable[tuple[int, int, int]] = _blocks_around_unique_items(old, new)
        if max(len(old), len(new)) <= MAX_COMPARED_LINES:
            middle = difflib.SequenceMatcher(None, old, new).get_matching_blocks()[:-1]
        blocks = [(0, 0, head)]
        for old_start, new_start, size in (*middle, (len(old), len(new), tail)):
            last_old, last_new, last_size = blocks[-1]
            if (last_old + last_size, last_new + last_size) == (head + old_start, head + new_start):
                blocks[-1] = (last_old, last_new, last_size + size)
            elif size:
                blocks.append((head + old_start, head + new_start, size))
        return [difflib.Match(*block) for block in (*blocks, (len(self.a), len(self.b), 0))]


def _blocks_around_unique_items(old: list[str], new: list[str]) -> Iterator[tuple[int, int, int]]:
    """Yield the equal blocks around the items that occur once in each list, as in a patience diff."""
    old_start = new_start = 0
    for old_end, new_end in (*_unique_pairs(old, new), (len(old), len(new))):
        head, tail = count_equal_ends(old[old_start:old_end], new[new_start:new_end])
        yield old_start, new_start, head
        yield old_end - tail, new_end - tail, tail
        old_start, new_start = old_end, new_end


def _unique_pairs(old: list[str], new: list[str]) -> list[tuple[int, int]]:
    """Return the positions in both lists of the longest run of unique items that have kept their order."""
    old_counts, new_counts = Counter(old), Counter(new)
    positions = {item: index for index, item in enumerate(new) if old_counts[item] == new_counts[item] == 1}
    run_ends: list[int] = []
    ranked = []
    for index, item in enumerate(old):
        if item in positions:
            rank = bisect.bisect_left(run_ends, positions[item])
            run_ends[rank : rank + 1] = [positions[item]]
            ranked.append((rank, index, positions[item]))
    pairs: list[tuple[int, int]] = []
    for rank, old_index, new_index in reversed(ranked):
        if rank == len(run_ends) - 1 - len(pairs):
            pairs.append((old_index, new_index))
    return pairs[::-1]


def count_equal_ends(old: list[str], new: list[str]) -> tuple[int, int]:
    """Return how many items are the same at the start of two lists, and how many of the others at their end."""
    head = _equal_start(old, new)
    return head, _equal_start(old[head:][::-1], new[head:][::-1])


def _equal_start(one: Sequence[str], other: Sequence[str]) -> int:
    differences = (index for index, (left, right) in enumerate(zip(one, other)) if left != right)
    return next(differences, min(len(one), len(other)))
