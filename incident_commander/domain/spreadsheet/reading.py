"""Finds the table in a CSV file, whatever its encoding, separator, title and spelling of the header."""

import csv
import io
import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from decimal import Decimal
from functools import cached_property
from itertools import islice

from ..files.text import plain_text
from .numbers import Quantity, decimal_marks, quantity
from .times import day_orders, moment
from .writing import FORMULA

MOST_BYTES = 4 * 1024 * 1024
_HEADER_WITHIN_ROWS = 50
_SEPARATORS = ",;\t|"
_SEPARATOR_LINE = re.compile(r'\A"?sep=(.)"?[,;\t ]*$', re.IGNORECASE | re.MULTILINE)
_FENCE = re.compile(r"^```\w*$", re.MULTILINE)
_BRACKETS = re.compile(r"[(\[]([^()\[\]]*)[)\]]\W*$")
_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
_NOTHING = frozenset(("", "-", "\u2013", "\u2014", "n/a", "na", "null"))
_ANSWERS = {
    **dict.fromkeys(("yes", "y", "true", "1", "x", "ja", "wahr", "oui", "vrai"), True),
    **dict.fromkeys(("no", "n", "false", "0", "nein", "falsch", "non", "faux"), False),
}


class BadSheet(ValueError):
    """A file or one of its cells cannot be read. The message has the line, if there is one, and the cause."""

    def __init__(self, cause: str, line: int | None = None) -> None:
        super().__init__(f"line {line}: {cause}" if line else cause)
        self.line = line


@dataclass(frozen=True, slots=True)
class Column:
    """A column to look for. Case, spaces, punctuation and a unit in brackets do not matter in its heading.

    Attributes:
        also: Other headings that mean the same.
    """

    name: str
    also: tuple[str, ...] = ()
    required: bool = False


@dataclass(frozen=True)
class _Table:
    """What the rows share. `units` are what the headings have in brackets, by column."""

    separator: str
    units: Mapping[str, str]
    cells: Sequence[str]

    @cached_property
    def marks(self) -> frozenset[str]:
        # Spreadsheets that write decimal commas do not separate cells by commas.
        return decimal_marks(self.cells) or frozenset("." if self.separator == "," else "")

    @cached_property
    def day_first(self) -> frozenset[bool]:
        return day_orders(self.cells)


@dataclass(frozen=True, slots=True)
class Row:
    """One row. Its methods take a column's name, return None for an empty cell, and raise BadSheet for a wrong one.

    Attributes:
        line: Where it begins in the file, from 1.
        others: The cells that are not empty of columns that were not asked for, by their heading.
    """

    line: int
    others: Mapping[str, str]
    _cells: Mapping[str, str]
    _table: _Table

    def text(self, column: str) -> str:
        """Return a cell without the space around it; empty also if the file does not have the column."""
        return self._cells.get(column, "")

    def number(self, column: str) -> Decimal | None:
        """Return a number that has no unit."""
        found = self.quantity(column)
        if found and found.unit and found.unit != self._table.units[column].upper():
            raise self.problem(column, f"is in {found.unit}; write the number alone")
        return found.value if found else None

    def quantity(self, column: str) -> Quantity | None:
        """Return a number with the currency or percent sign that is written next to it."""
        try:
            return None if self._is_empty(column) else quantity(self.text(column), self._table.marks)
        except ValueError as error:
            raise self.problem(column, str(error)) from error

    def time(self, column: str, zone: tzinfo = UTC) -> datetime | None:
        """Return a time in UTC. One that names no zone is taken to be in `zone`."""
        try:
            return None if self._is_empty(column) else moment(self.text(column), self._table.day_first, zone)
        except ValueError as error:
            raise self.problem(column, str(error)) from error

    def answer(self, column: str) -> bool | None:
        """Return yes or no."""
        word = _key(self.text(column))
        if word not in _ANSWERS and not self._is_empty(column):
            raise self.problem(column, "is neither yes nor no")
        return _ANSWERS.get(word)

    def unit(self, column: str) -> str:
        """Return what the column's heading has in brackets: `EUR` for `Revenue (EUR)`."""
        return self._table.units.get(column, "")

    def problem(self, column: str, cause: str) -> BadSheet:
        """Return the error for a cell, such as `line 3: revenue '-5' is negative` for the cause `is negative`."""
        return BadSheet(f"{column} {self.text(column)[:60]!r} {cause}", self.line)

    def _is_empty(self, column: str) -> bool:
        return self.text(column).lower() in _NOTHING


