"""Defines what is known about a CloudWatch alarm, beyond the alert that it becomes."""

from typing import Literal

from .base import Fingerprint, UtcDatetime, Value

ALARM_ACCOUNT = "alarm_account"
"""The label with the account that an alarm is defined in, if it watches a resource of another account."""

SuppressionPhase = Literal["wait", "suppressor", "extension"]
"""What holds back a composite alarm: its wait period, its suppressor alarm, or its extension period."""


class AlarmIdentity(Value):
    """A CloudWatch alarm, with the account that it is defined in."""

    name: str
    account: str
    region: str


class AlarmSuppression(Value):
    """How a suppressor alarm holds back a composite alarm. `suppressor` is None if the event does not name it."""

    phase: SuppressionPhase
    suppressor: AlarmIdentity | None
    wait_seconds: int
    extension_seconds: int


class AlarmMute(Value):
    """The mute rule that holds back an alarm, and the end of its present window."""

    rule: str
    ends_at: UtcDatetime


class MuteRuleIdentity(Value):
    """A mute rule. It applies only to the alarms of its own account and region."""

    name: str
    account: str
    region: str


class AlarmReport(Value):
    """What a message from CloudWatch says about its alarm.

    Attributes:
        fingerprint: That of the whole alarm, even if the message is about one of its contributors.
        has_contributors: Whether the alarm may also report each of its time series, or contributors.
        follows_end: Whether the alarm was not firing before this change of state.
        is_deleted: Whether the alarm has ended because somebody deleted it.
    """

    identity: AlarmIdentity
    fingerprint: Fingerprint
    has_contributors: bool = False
    follows_end: bool = False
    is_deleted: bool = False
    mute: AlarmMute | None = None
    suppression: AlarmSuppression | None = None


class AlarmReading(Value):
    """The present state of an alarm, as read from its account. `phase` is None unless it is suppressed."""

    state: str
    since: UtcDatetime
    phase: SuppressionPhase | None


def parse_suppression_phase(suppressed_by: str) -> SuppressionPhase | None:
    """Return the phase for a value of CloudWatch's `ActionsSuppressedBy`, or None if it is empty or unknown."""
    phases: dict[str, SuppressionPhase] = {
        "WaitPeriod": "wait",
        "Alarm": "suppressor",
        "AlarmSuppressor": "suppressor",
        "ExtensionPeriod": "extension",
    }
    return phases.get(suppressed_by)
