"""Reads the history of Datadog's utilisation metrics for the scan for risks, one request at a time."""

import asyncio
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.risk import UTILIZATIONS, Capacities, Capacity
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, MetricSeries, Window

from ..json_api import ApiError
from .client import DatadogClient, DatadogQueryResult
from .environments import ALL_ENVIRONMENTS, build_metric_scope
from .metrics import CHECK_SECONDS, QuerySpan
from .readings import DatadogMetricDefinition, DatadogReadings, choose_metric_definitions
from .series import convert_to_service_series

NAME = "Datadog"
_PARTS = {"system.disk.": "device", "kubernetes.": "kube_namespace"}  # a full disk must not hide one that is filling


class DatadogCapacityScan:
    """Reads each definition of a utilisation with one request. A locator is the name of its metric in Datadog."""

    def __init__(self, client: DatadogClient, readings: DatadogReadings, env: str) -> None:
        self._client = client
        self._scope = build_metric_scope(env)
        self._env = "" if env == ALL_ENVIRONMENTS else env
        shares = (each for each in readings.readings if each.unit == "percent" and _kind(each) in UTILIZATIONS)
        self._readings = DatadogReadings(readings=tuple(shares))

    async def capacities(self, window: Window, max_queries: int, cursor: str) -> Capacities:
        """Read the metrics from the cursor on, until the budget is spent. See `CapacityPort`."""
        try:
            active = choose_metric_definitions(
                self._readings, await self._client.active_metrics(int(time.time()) - 3600)
            ).readings
        except ApiError as error:
            raise SourceUnavailable(Gap(signal="metrics", reason=error.reason, remedy=error.remedy)) from error
        names, most = sorted({each.name for each in active if each.name >= cursor}), max_queries - 1
        found, gaps = list[Capacity](), list[Gap]()
        for name in names[:most]:
            try:
                found += await self.capacities_of((name,), window)
            except SourceUnavailable as error:
                gaps += error.gaps
        if gaps and not found:
            raise SourceUnavailable(*gaps)
        return Capacities(tuple(found), (), min(names[most:], default=""), 1 + len(names[:most]), tuple(gaps))

    async def capacities_of(self, locators: Sequence[str], window: Window) -> tuple[Capacity, ...]:
        """Read all resources of some metrics. See `CapacityPort`."""
        found, span = list[Capacity](), QuerySpan.of(window, time.time())
        for reading in {each.name: each for each in self._readings.readings[::-1] if each.name in locators}.values():
            part = next((tag for start, tag in _PARTS.items() if reading.name.startswith(start)), "")
            split = reading.updated({"tags": tuple(dict.fromkeys(filter(None, (*reading.tags, part))))})
            peak = f".rollup({reading.by})" if reading.by in ("min", "max") and reading.over == "mean" else ""
            queries = [query + peak for query in split.queries(self._scope)]
            try:
                answer = await self._client.timeseries(queries, span.start, span.end, span.step)
            except ApiError as error:
                reason = f"{reading.name} was not scanned: {error.reason}"
                raise SourceUnavailable(Gap(signal="metrics", reason=reason, remedy=error.remedy)) from error
            found += await asyncio.to_thread(list, self._capacities(reading, part, answer, span))
        return tuple(found)

    def _capacities(
        self, reading: DatadogMetricDefinition, part: str, answer: DatadogQueryResult, span: QuerySpan
    ) -> Iterator[Capacity]:
        for subject in sorted({each.tags.get(part, "") for each in answer.groups}):
            own = replace(answer, groups=tuple(each for each in answer.groups if each.tags.get(part, "") == subject))
            labels = {"environment": self._env, "namespace": subject if part == "kube_namespace" else ""}
            for service, (times, values, reach) in convert_to_service_series((reading,), own, span.step).items():
                known = np.isfinite(values) & (times <= span.end)
                if known.any() and times[known][-1] >= span.end - max(reach, CHECK_SECONDS):
                    yield Capacity(
                        MetricSeries(ServiceName(service), reading.name, "percent", times[known], values[known], NAME),
                        UTILIZATIONS[_kind(reading)], 100.0, "above", subject, NAME, reading.name,
                        "elasticache" in reading.name, tuple(item for item in labels.items() if item[1]),
                    )  # fmt: skip


def _kind(reading: DatadogMetricDefinition) -> str:
    return reading.metric.removeprefix("node_")
