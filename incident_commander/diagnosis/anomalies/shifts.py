"""Ranks series of any kind by how far they shifted at a known onset time.

The shift is the distance between the medians before and after the onset, divided by the interquartile range of the
earlier values (as in BARO, Pham et al., FSE 2024). It works for unrecognised metrics and for short series.
"""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from statistics import median

import numpy as np

from incident_commander.core.diagnosis.findings import ChangedMetric
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import FloatArray, MetricSeries
from incident_commander.core.texts.wording import format_service_metric

from ..meaning.metric_kinds import Meaning, infer_metric_meaning
from ..words import format_rounded_amount
from .deviations import Deviation, clean_series
from .excursions import Excursion
from .materiality import compute_materiality
from .medians import compute_median_of_sorted

SLACK_SECONDS = 60.0
"""The uncertainty of the onset time. Samples this close to the onset are used only if there are no others."""
CLEAR = 4.0
"""A series has shifted if its median moved by at least this many interquartile ranges."""
_MIN_SAMPLES_BEFORE = 3
"""Fewer samples before the onset have no median that a single outlier cannot move."""
_MAX_SAMPLES_BEFORE = 600
"""Only this many samples before the onset are used, which bounds the time for each series."""
_MIN_SAMPLES_AFTER = 2
"""Samples close to the onset are used if there would otherwise be fewer than this many after it."""
_SPREAD_SHARE_OF_LEVEL = 0.05
"""This share of a series' level and range is added to its spread, so that a steady series needs a real change."""
_NEGLIGIBLE_SHARE = 0.01
"""This share of the larger median is too small to matter. It keeps the score of a rise from zero finite."""
_MIN_BACKGROUND_SHARE = 0.6
"""A shift is background noise if at least this share of the services moved in the same direction."""
_MIN_BACKGROUND_SERVICES = 3
"""Two services that move together may well be a cause and its effect."""
_MIN_STANDOUT_FACTOR = 3.0
"""A shift that is this many times the median shift of those services is not background noise."""


@dataclass(frozen=True, slots=True)
class MedianShift:
    """The medians of a series before and after the onset, and their distance in interquartile ranges."""

    series: MetricSeries
    before: float
    after: float
    score: float

    @property
    def meaning(self) -> Meaning:
        """The meaning of the metric, based on its name without labels."""
        return infer_metric_meaning(self.series.metric.partition("{")[0], self.series.unit)

    @property
    def factor(self) -> float:
        """The ratio of the new value to the old one.

        A small amount is added to both values, so that tiny values do not inflate the ratio.
        """
        larger = max(abs(self.before), abs(self.after))
        negligible = self.meaning.least or _NEGLIGIBLE_SHARE * larger or 1.0
        return (abs(self.after) + negligible) / (abs(self.before) + negligible)

    @property
    def sentence(self) -> str:
        """A description of the shift, for example `Queue depth of mailer rose from 0 to 312.`"""
        series = self.series
        # An exporter's own name is kept as it is, so that it can be looked up.
        if series.help or "{" in series.metric:
            subject = f"The metric {redact_text(series.metric)} of {series.service}"
        else:
            subject = format_service_metric(series.metric, series.service)
        if series.instance:
            subject += f" on {redact_text(series.instance)}"
        verb = "rose" if self.after > self.before else "fell"
        return (
            f"{subject} {verb} from {format_rounded_amount(self.before, series.unit)} to "
            f"{format_rounded_amount(self.after, series.unit)}."
        )

    def deviation(self, onset: float) -> Deviation:
        """Convert the shift to an ongoing deviation that began at `onset`.

        Use this for shifts that are too recent for the detector.
        """
        series = self.series
        meaning = self.meaning
        capacity = meaning.capacity(series.unit, max(self.before, self.after))
        excursion = Excursion(
            score=1 - CLEAR / self.score,
            deviations=self.score,
            direction="up" if self.after > self.before else "down",
            start=int(series.timestamps.searchsorted(onset)),
            end=series.timestamps.size,
            baseline=self.before,
            spread=abs(self.after - self.before) / self.score,
            extreme=self.after,
            latest=self.after,
            ongoing=True,
        )
        return Deviation(
            series=series,
            meaning=meaning,
            excursion=excursion,
            effect=compute_materiality(
                meaning, capacity=capacity, baseline=self.before, observed=self.after, unit=series.unit
            ),
            harmful=meaning.harm == excursion.direction,
            capacity=capacity,
            onset=onset,
            ended=None,
        )

    def changed_metric(self) -> ChangedMetric:
        """Return the shift in the form that is stored and shown, without secrets."""
        series = self.series
        return ChangedMetric(
            service=series.service,
            metric=redact_text(series.metric),
            instance=redact_text(series.instance),
            help=redact_text(series.help),
            unit=series.unit,
            before=self.before,
            after=self.after,
            score=round(self.score, 1),
        )


