"""Defines notifications about incidents, the state of their delivery, and the progress of escalations."""

from typing import Literal, Self, get_args

from pydantic import Field

from ..alert import Severity
from ..base import Digest, IncidentId, ServiceName, UtcDatetime, Value
from .responders import ESCALATION_PREFIX

Phase = Literal["investigating", "needs_person", "needs_approval", "acting", "fixed", "over"]
"""The phase of an incident as it is presented in notifications."""

PageOutcome = Literal["", "undelivered", "unanswered", "escalated"]
"""What became of a page after its channel had accepted it. It is empty if nothing was reported."""

CALL_PREFIX = "Call: "
"""The start of a message's line with the link to the call."""

PAGE_MARK, NOTICE_MARK = "/update.published/page/", "/update.published/notice/"
"""What follows the incident's ID in the key of a sent message's event. Workers of an earlier version would reject a new
field in the payload. Their own keys have neither mark.
"""

NAMED_PREFIX = "named "
"""The prefix of the key under which a route's record of the alerts that were named is stored among the escalations."""

Note = Literal["named note: paged alerts", "named note: paged channels", "named note: escalating alerts"]
"""The key of a note about a whole incident.

- `paged alerts` has the name of each urgent alert that has paged, by its fingerprint. After an announced end, it keeps
  only those that are still firing.
- `paged channels` has the checksum of each person's channel that is being paged, by the channel's name.
- `escalating alerts` has the route's key for each alert that is escalating without an answer, by its fingerprint.

A note is stored as the `alerts` of a record under `NAMED_PREFIX`, because a worker of version 0.6 keeps such a record,
whereas it would reject a new field.
"""


class QueuedPage(Value):
    """A page sent to one channel at one step of an escalation. The page stays in the outbox until it is delivered.

    Attributes:
        step: The step number, starting at 0. The count continues when the escalation chain repeats.
        failed_at: When the first delivery attempt failed, or when the page was reported as undelivered.
        outcome: Any outcome can only make later pages due sooner, because `delivered_at` keeps its value.
    """

    step: int
    channel: str
    delivered_at: UtcDatetime | None = None
    failed_at: UtcDatetime | None = None
    outcome: PageOutcome = Field(default="", exclude_if=lambda outcome: not outcome)

    @property
    def has_failed(self) -> bool:
        """Whether the channel has not accepted the page, or has reported that it was not delivered."""
        return self.outcome == "undelivered" or bool(self.failed_at and not self.delivered_at)


class Escalation(Value):
    """The progress of one notification route's escalation in an incident.

    Attributes:
        sequence: The sequence number of the incident's last event when the escalation started.
        severity: The severity that people are paged for.
        milder_since: When the last alert at the `severity` level stopped firing. None while such an alert is
            still firing.
        remaining: The highest severity among the alerts that are still firing after `milder_since`, or None if no alert
            is firing.
        alerts: The most recent alerts that started the escalation, as (name, service) pairs.
        pages: The pages of the current pass through the escalation chain.
        earlier_channels: The channels that were paged earlier in this escalation, and are no longer in `pages`.
        turns: For each step that takes turns, by its index, the members that it has paged in the current pass.
        skips_waits: Whether no step holds the alerts back, because they have become more severe.
    """

    started_at: UtcDatetime
    sequence: int
    severity: Severity
    milder_since: UtcDatetime | None = None
    remaining: Severity | None = None
    alerts: tuple[tuple[str, str], ...] = ()
    pages: tuple[QueuedPage, ...] = ()
    earlier_channels: tuple[str, ...] = Field(default=(), exclude_if=lambda channels: not channels)
    turns: dict[int, tuple[str, ...]] = Field(default={}, exclude_if=lambda turns: not turns)
    skips_waits: bool = Field(default=False, exclude_if=lambda skips: not skips)

    @property
    def channels(self) -> tuple[str, ...]:
        """All channels that this escalation has paged."""
        return tuple(dict.fromkeys((*self.earlier_channels, *(each.channel for each in self.pages))))


class IncidentEscalations(Value):
    """The escalations of an incident, keyed by route, as of the event with the number `sequence`."""

    sequence: int = 0
    escalations: dict[str, Escalation] = {}

    @property
    def of_responders(self) -> dict[str, Escalation]:
        """The escalations that belong to requests for responders. One without `pages` has ended."""
        return {key: each for key, each in self.escalations.items() if key.startswith(ESCALATION_PREFIX)}

    @property
    def of_named_alerts(self) -> dict[str, Escalation]:
        """The records of which alerts have been named to the people on each route."""
        return {
            key: record
            for key, record in self.escalations.items()
            if key.startswith(NAMED_PREFIX) and key not in get_args(Note)
        }

    def read_note(self, key: Note) -> dict[str, str]:
        """Return the entries of a note, which are empty if it was never written."""
        return dict(self.escalations[key].alerts) if key in self.escalations else {}

    def with_note(self, key: Note, entries: dict[str, str], opened_at: UtcDatetime) -> Self:
        """Return the escalations with a note about the incident that was opened at this time, unless it is empty."""
        note = Escalation(started_at=opened_at, sequence=0, severity="high", alerts=tuple(sorted(entries.items())))
        return self.updated({"escalations": {**self.escalations, key: note}}) if entries else self

    def only_routes(self) -> Self:
        """Return only the escalations that belong to routes."""
        prefixes = ESCALATION_PREFIX, NAMED_PREFIX
        others = {key: each for key, each in self.escalations.items() if not key.startswith(prefixes)}
        return self.updated({"escalations": others})


