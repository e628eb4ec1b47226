"""Defines the alert type, into which the payloads of all alert sources are converted."""

import re
from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from .alarm import AlarmReport
from .base import Fingerprint, RunId, ServiceName, UtcDatetime, Value
from .privacy.redaction import restore_fields, restore_redacted_values
from .traits import Traits, get_environment_traits

AlertStatus = Literal["firing", "resolved", "expired"]
AlertSource = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9_]{0,31}$")]
"""The name of the source that sent an alert, such as `alertmanager` or `sns`."""
Severity = Literal["critical", "high", "medium", "low"]

SEVERITIES: tuple[Severity, ...] = ("critical", "high", "medium", "low")
"""All severities, from highest to lowest."""

URGENT: tuple[Severity, ...] = ("critical", "high")
"""The severities that are urgent enough to wake somebody up."""

DECLARED_SOURCE = "declared"
"""The source of the alerts that people create by declaring an incident. No endpoint or plugin can have this name."""

DEMO_RUN_LABEL = "practice_run"
"""The label that holds the ID of the demo run in a simulated alert."""

DECLARED_BY = "declared_by"
"""The annotation with the person who declared an incident. It counts only in an alert from `DECLARED_SOURCE`."""
DECLARED_ONLY_FOR = "declared_only_for"
"""The annotation with the service of a declaration, if the role of the person who made it is limited."""

LAST_HEARTBEAT = "last_heartbeat"
"""The annotation of an alert about a heartbeat that has stopped, with the time at which that last arrived."""

INTEGRATION_ANNOTATION = "oncall_integration"
"""The annotation with the imported integration at whose URL an alert arrived. No payload can set it."""
INTEGRATION_GROUP = "oncall_group"
"""The annotation that identifies an integration's alert group. It counts only next to `INTEGRATION_ANNOTATION`."""
INTEGRATION_LIKENESS = "oncall_ends_with"
"""The annotation that an integration's alerts share with the message that ends them, unless their group does that."""
INTEGRATION_LABEL = "integration"
"""The label with the integration's name, which the routes that version 0.5 imported match. Any sender can set it."""

FORMER_SERVICE = "former_service"
"""The label with the name that an earlier version gave the alert's service. It is empty if that version gave none."""
DISCOVERED_SERVICE = "discovered_service"
"""The label with the name that discovery gave the alert's service. Mutes and silences do not match such a name."""
REPLACED_SERVICE = "replaced_service"
"""The label with the service that the alert had before that service was split, or joined with another one.

Whatever was configured or stored for that service still applies, and the new name can only add a route.
"""
NAMING_LABELS = (FORMER_SERVICE, DISCOVERED_SERVICE, REPLACED_SERVICE)
"""The labels that record a better name for an alert's service."""
FORMER_PLACES = "former_places"
"""The label with the environment that an earlier version read, followed by its other names, separated by commas."""

SENT_PAYLOAD = "sent_payload"
"""The key in an alert's `originals` with the JSON body that it arrived in. Only matchers read it."""

_NUMBERS = re.compile(r"\d+(?:[.,]\d+)*")


class Recognition(Value):
    """The data that identifies messages about the same alert. It is used for senders with a custom payload format.

    Attributes:
        family: A fingerprint of the alert's ID, or of its name and labels if it has no ID. The same alert on several
            hosts may have the same value.
        place: The fields that distinguish alerts with the same `family`, such as `host`, `device` and `environment`.
        likeness: A fallback key that all messages about the alert share, even if their IDs or names differ. Empty if
            the ID or name is enough to match the messages.
    """

    family: Fingerprint
    place: dict[str, str]
    by_id: bool
    likeness: str


