"""Evaluates one check against the samples of its metric."""

from collections.abc import Callable, Sequence
from datetime import datetime, timedelta

from incident_commander.core.fixes.plan import Check, CheckOutcome, Registered
from incident_commander.core.telemetry import MetricSeries, convert_epoch_to_utc
from incident_commander.core.texts.wording import check_subject, describe_check_direction, format_duration
from incident_commander.diagnosis.words import format_rounded_amount

from .samples import (
    MIN_SAMPLES,
    compute_current_value,
    extend_period_for_samples,
    is_down_signal,
    select_samples_between,
)

_MAX_GAP_SECONDS = 120.0
"""After a longer gap between samples, it is unknown whether a condition held. A few missed scrapes are tolerated."""


class MetricWatch:
    """One registered check and its metric's samples since the action completed.

    Args:
        read_error: The reason why metrics cannot be read, or an empty string if they can.
        others: All the series that were read, which show whether a service without data has vanished.
    """

    def __init__(
        self,
        registered: Registered,
        series: MetricSeries | None,
        *,
        completed_at: datetime,
        now: datetime,
        read_error: str,
        others: Sequence[MetricSeries] = (),
    ) -> None:
        self.check = check = registered.check
        self._before = registered.before
        self._series = series
        self._unit = series.unit if series is not None else ""
        self._completed_at = completed_at
        self._deadline = completed_at + timedelta(seconds=check.deadline_seconds)
        self._now = now
        self._read_error = read_error
        self._others = others
        self._max_gap_seconds = extend_period_for_samples(series, _MAX_GAP_SECONDS)
        self._samples = select_samples_between(series, *self._watched_period())
        self._metric = check_subject(check)
        self._limit = f"{describe_check_direction(check)} {format_rounded_amount(check.threshold, self._unit)}"

    def judge_recovery(self) -> CheckOutcome | None:
        """Evaluate a check of a metric that must improve."""
        state_on_host = "true" if self.check.goal else "running"
        state = state_on_host if self.check.units else self._limit
        goal = f"{state} for {format_duration(self.check.hold_seconds)}"
        if self._holds(lambda value: satisfies_check(self.check, value)):
            return self._outcome(True, f"{self._metric} stayed {goal}.")
        if self._now < self._deadline:
            return None
        if reason := self._missing_data():
            return self._judge_missing_data(reason)
        if self._is_recovering():
            return None
        last = (
            ""
            if self.check.units
            else f" Its last value was {format_rounded_amount(self._samples[-1].value, self._unit)}."
        )
        return self._outcome(False, f"{self._metric} did not stay {goal} by {self._deadline:%H:%M:%S} UTC.{last}")

    def judge_after_other_recovery(self) -> CheckOutcome | None:
        """Pass the check of an alert whose signal has disappeared, once another measurement shows the recovery.

        The series of errors, or of a replaced pod, often ends with the problem. That alone proves nothing.
        """
        silent_since = self._samples[-1].at if self._samples else self._completed_at.timestamp()
        is_silent = self._series is not None and self._now.timestamp() - silent_since > self._max_gap_seconds
        if not self.check.alert or self._read_error or not is_silent:
            return None
        return self._outcome(True, f"{self._metric} has disappeared, and another check has measured the recovery.")

    def judge_guard(self, *, is_recovery_pending: bool) -> CheckOutcome | None:
        """Evaluate a metric that must not get worse. Keep watching it while a recovery check is undecided."""
        if self._holds(lambda value: not satisfies_check(self.check, value)):
            before = (
                ""
                if self._before is None
                else f" Before the action it was {format_rounded_amount(self._before, self._unit)}."
            )
            return self._outcome(False, f"{self._metric} got worse and did not stay {self._limit}.{before}")
        if is_recovery_pending or self._now < self._deadline:
            return None
        if reason := self._missing_data():
            return self._outcome(False, reason, has_data=False)
        is_watched_long_enough = self._has_held(lambda _: True)
        if not is_watched_long_enough or not satisfies_check(self.check, self._samples[-1].value):
            return None  # The next samples show whether the metric has got worse.
        if not all(satisfies_check(self.check, sample.value) for sample in self._samples):
            return self._outcome(True, f"{self._metric} was worse for a while, but is {self._limit} again.")
        return self._outcome(True, f"{self._metric} stayed {self._limit} in every measurement.")

    def _watched_period(self) -> tuple[float, float]:
        """Return the start and end of the period whose samples count, in seconds since the epoch."""
        # A rate covers the time before the action for as long as it looks back, and the action did not cause that.
        lookback = self._series.reach if self._series is not None and self.check.guard else 0.0
        return self._completed_at.timestamp() + lookback, self._now.timestamp()

    def _holds(self, condition: Callable[[float], bool]) -> bool:
        """Return whether a condition has held, and is true of the present too."""
        is_current = compute_current_value(self._series, self._now) is not None
        return is_current and self._has_held(condition) and condition(self._samples[-1].value)

    def _is_recovering(self) -> bool:
        """Return whether the metric is healthy at its deadline, and needs a little more time to show that it stays so.

        That happens after a gap in the data. A metric that keeps flapping gets this time only once.
        """
        period = self.check.hold_seconds + self._max_gap_seconds
        is_first_chance = (self._now - self._deadline).total_seconds() < period
        recent = [sample for sample in self._samples if self._now.timestamp() - sample.at <= period]
        return all(satisfies_check(self.check, sample.value) for sample in (recent[-1:] if is_first_chance else recent))

    def _has_held(self, condition: Callable[[float], bool]) -> bool:
        """Return whether the samples met a condition for `hold_seconds` without an interruption or a long gap."""
        since: float | None = None
        previous = 0.0
        for at, value in self._samples:
            if not condition(value):
                since = None
                continue
            if since is None or at - previous > self._max_gap_seconds:
                since = at
            if at - since >= self.check.hold_seconds:
                return True
            previous = at
        return False

    def _judge_missing_data(self, reason: str) -> CheckOutcome:
        if self._read_error or self._before is None or not self._has_service_vanished():
            return self._outcome(False, reason, has_data=False)
        vanished = f"The metrics of {self.check.service} stopped after the fix, although the monitoring still works."
        return self._outcome(False, vanished).updated({"observed": None})

    def _has_service_vanished(self) -> bool:
        """Return whether the source has current data, in which the service has no sign of life."""
        metrics = [series for series in self._others if not (self.check.alert and series is self._series)]
        own = [series for series in metrics if series.service == self.check.service]
        if self.check.alert and not own:
            return False  # Only the alert's signal is known, and it may come from an exporter that has stopped.
        recently = self._now.timestamp() - self._max_gap_seconds, self._now.timestamp()
        if reporting := [series for series in own if select_samples_between(series, *recently)]:
            return all(is_down_signal(series) for series in reporting)
        if self._samples and satisfies_check(self.check, self._samples[-1].value):
            return False  # A function that has worked off its queue has no data either.
        sources = {series.source for series in own or metrics}
        peers = (series for series in metrics if series.source in sources)
        return any(len(select_samples_between(series, *recently)) >= MIN_SAMPLES for series in peers)

    def _missing_data(self) -> str:
        """Explain why the metric has no current data, or return an empty string if it has."""
        because = f": {self._read_error}" if self._read_error else ""
        if self._series is None and self._read_error:
            return f"{self._metric} could not be read{because}."
        if not self._samples:
            return f"{self._metric} has no data since the action{because}."
        last = self._samples[-1].at
        if self._now.timestamp() - last <= self._max_gap_seconds:
            return ""
        return f"{self._metric} has no data since {convert_epoch_to_utc(last):%H:%M:%S} UTC{because}."

    def _outcome(self, met: bool, reason: str, *, has_data: bool = True) -> CheckOutcome:
        return CheckOutcome(
            check=self.check,
            met=met,
            observed=self._samples[-1].value if self._samples else None,
            judged_at=self._now,
            reason=reason,
            before=self._before,
            seen=has_data,
        )


def satisfies_check(check: Check, value: float) -> bool:
    """Return whether a value is on the healthy side of a check's threshold.

    The threshold itself is healthy. Otherwise, errors that were already at 100% would violate their safety check.
    """
    return value <= check.threshold if check.direction == "below" else value >= check.threshold
