"""Stores the alerts that arrive through endpoints and queues, and opens incidents for them.

Alerts are committed to the database before their request is answered.
"""

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from datetime import datetime, timedelta

from cachetools import TTLCache
from prometheus_client import Counter, Histogram

from incident_commander.core.alarm import MuteRuleIdentity
from incident_commander.core.alert import FORMER_SERVICE, INTEGRATION_ANNOTATION, Alert, AlertSource
from incident_commander.core.base import Fingerprint, IncidentId, RunId, ServiceName, Value
from incident_commander.core.change import ReportedChange
from incident_commander.core.ports import (
    Environment,
    Environments,
    KnownTopologyPort,
    NotConfigured,
    SourceUnavailable,
    UnknownDemoRun,
)
from incident_commander.core.store import Database, StoredAlert, Unit
from incident_commander.core.telemetry import Topology

from .alarms.contributors import has_due_alarms
from .alarms.holds import AlarmHolds
from .expiry import add_expiry
from .group_commit import GroupCommit
from .grouping.events import GroupingContext
from .grouping.outcome import AlertOutcome
from .grouping.placement import AlertPlacement, find_firing_alert
from .grouping.regrouping import split_left_over
from .grouping.upkeep import report_alarms_without_contributors, report_stopped_heartbeats, tidy_grouping_keys

MAX_WAITING = 20_000
"""The maximum number of alerts that are processed at once. Further requests are rejected, so that senders retry instead
of timing out.
"""

RESERVED_FOR_SEVERE = 2_000
"""The extra capacity above `MAX_WAITING` that is reserved for requests with a critical or high alert."""

MAX_EXPIRED_PER_TRANSACTION = 200
"""The maximum number of alerts to expire in one transaction. After an alert storm, many are due at the same time."""

MAX_EXPIRY_TIME_SHARE = 0.05
"""The maximum fraction of time that is spent checking for expired alerts after an alert storm."""

TIDY_TIES_SECONDS = 300.0
"""The interval at which the grouping keys of incidents are cleaned up. The cleanup takes longer when more incidents are
open.
"""

TOPOLOGY_WAIT_SECONDS = 2.0
"""How long an alert waits for the live topology. After this time, it is grouped by its service and labels only.

It is longer than the wait for a single source, so that there is time to combine the answers of the others.
"""

TOPOLOGY_SHARED_SECONDS = 1.0
"""How long the topology is cached during an alert storm."""

_ACCEPTED = Counter("ic_alerts_accepted", "Alerts that were stored")
_REFUSED = Counter("ic_alerts_refused", "Valid alerts that could not be stored")
_SECONDS = Histogram("ic_intake_seconds", "Time to store the alerts of a request", buckets=(0.025, 0.1, 0.5, 2, 10))
_NO_TOPOLOGY = Topology()
_log = logging.getLogger(__name__)


class Overloaded(Exception):
    """Raised when too many alerts are being processed.

    The sender should retry the request after `retry_after_seconds`.
    """

    retry_after_seconds = 5


class IntakeResult(Value):
    """The outcomes of a request's alerts, in the order of the request. All alerts that did not fail are committed."""

    outcomes: tuple[AlertOutcome, ...] = ()

    @property
    def opened(self) -> tuple[IncidentId, ...]:
        """The incidents that this request opened or reopened."""
        begun = (o.incident_id for o in self.outcomes if o.became == "opened" or o.reopened)
        return tuple(incident_id for incident_id in begun if incident_id is not None)

    @property
    def failed(self) -> tuple[AlertOutcome, ...]:
        """The alerts that could not be stored."""
        return tuple(outcome for outcome in self.outcomes if outcome.became == "failed")

    @property
    def refused(self) -> tuple[AlertOutcome, ...]:
        """The resolutions and heartbeats that were not applied, because their sender is not known."""
        return tuple(outcome for outcome in self.outcomes if outcome.became == "refused")


