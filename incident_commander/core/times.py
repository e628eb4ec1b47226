"""Computes an incident's start, detection, recovery and resolution times, and the durations between them.

All pages and reports get their times from this module. For the definitions, see "Times and durations" in
docs/reference/figures.md.
"""

from datetime import datetime, timedelta
from typing import Literal, NamedTuple

from pydantic import Field

from .base import JsonObject, UtcDatetime, Value
from .event import EventKind
from .impact import Assessment
from .incident import Incident
from .record import Comparison, IncidentRecord
from .texts import wording as text

StartBasis = Literal["fault", "metrics", "alert", "declaration"]
TimeLabel = Literal["First sign", "Started", "Detected", "Acknowledged", "Recovered", "Resolved", "Handed over"]

START_KINDS: tuple[EventKind, ...] = ("impact.assessed", "impact.compared")
"""The kinds of event that determine an incident's start. These events are enough to compute its start and duration."""
TO_DETECT, TO_ACKNOWLEDGE = "Time to detect", "Time to acknowledge"
TO_RECOVER, TO_RESOLVE, TO_HAND_OVER = "Time to recover", "Time to resolve", "Time to hand over"
MEANINGS = {
    TO_DETECT: "from the start until the incident was opened",
    TO_ACKNOWLEDGE: "from detection until a person responded",
    TO_RECOVER: "from the start until the symptoms ended",
    TO_RESOLVE: "from the start until the incident was resolved or closed",
    TO_HAND_OVER: "from the start until the agents handed the incident to a person",
}
_MIN_FIRST_SIGN_LEAD = timedelta(minutes=1)
"""Pages show times to the minute, so a first sign that is closer to the start adds nothing."""
_MAX_SAMPLE_SPACING = timedelta(minutes=1)
"""The longest usual time between two measurements. A later onset is not that of the next measurement."""
_MAX_REPORT_DELAY = timedelta(minutes=10)
"""The longest usual time until a sender reports that an alert has cleared. It is twice Alertmanager's interval."""
_STARTS: dict[StartBasis, str] = {
    "fault": "the simulated fault began",
    "metrics": "requests began to fail",
    "alert": "the first alert began to fire",
    "declaration": "a person declared the incident",
}


class NamedTime(NamedTuple):
    """A time with a label, such as `Detected`, and a description, such as `the incident was opened`."""

    label: TimeLabel
    at: datetime
    meaning: str


class NamedDuration(NamedTuple):
    """A duration with a label, such as `Time to detect`, and a description of what it measures."""

    label: str
    seconds: float
    meaning: str

    @property
    def text(self) -> str:
        """The formatted duration, such as `3 min 20 s`."""
        return text.format_response_time(self.seconds)


