"""Formats the tables of Insights for the page and for spreadsheets."""

import hashlib
from collections.abc import Iterator
from datetime import tzinfo
from typing import NamedTuple
from urllib.parse import urlencode

from incident_commander.core.access import Operator
from incident_commander.core.base import Value
from incident_commander.core.spreadsheet import write_sheet
from incident_commander.core.spreadsheet.writing import Cell
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.core.texts.wording import format_count, format_duration
from incident_commander.incidents.insights.tables import InsightsReader, TableName
from incident_commander.incidents.insights.tallies import (
    IncidentTally,
    InsightColumn,
    InsightTable,
    TallyRow,
)

from ..local_times import Verbatim
from ..pages.address import PageAddress

MAX_FIRST_ROWS, MAX_ROWS = 8, 200
"""How many rows a table shows at first, and on request. The CSV file has all of them."""
BASIS = "basis"
"""The name in an address for the incidents that a row's remark is about."""
CSV_PATH = "/api/reports/insights"
_MIN_ROUNDED_HOURS = 10
_CSV_UNITS = {"seconds": " (median seconds)", "days": " (days)"}


class FigureLink(Value):
    """A figure in a table. `href` opens its incidents, and is empty if there are none."""

    label: str = ""
    text: str = ""
    href: str = ""


class InsightRowView(Value):
    """One row of a table.

    Attributes:
        remark_href: Opens the incidents that the remark is about.
        item, incidents: The ID of a follow-up, and those of its incidents, separated by spaces.
    """

    name: Verbatim
    detail: Verbatim
    figures: tuple[FigureLink, ...]
    remark: Verbatim = ""
    remark_href: str = ""
    item: str = ""
    incidents: str = ""
    url: Verbatim = ""


class InsightTableView(Value):
    """A table. `more_href` shows more of its rows, and `cut` says that even then some are only in the CSV file."""

    subject: str = ""
    columns: tuple[str, ...] = ()
    rows: tuple[InsightRowView, ...] = ()
    csv_href: str = ""
    more_href: str = ""
    cut: str = ""


class FigurePlace(NamedTuple):
    """Where a figure is. The row is named by a digest, because its key can be a long text."""

    table: str
    row: str
    column: str

    def build_href(self, address: PageAddress) -> str:
        """Return the address of the figure's incidents."""
        return address.replace_insights(figure=".".join(self)).href


def hash_row_key(key: str) -> str:
    """Return the name of a row in addresses."""
    return hashlib.sha256(key.encode(errors="replace")).hexdigest()[:12]


def format_tally_value(value: float | None, unit: str) -> str:
    """Format a figure or one incident's part of it. An unknown value is a dash, never 0."""
    if value is None:
        return "\u2013"
    if unit == "days":
        return format_count(int(value), "day") if value else "Under 1 day"
    if unit == "hours" and value < _MIN_ROUNDED_HOURS:
        return f"{value:g}"
    return format_duration(round(value)) if unit == "seconds" else f"{value:,.0f}"


def label_estimate(text: str, tally: IncidentTally, unit: str) -> str:
    """Add to the text of a figure how much of it is an estimate, if any of it is."""
    if not tally.estimated:
        return text
    part = format_tally_value(tally.estimated, unit)
    return f"{text} (estimated)" if part == format_tally_value(tally.value, unit) else f"{text} ({part} estimated)"


def build_table_view(name: TableName, table: InsightTable, address: PageAddress, window: str) -> InsightTableView:
    """Return a table with a link behind each figure. `window` is the absolute name of the period."""
    is_whole = address.get("more") == name or name == "hours"
    shown = table.rows[: MAX_ROWS if is_whole else MAX_FIRST_ROWS]
    is_cut = len(shown) < len(table.rows)
    query = {"table": name, "window": window, "team": address.get("team"), "zone": str(get_reader_zone())}
    return InsightTableView(
        subject=table.subject,
        columns=tuple(column.label for column in table.columns),
        rows=tuple(_build_row_view(name, table, row, address) for row in shown),
        csv_href=f"{CSV_PATH}?{urlencode(query)}",
        more_href=address.replace_insights(more=name).href if is_cut and not is_whole else "",
        cut=f"Only the first {MAX_ROWS} rows are shown. The CSV file has all of them." if is_cut and is_whole else "",
    )


def build_sheet_reader(who: Operator, zone: tzinfo) -> InsightsReader:
    """Return the reader for whom a CSV file is written."""
    return InsightsReader(who.rights.within("read"), who.is_signed_in, who.log_access, zone)


def write_table_sheet(table: InsightTable) -> bytes:
    """Return all rows of a table as CSV. An unknown figure is an empty cell.

    The estimated part of hours comes last, so that the other columns keep the places that they have always had.
    """
    hours = [column for column in table.columns if column.unit == "hours"]
    has_issues = any(row.url for row in table.rows)
    figures = (column.label + _CSV_UNITS.get(column.unit, "") for column in table.columns)
    header = (table.subject, table.detail, *figures, table.remark, "Issue" if has_issues else "")
    estimates = [f"{column.label} (estimated part)" for column in hours]

    def list_cells(row: TallyRow) -> Iterator[Cell]:
        values = (row.tallies[column.key].value for column in table.columns)
        cells = (row.name, row.detail, *(value and round(value, 1) for value in values), row.remark, row.url)
        yield from (cell for heading, cell in zip(header, cells, strict=True) if heading)
        yield from (row.tallies[column.key].estimated for column in hours)

    return write_sheet([*filter(None, header), *estimates], (list(list_cells(row)) for row in table.rows))


def _build_row_view(name: TableName, table: InsightTable, row: TallyRow, address: PageAddress) -> InsightRowView:
    row_name = hash_row_key(row.key)

    def link(column: InsightColumn, tally: IncidentTally) -> FigureLink:
        href = FigurePlace(name, row_name, column.key).build_href(address) if tally.counted else ""
        text = label_estimate(format_tally_value(tally.value, column.unit), tally, column.unit)
        return FigureLink(label=column.label, text=text, href=href)

    return InsightRowView(
        name=row.name,
        detail=row.detail,
        figures=tuple(link(column, row.tallies[column.key]) for column in table.columns),
        remark=row.remark,
        remark_href=FigurePlace(name, row_name, BASIS).build_href(address) if row.basis else "",
        item=row.item,
        incidents=" ".join(incident.id for incident in row.oldest),
        url=row.url,
    )
