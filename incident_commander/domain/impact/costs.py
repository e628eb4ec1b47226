"""The content of the cost file, and the ranges in which prices and costs are given."""

from collections.abc import Iterable
from decimal import Decimal
from typing import Literal, Self

from pydantic import model_validator

from ..base import Value
from ..texts import wording as text

Item = Literal["revenue", "users", "sla_credits", "people", "infrastructure", "slo"]
PER_MINUTE: tuple[Item, ...] = ("revenue", "users", "sla_credits", "people")
"""The items that an incident costs by the minute."""
ANY_SERVICE = "*"
"""Stands for each service that has no prices of its own."""


class Range(Value):
    """An amount that is known to lie between two bounds, neither of them negative."""

    low: Decimal
    high: Decimal

    @model_validator(mode="after")
    def _ordered(self) -> Self:
        if not 0 <= self.low <= self.high:
            raise ValueError(f"{self.low} to {self.high} is not a range from 0 upwards")
        return self

    @classmethod
    def of(cls, low: float | Decimal, high: float | Decimal, places: int = 2) -> Self:
        """The range between two numbers, rounded."""
        return cls(low=Decimal(f"{low:.{places}f}"), high=Decimal(f"{high:.{places}f}"))

    @classmethod
    def total(cls, ranges: Iterable["Range"]) -> Self:
        """The sum of ranges."""
        parts = tuple(ranges)
        return cls(low=sum((r.low for r in parts), Decimal(0)), high=sum((r.high for r in parts), Decimal(0)))

    def times(self, other: "Range", places: int = 2) -> "Range":
        """The product of two ranges, rounded."""
        return Range.of(self.low * other.low, self.high * other.high, places)

    def text(self, unit: str = "USD") -> str:
        """`$120.00 to $340.00`, or one amount if both bounds read the same."""
        return text.between(float(self.low), float(self.high), unit)


NOTHING = Range(low=Decimal(0), high=Decimal(0))


class Price(Value):
    """One row of the cost file.

    Attributes:
        service: In lower case.
        amount: USD a minute of total outage; for `infrastructure` USD a month; for `slo` a percentage.
        source: Where the reviewer took it from.
    """

    service: str
    item: Item
    amount: Range
    source: str


class Costs(Value):
    """The rows of the cost file: payload of `costs.set`. Empty if there is no file."""

    prices: tuple[Price, ...] = ()

    def of_items(self, *items: Item) -> tuple[Price, ...]:
        """The rows of these items."""
        return tuple(price for price in self.prices if price.item in items)
