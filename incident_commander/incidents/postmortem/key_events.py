"""Selects the key events of an incident for its postmortem, and merges repeated events into one."""

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import NamedTuple

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.event import PAGER, Event, EventKind
from incident_commander.core.fixes.ballot import Tally
from incident_commander.core.fixes.manual import ORDER_RUNNER
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import IncidentRecord, reopens_incident
from incident_commander.core.story import Story, select_cause_events
from incident_commander.core.story.fix_purpose import is_guess
from incident_commander.core.story.team import LEAD
from incident_commander.core.story.updates import list_update_versions
from incident_commander.core.telemetry import Change
from incident_commander.core.texts import wording as text
from incident_commander.core.times import IncidentTimes, NamedTime, find_first_failing_measurement, is_response
from incident_commander.core.utilities.grouping import deduplicate_by_key

from ..event_text import describe_ledger_event, is_closure, parse_closing_event
from ..event_text.words import describe_label_action
from .alert_history import FiringPeriod, format_name_counts, split_firings_at_start
from .changes import list_causing_changes
from .markdown import format_postmortem_time

MAX_KEY_EVENTS = 12
"""The maximum number of key events, chosen so that the longest postmortem fits on two pages."""
_RANKS: dict[EventKind, int] = {
    "action.received": 2,
    "action.refused": 2,
    "action.unknown": 2,
    "rollback.received": 2,
    "rollback.refused": 2,
    "rollback.unknown": 2,
    "approval.answered": 2,
    "incident.edited": 2,
    "incident.handed_over": 2,
    "incident.merged": 2,
    "merge.undone": 2,
    "label.withdrawn": 2,
    "role.set": 2,
    "incident.status_changed": 3,
    "order.given": 3,
    "incident.taken": 3,
    "check.judged": 4,
    "plan.edited": 4,
    "quorum.reached": 4,
    "quorum.failed": 4,
    "round.opened": 5,
    "hint.given": 6,
}
"""The kinds of event that can be key events, each with a rank.

If there are too many key events, the events with the highest rank number are dropped first.
"""
_TURNING_POINT_RANK = 2
_UPDATE_RANK = 3


class KeyEvent(NamedTuple):
    """A row in the table of key events. `label` is set only for milestones such as `Detected`."""

    at: datetime
    words: str
    label: str = ""
    rank: int = 0
    times: int = 1


def select_key_events(
    record: IncidentRecord,
    story: Story,
    times: IncidentTimes,
    alerts: Sequence[FiringPeriod],
    changes: Sequence[Change],
) -> list[KeyEvent]:
    """Return up to `MAX_KEY_EVENTS` key events, oldest first.

    Their text includes external input and must be escaped.
    """
    response = next((each for each in record.events if is_response(each.kind, each.payload)), None)
    end = record.latest("incident.status_changed") if record.incident.ended_at else None
    rows = [KeyEvent(each.at, _moment(each, response, end, record), each.label) for each in times.moments()]
    if end and is_closure(end):
        rows = [row._replace(label="Closed") if row.label == "Resolved" else row for row in rows]
    if measured := find_first_failing_measurement(record, times):
        words = f"Requests began to fail between this measurement and that at {format_postmortem_time(measured, times)}"
        rows = [row._replace(words=words) if row.label == "Started" else row for row in rows]
    _, alerts_since_start = split_firings_at_start(record, alerts)
    rows += _later_alerts(alerts_since_start)
    rows += (KeyEvent(at, words, "Change") for at, words in list_causing_changes(record, story, changes))
    rows += _list_findings(record, story)
    other_events = [event for event in record.of_kind(*_RANKS) if event is not response and event is not end]
    other_events += list_update_versions(record.events)
    candidates = _merge_repeats(other_events, record)
    room = max(0, MAX_KEY_EVENTS - len(rows))
    most_important = sorted(candidates, key=lambda row: (row.rank, -row.at.timestamp()))[:room]
    rows += [row for row in candidates if row in most_important]
    return sorted(rows, key=lambda row: (row.at, row.label in ("Recovered", "Resolved", "Closed", "Handed over")))


def _merge_repeats(events: Sequence[Event], record: IncidentRecord) -> list[KeyEvent]:
    """Return one row for each distinct description, with its first time and the number of repeats."""
    rows: dict[str, KeyEvent] = {}
    first_updates = deduplicate_by_key(
        (event for event in events if event.kind == "incident.noted"), lambda update: bool(update.payload["public"])
    )
    for event in events:
        words = _words(event, record)
        if not words:
            continue
        if words not in rows:
            rows[words] = KeyEvent(event.occurred_at, words, rank=_rank(event, first_updates))
        else:
            rows[words] = rows[words]._replace(times=rows[words].times + 1)
    return list(rows.values())


def _rank(event: Event, first_updates: Sequence[Event]) -> int:
    if event in first_updates or reopens_incident(event) or event.payload.get("kind") == "rule_out":
        return _TURNING_POINT_RANK
    return _RANKS.get(event.kind, _UPDATE_RANK)


