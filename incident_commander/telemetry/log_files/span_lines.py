"""Reads the lines in a part of a log file, including what they need from earlier in the file."""

from collections.abc import Callable, Iterator

from ..log_parsing.columns import FIELDS_DIRECTIVE, convert_row_to_json, parse_column_names
from ..log_parsing.split_lines import is_container_line, join_split_lines
from .lines import ParsedLine

MAX_SPLIT_LINE_BYTES = 2**20
"""The beginning of a split line is looked for this far back."""
MAX_SPLIT_LINE_PARTS = 200
"""The same in lines. That is enough for the parts of such a line, and for the other stream's lines between them."""
MAX_HEADER_DISTANCE_BYTES = 8 * 2**20
"""The latest `#Fields:` line is looked for this far back. Beyond that, the file's first one is used if it fits."""
_HEAD_BYTES = 4096

ReadText = Callable[[int, int], str]
"""Returns the text between two offsets of a file."""


def read_span_lines(
    read: ReadText, first: int, last: int, parse: Callable[[str], ParsedLine], *, is_end: bool
) -> Iterator[ParsedLine]:
    """Yield the lines between two offsets. A split line belongs to the span in which it ends.

    Args:
        is_end: Whether `last` is the end of the file.
    """
    lines = read(first, last).split("\n")
    if any(map(is_container_line, lines[:2])):
        earlier = read(max(0, first - MAX_SPLIT_LINE_BYTES), first).split("\n")[-MAX_SPLIT_LINE_PARTS:]
        return map(parse, join_split_lines(lines, earlier=earlier, is_end=is_end))
    head = read(0, _HEAD_BYTES)
    if head.lstrip("\ufeff").startswith("#") and FIELDS_DIRECTIVE in head:
        earlier_text = read(max(0, first - MAX_HEADER_DISTANCE_BYTES), first)
        return _rows(lines, _last_columns(earlier_text) or _last_columns(head), parse)
    return map(parse, lines)


def _rows(lines: list[str], columns: list[str], parse: Callable[[str], ParsedLine]) -> Iterator[ParsedLine]:
    for written in lines:
        if written.lstrip("\ufeff").startswith("#"):
            columns = _last_columns(written) or columns
            continue
        line = parse(written)
        yield line._replace(text=convert_row_to_json(written, columns) or line.text)


def _last_columns(text: str) -> list[str]:
    _, directive, rest = text.rpartition(FIELDS_DIRECTIVE)
    return parse_column_names(rest.partition("\n")[0]) if directive else []
