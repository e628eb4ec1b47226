"""Describes the parts of PagerDuty's responses that are imported."""

from datetime import time
from typing import Annotated, Generic, TypeVar

from pydantic import AfterValidator, AliasChoices, AliasPath, AwareDatetime, Field, JsonValue

from .....ingest.sources.pagerduty import integration
from .....paging.sent_fields import KEY_DIGITS
from ..reading import Shape, ZoneName

_MAX_SECONDS = 10**9
_MAX_MINUTES = 10**7
_LISTS = (
    "users",
    "teams",
    "schedules",
    "overrides",
    "escalation_policies",
    "services",
    "orchestrations",
    "rulesets",
    "maintenance_windows",
)

KeyHash = Annotated[str, AfterValidator(lambda key: integration(key)[:KEY_DIGITS] if key else "")]
"""The start of a routing key's SHA-256 hash, as it is stored with alerts. The key itself is discarded."""


class Reference(Shape):
    """An object, or a reference to one. Its `type` has the suffix `_reference` if it is not included."""

    id: str
    type: str = ""
    name: str = ""
    summary: str = ""

    @property
    def kind(self) -> str:
        """The type of the object."""
        return self.type.removesuffix("_reference")

    @property
    def title(self) -> str:
        """The name under which PagerDuty shows the object."""
        return self.name or self.summary or self.id


T = TypeVar("T")


class Page(Shape, Generic[T]):
    """A page of any list."""

    entries: list[T] = Field(validation_alias=AliasChoices(*_LISTS))
    more: bool = False
    total: int = 0


class ContactMethod(Reference):
    """An address of a user. A phone number is stored without its country code."""

    address: str = ""
    country_code: int | None = None
    blacklisted: bool = False


class NotificationRule(Shape):
    """When a contact is notified, counted from the assignment of the incident."""

    start_delay_in_minutes: int = Field(default=0, ge=0, le=_MAX_MINUTES)
    urgency: str = "high"
    contact_method: ContactMethod | None = None


class User(Reference):
    """A user. Deleted users are not listed."""

    email: str = ""
    contact_methods: list[ContactMethod] = []
    notification_rules: list[NotificationRule] = []
    teams: list[Reference] = []


class Entry(Shape):
    """A shift or an override."""

    user: Reference
    start: AwareDatetime
    end: AwareDatetime | None = None


class Restriction(Shape):
    """Hours in every day, or in every week from the day `start_day_of_week`, where 1 is Monday."""

    type: str
    start_time_of_day: time
    duration_seconds: int = Field(ge=0)
    start_day_of_week: int = 1


class LayerUser(Shape):
    """A turn in a layer."""

    user: Reference


class Rendered(Shape):
    """The shifts that PagerDuty has computed for the requested period."""

    rendered_schedule_entries: list[Entry] = []


class Layer(Rendered):
    """A layer, which takes effect at `start` and counts its turns from `rotation_virtual_start`."""

    name: str = ""
    start: AwareDatetime
    end: AwareDatetime | None = None
    rotation_virtual_start: AwareDatetime
    rotation_turn_length_seconds: int = Field(gt=0, le=_MAX_SECONDS)
    users: list[LayerUser] = []
    restrictions: list[Restriction] = []


class Schedule(Reference):
    """A schedule. The layer with the highest priority comes first."""

    time_zone: ZoneName
    schedule_layers: list[Layer] = []
    final_schedule: Rendered | None = None


class ScheduleAnswer(Shape):
    """The response for one schedule."""

    schedule: Schedule


class Strategy(Shape):
    """How a level assigns an incident."""

    type: str = ""


class EscalationRule(Shape):
    """A level of an escalation policy. Its delay is the wait before the next level."""

    escalation_delay_in_minutes: int = Field(ge=0, le=_MAX_MINUTES)
    targets: list[Reference] = []
    escalation_rule_assignment_strategy: Strategy | str = ""

    @property
    def is_round_robin(self) -> bool:
        """Whether the targets take turns. The API's description has a text here, and its SDKs have an object."""
        strategy = self.escalation_rule_assignment_strategy
        return (strategy if isinstance(strategy, str) else strategy.type) == "round_robin"


class EscalationPolicy(Reference):
    """An escalation policy."""

    escalation_rules: list[EscalationRule] = []
    num_loops: int = Field(default=0, ge=0)


class Urgency(Shape):
    """The urgency of a service's incidents: `high`, `low` or `severity_based`."""

    urgency: str = "high"


class UrgencyRule(Urgency):
    """A constant urgency, or one that depends on the support hours."""

    type: str = "constant"
    during_support_hours: Urgency = Urgency()
    outside_support_hours: Urgency = Urgency()


class SupportHours(Shape):
    """The support hours of a service. Day 1 is Monday."""

    time_zone: ZoneName
    days_of_week: list[int] = []
    start_time: time
    end_time: time


class Integration(Shape):
    """A sender of events to a service or an orchestration."""

    key_hash: KeyHash = Field(
        default="", validation_alias=AliasChoices("integration_key", AliasPath("parameters", "routing_key"))
    )


class Service(Reference):
    """A service."""

    status: str = "active"
    escalation_policy: Reference
    integrations: list[Integration] = []
    incident_urgency_rule: UrgencyRule = UrgencyRule()
    support_hours: SupportHours | None = None
    scheduled_actions: list[JsonValue] = []
    acknowledgement_timeout: int = 0
    auto_resolve_timeout: int = 0


class Orchestration(Reference):
    """An event orchestration. In a list of orchestrations, the integrations are missing."""

    integrations: list[Integration] = []


class OrchestrationAnswer(Shape):
    """The response for one orchestration."""

    orchestration: Orchestration


class Expression(Shape):
    """A condition in the PagerDuty Condition Language."""

    expression: str


class Actions(Shape):
    """Where a router sends an event. `route_to` is the ID of a service, or `unrouted`."""

    route_to: str = ""


class EventRule(Shape):
    """A rule of an orchestration, which applies if any of its conditions holds, or if it has none."""

    label: str = ""
    disabled: bool = False
    conditions: list[Expression] = []
    actions: Actions = Actions()


class RuleSet(Shape):
    """A list of rules."""

    rules: list[EventRule] = []


class Path(Shape):
    """The router of an orchestration, or the rules that change events before or after it."""

    sets: list[RuleSet] = []
    catch_all: EventRule = EventRule()

    @property
    def rules(self) -> list[EventRule]:
        """The enabled rules, without the catch-all rule."""
        return [rule for each in self.sets for rule in each.rules if not rule.disabled]


class PathAnswer(Shape):
    """The response for one path of an orchestration."""

    orchestration_path: Path


class MaintenanceWindow(Reference):
    """A period in which some services create no incidents."""

    description: str = ""
    services: list[Reference] = []
