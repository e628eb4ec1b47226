"""Notifications about incidents, what people were last told, and the state of delivery."""

from typing import Literal

from .alert import Severity
from .base import Digest, IncidentId, ServiceName, UtcDatetime, Value

Phase = Literal["investigating", "needs_person", "needs_approval", "acting", "fixed", "over"]
"""The state of an incident as far as it matters to the people who are notified."""


class Page(Value):
    """A page on one channel at one step of an escalation. It is in the outbox until it has been delivered.

    Attributes:
        step: Counted from 0, and onwards through the repeats of the chain.
        failed_at: When the first attempt failed.
    """

    step: int
    channel: str
    delivered_at: UtcDatetime | None = None
    failed_at: UtcDatetime | None = None


class Escalation(Value):
    """How far the alerts of one route have been escalated in an incident.

    Attributes:
        sequence: The last event of the incident when the escalation started.
        severity: The severity that it pages for.
        milder_since: Since when no alert of that severity has fired; None while one does.
        remaining: The highest severity that still fires then; None if no alert does.
        alerts: The latest alerts that it was started for, each as its name and service.
        pages: Those of the current round.
    """

    started_at: UtcDatetime
    sequence: int
    severity: Severity
    milder_since: UtcDatetime | None = None
    remaining: Severity | None = None
    alerts: tuple[tuple[str, str], ...] = ()
    pages: tuple[Page, ...] = ()


class Paged(Value):
    """The escalations of an incident by route, as of its event `sequence`."""

    sequence: int = 0
    escalations: dict[str, Escalation] = {}


class PageOf(Value):
    """Identifies the escalation and the step that a delivery is a page of."""

    route: str
    started_at: UtcDatetime
    step: int


class Known(Value):
    """What people were last told about an incident.

    Attributes:
        cause: The cause as text; empty until one was named.
        plan: The plan that they were asked to approve.
        asked_at, reminders: How far an earlier version had escalated it: since when, and by how many steps.
        returns: How often the incident came back after they were told that it was over.
        channels: The names of all channels that were notified.
        acknowledged: The sequence number of the last `incident.taken` that was passed on to PagerDuty.
        paged: Its escalations; None if an earlier version stored this.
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
    paged: Paged | None = None


class Delivery(Value):
    """The delivery of a message to one channel.

    Attributes:
        attempts: How often it was tried.
        next_at: When to try next.
        failure: Why the last attempt failed; empty if none did.
        pages: The steps of escalations that it delivers; empty for an update.
    """

    channel: str
    attempts: int = 0
    next_at: UtcDatetime
    failure: str = ""
    pages: tuple[PageOf, ...] = ()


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
        round: For a page, how often its chain had been gone through before.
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
    round: int = 0
