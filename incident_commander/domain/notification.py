"""Notifications about incidents, what people were last told, and the state of delivery."""

from typing import Literal

from .alert import Severity
from .base import Digest, IncidentId, ServiceName, UtcDatetime, Value

Phase = Literal["investigating", "needs_person", "needs_approval", "acting", "fixed", "over"]
"""The state of an incident as far as it matters to the people who are notified."""


class Known(Value):
    """What people were last told about an incident.

    Attributes:
        cause: The cause as text; empty until one was named.
        plan: The plan that they were asked to approve.
        asked_at: When they were told that a person is needed; None if none is.
        reminders: How many more people were notified since then, because nobody took the incident.
        returns: How often the incident came back after they were told that it was over.
        channels: The names of all channels that were notified.
        acknowledged: The sequence number of the last `incident.taken` that was passed on to PagerDuty.
    """

    phase: Phase
    severity: Severity
    services: tuple[ServiceName, ...] = ()
    cause: str = ""
    plan: Digest | None = None
    asked_at: UtcDatetime | None = None
    reminders: int = 0
    returns: int = 0
    channels: tuple[str, ...] = ()
    acknowledged: int = 0


class Delivery(Value):
    """The delivery of a message to one channel.

    Attributes:
        attempts: How often it was tried.
        next_at: When to try next.
        failure: Why the last attempt failed; empty if none did.
    """

    channel: str
    attempts: int = 0
    next_at: UtcDatetime
    failure: str = ""


class Notification(Value):
    """A message in the outbox.

    Attributes:
        incident_id: `installation` for a message that concerns no incident.
        urgent: Whether it is sent at once; others are collected and sent together.
        ending: Whether it says that something is over.
        acknowledging: Whether it only acknowledges the incident in PagerDuty.
        line: The message in one line, for a list of several.
        link: The URL of the incident's page; empty if there is none.
        deliveries: The channels that have not accepted it yet.
        taken: The channels that accepted it since it was last recorded on the timeline.
        recorded: How often it was recorded there.
    """

    incident_id: IncidentId
    audience: Literal["on_call", "stakeholders"]
    severity: Severity
    urgent: bool
    ending: bool = False
    acknowledging: bool = False
    subject: str
    body: str
    line: str
    link: str = ""
    created_at: UtcDatetime
    deliveries: tuple[Delivery, ...]
    taken: tuple[str, ...] = ()
    recorded: int = 0
