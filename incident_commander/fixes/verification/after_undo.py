"""Finds out in which state an undo has left the services of a fix."""

import math
from collections.abc import Iterator, Sequence
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import Check, Plan
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.telemetry import MetricSeries
from incident_commander.core.texts import wording as text

from ..agents.workloads import find_running_workload
from .guards import is_total_failure
from .samples import is_down_signal, select_samples_between


def list_down_services(
    plan: Plan, series: Sequence[MetricSeries], clusters: Sequence[ClusterState], undone_at: datetime
) -> list[ServiceName]:
    """Return the services of a fix that do not run, do not answer or fail all requests, by data since the undo."""
    targets = {action.target for action in plan.actions}
    of_hosts = {(check.service, check.metric) for check in plan.checks if check.units and not check.goal}
    down = {name for name in targets if (found := find_running_workload(clusters, name)) and not found.ready}
    for metric in series:
        if samples := select_samples_between(metric, undone_at.timestamp(), math.inf):
            is_stopped = (metric.service, metric.metric) in of_hosts and not samples[-1].value
            if is_stopped or (metric.service in targets and (is_down_signal(metric) or is_total_failure(metric))):
                down.add(metric.service)
    return sorted(down)


def describe_present_values(
    checks: Sequence[Check], series: Sequence[MetricSeries], clusters: Sequence[ClusterState], undone_at: datetime
) -> Iterator[str]:
    """Yield a sentence for each check that has data since the undo. Later messages may repeat it."""
    by_name = {(metric.service, metric.metric): metric for metric in series}
    for check in checks:
        samples = select_samples_between(by_name.get((check.service, check.metric)), undone_at.timestamp(), math.inf)
        if check.workload and (found := find_running_workload(clusters, check.service)):
            yield f"{found.name} had {found.workload.readiness} after the undo."
        elif samples and not check.units:
            value = text.format_quantity(samples[-1].value, text.check_unit(check))
            yield f"{text.check_subject(check)} was {value} after the undo."
        elif samples and check.goal:
            yield f"{text.check_subject(check)} was {'met' if samples[-1].value else 'not met'} after the undo."
        elif samples and samples[-1].value:
            yield f"The service {check.service} was running after the undo."
