"""Ranks series of any kind by how far they shifted at a known onset time.

The shift is the distance between the medians before and after the onset, divided by the interquartile range of the
earlier values (as in BARO, Pham et al., FSE 2024). It works for unrecognised metrics and for short series.
"""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from statistics import median

import numpy as np

from ...domain.findings import ChangedMetric
from ...domain.telemetry import FloatArray, MetricSeries
from ...domain.texts.secret_patterns import redacted
from ...domain.texts.wording import metric_of
from ..meaning.metric_kinds import Meaning, meaning_of
from ..words import amount
from .deviations import Deviation, Excursion, clean, materiality

SLACK_SECONDS = 60.0
"""The uncertainty of the onset time. Samples this close to the onset are used only if there are no others."""
CLEAR = 4.0
"""A series has shifted if its median moved by at least this many interquartile ranges."""
_FEWEST, _MOST = 3, 600
"""The minimum and maximum number of samples used from before the onset."""
_LEAST_SPREAD, _LEAST_OF_LARGER = 0.05, 0.01
"""Two lower bounds on the spread. The first is a share of the smaller median, and the second of the larger median.

Without a lower bound, a constant series would have a spread of zero.
"""
_COMMON, _STANDS_OUT = 0.6, 3.0
"""The thresholds for treating a shift as background noise.

A shift is noise if at least the share `_COMMON` of the services moved in the same direction. The exception is a shift
that is at least `_STANDS_OUT` times the median shift of those services.
"""


@dataclass(frozen=True, slots=True)
class Shift:
    """The medians of a series before and after the onset, and their distance in interquartile ranges."""

    series: MetricSeries
    before: float
    after: float
    score: float

    @property
    def meaning(self) -> Meaning:
        """The meaning of the metric, based on its name without labels."""
        return meaning_of(self.series.metric.partition("{")[0], self.series.unit)

    @property
    def factor(self) -> float:
        """The ratio of the new value to the old one.

        A small amount is added to both values, so that tiny values do not inflate the ratio.
        """
        least = self.meaning.least or _LEAST_OF_LARGER * max(abs(self.before), abs(self.after)) or 1.0
        return (abs(self.after) + least) / (abs(self.before) + least)

    @property
    def sentence(self) -> str:
        """A description of the shift, for example `Queue depth of mailer rose from 0 to 312.`"""
        series = self.series
        moved = f"{'rose' if self.after > self.before else 'fell'} from {amount(self.before, series.unit)}"
        on = f" on {redacted(series.instance)}" if series.instance else ""
        # An exporter's own name is kept as it is, so that it can be looked up.
        exported = series.help or "{" in series.metric
        subject = (
            f"The metric {redacted(series.metric)} of {series.service}"
            if exported
            else metric_of(series.metric, series.service)
        )
        return f"{subject}{on} {moved} to {amount(self.after, series.unit)}."

    def deviation(self, onset: float) -> Deviation:
        """Convert the shift to an ongoing deviation that began at `onset`.

        Use this for shifts that are too recent for the detector.
        """
        of, meaning, rose = self.series, self.meaning, self.after > self.before
        capacity = meaning.capacity(of.unit, max(self.before, self.after))
        excursion = Excursion(
            score=1.0 - CLEAR / self.score, deviations=self.score, direction="up" if rose else "down",
            start=int(of.timestamps.searchsorted(onset)), end=of.timestamps.size, baseline=self.before,
            spread=abs(self.after - self.before) / self.score, extreme=self.after, latest=self.after, ongoing=True,
        )  # fmt: skip
        effect = materiality(meaning, capacity, self.before, self.after, of.unit)
        return Deviation(of, meaning, excursion, effect, meaning.harm == excursion.direction, capacity, onset, None)

    def changed_metric(self) -> ChangedMetric:
        of = self.series
        return ChangedMetric(
            service=of.service, metric=redacted(of.metric), instance=redacted(of.instance),
            help=redacted(of.help), unit=of.unit,
            before=self.before, after=self.after, score=round(self.score, 1),
        )  # fmt: skip


def shifts_at(metrics: Iterable[MetricSeries], onset: float) -> tuple[Shift, ...]:
    """Return the series that shifted clearly, largest shift first, excluding shifts that most services share."""
    clear: list[Shift] = []
    measured: defaultdict[str, set[str]] = defaultdict(set)
    for series in metrics:
        measured[series.metric].add(series.service)
        if (shift := shift_of(series, onset)) is not None and shift.score >= CLEAR:
            clear.append(shift)
    moved: defaultdict[str, dict[str, float]] = defaultdict(dict)
    for shift in clear:
        moved[shift.series.metric][shift.series.service] = shift.after - shift.before
    own = [
        s
        for s in clear
        if not is_background(s.after - s.before, moved[s.series.metric].values(), len(measured[s.series.metric]))
    ]
    return tuple(sorted(own, key=lambda s: (-s.score, s.series.service, s.series.metric, s.series.instance)))


def is_background(moved: float, all_moved: Iterable[float], measured: int) -> bool:
    """Return whether a shift is background noise that affects most services.

    This is the case if most of the `measured` services moved in the same direction by a similar amount. At least three
    services must have moved.
    """
    alike = [abs(each) for each in all_moved if each * moved > 0]
    return len(alike) >= max(3, _COMMON * measured) and abs(moved) < _STANDS_OUT * median(alike)


def shift_of(series: MetricSeries, onset: float) -> Shift | None:
    """Compare a series before and after `onset` (seconds since the epoch).

    Return None if either side has too few samples.
    """
    times, values = clean(series.timestamps, series.values)
    early, at, late = np.searchsorted(times, (onset - SLACK_SECONDS, onset, onset + SLACK_SECONDS)).tolist()
    before = np.sort(values[max(0, early - _MOST) : early if early >= _FEWEST else at])
    after = np.sort(values[max(at, min(late, values.size - 2)) :])
    if before.size < _FEWEST or not after.size:
        return None
    usual, now = _middle(before), _middle(after)
    spread = float(before[-1 - before.size // 4] - before[before.size // 4])
    smaller, larger = sorted((abs(usual), abs(now)))
    # A series that was always zero may move for a single event, so it needs twice the distance.
    spread += _LEAST_SPREAD * (smaller + 2.0 * float(before[-1] - before[0])) + _LEAST_OF_LARGER * larger * (
        1 if usual else 2
    )
    return Shift(series, usual, now, abs(now - usual) / spread if spread else 0.0)


def _middle(ordered: FloatArray) -> float:
    return float(ordered[ordered.size // 2] + ordered[(ordered.size - 1) // 2]) / 2
