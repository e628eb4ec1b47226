"""Reads the times and values of metrics.csv, as programs write them and as spreadsheets save them."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, tzinfo

from ...domain.spreadsheet.numbers import decimal_marks, quantity
from ...domain.spreadsheet.times import ROUNDED, moment
from .fields import number, seconds, shown

_WITH_COMMA = re.compile(r"-?\d+(,\d+)?", re.ASCII)


@dataclass(frozen=True, slots=True)
class Notation:
    """How one file writes its cells.

    Attributes:
        mark: The decimal mark; empty if the file does not show which one it uses.
        zone: The time zone in the heading of the times.
        near: A time that the samples are near, in seconds since the epoch. It decides what `03/04/2026` is.
    """

    mark: str = "."
    zone: tzinfo | None = None
    near: float = 0.0

    def time(self, cell: str) -> float:
        """Return a time in seconds since the epoch; raises ValueError with the reason."""
        if ROUNDED.fullmatch(cell):
            raise ValueError(f"the time {shown(cell)} was rounded by a spreadsheet")
        if self.zone is None and (plain := seconds(cell)) is not None:
            return plain
        readings = []
        for day_first in (True, False):
            try:
                readings.append(moment(cell, frozenset((day_first,)), self.zone or UTC).timestamp())
            except ValueError:
                if (plain := seconds(cell)) is None:
                    raise ValueError(f"the time {shown(cell)} cannot be read") from None
                return plain
        return min(readings, key=lambda reading: abs(reading - self.near))

    def value(self, cell: str) -> float:
        """Return a finite number; raises ValueError with the reason."""
        written = cell.replace(",", ".") if self.mark == "," and _WITH_COMMA.fullmatch(cell) else cell
        if (self.mark == "." or written != cell or "." not in cell) and (plain := number(written)) is not None:
            return plain
        try:
            found = quantity(cell, frozenset(self.mark))
        except ValueError as error:
            cause = error if str(error).startswith("can mean") else "is not a finite number"
            raise ValueError(f"value {shown(cell)} {cause}") from None
        if found.unit:
            raise ValueError(f"value {shown(cell)} has a unit; write the number alone")
        return float(found.value)


def decimal_mark(values: Iterable[str], separator: str) -> str:
    """Return the decimal mark of a file from its first values; empty if they do not show it."""
    marks = decimal_marks(values)
    if len(marks) == 1:
        return min(marks)
    # Spreadsheets that write decimal commas do not separate cells by commas.
    return "." if separator == "," else ""
