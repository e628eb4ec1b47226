"""Parses the times and values in metrics.csv, including the formats that spreadsheets produce."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, tzinfo

from incident_commander.core.spreadsheet.numbers import AmbiguousNumber, detect_decimal_marks, parse_number_with_unit
from incident_commander.core.spreadsheet.times import ROUNDED, parse_spreadsheet_time

from ..fields import coerce_number, format_field_value, parse_unix_seconds

_WITH_COMMA = re.compile(r"-?\d+(,\d+)?", re.ASCII)


@dataclass(frozen=True, slots=True)
class Notation:
    """The number and time formats of one CSV file.

    Attributes:
        mark: The decimal mark, or an empty string if it cannot be determined.
        zone: The time zone that the heading of the time column specifies.
        near: A time close to the samples, in Unix seconds. It is used to resolve ambiguous dates like `03/04/2026`.
    """

    mark: str = "."
    zone: tzinfo | None = None
    near: float = 0.0

    def time(self, cell: str) -> float:
        """Parse a cell as a time in Unix seconds. Raises ValueError with the reason."""
        if ROUNDED.fullmatch(cell):
            raise ValueError(f"the time {format_field_value(cell)} was rounded by a spreadsheet")
        if self.zone is None and (plain := parse_unix_seconds(cell)) is not None:
            return plain
        readings = []
        for day_first in (True, False):
            try:
                readings.append(parse_spreadsheet_time(cell, frozenset((day_first,)), self.zone or UTC).timestamp())
            except ValueError:
                if (plain := parse_unix_seconds(cell)) is None:
                    raise ValueError(f"the time {format_field_value(cell)} cannot be read") from None
                return plain
        return min(readings, key=lambda reading: abs(reading - self.near))

    def value(self, cell: str) -> float:
        """Parse a cell as a finite number. Raises ValueError with the reason."""
        written = cell.replace(",", ".") if self.mark == "," and _WITH_COMMA.fullmatch(cell) else cell
        if (self.mark == "." or written != cell or "." not in cell) and (plain := coerce_number(written)) is not None:
            return plain
        try:
            found = parse_number_with_unit(cell, frozenset(self.mark))
        except ValueError as error:
            cause = error if isinstance(error, AmbiguousNumber) else "is not a finite number"
            raise ValueError(f"value {format_field_value(cell)} {cause}") from None
        if found.unit:
            raise ValueError(f"value {format_field_value(cell)} has a unit; write the number alone")
        return float(found.value)


def infer_decimal_mark(values: Iterable[str], separator: str) -> str:
    """Infer a file's decimal mark from its first values. Return an empty string if it cannot be determined."""
    marks = detect_decimal_marks(values)
    if len(marks) == 1:
        return min(marks)
    # Spreadsheets that write decimal commas do not separate cells by commas.
    return "." if separator == "," else ""
