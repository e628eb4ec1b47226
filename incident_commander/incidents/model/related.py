"""Tells a model about related incidents and about fixes, because one fault can open several incidents.

The lines contain no text that a model or a person wrote, and no person's name. Text that misled one investigation
therefore cannot reach another, and neither can a quotation from a diff.
"""

import asyncio
from collections.abc import Iterator
from datetime import datetime, timedelta

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.event import Event, NewEvent
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import Action, CheckOutcome, Receipt
from incident_commander.core.fixes.verdict import read_event_verdict
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.model_texts import describe_model_conclusion

from ..fixing.other_fixes import MAX_INCIDENTS_PER_QUERY
from ..stage_context import read_incident_record

MAX_RELATED_INCIDENTS = 4
"""The number of other incidents that are described, so that an alert storm does not crowd out the telemetry."""
MAX_RELATED_DISTANCE = timedelta(hours=1)
"""How far from an incident's start another incident can begin or run a fix, and still be related to it."""
_MAX_ACTIONS, _MAX_ALERT_NAMES = 3, 3


async def describe_related_incidents(database: Database, incident_id: IncidentId) -> list[str]:
    """Describe the fixes that an incident has run, and the conclusions and fixes of related open incidents.

    The incident's own waiting fix is left out, because it would show the model what the built-in checks concluded.
    """
    async with database.read() as unit:
        own = await read_incident_record(unit, incident_id)
        others = await _read_related_records(unit, own)
    lines = [f"This incident: {sentence}" for sentence in _describe_actions(own)]
    for other in others:
        sentences = (*_describe_incident(other), *_describe_actions(other), *_describe_waiting(other, database.now()))
        lines += (f"{other.incident.id}: {sentence}" for sentence in sentences)
    return [" ".join(line.split()) for line in lines]


async def note_shared_conclusions(database: Database, incident_id: IncidentId) -> None:
    """Add a note to an incident and to each related one in which a model blames the same component and fault.

    They are not merged, because text in a log can mislead a model, and a merge closes an incident.
    """
    async with database.read() as unit:
        own = await read_incident_record(unit, incident_id)
        faults = _list_blamed_faults(own)
        others = await _read_related_records(unit, own) if faults and own.incident.ended_at is None else []
    for other in (other for other in others if not faults.isdisjoint(_list_blamed_faults(other))):
        async with database.write() as unit:
            await unit.ledger.append_once(_build_note(incident_id, other.incident.id, database.now()))
            await unit.ledger.append_once(_build_note(other.incident.id, incident_id, database.now()))


def _list_blamed_faults(record: IncidentRecord) -> set[tuple[ServiceName, FaultKind]]:
    standing = record.standing_investigation
    causes = standing.confident_faults.values() if standing else ()
    return {(cause.service, cause.fault) for cause in causes if cause.fault != "unknown"}


def _build_note(incident_id: IncidentId, other_id: IncidentId, now: datetime) -> NewEvent:
    note = f"The model blames the same component and fault in {other_id}. If both are one outage, you can merge them."
    return NewEvent(
        key=f"{incident_id}/same-conclusion/{other_id}",
        incident_id=incident_id,
        kind="incident.noted",
        actor="diagnosis",
        clock="wall",
        occurred_at=now,
        payload={"text": note},
    )


async def _read_related_records(unit: Unit, own: IncidentRecord) -> list[IncidentRecord]:
    """Return the open incidents that share a service with one, or began or ran a fix near its start, nearest first."""
    incident = own.incident
    if not incident.traits.followed_up:
        return []
    others = [other for other in await unit.incidents.unfinished(practice=False) if _is_nearby(other, incident)]
    distances = {other.id: abs(other.began_at - own.began_at) for other in others}
    others.sort(key=lambda other: distances[other.id])
    nearest = others[:MAX_INCIDENTS_PER_QUERY]
    acted = await unit.ledger.newest_of_each([other.id for other in nearest], "action.requested")
    acting_ids = {event.incident_id for event in acted if event.occurred_at > own.began_at - MAX_RELATED_DISTANCE}
    records = []
    for other in sorted(nearest, key=lambda other: other.id not in acting_ids):
        shares_service = not set(other.services).isdisjoint(incident.services)
        if other.id in acting_ids or shares_service or distances[other.id] <= MAX_RELATED_DISTANCE:
            await asyncio.sleep(0)  # SQLite is read in the event loop
            records.append(await read_incident_record(unit, other.id))
        if len(records) == MAX_RELATED_INCIDENTS:
            break
    return records


