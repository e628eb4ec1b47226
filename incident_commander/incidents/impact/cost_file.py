"""Reads and validates the cost file.

The file has one row for each service and cost item, with a price range and the source of that price.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from decimal import Decimal
from typing import cast, get_args

from incident_commander.core.files.file_copy import FileCopy, FileSource
from incident_commander.core.files.toml_text import suggest_similar_word
from incident_commander.core.impact import ANY_SERVICE, Costs, Item, Price, Range
from incident_commander.core.settings import BadSettings
from incident_commander.core.spreadsheet import BadSheet, Column, CsvRow, read_sheet
from incident_commander.core.spreadsheet.numbers import normalise_currency
from incident_commander.core.spreadsheet.writing import write_sheet

MAX_COST_FILE_BYTES = 1024 * 1024
MAX_PRICES = 2000
MAX_USD_PER_MINUTE = Decimal(10_000_000)
"""The highest accepted price. It equals five trillion USD a year, several times the revenue of any company."""

_RATE = "usd_rate"
_ITEMS = (*get_args(Item), _RATE)
_BOUNDS = {"slo": (Decimal(50), Decimal("99.99999")), _RATE: (Decimal("0.00001"), Decimal(10))}
_COLUMNS = (
    Column("service", ("service name",), required=True),
    Column("item", required=True),
    Column("low", ("min", "minimum", "from", "amount", "value"), required=True),
    Column("high", ("max", "maximum", "to"), required=True),
    Column("currency"),
    Column("source", required=True),
)


class CostFileError(BadSettings):
    """Raised when the cost file cannot be used. The message gives the file, the line and the cause."""


def load_costs(path: FileSource | None, known: Collection[str] = ()) -> Costs:
    """Read the cost file. If `path` is None, return an empty set of prices.

    Args:
        known: The lower-case names of the existing services. It is empty if the services cannot be listed.

    Raises:
        CostFileError: The file cannot be read or is invalid.
    """
    if path is None:
        return Costs()
    try:
        if isinstance(path, FileCopy):
            return read_costs(path.read_bytes(), known)
        with path.open("rb") as file:
            return read_costs(file.read(MAX_COST_FILE_BYTES + 1), known)
    except OSError as error:
        raise CostFileError(f"{path} cannot be read: {error.strerror}; check IC_COST_FILE") from error
    except BadSheet as error:
        raise CostFileError(f"{path}{', ' if error.line else ': '}{error}") from error


def read_costs(raw: bytes, known: Collection[str] = ()) -> Costs:
    """Parse the content of a cost file and return its prices in USD, sorted. Raises BadSheet at the first error."""
    rows: dict[tuple[str, str], CsvRow] = {}
    for row in read_sheet(raw, _COLUMNS, MAX_COST_FILE_BYTES):
        item = _item(row)
        service = _service(row, item, known)
        if earlier := rows.get((service, item)):
            raise row.problem("item", f"is in line {earlier.line} already for this service; remove one")
        if len(rows) == MAX_PRICES:
            raise BadSheet(f"the file has more than {MAX_PRICES:,} rows; use the service {ANY_SERVICE}", row.line)
        rows[service, item] = row
    rate_row = rows.pop((ANY_SERVICE, _RATE), None)
    if not rows:
        raise BadSheet("the file has no prices below its header")
    rate = _usd_rate([row for (_, item), row in rows.items() if item != "slo"], rate_row)
    prices = {key: _price(*key, row, rate) for key, row in rows.items()}
    return Costs(prices=tuple(prices[key] for key in sorted(prices)))


def list_cost_rows(raw: bytes) -> list[dict[str, str | float]]:
    """Return the cells of a cost file that are not empty, with plain numbers and in its currency. Raises BadSheet."""
    rows = []
    for row in read_sheet(raw, _COLUMNS, MAX_COST_FILE_BYTES):
        item = _item(row)
        cells: dict[str, str | float] = {"service": _service(row, item, ()), "item": item}
        for column in ("low", "high"):
            if quantity := row.quantity(column):
                cells[column] = float(quantity.value) if quantity.value % 1 else int(quantity.value)
        cells["currency"] = "" if item in _BOUNDS else next(iter(_currencies(row)), "")
        cells["source"] = " ".join(row.text("source").split())
        rows.append({column: cell for column, cell in cells.items() if cell != ""})
    return rows


def format_cost_rows(rows: Iterable[Mapping[str, str | float]]) -> str:
    """Return a cost file with a line for each of the rows that `list_cost_rows` returns."""
    names = [column.name for column in _COLUMNS]
    lines = [[_format_cell(row.get(name, "")) for name in names] for row in rows]
    return write_sheet(names, lines).decode("utf-8-sig")


def _format_cell(cell: str | float) -> str:
    # Further decimals keep a number such as 1.234 from being read as a thousand.
    return " ".join(cell.split()) if isinstance(cell, str) else f"{cell:.8f}"


def _item(row: CsvRow) -> str:
    item = re.sub(r"[\W_]+", "_", row.text("item").casefold()).strip("_")
    if item not in _ITEMS:
        raise row.problem("item", f"is not known{suggest_similar_word(item, _ITEMS)}")
    return item


def _service(row: CsvRow, item: str, known: Collection[str]) -> str:
    service = row.text("service").lower()
    if item == _RATE or (item == "infrastructure" and not service):
        return ANY_SERVICE
    if not service or len(service) > 256 or not service.isprintable():
        raise row.problem("service", f"is not a name; write the service, or {ANY_SERVICE} for all others")
    if item == "slo" and service == ANY_SERVICE:
        raise row.problem("service", "cannot have an slo; write a row for each service that has one")
    if known and service != ANY_SERVICE and service not in known and item != "infrastructure":
        advice = suggest_similar_word(service, sorted(known))
        raise row.problem("service", f"is not known{advice if len(advice) < 300 else '; see `doctor --services`'}")
    return service


def _usd_rate(rows: list[CsvRow], rate_row: CsvRow | None) -> Range:
    """Return the value in USD of one unit of the file's currency."""
    first: dict[str, int] = {}
    for row in rows:
        for name in _currencies(row):
            first.setdefault(name, row.line)
            if len(first) > 1:
                other, line = next(iter(first.items()))
                raise BadSheet(f"this is in {name} and line {line} is in {other}; use one currency", row.line)
    name, line = next(iter(first.items()), ("USD", 0))
    if name == "USD":
        if rate_row is not None:
            raise rate_row.problem("item", "is given, but no price names a currency other than USD")
        return Range.of(1, 1)
    if rate_row is None:
        raise BadSheet(f"figures are in USD; add a row with the item {_RATE} and what 1 {name} is in USD", line)
    return _amount(rate_row, _RATE)


