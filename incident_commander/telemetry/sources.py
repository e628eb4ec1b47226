"""Combines all configured telemetry sources for live incidents into one set of ports."""

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, fields, replace
from functools import lru_cache
from typing import Any

from pydantic import SecretStr

from incident_commander.core.diagnosis.risk import CapacityPort
from incident_commander.core.ports import (
    AlertRulesPort,
    ChangesPort,
    Clock,
    ClusterPort,
    DetailsPort,
    Environment,
    LogsPort,
    MetricsPort,
    NamesPort,
    Policy,
    QueryPort,
    RoutineLogsPort,
    SourceUnavailable,
    TopologyPort,
    TracesPort,
)
from incident_commander.core.telemetry import Change, LogSearch, Window

from .kept_sources import KeptSources
from .log_files.source import LogFilesSource
from .merging import MergedChanges, MergedLogs, MergedMetrics, MergedTopology, MergedTraces, PlacedMetrics
from .prometheus import PrometheusSource
from .repositories.source import ChangesWithDiffs, DeployDiffs
from .source import AccountSource, FleetSource, MultiEnvironmentSource, Source, SourceState
from .topology.renaming import apply_main_names
from .unconfigured import NoTelemetry, build_live_environment

REFRESH_SECONDS = 240.0
"""The pause between two readings of the AWS inventory. It is shorter than the time for which an inventory is valid."""
MAX_CACHED_ENVIRONMENTS = 8
"""How many environments other than production keep their caches. Each branch can have an environment of its own."""


@dataclass(frozen=True, slots=True)
class Sources:
    """The sources of each signal, in order of preference.

    Attributes:
        every: All sources, without duplicates.
        diffs: The reader that adds diffs to deployments, or None if no repositories are configured.
        infrastructure: The sources that are AWS accounts, Kubernetes clusters or hosts.
        aws: The AWS accounts and regions.
        hosts: The Linux hosts, or None if there is no hosts file.
        adapt_changes: A function that takes a source of changes and the skipped accounts. It returns a source that
            omits the changes of those accounts, and uses the other accounts' names for the services.
        scanners: The functions that create a scan for risks if it needs the topology of all sources.
        kept: Provides the sources that a change of the configuration has not affected.
    """

    every: tuple[Source, ...] = ()
    metrics: tuple[MetricsPort, ...] = ()
    logs: tuple[LogsPort, ...] = ()
    traces: tuple[TracesPort, ...] = ()
    changes: tuple[ChangesPort, ...] = ()
    topology: tuple[TopologyPort, ...] = ()
    diffs: DeployDiffs | None = None
    infrastructure: tuple[Source, ...] = ()
    clusters: tuple[ClusterPort, ...] = ()
    aws: tuple[AccountSource, ...] = ()
    hosts: FleetSource | None = None
    adapt_changes: Callable[[ChangesPort, Collection[str]], ChangesPort] | None = None
    scanners: tuple[Callable[[TopologyPort], CapacityPort], ...] = ()
    kept: KeptSources = field(default_factory=KeptSources, compare=False)

    def live(self, policy: Policy, clock: Clock | None = None) -> Environment:
        """Return the environment for live incidents, which reads its telemetry from these sources."""
        whole = self._live(policy, clock)
        if not any(isinstance(source, MultiEnvironmentSource) for source in self.every):
            return whole

        @lru_cache(MAX_CACHED_ENVIRONMENTS)
        def build_part(name: str) -> Environment:
            return self._select_environment(name)._live(policy, whole.clock)

        def with_environment(environment: Environment, name: str) -> Environment:
            return replace(_replace_ports(environment, whole, build_part(name)), with_environment=None)

        return replace(whole, with_environment=with_environment)

    def _live(self, policy: Policy, clock: Clock | None) -> Environment:
        whole = self._environment(policy, clock)

        def with_accounts(environment: Environment, accounts: frozenset[str]) -> Environment:
            skipped = [each for each in self.aws if each.account and each.account not in accounts]
            part = self._without(skipped)._environment(policy, whole.clock, {each.account for each in skipped})
            return _replace_ports(environment, whole, part)

        return replace(whole, with_accounts=with_accounts) if len(self.aws) > 1 else whole

    def _select_environment(self, name: str) -> Sources:
        def select[T](source: T) -> T:
            return source.select_environment(name) if isinstance(source, MultiEnvironmentSource) else source

        return replace(self, metrics=tuple(map(select, self.metrics)), logs=tuple(map(select, self.logs)))

    def _without(self, skipped: Sequence[AccountSource]) -> Sources:
        lists = {each.name: value for each in fields(self) if isinstance(value := getattr(self, each.name), tuple)}
        kept: dict[str, Any] = {name: tuple(s for s in old if s not in skipped) for name, old in lists.items()}
        metrics = (each.without(skipped) if isinstance(each, PlacedMetrics) else each for each in self.metrics)
        return replace(self, **{**kept, "metrics": tuple(metrics)})

    def _environment(self, policy: Policy, clock: Clock | None, skipped: Collection[str] = ()) -> Environment:
        adapt = self.adapt_changes if self.aws else None
        named = [adapt(source, skipped) for source in self.changes] if adapt else self.changes
        changes = MergedChanges(named) if named else None
        topology = MergedTopology(self.topology) if self.topology else None
        environment = build_live_environment(
            policy,
            ChangesWithDiffs(changes, self.diffs) if self.diffs is not None and changes is not None else changes,
            metrics=MergedMetrics(self.metrics) if self.metrics else None,
            logs=MergedLogs(self.logs) if self.logs else None,
            traces=MergedTraces(self.traces) if self.traces else None,
            topology=topology,
            clock=clock,
            # AWS recognises its own alarms exactly, so it comes before Prometheus, which goes by an alert's name.
            rules=tuple(source for source in reversed(self.every) if isinstance(source, AlertRulesPort)),
        )
        environment = replace(
            environment,
            accounts=self.aws,
            clusters=self.clusters,
            details=tuple(source for source in self.every if isinstance(source, DetailsPort)),
            queries=tuple(source for source in self.every if isinstance(source, QueryPort)),
            routine_logs=tuple(source for source in self.every if isinstance(source, RoutineLogsPort)),
            capacities=self.capacities(),
            hosts=self.hosts,
        )
        knows_names = topology is not None and any(isinstance(source, NamesPort) for source in self.topology)
        return apply_main_names(environment, topology) if topology and knows_names else environment

    def capacities(self) -> tuple[CapacityPort, ...]:
        """Return the sources that can be scanned for risks."""
        ports = tuple(source for source in self.every if isinstance(source, CapacityPort))
        topology = MergedTopology(self.topology) if self.topology else NoTelemetry()
        return (*ports, *(create_scanner(topology) for create_scanner in self.scanners))

    def apply_search(self, search: LogSearch) -> Sources:
        """Return these sources with a search that log files and hosts apply before they sample their lines.

        Log servers never get the search. They match unmasked text, so their answers would reveal masked values.
        """
        logs = tuple(each.apply_search(search) if isinstance(each, LogFilesSource) else each for each in self.logs)
        return replace(self, logs=logs, hosts=self.hosts.apply_search(search) if self.hosts else None)

    def append_sources(self, later: Sources) -> Sources:
        """Return these sources with the metrics, logs, traces and topology sources of `later` appended."""
        return replace(
            self,
            every=(*self.every, *later.every),
            metrics=(*self.metrics, *later.metrics),
            logs=(*self.logs, *later.logs),
            traces=(*self.traces, *later.traces),
            topology=(*self.topology, *later.topology),
        )

    def list_states(self) -> tuple[SourceState, ...]:
        """Return the last known state of each source, without a network call."""
        return tuple(source.get_state() for source in self.every)

    async def check(self) -> tuple[SourceState, ...]:
        """Query the state of each source."""
        return tuple(await asyncio.gather(*(source.check() for source in self.every)))

    async def refresh(self) -> None:
        """Read the inventory of each AWS account again, and the services of some hosts."""
        await asyncio.gather(*(source.refresh() for source in (*self.aws, self.hosts) if source))

    async def close(self) -> None:
        for source in self.every:
            await source.close()


