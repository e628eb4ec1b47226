"""Compares the newest line of a log with its modification time, to notice times that are read in the wrong zone.

The two agree in a busy file and in a quiet one. A file that was copied or touched is newer than its last line, so a
line that seems old is weak evidence. Nothing innocent makes a line newer than its file.
"""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, tzinfo
from typing import NamedTuple

from incident_commander.core.telemetry import Gap
from incident_commander.core.texts.wording import format_duration

from .dates import MAX_CLOCK_SKEW_SECONDS, TimeStyle
from .time_style import MAX_ZONE_DIFFERENCE_SECONDS
from .time_zones import (
    ABBREVIATIONS,
    ZONES_IN_USE,
    compute_utc_offset,
    resolve_timestamp_zone,
    resolve_zone_abbreviation,
)
from .timestamps import Timestamp

MAX_WRITE_DELAY_SECONDS = 300  # by which a buffer or a slow request makes a line older than its file
MAX_EXACT_DELAY_SECONDS = 2  # a copy is made this close to a zone's offset by chance about once in a thousand times
MIN_SHIFT_SECONDS = 25 * 60  # a smaller lag is not reported, because zones differ by at least half an hour
COMPARED_LINES = 5  # the last lines are not always in order, so the newest of so many is used
SET_ZONE = "set the log's time_zone in the topology file"
_DAY_SECONDS = 86_400
_HOUR_SECONDS = 3600
_QUARTER_HOUR_SECONDS = 900  # every zone's offset is a multiple of this


class Verdict(NamedTuple):
    """The zone in which to read a log, and the gap to report if its times are in doubt or were corrected."""

    zone: tzinfo | None
    gap: Gap | None = None


class TimestampComparison(NamedTuple):
    """A log's last timestamps, and what is known about its file. Times are in Unix seconds.

    Attributes:
        start: The beginning of the window.
        is_rotated: Whether the file is a rotated copy, which may have been made long after its last line.
    """

    path: str
    stamps: Sequence[Timestamp]
    style: TimeStyle
    modified: float
    start: float
    is_rotated: bool

    def verdict(self) -> Verdict:
        """Return the log's zone, which differs from that of `style` only if the evidence is unambiguous."""
        meanings = ABBREVIATIONS.get(self._newest.zone, ())
        if len(meanings) > 1:
            return self._of_abbreviation(meanings)
        if any(_agrees(self.modified - stamp.at) for stamp in self.stamps[-COMPARED_LINES:]):
            return Verdict(self.style.zone)
        fitting = self._fitting(ZONES_IN_USE)
        if fitting is not None and self._is_zone_assumed and self._is_unambiguous(fitting):
            reason = f"the times in {self.path} have no zone, and were read as {fitting} to match its modification time"
            return Verdict(fitting, _gap(reason, SET_ZONE))
        return Verdict(self.style.zone, self._shift(fitting))

    @property
    def _newest(self) -> Timestamp:
        return max(self.stamps[-COMPARED_LINES:])

    @property
    def _lag(self) -> float:
        """The seconds from the newest line to the modification of the file."""
        return self.modified - self._newest.at

    @property
    def _local_time(self) -> datetime:
        """The newest line's time as it would be written in the log's zone."""
        return datetime.fromtimestamp(self._newest.at, UTC).astimezone(self.style.zone).replace(tzinfo=None)

    @property
    def _is_zone_assumed(self) -> bool:
        return not self._newest.zone and self.style.zone is None

    def _is_unambiguous(self, fitting: tzinfo) -> bool:
        """Return whether a zone that fits the modification time is a better explanation than a copy or a touch."""
        if self._lag < 0:
            return True
        is_utc = not fitting.utcoffset(None)  # the zone of most containers
        fits_exactly = 0 <= self._lag % _QUARTER_HOUR_SECONDS <= MAX_EXACT_DELAY_SECONDS
        return not self.is_rotated and (is_utc or fits_exactly)

    def _of_abbreviation(self, meanings: Sequence[tzinfo]) -> Verdict:
        name = self._newest.zone
        is_known = resolve_zone_abbreviation(name, self._local_time, self.style.zone) is not None
        if is_known and (self.style.zone or self.is_rotated or _agrees(self._lag)):
            return Verdict(self.style.zone, self._shift(None))
        if self.style.zone is None and (fitting := self._fitting(meanings)):
            return Verdict(fitting)
        if is_known:
            return Verdict(self.style.zone, self._shift(None))
        reason = f"the zone {name} in {self.path} has several meanings, and was read as {meanings[0]}"
        return Verdict(self.style.zone, _gap(reason, SET_ZONE))

    def _fitting(self, zones: Iterable[tzinfo]) -> tzinfo | None:
        """Return the zone in which the newest line was written when the file was modified, if there is one."""
        at = self._newest.at
        used = compute_utc_offset(at, resolve_timestamp_zone(self._newest.zone, self._local_time, self.style.zone))
        lags = {zone: self._lag + compute_utc_offset(at, zone) - used for zone in zones}
        if self.style.last_written is not None:  # the date was assumed, and may be a day too early
            lags = {zone: min(lag, lag - _DAY_SECONDS, key=abs) for zone, lag in lags.items()}
        return next((zone for zone, lag in lags.items() if _agrees(lag)), None)

    def _shift(self, fitting: tzinfo | None) -> Gap | None:
        """Return the gap for a newest line that does not match the modification time, unless that is to be expected."""
        if not self._is_suspicious(fits_a_zone=fitting is not None):
            return None
        rounded = format_duration(round(abs(self._lag) / MAX_WRITE_DELAY_SECONDS) * MAX_WRITE_DELAY_SECONDS)
        direction = "before" if self._lag > 0 else "after"
        reason = (
            f"the times in {self.path} may be wrong: its newest line is {rounded} {direction} its last modification"
        )
        if fitting is not None and not self._newest.zone:
            return _gap(reason, f"if the log is written in {fitting}, {SET_ZONE} to that zone")
        return _gap(
            reason, "check the clock of the program, and the log's time_zone and time_format in the topology file"
        )

    def _is_suspicious(self, *, fits_a_zone: bool) -> bool:
        if self._lag < MIN_SHIFT_SECONDS:
            return self._lag < -MAX_WRITE_DELAY_SECONDS
        if self.is_rotated:
            return fits_a_zone and self._is_zone_assumed
        changed_without_new_lines = self._newest.at < self.start <= self.modified
        may_be_another_zone = self._is_zone_assumed and self._lag <= MAX_ZONE_DIFFERENCE_SECONDS
        return changed_without_new_lines or may_be_another_zone or fits_a_zone


def find_repeated_hour_gap(path: str, zone: tzinfo | None, start: float, end: float) -> Gap | None:
    """Return a gap if the window touches the local hour that occurs twice when daylight saving time ends."""
    if compute_utc_offset(start - _HOUR_SECONDS, zone) <= compute_utc_offset(end + _HOUR_SECONDS, zone):
        return None
    reason = f"the times in {path} may be wrong by an hour, because daylight saving time ended and they have no offset"
    return _gap(reason, "make the program log in UTC, or with an offset")


def _agrees(lag: float) -> bool:
    return -MAX_CLOCK_SKEW_SECONDS <= lag <= MAX_WRITE_DELAY_SECONDS


def _gap(reason: str, remedy: str) -> Gap:
    return Gap(signal="logs", reason=reason, remedy=remedy)
