"""Regroups alerts manually by merging incidents, undoing a merge, splitting an incident or moving an alert.

Each decision is remembered for future grouping.
"""

import secrets
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from incident_commander.core.alert import SEVERITIES, Alert, is_worse
from incident_commander.core.base import Fingerprint, IncidentId, JsonObject
from incident_commander.core.event import EventKind
from incident_commander.core.incident import Incident
from incident_commander.core.reason_codes import CodedReason, ReasonCode, read_coded_reason
from incident_commander.core.store import Database, StoredAlert, Unit
from incident_commander.core.store.manual_changes import record_manual_change, record_manual_reopening
from incident_commander.core.store.merges import find_successors
from incident_commander.core.store.repositories.pins import copy_pins
from incident_commander.core.store.responders import copy_coordination, copy_requests
from incident_commander.core.texts.wording import add_reason
from incident_commander.core.utilities.grouping import group_by

from ..words.severity import UNSTATED
from .events import AlertEvents, GroupingContext
from .learning import learn_grouping
from .placement import AlertPlacement
from .separation import is_separated, record_separation
from .start import Onset, compute_incident_start, move_incident_start
from .upkeep import store_grouping_keys

MAX_RETURNED_ALERTS = 1000
"""The most alerts for which a merge can be undone. They move in one transaction, which new alerts have to wait for."""

_REPORTS: tuple[EventKind, ...] = ("alert.grouped", "alert.resent")
_OUTLASTED = "It began long before the outage that it was merged with, and is still firing after it."
_MAX_LEFTOVER_ALERTS, _ARRIVALS_READ = 20, 200
"""Older alerts that outlast an outage move to a new incident only if at most `_MAX_LEFTOVER_ALERTS` are firing."""


class CannotRegroup(Exception):
    """Raised when alerts cannot be regrouped as requested. The message gives the reason."""


@dataclass(frozen=True, slots=True)
class AlertHolder:
    """The person who has acknowledged an alert or, if `handed_over_by` is set, has yet to accept its handover."""

    name: str
    handed_over_by: str = ""


async def merge_into_incident(
    database: Database,
    context: GroupingContext,
    into: IncidentId,
    merged: IncidentId,
    by: str,
    reason: str,
    *,
    learn: bool = False,
    holders: Mapping[Fingerprint, AlertHolder] | None = None,
) -> Incident:
    """Move all alerts of the incident `merged` to the incident `into`, and close `merged`.

    An interrupted merge can safely be repeated.

    Args:
        context: The live context, as returned by `Intake.live_context`.
        by: The name of the person who decided, or `response` if two incidents were found to have the same cause.
        learn: Whether to group alerts of the same rules together in the future.
        holders: Who holds each alert of `merged`. Acknowledged alerts do not page again, and handovers continue.

    Raises:
        UnknownIncident: There is no such incident.
        CannotRegroup: The incidents are the same, the target has ended, or either incident belongs to a demo run.
    """
    if into == merged:
        raise CannotRegroup(f"incident {into!r} cannot be merged with itself")
    why = add_reason(f"{by} merged {merged} into this incident", reason)
    code: ReasonCode = "" if by == "response" else "merged_by_person"
    assumptions = _Assumptions(merged)
    while True:
        async with database.write() as unit:
            await _require_open_incident(unit, into)
            other = await _real(unit, merged)
            batch = await assumptions.restored(unit, await unit.alerts.stored_of_incident(merged))
            if learn and batch:
                staying = await unit.alerts.stored_of_incident(into)
                await learn_grouping(unit, context, batch, staying, by=by, reason=reason, together=True)
                learn = False
            if await is_separated(unit, merged):
                await record_separation(unit, into)
            await _move_held_alerts(unit, context, batch, into, why, code, holders or {})
            if not batch:
                await _record_merge(unit, context, "incident.merged", into, other, by, reason)
                coded = CodedReason("merged", successor=into)
                await _close(unit, context, other, add_reason(f"{by} merged it into {into}", reason), by, coded)
                return await unit.incidents.get(into)


