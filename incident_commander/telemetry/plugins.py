"""Reads telemetry from plugins. If a plugin fails, the missing data is reported as a gap, as for any other source."""

import asyncio
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import islice

import numpy as np
from pydantic import TypeAdapter

from incident_commander.core.extensions.loading import READER_METHODS, load_plugins
from incident_commander.core.extensions.plugin import Plugin, PluginFailed
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import (
    Change,
    Gap,
    Incomplete,
    LogRecord,
    MetricSeries,
    Signal,
    Span,
    Topology,
    Window,
)

from .source import LastSeen, SourceState, TrackedSource, summarise_gaps
from .sources import Sources, add_change_sources

READ_SECONDS = 20.0
"""The time limit for one call to a plugin's reader."""
MAX_ITEMS = 100_000
"""The maximum number of series, log records, spans or changes that are used from one call to a plugin."""
_CHECKED = timedelta(minutes=5)
_RECORDS: dict[type, TypeAdapter[object]] = {kind: TypeAdapter(kind) for kind in (LogRecord, Span)}


def add_plugin_sources(sources: Sources, settings: Settings) -> Sources:
    """Add the telemetry sources of the configured plugins after the existing sources."""

    def create() -> list[PluginSource]:
        plugins = load_plugins("telemetry_sources", settings)
        return [PluginSource(plugin) for plugin in plugins if plugin.value is not None]

    added = sources.kept.obtain("plugins", None, create)
    return replace(
        add_change_sources(sources, [each for each in added if each.has("changes")]),
        every=(*sources.every, *added),
        metrics=(*sources.metrics, *(each for each in added if each.has("metrics"))),
        logs=(*sources.logs, *(each for each in added if each.has("logs"))),
        traces=(*sources.traces, *(each for each in added if each.has("traces"))),
        topology=(*sources.topology, *(each for each in added if each.has("topology"))),
    )


class PluginSource(TrackedSource):
    """Adapts a plugin's reader to `Source` and to the telemetry ports."""

    def __init__(self, plugin: Plugin) -> None:
        self._plugin = plugin
        self._name = f"Plugin {plugin.name}"
        self._last = LastSeen(self._name)

    def has(self, method: str) -> bool:
        """Return whether the plugin's reader has the given method, such as `metrics`."""
        return hasattr(self._plugin.value, method)

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        return await self._items("metrics", MetricSeries, window)

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        return await self._items("logs", LogRecord, window)

    async def traces(self, window: Window) -> tuple[Span, ...]:
        return await self._items("traces", Span, window)

    async def changes(self, window: Window) -> tuple[Change, ...]:
        return await self._items("changes", Change, window)

    async def topology(self) -> Topology:
        try:
            found = await self._plugin.ask(partial(_topology, self._plugin.value), READ_SECONDS)
        except PluginFailed as error:
            raise self._unavailable("topology", error) from error
        self._last.note("ok", "it returned the topology")
        return found.updated({"source": self._name})

    async def check(self) -> SourceState:
        """Read the last few minutes of each kind of telemetry that the reader provides."""
        now = datetime.now(UTC)
        window, methods = Window(start=now - _CHECKED, end=now), list(filter(self.has, READER_METHODS))
        reads = (self.topology() if name == "topology" else getattr(self, name)(window) for name in methods)
        results = await asyncio.gather(*reads, return_exceptions=True)
        if gaps := [each.gap for each in results if isinstance(each, SourceUnavailable)]:
            return self._last.note("down", summarise_gaps(gaps))
        return self._last.note("ok", f"it provides {', '.join(methods)}")

    async def _items[Item: (MetricSeries, LogRecord, Span, Change)](
        self, signal: Signal, kind: type[Item], window: Window
    ) -> tuple[Item, ...]:
        def read() -> list[Item]:
            returned = getattr(self._plugin.value, signal)(window)
            return [_validate_item(each, kind, self._name) for each in islice(returned, MAX_ITEMS + 1)]

        try:
            items = await self._plugin.ask(read, READ_SECONDS)
        except PluginFailed as error:
            raise self._unavailable(signal, error) from error
        self._last.note("ok", f"it returned {signal}")
        if len(items) <= MAX_ITEMS:
            return tuple(items)
        reason = f"the plugin {self._plugin.name} returned more than {MAX_ITEMS} items, and the rest was left out"
        return Incomplete(items[:MAX_ITEMS], (Gap(signal=signal, reason=reason, remedy="narrow the plugin's query"),))

    def _unavailable(self, signal: Signal, error: PluginFailed) -> SourceUnavailable:
        gap = Gap(
            signal=signal,
            reason=f"the plugin {self._plugin.name} could not read the {signal}: {error}",
            remedy="check the plugin, its entry in IC_PLUGIN_OPTIONS and the system that it reads",
        )
        self._last.note("down", summarise_gaps([gap]))
        return SourceUnavailable(gap)


def _topology(reader: object) -> Topology:
    found = getattr(reader, "topology")()  # noqa: B009 - a reader has no common type
    if not isinstance(found, Topology):
        raise TypeError(f"it returned a {type(found).__name__} instead of a Topology")
    return found


def _validate_item[Item: (MetricSeries, LogRecord, Span, Change)](item: object, kind: type[Item], source: str) -> Item:
    """Validate an item that a plugin returned, and return a copy with its `source` set.

    An invalid item raises an error here, because it would otherwise break the analysis of all other telemetry.
    """
    if not isinstance(item, kind):
        raise TypeError(f"it returned a {type(item).__name__} instead of a {kind.__name__}")
    if isinstance(item, Change):
        return item.updated({"source": source})
    if isinstance(item, MetricSeries):
        times, values = np.array(item.timestamps, dtype=np.float64), np.array(item.values, dtype=np.float64)
        if not all(isinstance(each, str) for each in (item.service, item.metric, item.unit)):
            raise TypeError("the service, metric and unit of a series must be strings")
        if times.ndim != 1 or times.shape != values.shape or not times.size or not (np.diff(times) > 0).all():
            raise ValueError(f"the series {item.metric} needs ascending timestamps and one value for each of them")
        if not (np.isfinite(times) & np.isfinite(values)).all():
            raise ValueError(f"the series {item.metric} has a value that is not finite; leave missing samples out")
        return replace(item, timestamps=times, values=values, source=source)
    _RECORDS[kind].validate_python({name: getattr(item, name) for name in item.__slots__})
    if (item.at if isinstance(item, LogRecord) else item.start).utcoffset() is None:
        raise ValueError(f"the time of a {kind.__name__} has no time zone")
    return replace(item, source=source).masked()
