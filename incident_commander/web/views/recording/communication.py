"""The messages of a recorded response: their recipients, times and channels. Also includes the postmortem."""

from incident_commander.core.base import Digest, Value
from incident_commander.core.event import Event, Update
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.event_text import describe_ledger_event

from .producers import ProducerRow, build_producer_row

_AUDIENCES = {
    "on_call": "The on-call engineer",
    "stakeholders": "Stakeholders",
    "status_page": "Status page",
}


class MessageRow(Value):
    """One message, or one approval request.

    Attributes:
        after: The time since the first alert began, on the simulated clock.
        channel: The channels on which the message was actually sent.
        sent: Whether any channel accepted the message.
    """

    at: str
    after: str
    audience: str
    subject: str
    body: str
    channel: str
    sent: bool
    failed: bool
    author: str


class CommunicationView(Value):
    """The Communication tab; `postmortem` is Markdown in which external text is already escaped."""

    messages: tuple[MessageRow, ...] = ()
    summary: str = ""
    postmortem: str = ""
    producer: ProducerRow = ProducerRow()


def build_communication_view(recording: Recording) -> CommunicationView:
    """Return all messages and approval requests, oldest first. The result is empty if no alert fired."""
    record = recording.shown_record
    if record is None:
        return CommunicationView()
    events = record.of_kind("update.published", "approval.requested", "approval.answered")
    messages = tuple(_message(record, event) for event in events)
    written = record.latest("postmortem.written")
    markdown = written.payload.get("markdown") if written else None
    sent = sum(message.sent for message in messages)
    return CommunicationView(
        messages=messages,
        summary=f"{text.format_count(len(messages), 'message')}, {sent} delivered",
        postmortem=markdown if isinstance(markdown, str) else "",
        producer=build_producer_row(recording, "communication"),
    )


def _message(record: IncidentRecord, event: Event) -> MessageRow:
    row = MessageRow(
        at=format_local_time(event.occurred_at),
        after=text.format_time_between(record.incident.opened_at, event.occurred_at),
        audience="",
        subject="",
        body="",
        channel="On the timeline",
        sent=False,
        failed=False,
        author=event.actor,
    )
    if event.kind == "update.published":
        return row.model_copy(update=_update(Update.model_validate(event.payload)))
    asked = event.kind == "approval.requested"
    about = record.plan(Digest(str(event.payload["plan"]))) if "proposal" in event.payload else record.chosen
    plan = text.describe_plan(about) if about else "the chosen plan"
    return row.model_copy(
        update={
            "audience": "Approvers" if asked else "The agents",
            "subject": f"Approval requested: {plan}"
            if asked
            else f"{text.format_as_label(str(event.payload['answer']))}: {plan}",
            "body": describe_ledger_event(event).detail,
        }
    )


def _update(update: Update) -> dict[str, object]:
    parts = [f"Sent to {', '.join(update.delivered_to)}"] if update.delivered_to else []
    if update.failures:
        parts.append(f"Not accepted by {'; '.join(update.failures)}")
    return {
        "audience": _AUDIENCES[update.audience],
        "subject": update.subject,
        "body": update.body,
        "channel": ". ".join(parts) or "No notification channel was configured",
        "sent": bool(update.delivered_to),
        "failed": bool(update.failures),
    }