class Intake:
    """Accepts and stores the alerts of concurrent requests.

    Args:
        opened: Called for each new incident after it is committed. If the call fails or the process dies first, the
            incident remains open in the database and is picked up later.
        names: A mapping from the service names that senders use, such as a stack's generated name, to the standard
            names.
        expiry: How long a generic alert keeps firing after it was last sent. This applies only if its sender never
            resolves alerts. None means no limit.
    """

    def __init__(
        self,
        database: Database,
        environments: Environments,
        opened: Callable[[IncidentId], Awaitable[None]],
        names: Mapping[str, ServiceName] | None = None,
        expiry: timedelta | None = None,
    ) -> None:
        self.expiry = expiry
        self._database = database
        self.names = names or {}
        self._environments = environments
        self._opened = opened
        self._waiting = 0
        self._commits = GroupCommit(database)
        self._expire_again_at = self._tidy_again_at = 0.0
        self._topologies: TTLCache[RunId | None, tuple[Topology, str]] = TTLCache(16, TOPOLOGY_SHARED_SECONDS)

    @property
    def in_storm(self) -> bool:
        """Whether alerts are arriving so fast that receiving them competes with the server's other work."""
        return self._commits.in_storm

    async def accept(self, alerts: Sequence[Alert]) -> IntakeResult:
        """Store alerts. Each alert opens, joins or updates an incident, or is marked as resolved.

        Raises:
            Overloaded: Too many alerts are being processed. Nothing from this request was stored.
        """
        began = time.monotonic()
        try:
            with self._in_work(len(alerts), severe=any(alert.severity in ("critical", "high") for alert in alerts)):
                acceptance = await self._accept(alerts)
        except Exception:
            _REFUSED.inc(len(alerts))
            raise
        if failed := len(acceptance.failed):
            _REFUSED.inc(failed)
        _ACCEPTED.inc(len(alerts) - failed)
        _SECONDS.observe(time.monotonic() - began)
        return acceptance

    async def record_changes(self, changes: Sequence[ReportedChange]) -> tuple[bool, ...]:
        """Store changes as evidence for the diagnosis, and return whether each change was new.

        Raises:
            Overloaded: Too many alerts are being processed. Nothing from this request was stored.
        """
        with self._in_work():
            async with self._database.write() as unit:
                new = [await unit.changes.add(change) for change in changes]
        return tuple(new)

    async def unmute_alarms(self, deleted_rules: Sequence[MuteRuleIdentity]) -> None:
        """Let the alarms page that were held back by these mute rules."""
        for rule in deleted_rules:
            async with self._database.write() as unit:
                await AlarmHolds(unit, self._database.now()).unmute(rule)

    @asynccontextmanager
    async def transaction(self, run: RunId | None = None) -> AsyncIterator[tuple[Unit, GroupingContext]]:
        """Open a write transaction for a sender's request, and yield it together with the current context.

        Raises:
            Overloaded: Too many alerts are being processed. Nothing from this request was stored.
        """
        with self._in_work():
            context = await self._context(run, with_topology=False)
            async with self._database.write() as unit:
                yield unit, context

    async def live_context(self) -> GroupingContext:
        """Return the current context of the live environment, which is needed to regroup alerts manually."""
        return await self._context(None)

    async def acknowledge(self, fingerprint: Fingerprint, source: AlertSource) -> IncidentId | None:
        """Record that somebody acknowledged a firing alert, and mark its incident as acknowledged.

        Returns:
            The incident's ID, or None if no such alert is firing. In that case nothing is recorded.

        Raises:
            Overloaded: Too many alerts are being processed. Nothing from this request was stored.
        """
        with self._in_work():
            async with self._database.read() as unit:
                firing = await find_firing_alert(unit, fingerprint)
                run = await _run_of(unit, firing.incident_id) if firing is not None else None
            if firing is None:
                return None
            context = await self._context(run, with_topology=False)
            async with self._database.write() as unit:
                return await AlertPlacement(unit, context).acknowledge(fingerprint, source)

    async def expire(self) -> None:
        """Mark firing alerts as expired if they were not sent again before their `ends_at`, measured on their
        incident's clock.
        """
        if time.monotonic() < self._expire_again_at:
            return
        began = time.monotonic()
        live = await self._context(None, with_topology=False)
        if began >= self._tidy_again_at:
            await tidy_grouping_keys(self._database, live)
            self._tidy_again_at = began + TIDY_TIES_SECONDS
        for incident_id in await report_stopped_heartbeats(self._database, live):
            await self._tell(incident_id)
        await self._raise_waiting_alarms(live.now)
        async with self._database.read() as unit:
            ending = await unit.alerts.past_end(live.now)
            runs = {incident: await _run_of(unit, incident) for incident in {stored.incident_id for stored in ending}}
        contexts = {run: await self._context(run, with_topology=False) for run in set(runs.values())}
        due = [stored for stored in ending if _is_past_end(stored, contexts[runs[stored.incident_id]].now)]
        for start in range(0, len(due), MAX_EXPIRED_PER_TRANSACTION):
            batch, expired = due[start : start + MAX_EXPIRED_PER_TRANSACTION], list[IncidentId | None]()
            async with self._database.write() as unit:
                await unit.alerts.prefetch(seen.alert.fingerprint for seen in batch)
                for seen in batch:
                    context = contexts[runs[seen.incident_id]]
                    stored = await unit.alerts.find_copy(seen.alert.fingerprint, seen.incident_id)
                    # It may have been sent again between the two transactions.
                    if stored and _is_past_end(stored, context.now):
                        await AlertPlacement(unit, context).expire(stored)
                        expired.append(stored.incident_id)
                await split_left_over(unit, live, {each for each in expired if each})
        if len(due) > MAX_EXPIRED_PER_TRANSACTION:
            # Thousands of alerts may stay due while their sender is silent; checking them must not delay new alerts.
            self._expire_again_at = time.monotonic() + (time.monotonic() - began) / MAX_EXPIRY_TIME_SHARE

    async def _raise_waiting_alarms(self, now: datetime) -> None:
        async with self._database.read() as unit:
            if not await has_due_alarms(unit, now):
                return
        for incident_id in await report_alarms_without_contributors(self._database, await self.live_context()):
            await self._tell(incident_id)

    @contextmanager
    def _in_work(self, alerts: int = 1, *, severe: bool = False) -> Iterator[None]:
        if self._waiting >= MAX_WAITING + (RESERVED_FOR_SEVERE if severe else 0):
            raise Overloaded(f"{self._waiting} alerts are waiting to be stored; send this request again")
        self._waiting += alerts
        try:
            yield
        finally:
            self._waiting -= alerts

    async def _accept(self, sent: Sequence[Alert]) -> IntakeResult:
        alerts = [add_expiry(self._rename_service(_remove_claimed_integration(alert)), self.expiry) for alert in sent]
        contexts = {run: await self._context(run) for run in {alert.practice_run for alert in alerts}}
        acceptance = IntakeResult(outcomes=await self._commits.take(alerts, contexts))
        for incident_id in acceptance.opened:
            await self._tell(incident_id)
        return acceptance

    def _rename_service(self, alert: Alert) -> Alert:
        """Return the alert with its service renamed to the name that telemetry and actions use."""
        if former := self.names.get(alert.labels.get(FORMER_SERVICE, "")):
            return alert.updated({"service": former, "labels": alert.labels | {FORMER_SERVICE: former}})
        known = self.names.get(alert.service or "")
        return alert.model_copy(update={"service": known}) if known and alert.traits.own_monitoring else alert

    async def _tell(self, incident_id: IncidentId) -> None:
        try:
            await self._opened(incident_id)
        except Exception:  # noqa: BLE001 - the alert is durable, so its sender must not get an error and repeat it
            _log.exception("incident=<%s> | the response to a new incident could not be started", incident_id)

    async def _context(self, run: RunId | None, *, with_topology: bool = True) -> GroupingContext:
        note = ""
        try:
            environment = await self._environments.environment(run)
        except UnknownDemoRun:
            note = f"The demo run {run!r} is unknown, so this is treated as a real alert."
            run, environment = None, await self._environments.environment(None)
        topology = _NO_TOPOLOGY
        if with_topology:
            read = self._topologies.get(run) if self.in_storm else None
            if read is None:
                read = self._topologies[run] = await _topology(environment)
            topology, missing = read
            note = " ".join(part for part in (note, missing) if part)
        return GroupingContext(
            run, environment.traits, environment.clock, await environment.clock.now(), topology, note
        )


