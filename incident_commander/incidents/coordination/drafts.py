"""Drafts an update from an incident's story. A draft has neither log lines nor a model's text."""

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import FixState, StoryCause, build_message_story
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.core.texts.wording import add_full_stop, join_sentences

_PROGRESS: dict[FixState, str] = {
    "blocked": "We are looking for a fix.",
    "approve": "A fix is waiting for approval.",
    "approved": "We are applying a fix.",
    "running": "We are applying a fix.",
    "recovering": "We have applied a fix, and are checking the result.",
    "undoing": "We are undoing a fix.",
    "undone": "We have undone a fix, and are looking for another one.",
    "failed": "A fix did not work, and we are looking for another one.",
    "unproven": "We have applied a fix, but do not know yet whether it worked.",
}


def draft_update(record: IncidentRecord) -> str:
    """Return what is broken, why, and how far the fix is, for people who have not followed the incident."""
    story = build_message_story(record, may_quote=False)
    progress = "The incident has ended." if story.is_over else _PROGRESS.get(story.fix.state, "We are investigating.")
    began = f"It began at {record.began_at:%H:%M} UTC."
    return join_sentences(add_full_stop(story.problem), began, _describe_cause(story.cause), progress)


def _describe_cause(cause: StoryCause) -> str:
    """Use the words for the kind of fault, because a cause's title can quote a log or a model."""
    if not cause.is_known:
        return "The cause is not known yet."
    if cause.service is None:
        return "We found nothing wrong."
    if cause.fault is None or cause.fault == "unknown":
        return f"The problem is in {cause.service}."
    opening = "The cause is" if cause.certainty == "confirmed" else "The likely cause is"
    return f"{opening} {format_fault_phrase(cause.fault, cause.service)}."