async def _move_held_alerts(
    unit: Unit,
    context: GroupingContext,
    batch: Sequence[StoredAlert],
    into: IncidentId,
    reason: str,
    code: ReasonCode,
    holders: Mapping[Fingerprint, AlertHolder],
) -> None:
    """Move alerts with their acknowledgements. A handover is repeated in `into`, for the services of its alerts."""
    for holder, alerts in group_by(
        batch, lambda stored: holders.get(stored.alert.fingerprint, AlertHolder(""))
    ).items():
        for stored in alerts:
            await _move_to(unit, context, stored, into, reason, code, "" if holder.handed_over_by else holder.name)
        if holder.handed_over_by:
            payload: JsonObject = {
                "to": holder.name,
                "reason": "The handover began in an incident that was merged into this one.",
                "scope": {"services": [*sorted({stored.alert.original_service for stored in alerts})]},
                "before": "",
            }
            await record_manual_change(unit, into, "incident.handed_over", holder.handed_over_by, payload)


async def undo_merge(
    database: Database, context: GroupingContext, merged: IncidentId, by: str, reason: str
) -> Incident:
    """Reopen a merged incident, move its alerts back, and keep it from being merged automatically again.

    Raises:
        UnknownIncident: There is no such incident.
        CannotRegroup: The incident is not merged, had too many alerts, or its alerts have been moved on.
    """
    async with database.write() as unit:
        incident = await _real(unit, merged)
        holder_id, fingerprints = await find_merged_alerts(unit, merged)
        if not fingerprints:
            raise CannotRegroup("the merge cannot be undone, because its alerts have since been moved or archived")
        moved, staying = await _taken_out(unit, holder_id, fingerprints)
        await learn_grouping(unit, context, moved, staying, by=by, reason=reason, together=False)
        is_firing = any(stored.alert.status == "firing" for stored in moved)
        why = add_reason(f"{by} undid the merge", reason)
        await record_manual_reopening(unit, incident, by, why, is_firing=is_firing, held_open=not is_firing)
        await record_manual_change(unit, merged, "investigation.requested", by, {"reason": "The merge was undone."})
        for stored in moved:
            await _move_to(unit, context, stored, merged, add_reason(f"{by} moved it back from {holder_id}", reason))
        await _record_merge(unit, context, "merge.undone", holder_id, incident, by, reason)
        holder = await unit.incidents.get(holder_id)
        remaining = await unit.alerts.of_incident(holder_id)
        if remaining and "severity" not in holder.pinned:
            holder = holder.updated({"severity": min((alert.severity for alert in remaining), key=SEVERITIES.index)})
        await _record_moved(unit, context, holder, moved, merged, by=by, reason=reason, any_left=bool(remaining))
        return await unit.incidents.get(merged)


async def find_merged_alerts(unit: Unit, merged: IncidentId) -> tuple[IncidentId, list[Fingerprint]]:
    """Return the incident that a merged one is now part of, and the alerts that it still has from that one.

    For an incident that is not merged, return its own ID and no alerts.

    Raises:
        CannotRegroup: There are too many alerts to move them back.
    """
    holder_id = merged
    while successors := await find_successors(unit, [holder_id]):  # the successor may have been merged too
        holder_id = successors[holder_id]
    if holder_id == merged:
        return merged, []
    arrivals = await unit.ledger.newest_of(merged, ("alert.grouped",), MAX_RETURNED_ALERTS + 1)
    if len(arrivals) > MAX_RETURNED_ALERTS:
        raise CannotRegroup(
            f"a merge of over {MAX_RETURNED_ALERTS:,} alerts cannot be undone; split {holder_id} instead"
        )
    fingerprints = dict.fromkeys(Fingerprint(str(arrival.payload["fingerprint"])) for arrival in reversed(arrivals))
    return holder_id, [key for key in fingerprints if await unit.alerts.find_copy(key, holder_id)]


def _narrow_incident(incident: Incident, moved: Sequence[Alert], remaining: Sequence[Alert]) -> Incident:
    """Return an incident without the services and the sources that only the moved alerts gave it."""
    gone = {alert.service for alert in moved} - {alert.service for alert in remaining}
    fields: dict[str, object] = {
        "services": tuple(name for name in incident.services if name not in gone),
        "origins": tuple((name, original) for name, original in incident.origins if name not in gone),
        "sources": tuple(dict.fromkeys(alert.source for alert in remaining)),
    }
    if incident.former_services is not None:
        kept = {name for alert in remaining for name in alert.established_services}
        fields["former_services"] = tuple(name for name in incident.former_services if name in kept)
    return incident.updated(fields)


