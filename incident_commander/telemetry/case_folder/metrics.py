"""Reads the metrics of a case from metrics.csv (`timestamp,service,metric,value`), of any size and in any order.

The file is read in blocks of lines. A large block is parsed as columns if all its rows are valid, else row by row, to
report which line is wrong and why; both give the same rows. Columns need Arrow, of the extra `bench`.
"""

import codecs
import csv
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

import numpy as np

from ...domain.telemetry import MetricSeries
from .documents import Skipped, Unusable, read_blocks
from .fields import TIMES, shown
from .metric_rows import Block, Layout, Rows, read_row_by_row
from .metric_series import SeriesBuilder

COLUMNS = (TIMES, ("service", "service_name", "component"), ("metric", "metric_name", "name"), ("value", "val"))
"""The required columns with their alternative names; others are ignored."""
INSTANCES = ("instance", "pod")
"""The names of the optional column that tells the instances of a service apart."""
DAYS_BEFORE, DAYS_AFTER = 366, 1
"""How far from the alert a sample may be; a wrong clock would distort every window."""
SMALL_BYTES = 2**20
"""Below this size, reading row by row is faster than importing Arrow."""
_BLOCK_BYTES = 8 * 2**20
_LONGEST_LINE = 2**20
_DAY = 86400.0


def read_metrics(path: Path, fired_at: float) -> tuple[tuple[MetricSeries, ...], Skipped]:
    """The series of a file by service, metric and instance, and the skipped rows; of duplicates the last counts.

    Args:
        fired_at: When the alert fired, seconds since the epoch.
    """
    skipped = Skipped(path.name, "metrics", "rows")
    builder = SeriesBuilder()
    try:
        for rows in _read(path, skipped):
            builder.add(rows)
    except Unusable as error:
        skipped.break_off(error)
    series, n_outside = builder.build(fired_at - DAYS_BEFORE * _DAY, fired_at + DAYS_AFTER * _DAY)
    if n_outside:
        reason = f"the time is more than {DAYS_BEFORE} days before the alert, or more than {DAYS_AFTER} day after it"
        skipped.skip("some line", reason, n_outside)
    if not series and not skipped.gaps and not skipped.count:
        skipped.break_off(Unusable("it has no samples"))
    return series, skipped


def _read(path: Path, skipped: Skipped) -> Iterator[Rows]:
    layout: Layout | None = None
    for block in _blocks(path):
        lines = block
        if layout is None:
            header, _, content = block.content.partition(b"\n")
            layout = _layout(header)
            lines = Block(content, block.line + 1, block.lines - 1)
        if lines.content and not lines.content.isspace():
            yield _rows(lines, layout, skipped)


def _rows(block: Block, layout: Layout, skipped: Skipped) -> Rows:
    if len(block.content) >= SMALL_BYTES and find_spec("pyarrow"):
        from .metric_columns import read_columns

        if (rows := read_columns(block, layout)) is not None:
            return rows
    return read_row_by_row(block, layout, skipped)


def _blocks(path: Path) -> Iterator[Block]:
    """The file in blocks of whole lines, the first with the header.

    Raises:
        Unusable: it cannot be read, is empty, or is not text.
    """
    line, rest = 1, b""
    for number, more in enumerate(read_blocks(path, _BLOCK_BYTES)):
        content = rest + more if number else more.removeprefix(codecs.BOM_UTF8)
        if not number and content.isspace() and len(more) < _BLOCK_BYTES:
            break
        if b"\0" in content:
            at = line + content.count(b"\n", 0, content.index(b"\0"))
            raise Unusable(f"line {at} holds a NUL byte: the file is binary, or was cut off by a crash")
        end = content.rfind(b"\n") + 1
        rest = content[end:]
        if len(rest) > _LONGEST_LINE:
            at = line + content.count(b"\n")
            raise Unusable(f"line {at} is longer than {_LONGEST_LINE:,} bytes, so this is not a CSV file")
        if end:
            lines = int(np.count_nonzero(np.frombuffer(content, np.uint8) == ord("\n")))  # faster than count
            yield Block(content[:end], line, lines)
            line += lines
    if rest.strip():
        yield Block(rest + b"\n", line, 1)
    elif line == 1:
        raise Unusable("the file is empty")


def _layout(header: bytes) -> Layout:
    try:
        cells = next(csv.reader([header.decode("utf-8-sig").strip("\r\n")]), [])
    except (UnicodeDecodeError, csv.Error) as error:
        raise Unusable(f"line 1 is not a CSV header ({error})") from error
    names = [cell.strip().lower() for cell in cells]
    places = []
    for spellings in COLUMNS:
        place = next((names.index(name) for name in spellings if name in names), None)
        if place is None:
            found = ", ".join(shown(name) for name in names[:8])
            raise Unusable(f"line 1 has no column {spellings[0]!r} among {found}; begin with a header line")
        places.append(place)
    clock, of_service, of_metric, value = places
    instance = next((names.index(name) for name in INSTANCES if name in names), None)
    return Layout(clock, of_service, of_metric, value, len(names), instance)
