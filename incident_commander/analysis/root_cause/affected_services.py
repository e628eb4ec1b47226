"""Finds the services that an incident affects, other than the service in which it started."""

import re

from ...domain.base import ServiceName
from ...domain.telemetry import Observations
from ..anomalies.deviations import deviations_seen
from ..call_graph import CallGraph, mentioned
from ..logs.patterns import Pattern
from ..meaning.metric_kinds import NO_TROUBLE, words_in

_PLATFORM = re.compile(
    r"^(kubelet|kube-[\w-]+|node-controller|cluster-autoscaler|coredns|etcd|karpenter|scheduler|systemd|kernel|"
    r"chronyd|ntpd|[\w-]+-events|replicaset-controller|deployment-controller|event-exporter|cloudwatch|monitoring|alertmanager|prometheus)$"
)
_CLEAR = 0.3
_SLACK_SECONDS = 60.0


def is_machine(service: ServiceName, observations: Observations) -> bool:
    """Return whether a name refers to a machine or a platform component rather than a deployed service."""
    if any(change.kind == "deploy" and change.service == service for change in observations.changes):
        return False
    metrics = [words_in(series.metric) for series in observations.metrics if series.service == service]
    return bool(_PLATFORM.match(service)) or (bool(metrics) and all(words[:1] == ("node",) for words in metrics))


def affected_services(
    origin: ServiceName,
    since: float,
    observations: Observations,
    patterns: tuple[Pattern, ...],
    graph: CallGraph,
) -> tuple[ServiceName, ...]:
    """Return the services that have shown symptoms since `since` (epoch seconds), nearest to the origin first.

    A symptom is an abnormal metric, an error log that mentions another service, or a failed call.
    """
    names = {s.service for s in observations.metrics} | {log.service for log in observations.logs}
    found: set[ServiceName] = set()
    for deviation in deviations_seen(observations):
        busy = deviation.meaning.kind == "saturation" and deviation.capacity is None
        harmful = deviation.harmful and deviation.meaning.kind not in NO_TROUBLE
        if busy and deviation.meaning.resource in ("cpu", "memory"):
            continue
        if harmful and deviation.score >= _CLEAR and deviation.onset >= since - _SLACK_SECONDS:
            found.add(deviation.series.service)
    for pattern in patterns:
        if any(name != pattern.service for name in mentioned(pattern.example, names)):
            found.add(pattern.service)
    for summary in observations.log_summaries:
        others = any(name != summary.service for name in mentioned(summary.template, names))
        if others and summary.bad and summary.count >= 3 * max(1, summary.usual):
            found.add(summary.service)
    found |= {span.service for span in observations.traces if span.error and span.start.timestamp() >= since}
    near = {name: hops for hops, name in enumerate((*graph.dependents(origin), *graph.dependencies(origin)))}
    suffering = {name for name in found if name != origin and not is_machine(name, observations)}
    return tuple(sorted(suffering, key=lambda name: (near.get(name, len(near)), name)))
