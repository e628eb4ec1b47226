"""Writes CSV files and escapes any text that a spreadsheet would evaluate as a formula."""

import csv
import io
import re
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from decimal import Decimal

Cell = str | int | float | Decimal | datetime | None

FORMULA = re.compile(r"'*\s*[=+\-@\uff1d\uff0b\uff0d\uff20]")
"""Matches text that a spreadsheet would evaluate as a formula, even if it is already escaped with apostrophes."""


def write_sheet(header: Sequence[str], rows: Iterable[Sequence[Cell]]) -> bytes:
    """Return CSV in UTF-8, with the byte order mark that Excel needs. Times are written in UTC.

    Text that looks like a formula is prefixed with an apostrophe, which `read_sheet` removes. All text is quoted, so
    that spreadsheets that use semicolons as separators do not split it into several cells.
    """
    out = io.StringIO()
    writer = csv.writer(out, quoting=csv.QUOTE_NONNUMERIC)
    writer.writerows([_written(cell) for cell in row] for row in (header, *rows))
    return out.getvalue().encode("utf-8-sig", "replace")


def _written(cell: Cell) -> Cell:
    if isinstance(cell, datetime):
        return cell.astimezone(UTC).isoformat().replace("+00:00", "Z")
    return f"'{cell}" if isinstance(cell, str) and FORMULA.match(cell) else cell
