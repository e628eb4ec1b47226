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
        self._matches: dict[Matcher, np.ndarray] = {}

    def latest(self, matchers: Sequence[Matcher], times: np.ndarray, *, timestamps: bool = False) -> Vector:
        """Return the newest sample of each matching series at each time, or its timestamp in seconds."""
        columns = np.minimum(np.searchsorted(self.times, times, "right"), self._visible()) - 1
        rows = self._rows(matchers)
        fresh = (columns >= 0) & (times - self.times[columns] <= LOOKBACK_MS)
        cells = np.ix_(rows, columns)
        values = np.tile(self.times[columns] / 1000, (len(rows), 1)) if timestamps else self.series.values[cells]
        return Vector([self.series.labels[row] for row in rows], values, self.series.present[cells]).where(fresh)

    def between(self, matchers: Sequence[Matcher], first: float, last: float) -> tuple[Vector, np.ndarray]:
        """Return the matching series that have samples between two times, and the times of the columns."""
        end = min(int(np.searchsorted(self.times, last, "right")), self._visible())
        columns = slice(int(np.searchsorted(self.times, first)), end)
        rows, series = self._rows(matchers), self.series
        found = Vector(
            [series.labels[row] for row in rows], series.values[rows, columns], series.present[rows, columns]
        )
        return found.where(), self.times[columns]

    def _visible(self) -> int:
        return int(np.searchsorted(self.times, self.now * 1000))

    def _rows(self, matchers: Sequence[Matcher]) -> np.ndarray:
        chosen = np.ones(len(self.series.labels), dtype=bool)
        for matcher in matchers:
            if matcher not in self._matches:
                values = [labels.get(matcher[0], "") for labels in self.series.labels]
                matching = {value for value in set(values) if matches(matcher, value)}
                self._matches[matcher] = np.array([value in matching for value in values], dtype=bool)
            chosen &= self._matches[matcher]
        return np.flatnonzero(chosen)


def matches(matcher: Matcher, value: str) -> bool:
    _, operator, wanted = matcher
    found = regex(wanted).fullmatch(value) is not None if "~" in operator else value == wanted
    return found != operator.startswith("!")
