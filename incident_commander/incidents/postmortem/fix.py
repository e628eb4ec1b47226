"""Writes the postmortem's sections about what ended the incident, and about what the responders wrote."""

from collections.abc import Iterator, Sequence

from incident_commander.core.earlier_wording.reasons import update_stored_wording
from incident_commander.core.event import Event
from incident_commander.core.fixes.plan import CheckOutcome, Receipt
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story, build_message_story
from incident_commander.core.story.sentences import describe_fix
from incident_commander.core.story.updates import list_standing_notes
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.core.times import IncidentTimes, compute_incident_times

from ..event_text import describe_ledger_event, parse_closing_event
from .markdown import escape_markdown, escape_markdown_sentence, format_postmortem_time

_MAX_ACTIONS = 4
"""The number of actions that the postmortem's two pages have room for."""
_MAX_FIX_CHARACTERS = 600
"""The length of the sentences about the fix that the postmortem's two pages have room for."""
_NOTE_LABELS: dict[object, str] = {None: "", False: " (update)", True: " (public update)"}  # by the field `public`
_MAX_NOTES = 5
"""The number of notes that the postmortem's two pages have room for."""
_MAX_NOTE_CHARACTERS = 1000
"""The combined length of the notes that the postmortem's two pages have room for."""
_CLOSURES = {
    "fixed_by_hand": "{} fixed it by hand.",
    "false_alarm": "{} closed it as a false alarm.",
    "duplicate": "{} closed it as a duplicate of another incident.",
}


def write_fix_section(record: IncidentRecord, story: Story | None = None) -> str:
    """Write the section on how the incident ended, with the closing comment and the actions."""
    story = story or build_message_story(record, may_quote=False)
    end = record.latest("incident.status_changed")
    closing = parse_closing_event(end) if end and record.incident.ended_at else None
    parts = [f"**{describe_incident_ending(record, story)}**"]
    if closing and closing.comment:
        parts.append(f"> {escape_markdown(closing.comment, 500)}")
    elif record.incident.ended_at is None:
        parts = [_format_fix(story)]
    elif not closing and record.incident.status == "escalated":
        parts[0] += f" {_format_fix(story)}"
    times = compute_incident_times(record)
    return "\n\n".join(part for part in (*parts, "\n".join(_actions(record, times))) if part)


def describe_incident_ending(record: IncidentRecord, story: Story) -> str:
    """Say who or what ended the incident."""
    end = record.latest("incident.status_changed")
    if record.incident.ended_at is None:
        return "The incident is still open."
    if end and (closing := parse_closing_event(end)):
        if closing.closure == "fixed_by_hand" and story.fix.state != "not_needed":
            return f"{escape_markdown(closing.by, 64)} resolved it. {_format_fix(story)}"
        return _CLOSURES.get(closing.closure, "{} closed it.").format(escape_markdown(closing.by, 64))
    return "The agents handed it to a person." if record.incident.status == "escalated" else _format_fix(story)


def _format_fix(story: Story) -> str:
    return escape_markdown_sentence(describe_fix(story), _MAX_FIX_CHARACTERS)


def _actions(record: IncidentRecord, times: IncidentTimes) -> list[str]:
    """List the most recent actions and rollbacks, each with its approval and the results of its checks."""
    actions: list[tuple[str, list[CheckOutcome]]] = []
    approval = ""
    for event in record.events:
        if event.kind == "approval.answered" and not _is_withdrawal(event):
            approval = (
                f" {escape_markdown_sentence(describe_ledger_event(event).title, 80)}"
                if event.payload["answer"] == "approved"
                else ""
            )
        elif event.kind == "check.judged" and actions:
            _, outcomes = actions[-1]
            outcomes.append(CheckOutcome.model_validate(event.payload))
        elif event.kind.startswith(("action.", "rollback.")) and not event.kind.endswith(".requested"):
            actions.append(
                (f"{format_postmortem_time(event.occurred_at, times)} · {_action_result(event)}{approval}", [])
            )
            approval = ""
    lines = [f"- {words}{_checks(outcomes)}" for words, outcomes in actions[-_MAX_ACTIONS:]]
    omitted = len(actions) - len(lines)
    return [f"- The timeline has {text.format_count(omitted, 'earlier action')}.", *lines] if omitted else lines


def _is_withdrawal(answered: Event) -> bool:
    """Return whether a request ended because of a person, for example because they approved the other option."""
    return answered.payload["answer"] == "expired" and answered.payload["by"] != "response"


def _action_result(event: Event) -> str:
    """Describe how an action or a rollback ended, with details only if it was not applied."""
    description = describe_ledger_event(event)
    was_applied = event.kind.endswith(".received") and Receipt.model_validate(event.payload).applied
    return escape_markdown_sentence(description.title if was_applied else description.line, 170)


def _checks(outcomes: Sequence[CheckOutcome]) -> str:
    if not outcomes:
        return ""
    outcomes = list({outcome.check: outcome for outcome in outcomes}.values())  # A check can be judged again.
    passed = f" {sum(each.met for each in outcomes)} of {text.format_count(len(outcomes), 'check')} passed."
    failed = next((each for each in outcomes if not each.met), None)
    return f"{passed} {escape_markdown_sentence(update_stored_wording(failed.reason), 100)}" if failed else passed


def write_notes_section(record: IncidentRecord) -> Iterator[str]:
    """Yield a heading, the first note and the most recent notes, or nothing if there are no notes."""
    notes = list_standing_notes(record.events)
    if not notes:
        return
    shown = notes if len(notes) <= _MAX_NOTES else (notes[0], *notes[1 - _MAX_NOTES :])
    texts = [format_as_one_line(str(each.payload["text"]), _MAX_NOTE_CHARACTERS) for each in shown]
    max_length, times = _max_note_length(texts), compute_incident_times(record)
    yield "## Notes and updates"
    yield "\n>\n".join(
        f"> **{escape_markdown(note.actor, 40)}**, {format_postmortem_time(note.occurred_at, times)}"
        f"{_NOTE_LABELS[note.payload.get('public')]}{_describe_correction(note, times)}: "
        f"{escape_markdown(words, max_length)}"
        for note, words in zip(shown, texts, strict=True)
    )
    if len(notes) > len(shown):
        yield f"The timeline has {text.format_count(len(notes) - len(shown), 'more note')}."


def _describe_correction(note: Event, times: IncidentTimes) -> str:
    by = escape_markdown(str(note.payload.get("corrected_by", "")), 40)
    return f", corrected by {by} at {format_postmortem_time(note.recorded_at, times)}" if by else ""


def _max_note_length(notes: Sequence[str]) -> int:
    """Return the length to which notes are cut. Space that short notes leave unused goes to longer notes."""
    share = remaining = _MAX_NOTE_CHARACTERS
    for placed, length in enumerate(sorted(map(len, notes))):
        share = remaining // (len(notes) - placed)
        remaining -= min(length, share)
    return share
