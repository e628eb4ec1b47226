"""Describes an organisation in another on-call tool, in terms that do not depend on the tool.

Each importer produces an `Organisation`, and the conversion reads nothing else. Objects refer to each other by the IDs
that the tool gave them. A reference can point to an object that does not exist, such as a deleted user.
"""

from datetime import timedelta
from typing import Annotated, Literal

from pydantic import Field, PlainSerializer

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.core.alert import Alert, Severity
from incident_commander.core.base import UtcDatetime, Value

from ..channels.addresses import Method

FindingKind = Literal["person", "team", "schedule", "escalation", "rule", "heartbeat", "account", "missing"]
"""What a finding is about. `missing` is a feature that the old tool uses, and that Incident Commander does not have."""


class ImportFinding(Value):
    """Something that could not be converted exactly, for the import's report.

    Attributes:
        subject: The object's name in the old tool.
        problem: A sentence that says what was not converted, and what happens instead.
        advice: A sentence that says what to do about it.
        affects_paging: Whether somebody could miss a page or get a wrong one, unless the advice is followed.
        left_out: The ID of the user, if the finding says that a user was not imported.
        loses_routing: Whether a routing rule or a step was lost without a trace, so that no mute can be trusted.
    """

    kind: FindingKind
    subject: str
    problem: str
    advice: str
    affects_paging: bool = True
    left_out: str = ""
    loses_routing: bool = False


class ImportedContact(Value):
    """One way in which a person is notified.

    Attributes:
        address: A phone number with its country code, such as `+14155550123`, or an email address. It is empty for a
            push to the old tool's app, and for a call or a text whose number the tool does not show.
        after: The time since the person's first notification.
    """

    method: Method | Literal["push"]
    address: str = ""
    after: timedelta = timedelta()


class ImportedPerson(Value):
    """A user who can be paged. Deleted and blocked users are left out.

    Attributes:
        aliases: The person's other names, such as a user name or a Slack user ID.
        urgent_contacts: What replaces `contacts` in a step that uses urgent rules, if the person has such rules.
    """

    id: str
    name: str
    email: str = ""
    aliases: tuple[str, ...] = ()
    contacts: tuple[ImportedContact, ...] = ()
    urgent_contacts: tuple[ImportedContact, ...] = ()


class ImportedTeam(Value):
    """A group of people. `members` holds their IDs."""

    id: str
    name: str
    members: tuple[str, ...] = ()


class WeeklyWindow(Value):
    """A time range in every week, in minutes after Monday 00:00 local time.

    The start is within the week. The end is exclusive and after the start, so it can be in the following week.
    """

    start_minute: int
    end_minute: int
    time_zone: str


class ImportedRotation(Value):
    """People who take turns being on call.

    Attributes:
        level: The rotation's priority. Rotations of the same level are on call together, and hide lower levels.
        turns: The IDs of the people in each turn. Nobody from this rotation is on call during an empty turn.
        first_turn_at: A time at which the first of `turns` begins. Turns are counted from here.
        starts_at: When the rotation takes effect, if that differs from `first_turn_at`.
        time_zone: The zone in which handovers keep their time of day. It is UTC if they ignore daylight saving time.
        windows: The times at which the rotation applies. Without any, it always applies.
        skips_uncovered_days: Whether a rotation of whole days counts only the days that have a window.
        alternatives: Other readings that the tool's API allows. The one that fits the final shifts best is imported.
    """

    name: str
    level: int = 0
    turns: tuple[tuple[str, ...], ...]
    turn_length: timedelta
    first_turn_at: UtcDatetime
    starts_at: UtcDatetime | None = None
    ends_at: UtcDatetime | None = None
    time_zone: str
    windows: tuple[WeeklyWindow, ...] = ()
    skips_uncovered_days: bool = False
    alternatives: tuple[ImportedRotation, ...] = ()


