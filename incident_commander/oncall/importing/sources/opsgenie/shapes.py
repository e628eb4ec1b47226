"""Describes the parts of Opsgenie's responses that are imported."""

from datetime import timedelta
from typing import Literal

from pydantic import AwareDatetime, ConfigDict, Field, JsonValue
from pydantic.alias_generators import to_camel

from ..parsing import Shape, ZoneName

Day = Literal["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"]
Unit = Literal["seconds", "minutes", "hours", "days"]
_MAX_AMOUNT = 1_000_000


class _Shape(Shape):
    model_config = ConfigDict(alias_generator=to_camel)


class Paging(_Shape):
    """The link to the next page of a list."""

    next: str = ""


class OpsgenieEnvelope[T](_Shape):
    """The envelope of every response."""

    data: T
    paging: Paging = Paging()
    total_count: int = 0


class OpsgenieReference(_Shape):
    """A user, team, schedule or escalation that another object refers to. The type `none` means nobody."""

    type: str = ""
    id: str = ""
    name: str = ""
    username: str = ""

    @property
    def title(self) -> str:
        """The name under which Opsgenie shows the object."""
        return self.name or self.username or self.id


class Duration(_Shape):
    """A delay."""

    time_amount: int = Field(default=0, ge=0, le=_MAX_AMOUNT)
    time_unit: Unit = "minutes"

    @property
    def length(self) -> timedelta:
        """The delay as a timedelta."""
        return timedelta(**{self.time_unit: self.time_amount})


class OpsgenieRestriction(_Shape):
    """A range of hours in every day, or in every week if it has days."""

    start_day: Day | None = None
    start_hour: int = 0
    start_min: int = 0
    end_day: Day | None = None
    end_hour: int = 0
    end_min: int = 0


class TimeRestriction(_Shape):
    """The times at which something applies. `type` says which of the other fields is in use."""

    type: Literal["", "time-of-day", "weekday-and-time-of-day"] = ""
    restriction: OpsgenieRestriction | None = None
    restrictions: list[OpsgenieRestriction] = []


class OpsgenieCondition(_Shape):
    """A condition on a field of an alert. `key` is the name of an extra property."""

    field: str
    operation: str
    key: str = ""
    expected_value: str = ""
    negated: bool = Field(default=False, alias="not")


class Criteria(_Shape):
    """The alerts to which a rule applies."""

    type: Literal["match-all", "match-any-condition", "match-all-conditions"] = "match-all"
    conditions: list[OpsgenieCondition] = []

    @property
    def in_effect(self) -> list[OpsgenieCondition]:
        """The conditions, unless the rule matches all alerts."""
        return [] if self.type == "match-all" else self.conditions


class OpsgenieUser(_Shape):
    """A user, whose `username` is an email address."""

    id: str
    username: str
    full_name: str = ""
    blocked: bool = False


class ContactStatus(_Shape):
    """Whether a contact is in use."""

    enabled: bool = True


class OpsgenieContact(_Shape):
    """An address of a user. A phone number is written as `1-4155550123`."""

    method: str
    to: str = ""
    status: ContactStatus = ContactStatus()


class NotificationStep(_Shape):
    """A step of a notification rule. Its delay counts from the first notification."""

    contact: OpsgenieContact
    send_after: Duration = Duration()
    enabled: bool = True


class NotificationRepeat(_Shape):
    """Whether a notification rule starts again after its last step."""

    enabled: bool = True


class OpsgenieNotificationRule(_Shape):
    """How a user is notified. In a list of rules, the criteria and the steps are missing."""

    id: str
    action_type: str = ""
    order: int = 0
    enabled: bool = True
    criteria: Criteria = Criteria()
    time_restriction: TimeRestriction = TimeRestriction()
    steps: list[NotificationStep] = []
    repeat: NotificationRepeat | None = None


class OpsgenieMember(_Shape):
    """A user in a team."""

    user: OpsgenieReference
    role: str = "user"


