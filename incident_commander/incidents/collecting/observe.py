"""Reads all telemetry of an environment at once, and reports anything that cannot be read as a gap."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from typing import Protocol

from incident_commander.alerts.naming.aws_resources import apply_resource_names, apply_watched_services
from incident_commander.alerts.naming.stages import filter_changes_by_stage
from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.fixes.self_test import SELF_TEST_NAME
from incident_commander.core.hosts import HostState
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, read_or
from incident_commander.core.provenance import Provenance
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import AlertSignal, Gap, Observations, Signal, Topology, Window
from incident_commander.telemetry.topology.logged_calls import add_logged_calls
from incident_commander.telemetry.unconfigured import NoTelemetry

from .alert_signals import list_alerts_firing_at, read_alert_signals
from .details import add_suspect_details
from .former_names import add_inherited_telemetry
from .platform import Collect, CollectedPlatform, CollectedTelemetry
from .quiet_days import add_quiet_days

LOOKBACK = timedelta(minutes=60)
"""How far before the start of an incident telemetry is read.

This is long enough to establish a baseline, but too short to show seasonal patterns.
"""

SAME_WAVE = timedelta(minutes=60)
"""Two alerts of an incident belong to the same wave (burst) if they start within this time of each other."""

MAX_WAVE_DURATION = timedelta(hours=6)
"""The maximum period of telemetry to read after a wave of alerts begins.

