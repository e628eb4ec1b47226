"""Formats an incident as a list row or as the header of the incident page."""

import re
from collections.abc import Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId, Value
from incident_commander.core.incident import Incident
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.incident_list import Group
from incident_commander.core.store.search.finding import is_label, parse_search_words
from incident_commander.core.store.search.words import build_index_text, build_search_terms, fold_case_and_accents
from incident_commander.core.story import Story, StoryFix
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.core.texts.wording import add_full_stop, format_duration, join_sentences
from incident_commander.core.utilities.shortening import shorten_text

from ..limited import Within
from ..local_times import Verbatim, localise_text_times
from ..pipeline import find_pipeline_step
from ..stories import load_stories

GROUP_NAMES: dict[Group, str] = {
    "needs_you": "Needs you", "taken": "Acknowledged", "working": "Agents at work", "low": "Low severity",
    "quiet": "Silenced", "over": "Resolved",
}  # fmt: skip
ENDINGS = {"resolved": "Resolved", "escalated": "Handed to a person"}
_MAX_SUMMARY_LENGTH, _BEFORE_MATCH = 120, 3
"""The maximum number of characters in a row's summary, and the number of words shown before a search match."""
_MAX_FIX_LENGTH = 300
"""Three lines of the large card. The incident's page has the whole text."""


class IncidentSummaryRow(Value):
    """A summary of an incident: the problem, its start time, who is affected and who has acknowledged it.

    Attributes:
        other_services: The incident's services that its title does not mention.
        since: The ISO 8601 time from which the browser counts the incident's duration. It is empty if the incident has
            ended or runs on a simulated clock.
        when: The text that is shown instead of the duration if `since` is empty.
        practice: Whether the incident is simulated. On /ops, such an incident is in the group `practice`, so that it is
            never counted as a real incident.
        step: The position of the current step in the pipeline, starting at 1. It is 0 if no step is in progress.
        summary: The headline of the cause, or the text of the main alert if there is not even a lead. If `found_in` is
            set, this is the text that matched the search instead.
        by_model: Whether `summary` is a cause that a model has found.
        fix_state, fix_label: The state of the fix, as the story has it.
        fix_detail: What the fix does and who approved it, or how the incident ended without a fix.
        next_step: What a person should do, if the problem is theirs to solve.
        held: Which steps of its routes hold back a page, and until when. It is empty if none does.
        needs_acknowledgement: Whether the story asks for an acknowledgement.
        found_in: The alert or field that matched the search. It is empty if the title or the services matched.
        folded: Whether the dashboard hides the row until the reader asks for the older warnings.
    """

    id: str = ""
    title: Verbatim = ""
    severity: str = ""
    group: str = ""
    state: str = ""
    is_merged: bool = False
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
    by_model: bool = False
    fix_state: str = ""
    fix_label: str = ""
    fix_detail: Verbatim = ""
    next_step: Verbatim = ""
    held: Verbatim = ""
    needs_acknowledgement: bool = False
    found_in: Verbatim = ""
    folded: bool = False


async def build_incident_rows(
    unit: Unit, incidents: Sequence[Incident], group: Group, within: Within = (), *, is_signed_in: bool = False
) -> list[IncidentSummaryRow]:
    """Return the rows for the given incidents, which all belong to one group.

    Args:
        within: The services that the reader may see. Only a reader of all services gets a model's own words.
    """
    stories = await load_stories(unit, incidents, within, is_signed_in=is_signed_in)
    rows = [build_incident_row(incident, group, stories[incident.id]) for incident in incidents]
    return [add_story(row, incident, stories[incident.id]) for row, incident in zip(rows, incidents, strict=True)]


def add_story(row: IncidentSummaryRow, incident: Incident, story: Story) -> IncidentSummaryRow:
    """Return a row with the cause, the state of the fix and the next step."""
    cause, fix, step = story.cause, story.fix, story.next_step
    # A silenced or minor incident asks nothing of the reader of a list.
    is_waiting_for_person = step.kind == "act" and row.group not in ("quiet", "low")
    texts = {
        "summary": cause.headline if cause.certainty else "",
        "fix_detail": _line(_describe_fix(fix), _MAX_FIX_LENGTH),
        "next_step": step.text if is_waiting_for_person else "",
    }
    return row.model_copy(
        update={
            **{name: localise_text_times(sentence, incident.began_at) for name, sentence in texts.items()},
            "by_model": cause.found_by in ("model", "both"),
            "fix_state": fix.state,
            "fix_label": fix.label,
            "step": find_pipeline_step(incident, fix),
            "needs_acknowledgement": step.kind == "acknowledge" and row.group != "quiet",
        }
    )


def build_incident_row(incident: Incident, group: Group, story: Story) -> IncidentSummaryRow:
    """Build an incident's row with its state and its times, but without its cause, its fix and its alerts."""
    is_merged, runs = story.fix.state == "merged", not story.is_over and incident.clock == "wall"
    started_at = story.started_at or incident.began_at
    lasted = "" if story.duration_seconds is None else _describe_duration(story.duration_seconds)
    # The demo company has its own calendar, whose dates would only confuse.
    began = "" if incident.clock == "simulated" else format_local_time(started_at, "%d %b %H:%M")
    return IncidentSummaryRow(
        id=incident.id,
        title=incident.title,
        severity=incident.severity,
        group=group,
        state=story.fix.label if is_merged else _state(incident, group),
        is_merged=is_merged,
        asks=incident.status == "awaiting_approval",
        services=format_shortened_list(incident.services, 4),
        other_services=format_shortened_list([each for each in incident.services if each not in incident.title], 2),
        environment=incident.environment or "",
        taken_by=incident.taken_by,
        initials="".join(word[0] for word in re.findall(r"[^\W_]+", incident.taken_by.partition("@")[0])[:2]).upper(),
        since=started_at.isoformat(timespec="seconds") if runs else "",
        when="" if runs else ", ".join(filter(None, (began, lasted))),
        practice=incident.traits.simulated,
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
        is_declaration = key in leading and leading[key].is_declared
        firing = 0 if is_declaration and (await unit.incidents.get(key)).is_only_declared else counts[key].firing
        said = {"firing": firing, "summary": "" if summary.rstrip(".") in row.title else summary}
        found.append(row.model_copy(update=said | await _match(unit, row, search)))
    return tuple(found)


def _describe_fix(fix: StoryFix) -> str:
    if fix.state == "not_needed":
        return fix.summary
    return join_sentences(fix.approved_by and f"Approved by {fix.approved_by}.", add_full_stop(fix.description))


def _describe_duration(seconds: float) -> str:
    return "lasted under 1 min" if seconds < 60 else f"lasted {format_duration(seconds)}"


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
            return "Verifying"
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


def _line(said: str, length: int = _MAX_SUMMARY_LENGTH) -> str:
    line = " ".join(said[: 4 * length].split())
    return shorten_text(line, length, counts_mark=True)
