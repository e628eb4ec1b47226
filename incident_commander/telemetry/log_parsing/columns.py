"""Reads the rows of the W3C extended log format, whose columns are named by a `#Fields:` line."""

import json
from collections.abc import Sequence

from .access_logs import find_request_in_fields

FIELDS_DIRECTIVE = "#Fields:"
_TIME_COLUMNS = ("date", "time")


def parse_column_names(directive: str) -> list[str]:
    """Return the names of the columns in a `#Fields:` line."""
    return directive.removeprefix(FIELDS_DIRECTIVE).split()


def convert_row_to_json(row: str, columns: Sequence[str]) -> str | None:
    """Return the fields of a request without its time. Return None if the row does not fit the columns."""
    values = row.rstrip("\r").split("\t") if "\t" in row else row.split()
    if len(values) != len(columns):
        return None
    fields = {name: value for name, value in zip(columns, values, strict=True) if value != "-"}
    for name in _TIME_COLUMNS:
        fields.pop(name, None)
    request = find_request_in_fields(dict(fields))
    return json.dumps(fields, ensure_ascii=False) if request and request.summary else None
