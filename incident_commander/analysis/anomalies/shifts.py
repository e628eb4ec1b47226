"""Ranks series by how far they shifted at a known onset, whatever they measure.

The shift is the distance between the medians before and after the onset, in interquartile ranges of the values before
(as in BARO, Pham et al., FSE 2024). It needs neither a name that is understood nor many samples.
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
from ..words import amount
from .deviations import Deviation, Excursion, clean, materiality
from .metric_kinds import Meaning, meaning_of

SLACK_SECONDS = 60.0
"""By so much the onset may be off. Samples this close to it are used only if there are no others."""
CLEAR = 4.0
"""Interquartile ranges from which a series has shifted."""
_FEWEST, _MOST = 3, 600
"""Samples before the onset that are needed, and that are read."""
_LEAST_SPREAD, _LEAST_OF_LARGER = 0.05, 0.01
"""The smallest spread, as shares of the smaller and of the larger median. A constant series has none of its own."""
_COMMON, _STANDS_OUT = 0.6, 3.0
"""A change is background if this share of the services have it, unless it is this many times as large as theirs."""


@dataclass(frozen=True, slots=True)
class Shift:
    """The medians of a series before and after the onset, and their distance in interquartile ranges."""

    series: MetricSeries
    before: float
    after: float
    score: float

    @property
    def meaning(self) -> Meaning:
        """What the name of the metric says, without its labels."""
        return meaning_of(self.series.metric.partition("{")[0], self.series.unit)

    @property
    def factor(self) -> float:
        """The new value as a multiple of the old one, with amounts too small to matter added to both."""
        least = self.meaning.least or _LEAST_OF_LARGER * max(abs(self.before), abs(self.after)) or 1.0
        return (abs(self.after) + least) / (abs(self.before) + least)

    @property
    def sentence(self) -> str:
        """`Queue depth of mailer rose from 0 to 312.`"""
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
        """The shift as a deviation that began at `onset` and lasts, for when it is too new for the detector."""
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
        """Convert to the domain type."""
        of = self.series
        return ChangedMetric(
            service=of.service, metric=redacted(of.metric), instance=redacted(of.instance),
            help=redacted(of.help), unit=of.unit,
            before=self.before, after=self.after, score=round(self.score, 1),
        )  # fmt: skip


def shifts_at(metrics: Iterable[MetricSeries], onset: float) -> tuple[Shift, ...]:
    """Return the series that shifted clearly and are no background, the clearest first."""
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
    """Whether most of the `measured` services, and at least three, moved the same way by a similar amount."""
    alike = [abs(each) for each in all_moved if each * moved > 0]
    return len(alike) >= max(3, _COMMON * measured) and abs(moved) < _STANDS_OUT * median(alike)


def shift_of(series: MetricSeries, onset: float) -> Shift | None:
    """Compare a series before and after an onset in seconds since the epoch; None if a side has too few samples."""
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
