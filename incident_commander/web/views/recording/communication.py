"""The messages of a recorded response: their recipients, times and channels."""

from incident_commander.core.base import Digest, Value
from incident_commander.core.event import Event
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.event_text import describe_ledger_event

from ..incident.messages import MessageRow, build_update_row
from ..local_times import localise_text_times
from .producers import ProducerRow, build_producer_row


class CommunicationView(Value):
    """The messages of the Communication tab."""

    messages: tuple[MessageRow, ...] = ()
    summary: str = ""
    producer: ProducerRow = ProducerRow()


def build_communication_view(recording: Recording) -> CommunicationView:
    """Return all messages and approval requests, oldest first. The result is empty if no alert fired."""
    record = recording.shown_record
    if record is None:
        return CommunicationView()
    events = record.of_kind("update.published", "approval.requested", "approval.answered")
    messages = tuple(_message(record, event) for event in events)
    sent = sum(message.sent for message in messages)
    return CommunicationView(
        messages=messages,
        summary=f"{text.format_count(len(messages), 'message')}, {sent} delivered",
        producer=build_producer_row(recording, "communication"),
    )


def _message(record: IncidentRecord, event: Event) -> MessageRow:
    row = build_update_row(event) if event.kind == "update.published" else _build_approval_row(record, event)
    after = text.format_time_between(record.incident.opened_at, event.occurred_at)
    return row.updated({"after": after, "author": event.actor})


def _build_approval_row(record: IncidentRecord, event: Event) -> MessageRow:
    asked = event.kind == "approval.requested"
    about = record.plan(Digest(str(event.payload["plan"]))) if "proposal" in event.payload else record.chosen
    what = "Approval requested" if asked else text.format_as_label(str(event.payload["answer"]))
    return MessageRow(
        at=format_local_time(event.occurred_at),
        audience="Approvers" if asked else "The agents",
        subject=f"{what}: {text.describe_plan(about) if about else 'the chosen plan'}",
        body=localise_text_times(describe_ledger_event(event).detail, event.occurred_at),
        channel="On the timeline",
    )