Later data says little about the cause, and including it would lower the resolution of the metrics.
"""

NO_TELEMETRY = "No metrics are connected, so the agents did not vote on a fix."
"""The status reason of an incident that was escalated to a person without a vote."""


def has_telemetry(environment: Environment) -> bool:
    """Return whether a source of metrics, logs or traces, or a host, is connected, even if it does not respond."""
    ports = (environment.metrics, environment.logs, environment.traces)
    return environment.hosts is not None or not all(isinstance(port, NoTelemetry) for port in ports)


def lacked_telemetry(record: IncidentRecord) -> bool:
    """Return whether the incident was last escalated for lack of telemetry, even if an earlier release escalated it."""
    changes = record.of_kind("incident.status_changed")
    codes = [read_coded_reason(each.kind, each.payload).code for each in changes if each.payload["to"] == "escalated"]
    if not codes or codes[-1] != "no_telemetry":
        return False
    return record.newest_investigation.latest("ballot.cast", "order.accepted") is None


def find_wave_start(incident: Incident, alerts: Sequence[Alert]) -> datetime:
    """Return when the most recent wave (burst) of an incident's firing alerts began.

    An incident that lasts for days may get worse for a new reason, which shows as a new wave of alerts. For an incident
    that is not investigated repeatedly, this returns the start of the incident.
    """
    starts = sorted((alert.starts_at for alert in alerts if alert.status == "firing"), reverse=True)
    if not incident.traits.followed_up or not starts:
        return incident.began_at
    began = starts[0]
    for earlier in starts[1:]:
        if began - earlier > SAME_WAVE:
            break
        began = earlier
    return began


async def collect_telemetry(
    environment: Environment, began_at: datetime, now: datetime, alerts: Sequence[Alert] = ()
) -> tuple[Observations, Impact | None]:
    """Read all telemetry from `LOOKBACK` before `began_at` until `now`, or at most `MAX_WAVE_DURATION` after it.

    Clusters, AWS resources and hosts are always read in their current state, regardless of `now`. Deployments
    are always read until `now`.

    Args:
        alerts: The incident's alerts. If an alert is firing at `now`, the signal that its rule monitors is read too.
            Changes are omitted if their deployment stage, such as staging, differs from that of these alerts.
            Only the AWS accounts that matter to them are read.

    Returns:
        The observations and the current customer impact. Sources that could not be read are listed in the `gaps`
        field of the observations.
    """
    environment = await select_alert_sources(environment, alerts)
    collect: Collect = partial(_read_signals, environment, began_at, now, alerts)
    for platform in list_platforms(CollectedPlatform):
        collect = partial(platform.add_state, environment, collect)
    collected = await collect()
    seen = collected.seen
    if (topology := seen.topology).is_partial:
        topology = await asyncio.to_thread(add_logged_calls, topology, seen.logs)
    if environment.read_runbooks is not None:
        topology = topology.updated({"runbooks": await environment.read_runbooks()})
    sorted_gaps = tuple(sorted(dict.fromkeys(seen.gaps), key=lambda gap: gap.signal))
    seen = replace(seen, topology=topology, gaps=sorted_gaps, sources=_sources_in(seen))
    seen = await add_suspect_details(add_inherited_telemetry(seen, collected.alerts), environment.details)
    return await add_quiet_days(seen, environment, collected.firing), collected.impact


async def select_alert_sources(environment: Environment, alerts: Sequence[Alert]) -> Environment:
    """Return the environment without the sources that do not matter to the alerts."""
    for platform in list_platforms(CollectedPlatform):
        environment = await platform.select_sources(environment, alerts)
    return environment


async def _read_signals(
    environment: Environment, began_at: datetime, now: datetime, alerts: Sequence[Alert]
) -> CollectedTelemetry:
    """Read everything except the states of the platforms."""
    window = Window(start=began_at - LOOKBACK, end=min(now, began_at + MAX_WAVE_DURATION))
    gaps: list[Gap] = []
    recent = Window(start=max(window.start, now - timedelta(minutes=5)), end=now)
    metrics, logs, traces, changes, topology, impact = await asyncio.gather(
        read_or(gaps, partial(environment.metrics.metrics, window), ()),
        read_or(gaps, partial(environment.logs.logs, window), ()),
        read_or(gaps, partial(environment.traces.traces, window), ()),
        read_or(gaps, partial(environment.changes.changes, window), ()),
        read_or(gaps, environment.topology.topology, Topology()),
        read_or(gaps, partial(environment.impact.impact, recent), None),
    )
    if window.end < now:  # A rollback would also undo the deployments since then.
        since = await read_or(gaps, partial(environment.changes.changes, Window(start=window.end, end=now)), ())
        changes = (*changes, *(change for change in since if change.kind == "deploy" and change.at > window.end))
    alerts, changes = apply_resource_names(alerts, topology), filter_changes_by_stage(alerts, changes)
    if all(alert.service != SELF_TEST_NAME for alert in alerts):  # The self-test breaks its function on purpose.
        metrics, logs, changes = _without_self_test(metrics), _without_self_test(logs), _without_self_test(changes)
    signals: Sequence[AlertSignal] = await read_or(
        gaps, partial(read_alert_signals, environment.rules, list_alerts_firing_at(alerts, now), window, metrics), ()
    )
    if topology.accounts:
        topology, signals = apply_watched_services(topology, alerts, signals)
        alerts = apply_resource_names(alerts, topology)
    kind = "simulated" if environment.clock.kind == "simulated" else "live"
    observations = Observations(
        window=window,
        onset_hint=began_at,
        metrics=metrics,
        logs=logs,
        traces=traces,
        changes=changes,
        topology=topology,
        alerts=tuple(signals),
        gaps=tuple(gaps),
        provenance=Provenance(kind=kind, source="practice company" if kind == "simulated" else "local"),
    )
    return CollectedTelemetry(observations, impact, alerts, list_alerts_firing_at(alerts, now))


def _sources_in(seen: Observations) -> tuple[tuple[Signal, ServiceName, str], ...]:
    """Return the value for `Observations.sources`."""
    no_service = ServiceName("")
    # A change that was sent to an endpoint has no source, and must not be attributed to that of other changes.
    reported = (change.service for change in seen.changes if not change.source and seen.provenance.kind == "live")
    return (
        *_sources("metrics", seen.metrics),
        *_sources("logs", seen.logs),
        *_sources("traces", seen.traces),
        *_sources("changes", seen.changes),
        *(("changes", service or no_service, "the reported changes") for service in dict.fromkeys(reported)),
        *((("topology", no_service, seen.topology.source),) if seen.topology.source else ()),
        *(("cluster", no_service, state.source) for state in seen.clusters if state.source),
        *(("account", no_service, state.source) for state in seen.accounts if state.source),
        *(("host", service, state.source) for state in seen.hosts for service in _services_of(state)),
    )


def _services_of(host: HostState) -> list[ServiceName]:
    return list(dict.fromkeys((ServiceName(host.machine), *(service for _, service in host.services))))


class _Read(Protocol):
    """A piece of telemetry about a service, together with its source."""

    @property
    def service(self) -> ServiceName | None: ...

    @property
    def source(self) -> str: ...


def _without_self_test[R: _Read](read: tuple[R, ...]) -> tuple[R, ...]:
    others = tuple(item for item in read if item.service != SELF_TEST_NAME)
    return others if len(others) < len(read) else read


def _sources(signal: Signal, read: Sequence[_Read]) -> tuple[tuple[Signal, ServiceName, str], ...]:
    """Return the distinct combinations of service and source that supplied a signal, in order of appearance."""
    known = dict.fromkeys((item.service or ServiceName(""), item.source) for item in read if item.source)
    return tuple((signal, service, source) for service, source in known)


def count_agent_inputs(observations: Observations) -> dict[str, int]:
    """Count the inputs that an agent received, for its run record."""
    objects = sum(len(of_kind) for state in observations.clusters for of_kind in state.objects.values())
    resources = sum(len(state.resources) for state in observations.accounts)
    return {
        "metric series": len(observations.metrics),
        "metric points": sum(len(series.values) for series in observations.metrics),
        "log lines": len(observations.logs),
        "spans": len(observations.traces),
        "changes": len(observations.changes),
        "services": len(observations.topology.services),
        **({"Kubernetes objects": objects} if objects else {}),
        **({"AWS resources": resources} if resources else {}),
        **({"hosts": len(observations.hosts)} if observations.hosts else {}),
    }
