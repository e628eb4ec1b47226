"""Describes the services, their calls and what is measured of each, for `init`, `doctor` and the Setup page."""

import asyncio
import logging
import time
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import timedelta

from pydantic import Field

from incident_commander.core.aws.alarm_lines import remove_alarm_lines
from incident_commander.core.base import ServiceName, Value, get_utc_now
from incident_commander.core.hosts import HostState
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import (
    Gap,
    Inference,
    Machine,
    MetricSeries,
    Observations,
    Service,
    ServiceKind,
    Topology,
)
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.diagnosis.meaning.lexicon import split_metric_name
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.vocabulary import build_word_set
from incident_commander.incidents.collecting.observe import LOOKBACK, collect_telemetry

COSTS = {
    "latency": "high latency is visible only in the services that call it, which may be blamed instead",
    "errors": "errors are visible only in the services that call it, and fixes are hard to verify",
    "traffic": "more demand cannot be distinguished from a slower machine",
    "cpu": "overload is not recognised",
    "memory": "a memory leak is not recognised or predicted",
    "logs": "expired certificates, providers and wrong settings are not recognised; overload is never confirmed",
    "traces": "a slow network and requests that end early are not found",
    "calls": "a cause may be confused with an affected service, and related alerts may not be grouped",
}
MAX_SHOWN_SERVICES, MAX_SHOWN_ITEMS = 50, 20
"""How many services are shown in detail, and how many items of each list. Only what is shown can be confirmed."""
FRESH_SECONDS = 120.0  # how long the Setup page shows a result before it reads the telemetry again
UNREADABLE = "The services could not be read."
MAY_BE_INCOMPLETE = "The list may be incomplete, because some telemetry could not be read."
HOW_TO_ADD_SERVICES = "Connect a Prometheus that scrapes your services, or list them in IC_TOPOLOGY_FILE."
_LISTING_SIGNALS = ("metrics", "topology")
"""The kinds of telemetry from which most services are discovered."""
_FAILURES = build_word_set("error errors err 5xx failed failure failures fault faults exception exceptions")


class ServiceCoverage(Value):
    """One service. `read` and `missing` are kinds of telemetry, and `inferred` has the reasons for inferred items."""

    service: ServiceName
    read: tuple[str, ...]
    missing: tuple[str, ...]
    is_probed: bool
    kind: ServiceKind
    machines: tuple[str, ...]
    aliases: tuple[str, ...]
    dependencies: tuple[ServiceName, ...]
    callers: tuple[ServiceName, ...]
    inferred: tuple[Inference, ...]
    groups: tuple[str, ...] = ()


class Coverage(Value):
    """The services. `costs` has the effect of missing telemetry, and `ignored` the reason for each non-service."""

    services: tuple[ServiceCoverage, ...] = ()
    costs: dict[str, str] = Field(default_factory=dict)
    gaps: tuple[Gap, ...] = ()
    machines: tuple[Machine, ...] = ()
    ignored: dict[str, str] = Field(default_factory=dict)
    topology: Topology = Field(default=Topology(), exclude=True)

    @property
    def failures(self) -> tuple[Gap, ...]:
        """The readings that failed or were incomplete, starting with those that list the services."""
        failures = (gap for gap in self.gaps if not gap.has_no_source)
        return tuple(sorted(failures, key=lambda gap: gap.signal not in _LISTING_SIGNALS))


@dataclass(slots=True)
class LatestCoverage:
    """The coverage that the viewers of the Setup page share. It is read in the background, one read at a time."""

    coverage: Coverage = Coverage()  # noqa: RUF009 - it is immutable
    _of: Environment | None = None
    _read_at: float = 0.0
    _reading: asyncio.Task[None] | None = None

    def refresh(self, environment: Environment) -> bool:
        """Start a read if the result is out of date. Return whether the result is from this environment."""
        is_old = self._of is not environment or time.monotonic() > self._read_at + FRESH_SECONDS
        if is_old and (self._reading is None or self._reading.done()):
            self._reading = asyncio.create_task(self._read(environment))
        return self._of is environment

    async def _read(self, environment: Environment) -> None:
        try:
            self.coverage = await read_coverage(environment)
        except Exception:
            logging.getLogger(__name__).exception("The services could not be read")
            self.coverage = Coverage(gaps=(Gap(signal="topology", reason="reading failed", remedy="see the log"),))
        self._of, self._read_at = environment, time.monotonic()