class IncidentTimes(Value):
    """The key times of one incident, on the incident's clock.

    A time is None if it is unknown or has not been reached yet.

    Attributes:
        start_basis: The kind of data that the start time was taken from. The value is `alert` unless an earlier start
            is found after the incident has ended. With `declaration`, the time to detect is unknown.
        was_already_firing: Whether the first alarm was firing before its queue was connected. There is then no time to
            detect.
        first_sign_at: When the problem first showed in the telemetry of the faulty service, if that was clearly before
            the start. Customers may not have been affected yet, so no duration is measured from it.
        recovered_at: When the symptoms ended. Also None if the incident was closed while alerts were firing.
        resolved_at: When the incident was resolved or closed, as `read_end_time` defines it.
        handed_over_at: When a demo incident was handed over to a person, which ends the incident. Such an incident
            has no resolution time.
    """

    started_at: UtcDatetime
    start_basis: StartBasis
    detected_at: UtcDatetime
    was_already_firing: bool = Field(default=False, exclude_if=lambda is_set: not is_set)
    first_sign_at: UtcDatetime | None = Field(default=None, exclude_if=lambda at: at is None)
    acknowledged_at: UtcDatetime | None = None
    recovered_at: UtcDatetime | None = None
    resolved_at: UtcDatetime | None = None
    handed_over_at: UtcDatetime | None = None
    practice: bool = False

    @property
    def duration(self) -> NamedDuration | None:
        """The time until the incident was resolved or handed over, or None while it is open."""
        return next((each for each in self.durations() if each.label in (TO_RESOLVE, TO_HAND_OVER)), None)

    def seconds(self, label: str) -> float | None:
        """Return the duration with the given label, such as TO_DETECT, in seconds. Return None if it is unknown."""
        return next((each.seconds for each in self.durations() if each.label == label), None)

    def durations(self) -> tuple[NamedDuration, ...]:
        """Return the incident's known durations."""
        is_undetected = self.start_basis == "declaration" or was_over_when_detected(self.recovered_at, self.detected_at)
        spans = {
            TO_DETECT: (self.started_at, None if is_undetected or self.was_already_firing else self.detected_at),
            TO_ACKNOWLEDGE: (self.detected_at, self.acknowledged_at),
            TO_RECOVER: (self.started_at, self.recovered_at),
            TO_RESOLVE: (self.started_at, self.resolved_at),
            TO_HAND_OVER: (self.started_at, self.handed_over_at),
        }
        return tuple(
            NamedDuration(label, measure_seconds_between(since, until), MEANINGS[label])
            for label, (since, until) in spans.items()
            if until is not None
        )

    def moments(self) -> tuple[NamedTime, ...]:
        """Return the incident's known times, oldest first."""
        recovery = "customers were no longer affected" if self.practice else "the last alert stopped firing"
        named: tuple[tuple[TimeLabel, datetime | None, str], ...] = (
            ("First sign", self.first_sign_at, "the problem first showed in the telemetry"),
            ("Started", self.started_at, _STARTS[self.start_basis]),
            ("Detected", self.detected_at, "the incident was opened"),
            ("Acknowledged", self.acknowledged_at, "a person responded"),
            ("Recovered", self.recovered_at, recovery),
            ("Resolved", self.resolved_at, "the incident was resolved or closed"),
            ("Handed over", self.handed_over_at, "the agents handed the incident to a person"),
        )
        known = (NamedTime(label, at, meaning) for label, at, meaning in named if at is not None)
        return tuple(sorted(known, key=lambda each: each.at))


def compute_incident_times(record: IncidentRecord) -> IncidentTimes:
    """Return the key times of an incident. A reopened incident lasts from its first start to its last resolution."""
    incident, comparison = record.incident, record.comparison
    started_at, basis = find_incident_start(incident.began_at, incident.opened_at, comparison or record.assessment)
    responses = (each.occurred_at for each in record.events if is_response(each.kind, each.payload))
    handed_over, end = incident.status == "escalated", record.latest("incident.status_changed")
    ended_at = read_end_time(end.payload, incident.ended_at) if end and incident.ended_at else incident.ended_at
    return IncidentTimes(
        started_at=started_at,
        start_basis="declaration" if _declared_at(record) == started_at else basis,
        detected_at=incident.opened_at,
        was_already_firing=any("was_already_firing" in event.payload for event in record.of_kind("incident.opened")),
        first_sign_at=_first_sign(record, started_at),
        acknowledged_at=next(responses, None),
        recovered_at=comparison.recovered_at if comparison else _last_alert_stopped(incident, record),
        resolved_at=None if handed_over or record.coded_status_reason.successor else ended_at,
        handed_over_at=incident.ended_at if handed_over else None,
        practice=incident.traits.simulated,
    )


def is_being_measured(record: IncidentRecord) -> bool:
    """Return whether an incident has just ended, so that the measurement of its impact may still move its start."""
    incident, end = record.incident, record.latest("incident.status_changed")
    if end is None or incident.ended_at is None or end.payload["to"] != incident.status:
        return False
    if not (incident.traits.priced or incident.traits.simulated) or record.coded_status_reason.code == "practice_reset":
        return False
    results = record.latest(*START_KINDS), record.stage_event("stage.finished", "learn")
    return not any(result and result.sequence > end.sequence for result in results)


def find_late_recovery(record: IncidentRecord) -> datetime | None:
    """Return when the last alert cleared, if that was reported late, as it is after waiting in a queue."""
    incident, report = record.incident, record.latest("alert.resolved", "alert.expired", "action.requested")
    cleared_at = _last_alert_stopped(incident, record)
    if report is None or report.kind != "alert.resolved" or cleared_at is None or cleared_at < record.began_at:
        return None
    is_late = cleared_at < max(incident.opened_at, report.occurred_at - _MAX_REPORT_DELAY)
    return cleared_at if is_late else None


