"""Reads the rows of a CSV file, regardless of its encoding and its number and time formats."""

import csv
import io
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from decimal import Decimal
from functools import cached_property
from itertools import islice

from ..files.text import decode_and_clean_text
from .header import WORKBOOKS, BadSheet, Column, Header, clean_cell, find_header, normalise_spreadsheet_word
from .numbers import Quantity, detect_decimal_marks, parse_number_with_unit
from .times import detect_date_orders, parse_spreadsheet_time

MAX_SHEET_BYTES = 4 * 1024 * 1024
_NOTHING = frozenset(("", "-", "\u2013", "\u2014", "n/a", "na", "null"))
_ANSWERS = {
    **dict.fromkeys(("yes", "y", "true", "1", "x", "ja", "wahr", "oui", "vrai"), True),
    **dict.fromkeys(("no", "n", "false", "0", "nein", "falsch", "non", "faux"), False),
}


@dataclass(frozen=True)
class _Table:
    """The properties that all rows of a file share: the header, the number format and the date format."""

    header: Header
    cells: Sequence[str]

    @cached_property
    def marks(self) -> frozenset[str]:
        # Spreadsheets that write decimal commas do not separate cells by commas.
        return detect_decimal_marks(self.cells) or frozenset("." if self.header.separator == "," else "")

    @cached_property
    def day_first(self) -> frozenset[bool]:
        return detect_date_orders(self.cells)


@dataclass(frozen=True, slots=True)
class CsvRow:
    """One row of a CSV file.

    Its methods take a column name. They return None if the cell is empty, and raise BadSheet if it is invalid.

    Attributes:
        line: The line number on which the row begins, starting at 1.
        others: The non-empty cells of columns that were not requested, keyed by heading.
    """

    line: int
    others: Mapping[str, str]
    _cells: Mapping[str, str]
    _table: _Table

    def has(self, column: str) -> bool:
        """Return whether the file has the given column."""
        return column in self._table.header.places

    def text(self, column: str) -> str:
        """Return a cell's text without surrounding whitespace, or an empty string if the file does not have the
        column.
        """
        return self._cells.get(column, "")

    def number(self, column: str) -> Decimal | None:
        """Parse a cell as a number without a unit."""
        found = self.quantity(column)
        if found and found.unit and found.unit != self.unit(column).upper():
            raise self.problem(column, f"is in {found.unit}; write the number alone")
        return found.value if found else None

    def quantity(self, column: str) -> Quantity | None:
        """Parse a cell as a number with an optional currency or percent sign."""
        try:
            return None if self._is_empty(column) else parse_number_with_unit(self.text(column), self._table.marks)
        except ValueError as error:
            raise self.problem(column, str(error)) from error

    def time(self, column: str, zone: tzinfo = UTC) -> datetime | None:
        """Parse a cell as a time and return it in UTC.

        If the cell specifies no time zone, the zone in the column's heading is used. If the heading specifies none
        either, `zone` is used.
        """
        zone = self._table.header.zone(column) or zone
        try:
            return (
                None
                if self._is_empty(column)
                else parse_spreadsheet_time(self.text(column), self._table.day_first, zone)
            )
        except ValueError as error:
            raise self.problem(column, str(error)) from error

    def answer(self, column: str) -> bool | None:
        """Parse a cell that contains yes or no as a boolean."""
        word = normalise_spreadsheet_word(self.text(column))
        if word not in _ANSWERS and not self._is_empty(column):
            raise self.problem(column, "is neither yes nor no")
        return _ANSWERS.get(word)

    def unit(self, column: str) -> str:
        """Return the bracketed unit from the column's heading, such as `EUR` for `Revenue (EUR)`."""
        return self._table.header.unit(column)

    def problem(self, column: str, cause: str) -> BadSheet:
        """Return the error for an invalid cell.

        For example, the cause `is negative` gives the message `line 3: revenue '-5' is negative`.
        """
        return BadSheet(f"{column} {self.text(column)[:60]!r} {cause}", self.line)

    def _is_empty(self, column: str) -> bool:
        return self.text(column).lower() in _NOTHING


def read_sheet(raw: bytes, columns: Sequence[Column], most_bytes: int = MAX_SHEET_BYTES) -> tuple[CsvRow, ...]:
    """Return the rows below the header, skipping empty rows, comments (`# ...`) and repeated headers.

    Raises:
        BadSheet: The file is too large, is not CSV, lacks a required column, or has a row with more cells than the
            header.
    """
    if len(raw) > most_bytes:
        raise BadSheet(f"the file is larger than {most_bytes:,} bytes")
    if raw.startswith(WORKBOOKS):
        raise BadSheet("this is a workbook; save it as CSV")
    text = decode_and_clean_text(raw)
    header = find_header(text, columns)
    found = [(line, cells) for line, cells in _records(text, header.separator, header.line) if header.is_data(cells)]
    wanted = header.places.values()
    table = _Table(header, [cells[at] for _, cells in found for at in wanted if at < len(cells)])
    return tuple(_row(line, cells, table) for line, cells in found if line > header.line)


def _records(text: str, separator: str, first_line: int) -> Iterator[tuple[int, list[str]]]:
    """Yield the rows from `first_line` onwards, each with the line number on which it begins."""
    lines = (*islice(io.StringIO(text), first_line - 1, None), "\n", "\0")
    reader = csv.reader(lines, delimiter=separator, skipinitialspace=True)
    line = first_line
    try:
        for cells in reader:
            if cells and cells[-1].endswith("\n\0"):
                raise BadSheet("a quotation mark is not closed", line)
            yield line, [clean_cell(cell) for cell in cells]
            line = first_line + reader.line_num
    except csv.Error as error:
        raise BadSheet(f"a cell is too long, or a quotation mark is not closed ({error})", line) from error


def _row(line: int, cells: Sequence[str], table: _Table) -> CsvRow:
    header = table.header
    if any(cells[max(header.width, len(header.cells) - 1) :]):
        cause = f"it has more cells than the header; put quotation marks around a cell with {header.separator!r} in it"
        raise BadSheet(cause, line)
    wanted = header.places.values()
    others = {header.cells[at]: cell for at, cell in enumerate(cells[: header.width]) if cell and at not in wanted}
    return CsvRow(line, others, {name: cells[at] for name, at in header.places.items() if at < len(cells)}, table)
