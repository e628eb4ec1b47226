"""Defines the errors for rejected alerts. Each error says what is wrong and how to correct it."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.alarm import MuteRuleIdentity
from incident_commander.core.alert import Alert
from incident_commander.core.change import ReportedChange
from incident_commander.core.utilities.shortening import shorten_text

_SHOWN_CHARACTERS = 120


class BadAlert(Exception):
    """Raised when an alert or a whole request body is rejected.

    Attributes:
        field: The path of the invalid field, such as `alerts[3].startsAt`, or `body` for the whole body.
        value: The field's value, shortened and escaped to ASCII.
        problem: What is wrong with the value.
        remedy: What to send instead.
    """

    def __init__(self, field: str, value: object, problem: str, remedy: str) -> None:
        self.field = ascii(field)[1:-1][:_SHOWN_CHARACTERS]
        self.value = format_rejected_value(value)
        self.problem = problem
        self.remedy = remedy
        super().__init__(f"{self.field}: {problem} (it is {self.value}); {remedy}")


class TooManyAlerts(BadAlert):
    """Raised when a request contains more alerts than are allowed."""


class WrongContentType(BadAlert):
    """Raised when a request has an unsupported content type."""


@dataclass(frozen=True, slots=True)
class ResolvedGroup:
    """An alert group that its sender has resolved as a whole.

    Attributes:
        key: The `likeness` of the group's alerts.
        ended_at: When its last alert ended. A message can arrive late, and says nothing about alerts that began later.
        scopes: The environment, cluster, account and tenant of each alert that the message lists.
    """

    key: str
    ended_at: datetime
    scopes: frozenset[frozenset[tuple[str, str]]]


@dataclass(frozen=True, slots=True)
class Parsed:
    """The result of parsing a request: the valid alerts, and an error for each invalid alert.

    Senders do not retry a rejected request, so valid alerts are accepted even if the request also contains invalid
    alerts.

    Attributes:
        changes: The reported changes, if the endpoint accepts them.
        notes: Warnings for the sender about the accepted alerts, for example that a text was shortened.
        truncated: The number of additional alerts that the sender omitted.
    """

    alerts: tuple[Alert, ...]
    bad: tuple[BadAlert, ...] = ()
    changes: tuple[ReportedChange, ...] = ()
    notes: tuple[str, ...] = ()
    truncated: int = 0
    resolved_group: ResolvedGroup | None = None
    deleted_mute_rules: tuple[MuteRuleIdentity, ...] = ()


def format_rejected_value(value: object) -> str:
    """Return a short, printable representation of a value for use in an error message."""
    if isinstance(value, str | bytes | int | float | bool) or value is None:
        text = ascii(value)
    elif isinstance(value, Sequence):
        text = f"a list of {len(value)}"
    elif isinstance(value, dict):
        text = f"an object with {len(value)} keys"
    else:
        text = f"a {type(value).__name__}"
    return shorten_text(text, _SHOWN_CHARACTERS, "...")
