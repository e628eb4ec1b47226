"""Parses numbers that may have a decimal point or comma, thousands separators, a currency or a percent sign."""

import re
import unicodedata
from collections.abc import Iterable
from decimal import Decimal
from typing import NamedTuple

_SYMBOLS = {"$": "USD", "US$": "USD", "€": "EUR", "£": "GBP", "¥": "JPY", "₹": "INR"}
_UNIT = r"US\$|[$€£¥₹%]|[A-Z]{3}"
_QUANTITY = re.compile(
    rf"(?P<sign>[-+]?) ?(?P<before>{_UNIT})? ?(?P<inner_sign>-?)(?P<digits>[.,]?\d(?:[\d.,' ]{{0,38}}\d)?)"
    rf"(?P<exponent>E[-+]?\d{{1,2}})? ?(?P<after>{_UNIT})?(?P<last_sign>-?)",
    re.ASCII,
)
_WITH_MARK = {
    mark: re.compile(rf"(\d*|[1-9]\d{{0,2}}([{other}' ]\d\d)*([{other}' ]\d{{3}})+)(\{mark}\d+)?")
    for mark, other in (".,", ",.")
}


class AmbiguousNumber(ValueError):
    """A separator in a number could be a decimal mark or a thousands separator."""


class Quantity(NamedTuple):
    """A number, and the unit written next to it: a currency such as `USD`, `%`, or nothing."""

    value: Decimal
    unit: str


def parse_number_with_unit(text: str, marks: frozenset[str]) -> Quantity:
    """Parse a number and its unit.

    Args:
        marks: The decimal separators that the file uses. They determine the meaning of `1,234` and `1.234`.

    Raises:
        ValueError: The text is not a number, or is ambiguous. The message is a sentence fragment such as `is not a
            number`, so the caller must prefix it with the value.
    """
    found = _QUANTITY.fullmatch(_plain(text))
    readings = _readings(found["digits"]) if found else {}
    if found is None or not readings:
        raise ValueError("is not a number; write one such as 1234.5")
    values = set(readings.values())
    if len(values) > 1:
        if len(marks) != 1:
            low, high = sorted(values)
            advice = "write it without a thousands separator, or with 4 decimals"
            raise AmbiguousNumber(f"can mean {low} or {high}; {advice}")
        values = {readings[mark] for mark in marks}
    value = Decimal(f"{values.pop()}{found['exponent'] or ''}")
    negative = "-" in (found["sign"], found["inner_sign"], found["last_sign"])
    return Quantity(-value if negative else value, normalise_currency(found["before"] or found["after"] or ""))


def detect_decimal_marks(texts: Iterable[str]) -> frozenset[str]:
    """Return the decimal separators used in `texts`, considering only unambiguous numbers."""
    readings = (_readings(found["digits"]) for text in texts if (found := _QUANTITY.fullmatch(_plain(text))))
    return frozenset(mark for each in readings if len(each) == 1 for mark in each)


def normalise_currency(text: str) -> str:
    """Return the currency code for a symbol such as `$`. Any other text is returned in upper case."""
    return _SYMBOLS.get(text.upper(), text.upper())


def _plain(text: str) -> str:
    plain = unicodedata.normalize("NFKC", text).upper().replace("\u2212", "-").replace("\u2019", "'")
    return f"-{plain[1:-1]}" if plain[:1] == "(" and plain[-1:] == ")" else plain


def _readings(digits: str) -> dict[str, Decimal]:
    """Parse the digits with each possible decimal separator, and return the valid results keyed by separator."""
    return {
        mark: Decimal(re.sub(rf"[^\d{mark}]", "", digits).replace(",", "."))
        for mark, form in _WITH_MARK.items()
        if form.fullmatch(digits)
    }