def was_over_when_detected(recovered_at: datetime | None, detected_at: datetime) -> bool:
    """Return whether an incident had ended before it was opened, as after waiting in a queue. It has no MTTD."""
    return recovered_at is not None and recovered_at < detected_at


def read_end_time(change: JsonObject, changed_at: datetime) -> datetime:
    """Return when an incident ended. That is before its change of status only if its recovery was reported late."""
    return datetime.fromisoformat(str(change["cleared_at"])) if "cleared_at" in change else changed_at


def find_incident_start(
    alerted_at: datetime, opened_at: datetime, impact: Comparison | Assessment | None = None
) -> tuple[datetime, StartBasis]:
    """Return an incident's start time and what determined it.

    The start time is never later than the detection time, even if a sender's clock is wrong.
    """
    alerted_at = min(alerted_at, opened_at)
    if isinstance(impact, Comparison) and impact.mttd_seconds is not None:
        return opened_at - timedelta(seconds=max(0.0, impact.mttd_seconds)), "fault"
    if isinstance(impact, Assessment) and impact.began_at < alerted_at:
        return impact.began_at, "metrics"
    return alerted_at, "alert"


def find_first_failing_measurement(record: IncidentRecord, times: IncidentTimes) -> datetime | None:
    """Return the onset that the evidence states, if it is the first measurement after a start taken from metrics.

    A measurement covers the interval before it. The start is the beginning of that interval, and the onset is its end.
    """
    first = IncidentRecord(record.incident, record.of_kind("diagnosis.made")[:1]).diagnosis
    onset = first.hypotheses[0].onset if first and first.hypotheses else None
    if onset is None or times.start_basis != "metrics" or record.rejects(first):
        return None
    return onset if timedelta(seconds=1) <= onset - times.started_at <= _MAX_SAMPLE_SPACING else None


def is_response(kind: EventKind, payload: JsonObject) -> bool:
    """Return whether an event shows that a person responded by acknowledging, answering an approval request, or
    ordering an action.
    """
    if kind == "approval.answered":
        return payload.get("answer") != "expired"
    return kind in ("incident.taken", "alert.acknowledged", "order.accepted")


def measure_seconds_between(since: datetime, until: datetime) -> float:
    """Return the number of seconds from `since` to `until`, or 0 if `until` is earlier."""
    return max(0.0, (until - since).total_seconds())


def _declared_at(record: IncidentRecord) -> datetime | None:
    """Return the time of the declaration that opened an incident, or None if a monitoring tool's alert opened it."""
    opened = record.latest("incident.opened")
    if opened is None or not opened.payload.get("declared"):
        return None
    return min(datetime.fromisoformat(str(opened.payload["began_at"])), opened.occurred_at)


def _first_sign(record: IncidentRecord, started_at: datetime) -> datetime | None:
    """Return when the problems of the faulty service began, if the service is known and that was before the start."""
    found = record.accepted_diagnosis
    if found is None or found.location is None or record.incident.traits.simulated or not (found.cause or found.place):
        return None
    since = found.location.since
    return since if since is not None and since <= started_at - _MIN_FIRST_SIGN_LEAD else None


def _last_alert_stopped(incident: Incident, record: IncidentRecord) -> datetime | None:
    """Return when the last alert of a real incident stopped firing.

    Return None if an alert is still firing, or if a person marked an alert as ended.
    """
    if not incident.traits.followed_up:
        return None
    stopped: dict[str, datetime | None] = {}
    for event in record.of_kind("alert.grouped", "alert.resent", "alert.resolved", "alert.expired", "alert.moved"):
        alert, ends_at = str(event.payload.get("fingerprint")), event.payload.get("ends_at")
        if event.kind == "alert.moved":
            stopped.pop(alert, None)
        elif event.kind in ("alert.resolved", "alert.expired") and event.actor == "ingest":
            stated = datetime.fromisoformat(str(ends_at)) if ends_at else event.occurred_at
            stopped[alert] = min(stated, event.occurred_at)
        else:
            stopped[alert] = None
    times = [each for each in stopped.values() if each is not None]
    return max(times) if times and len(times) == len(stopped) else None
