"""Finds the measured problems that show no particular kind of fault, or that the built-in checks leave unexplained."""

import re
from collections.abc import Iterator

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.texts.wording import format_service_metric
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.observations.change_links import is_host_change
from incident_commander.diagnosis.observations.observation import Observation
from incident_commander.diagnosis.observations.series.clients import MIN_HELD_RISE, read_connection_holders
from incident_commander.diagnosis.observations.series.metric import Metric
from incident_commander.diagnosis.observations.series.readers import list_service_metrics
from incident_commander.diagnosis.platform import DiagnosedPlatform
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.words import format_rounded_amount

_RECENT_SAMPLES = 5
"""How many of a series' last samples show its present level, so that a single spike does not."""
_MIN_BUSY_SHARE = 0.9
"""The share of its capacity from which a resource has run out."""
_MAX_IDLE_SHARE = 0.5
"""A resource that uses less than this share of its capacity has ample room."""
_CONNECTION_POOL = re.compile(r"conn|(?<!thread)(?<!thread_)pool", re.IGNORECASE)
"""Matches the metrics of a pool of connections. Free file descriptors or threads say nothing about that pool."""


def list_host_observations(first_hand: IncidentReading, everything: IncidentReading) -> Iterator[Observation]:
    """Yield the states that the host probes have measured. Log lines can select one, but never create one."""
    for observation in (*first_hand.observations, *everything.observations):
        if observation.signal == "host" and not is_host_change(observation):
            yield observation


def list_suspect_observations(reading: IncidentReading) -> Iterator[Observation]:
    """Yield the clients that hold a resource or have lost a connection, even if no victim is seen to suffer."""
    yield from read_connection_holders(reading.telemetry, reading.period, reading.components)
    for platform in list_platforms(DiagnosedPlatform):
        observations = platform.find_observations(reading.telemetry, reading.period)
        yield from (observation for observation in observations if observation.victims)


def list_series_observations(service: ServiceName, reading: IncidentReading) -> Iterator[Observation]:
    """Yield each throughput of a service that has fallen to zero, and each steep rise in its open connections."""
    for metric in list_service_metrics(service, reading.telemetry, reading.period):
        if _counts_work(metric) and (shift := metric.samples.fall_to_zero()):
            yield metric.observation("stalled", shift, about=service)
        elif _counts_connections(metric) and (shift := metric.samples.rise(MIN_HELD_RISE)):
            yield metric.observation("crowded", shift, about=service)


def list_shortages(service: ServiceName, reading: IncidentReading) -> Iterator[tuple[Metric, str, str]]:
    """Yield each series that shows CPU or memory to be used up now, although it had room earlier.

    This needs no steady baseline, which a slow decline or a crash leaves none of. Each series comes with its resource
    and a sentence.
    """
    for metric in list_service_metrics(service, reading.telemetry, reading.period):
        meaning, values = infer_metric_meaning(metric.name, metric.unit), metric.series.values
        values = values[np.isfinite(values)]
        now, lowest, highest = float(np.median(values[-_RECENT_SAMPLES:])), float(values.min()), float(values.max())
        if meaning.resource == "memory" and metric.condition == "headroom":
            earlier, is_short = highest, now < (1 - _MIN_BUSY_SHARE) * highest
        elif (meaning.kind, meaning.resource) == ("saturation", "cpu") and meaning.share:
            whole = meaning.capacity(metric.unit, highest) or 1.0
            earlier, is_short = lowest, now >= _MIN_BUSY_SHARE * whole and lowest < _MAX_IDLE_SHARE * whole
        else:
            continue
        if is_short:
            present, before = (format_rounded_amount(value, metric.unit) for value in (now, earlier))
            subject = format_service_metric(metric.series.metric, service)
            yield metric, meaning.resource, f"{subject} is now about {present}, and was {before} earlier."


def is_measured_as_idle(service: ServiceName, resource: str, reading: IncidentReading) -> bool:
    """Return whether the use of a resource was measured during the problem, and always left ample room."""
    shares = []
    for series in (*reading.telemetry.metrics, *reading.telemetry.discovered):
        meaning = infer_metric_meaning(series.metric, series.unit) if series.service == service else None
        if resource == "pool" and not _CONNECTION_POOL.search(series.metric.partition("{")[0]):
            continue
        if meaning and (meaning.kind, meaning.resource) == ("saturation", resource) and meaning.share:
            during = series.values[(series.timestamps > reading.period.onset) & np.isfinite(series.values)]
            if during.size < _RECENT_SAMPLES:
                return False  # A full pool also locks out its exporter.
            shares.append(during.max() / (meaning.capacity(series.unit, float(during.max())) or 1.0))
    return bool(shares and max(shares) < _MAX_IDLE_SHARE)


def _counts_work(metric: Metric) -> bool:
    if not metric.is_rate or metric.is_housekeeping or metric.measure.tags & {"failed", "chore"}:
        return False
    # A label can hold whatever a client sent, and that client can simply stop sending.
    is_total = not metric.labels and (metric.name == "request_rate" or metric.measure.kind == "requests")
    return is_total or metric.measure.kind == "progress"


def _counts_connections(metric: Metric) -> bool:
    return not metric.is_rate and not metric.is_housekeeping and "connections" in metric.name
