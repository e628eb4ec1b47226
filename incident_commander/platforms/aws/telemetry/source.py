"""Provides all kinds of telemetry for one AWS account and region, and reports the health of that source."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from incident_commander.core.alarm import AlarmIdentity, AlarmReading
from incident_commander.core.alert import Alert
from incident_commander.core.aws.account import AccountSnapshot
from incident_commander.core.aws.sdk import Aws, AwsAccount, AwsError, Handlers, NoCredentials
from incident_commander.core.aws.sdk.answers import AwsResponse
from incident_commander.core.aws.sdk.listed import ExtraRead, ListedResource
from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.store import Database
from incident_commander.core.telemetry import (
    AlertSignal,
    Change,
    Details,
    Gap,
    LogRecord,
    MetricSeries,
    Signal,
    Span,
    Suspect,
    Topology,
    Window,
    get_result_gaps,
)
from incident_commander.telemetry.merging import MergedLogs
from incident_commander.telemetry.source import LastSeen, SourceState, State, TrackedSource

from ..checkup.results import AccountCheck
from ..checkup.trial_reads import check_reads
from ..resource_types import list_global_types
from .alarms.firing import FiringAlarm, read_firing_alarms, read_global_alarms
from .alarms.present_state import read_alarm_state
from .alarms.signals import AlarmSignals
from .alarms.state_changes import AlarmHistory
from .changes import AwsChanges
from .directory import AwsServiceDirectory
from .estate import AwsInventory
from .inventory import InventoryCache
from .logs import CloudWatchLogs
from .lookups.account import AccountLookups
from .metrics.cloudwatch import CloudWatchMetrics
from .metrics.dimensions import find_alarm_service
from .metrics.discovery import CloudWatchDiscovery
from .metrics.listing import Lister
from .metrics.readings import CloudWatchReadings, load_readings
from .names import AwsServiceNames
from .naming import StatedNames
from .pacing import Pacer
from .place import LIMITS, AccountRegion
from .rds import RdsFindings
from .scan.scanning import AwsScan
from .state.reader import AwsState
from .topology import AwsTopology, add_topology_names
from .unsupported_types import count_unsupported_types
from .xray import ServiceGraph, XRayTraces


@dataclass(frozen=True, slots=True)
class AwsAt:
    """The accounts and regions to read.

    Attributes:
        accounts: The accounts that are listed in the resources file.
        regions: The regions to read with the process's own credentials.
        services: Service names, keyed by AWS resource name.
        metrics: A user-supplied file of CloudWatch metric definitions.
        handlers: The botocore event handlers to pass to each `Aws` client.
        listed, stated, labels: See `listed`, `services` and `labels` of `StatedNames`.
        record_discovery: Stores the tagged resources in the inventory of an account that has a tag.
    """

    accounts: tuple[AwsAccount, ...] = ()
    regions: tuple[str, ...] = ()
    services: Mapping[str, ServiceName] = field(default_factory=dict)
    metrics: FileSource | None = None
    handlers: Handlers | None = None
    listed: tuple[ListedResource, ...] = ()
    stated: frozenset[str] = frozenset()
    labels: Mapping[str, str] = field(default_factory=dict)
    record_discovery: Callable[[AwsAccount, Database, AwsInventory], Awaitable[list[ExtraRead]]] | None = None


def create_aws_sources(at: AwsAt) -> tuple[AwsSource, ...]:
    """Create a source for each account and region, without making a network call.

    Raises:
        SourceMisconfigured: The metrics file is not valid.
    """
    readings = load_readings(at.metrics)
    places: list[tuple[AwsAccount | None, str]] = [(account, account.region) for account in at.accounts]
    # An account without a role uses the process' own credentials, like the regions, and is not read twice.
    own = {account.region for account in at.accounts if account.role is None}
    places += [(None, region) for region in dict.fromkeys(at.regions) if region not in own]
    found, directory = [], AwsServiceDirectory(StatedNames(at.services, at.listed, at.stated, at.labels))
    for account, region in places:
        place = AccountRegion(
            account, region, Aws(region, LIMITS, account, {"before-send": Pacer(), **(at.handlers or {})})
        )
        inventory = InventoryCache(place, at.services, directory)
        if account is not None and account.tag and at.record_discovery is not None:
            inventory.record = partial(at.record_discovery, account)
        found.append(AwsSource(place, inventory, readings))
    return tuple(found)


class AwsSource(AwsScan, TrackedSource):
    """The metrics, logs, traces, changes and topology of one AWS account and region. Implements `Source`."""

    def __init__(self, place: AccountRegion, inventory_cache: InventoryCache, readings: CloudWatchReadings) -> None:
        self._changes = AwsChanges(place, inventory_cache)
        super().__init__(place, inventory_cache, AwsState(place, inventory_cache, self._changes))
        self._named: tuple[Topology, AwsServiceNames, Topology] | None = None
        self._readings = readings
        self._lister = Lister(place, readings)
        self._metrics = CloudWatchMetrics(place, inventory_cache, self._lister, readings)
        self._discovery = CloudWatchDiscovery(place, inventory_cache, self._lister, self._metrics)
        self._rules = AlarmSignals(place, inventory_cache, self._lister, readings, self._metrics)
        self._log_groups = CloudWatchLogs(place, inventory_cache)
        self._alarms = AlarmHistory(place, inventory_cache, self._lister)
        self._logs = MergedLogs((self._log_groups, self._alarms, RdsFindings(place, inventory_cache)))
        self._traces = XRayTraces(place, inventory_cache)
        self._topology = AwsTopology(place, inventory_cache, ServiceGraph(place))
        self.lookups = AccountLookups(place)
        self._last = LastSeen(f"AWS {place.name}")

    def keep_readings_in(self, database: Database) -> None:
        """Store the earlier readings of the resources, so that they outlast a restart and all workers share them."""
        self._inventory.earlier.database = database

    def keep_written_names(self, patterns: Iterable[str]) -> None:
        """Let the services that a configuration refers to keep their generated names, from the next inventory on."""
        self._inventory.directory.written = tuple(patterns)

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        return await self._noted("metrics", self._metrics.metrics(window))

    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        """Return additional metrics of the suspected services."""
        return await self._discovery.details(suspects, window)

    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
    ) -> tuple[AlertSignal | None, ...]:
        """Return the metric and threshold behind each alert that came from a CloudWatch alarm."""
        return await self._rules.signals(alerts, window, metrics)

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the log lines, alarm changes and RDS findings of a window."""
        return await self._noted("logs", self._logs.logs(window))

    async def traces(self, window: Window) -> tuple[Span, ...]:
        """Return sampled X-Ray spans from a window."""
        return await self._noted("traces", self._traces.traces(window))

    async def changes(self, window: Window) -> tuple[Change, ...]:
        """Return the deployments and other changes in a window."""
        return await self._noted("changes", self._changes.changes(window))

    async def topology(self) -> Topology:
        """Return the services and the calls between them."""
        topology, names = await self._noted("topology", self._topology.topology()), await self.names()
        if self._named is None or self._named[0] is not topology or self._named[1] is not names:
            self._named = topology, names, add_topology_names(topology, names)
        return self._named[2]

    async def resources(self, services: Sequence[ServiceName] | None, window: Window) -> tuple[AccountSnapshot, ...]:
        """Return the state of the resources of some services and their neighbours, or of all if `services` is None."""
        return await self._state.resources(services, window)

    async def refresh(self) -> None:
        """Read the inventory, the topology and the lists of metrics and log groups, so that no incident waits for them.

        A failure is shown as the state of this source.
        """
        await self._inventory.refresh()
        try:
            await asyncio.gather(self._topology.refresh(), self._lister.refresh(), self._log_groups.refresh())
        except SourceUnavailable as error:
            self._note("topology", error.gaps)
        except AwsError as error:
            self._note("topology", (self._place.gap("topology", error),))
        else:
            await self.topology()

    async def inventory(self) -> AwsInventory:
        """Return the resources of the account. What cannot be read is in its gaps."""
        return await self._inventory.inventory()

    async def names(self) -> AwsServiceNames:
        """Return the service names of the resources."""
        return (await self._inventory.inventory()).names

    @property
    def account(self) -> str:
        """The ID of the account, or an empty string if it is not known yet."""
        return self._place.name.rpartition(", ")[0]

    @property
    def region(self) -> str:
        """The region that is read."""
        return self._place.region

    async def firing_alarms(self) -> tuple[FiringAlarm, ...]:
        """Return the alarms that are firing now. Raises SourceUnavailable."""
        return await read_firing_alarms(self._place)

    async def read_alarm(self, alarm: AlarmIdentity) -> AlarmReading | None:
        """Implement `AlarmStatePort`. Raises SourceUnavailable."""
        return await read_alarm_state(self._place, alarm)

    async def global_alarms(self) -> tuple[FiringAlarm, ...]:
        """Return the firing alarms of the account's global resources, if it has any. Raises SourceUnavailable."""
        state = (await self._inventory.inventory()).state
        has_global_resources = any(state.of(*(kind.key for kind in list_global_types())))
        return await read_global_alarms(self._place) if has_global_resources else ()

    async def service_watched_by(self, alarm: FiringAlarm) -> ServiceName | None:
        """Return the service of the resource that an alarm watches, even if the alarm is in another region."""
        inventory = await self._inventory.inventory()
        return next((find_alarm_service(metric, None, inventory) for metric in alarm.metrics), None)

    async def credentials_gap(self) -> Gap | None:
        """Return a gap if the credentials are missing or invalid, so that every read would fail in the same way."""
        try:
            await self._place.account()
        except AwsError as error:  # the reads report any other error, and some of them may still work
            if isinstance(error, NoCredentials):
                return self._place.gap("account", error).updated({"remedy": ""})  # the error says what to do
        return None

    async def unsupported_types(self, firing: Sequence[FiringAlarm], gaps: list[Gap]) -> dict[str, int]:
        """Count the resources with tags or alarms whose types cannot be read. A failure is appended to `gaps`."""
        watched = [metric for alarm in firing for metric in alarm.metrics]
        try:
            watched += [each.metric for alarm in (await self._lister.listing()).alarms for each in alarm.metrics]
        except AwsError as error:
            gaps.append(self._place.gap("alerts", error, "the alarms that are not firing"))
        return count_unsupported_types(await self._inventory.inventory(), watched)

    async def check_reads(self) -> AccountCheck:
        """Make each kind of read with a client of its own, and check the answers."""
        return await check_reads(self._place.stated_account, self._place.region, self._readings)

    async def alarm_messages(self, window: Window) -> tuple[JsonObject, ...]:
        """Return the alarm state changes in a window. See `AlarmHistory.messages`."""
        return await self._alarms.messages(window)

    @property
    def place(self) -> str:
        """A suffix for metric names, made of the account (if known) and the region."""
        return self._place.name.replace(", ", "_").replace("-", "_")

    async def check(self) -> SourceState:
        """Check the source by requesting the caller's identity and one page of metrics."""
        failed: State = "down"
        try:
            await self._place.account()
            failed = "degraded"  # logs and changes may still be readable
            await self._place.read(AwsResponse, "cloudwatch", "ListMetrics", {"Namespace": "AWS/Usage"})
        except AwsError as error:
            gap = self._place.gap("metrics", error)
            return self._last.note(failed, f"{gap.reason}; {gap.remedy}")
        return self._last.note(
            "ok", f"the credentials are valid and may list metrics; {await self._place.source('sts')}"
        )

    async def close(self) -> None:
        """Cancel running reads and close the AWS client."""
        self._place.close()

    async def _noted[T](self, signal: Signal, reading: Awaitable[T]) -> T:
        try:
            found = await reading
        except SourceUnavailable as error:
            self._note(signal, error.gaps)
            raise
        self._note(signal, get_result_gaps(found))
        return found

    def _note(self, signal: Signal, gaps: Sequence[Gap]) -> None:
        # The checks of resources report their own gaps. They do not make the telemetry unhealthy.
        self._last.note_gaps(signal, [gap for gap in gaps if gap.signal != "account"])
