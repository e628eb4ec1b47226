"""Describes a run in plain sentences, each with its time.

Times are simulated seconds since the start of the incident. Names of services and alerts are untrusted text: the page
shows them as text, never as markup.
"""

from datetime import datetime, timedelta
from typing import Literal

from incident_commander.core.alert import Alert
from incident_commander.core.base import Value
from incident_commander.core.demo import Courses
from incident_commander.core.diagnosis.scores import Scores
from incident_commander.core.event import Event, EventKind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.texts import wording as text
from incident_commander.core.times import measure_seconds_between
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.event_text import EventText, Tone, describe_ledger_event
from incident_commander.incidents.event_text.words import describe_prediction

_FINDINGS: tuple[EventKind, ...] = ("anomalies.detected", "round.opened", "quorum.reached")
"""The kinds of event up to the vote that the timeline lists."""
_DECISIONS: tuple[EventKind, ...] = (
    "approval.requested", "approval.answered",
    "action.received", "action.refused", "action.unknown", "rollback.received", "rollback.refused", "rollback.unknown",
    "incident.status_changed",
)  # fmt: skip
"""The kinds of event after the vote that the timeline lists."""
_NOT_SHOWN = ("open", "awaiting_approval")
"""The status changes that are hidden because an approval or a new voting round already explains them."""
_BEGINS = EventText("The problem starts. No alert has fired yet.")
_WELL = EventText("Customers are no longer affected", tone="good")

Told = tuple[datetime, EventText]


class NarratedSentence(Value):
    """A sentence about an event that happened `at` seconds after the start.

    `time` is the same time, formatted as text.
    """

    at: float
    time: str
    text: str
    detail: str = ""
    tone: Tone = "plain"


class PredictionLine(Value):
    """A prediction of what happens if nobody acts, and whether it came true. `by` is its deadline after the start."""

    text: str
    by: str
    state: Literal["hit", "miss"]
    outcome: str


def find_run_start(recording: Recording) -> datetime:
    """Return the time at which the fault began. For a run without a fault, return the start of the comparison."""
    return recording.answer.onset or recording.courses.start


def format_elapsed_time(seconds: float) -> str:
    """Format the time since the start as a duration, such as `0 s`, `16 min 45 s` or `1 h 47 min`."""
    return text.format_duration(round(max(0.0, seconds)))


def measure_comparison_length(courses: Courses) -> float:
    """Return the length of the comparison, in simulated seconds."""
    return len(courses.ours.requests_per_second) * courses.interval_seconds


def measure_handover_mttr(recording: Recording) -> float | None:
    """Return the simulated seconds from the start of the fault until the paged engineer fixed it.

    Return None if no engineer fixed it.
    """
    ours = recording.courses.ours
    if ours.handover is None or ours.handover.acted_at is None or ours.well_at is None:
        return None
    return measure_seconds_between(find_run_start(recording), ours.well_at)


def narrate_agent_response(recording: Recording) -> tuple[NarratedSentence, ...]:
    """Describe what Incident Commander detected, decided and did."""
    courses, record = recording.courses, recording.shown_record
    start = find_run_start(recording)
    told = [(start, _BEGINS)]
    if record is None:
        told.append((_end(courses), EventText("No alert fired, so nothing was investigated")))
    else:
        told += [
            *narrate_first_alert(record),
            *narrate_checks(record),
            *_events(record),
            *narrate_after_handover(courses),
            *narrate_recovery(courses),
        ]
    return _sentences(start, courses, told)


def narrate_engineer_response(recording: Recording) -> tuple[NarratedSentence, ...]:
    """Describe what the simulated engineer did."""
    courses, start = recording.courses, find_run_start(recording)
    human = courses.human
    told = [(start, _BEGINS)]
    if courses.alerted_at is not None:
        told.append((courses.alerted_at, EventText("The first alert fires")))
    if human.acknowledged_at is not None:
        words = "The engineer on call acknowledges the page and starts to investigate"
        told.append((human.acknowledged_at, EventText(words)))
    if human.acted_at is not None:
        words = "The engineer finds the root cause and applies the right fix"
        told.append((human.acted_at, EventText(words, tone="mark")))
    if human.well_at is not None and not _after_alarm(courses, human.well_at):
        told.append((_end(courses), EventText("There was nothing for the engineer to fix")))
    elif human.well_at is not None:
        told.append((human.well_at, _WELL))
    elif human.acted_at is None and human.acknowledged_at is not None:
        told.append((_end(courses), EventText("None of the available actions would have fixed the problem")))
    else:
        words = "Customers are still affected at the end of the comparison"
        told.append((_end(courses), EventText(words, tone="warn")))
    return _sentences(start, courses, told)