class ImportedOverride(Value):
    """A period in which other people are on call. Of two overlapping overrides, the later one in the list applies.

    Attributes:
        people: The IDs of those who are on call instead. It is empty if nobody is.
        replaces: The ID of the only person who is replaced, as in a shift swap.
        rotations: The names of the only rotations that are replaced. Without these two, everybody is replaced.
    """

    people: tuple[str, ...]
    starts_at: UtcDatetime
    ends_at: UtcDatetime
    replaces: str | None = None
    rotations: tuple[str, ...] = ()


class ImportedShift(Value):
    """A period in which the old tool says that a person is on call. `name` is how it shows that person."""

    person: str
    name: str = ""
    starts_at: UtcDatetime
    ends_at: UtcDatetime


class ImportedSchedule(Value):
    """An on-call schedule.

    Attributes:
        ical: The URL of the calendar that holds the shifts, if there are no rotations. It is not fetched.
        final_shifts: The old tool's own result for the period of the comparison, or None if it could not provide one.
        unread: What could not be read. If an earlier import brought that part, it stays as it is.
    """

    id: str
    name: str
    time_zone: str
    rotations: tuple[ImportedRotation, ...] = ()
    overrides: tuple[ImportedOverride, ...] = ()
    ical: str = ""
    ical_overrides: str = ""
    final_shifts: tuple[ImportedShift, ...] | None = None
    unread: Literal["nothing", "overrides", "everything"] = "nothing"


class ImportedTarget(Value):
    """Whom an escalation step pages.

    `team` is every member of a team, and `next_on_call` is the person whose turn in a schedule comes next.
    """

    kind: Literal["person", "team", "schedule", "next_on_call"]
    id: str


class AlertThreshold(Value):
    """The number of alerts that must arrive within a period."""

    min_alerts: int
    within: timedelta


class ImportedStep(Value):
    """A step of an escalation. It waits for its time, then for its threshold, and then for its windows.

    Attributes:
        after: The time since the alert, not since the previous step. Waits for thresholds and windows do not count.
        takes_turns: Whether each escalation pages only the next of the targets.
        rules: Which of each person's contacts are used. By default, the alert's severity decides.
    """

    after: timedelta
    targets: tuple[ImportedTarget, ...]
    threshold: AlertThreshold | None = None
    windows: tuple[WeeklyWindow, ...] = ()
    takes_turns: bool = False
    rules: Literal["urgent", "ordinary"] | None = None


class ImportedEscalation(Value):
    """The steps that are paged until somebody acknowledges. Without steps, it pages nobody on purpose.

    Attributes:
        unlisted_people: Those whom it also pages, but whom the API does not list, such as `a Slack user group`.
        repeats: How many times the steps are repeated.
        repeats_after: The wait between the last step and a repetition.
        is_complete: Whether every step was understood. If not, a finding explains it, and it never becomes a mute.
        pages_any_severity: Whether the steps are the same for alerts of every severity.
        has_exact_times: Whether steps and repetitions keep their times, whoever the earlier steps have paged.
    """

    id: str
    name: str
    steps: tuple[ImportedStep, ...]
    unlisted_people: tuple[str, ...] = ()
    repeats: int = 0
    repeats_after: timedelta | None = None
    is_complete: bool = True
    pages_any_severity: bool = False
    has_exact_times: bool = False


class ImportedCondition(Value):
    """A condition on a label, as Incident Commander reads it from the alert. `service` is the alert's service.

    A regular expression has the RE2 syntax, and must match the whole value.
    """

    label: str
    operator: Literal["=", "!=", "=~", "!~"]
    value: str


