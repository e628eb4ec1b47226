"""Keeps a stored postmortem in step with the story when the cause changes after an incident has ended."""

from incident_commander.core.base import IncidentId
from incident_commander.core.event import Event
from incident_commander.core.record import IncidentRecord, reopens_incident
from incident_commander.core.store import Unit
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.story import build_message_story

from ..collecting.snapshots import load_snapshot
from ..people.versions import POSTMORTEM
from .cause import format_cause_headline, write_cause_sentences
from .document import write_postmortem

_REOPENED = "> The incident was reopened after this version was written, so its times and durations may be out of date."


async def update_postmortem(unit: Unit, incident_id: IncidentId) -> None:
    """Store the generated postmortem again if it has changed. A version that a person edited still takes precedence."""
    newest = await unit.ledger.newest_of(incident_id, ("postmortem.written", "incident.status_changed"), 1)
    if not newest or newest[0].kind != "postmortem.written":
        return  # The last stage of the response has yet to write it.
    incident, events = await unit.incidents.get(incident_id), await unit.ledger.of_incident(incident_id)
    markdown = write_postmortem(incident, events, (await load_snapshot(unit, incident_id)).changes)
    if markdown != newest[0].payload["markdown"]:
        await record_manual_change(unit, incident_id, "postmortem.written", "communication", {"markdown": markdown})


def write_revision_notice(record: IncidentRecord, report: str = POSTMORTEM) -> str:
    """Return a block quote about what has changed since a person last edited this postmortem, if anything has."""
    edits = reversed(record.of_kind("postmortem.edited", "report.edited"))
    edit = next((event for event in edits if event.payload.get("report", POSTMORTEM) == report), None)
    if edit is None or not edit.payload["markdown"]:
        return ""
    was_reopened = any(reopens_incident(event) for event in record.events if event.sequence > edit.sequence)
    notices = (_REOPENED if was_reopened else "", _write_cause_notice(record, edit))
    return "\n>\n".join(filter(None, notices))


def _write_cause_notice(record: IncidentRecord, edit: Event) -> str:
    change = record.latest("cause.labelled", "label.withdrawn", "model.finished")
    if change is None or change.sequence < edit.sequence:
        return ""
    story = build_message_story(record, may_quote=False)
    before = IncidentRecord(record.incident, tuple(event for event in record.events if event.sequence < edit.sequence))
    if format_cause_headline(build_message_story(before, may_quote=False)) == format_cause_headline(story):
        return ""
    return f"> The cause was updated after this version was written. {write_cause_sentences(story)}"