def find_shifts_at_onset(metrics: Iterable[MetricSeries], onset: float) -> tuple[MedianShift, ...]:
    """Return the series that shifted clearly, largest shift first, excluding shifts that most services share."""
    shifts: list[MedianShift] = []
    services_by_metric: defaultdict[str, set[str]] = defaultdict(set)
    changes_by_metric: defaultdict[str, dict[str, float]] = defaultdict(dict)
    for series in metrics:
        services_by_metric[series.metric].add(series.service)
        shift = measure_shift(series, onset)
        if shift is not None and shift.score >= CLEAR:
            shifts.append(shift)
            changes_by_metric[series.metric][series.service] = shift.after - shift.before

    def stands_out(shift: MedianShift) -> bool:
        all_changes = changes_by_metric[shift.series.metric].values()
        return not is_background(shift.after - shift.before, all_changes, len(services_by_metric[shift.series.metric]))

    shifts.sort(key=lambda each: (-each.score, each.series.service, each.series.metric, each.series.instance))
    return tuple(filter(stands_out, shifts))


def is_background(moved: float, all_moved: Iterable[float], measured: int) -> bool:
    """Return whether a shift is background noise that affects most services.

    This is the case if most of the `measured` services moved in the same direction by a similar amount. At least three
    services must have moved.
    """
    same_direction = [abs(each) for each in all_moved if each * moved > 0]
    is_common = len(same_direction) >= max(_MIN_BACKGROUND_SERVICES, _MIN_BACKGROUND_SHARE * measured)
    return is_common and abs(moved) < _MIN_STANDOUT_FACTOR * median(same_direction)


def measure_shift(series: MetricSeries, onset: float) -> MedianShift | None:
    """Compare a series before and after `onset` (seconds since the epoch).

    Return None if either side has too few samples.
    """
    times, values = clean_series(series.timestamps, series.values)
    early, at, late = np.searchsorted(times, (onset - SLACK_SECONDS, onset, onset + SLACK_SECONDS)).tolist()
    end_of_before = early if early >= _MIN_SAMPLES_BEFORE else at
    start_of_after = max(at, min(late, values.size - _MIN_SAMPLES_AFTER))
    before = np.sort(values[max(0, early - _MAX_SAMPLES_BEFORE) : end_of_before])
    after = np.sort(values[start_of_after:])
    if before.size < _MIN_SAMPLES_BEFORE or not after.size:
        return None
    usual = compute_median_of_sorted(before)
    current = compute_median_of_sorted(after)
    spread = _spread(before, usual=usual, current=current)
    return MedianShift(series, before=usual, after=current, score=abs(current - usual) / spread if spread else 0.0)


def _spread(before: FloatArray, *, usual: float, current: float) -> float:
    """Return the interquartile range of sorted samples, widened so that it is not zero for a constant series."""
    interquartile_range = float(before[-1 - before.size // 4] - before[before.size // 4])
    full_range = float(before[-1] - before[0])
    smaller, larger = sorted((abs(usual), abs(current)))
    negligible = _NEGLIGIBLE_SHARE * larger
    if not usual:
        negligible *= 2  # A series that was always zero may move for a single event.
    margin = _SPREAD_SHARE_OF_LEVEL * (smaller + 2 * full_range) + negligible
    return interquartile_range + margin
