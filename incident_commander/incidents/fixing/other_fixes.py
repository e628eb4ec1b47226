"""Makes an incident's fix wait for a fix of another incident, because one fault can open several incidents.

Everything is read from the database, so a wait ends when its reason does, even after a restart.
"""

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.event import Event, EventKind
from incident_commander.core.fixes.approval_options import list_open_options
from incident_commander.core.fixes.plan import Action, Plan, is_same_fix
from incident_commander.core.fixes.verdict import is_decisive
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.diagnosis.call_graph import find_reachable_services

from ..collecting.snapshots import load_snapshot
from ..stage_context import read_incident_record

MAX_ALERT_DELAY = timedelta(minutes=2)
"""How long after a fix an alert can still begin because of the earlier fault. Rules average over the last minutes."""
MAX_INCIDENTS_PER_QUERY = 200
"""The number of incidents whose events are read at once, which keeps a query within the databases' limits."""

_FIX_EVENTS: tuple[EventKind, ...] = ("authorisation.decided", "approval.requested", "order.given")
"""An incident without any of these events has no fix in progress, so its record is not read."""


@dataclass(frozen=True, slots=True)
class FixInProgress:
    """A fix that is waiting for approval, is about to run, is running or is being verified.

    Attributes:
        is_permitted: Whether it needs no further approval.
        decided: The ledger position of the policy's decision, as long as nothing else has happened to the fix. Of two
            fixes that are decided at the same time, the earlier one goes ahead.
    """

    record: IncidentRecord
    plan: Plan
    is_permitted: bool
    decided: int = 0


def list_fixes_in_progress(record: IncidentRecord, now: datetime) -> Iterator[FixInProgress]:
    """Yield an incident's fixes in progress. The same fix may appear twice."""
    for option in list_open_options(record):
        yield FixInProgress(record, option.plan, is_permitted=False)
    if order := record.waiting_order(now):
        yield FixInProgress(record, order.plan, is_permitted=True)
    newest = record.newest_investigation
    if (plan := newest.chosen) is None or newest.stage_event("stage.started", "communicate") is not None:
        return
    is_approved = any(answer.answer == "approved" for answer in newest.approvals)
    if is_approved or newest.latest("order.accepted", "action.requested"):
        yield FixInProgress(record, plan, is_permitted=True)
    elif (decision := newest.authorisation) and decision.decision != "deny":
        yield FixInProgress(record, plan, decision.decision == "allow", _get_decision_position(newest))


async def explain_wait_for_other_fix(
    unit: Unit,
    record: IncidentRecord,
    plan: Plan,
    now: datetime,
    *,
    needs_approval: bool = True,
    is_voted: bool = False,
) -> str:
    """Return why a plan must wait for a fix of another incident, or an empty string if it need not.

    Args:
        needs_approval: If False, the plan does not wait for a fix that nobody has approved yet.
        is_voted: Whether this is the agents' plan, and the policy's decision about it is in `record`.
    """
    if not record.incident.traits.followed_up:
        return ""
    own_position = _get_decision_position(record.newest_investigation)
    async for other in _read_other_fixes(unit, record.incident.id, now):
        if is_voted and other.decided > own_position:
            continue
        other_id = other.record.incident.id
        if _has_same_steps(other.plan, plan):
            if other.is_permitted:
                return f"The same fix is already in progress in {other_id}."
            if needs_approval:
                return f"The same fix is already waiting for approval in {other_id}."
        elif _is_unjudged(other) and await _may_end_incident(unit, other, record, plan, now):
            return f"A fix in {other_id} may also end this incident, so no other fix starts until its result is known."
    return ""


def _get_decision_position(investigation: IncidentRecord) -> int:
    decided = investigation.latest("authorisation.decided")
    return decided.sequence if decided else 0


async def _read_other_fixes(unit: Unit, own_id: IncidentId, now: datetime) -> AsyncIterator[FixInProgress]:
    open_ids = [other.id for other in await unit.incidents.unfinished(practice=False) if other.id != own_id]
    events: list[Event] = []
    for start in range(0, len(open_ids), MAX_INCIDENTS_PER_QUERY):
        for kind in _FIX_EVENTS:
            events += await unit.ledger.newest_of_each(open_ids[start : start + MAX_INCIDENTS_PER_QUERY], kind)
    with_fixes = {event.incident_id for event in events}
    for other_id in filter(with_fixes.__contains__, open_ids):
        await asyncio.sleep(0)  # SQLite is read in the event loop
        for fix in list_fixes_in_progress(await read_incident_record(unit, other_id), now):
            yield fix


def _has_same_steps(whole: Plan, part: Plan) -> bool:
    """Return whether a plan has every step of another one, on the same hosts."""
    return all(_is_among(action, whole.actions) for action in part.actions)


def _is_among(action: Action, others: Sequence[Action]) -> bool:
    return any(is_same_fix(action, other) and {*action.host_names} <= {*other.host_names} for other in others)


def _is_unjudged(fix: FixInProgress) -> bool:
    """Return whether a fix may run and has not passed its checks. One that has failed counts until it is undone."""
    newest = fix.record.newest_investigation
    passed = {outcome.check for outcome in newest.check_outcomes if outcome.met}
    decisive = {check for check in newest.checks if is_decisive(check, newest.checks)}
    has_passed = newest.chosen == fix.plan and bool(decisive) and decisive <= passed
    return fix.is_permitted and not has_passed


async def _may_end_incident(unit: Unit, fix: FixInProgress, record: IncidentRecord, plan: Plan, now: datetime) -> bool:
    """Return whether an incident, whose own fix is `plan`, may be a symptom of the fault that another fix is for."""
    incident, other = record.incident, fix.record.incident
    if None not in (incident.environment, other.environment) and incident.environment != other.environment:
        return False
    receipt = fix.record.newest_investigation.receipt
    if record.began_at > (receipt.completed_at if receipt else now) + MAX_ALERT_DELAY:
        return False
    calls = (*(await load_snapshot(unit, incident.id)).calls, *(await load_snapshot(unit, other.id)).calls)
    dependencies = _find_dependencies(incident.services, calls)
    diagnosis = fix.record.diagnosis
    recovering = {*(action.target for action in fix.plan.actions), *other.services}
    recovering.update(diagnosis.affected if diagnosis else ())
    if not recovering.isdisjoint((*incident.services, *dependencies)):
        return True
    # Without known dependencies, the other fix is as likely to help as a fix of some third service.
    return not dependencies and all(action.target not in incident.services for action in plan.actions)


def _find_dependencies(
    services: Sequence[ServiceName], calls: Sequence[tuple[ServiceName, ServiceName]]
) -> set[ServiceName]:
    callees: dict[ServiceName, frozenset[ServiceName]] = {}
    for caller, callee in calls:
        callees[caller] = callees.get(caller, frozenset()) | {callee}
    return set().union(*(find_reachable_services(service, callees) for service in services))
