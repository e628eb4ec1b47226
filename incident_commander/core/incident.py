"""Defines an incident, which is a group of related alerts together with the state of the response."""

from datetime import timedelta
from typing import Literal, Self, get_args

from pydantic import Field

from .alert import DECLARED_SOURCE, URGENT, AlertSource, Severity
from .base import IncidentId, RunId, ServiceName, UtcDatetime, Value
from .diagnosis.findings import Verdict
from .diagnosis.risk import Risk
from .privacy.redaction import MaskedText
from .traits import FIX_AHEAD, SELF_TEST, Traits, get_environment_traits

IncidentStatus = Literal["open", "awaiting_approval", "resolved", "escalated", "closed"]
ClockKind = Literal["wall", "simulated"]
Stage = Literal[
    "detect", "diagnose", "predict", "propose", "deliberate", "authorise", "execute", "verify", "communicate", "learn"
]

ACKNOWLEDGER = "Somebody in PagerDuty"
"""The name shown for an acknowledgement that arrives as a PagerDuty event, because such events do not identify a
person.
"""

SILENCE_AFTER_CLOSE = timedelta(hours=4)
"""How long firing alerts are silenced by default after a person closes the incident that they belong to."""

SILENCE_AFTER_RESOLVE = timedelta(minutes=15)
"""The maximum time for which an incident's firing alerts are silenced after a person resolves it on its page.

The time is short because alerts clear within minutes of a successful fix.
"""

TEST_SOURCE = "setup_test"
"""The source of the test alerts that the Setup page sends. An incident with only test alerts is excluded from
statistics and from incident memory.
"""

FIX_PREFIX = "fix-"
"""The start of the ID of a record that fixes a risk. Lists, figures and paging leave these records out."""
SELF_TEST_PREFIX = f"{FIX_PREFIX}test-"
"""The start of the ID of a self-test's incident. Lists and figures leave it out in the same way, but it does page."""

STAGES: tuple[Stage, ...] = get_args(Stage)


def is_risk_fix_id(incident_id: str) -> bool:
    """Return whether an ID is that of the record of a risk's fix."""
    return incident_id.startswith(FIX_PREFIX) and not incident_id.startswith(SELF_TEST_PREFIX)


class SelfTestMark(Value):
    """Marks the incident of a self-test. `by` started it and is the only one paged. `function` is an ARN."""

    by: str
    function: str


