"""Describes the events that change an incident, its alerts and its reports."""

from datetime import datetime
from typing import NamedTuple

from incident_commander.core.alert import DECLARED_SOURCE
from incident_commander.core.base import JsonObject
from incident_commander.core.earlier_wording.reasons import read_event_reason, update_stored_wording
from incident_commander.core.event import PAGER, Event, EventKind, Update
from incident_commander.core.fixes.manual import Hint, Order
from incident_commander.core.fixes.setbacks import get_setback_title
from incident_commander.core.incident import is_risk_fix_id
from incident_commander.core.oncall.responders import RESPONDER_EVENTS, ResponderRequest
from incident_commander.core.oncall.trial_mode import WithheldPage
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.texts import wording as text

from .base import EventText, Tone, capitalise_prose, get_payload_text

ESCALATED = "Escalated to a responder"
_STATUSES: dict[str, tuple[str, Tone]] = {
    "open": ("Reopened", "mark"),
    "awaiting_approval": ("Waiting for approval", "warn"),
    "resolved": ("Resolved", "good"),
    "escalated": (ESCALATED, "warn"),
    "closed": ("Closed", "mark"),
}
_ALERT_CHANGES: dict[EventKind, tuple[str, Tone]] = {
    "alert.grouped": ("added", "plain"),
    "alert.resent": ("updated", "quiet"),
    "alert.acknowledged": ("acknowledged", "plain"),
    "alert.resolved": ("resolved", "good"),
    "alert.expired": ("expired", "quiet"),
    "alert.moved": ("moved to another incident", "plain"),
}
_MERGERS = {"response": "Incident Commander"}
_AUDIENCES = {
    "on_call": "responders",
    "stakeholders": "stakeholders",
    "status_page": "the status page",
}


class Closing(NamedTuple):
    """The person who closed an incident, with their comment and the optional reason that they selected."""

    by: str
    closure: str
    comment: str


def parse_closing_event(event: Event) -> Closing | None:
    """Return who closed the incident and why, or None if the event does not record a manual closure."""
    why = read_coded_reason(event.kind, event.payload, event.actor)
    if why.code != "closed_by_person":
        return None
    return Closing(event.actor, get_payload_text(event.payload, "closure"), why.comment)


def is_closure(event: Event) -> bool:
    """Return whether a change of status closes an incident without a fix."""
    return event.payload["to"] == "closed" and event.payload.get("closure") != "fixed_by_hand"


def describe_incident_event(event: Event) -> EventText | None:
    """Describe an event about an incident's state, alerts or reports. Return None for any other event."""
    payload = event.payload
    reason = read_event_reason(event)
    by = get_payload_text(payload, "by")
    match event.kind:
        case "incident.opened":
            if "risk" in payload:
                return EventText("Fix started", get_payload_text(payload, "reason"), "mark")
            return EventText("Incident opened", get_payload_text(payload, "title", "reason"), "mark")
        case "incident.status_changed":
            return _status_changed(event, reason)
        case "incident.merged":
            return EventText(
                f"{_MERGERS.get(event.actor, event.actor)} merged “{payload['title']}” into this incident",
                reason,
                "mark",
            )
        case "incident.handed_over":
            return EventText(
                f"{event.actor} handed the incident over to {get_payload_text(payload, 'to')}",
                get_payload_text(payload, "reason"),
                "mark",
            )
        case kind if kind in RESPONDER_EVENTS:
            return _responder(ResponderRequest.model_validate(payload))
        case "incident.taken" if "scope" in payload:
            return EventText(f"Acknowledged by {by} for their own team", reason, "mark")
        case "incident.taken":
            return EventText(f"Acknowledged by {by}", reason, "mark")
        case "incident.released" if "setback" in payload:
            return EventText(capitalise_prose(get_setback_title(event)), reason, "warn")
        case "incident.released" if event.actor == PAGER:
            return EventText(f"The acknowledgement by {by} no longer applies", reason, "warn")
        case "incident.released":
            return EventText(f"Acknowledgement by {by} withdrawn", reason, "mark")
        case "incident.edited":
            return _describe_edit(event)
        case "incident.snoozed" if until := get_payload_text(payload, "until"):
            return EventText(
                f"Snoozed until {text.format_utc_date_time(datetime.fromisoformat(until))} UTC", tone="mark"
            )
        case "incident.snoozed":
            return EventText("No longer snoozed", tone="mark")
        case "hint.given" if payload["kind"] == "rule_out":
            return EventText(f"{event.actor} ruled out {payload['subject']}", tone="mark")
        case "hint.given" | "hint.withdrawn":
            verb = "gave" if event.kind == "hint.given" else "withdrew"
            return EventText(f"{event.actor} {verb} a hint", Hint.model_validate(payload).text, "mark")
        case "order.given":
            return _order_given(Order.model_validate(payload), reason)
        case "order.accepted" if Order.model_validate(payload).plan.is_by_hand:
            return EventText(f"The report from {by} was received, and the command will be verified")
        case "order.accepted":
            return EventText("Checking that the fix is still valid")
        case kind if kind in _ALERT_CHANGES:
            return _alert(payload, *_ALERT_CHANGES[kind])
        case "update.published":
            return _update(Update.model_validate(payload))
        case "page.withheld":
            page = WithheldPage.model_validate(payload)
            return EventText(f"Would have paged {page.who}", f"{page.stage}. Trial mode was on, so nothing was sent.")
        case "impact.compared":
            return _costs_compared(payload)
    return None


