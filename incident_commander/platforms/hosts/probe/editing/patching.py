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
from ..redaction import HIDDEN, redact_lines
from ..system import PRIVATE_KEY_MARK
from .merging import Hunk, apply_hunks, are_hunks_overlapping

ENCLOSING_MARK = re.compile(r"(?<![\w/.])/\*|(?<![\w/.])\*/|<!--|-->|<!\[CDATA\[|\]\]>|<<|`|:\s*[|>][+-]?$|\\$")
"""Besides a quotation mark, what can make the lines below it part of a comment or of another setting's value."""
CLOSED_TEXT = re.compile(r"""\\.|"(?:\\.|[^"\\])*"|'[^']*(?<!\\)'|(?<!\S)#(?:\w'\w|[^"'])*$""")
"""An escaped character, a whole quotation, or a comment whose only quotation marks are apostrophes."""
STATEMENT_END = re.compile(r"(?:;|(?<!\$)\{|(?<![^\s;])\})$")
SETTING_WORD = re.compile(r"[^\s'\";,:=@<>]{4,}")
"""A word as a program's complaint quotes it. Shorter ones are too common to be hidden."""
MAX_LINES_BELOW_NAME = 20
"""How far below an edit the probe looks for a value that the edit's lines make secret."""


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
    if _list_statement_starts(split_lines(changed)) != _list_statement_starts(split_lines(content)):
        raise Refused(f"The patch would make masked text in {path} part of another statement. A semicolon is missing.")
    if len(changed) > MAX_FILE_BYTES:
        raise Refused(f"The patch would make {path} too large for the probe to keep a copy of it.")
    return re.sub(rb"(?:\r\n?|\n)\Z", b"", changed) if is_unfinished else changed


def hide_masked_words(text: str, contents: list[bytes]) -> str:
    """Hide the words that are masked in some files. A program can quote one without the name that has it masked."""
    for lines in map(split_lines, contents):
        words, shown = (set(SETTING_WORD.findall("\n".join(side))) for side in (lines, redact_lines(lines)))
        for word in sorted(words - shown, key=len, reverse=True):
            text = text.replace(word, HIDDEN)
    return text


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
    above, below = shown[:start][-1:], shown[end : end + MAX_LINES_BELOW_NAME]
    if _names_masked_value(removed, above, below) or _names_masked_value(added, above, below):
        raise Refused(f"{subject} would change which text is masked, or the name of a masked value.")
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


def _list_open_marks(lines: list[str]) -> list[tuple[str, str]]:
    """Return each mark that reaches beyond its line, with that line's first word, such as a setting's name."""
    marks = []
    for line in lines:
        quotes = re.findall("\\w?[\"']", re.sub(r"\w+", "w", CLOSED_TEXT.sub("w", line)))
        marks += [(re.split(r"[\s=:]", line.strip())[0], mark) for mark in (*quotes, *ENCLOSING_MARK.findall(line))]
    return marks


def _names_masked_value(lines: list[str], above: list[str], below: list[str]) -> bool:
    """Return whether some lines decide what is masked next to them. A plain word stands in for each secret."""
    above, below = ([line.replace(HIDDEN, "plain") for line in side] for side in (above, below))
    names_above = redact_lines([*above, *lines])[: len(above)] != redact_lines(above)
    return names_above or redact_lines([*lines, *below])[len(lines) :] != redact_lines(below)


def _list_statement_starts(lines: list[str]) -> list[str]:
    """Return, for each masked line that ends with a semicolon, the unfinished line above it or an empty string."""
    starts, unfinished = [], ""
    for line, shown in zip(lines, redact_lines(lines)):
        code = CLOSED_TEXT.sub(lambda text: text[0] if text[0][0] == "#" else "w", line).partition("#")[0].strip()
        if line != shown and code.endswith(";"):
            starts.append(unfinished)
        if code:
            unfinished = "" if STATEMENT_END.search(code) else shown
    return starts


def _get_line_ending(content: bytes) -> bytes:
    first = re.search(rb"\r\n?|\n", content)
    return first[0] if first else b"\n"


def _encode_line(line: str) -> bytes:
    return line.encode(errors="surrogateescape")