class EscalationStep(Value):
    """Identifies the escalation and the step that a delivery belongs to."""

    route: str
    started_at: UtcDatetime
    step: int


class NotifiedState(Value):
    """The state of an incident as it was last reported to people in a notification.

    Attributes:
        cause: The cause as text. Empty until a cause has been reported.
        cause_key: Identifies the cause, whatever its wording. Empty if an earlier version reported the cause.
        plan: The plan that people were asked to approve.
        asked_at, reminders: The start time and the number of steps of an escalation. These fields are set only in data
            stored by an earlier version.
        returns: How often the incident recurred after it was reported as ended.
        channels: The names of all channels that were notified.
        acknowledged: The sequence number of the last acknowledgement or withdrawal that was forwarded to PagerDuty.
        assigned: The sequence number of the last handover or assignment about which the new holder was notified.
        repeating: The channels, such as Pushover, that repeat a message about the incident until they are told to stop.
        conclusions: The keys of the model's conclusions and commands to copy that were reported.
        paged: The incident's escalations. None if an earlier version of Incident Commander stored this state.
    """

    phase: Phase
    severity: Severity
    services: tuple[ServiceName, ...] = ()
    cause: str = ""
    cause_key: str = ""
    plan: Digest | None = None
    asked_at: UtcDatetime | None = None
    reminders: int = 0
    returns: int = 0
    channels: tuple[str, ...] = ()
    acknowledged: int = 0
    assigned: int = Field(default=0, exclude_if=lambda sequence: not sequence)
    repeating: tuple[str, ...] = Field(default=(), exclude_if=lambda channels: not channels)
    conclusions: tuple[str, ...] = Field(default=(), exclude_if=lambda keys: not keys)
    paged: IncidentEscalations | None = None


class Delivery(Value):
    """The delivery of a message to one channel.

    Attributes:
        attempts: The number of delivery attempts so far.
        next_at: The time of the next attempt.
        failure: Why the last attempt failed. Empty if no attempt has failed.
        refused: Whether the channel has refused this particular message.
        pages: The escalation steps that this delivery carries out. Empty for a status update.
    """

    channel: str
    attempts: int = 0
    next_at: UtcDatetime
    failure: str = ""
    refused: bool = Field(default=False, exclude_if=lambda refused: not refused)
    pages: tuple[EscalationStep, ...] = ()


class Notification(Value):
    """A message in the outbox.

    Attributes:
        incident_id: The incident, or `installation` for a message that is not about an incident.
        urgent: Whether the message is sent immediately. Other messages are collected and sent together.
        ending: Whether the message reports that a problem has ended.
        can_wait: Whether the incident is not listed under "Needs you", so that a summary must not count it there.
        acknowledging: Whether the message only acknowledges the incident in PagerDuty or Pushover.
        timeline_body: What the timeline records instead of `body`, if that has text which not every reader may see.
        line: A one-line version of the message, which is used when several messages are sent together.
        link: The URL of the incident's page. Empty if there is none.
        deliveries: The channels that have not accepted the message yet.
        taken: The channels that have accepted the message since its last entry on the timeline.
        recorded: How often the message has been recorded on the timeline.
        round: For a page, the number of completed passes through the escalation chain.
        despite_trial_mode: Whether the message is also sent in trial mode, because no real alert or risk caused it.
        is_trial_notice: Whether the message says that paging is off or on again. Only the latest of these is true.
        note: What a person wrote to the recipient, or the names of other alerts. Texts and calls include it, although
            they leave out the body.
        seen: For a page or another request, the sequence number of the incident's last event when it was written.
    """

    incident_id: IncidentId
    audience: Literal["on_call", "stakeholders"]
    severity: Severity
    urgent: bool
    ending: bool = False
    can_wait: bool = Field(default=False, exclude_if=lambda can_wait: not can_wait)
    acknowledging: bool = False
    subject: str
    body: str
    timeline_body: str = Field(default="", exclude_if=lambda body: not body)
    line: str
    link: str = ""
    created_at: UtcDatetime
    deliveries: tuple[Delivery, ...]
    taken: tuple[str, ...] = ()
    recorded: int = 0
    round: int = 0
    despite_trial_mode: bool = Field(default=False, exclude_if=lambda despite: not despite)
    seen: int = Field(default=0, exclude_if=lambda sequence: not sequence)
    is_trial_notice: bool = Field(default=False, exclude_if=lambda is_notice: not is_notice)
    note: str = Field(default="", exclude_if=lambda note: not note)
