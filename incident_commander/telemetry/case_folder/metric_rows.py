"""Reads a block of metrics.csv row by row, so that an invalid row can be reported with its line."""

import csv
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from operator import itemgetter

import numpy as np
import numpy.typing as npt

from incident_commander.core.base import ServiceName
from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.spreadsheet.header import Header, clean_cell
from incident_commander.core.telemetry import FloatArray

from ..fields import parse_service_field
from .documents import Skipped
from .metric_cells import Notation

PlaceArray = npt.NDArray[np.int32]

MISSING = frozenset(("", "nan", "null", "none", "na", "n/a", "#n/a", "-", "\u2013", "\u2014"))
"""The values that mean "no sample" in a CSV file."""
OF_INSTANCE = "\0"
"""The separator between a metric name and an instance name. Files that contain this character are rejected."""
_MAX_LINES_PER_ROW = 20
_PLAIN = re.compile(rb"[!#-&(-~]*")


@dataclass(frozen=True, slots=True)
class Layout:
    """The column positions and cell formats of a metrics file."""

    header: Header
    notation: Notation


@dataclass(frozen=True, slots=True)
class LineBlock:
    """A run of complete lines from the file. `line` is the number of the first line, and `lines` is the line count."""

    content: bytes
    line: int
    lines: int


@dataclass(frozen=True, slots=True, eq=False)
class Rows:
    """The valid rows of one block.

    Attributes:
        times: The distinct times in seconds since the epoch, as float64[n_times].
        services, metrics: The distinct names. A metric name is followed by `OF_INSTANCE` and the instance, if any.
        at, of_service, of_metric: Indexes into `times`, `services` and `metrics`, int32[n_rows].
        values: The finite value of each row, as float64[n_rows].
    """

    times: FloatArray
    services: Sequence[ServiceName]
    metrics: Sequence[str]
    at: PlaceArray
    of_service: PlaceArray
    of_metric: PlaceArray
    values: FloatArray


def read_row_by_row(block: LineBlock, layout: Layout, skipped: Skipped) -> Rows:
    """Parse the rows of a block, and record each invalid row with its line number."""
    times: dict[float, int] = {}
    services: dict[ServiceName, int] = {}
    metrics: dict[str, int] = {}
    clocks: dict[str, float] = {}
    found: list[tuple[int, int, int]] = []
    values: list[float] = []
    header, notation, width = layout.header, layout.notation, layout.header.width
    wanted = itemgetter(*(header.places[name] for name in ("timestamp", "service", "metric", "value")))
    instance = header.places.get("instance")
    for line, cells in _records(block, header):
        try:
            if len(cells) < width or any(cells[max(width, len(header.cells)) :]):
                raise ValueError(f"there are {len(cells)} columns instead of {width}")
            clock, owner, kind, value = wanted(cells)
            if clock not in clocks:
                clocks[clock] = notation.time(clock)
            of_service, of_metric = parse_service_field(owner), parse_metric_name(kind)
            if of_service is None or of_metric is None:
                raise ValueError("the service or the metric is empty")
            if value.lower() in MISSING:
                continue
            values.append(notation.value(value))
        except ValueError as error:
            skipped.skip(f"line {line}", str(error))
            continue
        if instance is not None:
            of_metric = add_instance_name(of_metric, cells[instance])
        places = (times.setdefault(clocks[clock], len(times)), services.setdefault(of_service, len(services)))
        found.append((*places, metrics.setdefault(of_metric, len(metrics))))
    columns = np.array(found, dtype=np.int32).reshape(-1, 3)
    return Rows(
        times=np.array(list(times), dtype=np.float64),
        services=tuple(services),
        metrics=tuple(metrics),
        at=columns[:, 0],
        of_service=columns[:, 1],
        of_metric=columns[:, 2],
        values=np.array(values, dtype=np.float64),
    )


def split_csv_row(row: bytes, separator: str) -> list[str]:
    """Split a row into cells. A row that is not valid CSV is returned as a single cell."""
    plain = row.rstrip(b"\r")
    # Most rows need neither decoding nor unquoting, which take most of the time.
    if _PLAIN.fullmatch(plain):
        return plain.decode().split(separator)
    text = decode_and_clean_text(plain)
    try:
        return [clean_cell(cell) for cell in next(csv.reader([text], delimiter=separator, skipinitialspace=True))]
    except csv.Error:
        return [text]


def add_instance_name(metric: str, cell: str) -> str:
    """Append the instance name in a cell to a metric name, unless the cell is empty."""
    return f"{metric}{OF_INSTANCE}{instance}" if (instance := parse_metric_name(cell)) else metric


def parse_metric_name(cell: str) -> str | None:
    """Return the metric name in a cell, or None if the cell is empty."""
    return cell.strip()[:256] or None


def _records(block: LineBlock, header: Header) -> Iterator[tuple[int, list[str]]]:
    """Yield each data row with the number of its first line. A quoted cell may span several lines."""
    lines, at = block.content.split(b"\n"), 0
    while at < len(lines):
        cells, end = split_csv_row(lines[at], header.separator), at + 1
        if lines[at].count(b'"') % 2:
            following = range(end, min(len(lines), at + _MAX_LINES_PER_ROW))
            closed = next((each + 1 for each in following if lines[each].count(b'"') % 2), end)
            if len(joined := split_csv_row(b"\n".join(lines[at:closed]), header.separator)) == len(header.cells):
                cells, end = joined, closed
        if header.is_data(cells):
            yield block.line + at, cells
        at = end