def _currencies(row: CsvRow) -> list[str]:
    in_cells = [found.unit for column in ("low", "high") if (found := row.quantity(column))]
    in_headings = [normalise_currency(row.unit(column)) for column in ("low", "high")]
    names = [name for name in (normalise_currency(row.text("currency")), *in_cells) if name]
    if wrong := [name for name in names if not re.fullmatch("[A-Z]{3}", name)]:
        raise BadSheet(f"{wrong[0][:20]!r} is not a currency; write its code, such as USD", row.line)
    return names + [name for name in in_headings if re.fullmatch("[A-Z]{3}", name)]


def _price(service: str, item: str, row: CsvRow, rate: Range) -> Price:
    amount = _amount(row, item)
    if item == "slo" and amount.low != amount.high:
        raise row.problem("high", "differs from low; an slo is one percentage")
    if item != "slo":
        amount = amount.times(rate, places=6)
        max_usd, per = (
            (MAX_USD_PER_MINUTE * 100, "month") if item == "infrastructure" else (MAX_USD_PER_MINUTE, "minute")
        )
        if amount.high > max_usd:
            column = "high" if row.quantity("high") else "low"
            raise row.problem(column, f"is above {max_usd:,} USD; {item} is an amount a {per}")
    source = " ".join(row.text("source").split())
    if not 0 < len(source) <= 500:
        raise row.problem("source", "must say in at most 500 characters where the figure is from")
    return Price(service=service, item=cast(Item, item), amount=Range.of(amount.low, amount.high, 6), source=source)


def _amount(row: CsvRow, item: str) -> Range:
    """Return a row's price range in the file's currency. A row without `high` has a single value."""
    values = []
    for column in ("low", "high"):
        found = row.quantity(column)
        if found is None and column == "low":
            raise BadSheet(f"low is missing; write the least that {item} can be, or remove the row", row.line)
        if found is None:
            continue
        if found.value < 0:
            raise row.problem(column, "is negative")
        if item in _BOUNDS and not (bounds := _BOUNDS[item])[0] <= found.value <= bounds[1]:
            raise row.problem(column, f"is not from {bounds[0]} to {bounds[1]}, the range of {item}")
        values.append(abs(found.value))
    if values[0] > values[-1]:
        raise row.problem("low", f"is above high, which is {values[-1]}")
    return Range(low=values[0], high=values[-1])