class Alert(Value):
    """An alert that an endpoint has received and parsed.

    Attributes:
        fingerprint: Identifies the alert. The same labels give the same fingerprint at every endpoint.
        name: The rule or alarm that fired.
        service: The affected service, or None if the labels do not identify one.
        namespace: The Kubernetes namespace of the affected workload.
        environment: The environment, such as `production`. If it is unknown, the cluster, account or tenant is used.
        starts_at: When the condition began, according to the source.
        ends_at: When the alert was resolved. For a firing alert, this is when it will expire unless it is sent again.
            None if the time is unknown.
        received_at: When the alert was received, in wall-clock time.
        said_at: When the source reported this state. It is set for sources whose messages can arrive late, twice or out
            of order.
        resolves: Whether the sender will report that the alert is resolved. None if the sender does not specify this.
        expires_after_seconds: For a sender that never resolves its alerts, how long the alert keeps firing after it was
            last received.
        earlier_fingerprints: The fingerprints that earlier versions computed for this alert. They are not stored.
        earlier_labels: The labels that earlier versions read, if they named another service. They are not stored.
        assumes_severity: Set if the format has a field for the severity that is missing or unknown. It is not stored.
        has_integration_token: Set if the alert arrived at the URL of an imported integration. It is not stored.
        alarm_arn: The ARN of a CloudWatch alarm, if it agrees with the rest of its message. It is not stored.
        alarm: What CloudWatch says about the alarm, if this alert is one. It is not stored.
        contributor_of: The fingerprint of the CloudWatch alarm of which this alert is one time series, if any.
        was_queued: Set if the alert was part of a queue's backlog. It is not stored.
        was_already_firing: Set if nothing reported this alarm, which was found firing when its queue was first read.
        waits_until: Nobody is notified before this time, and nobody at all if the alert has ended by then.
        expires_at: When the alert expires if nobody resolves it. Unlike the expiry at `ends_at`, this expiry is
            postponed until somebody has acknowledged the incident.
        is_unverified: Set if the sender was neither authenticated nor known, and could therefore only start alerts.
        has_unverified_end: Set if such a sender has reported that this firing alert has ended.
        originals: What routes can match but nobody may read: the value of each placeholder in the alert's masked text,
            and the `SENT_PAYLOAD`. They are stored separately, encrypted.
    """

    fingerprint: Fingerprint
    name: str
    service: ServiceName | None
    severity: Severity
    status: AlertStatus
    labels: dict[str, str]
    annotations: dict[str, str]
    starts_at: UtcDatetime
    ends_at: UtcDatetime | None
    source: AlertSource
    generator_url: str = ""
    received_at: UtcDatetime
    said_at: UtcDatetime | None = None
    namespace: str | None = None
    environment: str | None = None
    resolves: bool | None = Field(default=None, exclude_if=lambda stated: stated is None)
    expires_after_seconds: int | None = Field(default=None, exclude_if=lambda seconds: seconds is None)
    earlier_fingerprints: tuple[Fingerprint, ...] = Field(default=(), exclude=True)
    earlier_labels: dict[str, str] | None = Field(default=None, exclude=True)
    assumes_severity: bool = Field(default=False, exclude=True)
    has_integration_token: bool = Field(default=False, exclude=True)
    alarm_arn: str = Field(default="", exclude=True)
    alarm: AlarmReport | None = Field(default=None, exclude=True)
    contributor_of: Fingerprint | None = Field(default=None, exclude_if=lambda alarm: alarm is None)
    was_queued: bool = Field(default=False, exclude=True)
    was_already_firing: bool = Field(default=False, exclude_if=lambda is_set: not is_set)
    waits_until: UtcDatetime | None = Field(default=None, exclude_if=lambda time: time is None)
    expires_at: UtcDatetime | None = Field(default=None, exclude_if=lambda time: time is None)
    recognition: Recognition | None = Field(default=None, exclude_if=lambda known: known is None)
    is_unverified: bool = Field(default=False, exclude_if=lambda is_set: not is_set)
    has_unverified_end: bool = Field(default=False, exclude_if=lambda is_set: not is_set)
    originals: dict[str, str] = Field(default_factory=dict, exclude=True, repr=False)

    @property
    def as_sent(self) -> Alert:
        """The alert without its masking. Use it only to match or identify the alert, never to show or store it."""
        if not (originals := self.originals):
            return self
        fields: dict[str, object] = {
            "name": restore_redacted_values(self.name, originals),
            "service": self.service and restore_redacted_values(self.service, originals),
            "labels": restore_fields(self.labels, originals),
            "annotations": restore_fields(self.annotations, originals),
            "originals": {},
        }
        if self.recognition:
            place = restore_fields(self.recognition.place, originals)
            fields["recognition"] = self.recognition.updated({"place": place})
        return self.updated(fields)

    @property
    def likeness(self) -> str:
        """The key by which a resolution with another fingerprint finds this alert, or an empty string."""
        if self.contributor_of:
            return build_contributor_likeness(self.contributor_of)
        if INTEGRATION_ANNOTATION not in self.annotations:
            return self.recognition.likeness if self.recognition else ""
        key = self.annotations.get(INTEGRATION_LIKENESS) or self.annotations.get(INTEGRATION_GROUP, "")
        return restore_redacted_values(key, self.originals)

    @property
    def practice_run(self) -> RunId | None:
        """The ID of the demo run in the alert's labels, or None. The caller must check that the run exists."""
        run = self.labels.get(DEMO_RUN_LABEL)
        return RunId(run) if run else None

    @property
    def is_declared(self) -> bool:
        """Whether a person created this alert by declaring an incident."""
        return self.source == DECLARED_SOURCE

    @property
    def is_limited_declaration(self) -> bool:
        """Whether this alert is a declaration by a person whose role covers only some services."""
        return self.is_declared and DECLARED_ONLY_FOR in self.annotations

    @property
    def established_services(self) -> tuple[ServiceName, ...]:
        """The service, if any, under the name that earlier versions gave it."""
        name = self.labels.get(FORMER_SERVICE, self.service)
        return (ServiceName(name),) if name else ()

    @property
    def original_service(self) -> ServiceName:
        """The service before it was split or joined with another one. It is empty if the alert had none."""
        return ServiceName(self.labels.get(REPLACED_SERVICE, self.service or ""))

    @property
    def traits(self) -> Traits:
        """The traits of the alert's environment (live or demo), as determined from the alert's labels."""
        return get_environment_traits(self.practice_run)

    @property
    def wording(self) -> dict[str, str]:
        """The annotations with their numbers masked.

        The numbers are masked because alert rules often include the current value, which changes every minute.
        """
        return {name: _NUMBERS.sub("#", text) for name, text in self.annotations.items()}


def build_contributor_likeness(alarm: Fingerprint) -> str:
    """Return the `likeness` of the contributors of a CloudWatch alarm."""
    return f"contributor of {alarm}"


def is_worse(one: Severity, other: Severity) -> bool:
    """Return whether the first severity is higher than the second."""
    return SEVERITIES.index(one) < SEVERITIES.index(other)


def is_mere_warning(one: Severity, other: Severity) -> bool:
    """Return whether the first severity wakes nobody up, while the second does."""
    return one not in URGENT and other in URGENT