class ImportedRule(Value):
    """A routing rule. The first rule that matches an alert applies. Alternatives are written as consecutive rules.

    Attributes:
        id: The rule's ID in the old tool, if it has one. Alternatives share it.
        scope: The conditions that identify the rule's owner in the old tool, such as a team, service or integration.
        conditions: The rule's own conditions that were understood. All of them must hold.
        unknown_conditions: Further conditions that were not understood, as the old tool shows them.
        suggested_matchers: For an unknown condition, matchers that probably mean the same, separated by commas. They
            are only a guess, so they are never saved unless a person confirms them.
        severities: The severities that the rule is limited to, if any.
        windows: The times that the rule is limited to, if any.
        escalation: The ID of the escalation, or None if the rule notifies nobody on purpose.
        acknowledgement_timeout: The time after which an acknowledged alert pages again, if there is one.
    """

    name: str
    id: str = ""
    scope: tuple[ImportedCondition, ...] = ()
    conditions: tuple[ImportedCondition, ...] = ()
    unknown_conditions: tuple[str, ...] = ()
    suggested_matchers: dict[str, str] = Field(default_factory=dict, exclude_if=lambda suggested: not suggested)
    severities: tuple[Severity, ...] | None = None
    windows: tuple[WeeklyWindow, ...] = ()
    escalation: str | None
    acknowledgement_timeout: timedelta | None = None


class HeartbeatToImport(Value):
    """A job that pings regularly. `labels` are given to the alert that fires when it stops, so that it is routed."""

    name: str
    interval: timedelta
    description: str = ""
    message: str = ""
    severity: Severity = "high"
    tags: tuple[str, ...] = ()
    labels: dict[str, str] = {}
    is_enabled: bool = True


def _dump_for_routing(alert: Alert) -> dict[str, object]:
    """Keep the fields that routes match but that an alert's JSON omits. A preview is computed again from this JSON."""
    return alert.model_dump(mode="json") | {"originals": alert.originals, "assumes_severity": alert.assumes_severity}


class RecentAlert(Value):
    """An alert that the old tool has routed.

    Attributes:
        alerts: What Incident Commander reads from the same request. It is empty if the request cannot be rebuilt.
        can_arrive: Whether its sender can reach Incident Commander. An email cannot.
        sender, rule_id: The IDs of the integration and the rule, if the tool reveals them.
        escalation: The ID of the escalation that it took, or None if it took none.
        escalates: Whether it could go beyond the first step of that escalation.
        times_sent: How often it was sent, if the tool reveals it.
        notified: The IDs of the users who were notified, for a tool that reveals them instead of the escalation.
    """

    title: str
    at: UtcDatetime
    alerts: tuple[Annotated[Alert, PlainSerializer(_dump_for_routing)], ...]
    can_arrive: bool = True
    sender: str = ""
    rule_id: str = ""
    escalation: str | None = None
    escalates: bool = True
    times_sent: int | None = None
    notified: tuple[str, ...] | None = None

    def can_reach(self, min_alerts: int) -> bool:
        """Return whether it may have been sent often enough for a step that waits for this many alerts."""
        return self.times_sent is None or self.times_sent >= min_alerts


class AlertHistory(Value):
    """The old tool's recent alerts. `failure` says why they could not be read, and is otherwise empty."""

    alerts: tuple[RecentAlert, ...] = ()
    failure: str = ""


class Organisation(Value):
    """Everything that was read from the old tool.

    Attributes:
        tool: The tool's name as people write it, such as `Grafana OnCall`.
        compared_from: The start of the period that each schedule's `final_shifts` cover.
        integrations: The URLs at which senders post alerts, by ID. It is None if the tool has no such URLs.
        findings: What the importer could not express in this model.
    """

    tool: str
    compared_from: UtcDatetime
    compared_until: UtcDatetime
    people: tuple[ImportedPerson, ...] = ()
    teams: tuple[ImportedTeam, ...] = ()
    schedules: tuple[ImportedSchedule, ...] = ()
    escalations: tuple[ImportedEscalation, ...] = ()
    rules: tuple[ImportedRule, ...] = ()
    heartbeats: tuple[HeartbeatToImport, ...] = ()
    history: AlertHistory = AlertHistory()
    integrations: dict[str, Integration] | None = None
    findings: tuple[ImportFinding, ...] = ()