async def read_coverage(environment: Environment, period: timedelta = LOOKBACK) -> Coverage:
    """Read the telemetry of the last `period` as a diagnosis would, and describe the services in it."""
    seen, _ = await collect_telemetry(
        replace(environment, clusters=()), (now := get_utc_now()) - period + LOOKBACK, now
    )
    gaps = tuple(gap for gap in seen.gaps if gap.signal not in ("changes", "impact"))
    return await asyncio.to_thread(coverage_of, replace(seen, gaps=gaps))


def _read_on_hosts(hosts: Sequence[HostState]) -> list[tuple[str, set[ServiceName]]]:
    """Return each kind of telemetry that the hosts' probes provide, with its services."""
    measured = {service for host in hosts if host.report for _, service in host.services}
    logs = ((host, log) for host in hosts if host.report for log in host.report.logs if log.is_allowed)
    with_logs = {service for host, log in logs if (service := host.service_named(log.service))}
    return [("cpu", measured), ("memory", measured), ("logs", with_logs)]


def coverage_of(observations: Observations) -> Coverage:
    """Describe each service in the observations. Machines and monitoring tools are listed separately."""
    observations = replace(observations, logs=remove_alarm_lines(observations.logs))
    topology, graph = observations.topology, build_call_graph(observations)
    known = {each.name: each for each in topology.services}
    read: defaultdict[ServiceName, set[str]] = defaultdict(set, {name: set() for name in known})
    for series in observations.metrics:
        read[series.service] |= _classify_series(series)
    for kind, names in (
        ("logs", {record.service for record in observations.logs}),
        ("traces", {span.service for span in observations.traces}),
        ("calls", {*graph.callers, *graph.callees}),
        *_read_on_hosts(observations.hosts),
    ):
        for name in names:
            read[name].add(kind)
    aliases_last = sorted(topology.inferred, key=lambda inference: inference.about == "alias")
    inferred = group_by(aliases_last, lambda inference: str(inference.service))

    def described(of: Service) -> ServiceCoverage:
        return ServiceCoverage(
            service=of.name,
            read=tuple(kind for kind in COSTS if kind in read[of.name]),
            missing=tuple(kind for kind in COSTS if kind not in read[of.name]),
            is_probed="probe" in read[of.name],
            kind=of.kind,
            machines=of.runs_on,
            aliases=of.aliases,
            groups=of.groups,
            dependencies=topology.callees(of.name),
            callers=topology.callers(of.name),
            inferred=tuple(inferred.get(of.name, ())),
        )

    others = {each.service for each in observations.metrics if not each.metric.startswith("node_")} | known.keys()
    machines = {str(m.service): Machine(name=m.service) for m in observations.metrics if m.service not in others}
    machines |= {each.name: each for each in topology.machines}
    listed = sorted(read.keys() - (machines.keys() - known.keys()) - {*topology.not_services})
    services = tuple(described(known.get(name) or Service(name=name, kind="unknown")) for name in listed)
    return Coverage(
        services=services,
        costs={kind: cost for kind, cost in COSTS.items() if any(kind in each.missing for each in services)},
        gaps=observations.gaps,
        machines=tuple(machines.values()),
        ignored={name: next((each.reason for each in inferred.get(name, ())), "") for name in topology.not_services},
        topology=topology,
    )


def _classify_series(series: MetricSeries) -> set[str]:
    if series.metric.startswith("probe_"):
        return {"probe"}
    meaning, words = infer_metric_meaning(series.metric, series.unit), set(split_metric_name(series.metric))
    if meaning.kind == "errors":  # restarts and failed health checks do not show whether requests fail
        return {"errors"} if words & _FAILURES and meaning.resource == "none" and "checks" not in words else set()
    return {meaning.kind, meaning.resource}
