"""The values that PromQL expressions have at many times at once, and the errors of their evaluation."""

import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from functools import cache

import numpy as np

NAME = "__name__"
SAME_LABELS = "vector cannot contain metrics with the same labelset"

Labels = dict[str, str]


class QueryError(Exception):
    """Prometheus would refuse the query too."""

    def __init__(self, message: str, kind: str = "execution") -> None:
        super().__init__(message)
        self.kind = kind


class Unsupported(Exception):
    """Prometheus would answer the request, but this stand-in cannot."""


@dataclass(frozen=True)
class Vector:
    """Series with one row for each label set, and one column for each time.

    Attributes:
        present: Whether the series has a sample at that time. A sample's value may itself be NaN.
    """

    labels: Sequence[Labels]
    values: np.ndarray
    present: np.ndarray

    @classmethod
    def of(cls, rows: Iterable[tuple[Labels, np.ndarray, np.ndarray]], times: int) -> Vector:
        """Stack rows of labels, values and presence, leaving out those that have no sample."""
        kept = [row for row in rows if row[2].any()]
        values = np.array([row[1] for row in kept], dtype=float).reshape(len(kept), times)
        present = np.array([row[2] for row in kept], dtype=bool).reshape(len(kept), times)
        return cls([row[0] for row in kept], values, present)

    @classmethod
    def empty(cls, times: int) -> Vector:
        return cls([], np.zeros((0, times)), np.zeros((0, times), dtype=bool))

    @property
    def times(self) -> int:
        return self.values.shape[1]

    def rows(self, chosen: Sequence[int] | np.ndarray) -> Vector:
        return Vector([self.labels[row] for row in chosen], self.values[chosen], self.present[chosen])

    def where(self, keep: np.ndarray | bool = True) -> Vector:
        """Return the samples for which `keep` holds, without the series that have none left."""
        if not self.labels:
            return self
        present = self.present & keep
        kept, has_samples = Vector(self.labels, self.values, present), present.any(axis=1)
        return kept if has_samples.all() else kept.rows(np.flatnonzero(has_samples))

    def grouped(self, key: Callable[[Labels], Hashable]) -> dict[Hashable, list[int]]:
        """Return the numbers of the rows that have each key."""
        groups: dict[Hashable, list[int]] = {}
        for row, labels in enumerate(self.labels):
            groups.setdefault(key(labels), []).append(row)
        return groups

    def merged(self, error: str = SAME_LABELS) -> Vector:
        """Join series that have the same labels. Raise QueryError if two of them have a sample at the same time."""
        if len(self.labels) < 2:
            return self
        groups = self.grouped(identity)
        if len(groups) == len(self.labels):
            return self
        joined = []
        for rows in groups.values():
            present = self.present[rows]
            if (present.sum(axis=0) > 1).any():
                raise QueryError(error)
            values = self.values[rows][present.argmax(axis=0), np.arange(self.times)]
            joined.append((self.labels[rows[0]], values, present.any(axis=0)))
        return Vector.of(joined, self.times)

    def computed(self, values: np.ndarray) -> Vector:
        """Return the series with new values. As they no longer are the same metric, they lose its name."""
        return Vector([without(labels, NAME) for labels in self.labels], values, self.present).merged()

    def distinct(self) -> Vector:
        """Return the series, or raise QueryError if two have the same labels, even at different times."""
        if len(self.grouped(identity)) < len(self.labels):
            raise QueryError(SAME_LABELS)
        return self


def identity(labels: Labels) -> frozenset[tuple[str, str]]:
    return frozenset(labels.items())


def without(labels: Labels, *names: str) -> Labels:
    return {name: value for name, value in labels.items() if name not in names}


def only(labels: Labels, *names: str) -> Labels:
    return {name: labels[name] for name in names if name in labels}


def with_label(labels: Labels, name: str, value: str) -> Labels:
    """Set a label. An empty value removes it."""
    return labels | {name: value} if value else without(labels, name)


def number_text(value: float) -> str:
    """Write a number as Prometheus does."""
    text = repr(float(value))
    if "e" in text:
        return np.format_float_positional(value, trim="-")
    return {"nan": "NaN", "inf": "+Inf", "-inf": "-Inf"}.get(text) or text.removesuffix(".0")


@cache
def regex(pattern: str) -> re.Pattern[str]:
    """Compile one of Prometheus's regular expressions, refusing those that Python would read differently."""
    if re.search(r"(?<!\\)\(\?<?[=!]", pattern):
        raise QueryError(f"invalid regular expression: {pattern}")
    if re.search(r"\[:\w+:\]", pattern):
        raise Unsupported(f"the POSIX character class in {pattern!r}")
    try:
        return re.compile(pattern, re.ASCII)
    except re.error as error:
        raise Unsupported(f"the regular expression {pattern!r}: {error}") from error
