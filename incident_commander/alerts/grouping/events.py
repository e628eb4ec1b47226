"""Writes ledger events that record alerts and how they are grouped into incidents."""

import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property

from cachetools import LRUCache

from incident_commander.core.alert import DECLARED_BY, Alert
from incident_commander.core.base import IncidentId, JsonObject, RunId
from incident_commander.core.event import EventKind, NewEvent
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Clock
from incident_commander.core.reason_codes import ReasonCode
from incident_commander.core.store import EndpointReport, Unit
from incident_commander.core.telemetry import Topology
from incident_commander.core.traits import Traits

from ..words.severity import has_assumed_severity
from .correlation import CallPaths
from .merging import count_alert_deliveries

_PATHS: LRUCache[int, CallPaths] = LRUCache(4)
"""The paths of the latest topologies, by their identity. Every request needs them, and a topology rarely changes."""


@dataclass(frozen=True)
class GroupingContext:
    """The state of the live environment, or of a demo run, at the time when an alert is received.

    Attributes:
        note: A warning about anything that limits grouping, such as a missing topology. May be empty.
    """

    run: RunId | None
    traits: Traits
    clock: Clock
    now: datetime
    topology: Topology
    note: str

    @cached_property
    def paths(self) -> CallPaths:
        """The shortest call paths between the services of the topology."""
        paths = _PATHS.get(id(self.topology))
        if paths is None or paths.topology is not self.topology:
            paths = _PATHS[id(self.topology)] = CallPaths(self.topology)
        return paths


class AlertEvents:
    """Appends events within one transaction."""

    def __init__(self, unit: Unit, context: GroupingContext) -> None:
        self._unit = unit
        self._context = context

    @property
    def now(self) -> datetime:
        """The timestamp that is given to the events."""
        return self._context.now

    def record(
        self,
        kind: EventKind,
        incident_id: IncidentId,
        alert: Alert,
        reports: tuple[EndpointReport, ...],
        reason: str,
        *,
        source: str | None = None,
        whole: bool = False,
        changes: Sequence[str] = (),
        scope: Mapping[str, str] | None = None,
        was_escalating: bool = False,
        has_worsened: bool = False,
        acknowledged_by: str = "",
        earlier_paging: JsonObject | None = None,
        code: ReasonCode | None = None,
    ) -> None:
        """Append an event about an alert.

        Args:
            source: The source that reported this event, if it differs from the alert's first source.
            whole: Whether to store the complete alert, which is needed when it is new to the incident.
            changes: Descriptions of how the alert changes its incident.
            scope: The alert's environment, cluster, account and tenant. Notification routes are matched against these
                values.
            was_escalating: Whether the alert was moved here from an incident that nobody had acknowledged.
            has_worsened: Whether the alert also fires on another route, at a lower severity.
            acknowledged_by: Who had acknowledged the alert in the incident from which it was merged.
            earlier_paging: For a moved alert, what its previous incident knew about its paging.
            code: The code of the reason, for the kinds of events that have one.
        """
        payload = build_alert_payload(alert, reason, source)
        if code is not None:
            payload["reason_code"] = code
        if scope is not None and self._context.traits.staffed:
            payload["scope"] = dict(scope)
        if alert.waits_until is not None and alert.waits_until > self._context.now:
            payload["waits_until"] = alert.waits_until.isoformat()
        if was_escalating:
            payload["was_escalating"] = True
        if has_worsened:
            payload["has_worsened"] = True
        if acknowledged_by:
            payload["acknowledged_by"] = acknowledged_by
        if earlier_paging:
            payload["earlier_paging"] = earlier_paging
        if changes:
            payload["changes"] = list(changes)
        if whole:
            payload["alert"] = alert.model_dump(mode="json")
        key = build_alert_event_key(incident_id, kind, alert, reports)
        if earlier_paging:  # An alert can be moved away and back between two deliveries.
            key += f"/{secrets.token_hex(8)}"
        self.append(key, kind, incident_id, payload, originals=alert.originals)

    def record_declaration(self, incident_id: IncidentId, alert: Alert, reports: tuple[EndpointReport, ...]) -> None:
        """Record who declared an incident, given the alert that represents their declaration."""
        payload: JsonObject = {
            "name": alert.name,
            "service": alert.service or "",
            "severity": alert.severity,
            "text": alert.annotations.get("description", ""),
        }
        key = build_alert_event_key(incident_id, "incident.declared", alert, reports)
        self.append(key, "incident.declared", incident_id, payload, alert.annotations[DECLARED_BY])

    def record_reopening(self, incident: Incident, cause: Alert, reason: str) -> None:
        payload: JsonObject = {
            "from": incident.status,
            "to": "open",
            "reason": reason,
            "reason_code": "",
            "began_at": cause.starts_at.isoformat(),
        }
        key = f"{incident.id}/reopened/{secrets.token_hex(8)}"
        self.append(key, "incident.status_changed", incident.id, payload)

    def record_silent_sender(self, incident_id: IncidentId, sender: str, since: datetime) -> None:
        """Record that a sender has stopped reporting, and that the incident's alerts are still treated as firing."""
        reason = (
            f"{sender} has sent nothing since {since:%d %b %Y, %H:%M} UTC, so it is unknown whether the incident has "
            "ended."
        )
        payload: JsonObject = {"source": sender, "since": since.isoformat(), "reason": reason}
        self.append(f"{incident_id}/sender.silent/{since.isoformat()}", "sender.silent", incident_id, payload)

    def append(
        self,
        key: str,
        kind: EventKind,
        incident_id: IncidentId,
        payload: JsonObject,
        actor: str = "ingest",
        *,
        originals: Mapping[str, str] | None = None,
    ) -> None:
        """Append an event of any kind, timestamped with the incident's clock. `originals` are those of its alert."""
        event = NewEvent(
            key=key,
            incident_id=incident_id,
            kind=kind,
            actor=actor,
            clock=self._context.clock.kind,
            occurred_at=self._context.now,
            payload={},
        )
        # Validating the payload would take a tenth of an alert's time, and the ledger refuses what is not JSON.
        event.payload.update(payload)
        self._unit.ledger.queue(event, originals)


def build_alert_event_key(
    incident_id: IncidentId, kind: EventKind, alert: Alert, reports: tuple[EndpointReport, ...]
) -> str:
    """Return the unique key of an event about an alert.

    Each delivery leaves at most one event, and an expiry lies between two deliveries. If a person moves an alert away
    and it later returns to the incident, its deliveries are counted from one again, so the key also has the time of
    the first delivery. Nobody can move the alerts of a demo run.
    """
    key = f"{incident_id}/{kind}/{alert.fingerprint}/{count_alert_deliveries(reports)}"
    since = min((each.first_received_at for each in reports), default=None) if alert.traits.staffed else None
    return f"{key}/{since.timestamp():.6f}" if since else key


def build_alert_payload(alert: Alert, reason: str, source: str | None = None) -> JsonObject:
    """Return the payload fields that all events about an alert share."""
    return {
        "name": alert.name,
        "service": alert.service or "",
        "severity": alert.severity,
        "source": source or alert.source,
        "fingerprint": alert.fingerprint,
        "starts_at": alert.starts_at.isoformat(),
        "ends_at": alert.ends_at.isoformat() if alert.ends_at else None,
        "reason": reason,
        **({"assumes_severity": True} if has_assumed_severity(alert) else {}),
    }