async def move_to_incident(
    database: Database,
    context: GroupingContext,
    incident_id: IncidentId,
    fingerprint: Fingerprint,
    to: IncidentId,
    by: str,
    reason: str,
) -> Incident:
    """Move an alert to another incident, and return that incident.

    If the original incident has no alerts left, it is closed.

    Raises:
        UnknownIncident: There is no such incident.
        CannotRegroup: The alert is not in the incident, or the target is invalid. The target must be a different
            incident that has not ended and does not belong to a demo run.
    """
    if incident_id == to:
        raise CannotRegroup(f"the alert is in incident {to!r} already")
    async with database.write() as unit:
        await _require_open_incident(unit, to)
        source = await _real(unit, incident_id)
        moved, staying = await _taken_out(unit, incident_id, [fingerprint])
        joining = await unit.alerts.stored_of_incident(to)
        await learn_grouping(unit, context, moved, joining, by=by, reason=reason, together=True)
        await learn_grouping(unit, context, moved, staying, by=by, reason=reason, together=False)
        await _move_to(unit, context, moved[0], to, add_reason(f"{by} moved it here from {incident_id}", reason))
        await _record_moved(unit, context, source, moved, to, by=by, reason=reason, any_left=bool(staying))
        return await unit.incidents.get(to)


async def split_off_incident(
    database: Database,
    context: GroupingContext,
    incident_id: IncidentId,
    fingerprints: Collection[Fingerprint],
    by: str,
    reason: str,
) -> Incident:
    """Move some of an incident's alerts to a new incident, and return the new incident.

    Raises:
        UnknownIncident: There is no such incident.
        CannotRegroup: An alert is not in the incident, no alert would remain, or the incident belongs to a demo
            run.
    """
    async with database.write() as unit:
        source = await _real(unit, incident_id)
        moved, staying = await _taken_out(unit, incident_id, fingerprints)
        if not staying:
            raise CannotRegroup(f"no alert would stay in incident {incident_id!r}; select fewer alerts")
        await learn_grouping(unit, context, moved, staying, by=by, reason=reason, together=False)
        to: IncidentId | None = None
        for stored in moved:
            to = await _move_to(unit, context, stored, to, add_reason(f"{by} split it from {incident_id}", reason))
        if to is None:
            raise CannotRegroup("no alert was selected; select the alerts for the new incident")
        await _record_moved(unit, context, source, moved, to, by=by, reason=reason, any_left=True)
        return await unit.incidents.get(to)


async def split_left_over(unit: Unit, context: GroupingContext, incidents: Collection[IncidentId]) -> bool:
    """Move old, less severe alerts out of a merged incident when nothing else is firing, so that the incident can end.

    Args:
        incidents: The incidents in which an alert has just stopped firing.

    Returns:
        Whether any alert was moved.
    """
    any_moved = False
    for key, count in (await unit.alerts.counts(incidents) if incidents else {}).items():
        if not 0 < count.firing < count.total or count.firing > _MAX_LEFTOVER_ALERTS:
            continue
        source = await unit.incidents.get(key)
        if not (left := await _Assumptions(key).restored(unit, await _left_over(unit, source))):
            continue
        to = await _move_to(unit, context, left[0], None, f"It was split from {key}. {_OUTLASTED}", "outlasted_outage")
        for stored in left[1:]:
            await _move_to(unit, context, stored, to, f"It was split from {key}. {_OUTLASTED}", "outlasted_outage")
        await _record_moved(
            unit, context, source, left, to, by="ingest", reason=_OUTLASTED, any_left=True, outlasted=True
        )
        if source.silenced_until is not None:
            await _keep_silenced(unit, context, await unit.incidents.get(to), source.silenced_until)
        any_moved = True
    return any_moved


