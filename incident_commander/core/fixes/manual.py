"""Defines manual interventions: silences, hints for the diagnosis, and orders to run an action."""

from datetime import datetime
from typing import Literal, Self

from pydantic import Field

from ..alert import Severity, is_worse
from ..base import IncidentId, UtcDatetime, Value
from ..incident import Incident
from ..oncall.matchers import Matchers, parse_matchers
from ..privacy.redaction import redact_secrets, redact_text
from .plan import ApprovalAnswer, Plan

CLOSED_BY = "closed by"
"""The prefix of the status reason when a person closed an incident."""

ORDER_RUNNER = "gate"
"""The actor of a `round.opened` that only runs an order. Workers of 0.5 would reject a new field or reason for that."""


Closure = Literal["false_alarm", "fixed_by_hand", "duplicate"]
HintKind = Literal["look_at", "rule_out", "ignore_change"]


class SilencedIncident(Value):
    """A snapshot of an incident, taken when a person silenced it.

    An empty string in `services` means that the incident had alerts without a service.
    """

    id: IncidentId
    title: str
    severity: Severity
    services: tuple[str, ...]


class Silence(Value):
    """A period in which matching alerts notify nobody and trigger no action.

    This is the payload of `silence.set` and `silence.ended`.

    An alert is silenced if it matches all `matchers` and all of the non-empty fields among `alert`, `service` and
    `environment`. A silence with an `incident` covers only that incident, and only until the incident becomes more
    severe or spreads to other services. Its `alert` is empty, or is the masked name of a declaration.

    Attributes:
        patterns: Whether `alert`, `service` and `environment` are read like the patterns of a route. It is false in
            silences that an earlier version stored, which match only these exact names.
        within: The only service that the silence can cover, if its author's role is limited to certain services.
    """

    id: str
    alert: str = ""
    service: str = ""
    environment: str = ""
    matchers: Matchers = Field(default=(), exclude_if=lambda matchers: not matchers)
    patterns: bool = Field(default=False, exclude_if=lambda patterns: not patterns)
    within: str = Field(default="", exclude_if=lambda service: not service)
    starts_at: UtcDatetime
    ends_at: UtcDatetime
    by: str
    reason: str
    incident: SilencedIncident | None = None

    @property
    def services(self) -> tuple[str, ...]:
        """The services that a person must have access to in order to see or end this silence."""
        return self.incident.services if self.incident else (find_silenced_service(self.service, self.matchers),)

    @property
    def subject(self) -> str:
        """A short description of the alerts or the incident that this silence covers."""
        if self.incident:
            return self.incident.title
        parts = (
            self.alert or "All alerts",
            self.service and f"of {self.service}",
            self.environment and f"in {self.environment}",
            self.matchers and f"with {', '.join(self.matchers)}",
        )
        return " ".join(part for part in parts if part)

    def mask(self, *, keep_contacts: bool = False) -> Self:
        """Return a copy for display. The stored silence keeps the values that it matches, and they may be secret."""
        mask_value = redact_secrets if keep_contacts else redact_text
        fields = {name: mask_value(getattr(self, name)) for name in ("alert", "service", "environment")}
        matchers = tuple(map(mask_value, self.matchers))
        incident = self.incident and self.incident.updated({"title": redact_text(self.incident.title)})
        return self.model_copy(
            update=fields | {"matchers": matchers, "reason": redact_secrets(self.reason), "incident": incident}
        )

    def applies_to(self, incident: Incident) -> bool:
        """Return whether this silence can apply to the alerts of the given incident."""
        own = self.incident
        return own is None or (own.id == incident.id and not is_worse(incident.severity, own.severity))

    def matches(self, alert: str, service: str, environment: str) -> bool:
        """Return whether a silence without `patterns` matches an alert's exact names, ignoring case."""
        if self.incident:
            is_its_alert = not self.alert or self.alert == redact_text(alert)
            return is_its_alert and service.lower() in map(str.lower, self.incident.services)
        pairs = ((self.alert, alert), (self.service, service), (self.environment, environment))
        return all(wanted.lower() == given.lower() for wanted, given in pairs if wanted)

    def holds(self, now: datetime) -> bool:
        """Return whether this silence is active at the time `now`."""
        return self.starts_at <= now < self.ends_at


def find_silenced_service(service: str, matchers: tuple[str, ...]) -> str:
    """Return the service that a silence names in its field or in a matcher, or an empty string if it names none."""
    named = (each.value for each in parse_matchers(matchers) if (each.label, each.operator) == ("service", "="))
    return service or next(named, "")


class Hint(Value):
    """A hint that a person gave for the diagnosis. `subject` is the service or change that the hint is about.

    This is the payload of `hint.given` and `hint.withdrawn`.
    """

    kind: HintKind
    subject: str
    by: str

    @property
    def text(self) -> str:
        """The hint as text, such as `rule out checkout`."""
        return f"{self.kind.replace('_', ' ')} {self.subject}"


class Order(Value):
    """A person's order to run a plan. The order takes the place of a vote by the agents.

    This is the payload of `order.given` and `order.accepted`. If its plan `is_by_hand`, it is only verified.

    Attributes:
        signature: The signature of the bytes in `signed`. It is made with the installation's key after the person has
            been authenticated.
        round: The only round in which the order may run. It is 0 until the response workflow has accepted the order.
        proposal: The number of the model's investigation that proposed the plan, or None if the person chose it.
    """

    incident_id: IncidentId
    plan: Plan
    by: str
    reason: str
    given_at: UtcDatetime
    expires_at: UtcDatetime
    signature: str = ""
    round: int = 0
    proposal: int | None = Field(default=None, exclude_if=lambda number: number is None)

    @property
    def signed(self) -> bytes:
        """The bytes that are signed."""
        return b"order " + self.model_copy(update={"signature": "", "round": 0}).canonical()

    @property
    def is_approved_proposal(self) -> bool:
        """Whether the person approved a model's proposal. To them it is an approval, so no text calls it an order."""
        return self.proposal is not None

    @property
    def announcement(self) -> str:
        """A sentence that says who has decided on the fix."""
        if self.plan.is_by_hand:
            return f"{self.by} reported running the command by hand."
        return f"{self.by} approved the model's fix." if self.is_approved_proposal else f"{self.by} ordered a fix."

    @property
    def approval(self) -> ApprovalAnswer:
        """An approval attributed to the person who gave the order, for use if the policy requires approval."""
        return ApprovalAnswer(
            answer="approved", by=self.by, reason=self.reason, answered_at=self.given_at, plan=self.plan.digest
        )
