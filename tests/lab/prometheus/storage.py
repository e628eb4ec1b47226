"""Selects recorded samples by their labels and times, and hides those after the current moment."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from .vectors import Vector, regex

LOOKBACK_MS = 300_000

Matcher = tuple[str, str, str]
"""A label's name, one of the operators `=`, `!=`, `=~` and `!~`, and a value."""


@dataclass(frozen=True)
class Windows:
    """The samples of a range vector. Each evaluation time has a window of `range_ms` that ends at one of `ends`."""

    series: Vector
    times: np.ndarray
    ends: np.ndarray
    range_ms: int


class Storage:
    """Series that were sampled at regular times. A missing sample means that the series was stale.

    Attributes:
        times: When the samples count as scraped, in milliseconds. This is just before they were read for the recording,
            so that a range of one minute holds four samples, as it did on the real server.
        now: The current moment, in Unix seconds.
    """

    def __init__(self, series: Vector, start: float, step: float) -> None:
        self.series = series
        self.times = np.round((start + step * np.arange(series.times)) * 1000).astype(np.int64) - 1
        self.now = start
        self._selected: dict[tuple[Matcher, ...], np.ndarray] = {}
        self._matches: dict[Matcher, np.ndarray] = {}
        self._values: dict[str, tuple[list[str], np.ndarray]] = {}

    def latest(self, matchers: Sequence[Matcher], times: np.ndarray, *, timestamps: bool = False) -> Vector:
        """Return the newest sample of each matching series at each time, or its timestamp in seconds."""
        if not (rows := self._rows(matchers)).size:  # most queries ask for metrics that the system does not have
            return Vector.empty(len(times))
        columns = np.minimum(np.searchsorted(self.times, times, "right"), self._visible()) - 1
        fresh = (columns >= 0) & (times - self.times[columns] <= LOOKBACK_MS)
        cells = np.ix_(rows, columns)
        values = np.tile(self.times[columns] / 1000, (len(rows), 1)) if timestamps else self.series.values[cells]
        labels = [self.series.labels[row] for row in rows.tolist()]
        return Vector(labels, values, self.series.present[cells]).where(fresh)

    def between(self, matchers: Sequence[Matcher], first: float, last: float) -> tuple[Vector, np.ndarray]:
        """Return the matching series that have samples between two times, and the times of the columns."""
        end = min(int(self.times.searchsorted(last, "right")), self._visible())
        columns = slice(int(self.times.searchsorted(first)), end)
        rows, series, times = self._rows(matchers), self.series, self.times[columns]
        if not rows.size:
            return Vector.empty(len(times)), times
        labels = [series.labels[row] for row in rows.tolist()]
        return Vector(labels, series.values[rows, columns], series.present[rows, columns]).where(), times

    def _visible(self) -> int:
        return int(self.times.searchsorted(self.now * 1000))

    def _rows(self, matchers: Sequence[Matcher]) -> np.ndarray:
        selector = tuple(matchers)
        if selector not in self._selected:
            chosen = np.ones(len(self.series.labels), dtype=bool)
            for matcher in selector:
                chosen &= self._matching(matcher)
            self._selected[selector] = np.flatnonzero(chosen)
        return self._selected[selector]

    def _matching(self, matcher: Matcher) -> np.ndarray:
        """Return for each series whether it matches."""
        if matcher not in self._matches:
            values, positions = self._values_of(matcher[0])
            self._matches[matcher] = np.array([matches(matcher, value) for value in values], dtype=bool)[positions]
        return self._matches[matcher]

    def _values_of(self, label: str) -> tuple[list[str], np.ndarray]:
        """Return the different values of a label, and for each series the position of its value among them."""
        if label not in self._values:
            position_of: dict[str, int] = {}
            positions = [position_of.setdefault(each.get(label, ""), len(position_of)) for each in self.series.labels]
            self._values[label] = list(position_of), np.array(positions, dtype=int)
        return self._values[label]


def matches(matcher: Matcher, value: str) -> bool:
    _, operator, wanted = matcher
    found = regex(wanted).fullmatch(value) is not None if "~" in operator else value == wanted
    return found != operator.startswith("!")
