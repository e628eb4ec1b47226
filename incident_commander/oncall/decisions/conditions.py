"""Reduces alerts to conditions, so that thousands of alerts that are paged in the same way are evaluated only once."""

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import lru_cache
from typing import NamedTuple, cast

from incident_commander.alerts.heartbeats import has_test_labels
from incident_commander.alerts.naming.identity import identify_from_labels
from incident_commander.alerts.naming.stages import list_environment_names
from incident_commander.core.alert import DECLARED_BY, DECLARED_SOURCE, LAST_HEARTBEAT, REPLACED_SERVICE, Severity
from incident_commander.core.base import JsonObject
from incident_commander.core.privacy.masking import ORIGINALS
from incident_commander.core.utilities.grouping import group_by

from ..matching import ENVIRONMENTS, SERVICES, Matcher, RouteCriteria
from ..sent_fields import TEAM

SETUP_TEST = ("TestAlert", "setup-test")
"""The name and the service of the alert that the commands on the Setup page send."""


@dataclass(frozen=True, slots=True)
class Labels:
    """The labels of one alert, which stand for those of all alerts that the matchers in use cannot tell apart.

    Attributes:
        matched: What the matchers make of the labels. Only this field is compared.
        originals: The value of each placeholder in the alert's masked text.
    """

    values: Mapping[str, str] = field(default_factory=dict, compare=False)
    matched: Hashable = None
    annotations: Mapping[str, str] = field(default_factory=dict, compare=False, repr=False)
    originals: Mapping[str, str] = field(default_factory=dict, compare=False, repr=False)


class Condition(NamedTuple):
    """The properties shared by alerts that are paged in the same way.

    Attributes:
        places: All names of the alerts' environment. Routes are matched against these names.
        silenced_until: Set if a person closed the incident while the alerts were firing, or if they came in a backlog.
        assumes_severity: Whether `severity` is only the default, because the alerts' own is missing or unknown.
        is_requested: Whether a person raised the alerts, as a declared incident or a test. They page in trial mode.
    """

    name: str
    service: str
    severity: Severity
    environment: str = ""
    places: tuple[str, ...] = ()
    silenced_until: datetime | None = None
    labels: Labels = Labels()
    assumes_severity: bool = False
    is_requested: bool = False

    @property
    def is_declared(self) -> bool:
        """Whether the alerts are people's declarations."""
        return self.is_requested and DECLARED_BY in self.labels.annotations

    @property
    def is_missed_heartbeat(self) -> bool:
        """Whether the alerts report that a heartbeat has stopped. Such an alert is never repeated."""
        return LAST_HEARTBEAT in self.labels.annotations

    @property
    def original_service(self) -> str:
        """The service before it was split or joined. Its teams acknowledge separately, as they did before."""
        return self.labels.values.get(REPLACED_SERVICE, self.service)

    @property
    def criteria(self) -> RouteCriteria:
        """The criteria that routes and silences are matched against."""
        services = (self.service,) if self.service else ()
        labels, annotations = self.labels.values, self.labels.annotations
        return RouteCriteria(
            self.severity,
            services,
            self.places,
            self.name,
            labels,
            self.environment,
            self.assumes_severity,
            annotations,
        ).restore_originals(self.labels.originals)


class ConditionFactory:
    """Creates conditions that are just specific enough for a set of matchers.

    Two alerts get the same condition only if each of these matchers treats them alike.
    """

    def __init__(self, matchers: frozenset[Matcher] = frozenset()) -> None:
        # A condition has its service and its environment anyway.
        self.matchers = frozenset(matcher for matcher in matchers if matcher.label not in (SERVICES, ENVIRONMENTS))
        self._by_label = group_by(self.matchers, lambda matcher: matcher.label)
        self._holding = lru_cache(maxsize=4096)(self._evaluate)

    def serves(self, other: ConditionFactory) -> bool:
        """Return whether these conditions are at least as specific as the other ones."""
        return self.matchers >= other.matchers

    def of(self, payload: JsonObject) -> Condition:
        """Return the condition of the alert in an event's payload."""
        alert = cast("JsonObject", payload.get("alert") or {})
        labels = cast("Mapping[str, str]", alert.get("labels") or {})
        environment, namespace = str(alert.get("environment") or ""), str(alert.get("namespace") or "")
        if "scope" in payload:
            scope = cast("Mapping[str, str]", payload["scope"])
        else:  # written by an earlier version
            about = identify_from_labels(labels)
            environment, namespace, scope = about.environment or "", about.namespace or "", about.scope
        name, service, severity = str(payload["name"]), str(payload["service"]), cast("Severity", payload["severity"])
        places = list_environment_names(environment, namespace, scope)
        annotations = cast("Mapping[str, str]", alert.get("annotations") or {})
        originals = cast("Mapping[str, str]", payload.get(ORIGINALS) or {})
        is_test = has_test_labels(labels) or (name, service) == SETUP_TEST
        condition = Condition(
            name,
            service,
            severity,
            environment,
            places,
            labels=Labels(labels, None, annotations, originals),
            assumes_severity="assumes_severity" in payload,
            is_requested=is_test or payload.get("source") == DECLARED_SOURCE,
        )
        return condition._replace(labels=Labels(labels, self._matched(condition.criteria), annotations, originals))

    def _matched(self, alert: RouteCriteria) -> Hashable:
        holding = (
            self._holding(label, alert.values(label), alert.exact_values(label), alert.is_from_production)
            for label in self._by_label
        )
        services = alert.established_services, alert.original.services
        teams = tuple(map(self._matched, alert.for_each_team)) if TEAM in self._by_label else ()
        return *services, alert.established_environments, alert.environment_labels, alert.integration, teams, *holding

    def _evaluate(
        self, label: str, values: tuple[str, ...], exact_values: tuple[str, ...], is_from_production: bool
    ) -> tuple[tuple[bool, bool], ...]:
        return tuple(
            (matcher.holds_for(values, is_from_production), matcher.holds_exactly_for(exact_values))
            for matcher in self._by_label[label]
        )
