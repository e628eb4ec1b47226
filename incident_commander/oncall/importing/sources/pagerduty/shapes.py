"""Describes the parts of PagerDuty's responses that are imported."""

from datetime import time
from typing import Annotated, Literal

from pydantic import AfterValidator, AliasChoices, AliasPath, AwareDatetime, Field, JsonValue

from incident_commander.alerts.sources.pagerduty import hash_routing_key
from incident_commander.oncall.sent_fields import KEY_DIGITS

from ..parsing import Shape, ZoneName

_MAX_SECONDS = 10**9
_MAX_MINUTES = 10**7
_MAX_SHIFTS_IN_TURN = 10**4
_LISTS = (
    "users",
    "teams",
    "schedules",
    "overrides",
    "escalation_policies",
    "services",
    "orchestrations",
    "rulesets",
    "rules",
    "maintenance_windows",
    "incidents",
    "alerts",
    "webhook_subscriptions",
)

KeyHash = Annotated[str, AfterValidator(lambda key: hash_routing_key(key)[:KEY_DIGITS] if key else "")]
"""The start of a routing key's SHA-256 hash, as it is stored with alerts. The key itself is discarded."""


class PagerDutyReference(Shape):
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


class PagerDutyPage(Shape):
    """A page of any list."""

    entries: list[JsonValue] = Field(validation_alias=AliasChoices(*_LISTS))
    more: bool = False
    total: int = 0


class PagerDutyEnvelope(Shape):
    """The response for one object."""

    entry: dict[str, JsonValue] = Field(
        validation_alias=AliasChoices("schedule", "orchestration", "orchestration_path")
    )


class ContactMethod(PagerDutyReference):
    """An address of a user. A phone number is stored without its country code."""

    address: str = ""
    country_code: int | None = None
    blacklisted: bool = False


class PagerDutyNotificationRule(Shape):
    """When a contact is notified, counted from the assignment of the incident."""

    start_delay_in_minutes: int = Field(default=0, ge=0, le=_MAX_MINUTES)
    urgency: str = "high"
    contact_method: ContactMethod | None = None


class PagerDutyUser(PagerDutyReference):
    """A user. Deleted users are not listed."""

    email: str = ""
    contact_methods: list[ContactMethod] = []
    notification_rules: list[PagerDutyNotificationRule] = []
    teams: list[PagerDutyReference] = []


class PagerDutyScheduleEntry(Shape):
    """A shift or an override."""

    user: PagerDutyReference
    start: AwareDatetime
    end: AwareDatetime | None = None


class PagerDutyRestriction(Shape):
    """Hours in every day, or in every week from the day `start_day_of_week`, where 1 is Monday."""

    type: Literal["daily_restriction", "weekly_restriction"]
    start_time_of_day: time
    duration_seconds: int = Field(ge=0)
    start_day_of_week: int = 1


class LayerUser(Shape):
    """A turn in a layer."""

    user: PagerDutyReference


class Rendered(Shape):
    """The shifts that PagerDuty has computed for the requested period."""

    rendered_schedule_entries: list[PagerDutyScheduleEntry] = []


class PagerDutyLayer(Shape):
    """A layer, which takes effect at `start` and counts its turns from `rotation_virtual_start`."""

    name: str = ""
    start: AwareDatetime
    end: AwareDatetime | None = None
    rotation_virtual_start: AwareDatetime
    rotation_turn_length_seconds: int = Field(gt=0, le=_MAX_SECONDS)
    users: list[LayerUser] = []
    restrictions: list[PagerDutyRestriction] = []


class PagerDutySchedule(PagerDutyReference):
    """A schedule. The layer with the highest priority comes first."""

    time_zone: ZoneName = "UTC"
    schedule_layers: list[PagerDutyLayer] = []
    final_schedule: Rendered | None = None


class PagerDutyMember(Shape):
    """A user in a shift-based schedule, or a place that is left empty."""

    user_id: str = ""

    @property
    def people(self) -> tuple[str, ...]:
        """The user's ID, if there is one."""
        return (self.user_id,) if self.user_id else ()


