"""Formats an incident as a list row or as the header of the incident page."""

import re
from collections.abc import Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId, Value
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.event import Event, EventKind
from incident_commander.core.incident import Incident, Stage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.incident_list import Group
from incident_commander.core.store.repositories.model_opinions import load_readable_opinions
from incident_commander.core.store.search.finding import is_label, parse_search_words
from incident_commander.core.store.search.words import build_index_text, build_search_terms, fold_case_and_accents
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.model_texts import format_answer_line
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.core.texts.titles import format_capitalised_title
from incident_commander.core.times import START_KINDS, compute_incident_times
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.incidents.impact.facts import classify_ending

from ..local_times import Verbatim, localise_text_times

GROUP_NAMES: dict[Group, str] = {
    "needs_you": "Needs you", "taken": "Acknowledged", "working": "Agents at work", "low": "Low severity",
    "quiet": "Silenced", "over": "Resolved",
}  # fmt: skip
ENDINGS = {"resolved": "Resolved", "escalated": "Handed to a person"}
STEPS = ("Detecting", "Diagnosing", "Voting", "Fixing", "Verifying")
_STEP_OF: dict[Stage | None, int] = {
    "detect": 1, "diagnose": 2, "predict": 2, "propose": 3, "deliberate": 3, "authorise": 3, "execute": 4, "verify": 5,
}  # fmt: skip
_READ: tuple[EventKind, ...] = ("incident.status_changed", *START_KINDS)
_MAX_SUMMARY_LENGTH, _BEFORE_MATCH = 120, 3
"""The maximum number of characters in a row's summary, and the number of words shown before a search match."""


class IncidentSummaryRow(Value):
    """A summary of an incident: the problem, its start time, who is affected and who has acknowledged it.

    Attributes:
        other_services: The incident's services that its title does not mention.
        since: The ISO 8601 time from which the browser counts the incident's duration. It is empty if the incident has
            ended or runs on a simulated clock.
        when: The text that is shown instead of the duration if `since` is empty.
        practice: Whether the incident is simulated. On /ops, such an incident is in the group `practice`, so that it is
            never counted as a real incident.
        step: The position of the agents' current step in STEPS, starting at 1. It is 0 if the agents are not at any of
            these steps.
        summary: The incident's answer and the other opinion if a model has concluded, or else the title of the
            incident's cause, or else the text of the main alert. If `found_in` is set, this is the text that matched
            the search instead.
        found_in: The alert or field that matched the search. It is empty if the title or the services matched.
        folded: Whether the dashboard hides the row until the reader asks for the older warnings.
    """

    id: str = ""
    title: Verbatim = ""
    severity: str = ""
    group: str = ""
    state: str = ""
    asks: bool = False
    services: str = ""
    other_services: str = ""
    environment: str = ""
    taken_by: str = ""
    initials: str = ""
    since: str = ""
    when: str = ""
    practice: bool = False
    step: int = 0
    firing: int = 0
    summary: Verbatim = ""
    found_in: Verbatim = ""
    folded: bool = False


async def build_incident_rows(
    unit: Unit, incidents: Sequence[Incident], group: Group, *, may_read_model: bool = False, is_signed_in: bool = False
) -> list[IncidentSummaryRow]:
    """Return the rows for the given incidents, which all belong to one group.

    Args:
        may_read_model: Whether the reader may see a model's own title. Other readers get a fixed sentence.
    """
    ended = [each.id for each in incidents if each.ended_at]
    events = await unit.ledger.of_incidents(ended, _READ) if ended else ()
    rows = [build_incident_row(each, group, [e for e in events if e.incident_id == each.id]) for each in incidents]
    real = (each for each in incidents if each.traits.followed_up and each.ended_at is None)
    diagnosed = [each.id for each in real if each.verdict in ("confirmed", "likely")]
    made = await unit.ledger.newest_of_each(diagnosed, "diagnosis.made") if diagnosed else ()
    diagnoses = {str(each.incident_id): Diagnosis.model_validate(each.payload) for each in made}
    summaries = {key: _line(format_capitalised_title(found)) for key, found in diagnoses.items() if found.cause}
    opinions = await load_readable_opinions(unit, incidents, may_read_model=may_read_model, is_signed_in=is_signed_in)
    summaries |= {key: format_answer_line(each) for key, each in opinions.items() if not each.is_replaced}
    return [
        row.updated({"summary": localise_text_times(summaries.get(row.id, ""), incident.began_at)})
        for row, incident in zip(rows, incidents, strict=True)
    ]


