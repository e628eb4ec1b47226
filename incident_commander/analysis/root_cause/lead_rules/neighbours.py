"""Finds other work that takes the resources of a service's machine."""

from collections.abc import Iterator

from ....domain.base import ServiceName
from ...anomalies.deviations import Deviation
from ...clues import SLIGHT, STRONG, SUPPORTING, Clue, Lead
from ...meaning.metric_kinds import words_in
from ...weights import says
from ...words import multiple, quoted, sentence
from ..reading import IncidentReading
from ..registry import lead_rule
from ..resources import GROWN, SIMULTANEOUS_SECONDS, traffic_factor

_STARTED_SECONDS = 300.0
"""The period before the problem in which the start of a job counts as a possible cause."""
_MOST_QUOTED = 160


@lead_rule
def throttled_by_neighbours(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a noisy neighbour when a service's CPU is throttled or stolen while its machine is busy."""
    held = (d for d in reading.harmful if {"throttled", "throttling", "steal"} & set(words_in(d.series.metric)))
    machines = [
        d for d in reading.harmful if d.series.metric.lower().startswith("node") and d.meaning.kind != "traffic"
    ]
    for service, d in sorted({d.series.service: d for d in held}.items()):
        busy = [*(_seen(each, SUPPORTING) for each in machines[:1])]
        busy = busy or [Clue("metrics", "There is no sign that its node is overloaded.", -SUPPORTING)]
        yield Lead(service, "noisy_neighbour", d.onset, (_seen(d, STRONG), _traffic(service, reading), *busy), 0.5)


@lead_rule
def background_job(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a background job if a service's machine has been busy since the job started and traffic has not grown."""
    busy = [
        d
        for d in reading.harmful
        if d.meaning.kind == "io" or (d.meaning.kind, d.meaning.resource) == ("saturation", "cpu")
    ]
    for service, d in sorted({d.series.service: d for d in reversed(busy)}.items()):
        near = (
            r for r in reading.telemetry.logs if -SIMULTANEOUS_SECONDS <= d.onset - r.at.timestamp() <= _STARTED_SECONDS
        )
        jobs = [r for r in near if (r.service == service or service in r.message) and says("job_begins", r.message)]
        if jobs and traffic_factor(service, reading.deviations) < GROWN:
            job = jobs[-1]
            said = f"{job.service} logged {quoted(job.message, _MOST_QUOTED)} at {job.at:%H:%M:%S} UTC"
            began = Clue("logs", f"{said}, and {service} has been busy since.", STRONG, job.at.timestamp())
            yield Lead(service, "noisy_neighbour", d.onset, (began, _seen(d, STRONG), _traffic(service, reading)), 0.5)


def _seen(deviation: Deviation, strength: float) -> Clue:
    return Clue("metrics", sentence(deviation), strength * deviation.score, deviation.onset)


def _traffic(service: ServiceName, reading: IncidentReading) -> Clue:
    """Return a clue that supports an external cause if traffic is steady, and counts against it if traffic grew."""
    grown = traffic_factor(service, reading.deviations)
    if grown < GROWN:
        return Clue("metrics", f"Requests to {service} did not grow.", SLIGHT)
    return Clue("metrics", f"Requests to {service} grew to {multiple(grown)} times the usual rate.", -STRONG)
