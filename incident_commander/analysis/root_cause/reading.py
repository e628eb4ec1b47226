"""Provides the views of an incident's observations that the evidence rules use. Each view is computed on first use."""

from collections import defaultdict, deque
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from ...domain.account import AccountState
from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ...domain.telemetry import AlertSignal, MetricSeries, Observations, from_epoch
from ..account import defects as of_accounts
from ..account.view import Account
from ..anomalies.deviations import Deviation, deviations_seen
from ..anomalies.shifts import Shift, is_background, shifts_at
from ..call_graph import CallGraph, call_graph
from ..changes.releases.judging import JudgedRelease, judge_releases
from ..clues import STRONG
from ..cluster.defects import Cause, causes_in
from ..cluster.events import without_events
from ..cluster.view import Cluster
from ..first_symptoms import FirstSymptoms, alert_spans, error_spans
from ..logs.patterns import Pattern, rising_patterns
from ..meaning.metric_kinds import NO_TROUBLE, meaning_of
from ..meaning.symptoms import Symptom, kind_of_metric, symptoms_in
from ..observations import Components, Observation, Period, has_requirements, observe
from .affected_services import is_machine
from .alerts import ReadAlert, read_alert
from .resources import (
    GROWN,
    SIMULTANEOUS_SECONDS,
    fault_of,
    is_symptom,
    jumped,
    nearly_used_up,
    own_strength,
    traffic_factor,
)

ALERT_WAITS_SECONDS = 180.0
"""The usual time from the start of a problem to its alert."""
LONGEST_WAIT_SECONDS = 1200.0
"""The longest time from the start of a problem to its alert. Common alert rules wait for 15 minutes."""
_SPREADS_SECONDS = 240.0
"""The time within which a sudden fault in a service affects that service's callers."""
_SATURATED = 0.8


