"""Finds other work that takes the resources of a service's machine."""

from collections.abc import Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.diagnosis.clues import SLIGHT, STRONG, SUPPORTING, Clue, Lead
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.diagnosis.weights import has_topic_phrase
from incident_commander.diagnosis.words import describe_deviation, format_growth_factor, quote_log_message

from ..incident_reading import IncidentReading
from ..registry import lead_rule
from ..resources import GROWN, SIMULTANEOUS_SECONDS, compute_traffic_factor

_THROTTLING_WORDS = frozenset(("throttled", "throttling", "steal"))
_MAX_JOB_LEAD_SECONDS = 300.0
"""How long before a machine became busy a job may have started. Jobs often prepare before their heavy work."""
_MAX_QUOTED_CHARACTERS = 160
_NEIGHBOUR_CONCERN = 0.5
"""The severity, in [0, 1], of a noisy neighbour. It slows a service down, but rarely stops it."""


@lead_rule
def throttled_by_neighbours(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a noisy neighbour when a service's CPU is throttled or stolen while its machine is busy."""
    throttled = {d.series.service: d for d in reading.harmful if _is_throttling(d)}
    for service, throttling in sorted(throttled.items()):
        clues = (_metric_clue(throttling, STRONG), _traffic_clue(service, reading), _busy_node_clue(reading))
        yield Lead(service, "noisy_neighbour", throttling.onset, clues, concern=_NEIGHBOUR_CONCERN)


@lead_rule
def background_job(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a background job if a service's machine has been busy since the job started and traffic has not grown."""
    heaviest_loads = {d.series.service: d for d in reversed(reading.harmful) if _is_disk_or_cpu_load(d)}
    for service, load in sorted(heaviest_loads.items()):
        job = _last_job_start(service, load.onset, reading.telemetry.logs)
        if job is None or compute_traffic_factor(service, reading.deviations) >= GROWN:
            continue
        what = (
            f"{job.service} logged {quote_log_message(job.message, _MAX_QUOTED_CHARACTERS, source=job.service)} "
            f"at {job.at:%H:%M:%S} UTC, "
            f"and {service} has been busy since."
        )
        job_clue = Clue("logs", what, STRONG, job.at.timestamp())
        clues = (job_clue, _metric_clue(load, STRONG), _traffic_clue(service, reading))
        yield Lead(service, "noisy_neighbour", load.onset, clues, concern=_NEIGHBOUR_CONCERN)


def _is_throttling(deviation: Deviation) -> bool:
    return not _THROTTLING_WORDS.isdisjoint(split_metric_name(deviation.series.metric))


def _is_disk_or_cpu_load(deviation: Deviation) -> bool:
    meaning = deviation.meaning
    return meaning.kind == "io" or (meaning.kind == "saturation" and meaning.resource == "cpu")


def _last_job_start(service: ServiceName, busy_since: float, logs: tuple[LogRecord, ...]) -> LogRecord | None:
    """Return the last log line that reports the start of a job on a service at about the time it became busy."""
    for record in reversed(logs):
        lead_seconds = busy_since - record.at.timestamp()
        if not -SIMULTANEOUS_SECONDS <= lead_seconds <= _MAX_JOB_LEAD_SECONDS:
            continue
        is_about_service = record.service == service or service in record.message
        if is_about_service and has_topic_phrase("job_begins", record.message):
            return record
    return None


def _metric_clue(deviation: Deviation, strength: float) -> Clue:
    return Clue("metrics", describe_deviation(deviation), strength * deviation.score, deviation.onset)


def _busy_node_clue(reading: IncidentReading) -> Clue:
    """Return a clue that supports a noisy neighbour if any node is overloaded, and counts against it otherwise."""
    for deviation in reading.harmful:
        if deviation.series.metric.lower().startswith("node") and deviation.meaning.kind != "traffic":
            return _metric_clue(deviation, SUPPORTING)
    return Clue("metrics", "There is no sign that its node is overloaded.", -SUPPORTING)


def _traffic_clue(service: ServiceName, reading: IncidentReading) -> Clue:
    """Return a clue that supports an external cause if traffic is steady, and counts against it if traffic grew."""
    growth = compute_traffic_factor(service, reading.deviations)
    if growth < GROWN:
        return Clue("metrics", f"Requests to {service} did not grow.", SLIGHT)
    return Clue(
        "metrics", f"Requests to {service} grew to {format_growth_factor(growth)} times the usual rate.", -STRONG
    )
