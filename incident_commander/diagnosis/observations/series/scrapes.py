"""Reads how long a component takes to answer its monitoring, which is known even if it exports nothing useful."""

from collections.abc import Iterator, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import MetricSeries
from incident_commander.diagnosis.meaning.metric_kinds import convert_to_milliseconds

from ..components import Components
from ..observation import Observation
from .baseline import MinRise
from .metric import Metric

MIN_SLOW_SCRAPE_RISE = MinRise(factor=5.0, amount=1.5)
"""For the duration of a scrape in seconds. It varies widely, so only a large rise says something about the target."""
MIN_TIMEOUT_RISE_MS = 2500.0
"""A failed scrape or probe that took this much longer than usual ran into its timeout. A quicker one was refused."""
MIN_TIMEOUT_FACTOR = 3.0
"""It must also take this many times as long as usual, so that a target that is always slow does not count."""


def read_slow_scrapes(
    service: ServiceName, all_series: Sequence[MetricSeries], metrics: Sequence[Metric], components: Components
) -> Iterator[Observation]:
    """Yield an observation if a service's exporter, or every exporter on a machine, has become slow."""
    # The scrape of a probe lasts as long as the probe, which is judged separately.
    probed = {series.instance for series in all_series if series.metric.startswith("probe_")}
    scrapes = [
        each for each in metrics if each.name == "scrape_duration_seconds" and each.series.instance not in probed
    ]
    slowed = [(each, shift) for each in scrapes if (shift := each.samples.rise(MIN_SLOW_SCRAPE_RISE))]
    if not slowed:
        return
    metric, shift = slowed[0]
    # A machine that runs only one service may go by the name of that service.
    has_node_exporter = any(series.metric.startswith("node_") for series in all_series)
    if has_node_exporter and len(scrapes) > 1 and len(slowed) == len(scrapes):
        yield metric.observation("slow_link", shift, about=service)
    elif service not in components.machines:
        yield metric.observation("slow", shift, about=service)


def refine_kind_for_timeouts(kind: str, metric: Metric, metrics: Sequence[Metric]) -> str:
    """Return a more exact kind for a scrape or probe that failed by running into its timeout, or else the same kind."""
    if kind == "down" and _ran_into_timeout("scrape_duration_seconds", metrics):
        return "hung"
    if metric.name == "probe_success_ratio" and _ran_into_timeout("probe_duration_ms", metrics):
        return "timed_out"
    return kind


def _ran_into_timeout(duration_name: str, metrics: Sequence[Metric]) -> bool:
    for metric in metrics:
        if metric.name != duration_name:
            continue
        ms_per_unit = convert_to_milliseconds(1.0, metric.unit) or 1.0
        if metric.samples.rise(MinRise(MIN_TIMEOUT_FACTOR, MIN_TIMEOUT_RISE_MS / ms_per_unit)):
            return True
    return False