@dataclass(frozen=True)
class IncidentReading:
    """The observations of an incident and the time at which each service began to alert."""

    telemetry: Observations
    alerting: Mapping[ServiceName, datetime] = field(default_factory=dict)

    def __post_init__(self) -> None:
        seen = self.telemetry
        if seen.clusters and len(logs := without_events(seen.logs, seen.clusters)) < len(seen.logs):
            object.__setattr__(self, "telemetry", replace(seen, logs=logs))

    @cached_property
    def without_changes(self) -> Observations:
        """The observations without their changes. It is always the same object, so `reading_of` analyses it once."""
        return replace(self.telemetry, changes=())

    @cached_property
    def alerted(self) -> frozenset[ServiceName]:
        """The services that have an alert, either in `alerting` or in the observations."""
        return frozenset((*self.alerting, *(each.service for each in self.telemetry.alerts if each.service)))

    @cached_property
    def defects(self) -> tuple[Cause, ...]:
        """The current defects in all clusters and AWS accounts, whether or not they explain the alerts."""
        seen = self.telemetry
        views = (
            Cluster(each, seen.logs, self.graph.callees, self.alerted, self.first_symptoms) for each in seen.clusters
        )
        accounts = (self._account(state) for state in seen.accounts)
        return (
            *(cause for view in views for cause in causes_in(view)),
            *(cause for view in accounts for cause in of_accounts.causes_in(view)),
        )

    def _account(self, state: AccountState) -> Account:
        seen, strained = self.telemetry, (d.series.service for d in self.abnormal if own_strength(d) >= _SATURATED)
        abnormal = self.alerted.union(self.symptomatic, strained)
        began, first = self.period.onset, self.first_symptoms
        return Account(state, seen.logs, seen.changes, self.graph.callees, self.alerted, began, abnormal, first)

    @cached_property
    def first_alerted(self) -> FirstSymptoms:
        """When the symptoms behind the alerts began."""
        spans = alert_spans((each.alert for each in self.alerts), self.telemetry)
        return FirstSymptoms(spans, callees=self.graph.callees)

    @cached_property
    def first_symptoms(self) -> FirstSymptoms:
        """When the symptoms behind the alerts began, and when each service had errors of its own."""
        return replace(self.first_alerted, errors=error_spans(self.telemetry.metrics))

    @cached_property
    def graph(self) -> CallGraph:
        return call_graph(self.telemetry)

    @cached_property
    def series(self) -> dict[ServiceName, list[MetricSeries]]:
        """The metrics of each service."""
        found: dict[ServiceName, list[MetricSeries]] = {}
        for each in self.telemetry.metrics:
            found.setdefault(each.service, []).append(each)
        return found

    @cached_property
    def measured(self) -> frozenset[ServiceName]:
        """The services whose latency or errors are measured."""
        kinds = ((each.service, meaning_of(each.metric, each.unit).kind) for each in self.telemetry.metrics)
        return frozenset(service for service, kind in kinds if kind in ("latency", "errors"))

    def has_resource_metrics(self, service: ServiceName) -> bool:
        """Whether any metric of the service measures its use of CPU, memory, a pool, a disk or a queue."""
        return any(
            each.values.size and meaning_of(each.metric.partition("{")[0], each.unit).kind == "saturation"
            for each in self.series.get(service, ())
        )

    @cached_property
    def names(self) -> frozenset[ServiceName]:
        """The names of all known services."""
        topology, logged = self.telemetry.topology, {record.service for record in self.telemetry.logs}
        listed = (*(service.name for service in topology.services), *(name for call in topology.calls for name in call))
        return frozenset((*self.series, *logged, *listed, *self.alerting))

    @cached_property
    def alerts(self) -> tuple[ReadAlert, ...]:
        """The firing alerts, including a placeholder for each alerting service whose alert details are unknown."""
        known = self.telemetry.alerts
        bare = (AlertSignal("", s, at) for s, at in self.alerting.items() if all(a.service != s for a in known))
        firsts = [float(each.timestamps[0]) for each in self.telemetry.metrics if each.timestamps.size]
        begins = min(firsts, default=self.telemetry.window.start.timestamp())
        return tuple(
            read_alert(alert, begins, bool(alert.service and self.consumers(alert.service)))
            for alert in (*known, *bare)
        )

    @cached_property
    def deviations(self) -> tuple[Deviation, ...]:
        """All significant deviations, most important first.

        Just after an alert's metric changes, the anomaly detector has too few samples to detect the change. Clear
        shifts in symptom metrics are therefore also included.
        """
        seen, onset = deviations_seen(self.telemetry), self.signal_onset
        if onset is None or self.telemetry.window.end.timestamp() - onset > ALERT_WAITS_SECONDS:
            return seen
        known = {d.series for d in seen if d.ongoing}
        new = (
            s.deviation(onset) for s in shifts_at((each for each in self.telemetry.metrics if each not in known), onset)
        )
        return tuple(
            sorted(
                (*seen, *(d for d in new if is_symptom(d) and d.harmful and d.score > STRONG)), key=lambda d: -d.score
            )
        )

    @cached_property
    def harmful(self) -> tuple[Deviation, ...]:
        """The deviations that are harmful and ongoing."""
        return tuple(d for d in self.deviations if d.harmful_now)

    @cached_property
    def abnormal(self) -> tuple[Deviation, ...]:
        """The harmful deviations, excluding machine-level deviations and background changes shared by most services."""
        machines = {name for name in {d.series.service for d in self.harmful} if is_machine(name, self.telemetry)}
        moved: defaultdict[str, list[float]] = defaultdict(list)
        for d in self.harmful:
            moved[d.series.metric].append(d.excursion.latest - d.excursion.baseline)
        measured = {metric: sum(each.metric == metric for each in self.telemetry.metrics) for metric in moved}

        def is_shared(d: Deviation) -> bool:
            inside = d.meaning.kind == "saturation" and own_strength(d) < _SATURATED
            by = d.excursion.latest - d.excursion.baseline
            return inside and is_background(by, moved[d.series.metric], measured[d.series.metric])

        return tuple(d for d in self.harmful if d.series.service not in machines and not is_shared(d))

    @cached_property
    def symptomatic(self) -> dict[ServiceName, float]:
        """How abnormal the latency, errors or availability of each affected service are, in [0, 1]."""
        seen = {d.series.service: d.score for d in reversed(self.abnormal) if is_symptom(d) and not self.is_older(d)}
        return dict.fromkeys(self.symptom_alerts, 1.0) | seen

    @cached_property
    def symptom_alerts(self) -> dict[ServiceName, ReadAlert]:
        """The services that have a symptom alert, such as for errors or latency, on a metric that has changed.

        Such an alert can fire before the anomaly detector notices the change.
        """
        moved = (each for each in reversed(self.alerts) if each.fault == "unknown" and each.onset and each.is_beyond)
        return {each.alert.service: each for each in moved if each.alert.service is not None}

    @cached_property
    def signal_onset(self) -> float | None:
        """When the first alert's metric began to change, in seconds since the epoch, or None if no change was seen."""
        return min((each.onset for each in self.alerts if each.onset is not None), default=None)

    @cached_property
    def first_affected_at(self) -> float | None:
        """When an alerting service was first affected, in seconds since the epoch, or None if that was not observed."""
        felt = (d.onset for d in self.abnormal if is_symptom(d) and d.series.service in self.alerting)
        return self.signal_onset or min(felt, default=None)

    @cached_property
    def onset(self) -> float:
        """When the problem began, in seconds since the epoch.

        The time is taken from the first available source: the alerts' metrics, other metrics, or the first alert.
        """
        return self.signal_onset or began(self.telemetry, self.deviations)

    @cached_property
    def since(self) -> float:
        """A time shortly before the problem began, in seconds since the epoch.

        An anomaly that began several minutes before the alert may be unrelated to the problem.
        """
        before = self.onset - SIMULTANEOUS_SECONDS
        if self.signal_onset is not None or not self.alerting:
            return before
        waited = min(self.alerting.values()).timestamp() - ALERT_WAITS_SECONDS
        return max(before, waited) if self.abnormal else min(before, waited)

    @cached_property
    def patterns(self) -> tuple[Pattern, ...]:
        """The log patterns of warnings and errors that became more frequent."""
        return bad_patterns(self.telemetry, self.onset if self.abnormal else self.onset - ALERT_WAITS_SECONDS)

    @cached_property
    def symptoms(self) -> tuple[Symptom, ...]:
        """The symptoms found in metrics, logs and failed spans."""
        seen = symptoms_in(self.telemetry, tuple(d for d in self.deviations if d.ongoing), self.patterns)
        unseen = ((s, a) for s, a in self.symptom_alerts.items() if all(each.service != s for each in seen))
        return (
            *seen,
            *(
                Symptom(kind_of_metric(a.alert.name) or "errors", s, "alerts", 1.0, a.onset or self.onset, a.sentence)
                for s, a in unseen
            ),
        )

    @cached_property
    def shifts(self) -> tuple[Shift, ...]:
        """The discovered series that shifted at the onset, the clearest first."""
        return shifts_at(self.telemetry.discovered, self.since + SIMULTANEOUS_SECONDS)

    @cached_property
    def components(self) -> Components:
        """The services and machines that facts can be about."""
        asked = (each for each in self.telemetry.metrics if meaning_of(each.metric, each.unit).kind == "traffic")
        return Components(self.telemetry.topology, self.graph, self.names, {each.service for each in asked})

    @cached_property
    def observations(self) -> tuple[Observation, ...]:
        """What the series, log lines and alerts show about each component, strongest first."""
        return observe(self.telemetry, self.period, self.components)

    @cached_property
    def period(self) -> Period:
        """The times against which the facts are judged."""
        seen = self.telemetry
        fired = [each.alert.fired_at.timestamp() for each in self.alerts] or [seen.window.end.timestamp()]
        first, begins = (
            min(fired),
            min((float(m.timestamps[0]) for m in seen.metrics if m.timestamps.size), default=0.0),
        )
        # If no symptom dates the problem, an anomaly may, but half of the telemetry must remain as a baseline.
        onset = self.first_affected_at or max(min(self.onset, first - SIMULTANEOUS_SECONDS), (begins + first) / 2)
        onset = min(max(onset, first - LONGEST_WAIT_SECONDS), first)
        last = max(fired) if self.alerts else seen.onset_hint.timestamp()
        return Period(onset, first, last, seen.window.end.timestamp())

    @cached_property
    def releases(self) -> tuple[JudgedRelease, ...]:
        """The releases whose steps or instances are known, the likeliest cause first."""
        return judge_releases(self.telemetry, self.graph, self.first_alerted)

    def has_evidence_for(self, service: ServiceName, fault: FaultKind) -> bool:
        """Return whether the observations that a kind of fault requires were made at a service."""
        seen, callers = self.telemetry, self.graph.dependents(service)
        names = {fact.kind for fact in self.observations if service in (fact.about, fact.source) and not fact.is_vague}
        own = [d for d in self.harmful if d.series.service == service]
        names |= {d.meaning.resource for d in own if d.meaning.resource != "pool" or (d.fullness or 0) >= _SATURATED}
        users = (service, *(name for name in callers if self.components.cache_of(name) == service))
        names |= {"misses" for d in self.harmful if d.meaning.kind == "cache" and d.series.service in users}
        names |= {resource for each in self.series.get(service, ()) if (resource := nearly_used_up(each))}
        names |= {
            "held" for fact in self.observations if fact.kind == "held" and service in self.graph.dependents(fact.about)
        }
        names |= {"watched" for each in self.alerts if each.fault == fault and each.is_beyond is not False}
        changes = [each for each in seen.changes if each.service in (service, None)]
        names |= {"change" for _ in changes} | {"deployment" for each in changes if each.kind != "scaling"}
        if "held" not in names and any(traffic_factor(name, self.deviations) > GROWN for name in (service, *callers)):
            names.add("traffic")
        failing = {
            *self.symptomatic,
            *self.alerted,
            *(fact.source for fact in self.observations if fact.kind != "unmonitored"),
        }
        is_missed = not failing.isdisjoint(callers) or (self.components.is_partial and bool(failing - {service}))
        askable = callers or (name for name in self.series if service in self.components.may_call(name))
        if "unmonitored" not in names and (is_missed or self.series.keys().isdisjoint(askable)):
            names.add("missed")
        return has_requirements(fault, names)

    def is_older(self, deviation: Deviation) -> bool:
        """Return whether a deviation is a separate problem, because it began long before any alerting service was
        affected.

        This does not apply to resources that fill up slowly, because they may take a long time to have an effect.
        """
        if deviation.series.service in self.alerting or not self.alerting:
            return False
        felt_at = self.first_affected_at or min(self.alerting.values()).timestamp() - LONGEST_WAIT_SECONDS
        early = deviation.onset < felt_at - _SPREADS_SECONDS - deviation.series.reach
        return early and (is_symptom(deviation) or jumped(deviation))

    def resource_strength(self, service: ServiceName, fault: FaultKind) -> float:
        """Return how clearly a service's resources show a kind of fault, in [0, 1]."""
        own = (d for d in self.abnormal if d.series.service == service)
        return max((own_strength(d) for d in own if fault_of(d) == fault), default=0.0)

    def consumers(self, queue: ServiceName) -> tuple[ServiceName, ...]:
        """Return a queue's workers. If there are none, return the queue's neighbours that serve no requests."""
        kind_of = self.telemetry.topology.kind_of
        near = sorted(self.graph.callers.get(queue, frozenset()) | self.graph.callees.get(queue, frozenset()))
        idle = [
            name for name in near if kind_of(name) == "unknown" and not self.graph.callers.get(name, {queue}) - {queue}
        ]
        return tuple([name for name in near if kind_of(name) == "worker"] or idle) if kind_of(queue) == "queue" else ()


