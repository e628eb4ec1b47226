"""Defines the prediction agent's view of each service, from which an action predicts its own effect."""

from pydantic import Field

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Prediction
from incident_commander.core.utilities.graphs import list_reachable

from .loads import ResourceLoad

_MAX_CHANGE_AGE_SECONDS = 1800.0
"""A change that preceded a problem by more than this is unlikely to have caused it."""
_MAX_CHANGE_DELAY_SECONDS = 60.0
"""How long after a problem's onset a change can be reported and still be its cause, because both times are inexact."""


class TimedChange(Value):
    """A change to a service.

    Attributes:
        seconds_before_onset: The time from the change to the start of the service's problem, or None if the service is
            healthy.
    """

    service: ServiceName
    reference: str
    seconds_before_onset: float | None


class Outlook(Value):
    """The forecast of what happens if nobody acts, and the data needed to score plans.

    Attributes:
        persists: The probability that customers are still affected in ten minutes if nobody acts.
        traffic_growth: For each unhealthy service, the ratio of its current request rate to its usual rate.
        in_retry_storm: The services that are in a retry storm, which ends when the service accepts fewer requests.
        attacked: For each service, the strength of an attack on it, in [0, 1].
        stalled: For each service, how strongly its volumes have slowed down or its cache hits have dropped, in [0, 1].
        compromised: For each service, the strength of the evidence that its credentials are misused, in [0, 1].
        stopped: For each service, the confidence that it has no running instance, in [0, 1].
        stuck: For each service, the confidence that its processes hang or leak until they are restarted, in [0, 1].
        bad_releases: The confidence that a release causes the problem, in [0, 1], keyed by `service reference`.
        calls: The (caller, callee) pairs, which are used to find the load that a plan adds downstream.
        symptoms: For each service, how abnormal its latency, errors or availability are, in [0, 1].
    """

    predictions: tuple[Prediction, ...]
    loads: tuple[ResourceLoad, ...]
    changes: tuple[TimedChange, ...]
    symptoms: dict[ServiceName, float]
    calls: tuple[tuple[ServiceName, ServiceName], ...]
    persists: float
    traffic_growth: dict[ServiceName, float] = {}
    in_retry_storm: tuple[ServiceName, ...]
    attacked: dict[ServiceName, float]
    stalled: dict[ServiceName, float]
    compromised: dict[ServiceName, float]
    stopped: dict[ServiceName, float] = {}
    stuck: dict[ServiceName, float] = {}
    bad_releases: dict[str, float] = Field(default={}, exclude_if=lambda releases: not releases)

    def was_changed_just_before(self, service: ServiceName, reference: str | None) -> bool:
        """Return whether a change of a service was made shortly before the service's problem began."""
        return any(
            (change.service, change.reference) == (service, reference)
            and change.seconds_before_onset is not None
            and -_MAX_CHANGE_DELAY_SECONDS <= change.seconds_before_onset <= _MAX_CHANGE_AGE_SECONDS
            for change in self.changes
        )

    def find_reachable_services(self, service: ServiceName) -> set[ServiceName]:
        """Return a service and all services that a request to it can reach."""
        reached = list_reachable([service], lambda here: (callee for caller, callee in self.calls if caller == here))
        return set(reached)
