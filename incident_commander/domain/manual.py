"""What people decide by hand: silences, hints to the diagnosis, and orders to run an action."""

from datetime import datetime
from typing import Literal

from .alert import Severity, is_worse
from .base import IncidentId, UtcDatetime, Value
from .incident import Incident
from .plan import ApprovalAnswer, Plan

Closure = Literal["false_alarm", "fixed_by_hand", "duplicate"]
HintKind = Literal["look_at", "rule_out", "ignore_change"]


class SilencedIncident(Value):
    """An incident as it was when a person silenced it. `services` has an empty name for alerts without a service."""

    id: IncidentId
    title: str
    severity: Severity
    services: tuple[str, ...]


class Silence(Value):
    """A time in which some alerts notify nobody and start no action: payload of `silence.set` and `silence.ended`.

    An alert is silenced if it matches each of `alert`, `service` and `environment` that is not empty. A silence
    with an `incident` covers only that one, and only while it has not become more severe or spread to other services.
    """

    id: str
    alert: str = ""
    service: str = ""
    environment: str = ""
    starts_at: UtcDatetime
    ends_at: UtcDatetime
    by: str
    reason: str
    incident: SilencedIncident | None = None

    @property
    def services(self) -> tuple[str, ...]:
        """The services for which a person needs rights to see or end it."""
        return self.incident.services if self.incident else (self.service,)

    @property
    def subject(self) -> str:
        """What it silences, in words."""
        if self.incident:
            return self.incident.title
        parts = (
            self.alert or "All alerts",
            self.service and f"of {self.service}",
            self.environment and f"in {self.environment}",
        )
        return " ".join(part for part in parts if part)

    def applies_to(self, incident: Incident) -> bool:
        """Whether it can silence alerts of this incident."""
        own = self.incident
        return own is None or (own.id == incident.id and not is_worse(incident.severity, own.severity))

    def matches(self, alert: str, service: str, environment: str) -> bool:
        """Whether it is about the alerts with this name, service and environment, in any letter case."""
        if self.incident:
            return service.lower() in map(str.lower, self.incident.services)
        pairs = ((self.alert, alert), (self.service, service), (self.environment, environment))
        return all(wanted.lower() == given.lower() for wanted, given in pairs if wanted)

    def holds(self, now: datetime) -> bool:
        """Whether it is in force."""
        return self.starts_at <= now < self.ends_at


class Hint(Value):
    """A hint to the diagnosis: payload of `hint.given` and `hint.withdrawn`. `subject` is a service, or a change."""

    kind: HintKind
    subject: str
    by: str

    @property
    def text(self) -> str:
        """The hint in words."""
        return f"{self.kind.replace('_', ' ')} {self.subject}"


class Order(Value):
    """A person's order to run a plan, in the place of a certificate: payload of `order.given` and `order.accepted`.

    Attributes:
        signature: Of `signed`, by the installation's key, made after the person was authenticated.
        round: The one round in which it runs; 0 until the response has accepted it.
    """

    incident_id: IncidentId
    plan: Plan
    by: str
    reason: str
    given_at: UtcDatetime
    expires_at: UtcDatetime
    signature: str = ""
    round: int = 0

    @property
    def signed(self) -> bytes:
        """The message of the signature."""
        return b"order " + self.model_copy(update={"signature": "", "round": 0}).canonical()

    @property
    def approval(self) -> ApprovalAnswer:
        """The order as its giver's approval, for a policy that asks for one."""
        return ApprovalAnswer(
            answer="approved", by=self.by, reason=self.reason, answered_at=self.given_at, plan=self.plan.digest
        )