def _status_changed(event: Event, reason: str) -> EventText:
    payload = event.payload
    title, tone = _STATUSES[get_payload_text(payload, "to")]
    detail = "" if "setback" in payload else capitalise_prose(reason)  # The setback's own entry follows.
    if closing := parse_closing_event(event):
        detail = closing.comment
        if closing.closure == "fixed_by_hand":
            title, tone = f"Resolved by {closing.by}", "good"
        elif closing.closure:
            title = f"Closed by {closing.by}: {text.format_identifier(closing.closure)}"
        else:
            title = f"Closed by {closing.by}"
    elif read_coded_reason(event.kind, payload).successor:
        title = f"Merged into another incident by {_MERGERS.get(event.actor, event.actor)}"
    elif payload["to"] == "escalated" and is_risk_fix_id(event.incident_id):
        title = "The risk was not fixed"
    elif payload["to"] == "open" and payload.get("from") not in ("resolved", "closed"):
        title, tone = "Response resumed", "quiet" if payload.get("from") == "awaiting_approval" else "plain"
    if until := get_payload_text(payload, "silenced_until"):
        silenced = (
            f"Its firing alerts are silenced until {text.format_utc_date_time(datetime.fromisoformat(until))} UTC."
        )
        detail = f"{text.add_full_stop(detail)} {silenced}".lstrip()
    return EventText(title, detail, tone)


def _order_given(order: Order, reason: str) -> EventText:
    fix = text.describe_plan(order.plan)
    if order.plan.is_by_hand:
        return EventText(f"{order.by} reported doing this: {fix}", f"Its digest is {order.plan.written_fix}.", "mark")
    if order.is_approved_proposal:
        return EventText(f"{order.by} approved: {fix}", reason, "good")
    return EventText(f"{order.by} chose this fix: {fix}", reason, "mark")


def _responder(request: ResponderRequest) -> EventText:
    if request.state == "waiting":
        return EventText(f"{request.by} added {request.subject} as a responder", request.message, "mark")
    if request.state == "answered":
        return EventText(f"{request.answered_by[-1]} answered the request from {request.by}", tone="good")
    return EventText(f"No answer from {request.subject}", "They are no longer being paged.", "warn")


def _describe_edit(event: Event) -> EventText:
    payload = event.payload
    if payload["field"] == "public":
        visibility = "public" if payload["to"] else "private"
        return EventText(f"{event.actor} made the incident {visibility}", tone="mark")
    if payload["field"] == "start":
        start = text.format_utc_date_time(datetime.fromisoformat(get_payload_text(payload, "to")))
        return EventText("Start time corrected", f"The incident counts from {start} UTC")
    if event.actor == PAGER:
        return EventText("Title changed to match the firing alerts", get_payload_text(payload, "to"), "quiet")
    change = f"From {payload['from']} to {payload['to']}"
    return EventText(f"{event.actor} changed the {payload['field']}", change, "mark")


def _costs_compared(payload: JsonObject) -> EventText:
    with_agents = payload.get("ours_usd")
    with_engineer = payload.get("human_usd")
    if not isinstance(with_agents, int | float) or not isinstance(with_engineer, int | float):
        return EventText("Customer cost compared")
    costs = (
        f"{text.format_whole_usd(with_agents)} with the agents, "
        f"{text.format_whole_usd(with_engineer)} with a simulated engineer"
    )
    return EventText("Simulated costs calculated", costs)


def _alert(payload: JsonObject, verb: str, tone: Tone) -> EventText:
    name = get_payload_text(payload, "name", "alert")
    service = get_payload_text(payload, "service")
    title = f"Alert {verb}: {name}" + (f" on {service}" if service else "")
    if payload.get("source") == DECLARED_SOURCE:  # Its reason was written for an alert.
        return EventText(title.replace("Alert", "Declaration", 1), tone=tone)
    return EventText(
        title,
        capitalise_prose(
            update_stored_wording(get_payload_text(payload, "reason")) or get_payload_text(payload, "summary")
        ),
        tone,
    )


def _update(update: Update) -> EventText:
    audience = _AUDIENCES[update.audience]
    if update.delivered_to:
        return EventText(f"Notified {audience}", update.subject)
    if update.failures:
        return EventText(f"Could not notify {audience}", update.subject, "bad")
    return EventText(f"Update written for {audience}", update.subject)
