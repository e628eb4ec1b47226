"""Converts the rows of any table to and from JSON, in the same form for SQLite and PostgreSQL."""

from collections.abc import Mapping
from datetime import UTC, datetime

from pydantic_core import to_json
from sqlalchemy import DateTime, LargeBinary, RowMapping, Table

from ...base import assume_utc


def serialise_row(table: Table, row: RowMapping) -> bytes:
    """Serialise a row and the name of its table as one line of JSON."""
    values = {
        str(name): assume_utc(value).astimezone(UTC) if isinstance(value, datetime) else value
        for name, value in row.items()
    }
    return to_json({"table": str(table.name), "row": values}, bytes_mode="hex") + b"\n"


def deserialise_row(table: Table, values: Mapping[str, object]) -> dict[str, object]:
    """Convert the values in a line's `row` field to the column types of a reflected table."""
    row = dict(values)
    for column in table.columns:
        if isinstance(text := row.get(column.name), str):
            if isinstance(column.type, DateTime):
                row[column.name] = datetime.fromisoformat(text)
            elif isinstance(column.type, LargeBinary):
                row[column.name] = bytes.fromhex(text)
    return row
