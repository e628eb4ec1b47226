"""Reads the metrics of a case from metrics.csv (`timestamp,service,metric,value`).

The file can be of any size, and its rows can be in any order. It is read in blocks of lines. A large block is parsed by
column if all of its rows are valid. Other blocks are parsed row by row, so that errors can be reported with their line.
Both methods give the same rows. Parsing by column needs Arrow, which the `bench` extra installs.
"""

from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

import numpy as np

from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.spreadsheet.header import WORKBOOKS, BadSheet, Column, find_header
from incident_commander.core.telemetry import MetricSeries

from ..fields import TIMES
from .documents import Skipped, UnusableFile, read_blocks
from .metric_cells import Notation, infer_decimal_mark
from .metric_rows import Layout, LineBlock, Rows, read_row_by_row, split_csv_row
from .metric_series import SeriesBuilder

COLUMNS = (
    Column("timestamp", TIMES, required=True, ranked=True),
    Column("service", ("service_name", "component"), required=True, ranked=True),
    Column("metric", ("metric_name", "name"), required=True, ranked=True),
    Column("value", ("val",), required=True, ranked=True),
    Column("instance", ("pod",), ranked=True),
)
DAYS_BEFORE, DAYS_AFTER = 366, 1
"""The maximum number of days by which a sample may precede or follow the alert.

Other samples are skipped, because a timestamp from an incorrectly set clock would distort every time window.
"""
TOO_DISTANT = f"the time is more than {DAYS_BEFORE} days before the alert, or more than {DAYS_AFTER} day after it"
SMALL_BYTES = 2**20
"""Below this size, reading row by row is faster than importing Arrow."""
_BLOCK_BYTES = 8 * 2**20
_MAX_LINE_BYTES = 2**20
_FIRST_LINES = 2_000
"""The number of lines that are inspected to find the header and the decimal mark."""
_DAY = 86400.0


def read_metrics(path: Path, skipped: Skipped, fired_at: float) -> tuple[MetricSeries, ...]:
    """Return the series in a file. If a sample is duplicated, the last one is used.

    Args:
        fired_at: When the alert fired, in Unix seconds.
    """
    builder = SeriesBuilder()
    try:
        for rows in _read(path, fired_at, skipped):
            builder.add(rows)
    except UnusableFile as error:
        skipped.break_off(error)
    series, n_outside = builder.build(fired_at - DAYS_BEFORE * _DAY, fired_at + DAYS_AFTER * _DAY)
    if n_outside:
        skipped.skip("some line", TOO_DISTANT, n_outside)
    if not series and not skipped.gaps and not skipped.count:
        skipped.break_off(UnusableFile("it has no samples"))
    return series


def _read(path: Path, fired_at: float, skipped: Skipped) -> Iterator[Rows]:
    layout: Layout | None = None
    for block in _blocks(path):
        lines = block
        if layout is None:
            layout = _layout(block, fired_at)
            above = layout.header.line
            lines = LineBlock(block.content.split(b"\n", above)[-1], block.line + above, block.lines - above)
        if lines.content and not lines.content.isspace():
            yield _rows(lines, layout, skipped)


def _rows(block: LineBlock, layout: Layout, skipped: Skipped) -> Rows:
    if len(block.content) >= SMALL_BYTES and layout.notation.mark and find_spec("pyarrow"):
        from .metric_columns import read_columns

        if (rows := read_columns(block, layout)) is not None:
            return rows
    return read_row_by_row(block, layout, skipped)


def _blocks(path: Path) -> Iterator[LineBlock]:
    """Yield the file in blocks of complete lines. The first block includes the header.

    Raises:
        Unusable: The file cannot be read, is empty, or is not text.
    """
    line, rest, returns_only = 1, b"", False
    for number, more in enumerate(read_blocks(path, _BLOCK_BYTES)):
        if not number:
            if more.startswith(WORKBOOKS):
                raise UnusableFile("this is a workbook; save it as CSV")
            returns_only = b"\n" not in more
        content = rest + (more.replace(b"\r", b"\n") if returns_only else more)
        if not number and content.isspace() and len(more) < _BLOCK_BYTES:
            break
        if b"\0" in content:
            at = line + content.count(b"\n", 0, content.index(b"\0"))
            raise UnusableFile(f"line {at} holds a NUL byte: the file is binary, or was cut off by a crash")
        end = content.rfind(b"\n") + 1
        rest = content[end:]
        if len(rest) > _MAX_LINE_BYTES:
            at = line + content.count(b"\n")
            raise UnusableFile(f"line {at} is longer than {_MAX_LINE_BYTES:,} bytes, so this is not a CSV file")
        if end:
            lines = int(np.count_nonzero(np.frombuffer(content, np.uint8) == ord("\n")))  # faster than count
            yield LineBlock(content[:end], line, lines)
            line += lines
    if rest.strip():
        yield LineBlock(rest + b"\n", line, 1)
    elif line == 1:
        raise UnusableFile("the file is empty")


def _layout(first: LineBlock, fired_at: float) -> Layout:
    lines = first.content.split(b"\n", _FIRST_LINES)[:_FIRST_LINES]
    try:
        header = find_header("\n".join(decode_and_clean_text(line).replace("\n", "") for line in lines), COLUMNS)
        zone = header.zone("timestamp")
    except BadSheet as error:
        raise UnusableFile(str(error)) from error
    rows = (split_csv_row(line, header.separator) for line in lines[header.line :])
    values = {cells[header.places["value"]] for cells in rows if len(cells) >= header.width}
    return Layout(header, Notation(infer_decimal_mark(values, header.separator), zone, fired_at))