class Staffing(Shape):
    """The members of an event, who either take turns or are on call together."""

    type: str = ""
    shifts_per_member: int = Field(default=1, ge=1, le=_MAX_SHIFTS_IN_TURN)
    members: list[PagerDutyMember] = []

    @property
    def everybody(self) -> tuple[str, ...]:
        """The IDs of all users."""
        return tuple(dict.fromkeys(person for each in self.members for person in each.people))

    @property
    def turns(self) -> tuple[tuple[str, ...], ...]:
        """The IDs of the users in each turn."""
        if self.type == "rotating_member_assignment_strategy":
            return tuple(each.people for each in self.members)
        return (self.everybody,)


class ZonedTime(Shape):
    """A time, and the zone in which it recurs."""

    date_time: AwareDatetime
    time_zone: ZoneName


class PagerDutyShiftEvent(PagerDutyReference):
    """A shift from `start_time` to `end_time` that recurs by the rules of RFC 5545."""

    start_time: ZonedTime
    end_time: ZonedTime
    effective_since: AwareDatetime
    effective_until: AwareDatetime | None = None
    recurrence: list[str] = []
    assignment_strategy: Staffing = Staffing()


class ShiftRotation(PagerDutyReference):
    """Events that do not overlap."""

    events: list[PagerDutyShiftEvent] = []


class AssignmentSource(Shape):
    """Whether a computed shift comes from a rotation or a custom shift, or from an override of one."""

    type: str = ""


class PagerDutyAssignment(Shape):
    """A computed shift of a shift-based schedule."""

    start_time: AwareDatetime
    end_time: AwareDatetime
    member: PagerDutyMember = PagerDutyMember()
    source: AssignmentSource = AssignmentSource()


class Computed(Shape):
    """The shifts of a shift-based schedule in the requested period."""

    computed_shift_assignments: list[PagerDutyAssignment] = []


class ShiftSchedule(PagerDutyReference):
    """A shift-based schedule."""

    time_zone: ZoneName = "UTC"
    rotations: list[ShiftRotation] = []
    final_schedule: Computed | None = None


class ShiftOverride(PagerDutyReference):
    """An override in a shift-based schedule. It has no rotation if it belongs to a custom shift."""

    rotation_id: str = ""
    start_time: AwareDatetime
    end_time: AwareDatetime
    overridden_member: PagerDutyMember = PagerDutyMember()
    overriding_member: PagerDutyMember = PagerDutyMember()


class PagerDutyAssignmentStrategy(Shape):
    """How a level assigns an incident."""

    type: str = ""


class PagerDutyEscalationRule(Shape):
    """A level of an escalation policy. Its delay is the wait before the next level."""

    escalation_delay_in_minutes: int = Field(ge=0, le=_MAX_MINUTES)
    targets: list[PagerDutyReference] = []
    escalation_rule_assignment_strategy: PagerDutyAssignmentStrategy | str = ""

    @property
    def is_round_robin(self) -> bool:
        """Whether the targets take turns. The API's description has a text here, and its SDKs have an object."""
        strategy = self.escalation_rule_assignment_strategy
        return (strategy if isinstance(strategy, str) else strategy.type) == "round_robin"


class EscalationPolicy(PagerDutyReference):
    escalation_rules: list[PagerDutyEscalationRule] = []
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


class PagerDutyIntegration(Shape):
    """A sender of events to a service or an orchestration."""

    id: str = ""
    type: str = ""
    key_hash: KeyHash = Field(
        default="", validation_alias=AliasChoices("integration_key", AliasPath("parameters", "routing_key"))
    )


class WebhookSubscription(PagerDutyReference):
    description: str = ""
    active: bool = True


class PagerDutyService(PagerDutyReference):
    status: str = "active"
    escalation_policy: PagerDutyReference
    integrations: list[PagerDutyIntegration] = []
    incident_urgency_rule: UrgencyRule = UrgencyRule()
    support_hours: SupportHours | None = None
    scheduled_actions: list[JsonValue] = []
    acknowledgement_timeout: int = 0
    auto_resolve_timeout: int = 0