def read_sheet(raw: bytes, columns: Sequence[Column], most_bytes: int = MOST_BYTES) -> tuple[Row, ...]:
    """Return the rows below the header, without empty ones, comments (`# ...`) and repetitions of the header.

    Raises:
        BadSheet: the file is too large or no CSV, lacks a required column, or a row has more cells than the header.
    """
    if len(raw) > most_bytes:
        raise BadSheet(f"the file is larger than {most_bytes:,} bytes")
    if raw.startswith(_WORKBOOKS):
        raise BadSheet("this is a workbook; save it as CSV")
    text = _FENCE.sub("", plain_text(raw))
    names = {_key(name): column.name for column in columns for name in (column.name, *column.also)}
    separator, header_line, header = _header(text, names)
    places = _places(header, names, columns, header_line)
    found = [
        (line, cells)
        for line, cells in _records(text, separator, header_line)
        if line > header_line and any(cells) and cells != header and not cells[0].startswith("# ")
    ]
    units = {
        name: unit[1].strip() if (unit := _BRACKETS.search(_wide(header[at]))) else "" for at, name in places.items()
    }
    table = _Table(separator, units, [cell for _, cells in found for at, cell in enumerate(cells) if at in places])
    return tuple(_row(line, cells, header, places, table) for line, cells in found)


def _header(text: str, names: Mapping[str, str]) -> tuple[str, int, list[str]]:
    """The separator, line and cells of the first row that has the most of the wanted headings."""
    stated = _SEPARATOR_LINE.match(text)
    best: tuple[int, str, int, list[str]] = (0, ",", 0, [])
    lines = islice(((at, line) for at, line in enumerate(io.StringIO(text), 1) if line.strip()), _HEADER_WITHIN_ROWS)
    for at, line in lines:
        for separator in stated[1] if stated and stated[1] not in '" ' else _SEPARATORS:
            cells = next(csv.reader([line[:65_536]], delimiter=separator, skipinitialspace=True))
            if (known := len({_named(cell, names) for cell in cells} - {""})) > best[0]:
                best = known, separator, at, [_clean(cell) for cell in cells]
    if not best[0]:
        wanted = ", ".join(dict.fromkeys(names.values()))
        raise BadSheet(f"no header was found; its columns are {wanted}" if text.strip() else "the file is empty")
    return best[1:]


def _places(header: Sequence[str], names: Mapping[str, str], columns: Sequence[Column], line: int) -> dict[int, str]:
    places: dict[int, str] = {}
    for at, heading in enumerate(header):
        if name := _named(heading, names):
            if name in places.values():
                raise BadSheet(f"the header has the column {name} twice; remove one", line)
            places[at] = name
    if missing := [each.name for each in columns if each.required and each.name not in places.values()]:
        raise BadSheet(f"the header has no column {', '.join(missing)}", line)
    return places


def _records(text: str, separator: str, first_line: int) -> Iterator[tuple[int, list[str]]]:
    """The rows from a line on, each with the line where it begins."""
    lines = (*islice(io.StringIO(text), first_line - 1, None), "\n", "\0")
    reader = csv.reader(lines, delimiter=separator, skipinitialspace=True)
    line = first_line
    try:
        for cells in reader:
            if cells and cells[-1].endswith("\n\0"):
                raise BadSheet("a quotation mark is not closed", line)
            yield line, [_clean(cell) for cell in cells]
            line = first_line + reader.line_num
    except csv.Error as error:
        raise BadSheet(f"a cell is too long, or a quotation mark is not closed ({error})", line) from error


def _row(line: int, cells: Sequence[str], header: Sequence[str], places: Mapping[int, str], table: _Table) -> Row:
    width = max(at for at, heading in enumerate(header) if heading) + 1
    if any(cells[max(width, len(header) - 1) :]):
        cause = f"it has more cells than the header; put quotation marks around a cell with {table.separator!r} in it"
        raise BadSheet(cause, line)
    others = {header[at]: cell for at, cell in enumerate(cells[:width]) if cell and at not in places}
    return Row(line, others, {places[at]: cell for at, cell in enumerate(cells) if at in places}, table)


def _clean(cell: str) -> str:
    text = unicodedata.normalize("NFC", cell.replace("\0", "")).strip()
    return text[1:].strip() if text.startswith("'") and FORMULA.match(text) else text


def _named(heading: str, names: Mapping[str, str]) -> str:
    return names.get(_key(heading)) or names.get(_key(_BRACKETS.sub("", _wide(heading))), "")


def _key(heading: str) -> str:
    return "".join(filter(str.isalnum, _wide(heading).casefold()))


def _wide(text: str) -> str:
    """The text with full-width letters and brackets as ordinary ones."""
    return unicodedata.normalize("NFKC", text[:200])
