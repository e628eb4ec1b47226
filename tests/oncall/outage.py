"""An outage of checkout as the ledger tells it, second by second, and what people hear of it."""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from incident_commander.core.alert import SEVERITIES, Alert, AlertStatus, Severity
from incident_commander.core.base import Digest, Fingerprint, IncidentId, JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind, Hypothesis
from incident_commander.core.event import Event, EventKind
from incident_commander.core.fixes.plan import Action, ApprovalRequest, Plan
from incident_commander.core.incident import Incident, IncidentStatus
from incident_commander.core.oncall.notification import NotifiedState
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.repositories.paging import PagingEvent
from incident_commander.incidents.slack.message import build_escalation_message
from incident_commander.oncall.decisions.history import PagingHistory
from incident_commander.oncall.decisions.updates import decide_on_update
from incident_commander.oncall.incident_text import build_page_story, format_incident_body, format_incident_subject

BEGAN = datetime(2026, 12, 18, 3, 11, tzinfo=UTC)
CHECKOUT, ORDERS = ServiceName("checkout"), ServiceName("orders")
SCALE = Plan(
    action=Action(name="scale_out", target=CHECKOUT, arguments={"factor": 2.0}),
    undo=Action(name="scale_out", target=CHECKOUT, arguments={"factor": 0.5}),
    addresses="overload", reversible=True, checks=(), rationale="checkout is full",
)  # fmt: skip
OPENED = Incident(
    id=IncidentId("inc-1"), title="HighErrorRatio on checkout", status="open", severity="critical",
    services=(CHECKOUT,), sources=("alertmanager",), clock="wall", began_at=BEGAN, opened_at=BEGAN,
)  # fmt: skip
PAGE = "https://commander.example/ops?incident=inc-1"


def at(seconds: float) -> datetime:
    """A time after the incident was opened."""
    return BEGAN + timedelta(seconds=seconds)


def alert(
    name: str = "HighErrorRatio",
    severity: Severity = "critical",
    service: ServiceName = CHECKOUT,
    status: AlertStatus = "firing",
    **annotations: str,
) -> Alert:
    """An alert of the outage."""
    return Alert(
        fingerprint=Fingerprint(name), name=name, service=service, severity=severity, status=status, labels={},
        annotations=annotations, starts_at=BEGAN, ends_at=None, source="alertmanager", received_at=BEGAN,
    )  # fmt: skip


def diagnosis(fault: FaultKind | None = "overload", service: ServiceName = CHECKOUT, **fields: object) -> Diagnosis:
    """A diagnosis that names a cause, or none."""
    found = () if fault is None else (Hypothesis(rank=1, service=service, fault=fault, probability=0.82),)
    return Diagnosis(verdict="likely" if found else "inconclusive", hypotheses=found).model_copy(update=fields)


def write_body(record: IncidentRecord, alerts=(), page: str = PAGE, now: datetime = BEGAN, *others, **options) -> str:
    """The text of a message about a record."""
    return format_incident_body(record, build_page_story(record), alerts, page, now, *others, **options)


def write_escalation(record: IncidentRecord, page: str = PAGE):
    """The Slack message about a record that needs a person."""
    return build_escalation_message(record, build_page_story(record), page)


@dataclass
class Outage:
    """An incident that a test tells on, and the subjects that people got so far."""

    incident: Incident = OPENED
    events: list[Event] = field(default_factory=list)
    known: NotifiedState | None = None
    history: PagingHistory = field(default_factory=PagingHistory)
    heard: list[str] = field(default_factory=list)

    @property
    def record(self) -> IncidentRecord:
        """The incident with its events."""
        return IncidentRecord(self.incident, tuple(self.events))

    def write(self, seconds: float, kind: EventKind, payload: JsonObject | None = None) -> None:
        """Append an event."""
        number = len(self.events) + 1
        self.events.append(
            Event(
                key=str(number), incident_id=self.incident.id, kind=kind, actor="test", clock="wall",
                occurred_at=at(seconds), payload=payload or {}, sequence=number, recorded_at=at(seconds),
                previous_hash=Digest("0" * 64), hash=Digest("0" * 64),
            )
        )  # fmt: skip
        self.history.add(PagingEvent(self.incident.id, number, kind, "test", at(seconds), payload or {}))

    def alerts(self, seconds: float, severity: Severity = "critical", service: ServiceName = CHECKOUT) -> None:
        """An alert joins."""
        self.write(
            seconds,
            "alert.grouped",
            {"name": "HighErrorRatio", "fingerprint": str(seconds), "severity": severity, "service": service},
        )
        services = tuple(dict.fromkeys((*self.incident.services, service)))
        worst = min(severity, self.incident.severity, key=("critical", "high", "medium", "low").index)
        self.incident = self.incident.model_copy(update={"services": services, "severity": worst})

    def becomes(self, seconds: float, status: IncidentStatus) -> None:
        """The status changes."""
        self.write(seconds, "incident.status_changed", {"from": self.incident.status, "to": status, "reason": "so"})
        ended = at(seconds) if status in ("resolved", "closed") else None
        self.incident = self.incident.model_copy(update={"status": status, "ended_at": ended})

    def is_diagnosed(self, seconds: float, found: Diagnosis) -> None:
        """The agents have looked at it."""
        self.write(seconds, "diagnosis.made", found.model_dump(mode="json"))

    def asks_for(self, seconds: float, plan: Plan) -> None:
        """An approval waits."""
        self.write(seconds, "plans.proposed", {"plans": [plan.model_dump(mode="json")]})
        request = ApprovalRequest(plan=plan.digest, expires_at=at(3600), reason="policy asks")
        self.write(seconds, "approval.requested", request.model_dump(mode="json"))
        self.becomes(seconds, "awaiting_approval")

    def hear(self, seconds: float) -> list[str]:
        """The subjects of the updates that people get at a time."""
        active = sorted(self.history.firing.values(), key=lambda each: SEVERITIES.index(each.condition.severity))
        decision = decide_on_update(self.known, self.incident, self.history, active, at(seconds))
        self.known = decision.known
        if decision.change is None:
            return []
        self.heard.append(
            format_incident_subject(
                decision.change, self.record, build_page_story(self.record), decision.known.severity
            )
        )
        return self.heard[-1:]

    def says(self, seconds: float, *alerts: Alert) -> str:
        """The message's text at a time."""
        return write_body(self.record, alerts, PAGE, at(seconds))
