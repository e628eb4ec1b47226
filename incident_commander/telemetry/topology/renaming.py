"""Presents all telemetry of a service under its one name, and leaves out the metrics of monitoring tools."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.ports import DetailsPort, Environment, NamesPort
from incident_commander.core.telemetry import (
    Change,
    Details,
    LogRecord,
    MetricSeries,
    Span,
    Suspect,
    Topology,
    Window,
    copy_result_gaps,
)

from ..unconfigured import NoTelemetry

_OF_PROBE = "probe_"


def apply_main_names(environment: Environment, names: NamesPort) -> Environment:
    """Return the environment with ports that replace each alias with the name of its service."""
    renaming = _Renaming(environment, names)
    signals = ("metrics", "logs", "traces", "changes")
    connected = {signal: renaming for signal in signals if not isinstance(getattr(environment, signal), NoTelemetry)}
    details = tuple(_RenamingDetails(source, names) for source in environment.details)
    return replace(environment, details=details, **connected)  # type: ignore[arg-type]


def rename_metric_series(read: Sequence[MetricSeries], topology: Topology) -> list[MetricSeries]:
    """Return one series for each service and metric, under the main names of services and machines."""
    names, hidden = _names(topology), frozenset(topology.not_services)
    machines = {alias.lower(): ServiceName(each.name) for each in topology.machines for alias in each.aliases}
    versions: dict[tuple[ServiceName, str], list[MetricSeries]] = {}
    for each in read:
        known = machines if is_of_machine(each) else names
        name = known.get(each.service.lower(), each.service)
        if name not in hidden and not (each.metric.startswith(_OF_PROBE) and each.service.lower() in machines):
            versions.setdefault((name, each.metric), []).append(each)
    return [_best(name, several) for (name, _), several in versions.items()]


def is_of_machine(series: MetricSeries) -> bool:
    """Return whether a standard metric describes a machine rather than a service."""
    return series.metric.startswith("node_")


def _best(name: ServiceName, several: Sequence[MetricSeries]) -> MetricSeries:
    """Prefer a service's own series to a proxy's view of it. Of several probes, take the one that changed most."""
    if several[0].metric.startswith(_OF_PROBE):
        best = max(several, key=lambda each: float(np.ptp(each.values)) if each.values.size else 0.0)
    else:
        best = next((each for each in several if each.service == name), several[0])
    return best if best.service == name else replace(best, service=name)


class _Renaming:
    def __init__(self, environment: Environment, names: NamesPort) -> None:
        self._read, self._names = environment, names

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        read = await self._read.metrics.metrics(window)
        return copy_result_gaps(read, rename_metric_series(read, await self._names.service_names()))

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        read = await self._read.logs.logs(window)
        return copy_result_gaps(read, _rename_items(read, _names(await self._names.service_names())))

    async def traces(self, window: Window) -> tuple[Span, ...]:
        read = await self._read.traces.traces(window)
        return copy_result_gaps(read, _rename_items(read, _names(await self._names.service_names())))

    async def changes(self, window: Window) -> tuple[Change, ...]:
        read, names = await self._read.changes.changes(window), _names(await self._names.service_names())
        renamed = (each.updated({"service": names.get((each.service or "").lower(), each.service)}) for each in read)
        return copy_result_gaps(read, renamed)


class _RenamingDetails:
    def __init__(self, source: DetailsPort, names: NamesPort) -> None:
        self._source, self._names = source, names

    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        topology = await self._names.service_names()
        aliases, names = {each.name: each.aliases for each in topology.services}, _names(topology)
        known = [each if each.is_machine else replace(each, aliases=aliases.get(each.service, ())) for each in suspects]
        found = await self._source.details(known, window)
        return replace(
            found,
            instances=tuple(_rename_items(_from_one_name(found.instances, names), names)),
            discovered=tuple(_rename_items(found.discovered, names)),
            constant=tuple(_rename_items(found.constant, names)),
        )


def _from_one_name(read: Sequence[MetricSeries], names: dict[str, ServiceName]) -> Iterable[MetricSeries]:
    """Keep each metric of a service under only one of its names, so that no instance appears twice."""
    chosen: dict[tuple[ServiceName, str], ServiceName] = {}
    for each in sorted(read, key=lambda each: each.service.lower() in names):
        chosen.setdefault((names.get(each.service.lower(), each.service), each.metric), each.service)
    return (each for each in read if chosen[names.get(each.service.lower(), each.service), each.metric] == each.service)


def _names(topology: Topology) -> dict[str, ServiceName]:
    return {alias.lower(): each.name for each in reversed(topology.services) for alias in each.aliases}


def _rename_items[T: (MetricSeries, LogRecord, Span)](read: Iterable[T], names: dict[str, ServiceName]) -> Iterable[T]:
    for each in read:
        name = names.get(each.service.lower(), each.service)
        yield each if name == each.service else replace(each, service=name)