def _moment(moment: NamedTime, response: Event | None, end: Event | None, record: IncidentRecord) -> str:
    if moment.label == "Acknowledged" and response is not None:
        return describe_ledger_event(response, record.all_plans).title
    if moment.label == "Resolved" and end is not None:
        description = describe_ledger_event(end)
        if parse_closing_event(end):
            return description.title
        return description.detail.removesuffix(".") or description.title
    return moment.meaning.capitalize()


def _later_alerts(alerts: Sequence[FiringPeriod]) -> Iterator[KeyEvent]:
    first = deduplicate_by_key(alerts, lambda alert: alert.fingerprint)
    if later := [alert for alert in first[1:] if not alert.is_declaration]:
        span = (later[-1].since - later[0].since).total_seconds()
        within = f" within {text.format_duration(round(span))}" if span >= 1 else ""
        names = format_name_counts((each.name for each in later), 2)
        yield KeyEvent(later[0].since, f"{text.format_count(len(later), 'more alert')} fired{within}: {names}", rank=1)


def _words(event: Event, record: IncidentRecord) -> str:
    """Return the description of a key event, or an empty string if the event is not a key event."""
    payload = event.payload
    match event.kind:
        case "round.opened" if event.actor == ORDER_RUNNER:
            return ""
        case "approval.answered" if payload["answer"] == "approved" and "proposal" in payload:
            return ""  # The order that is stored with it says the same, and names the fix.
        case "round.opened":
            is_again = payload["why"] == "renewed" and read_coded_reason(event.kind, payload).code != "after_closing"
            return "The incident was investigated again" if is_again else ""
        case "role.set" if payload["role"] != LEAD:
            return ""
        case "incident.noted":
            versions = (note for note in record.of_kind(event.kind) if note.payload.get("update") == payload["update"])
            remark = ", corrected later" if any(note.sequence > event.sequence for note in versions) else ""
            return f"{describe_ledger_event(event).title}{remark}: {payload['text']}"
        case "incident.merged" | "merge.undone":
            words = text.add_reason(describe_ledger_event(event).title, str(payload["reason"]))
            return "" if event.actor == "response" else words  # Automatic merges could displace the fixes.
        case "quorum.reached":
            return _agreement_words(event, record)
        case "check.judged" if payload["met"]:
            return ""
        case "incident.edited" if event.actor == PAGER or payload["field"] != "severity":
            return ""
        case "incident.edited":
            return f"{event.actor} changed the severity from {payload['from']} to {payload['to']}"
        case "incident.taken" if payload.get("before") not in (None, "", payload["by"]):
            return f"{payload['by']} took the incident over from {payload['before']}"
        case "incident.status_changed" if payload["to"] == "escalated":
            return "The agents handed the incident to a person"
        case "incident.status_changed" if not {payload.get("from"), payload["to"]} & {"resolved", "closed"}:
            return ""
        case _:
            return describe_ledger_event(event, record.all_plans).title


def _list_findings(whole: IncidentRecord, story: Story) -> Iterator[KeyEvent]:
    """Yield when the story's cause was first found and when it was stated. The summary says what the cause is."""
    record, cause = select_cause_events(whole), story.cause
    found_what = "the cause" if cause.is_known else "a possible cause"
    if cause.found_by in ("checks", "both"):
        made = record.of_kind("diagnosis.made")
        newest = _identify_finding(made[-1])
        first = next(event for event in made if _identify_finding(event) == newest)
        yield KeyEvent(first.occurred_at, f"The built-in checks found {found_what}")
    if cause.found_by in ("model", "both") and (investigation := record.standing_investigation):
        ends = (event for event in record.of_kind("model.finished") if event.payload["number"] == investigation.number)
        yield KeyEvent(next(ends).occurred_at, f"The model found {found_what}")
    if record.label and (event := record.latest("cause.labelled")) and event.clock == record.incident.clock:
        yield KeyEvent(event.occurred_at, f"{record.label.by} {describe_label_action(record.label)}")


def _identify_finding(event: Event) -> tuple[object, ...]:
    """Return what a diagnosis concludes, whatever its wording and its score."""
    diagnosis = Diagnosis.model_validate(event.payload)
    return diagnosis.cause is None, *((suspect.service, suspect.fault) for suspect in diagnosis.hypotheses[:1])


def _agreement_words(event: Event, record: IncidentRecord) -> str:
    description = describe_ledger_event(event, record.all_plans)
    tally = Tally.model_validate(event.payload)
    if tally.certificate is None:
        return description.title
    votes = tally.votes[tally.certificate.plan_digest]
    verdict = "guessed a fix, which was not acted on" if is_guess(record, event) else "agree"
    return f"{len(votes)} of {tally.certificate.rule.n} agents {verdict}: {description.detail}"