async def _left_over(unit: Unit, incident: Incident) -> Sequence[StoredAlert]:
    """Return the firing alerts of a manually merged incident, provided that all of them are left over.

    An alert is left over if it started before the incident and is less severe than the incident.
    """
    if (incident.ended_at is not None and incident.silenced_until is None) or not incident.traits.staffed:
        return ()
    firing = await unit.alerts.firing_of(incident.id)
    if not all(
        each.alert.starts_at < incident.began_at and is_worse(incident.severity, each.alert.severity) for each in firing
    ):
        return ()
    arrivals = await unit.ledger.newest_of(incident.id, ("alert.grouped",), _ARRIVALS_READ)
    codes = (read_coded_reason(event.kind, event.payload).code for event in arrivals)
    # An outage that returns may join the incident of the alerts that outlasted it, and must be able to end again.
    by_hand = any(code in ("outlasted_outage", "merged_by_person") for code in codes)
    return firing if by_hand else ()


async def _keep_silenced(unit: Unit, context: GroupingContext, incident: Incident, until: datetime) -> None:
    """Close an incident that was split from a closed one, so that it opens when the silence of its alerts ends."""
    await unit.incidents.update(
        incident.updated({"status": "closed", "ended_at": context.now, "silenced_until": until})
    )
    reason = "These alerts were moved from an incident that somebody closed, so they are still silenced."
    payload: JsonObject = {
        "from": "open",
        "to": "closed",
        "reason": reason,
        "reason_code": "",
        "silenced_until": until.isoformat(),
    }
    AlertEvents(unit, context).append(f"{incident.id}/silenced", "incident.status_changed", incident.id, payload)


async def _real(unit: Unit, incident_id: IncidentId) -> Incident:
    incident = await unit.incidents.get(incident_id)
    if incident.risk is not None:
        raise CannotRegroup(f"{incident_id!r} is the fix of a risk, which has no alerts; choose an incident")
    if incident.self_test is not None:
        raise CannotRegroup(f"{incident_id!r} is a self-test, which never shares alerts with an incident")
    if not incident.traits.staffed:
        raise CannotRegroup(f"incident {incident_id!r} belongs to a demo run, whose alerts cannot be regrouped")
    return incident


async def _require_open_incident(unit: Unit, incident_id: IncidentId) -> None:
    incident = await _real(unit, incident_id)
    if incident.ended_at is not None:
        raise CannotRegroup(f"incident {incident_id!r} has ended and cannot accept alerts; choose an open one")


async def _taken_out(
    unit: Unit, incident_id: IncidentId, fingerprints: Collection[Fingerprint]
) -> tuple[list[StoredAlert], list[StoredAlert]]:
    """Return an incident's alerts with the given fingerprints, and a sample of its other alerts."""
    moved = [
        stored
        for fingerprint in dict.fromkeys(fingerprints)
        if (stored := await unit.alerts.find_copy(fingerprint, incident_id))
    ]
    if missing := set(fingerprints) - {stored.alert.fingerprint for stored in moved}:
        raise CannotRegroup(f"incident {incident_id!r} has no alert {min(missing)!r}; its page lists its alerts")
    others = await unit.alerts.stored_of_incident(incident_id)
    staying = [stored for stored in others if stored.alert.fingerprint not in fingerprints]
    return await _Assumptions(incident_id).restored(unit, moved), staying


_ASSUMED_SEVERITIES = (UNSTATED, "medium")
"""The default severity, and that of the alerts that were stored before version 0.8."""


class _Assumptions:
    """Restores `assumes_severity` in an incident's stored alerts, so that moving an alert does not mute it.

    Only the ledger has that flag. It is read once, and only if an alert has the default severity.
    """

    def __init__(self, incident_id: IncidentId) -> None:
        self._incident_id = incident_id
        self._is_assumed: dict[str, bool] | None = None

    async def restored(self, unit: Unit, alerts: Sequence[StoredAlert]) -> list[StoredAlert]:
        if all(stored.alert.severity not in _ASSUMED_SEVERITIES for stored in alerts):
            return list(alerts)
        if self._is_assumed is None:
            newest = await unit.paging.newest_sequence()
            facts = await unit.paging.of_incident(self._incident_id, newest, _REPORTS)
            reports = (each.payload for each in facts if each.kind in _REPORTS)
            self._is_assumed = {str(each["fingerprint"]): "assumes_severity" in each for each in reports}
        flags = (self._is_assumed.get(each.alert.fingerprint, False) for each in alerts)
        return [
            replace(each, alert=each.alert.updated({"assumes_severity": flag}))
            for each, flag in zip(alerts, flags, strict=True)
        ]


