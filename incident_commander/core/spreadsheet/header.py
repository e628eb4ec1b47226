"""Finds the header row of a CSV file, allowing for different separators, title lines and heading spellings."""

import csv
import io
import re
import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import tzinfo
from itertools import islice

from .times import parse_time_zone
from .writing import FORMULA

WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
"""The magic bytes of spreadsheet workbook files, which cannot be read as CSV."""
_HEADER_WITHIN_ROWS = 50
_SEPARATORS = ",;\t|"
_SEPARATOR_LINE = re.compile(r'\A"?sep=(.)"?[,;\t ]*$', re.IGNORECASE | re.MULTILINE)
_BRACKETS = re.compile(r"[(\[]([^()\[\]]*)[)\]]\W*$")
_FENCE = re.compile(r"```\w*")


class BadSheet(ValueError):
    """Raised when a CSV file or one of its cells cannot be read.

    The message gives the cause and, if known, the line number.
    """

    def __init__(self, cause: str, line: int | None = None) -> None:
        super().__init__(f"line {line}: {cause}" if line else cause)
        self.line = line


@dataclass(frozen=True, slots=True)
class Column:
    """A column to look for in a CSV file. Matching ignores case, spaces, punctuation and a unit in brackets.

    Attributes:
        also: Alternative headings for the same column.
        ranked: Whether a file may contain several headings for this column. If true, the heading that is listed first
            is used. If false, such a file is rejected.
    """

    name: str
    also: tuple[str, ...] = ()
    required: bool = False
    ranked: bool = False


@dataclass(frozen=True, slots=True)
class Header:
    """The header row of a CSV file.

    Attributes:
        line: The line number of the header, starting at 1.
        places: The index of each requested column that the file has, keyed by the column's name.
    """

    separator: str
    line: int
    cells: Sequence[str]
    places: Mapping[str, int]

    @property
    def width(self) -> int:
        """The number of columns, excluding trailing columns that have no heading."""
        return max(at for at, heading in enumerate(self.cells) if heading) + 1

    def unit(self, column: str) -> str:
        """Return the bracketed unit from a column's heading, such as `EUR` for `Revenue (EUR)`."""
        found = _BRACKETS.search(_wide(self.cells[self.places[column]])) if column in self.places else None
        return found[1].strip() if found else ""

    def zone(self, column: str) -> tzinfo | None:
        """Return the time zone in a heading such as `Created (Europe/Oslo)`.

        Raises BadSheet if the zone is ambiguous.
        """
        try:
            return parse_time_zone(self.unit(column))
        except ValueError as error:
            raise BadSheet(f"the time zone {self.unit(column)!r} of the column {column} {error}", self.line) from error

    def is_data(self, cells: Sequence[str]) -> bool:
        """Return whether a row contains data.

        Empty rows, comments (`# ...`), Markdown code fences and repeated headers are not data.
        """
        return any(cells) and not (cells == self.cells or cells[0].startswith("# ") or _FENCE.fullmatch(cells[0]))


def find_header(text: str, columns: Sequence[Column]) -> Header:
    """Find the header, which is the row that contains the most requested headings. If rows tie, the first is used.

    Args:
        text: The content of the file, or its beginning.

    Raises:
        BadSheet: There is no such row, or it lacks a required column.
    """
    names = _names(columns)
    stated = _SEPARATOR_LINE.match(text)
    best: tuple[int, str, int, list[str]] = (0, ",", 0, [])
    lines = islice(((at, line) for at, line in enumerate(io.StringIO(text), 1) if line.strip()), _HEADER_WITHIN_ROWS)
    for at, line in lines:
        for separator in stated[1] if stated and stated[1] not in '" ' else _SEPARATORS:
            cells = next(csv.reader([line[:65_536]], delimiter=separator, skipinitialspace=True))
            if (known := len({found[0].name for cell in cells if (found := _find_column(cell, names))})) > best[0]:
                best = known, separator, at, [clean_cell(cell) for cell in cells]
    known, separator, at, headings = best
    if not known:
        wanted = ", ".join(column.name for column in columns)
        raise BadSheet(
            f"no header was found; the expected columns are {wanted}" if text.strip() else "the file is empty"
        )
    places = find_column_indexes(headings, columns, at)
    if missing := [each.name for each in columns if each.required and each.name not in places]:
        raise BadSheet(f"the header has no column {', '.join(missing)}", at)
    return Header(separator, at, headings, places)


def find_column_indexes(headings: Sequence[str], columns: Sequence[Column], line: int | None = None) -> dict[str, int]:
    """Return the index of each column among the headings.

    Raises BadSheet if a column that is not `ranked` occurs twice.
    """
    names = _names(columns)
    found = [(named[1], at, named[0]) for at, heading in enumerate(headings) if (named := _find_column(heading, names))]
    places: dict[str, int] = {}
    for _, at, column in sorted(found, key=lambda each: each[:2]):
        if places.setdefault(column.name, at) != at and not column.ranked:
            raise BadSheet(f"the header has the column {column.name} twice; remove one", line)
    return places


def clean_cell(cell: str) -> str:
    """Remove the surrounding whitespace from a cell, and any apostrophe used as an escape character.

    Spreadsheets use a leading apostrophe to stop text from being evaluated as a formula.
    """
    text = unicodedata.normalize("NFC", cell.replace("\0", "")).strip()
    return text[1:].strip() if text.startswith("'") and FORMULA.match(text) else text


def normalise_spreadsheet_word(text: str) -> str:
    """Return the letters and digits of a heading or a word, in lower case."""
    return "".join(filter(str.isalnum, _wide(text).casefold()))


def _names(columns: Sequence[Column]) -> dict[str, tuple[Column, int]]:
    """Map each accepted heading to its column and to its position among that column's headings."""
    spellings = [(name, column, rank) for column in columns for rank, name in enumerate((column.name, *column.also))]
    return {normalise_spreadsheet_word(name): (column, rank) for name, column, rank in reversed(spellings)}


def _find_column(heading: str, names: Mapping[str, tuple[Column, int]]) -> tuple[Column, int] | None:
    return names.get(normalise_spreadsheet_word(heading)) or names.get(
        normalise_spreadsheet_word(_BRACKETS.sub("", _wide(heading)))
    )


def _wide(text: str) -> str:
    """Convert full-width letters and brackets to their ordinary forms."""
    return unicodedata.normalize("NFKC", text[:200])
