"""Presents all telemetry of a service under its one name, and leaves out the metrics of monitoring tools."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import TypeVar

from ...domain.base import ServiceName
from ...domain.ports import DetailsPort, Environment, NamesPort
from ...domain.telemetry import (
    Change,
    Details,
    Incomplete,
    LogRecord,
    MetricSeries,
    Span,
    Suspect,
    Topology,
    Window,
)
from ..unconfigured import NoTelemetry

T = TypeVar("T", MetricSeries, LogRecord, Span)


def under_main_names(environment: Environment, names: NamesPort) -> Environment:
    """Return the environment with ports that replace each alias with the name of its service."""
    renaming = _Renaming(environment, names)
    signals = ("metrics", "logs", "traces", "changes")
    connected = {signal: renaming for signal in signals if not isinstance(getattr(environment, signal), NoTelemetry)}
    details = tuple(_RenamingDetails(source, names) for source in environment.details)
    return replace(environment, details=details, **connected)  # type: ignore[arg-type]


class _Renaming:
    def __init__(self, environment: Environment, names: NamesPort) -> None:
        self._read, self._names = environment, names

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        read, topology = await self._read.metrics.metrics(window), await self._names.service_names()
        names, hidden = _names(topology), frozenset(topology.not_services)
        # If two names have the same metric, the service's own comes before that of a probe or a proxy.
        own = {(each.service, each.metric) for each in read}
        kept: dict[tuple[str, str], MetricSeries] = {}
        for old, new in zip(read, _renamed(read, names), strict=True):
            if new.service not in hidden and (new is old or (new.service, new.metric) not in own):
                kept.setdefault((new.service, new.metric), new)
        return _like(read, kept.values())

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        read = await self._read.logs.logs(window)
        return _like(read, _renamed(read, _names(await self._names.service_names())))

    async def traces(self, window: Window) -> tuple[Span, ...]:
        read = await self._read.traces.traces(window)
        return _like(read, _renamed(read, _names(await self._names.service_names())))

    async def changes(self, window: Window) -> tuple[Change, ...]:
        read, names = await self._read.changes.changes(window), _names(await self._names.service_names())
        renamed = (each.updated({"service": names.get((each.service or "").lower(), each.service)}) for each in read)
        return Incomplete(renamed, read.gaps) if isinstance(read, Incomplete) else tuple(renamed)


class _RenamingDetails:
    def __init__(self, source: DetailsPort, names: NamesPort) -> None:
        self._source, self._names = source, names

    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        topology = await self._names.service_names()
        aliases, names = {each.name: each.aliases for each in topology.services}, _names(topology)
        found = await self._source.details([replace(s, aliases=aliases.get(s.service, ())) for s in suspects], window)
        return replace(
            found,
            instances=tuple(_renamed(found.instances, names)),
            discovered=tuple(_renamed(found.discovered, names)),
        )


def _names(topology: Topology) -> dict[str, ServiceName]:
    machines = {alias.lower(): ServiceName(each.name) for each in topology.machines for alias in each.aliases}
    return machines | topology.main_names()


def _renamed(read: Iterable[T], names: dict[str, ServiceName]) -> Iterable[T]:
    for each in read:
        name = names.get(each.service.lower(), each.service)
        yield each if name == each.service else replace(each, service=name)


def _like(read: tuple[T, ...], kept: Iterable[T]) -> tuple[T, ...]:
    return Incomplete(kept, read.gaps) if isinstance(read, Incomplete) else tuple(kept)
