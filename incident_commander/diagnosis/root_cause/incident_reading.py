"""Reads an incident's telemetry: its alerts, its onset, what is abnormal, the observations and the defects.

Each result is computed on first use, because the voting agents need only some of them.
"""

from collections import Counter, deque
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from incident_commander.core.aws.alarm_lines import remove_alarm_lines
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.telemetry import AlertSignal, MetricSeries, Observations, convert_epoch_to_utc
from incident_commander.core.utilities.grouping import group_by, group_pairs

from ..anomalies.deviations import Deviation, find_significant_deviations
from ..anomalies.shifts import MedianShift, find_shifts_at_onset, is_background
from ..call_graph import CallGraph, build_call_graph
from ..changes.releases.judging import JudgedRelease, judge_releases
from ..clues import STRONG
from ..defects.detected import DetectedDefect
from ..first_symptoms import FirstSymptoms, find_alert_spans, find_error_spans
from ..logs.cluster_events import remove_kubernetes_events
from ..logs.patterns import TemplatePattern, find_rising_patterns
from ..meaning.metric_kinds import NO_TROUBLE, infer_metric_meaning
from ..observations import Components, IncidentPeriod, Observation, collect_observations
from ..observations.symptoms import find_symptoms
from ..platform import DiagnosedPlatform
from .alerts import ReadAlert, find_service_in_alert_metrics, read_alert
from .report.affected_services import is_machine
from .resources import SIMULTANEOUS_SECONDS, get_resource_fault, is_sudden_rise, is_symptom, measure_own_exhaustion

USUAL_ALERT_DELAY_SECONDS = 180.0
"""The usual time from the start of a problem to its alert. A rule averages over a window, and then waits."""
MAX_ALERT_DELAY_SECONDS = 1200.0
"""The longest time from the start of a problem to its alert. Common alert rules wait for 15 minutes."""

_MAX_SPREAD_SECONDS = 240.0
"""The time within which a sudden fault in a service affects that service's callers."""
_SATURATED_STRENGTH = 0.8
"""The strength at which a resource is so close to its limit that it matters, whatever other services show."""
_MIN_ABUSE_SCORE = 0.5
"""The score at which an anomaly in the clients or the credentials of a service dates a problem."""