def build_incident_row(incident: Incident, group: Group, events: Sequence[Event] = ()) -> IncidentSummaryRow:
    """Build an incident's row without the details from its alerts.

    For an ended incident, `events` must include the kinds in _READ.
    """
    record = IncidentRecord(incident, tuple(each for each in events if each.kind in _READ))
    times, end = compute_incident_times(record), record.latest("incident.status_changed")
    merged = end is not None and classify_ending(end.key, end.payload) == "merged"
    lasted = f", lasted {times.duration.text}" if times.duration and not merged else ""
    runs = incident.ended_at is None and incident.clock == "wall"
    # The demo company has its own calendar, whose dates would only confuse.
    began = "Simulated" if incident.clock == "simulated" else format_local_time(times.started_at, "%d %b %H:%M")
    return IncidentSummaryRow(
        id=incident.id,
        title=incident.title,
        severity=incident.severity,
        group=group,
        state="Merged" if merged else _state(incident, group),
        asks=incident.status == "awaiting_approval",
        services=format_shortened_list(incident.services, 4),
        other_services=format_shortened_list([each for each in incident.services if each not in incident.title], 2),
        environment=incident.environment or "",
        taken_by=incident.taken_by,
        initials="".join(word[0] for word in re.findall(r"[^\W_]+", incident.taken_by.partition("@")[0])[:2]).upper(),
        since=times.started_at.isoformat(timespec="seconds") if runs else "",
        when="" if runs else f"{began}{lasted}",
        practice=incident.traits.simulated,
        step=_STEP_OF.get(incident.stage, 0) if incident.status == "open" else 0,
    )


async def add_alert_details(
    unit: Unit, rows: Sequence[IncidentSummaryRow], search: str
) -> tuple[IncidentSummaryRow, ...]:
    """Add alert details to the rows, and show where the search matched if that is not already visible."""
    ids = [IncidentId(row.id) for row in rows]
    counts, leading = await unit.alerts.counts(ids), await unit.alerts.leading(ids)
    found = []
    for key, row in zip(ids, rows, strict=True):
        summary = row.summary or (_line(next(iter(_annotations(leading[key])), "")) if key in leading else "")
        said = {"firing": counts[key].firing, "summary": "" if summary.rstrip(".") in row.title else summary}
        found.append(row.model_copy(update=said | await _match(unit, row, search)))
    return tuple(found)


def _state(incident: Incident, group: Group) -> str:
    match group:
        case "over" if incident.risk:
            return "Fixed ahead of time" if incident.status == "resolved" else "Not fixed"
        case "over" if incident.fixed_by_hand:
            return "Resolved"
        case "over":
            return ENDINGS.get(incident.status, "Closed")
        case "taken":
            return f"Acknowledged by {incident.taken_by}"
        case "low":
            return "Open"
        case "working" if incident.stage == "verify":
            return STEPS[-1]
        case _:
            return GROUP_NAMES[group]


async def _match(unit: Unit, row: IncidentSummaryRow, search: str) -> dict[str, str]:
    """Return the row fields that show where the search matched, for words that are not in the title or the services."""
    shown = fold_case_and_accents(f"{row.title} {row.other_services}")
    words = [word for word in parse_search_words(search) if fold_case_and_accents(word) not in shown]
    plain = [word for word in words if not is_label(word)]
    for name, value in (("ID", row.id), ("Acknowledged by", row.taken_by), ("Environment", row.environment)):
        if plain and all(fold_case_and_accents(word) in fold_case_and_accents(value) for word in plain):
            return {"found_in": name, "summary": value}
    # If no single alert or note has all the words, show one that has any.
    for wanted in (plain, *([word] for word in plain if len(plain) > 1)) if plain else ():
        match await unit.matches.first(IncidentId(row.id), wanted):
            case Alert() as alert:
                labels = [f"{name}={value}" for name, value in alert.labels.items() if value != alert.name]
                texts = (*_annotations(alert), *labels)
                best = max(texts, key=lambda each: sum(_has(each, word) for word in wanted), default="")
                return {"found_in": _line(alert.name), "summary": _excerpt(best, wanted)}
            case str(note):
                return {"found_in": "Note", "summary": _excerpt(note, wanted)}
    return {"found_in": "Matches", "summary": _line(" ".join(words))} if words else {}


def _annotations(alert: Alert) -> list[str]:
    return [said for name in ("summary", "description", "message") if (said := alert.annotations.get(name))]


def _has(said: str, word: str) -> bool:
    words = f" {build_index_text([said])}"
    return all(f" {term.word}" in words for term in build_search_terms(word))


def _excerpt(said: str, words: Sequence[str]) -> str:
    """Return a one-line excerpt of a text. The excerpt begins shortly before the first occurrence of any of `words`."""
    chunks = said.split()
    first = next((number for number, chunk in enumerate(chunks) if any(_has(chunk, word) for word in words)), 0)
    start = first - _BEFORE_MATCH if first > 2 * _BEFORE_MATCH else 0
    return _line("… " * bool(start) + " ".join(chunks[start:]))


def _line(said: str) -> str:
    line = " ".join(said[: 4 * _MAX_SUMMARY_LENGTH].split())
    return shorten_text(line, _MAX_SUMMARY_LENGTH, counts_mark=True)
