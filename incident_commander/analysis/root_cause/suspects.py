"""Chooses the services to collect detailed telemetry for, based on the basic metrics of all services."""

from dataclasses import replace

from ...domain.base import ServiceName
from ...domain.telemetry import Observations
from ..anomalies.deviations import deviations_seen
from ..call_graph import call_graph
from ..meaning.metric_kinds import NO_TROUBLE
from .reading import IncidentReading

MOST_SUSPECTS = 24


def leading_suspects(observations: Observations) -> tuple[ServiceName, ...]:
    """Return the services to collect detailed telemetry for, in order of priority.

    The order is: the alerting services, the first abnormal dependency, recently deployed dependencies, the other
    abnormal dependencies, the consumers of affected queues, and everything else that an affected service depends on.
    If the graph was discovered, calls are probably missing, so the remaining services follow.
    """
    graph = call_graph(observations)
    alerting = [alert.service for alert in observations.alerts if alert.service is not None]
    below = {service for each in alerting for service in graph.dependencies(each)}
    abnormal = [
        d.series.service
        for d in deviations_seen(observations)
        if d.harmful_now and d.meaning.kind not in NO_TROUBLE and (d.series.service in below or not below)
    ]
    failing = [*alerting, *abnormal]
    called = [name for each in reversed(failing) for name in sorted(graph.callees.get(each, ()))]
    queues = [each for each in failing if observations.topology.kind_of(each) == "queue"]
    consumers = [name for each in queues for name in sorted(graph.callers.get(each, ()))]
    deployed = (c.service for c in reversed(observations.changes) if c.kind == "deploy" and c.service is not None)
    released = [name for name in deployed if name in below or name in abnormal]
    # Callers become abnormal too, and must not crowd out the releases that may be the cause.
    topology = observations.topology
    around = [name for each in failing for name in (*graph.dependencies(each), *graph.dependents(each))]
    others = [each.name for each in topology.services if topology.is_partial]
    chosen = dict.fromkeys((*alerting, *abnormal[:1], *released, *abnormal, *consumers, *called, *around, *others))
    return tuple(chosen)[:MOST_SUSPECTS]


def busier_services(observations: Observations) -> list[ServiceName]:
    """Return the services whose load or use of a resource has risen, which routine work could explain."""
    reading = IncidentReading(replace(observations, logs=(), traces=(), clusters=(), accounts=()))
    loaded = (
        fact.source for fact in reading.observations if fact.kind in ("demand", "scans", "slow_query", "locked", "busy")
    )
    used = (d.series.service for d in reading.abnormal if d.meaning.kind == "saturation")
    return list(dict.fromkeys((*used, *loaded)))