class Orchestration(PagerDutyReference):
    """An event orchestration. In a list of orchestrations, the integrations are missing."""

    integrations: list[PagerDutyIntegration] = []


class PagerDutyExpression(Shape):
    """A condition in the PagerDuty Condition Language."""

    expression: str


class DynamicRoute(Shape):
    """Finds the name or the ID of a service in a field of the event."""

    source: str
    regex: str = ""
    lookup_by: str = ""


class PagerDutyEventActions(Shape):
    """The actions of an orchestration or a ruleset that change an event."""

    severity: JsonValue = None
    event_action: JsonValue = None
    extractions: list[JsonValue] = []

    @property
    def changes_event(self) -> bool:
        """Whether there is any such action."""
        return bool(self.severity or self.event_action or self.extractions)


class Actions(PagerDutyEventActions):
    """What an orchestration's rule does. In a router, `route_to` is the ID of a service, or `unrouted`."""

    route_to: str = ""
    dynamic_route_to: DynamicRoute | None = None
    escalation_policy: str = ""


class PagerDutyEventRule(Shape):
    """A rule of an orchestration, which applies if any of its conditions holds, or if it has none."""

    label: str = ""
    disabled: bool = False
    conditions: list[PagerDutyExpression] = []
    actions: Actions = Actions()


class PagerDutyRuleSet(Shape):
    """A list of rules."""

    rules: list[PagerDutyEventRule] = []


class Path(Shape):
    """The router of an orchestration, or the rules that change events before or after it."""

    sets: list[PagerDutyRuleSet] = []
    catch_all: PagerDutyEventRule = PagerDutyEventRule()

    @property
    def rules(self) -> list[PagerDutyEventRule]:
        """The enabled rules, without the catch-all rule."""
        return [rule for each in self.sets for rule in each.rules if not rule.disabled]

    @property
    def changes_events(self) -> bool:
        """Whether any rule may change an event, so that later rules see other fields than those that were sent."""
        return bool(self.unread) or any(each.actions.changes_event for each in (*self.rules, self.catch_all))


class Ruleset(PagerDutyReference):
    """A ruleset, which is the predecessor of an orchestration."""

    routing_keys: list[KeyHash] = []


class Operands(Shape):
    """The path of a field, and the value that it is compared with."""

    path: str = ""
    value: str = Field(default="", coerce_numbers_to_str=True)


class Subcondition(Shape):
    """A comparison in a ruleset."""

    operator: str
    parameters: Operands = Operands()

    @property
    def text(self) -> str:
        """The comparison as the report shows it."""
        return f"{self.parameters.path} {self.operator} {self.parameters.value}".strip()


class Subconditions(Shape):
    """Comparisons that are joined by `and` or by `or`."""

    operator: Literal["and", "or"] = "and"
    subconditions: list[Subcondition] = []


class Destination(Shape):
    """The ID of the service to which a ruleset sends an event."""

    value: str = ""


class Suppression(Shape):
    """Whether a ruleset suppresses events. With a threshold, it does so only until that many have arrived."""

    value: bool = False
    threshold_value: int = 0

    @property
    def is_permanent(self) -> bool:
        """Whether no number of events pages anybody."""
        return self.value and not self.threshold_value


class RulesetActions(PagerDutyEventActions):
    """What a ruleset's rule does."""

    route: Destination = Destination()
    suppress: Suppression = Suppression()


class RulesetRule(Shape):
    """A rule of a ruleset. The first one that matches applies."""

    decides_routing = True

    position: int = 0
    disabled: bool = False
    catch_all: bool = False
    conditions: Subconditions = Subconditions()
    time_frame: dict[str, JsonValue] = {}
    actions: RulesetActions = RulesetActions()


class MaintenanceWindow(PagerDutyReference):
    """A period in which some services create no incidents."""

    description: str = ""
    services: list[PagerDutyReference] = []