class Incident(Value):
    """An incident and its current state.

    Attributes:
        status: `resolved` means that a certified action ran, its checks passed, and no alert is firing.
        clock: The kind of clock that `opened_at` and `ended_at` were read from.
        practice_run: The demo run that the incident belongs to, or None for a real incident.
        stage: The stage of the response that is running. None before the first stage and after the last.
        namespace: The Kubernetes namespace of the affected workload, if all alerts have the same one.
        environment: The environment, such as `production`. If it is unknown, the cluster, account or tenant is used.
        scope: The values that identify the environment, keyed by `environment`, `cluster`, `account` and `tenant`.
        no_news_since: The time of the last message from the sender of the firing alerts. None unless that sender has
            gone silent.
        taken_by: The person who acknowledged the incident. Empty if nobody has.
        snoozed_until: Nobody is notified before this time, unless the incident gets worse or has a new urgent alert.
        silenced_until: The time at which a closed incident is reopened if its alerts are still firing. None if no alert
            was firing when the incident ended.
        pinned: The fields that a person has set. A pinned severity is changed only by a new, more severe alert.
        fixed_by_hand: Whether a person resolved the incident. Its status is then `closed`, because `resolved` is
            reserved for fixes by the agents.
        held_open: Whether a person reopened the incident although it was declared or no alert was firing. Such an
            incident does not end automatically.
        is_paged: Whether a route has paged somebody although the severity was not urgent.
        public: Whether /transparency lists the incident for visitors who are not signed in.
        former_services: The services under the names that earlier versions gave them, or None if no name has changed.
        origins: Each service with the `original_service` of its alerts. Empty if no service was split or joined.
        risk: Set if this is not an incident, but the record of a fix ahead of time. Such a record has no alerts.
        self_test: Set if the alarm of a self-test has opened this incident. No other alert ever joins it.
        is_unverified: Whether all of its alerts are unverified. The status page leaves such an incident out.
        verified_severity: The severity before an unverified alert raised it, or None if none has.
        may_be_production: Whether the status page counts it as production although no alert names an environment. It is
            False for the incidents of versions before 0.8, so that an upgrade does not publish them.
    """

    id: IncidentId
    title: MaskedText
    status: IncidentStatus
    severity: Severity
    verdict: Verdict | None = None
    services: tuple[ServiceName, ...]
    sources: tuple[AlertSource, ...]
    clock: ClockKind
    practice_run: RunId | None = None
    began_at: UtcDatetime
    opened_at: UtcDatetime
    ended_at: UtcDatetime | None = None
    stage: Stage | None = None
    namespace: str | None = None
    environment: str | None = None
    scope: dict[str, str] = {}
    no_news_since: UtcDatetime | None = None
    taken_by: str = ""
    snoozed_until: UtcDatetime | None = None
    pinned: tuple[Literal["title", "severity"], ...] = ()
    held_open: bool = False
    is_paged: bool = Field(default=False, exclude_if=lambda is_paged: not is_paged)
    public: bool = False
    silenced_until: UtcDatetime | None = None
    fixed_by_hand: bool = False
    former_services: tuple[ServiceName, ...] | None = Field(default=None, exclude_if=lambda names: names is None)
    origins: tuple[tuple[ServiceName, ServiceName], ...] = Field(default=(), exclude_if=lambda pairs: not pairs)
    risk: Risk | None = Field(default=None, exclude_if=lambda risk: risk is None)
    self_test: SelfTestMark | None = Field(default=None, exclude_if=lambda mark: mark is None)
    is_unverified: bool = Field(default=False, exclude_if=lambda is_set: not is_set)
    verified_severity: Severity | None = Field(default=None, exclude_if=lambda severity: severity is None)
    may_be_production: bool = Field(default=False, exclude_if=lambda is_set: not is_set)

    @property
    def public_severity(self) -> Severity:
        """The severity for the status page, which only verified alerts and people can change."""
        return self.severity if "severity" in self.pinned else self.verified_severity or self.severity

    @property
    def is_only_declared(self) -> bool:
        """Whether people declared the incident and no alert has joined it, so that no text may speak of one."""
        return self.sources == (DECLARED_SOURCE,)

    @property
    def established_services(self) -> tuple[ServiceName, ...]:
        """The names that roles are checked against. A better name for a service must not widen anybody's rights."""
        return self.services if self.former_services is None else self.former_services

    @property
    def all_names(self) -> frozenset[ServiceName]:
        """The present and the earlier names of the services."""
        return frozenset((*self.services, *self.established_services, *(name for _, name in self.origins if name)))

    @property
    def traits(self) -> Traits:
        """The traits of the environment, live or demo, in which the incident happened."""
        if self.self_test:
            return SELF_TEST
        return FIX_AHEAD if self.risk else get_environment_traits(self.practice_run)

    @property
    def awaits_acknowledgement(self) -> bool:
        """Whether the incident is one that pages people, and nobody has acknowledged it."""
        return (self.severity in URGENT or self.is_paged) and self.traits.staffed and not self.taken_by

    def names_of(self, service: ServiceName) -> tuple[ServiceName, ...]:
        """Return a service's name, followed by the former names that it may have had in this incident."""
        originals = {name for each in self.services for name in self.original_names(each)}
        former = (self.former_services or ()) if service in originals else ()
        return (service, *(name for name in former if name not in originals))

    def original_names(self, service: ServiceName) -> tuple[ServiceName, ...]:
        """Return the services that the alerts of a service had before any was split or joined."""
        return tuple(original for present, original in self.origins if present == service) or (service,)

    def with_origin(self, service: ServiceName, original: ServiceName) -> Self:
        """Return the incident with the original service of an alert. Call this before `service` is added."""
        if service == original and not self.origins:
            return self
        known = self.origins or tuple((each, each) for each in self.services)
        return self.updated({"origins": tuple(dict.fromkeys((*known, (service, original))))})

    def reopened(self, *, held_open: bool = False) -> Self:
        """Return a reopened copy of this ended incident."""
        opened = {"status": "open", "ended_at": None, "silenced_until": None, "fixed_by_hand": False}
        return self.updated({**opened, "held_open": held_open, "is_paged": False})