def _replace_ports(environment: Environment, whole: Environment, part: Environment) -> Environment:
    """Replace the ports of `whole` with those of `part`. One that a caller has replaced, as a backtest does, stays."""
    same = (each.name for each in fields(whole) if getattr(environment, each.name) is getattr(whole, each.name))
    return replace(environment, **{name: getattr(part, name) for name in same})


@asynccontextmanager
async def open_live_environment(connect: Callable[[], Sources], policy: Policy) -> AsyncIterator[Environment]:
    """Yield a live environment with new sources of its own, and close them afterwards."""
    sources = await asyncio.to_thread(connect)
    try:
        yield sources.live(policy)
    finally:
        await sources.close()


def add_prometheus_source(sources: Sources, prometheus: PrometheusSource) -> Sources:
    """Add a Prometheus source that takes precedence over the other sources."""
    return replace(
        sources,
        every=(prometheus, *sources.every),
        metrics=(prometheus, *sources.metrics),
        topology=(prometheus, *sources.topology),
    )


def add_change_sources(sources: Sources, added: Sequence[ChangesPort]) -> Sources:
    """Append change sources to the existing sources.

    The first existing source must provide the changes that were reported to Incident Commander's endpoints.
    """
    if not added:
        return sources
    reported, *others = sources.changes
    return replace(sources, changes=(OptionalChanges(reported), *others, *added))


def read_secret_setting(secret: SecretStr | None) -> str:
    """Return the value of a secret setting, or an empty string if it is not set."""
    return secret.get_secret_value() if secret is not None else ""


def read_header_setting(headers: dict[str, SecretStr]) -> tuple[tuple[str, str], ...]:
    """Return the names and values of a setting with secret headers."""
    return tuple((name, value.get_secret_value()) for name, value in headers.items())


@dataclass(eq=False)
class OptionalChanges:
    """Wraps the source of reported changes to return an empty result instead of a gap.

    It is used when another source also provides changes.
    """

    reported: ChangesPort

    async def changes(self, window: Window) -> tuple[Change, ...]:
        """Return the reported changes in a window, or nothing if changes have never been reported."""
        try:
            return await self.reported.changes(window)
        except SourceUnavailable:
            return ()