class OpsgenieTeam(_Shape):
    """A team. In a list of teams, the members are missing."""

    id: str
    name: str
    members: list[OpsgenieMember] = []

    @property
    def member_ids(self) -> tuple[str, ...]:
        """The IDs of the team's users."""
        return tuple(member.user.id for member in self.members)


class RoutingRule(_Shape):
    """A team's rule for whom an alert notifies."""

    decides_routing = True

    name: str = ""
    is_default: bool = False
    order: int = 0
    criteria: Criteria = Criteria()
    timezone: ZoneName = "UTC"
    time_restriction: TimeRestriction = TimeRestriction()
    notify: OpsgenieReference = OpsgenieReference()


class OpsgenieRotation(_Shape):
    """Participants who take turns of `length` hours, days or weeks."""

    id: str = ""
    name: str = ""
    type: str
    length: int = Field(default=1, ge=0, le=_MAX_AMOUNT)
    start_date: AwareDatetime
    end_date: AwareDatetime | None = None
    participants: list[OpsgenieReference] = []
    time_restriction: TimeRestriction = TimeRestriction()


class OpsgenieSchedule(_Shape):
    """A schedule, all of whose rotations are on call together."""

    id: str
    name: str
    timezone: ZoneName = "UTC"
    enabled: bool = True
    rotations: list[OpsgenieRotation] = []


class OpsgenieOverride(_Shape):
    """An override of some rotations, or of the whole schedule if it lists none."""

    user: OpsgenieReference
    start_date: AwareDatetime
    end_date: AwareDatetime
    rotations: list[OpsgenieReference] = []


class OpsgenieForwarding(_Shape):
    """A period in which one user's notifications go to another user."""

    from_user: OpsgenieReference
    to_user: OpsgenieReference
    start_date: AwareDatetime
    end_date: AwareDatetime | None = None


class OpsgeniePeriod(_Shape):
    """A shift in a timeline."""

    start_date: AwareDatetime
    end_date: AwareDatetime
    recipient: OpsgenieReference = OpsgenieReference(type="none")


class TimelineRotation(_Shape):
    """The shifts of one rotation."""

    periods: list[OpsgeniePeriod] = []


class FinalTimeline(_Shape):
    """The shifts of a schedule, after overrides and forwardings."""

    rotations: list[TimelineRotation] = []


class OpsgenieTimeline(_Shape):
    """A schedule as Opsgenie computes it."""

    final_timeline: FinalTimeline = FinalTimeline()


class OpsgenieEscalationRule(_Shape):
    """A step of an escalation. Its delay counts from the creation of the alert."""

    condition: str = "if-not-acked"
    notify_type: str = "default"
    delay: Duration = Duration()
    recipient: OpsgenieReference


class EscalationRepeat(_Shape):
    """How an escalation repeats. `wait_interval` is in minutes."""

    wait_interval: int = Field(default=0, ge=0, le=_MAX_AMOUNT)
    count: int = Field(default=0, ge=0)
    reset_recipient_states: bool = False
    close_alert_after_all: bool = False


class OpsgenieEscalation(_Shape):
    """An escalation policy."""

    id: str
    name: str
    rules: list[OpsgenieEscalationRule] = []
    repeat: EscalationRepeat = EscalationRepeat()


class OpsgenieIntegration(_Shape):
    """A sender or receiver of alerts."""

    name: str
    type: str = ""
    enabled: bool = True
    team_id: str = ""


class OpsgenieHeartbeat(_Shape):
    name: str
    description: str = ""
    interval: int = Field(ge=1, le=_MAX_AMOUNT)
    interval_unit: Unit = "minutes"
    enabled: bool = True
    owner_team: OpsgenieReference = OpsgenieReference()
    alert_message: str = ""
    alert_tags: list[str] = []
    alert_priority: str = "P3"


class OpsgenieHeartbeats(_Shape):
    """The list of heartbeats, which has an envelope of its own."""

    heartbeats: list[JsonValue] = []


class OpsgeniePolicy(_Shape):
    """An alert policy or a notification policy."""

    name: str
    enabled: bool = True


class OpsgenieMaintenance(_Shape):
    """A period in which integrations or policies are switched."""

    id: str
    description: str = ""
    status: str = ""
