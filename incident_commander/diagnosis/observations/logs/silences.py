"""Finds the services that logged regularly and then stopped."""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from incident_commander.core.telemetry import Observations, convert_epoch_to_utc

from ..observation import Observation
from .timeline import LogTimeline

MIN_PAUSE_SECONDS = 1.0
"""Lines that are closer together are one burst, and say nothing about how regularly a service logs."""
MIN_BASELINE_PAUSES = 15
"""The number of pauses in the baseline from which a log counts as regular. With fewer, a long one may be chance."""
USUAL_PAUSE_PERCENTILE = 95
"""The percentile that stands for a long but usual pause, so that one earlier outage does not hide the next."""
MIN_SILENCE_FACTOR = 4.0
"""A silence is this many times as long as such a pause. A smaller factor would notice it sooner, but err more."""
MIN_SILENCE_SECONDS = 45.0
"""A silence is also at least this long, because logs are buffered and shipped with a delay."""
MAX_SECONDS_BEFORE_ALERT = 30
"""A silence that ended longer before the first alert does not explain it."""


def read_silences(telemetry: Observations, timeline: LogTimeline) -> Iterator[Observation]:
    """Yield an observation for each log that fell silent."""
    if any(gap.signal == "logs" for gap in telemetry.gaps):
        return  # The lines may exist, but could not be read.
    for service, times in timeline.line_times.items():
        silence = _first_silence(times, timeline)
        if silence is None:
            continue
        start, end = silence
        yield Observation(
            kind="idle",
            about=service,
            source=service,
            signal="logs",
            what=f"{service} logged regularly until {convert_epoch_to_utc(start):%H:%M} UTC and then fell silent",
            since=start,
            size=timeline.period.timeliness(start, end),
        )


def _first_silence(times: Sequence[float], timeline: LogTimeline) -> tuple[float, float] | None:
    """Return the start and end of the first unusually long pause that could explain the first alert."""
    pauses = list(pairwise((*times, timeline.period.now)))
    baseline_lengths = [end - start for start, end in pauses if end < timeline.baseline_end]
    usual_lengths = sorted(length for length in baseline_lengths if length >= MIN_PAUSE_SECONDS)
    if len(usual_lengths) < MIN_BASELINE_PAUSES:
        return None
    long_pause = usual_lengths[len(usual_lengths) * USUAL_PAUSE_PERCENTILE // 100 - 1]
    min_length = max(MIN_SILENCE_FACTOR * long_pause, MIN_SILENCE_SECONDS)
    for start, end in pauses:
        is_timely = start >= timeline.baseline_end and end >= timeline.period.first_alert - MAX_SECONDS_BEFORE_ALERT
        if is_timely and end - start >= min_length:
            return start, end
    return None
