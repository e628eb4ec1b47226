"""Defines the content of the cost file, and the ranges in which prices and costs are expressed."""

from collections.abc import Iterable
from decimal import Decimal
from typing import Literal, Self

from pydantic import model_validator

from ..base import Value
from ..texts import wording as text

Item = Literal["revenue", "users", "sla_credits", "people", "infrastructure", "slo"]
PER_MINUTE: tuple[Item, ...] = ("revenue", "users", "sla_credits", "people")
"""The cost items that are charged for each minute of an incident."""
ANY_SERVICE = "*"
"""The wildcard service name in the cost file. Its prices apply where an alerting service has no price of its own."""


class Range(Value):
    """An amount that lies between a lower and an upper bound. Neither bound can be negative."""

    low: Decimal
    high: Decimal

    @model_validator(mode="after")
    def _ordered(self) -> Self:
        if not 0 <= self.low <= self.high:
            raise ValueError(
                f"{self.low} to {self.high} is not a valid range; the lower bound must come first and be at least 0"
            )
        return self

    @classmethod
    def of(cls, low: float | Decimal, high: float | Decimal, places: int = 2) -> Self:
        """Return the range between two numbers, rounded to `places` decimal places."""
        return cls(low=Decimal(f"{low:.{places}f}"), high=Decimal(f"{high:.{places}f}"))

    @classmethod
    def total(cls, ranges: Iterable[Range]) -> Self:
        parts = tuple(ranges)
        return cls(low=sum((r.low for r in parts), Decimal(0)), high=sum((r.high for r in parts), Decimal(0)))

    def times(self, other: Range, places: int = 2) -> Range:
        """Return the product of two ranges, rounded to `places` decimal places."""
        return Range.of(self.low * other.low, self.high * other.high, places)

    def text(self, unit: str = "USD") -> str:
        """Format the range as `$120.00 to $340.00`, or as a single amount if both bounds are formatted identically."""
        return text.format_quantity_range(float(self.low), float(self.high), unit)


NOTHING = Range(low=Decimal(0), high=Decimal(0))


class Price(Value):
    """One row of the cost file.

    Attributes:
        service: The name of the service, in lower case.
        amount: USD per minute of total outage. For `infrastructure` it is USD per month, and for `slo` it is a
            percentage.
        source: Where the amount was taken from.
    """

    service: str
    item: Item
    amount: Range
    source: str


class Costs(Value):
    """The rows of the cost file, or no rows if there is no file. This is the payload of `costs.set`."""

    prices: tuple[Price, ...] = ()

    def of_items(self, *items: Item) -> tuple[Price, ...]:
        """Return the rows for the given cost items."""
        return tuple(price for price in self.prices if price.item in items)