async def _move_to(
    unit: Unit,
    context: GroupingContext,
    stored: StoredAlert,
    to: IncidentId | None,
    reason: str,
    code: ReasonCode = "",
    holder: str = "",
) -> IncidentId:
    """Move an alert to the incident `to`, or to a new incident if `to` is None."""
    if stored.incident_id is not None:
        await unit.alerts.remove(stored.alert.fingerprint, stored.incident_id)
    into = None if to is None else await unit.incidents.get(to)
    return await AlertPlacement(unit, context).regroup(stored, into, reason, code, holder)


async def _record_merge(
    unit: Unit, context: GroupingContext, kind: EventKind, into: IncidentId, merged: Incident, by: str, reason: str
) -> None:
    """Record a merge or its undo on the remaining incident, unless a running worker could not read the event."""
    # An incident that already has a successor is being merged for the second time.
    if not await unit.has_earlier_worker("0.6") and not await find_successors(unit, [merged.id]):
        payload: JsonObject = {"incident_id": merged.id, "title": merged.title, "reason": reason}
        AlertEvents(unit, context).append(f"{into}/{kind}/{secrets.token_hex(8)}", kind, into, payload, by)


async def _record_moved(
    unit: Unit,
    context: GroupingContext,
    source: Incident,
    moved: Sequence[StoredAlert],
    to: IncidentId,
    *,
    by: str,
    reason: str,
    any_left: bool,
    outlasted: bool = False,
) -> None:
    """Record on an incident's timeline which alerts were moved out of it, then update its services, start time and
    grouping keys.
    """
    events = AlertEvents(unit, context)
    for stored in moved:
        alert = stored.alert
        payload: JsonObject = {
            "name": alert.name,
            "service": alert.service or "",
            "fingerprint": alert.fingerprint,
            "to": to,
            "by": by,
            "reason": f"It was moved to {to}. {reason}" if outlasted else add_reason(f"{by} moved it to {to}", reason),
        }
        key = f"{source.id}/alert.moved/{alert.fingerprint}/{context.now.isoformat()}"
        events.append(key, "alert.moved", source.id, payload, by)
    await unit.ties.remove(source.id)
    if any_left and not outlasted:
        await record_separation(unit, source.id, to)
        source = _narrow_incident(source, [stored.alert for stored in moved], await unit.alerts.of_incident(source.id))
        await unit.incidents.update(source)
    elif await is_separated(unit, source.id):
        await record_separation(unit, to)
    if any_left and not outlasted and any(stored.alert.starts_at <= source.began_at for stored in moved):
        left = await unit.alerts.stored_of_incident(source.id)
        start = compute_incident_start(Onset(each.alert.starts_at, each.alert.severity) for each in left)
        if source.began_at < start <= (source.ended_at or context.now):
            await unit.incidents.update(move_incident_start(source, start, left, events))
    if not any_left:
        coded = CodedReason("last_alert_moved", successor=to)
        await _close(unit, context, source, add_reason(f"{by} moved its last alert to {to}", reason), by, coded)
    elif source.ended_at is None:
        await store_grouping_keys(unit, [source.id], context)


async def _close(
    unit: Unit, context: GroupingContext, incident: Incident, reason: str, by: str, coded: CodedReason
) -> None:
    await unit.ties.remove(incident.id)
    await copy_pins(unit, incident.id, IncidentId(coded.successor))
    await copy_coordination(unit, incident.id, IncidentId(coded.successor))
    if incident.ended_at is None:
        await copy_requests(unit, incident.id, IncidentId(coded.successor), by)
        await unit.incidents.update(incident.model_copy(update={"status": "closed", "ended_at": context.now}))
        payload: JsonObject = {"from": incident.status, "to": "closed", "reason": reason, **coded.fields()}
        key = f"{incident.id}/regrouped/{context.now.isoformat()}"
        AlertEvents(unit, context).append(key, "incident.status_changed", incident.id, payload, by)