_latest: deque[tuple[Observations, IncidentReading]] = deque(maxlen=2)


def reading_of(observations: Observations) -> IncidentReading:
    """Return a reading without alert times. An agent asks for it many times, so the latest ones are kept."""
    known = next((reading for seen, reading in tuple(_latest) if seen is observations), None)
    if known is None:
        _latest.append((observations, known := IncidentReading(observations)))
    return known


def began(observations: Observations, found: tuple[Deviation, ...]) -> float:
    """Return when the first sign of the problem appeared, in seconds since the epoch.

    If there is no such sign, return when the first alert fired.
    """

    def counts(d: Deviation) -> bool:
        tells = d.meaning.kind in ("clients", "refusals", "denials", "identity") and d.score >= 0.5
        return d.harmful_now and (d.meaning.kind not in NO_TROUBLE or tells)

    return min((d.onset for d in found if counts(d)), default=observations.onset_hint.timestamp())


def bad_patterns(observations: Observations, began: float) -> tuple[Pattern, ...]:
    """Return warnings and errors that are new or more frequent since shortly before `began` (epoch seconds)."""
    start, end = observations.window.start, observations.window.end
    split = from_epoch(began - SIMULTANEOUS_SECONDS)
    return tuple(pattern for pattern in rising_patterns(observations.logs, start, split, end) if pattern.bad)