def _is_nearby(other: Incident, incident: Incident) -> bool:
    """Return whether another incident may be in the same environment."""
    is_elsewhere = None not in (other.environment, incident.environment) and other.environment != incident.environment
    return other.id != incident.id and not is_elsewhere


def _describe_incident(record: IncidentRecord) -> Iterator[str]:
    joined = (event.payload for event in record.of_kind("alert.grouped"))
    alerts = dict.fromkeys(f"{alert['name']} of {alert['service'] or 'an unknown service'}" for alert in joined)
    yield f"This other incident began at {record.began_at:%m-%d %H:%M:%S}, and is still open."
    if alerts:
        yield f"It has these alerts: {format_shortened_list(list(alerts), _MAX_ALERT_NAMES)}."
    if (standing := record.standing_investigation) and standing.has_answer:
        yield describe_model_conclusion(standing.conclusion, standing.suggestions)


def _describe_waiting(record: IncidentRecord, now: datetime) -> Iterator[str]:
    for option in list_shown_options(record):
        chooser = "a model" if option.proposal else "the built-in checks"
        yield f"A fix that {chooser} chose is waiting for approval: {text.describe_plan(option.plan)}."
    if order := record.waiting_order(now):
        yield f"A fix that {_name_chooser(order)} chose is about to run: {text.describe_plan(order.plan)}."


def _describe_actions(record: IncidentRecord) -> Iterator[str]:
    """Describe the newest actions that were started, each with who chose it and what became of it."""
    for requested in record.of_kind("action.requested", "rollback.requested")[-_MAX_ACTIONS:]:
        action = text.describe_action(Action.model_validate(requested.payload["action"]))
        began = f"At {requested.occurred_at:%m-%d %H:%M:%S}, Incident Commander started"
        earlier = IncidentRecord(record.incident, tuple(e for e in record.events if e.sequence < requested.sequence))
        later = [event for event in record.events if event.sequence > requested.sequence]
        outcome = _describe_outcome(requested, later, len(earlier.checks))
        if requested.kind == "rollback.requested":
            yield f"{began} to undo a fix: {action}. {outcome}"
        elif earlier.order and earlier.order.plan.is_by_hand:
            yield f"At {requested.occurred_at:%m-%d %H:%M:%S}, a person reported doing this: {action}. {outcome}"
        else:
            yield f"{began} a fix that {_name_chooser(earlier.order)} chose: {action}. {outcome}"


def _name_chooser(order: Order | None) -> str:
    if order is None:
        return "the built-in checks"
    return "a person" if order.proposal is None else "a model"


def _describe_outcome(requested: Event, later: list[Event], check_count: int) -> str:
    family = requested.kind.partition(".")[0]
    ended = next((event for event in later if event.kind.startswith(f"{family}.")), None)
    if ended is None:
        return "It is still running."
    if ended.kind not in ("action.received", "rollback.received") or not Receipt.model_validate(ended.payload).applied:
        return "It failed, or its result is unknown."
    finished = f"It finished at {ended.occurred_at:%H:%M:%S}"
    if family == "rollback":
        return f"{finished}."
    return f"{finished}, and {_describe_verification(later, check_count)}."


def _describe_verification(later: list[Event], check_count: int) -> str:
    """Say in a clause how the checks of a fix have turned out, given the events that followed its start."""
    outcomes = []
    for event in later:
        if event.kind == "action.requested" and "step" not in event.payload:  # The next fix begins.
            break
        if verdict := read_event_verdict(event):
            return "could not be verified" if verdict.result == "unknown" else f"{verdict.result} its verification"
        if event.kind == "check.judged":
            outcomes.append(CheckOutcome.model_validate(event.payload))
    if any(outcome.seen and not outcome.met for outcome in outcomes):
        return "failed its verification"
    passed_count = sum(outcome.met for outcome in outcomes)
    return "passed its verification" if 0 < check_count <= passed_count else "has not been verified yet"