def list_checked_predictions(recording: Recording) -> tuple[PredictionLine, ...]:
    """Return the predictions that were checked against the run in which nobody acts, earliest deadline first.

    A prediction of something that had already happened cannot be wrong, so it does not count as checked.
    """
    record, start = recording.shown_record, find_run_start(recording)
    scored = record.latest("predictions.scored") if record else None
    if record is None or scored is None:
        return ()
    scores = Scores.model_validate(scored.payload)
    outcomes = {outcome.prediction: outcome.outcome for outcome in scores.outcomes}
    lines = []
    for prediction in sorted(record.predictions, key=lambda each: each.by):
        outcome = outcomes.get(prediction.reference(), "unscored")
        if outcome == "unscored" or prediction.was_already_true:
            continue
        lines.append(
            PredictionLine(
                text=describe_prediction(prediction),
                by=format_elapsed_time(measure_seconds_between(start, prediction.by)),
                state=outcome,
                outcome=_came_out(outcome, prediction.reference() in scores.happened),
            )
        )
    return tuple(lines)


def narrate_recovery(courses: Courses) -> list[Told]:
    """Describe the end of the customer impact with Incident Commander, if it ended after the first alert."""
    well_at = courses.ours.well_at
    return [(well_at, _WELL)] if well_at is not None and _after_alarm(courses, well_at) else []


def select_decision_events(record: IncidentRecord) -> list[Event]:
    """Return the approvals, the actions and the changes of status that the page shows."""
    return [event for event in record.of_kind(*_DECISIONS) if event.payload.get("to") not in _NOT_SHOWN]


def narrate_after_handover(courses: Courses) -> list[Told]:
    """Describe what the engineer did after Incident Commander paged them."""
    handover = courses.ours.handover
    if handover is None:
        return []
    told = [
        (handover.acknowledged_at, EventText("The engineer on call acknowledges the page and starts to investigate"))
    ]
    if handover.acted_at is not None:
        told.append(
            (handover.acted_at, EventText("The engineer finds the root cause and applies the right fix", tone="mark"))
        )
    return told


def narrate_first_alert(record: IncidentRecord) -> list[Told]:
    """Describe the first alert and the number of alerts that arrived with it."""
    grouped = record.of_kind("alert.grouped")
    if not grouped:
        return []
    at, first = grouped[0].occurred_at, Alert.model_validate(grouped[0].payload["alert"])
    others = sum(event.occurred_at == at for event in grouped) - 1
    words = first.annotations.get("summary") or f"{first.name} on {first.service or 'an unnamed service'}"
    more = f"It arrives together with {text.format_count(others, 'other alert')}"
    return [(at, EventText(f"An alert fires: {words}", more if others else "", "mark"))]


def narrate_cause(record: IncidentRecord) -> list[Told]:
    """Tell the cause as the incident's story had it after each diagnosis, and at the end if that differs."""
    told: list[Told] = []
    for event in (*record.of_kind("diagnosis.made"), *record.of_kind("incident.status_changed")[-1:]):
        is_diagnosis = event.kind == "diagnosis.made"
        so_far = tuple(earlier for earlier in record.events if earlier.sequence <= event.sequence)
        cause = build_story(IncidentRecord(record.incident, so_far) if is_diagnosis else record).cause
        if not told or told[-1][1].title != cause.headline:
            tone: Tone = "mark" if cause.certainty in ("likely", "confirmed") else "warn"
            told.append((event.occurred_at, EventText(cause.headline, cause.basis, tone)))
    return told


def narrate_checks(record: IncidentRecord) -> list[Told]:
    """Describe how many checks passed and which ones failed."""
    outcomes = record.check_outcomes
    if not outcomes:
        return []
    unmet = [text.describe_check_condition(outcome.check) for outcome in outcomes if not outcome.met]
    title = f"{len(outcomes) - len(unmet)} of {text.format_count(len(outcomes), 'check')} passed"
    last = max(outcome.judged_at for outcome in outcomes)
    return [(last, EventText(title, "; ".join(unmet), "warn" if unmet else "good"))]


def _after_alarm(courses: Courses, moment: datetime) -> bool:
    """Return whether a moment is after the first alert. Return True if no alert fired.

    If customers recovered before the alert, no response was needed.
    """
    return courses.alerted_at is None or moment > courses.alerted_at


def _came_out(outcome: Literal["hit", "miss"], happened_here: bool) -> str:
    if outcome == "miss":
        return "This did not happen within the predicted time, even when nobody responded."
    if happened_here:
        return "This happened in both simulations, with and without the agents."
    return "The response prevented this. It happened in the simulation in which nobody responded."


def _events(record: IncidentRecord) -> list[Told]:
    events = sorted((*record.of_kind(*_FINDINGS), *select_decision_events(record)), key=lambda event: event.sequence)
    told = [(event.occurred_at, describe_ledger_event(event, record.all_plans)) for event in events]
    return [*narrate_cause(record), *told]


def _end(courses: Courses) -> datetime:
    return courses.start + timedelta(seconds=measure_comparison_length(courses))


def _sentences(start: datetime, courses: Courses, told: list[Told]) -> tuple[NarratedSentence, ...]:
    """Return the events as sentences in chronological order."""

    def seconds(moment: datetime) -> float:
        return measure_comparison_length(courses) if moment >= _end(courses) else measure_seconds_between(start, moment)

    return tuple(
        NarratedSentence(
            at=seconds(moment),
            time=format_elapsed_time(seconds(moment)),
            text=text.format_clause_as_sentence(words.title),
            detail=text.format_clause_as_sentence(words.detail),
            tone=words.tone,
        )
        for moment, words in sorted(told, key=lambda each: seconds(each[0]))
    )
