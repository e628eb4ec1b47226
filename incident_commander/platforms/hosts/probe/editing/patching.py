"""Applies the edits of a patch to the text of a file.

The edits are compared only with the masked text, so that no answer reveals whether a guess of a secret was right. No
message quotes an edit.
"""

from __future__ import annotations

import re
from itertools import combinations

from ..diffs import count_equal_ends, split_lines
from ..errors import Refused
from ..limits import MAX_FILE_BYTES, Json
from ..redaction import HIDDEN, QUOTED_TEXT, redact_lines
from ..system import PRIVATE_KEY_MARK
from .merging import Hunk, apply_hunks, are_hunks_overlapping

ENCLOSING_MARK = re.compile(r"(?<![\w/.])/\*|(?<![\w/.])\*/|<!--|-->|<!\[CDATA\[|\]\]>|<<|`|:\s*[|>][+-]?$|\\\Z", re.M)
"""Besides a quotation mark, what can make the lines below it part of a comment or of another setting's value."""


def apply_edits(path: str, content: bytes, edits: dict[int, Json]) -> bytes:
    """Return a file's content after some edits, which are given by their numbers. Raises Refused."""
    lines, shown = content.splitlines(True), redact_lines(split_lines(content))
    ending = _get_line_ending(content)
    is_unfinished = bool(lines) and not content.endswith((b"\n", b"\r"))
    if is_unfinished:
        lines[-1] += ending
    hunks = {number: _build_hunk(f"Edit {number} of {path}", edit, lines, shown) for number, edit in edits.items()}
    for one, other in combinations(hunks, 2):
        if are_hunks_overlapping(hunks[one], hunks[other]):
            raise Refused(f"Edits {one} and {other} change the same place in {path}. Join them into one edit.")
    changed = b"".join(apply_hunks(lines, list(hunks.values())))
    # A kept line must be shown as before, and a new line as it was written.
    expected = apply_hunks([_encode_line(line) for line in shown], list(hunks.values()))
    masked = map(_encode_line, redact_lines(split_lines(changed)))
    if [line.rstrip(b"\r\n") for line in expected] != list(masked) or PRIVATE_KEY_MARK in changed:
        raise Refused(f"The patch would add text to {path} that looks like a secret, or change which text is masked.")
    if len(changed) > MAX_FILE_BYTES:
        raise Refused(f"The patch would make {path} too large for the probe to keep a copy of it.")
    return re.sub(rb"(?:\r\n?|\n)\Z", b"", changed) if is_unfinished else changed


def _build_hunk(subject: str, edit: Json, lines: list[bytes], shown: list[str]) -> Hunk:
    """Return what an edit changes. The lines that it keeps at its start and its end only locate it."""
    before, after = edit["before"], edit["after"]
    position = _locate_lines(subject, before, shown)
    head, tail = count_equal_ends(before, after)
    start, end = position + head, position + len(before) - tail
    removed, added = shown[start:end], after[head : len(after) - tail]
    if removed == added:
        raise Refused(f"{subject} changes nothing.")
    if any(HIDDEN in line for line in (*removed, *added)):
        raise Refused(f"{subject} touches masked text. A masked line may only begin or end an edit, unchanged.")
    if any(HIDDEN in line for line in shown[end:]) and _list_open_marks(removed) != _list_open_marks(added):
        raise Refused(f"{subject} opens or closes a quotation, a comment or a block above masked text.")
    if not "".join(added).isascii() and re.search("[\udc80-\udcff]", "".join(shown)):
        raise Refused(f"{subject} adds characters other than ASCII to a file that is not in UTF-8.")
    kept = dict(zip(removed, lines[start:end]))
    ending = _get_line_ending(b"".join(lines[start:end] or lines[:1]))
    return start, end, [kept.get(line, line.encode() + ending) for line in added]


def _locate_lines(subject: str, wanted: list[str], shown: list[str]) -> int:
    if not wanted:
        return len(shown)
    starts = [index for index, line in enumerate(shown) if line == wanted[0]]
    positions = [start for start in starts if shown[start : start + len(wanted)] == wanted]
    if not positions:
        raise Refused(f"{subject} expects lines that the file does not have now. Spaces and tabs must match exactly.")
    if len(positions) > 1:
        raise Refused(f"{subject} matches {len(positions)} places. Include more lines, so that it matches only one.")
    return positions[0]


def _list_open_marks(lines: list[str]) -> list[str]:
    quotes = [quoted[1] for line in lines for quoted in QUOTED_TEXT.finditer(line) if not quoted[2]]
    return quotes + ENCLOSING_MARK.findall("\n".join(lines))


def _get_line_ending(content: bytes) -> bytes:
    first = re.search(rb"\r\n?|\n", content)
    return first[0] if first else b"\n"


def _encode_line(line: str) -> bytes:
    return line.encode(errors="surrogateescape")
