"""Writes the postmortem's section about what ended the incident."""

from collections.abc import Iterator, Sequence

from incident_commander.core.event import Event
from incident_commander.core.fixes.plan import Action, CheckOutcome, Receipt
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.stored_reasons import current_wording
from incident_commander.core.texts.wording import one_line
from incident_commander.core.times import IncidentTimes, incident_times

from ..event_text import closing_of, event_text
from .markdown import plain, plain_sentence, time_of_day

_MAX_ACTIONS = 4
"""The number of actions that the postmortem's two pages have room for."""
_MAX_NOTES = 5
"""The number of notes that the postmortem's two pages have room for."""
_MAX_NOTE_CHARACTERS = 1000
"""The combined length of the notes that the postmortem's two pages have room for."""
_CLOSURES = {
    "fixed_by_hand": "{} fixed it by hand.",
    "false_alarm": "{} closed it as a false alarm.",
    "duplicate": "{} closed it as a duplicate of another incident.",
}


def what_fixed_it(record: IncidentRecord) -> str:
    """Write the section on how the incident ended, with the closing comment, the actions and the responders' notes."""
    end = record.latest("incident.status_changed")
    closing = closing_of(end) if end and record.incident.ended_at else None
    parts = [f"**{ending(record)}**"]
    if closing and closing.comment:
        parts.append(f"> {plain(closing.comment, 500)}")
    elif record.incident.ended_at is None:
        parts = ["No fix has been confirmed yet."]
    elif end and not closing and record.incident.status == "escalated":
        parts[0] += f" {plain_sentence(event_text(end).detail, 200)}"
    times = incident_times(record)
    return "\n\n".join(part for part in (*parts, "\n".join(_actions(record, times)), *_notes(record, times)) if part)


def ending(record: IncidentRecord) -> str:
    """Return a sentence that says who or what ended the incident."""
    incident = record.incident
    end = record.latest("incident.status_changed")
    if incident.ended_at is None:
        return "The incident is still open."
    if end and (closing := closing_of(end)):
        return _CLOSURES.get(closing.closure, "{} closed it.").format(plain(closing.by, 64))
    if incident.status == "escalated":
        return "The agents handed it to a person."
    if incident.status == "resolved" and record.receipt is not None:
        who = plain(order.by, 64) if (order := record.order) else "The agents"
        return f'{who} fixed it with the action "{_action(record.receipt.action)}".'
    return plain_sentence(event_text(end).detail, 200) if end else "The incident has ended."


def _action(action: Action) -> str:
    return plain(text.action_text(action), 120)


def _actions(record: IncidentRecord, times: IncidentTimes) -> list[str]:
    """List the most recent actions and rollbacks, each with its approval and the results of its checks."""
    actions: list[tuple[str, list[CheckOutcome]]] = []
    approval = ""
    for event in record.events:
        if event.kind == "approval.answered":
            approval = (
                f" {plain_sentence(event_text(event).title, 80)}" if event.payload["answer"] == "approved" else ""
            )
        elif event.kind == "check.judged" and actions:
            _, outcomes = actions[-1]
            outcomes.append(CheckOutcome.model_validate(event.payload))
        elif event.kind.startswith(("action.", "rollback.")) and not event.kind.endswith(".requested"):
            actions.append((f"{time_of_day(event.occurred_at, times)} · {_action_result(event)}{approval}", []))
            approval = ""
    lines = [f"- {words}{_checks(outcomes)}" for words, outcomes in actions[-_MAX_ACTIONS:]]
    omitted = len(actions) - len(lines)
    return [f"- The timeline has {text.counted(omitted, 'earlier action')}.", *lines] if omitted else lines


def _action_result(event: Event) -> str:
    """Describe how an action or a rollback ended, with details only if it was not applied."""
    description = event_text(event)
    was_applied = event.kind.endswith(".received") and Receipt.model_validate(event.payload).applied
    return plain_sentence(description.title if was_applied else description.line, 170)


def _checks(outcomes: Sequence[CheckOutcome]) -> str:
    if not outcomes:
        return ""
    passed = f" {sum(each.met for each in outcomes)} of {text.counted(len(outcomes), 'check')} passed."
    failed = next((each for each in outcomes if not each.met), None)
    return f"{passed} {plain_sentence(current_wording(failed.reason), 100)}" if failed else passed


def _notes(record: IncidentRecord, times: IncidentTimes) -> Iterator[str]:
    """Yield the first note and the most recent notes."""
    notes = record.of_kind("incident.noted")
    if not notes:
        return
    shown = notes if len(notes) <= _MAX_NOTES else (notes[0], *notes[1 - _MAX_NOTES :])
    texts = [one_line(str(each.payload["text"]), _MAX_NOTE_CHARACTERS) for each in shown]
    max_length = _max_note_length(texts)
    yield "Notes from the responders:"
    yield "\n>\n".join(
        f"> **{plain(note.actor, 40)}**, {time_of_day(note.occurred_at, times)}: {plain(words, max_length)}"
        for note, words in zip(shown, texts, strict=True)
    )
    if len(notes) > len(shown):
        yield f"The timeline has {text.counted(len(notes) - len(shown), 'more note')}."


def _max_note_length(notes: Sequence[str]) -> int:
    """Return the length to which notes are cut. Space that short notes leave unused goes to longer notes."""
    share = remaining = _MAX_NOTE_CHARACTERS
    for placed, length in enumerate(sorted(map(len, notes))):
        share = remaining // (len(notes) - placed)
        remaining -= min(length, share)
    return share