@dataclass(frozen=True)
class IncidentReading:
    """The telemetry of an incident. All times that are returned as numbers are in seconds since the epoch.

    Attributes:
        alerting: The time at which each service began to alert. It is empty in the voters' readings, so use `alerted`
            unless you need the times.
        is_declared: Whether the alerts are only people's declarations. This changes nothing but the wording.
    """

    telemetry: Observations
    alerting: Mapping[ServiceName, datetime] = field(default_factory=dict)
    is_declared: bool = False

    def __post_init__(self) -> None:
        # The checks of a cluster read its events, so the same events must not count again as log lines.
        telemetry = self.telemetry
        logs = remove_kubernetes_events(telemetry.logs, telemetry.clusters) if telemetry.clusters else telemetry.logs
        logs = remove_alarm_lines(logs)  # They repeat the alerts, and no service has written them.
        if len(logs) < len(telemetry.logs):
            object.__setattr__(self, "telemetry", replace(telemetry, logs=logs))

    @cached_property
    def without_changes(self) -> Observations:
        """The telemetry without its changes. It is always the same object, so that it is analysed only once."""
        return replace(self.telemetry, changes=())

    # The system

    @cached_property
    def graph(self) -> CallGraph:
        """The calls between the services."""
        return build_call_graph(self.telemetry)

    @cached_property
    def names(self) -> frozenset[ServiceName]:
        """The names of all known services."""
        topology = self.telemetry.topology
        names = {*self.series, *self.alerting, *(record.service for record in self.telemetry.logs)}
        names.update(service.name for service in topology.services)
        return frozenset(names.union(*topology.calls))

    @cached_property
    def left_out(self) -> frozenset[ServiceName]:
        """The unrelated services that other incidents are about."""
        return frozenset(service for service, _ in self.telemetry.left_out)

    @cached_property
    def components(self) -> Components:
        """The services and machines that observations can be about."""
        return Components(self.telemetry.topology, self.graph, self.names, self._services_measuring("traffic"))

    def consumers(self, queue: ServiceName) -> tuple[ServiceName, ...]:
        """Return a queue's workers. If there are none, return the queue's neighbours that serve no requests."""
        kind_of = self.telemetry.topology.kind_of
        if kind_of(queue) != "queue":
            return ()
        neighbours = sorted({*self.graph.callers.get(queue, ()), *self.graph.callees.get(queue, ())})
        if workers := tuple(name for name in neighbours if kind_of(name) == "worker"):
            return workers
        unknown = (name for name in neighbours if kind_of(name) == "unknown")
        return tuple(name for name in unknown if self.graph.callers.get(name, frozenset()) <= {queue})

    # What is measured

    @cached_property
    def series(self) -> dict[ServiceName, list[MetricSeries]]:
        """The metrics of each service."""
        return group_by(self.telemetry.metrics, lambda series: series.service)

    @cached_property
    def measured(self) -> frozenset[ServiceName]:
        """The services whose latency or errors are measured."""
        return self._services_measuring("latency", "errors")

    @cached_property
    def traced(self) -> frozenset[ServiceName]:
        """The services that have spans."""
        return frozenset(span.service for span in self.telemetry.traces)

    @cached_property
    def with_telemetry(self) -> frozenset[ServiceName]:
        """The services that have any metrics or logs, or that the probe on their host reports."""
        with_logs = {record.service for record in self.telemetry.logs}
        on_hosts = (service for host in self.telemetry.hosts if host.report for _, service in host.services)
        return frozenset(
            with_logs.union(self.series, on_hosts, (series.service for series in self.telemetry.discovered))
        )

    def has_resource_metrics(self, service: ServiceName) -> bool:
        """Return whether any metric of the service measures its use of CPU, memory, a pool, a disk or a queue."""
        return any(
            series.values.size
            and infer_metric_meaning(series.metric.partition("{")[0], series.unit).kind == "saturation"
            for series in self.series.get(service, ())
        )

    def _services_measuring(self, *kinds: str) -> frozenset[ServiceName]:
        metrics = self.telemetry.metrics
        return frozenset(each.service for each in metrics if infer_metric_meaning(each.metric, each.unit).kind in kinds)

    def _first_sample_at(self) -> float | None:
        return min((float(each.timestamps[0]) for each in self.telemetry.metrics if each.timestamps.size), default=None)

    # The alerts

    @property
    def alert_noun(self) -> str:
        """What a sentence calls the thing that the diagnosis must explain."""
        return "declared problem" if self.is_declared else "alert"

    @cached_property
    def alerts(self) -> tuple[ReadAlert, ...]:
        """The firing alerts, including a placeholder for each alerting service whose alert details are unknown."""
        described = {alert.service for alert in self.telemetry.alerts}
        placeholders = [AlertSignal("", name, at) for name, at in self.alerting.items() if name not in described]
        data_begins = self._first_sample_at()
        if data_begins is None:
            data_begins = self.telemetry.window.start.timestamp()
        return tuple(
            read_alert(
                alert,
                data_begins,
                is_queue=bool(alert.service and self.consumers(alert.service)),
                is_declared=self.is_declared,
            )
            for alert in (*self.telemetry.alerts, *placeholders)
        )

    @cached_property
    def alerted(self) -> frozenset[ServiceName]:
        """The services that have an alert, either in `alerting` or in the telemetry."""
        topology = self.telemetry.topology
        services = (alert.service or find_service_in_alert_metrics(alert, topology) for alert in self.telemetry.alerts)
        return frozenset((*self.alerting, *filter(None, services)))

    @cached_property
    def alerted_machines(self) -> frozenset[ServiceName]:
        """The machines that have an alert of their own."""
        machines = [self.components.machine_at(alert.labels) for alert in self.telemetry.alerts if not alert.service]
        for name in self.alerted:
            # A database may be named after its host, and is then no machine.
            if name in self.components.machines or ":" in name:
                machines.append(self.components.machine_at([("instance", name)]))
        return frozenset(filter(None, machines))

    @cached_property
    def are_alerts_unidentified(self) -> bool:
        """Whether there are alerts, but none is about a component that the topology or the telemetry knows."""
        topology = self.telemetry.topology
        known = self.with_telemetry.union(self.traced, topology.main_names().values(), *topology.calls)
        numbered = {name.rstrip("0123456789-_") for name in known}  # `shop2` is an instance of `shop`
        prefixes = tuple(name + separator for name in known for separator in "-_")  # `shop-cron` is a part of `shop`
        is_known = (name in known or name in numbered or name.startswith(prefixes) for name in self.alerted)
        if not self.alerts or any(is_known) or self.alerted_machines:
            return False
        # A platform can tell whether a defect explains the alerts only if it knows their service.
        return all(defect.explains_alert is None or defect.is_global for defect in self.defects)

    @cached_property
    def symptom_alerts(self) -> dict[ServiceName, ReadAlert]:
        """The first alert of each service about a symptom, such as errors or latency, whose metric has changed.

        Such an alert can fire before the anomaly detector notices the change.
        """
        crossed = [each for each in reversed(self.alerts) if each.fault == "unknown" and each.onset and each.is_beyond]
        return {each.alert.service: each for each in crossed if each.alert.service is not None}

    # When the problem began. Observations are judged against `period`. Rules compare the time of a single metric with
    # `onset`, and split a series or a log into before and after at `since`. The first two properties are their inputs.

    @cached_property
    def signal_onset(self) -> float | None:
        """When the first alert's metric began to change, or None if no change was seen."""
        return min((each.onset for each in self.alerts if each.onset is not None), default=None)

    @cached_property
    def first_affected_at(self) -> float | None:
        """When an alerting service was first affected, or None if that was not observed."""
        onsets = (each.onset for each in self.abnormal if is_symptom(each) and each.series.service in self.alerting)
        return self.signal_onset or min(onsets, default=None)

    @cached_property
    def has_new_symptoms(self) -> bool:
        """Whether an alerting service has a symptom that began within the telemetry."""
        return any(symptom.source in self.alerted for symptom in self.symptoms)

    def list_blamable_if_steady(self, service: ServiceName) -> list[MetricSeries]:
        """Return the series of a service that can show the cause even if they have not changed.

        What did not change with the symptoms does not explain them, unless it is what the service's alert reports.
        """
        watched = {metric for alert in self.telemetry.alerts if alert.service == service for metric in alert.metrics}
        measured = self.series.get(service, ())
        return [series for series in measured if not self.has_new_symptoms or series.metric in watched]

    @cached_property
    def onset(self) -> float:
        """When the problem began, according to the alerts' metrics, or else other metrics, or else the first alert."""
        return self.signal_onset or began(self.telemetry, self.deviations)

    @cached_property
    def since(self) -> float:
        """A time shortly before the problem began."""
        before_onset = self.onset - SIMULTANEOUS_SECONDS
        if self.signal_onset is not None or not self.alerting:
            return before_onset
        # An anomaly that began several minutes before the alert may be unrelated to the problem.
        before_alert = min(self.alerting.values()).timestamp() - USUAL_ALERT_DELAY_SECONDS
        return max(before_onset, before_alert) if self.abnormal else min(before_onset, before_alert)

    @cached_property
    def period(self) -> IncidentPeriod:
        """The times against which the observations are judged."""
        now = self.telemetry.window.end.timestamp()
        alert_times = [each.alert.fired_at.timestamp() for each in self.alerts]
        first_alert = min(alert_times, default=now)
        last_alert = max(alert_times, default=self.telemetry.onset_hint.timestamp())
        onset = self.first_affected_at
        if not onset:
            # If no symptom dates the problem, an anomaly may, but half of the telemetry must remain as a baseline.
            halfway = ((self._first_sample_at() or 0.0) + first_alert) / 2
            onset = max(min(self.onset, first_alert - SIMULTANEOUS_SECONDS), halfway)
        onset = min(max(onset, first_alert - MAX_ALERT_DELAY_SECONDS), first_alert)
        return IncidentPeriod(onset, first_alert, last_alert, now)

    @cached_property
    def alert_symptoms(self) -> FirstSymptoms:
        """The periods of the symptoms behind the alerts, with which the times of changes are compared."""
        spans = find_alert_spans((each.alert for each in self.alerts), self.telemetry)
        return FirstSymptoms(spans, callees=self.graph.callees)

    @cached_property
    def first_symptoms(self) -> FirstSymptoms:
        """The same as `alert_symptoms`, with the periods in which each service had errors of its own."""
        return replace(self.alert_symptoms, errors=find_error_spans(self.telemetry.metrics))

    # What is abnormal

    @cached_property
    def deviations(self) -> tuple[Deviation, ...]:
        """All significant deviations of metrics, most important first.

        Just after an alert's metric changes, the anomaly detector has too few samples to detect the change. Clear
        shifts in symptom metrics are therefore also included.
        """
        detected, onset = find_significant_deviations(self.telemetry), self.signal_onset
        if onset is None or self.telemetry.window.end.timestamp() - onset > USUAL_ALERT_DELAY_SECONDS:
            return detected
        deviating = {each.series for each in detected if each.ongoing}
        others = (series for series in self.telemetry.metrics if series not in deviating)
        shifted = (shift.deviation(onset) for shift in find_shifts_at_onset(others, onset))
        symptoms = [each for each in shifted if is_symptom(each) and each.harmful and each.score > STRONG]
        return tuple(sorted((*detected, *symptoms), key=lambda each: -each.score))

    @cached_property
    def harmful(self) -> tuple[Deviation, ...]:
        """The deviations that are harmful and ongoing."""
        return tuple(each for each in self.deviations if each.harmful_now)

    @cached_property
    def abnormal(self) -> tuple[Deviation, ...]:
        """The harmful deviations of services. It leaves out machines, and mild changes that most services share."""
        owners = {each.series.service for each in self.harmful}
        machines = {name for name in owners if is_machine(name, self.telemetry)}
        series_counts = Counter(series.metric for series in self.telemetry.metrics)
        changes = group_pairs((deviation.series.metric, _change_of(deviation)) for deviation in self.harmful)

        def is_shared(deviation: Deviation) -> bool:
            metric = deviation.series.metric
            is_mild = deviation.meaning.kind == "saturation" and measure_own_exhaustion(deviation) < _SATURATED_STRENGTH
            return is_mild and is_background(_change_of(deviation), changes.get(metric, []), series_counts[metric])

        return tuple(each for each in self.harmful if each.series.service not in machines and not is_shared(each))

    @cached_property
    def symptomatic(self) -> dict[ServiceName, float]:
        """How abnormal the latency, errors or availability of each affected service are, in [0, 1]."""
        symptoms = [each for each in reversed(self.abnormal) if is_symptom(each) and not self.is_older(each)]
        return dict.fromkeys(self.symptom_alerts, 1.0) | {each.series.service: each.score for each in symptoms}

    @cached_property
    def impaired(self) -> frozenset[ServiceName]:
        """The services that have an alert, a symptom, or a resource that is close to its limit."""
        saturated = (
            deviation.series.service
            for deviation in self.abnormal
            if measure_own_exhaustion(deviation) >= _SATURATED_STRENGTH
        )
        return self.alerted.union(self.symptomatic, saturated)

    @cached_property
    def shifts(self) -> tuple[MedianShift, ...]:
        """The discovered series that shifted at the onset, the clearest first."""
        return find_shifts_at_onset(self.telemetry.discovered, self.since + SIMULTANEOUS_SECONDS)

    @cached_property
    def patterns(self) -> tuple[TemplatePattern, ...]:
        """The log patterns of warnings and errors that became more frequent."""
        return find_rising_error_patterns(
            self.telemetry, self.onset if self.abnormal else self.onset - USUAL_ALERT_DELAY_SECONDS
        )

    def is_older(self, deviation: Deviation) -> bool:
        """Return whether a deviation is a separate problem, which began long before any alerting service was affected.

        This does not apply to resources that fill up slowly, because they may take a long time to have an effect.
        """
        if deviation.series.service in self.alerting or not self.alerting:
            return False
        affected_at = self.first_affected_at or min(self.alerting.values()).timestamp() - MAX_ALERT_DELAY_SECONDS
        is_early = deviation.onset < affected_at - _MAX_SPREAD_SECONDS - deviation.series.reach
        return is_early and (is_symptom(deviation) or is_sudden_rise(deviation))

    def resource_strength(self, service: ServiceName, fault: FaultKind) -> float:
        """Return how clearly a service's resources show a kind of fault, in [0, 1]."""
        matching = (
            each for each in self.abnormal if each.series.service == service and get_resource_fault(each) == fault
        )
        return max(map(measure_own_exhaustion, matching), default=0.0)

    # Observations, releases and defects

    @cached_property
    def observations(self) -> tuple[Observation, ...]:
        """What the series, log lines and alerts show about each component, strongest first."""
        observations = collect_observations(self.telemetry, self.period, self.components)
        return tuple(seen for seen in observations if self.left_out.isdisjoint((seen.about, seen.source)))

    @cached_property
    def symptoms(self) -> tuple[Observation, ...]:
        """The symptoms in metrics and error messages. An alert stands in for a service that has none."""
        symptoms = find_symptoms(self.observations, self.deviations)
        with_symptoms = {each.source for each in symptoms}
        for service, alert in self.symptom_alerts.items():
            if service not in with_symptoms:
                symptoms.append(_as_symptom(alert, service, since=alert.onset or self.onset))
        return tuple(symptoms)

    @cached_property
    def releases(self) -> tuple[JudgedRelease, ...]:
        """The releases whose steps or instances are known, the likeliest cause first."""
        return judge_releases(self.telemetry, self.graph, self.alert_symptoms)

    @cached_property
    def defects(self) -> tuple[DetectedDefect, ...]:
        """The current defects on all platforms, whether or not they explain the alerts."""
        defects: list[DetectedDefect] = []
        # A platform is listed after those that it can run on. The defects that are closest to the services come first.
        for platform in reversed(list_platforms(DiagnosedPlatform)):
            defects += platform.find_defects(self)
        return tuple(defect for defect in defects if not self._is_left_out(defect))

    def _is_left_out(self, defect: DetectedDefect) -> bool:
        return defect.service in self.left_out or (bool(defect.affected) and defect.affected <= self.left_out)