def _remove_claimed_integration(alert: Alert) -> Alert:
    """Return an alert without the name of an imported integration, unless its sender has that integration's token."""
    if alert.has_integration_token or INTEGRATION_ANNOTATION not in alert.annotations:
        return alert
    annotations = {name: text for name, text in alert.annotations.items() if name != INTEGRATION_ANNOTATION}
    return alert.updated({"annotations": annotations})


def _is_past_end(stored: StoredAlert, now: datetime) -> bool:
    ends_at = stored.alert.ends_at
    return stored.alert.status == "firing" and ends_at is not None and ends_at <= now


async def _run_of(unit: Unit, incident_id: IncidentId | None) -> RunId | None:
    incident = await unit.incidents.find(incident_id) if incident_id is not None else None
    return incident.practice_run if incident is not None else None


async def _topology(environment: Environment) -> tuple[Topology, str]:
    """Return the topology and a warning. If the topology cannot be read, it is empty and the warning says why."""
    try:
        async with asyncio.timeout(TOPOLOGY_WAIT_SECONDS):
            port = environment.topology
            return await (port.known_topology() if isinstance(port, KnownTopologyPort) else port.topology()), ""
    except NotConfigured:
        return Topology(), ""
    except SourceUnavailable as error:
        return Topology(), f"The topology could not be read: {error.gap.reason}."
    except TimeoutError:
        return Topology(), f"The topology source did not answer within {TOPOLOGY_WAIT_SECONDS:g} s."