_latest_readings: deque[tuple[Observations, IncidentReading]] = deque(maxlen=2)


def build_incident_reading(telemetry: Observations) -> IncidentReading:
    """Return a reading without alert times. An agent asks for it many times, so the latest ones are kept."""
    for earlier_telemetry, reading in tuple(_latest_readings):
        if earlier_telemetry is telemetry:
            return reading
    reading = IncidentReading(telemetry)
    _latest_readings.append((telemetry, reading))
    return reading


def began(telemetry: Observations, deviations: tuple[Deviation, ...]) -> float:
    """Return when the first sign of the problem appeared, or else when the first alert fired."""
    onsets = (each.onset for each in deviations if each.harmful_now and _can_date_problem(each))
    return min(onsets, default=telemetry.onset_hint.timestamp())


def find_rising_error_patterns(telemetry: Observations, onset: float) -> tuple[TemplatePattern, ...]:
    """Return the warnings and errors that are new or more frequent since shortly before the onset."""
    split = convert_epoch_to_utc(onset - SIMULTANEOUS_SECONDS)
    patterns = find_rising_patterns(telemetry.logs, telemetry.window.start, split, telemetry.window.end)
    return tuple(pattern for pattern in patterns if pattern.bad)


def _as_symptom(alert: ReadAlert, service: ServiceName, since: float) -> Observation:
    """Return an alert as a symptom. Its name says what its series measures, or else it counts as a failure."""
    name, series = alert.alert.name, alert.alert.series
    return Observation(
        kind="anomaly" if series is not None and infer_metric_meaning(name).topic else "failing",
        about=service,
        source=service,
        signal="alerts",
        what=alert.sentence.removesuffix("."),
        since=since,
        series=None if series is None else replace(series, metric=name, unit=""),
    )


def _can_date_problem(deviation: Deviation) -> bool:
    """Return whether a deviation is a sign of a problem. More traffic is not, but clear signs of abuse are."""
    if deviation.meaning.kind in ("clients", "refusals", "denials", "identity"):
        return deviation.score >= _MIN_ABUSE_SCORE
    return deviation.meaning.kind not in NO_TROUBLE


def _change_of(deviation: Deviation) -> float:
    return deviation.excursion.latest - deviation.excursion.baseline
