"""Makes each kind of read with the readers that an investigation uses, on as little data as shows that it works."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import chain, zip_longest

from incident_commander.core.aws.sdk import AwsAccount, AwsError
from incident_commander.core.base import get_utc_now
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window
from incident_commander.core.utilities.grouping import group_by

from ..telemetry.alarms.firing import read_firing_alarms
from ..telemetry.alarms.state_changes import AlarmHistory
from ..telemetry.deployments import read_codedeploy_changes
from ..telemetry.health import read_aws_health_issues
from ..telemetry.inventory import InventoryCache
from ..telemetry.logs import CloudWatchLogs
from ..telemetry.metrics.cloudwatch import CloudWatchMetrics
from ..telemetry.metrics.listing import Lister, WantedStatistic
from ..telemetry.metrics.readings import CloudWatchReadings
from ..telemetry.rds.findings import read_rds_events
from ..telemetry.rds.load import load_findings
from ..telemetry.state.sampling import describe_one_of_each
from ..telemetry.trail import Trail
from ..telemetry.xray import ServiceGraph, XRayTraces
from .contents import measure_metric_timings
from .judging import judge_read, judge_reads
from .observing import ObservedPlace, Observer
from .results import AccountCheck, CheckupFinding, MetricTiming

MAX_METRICS = 50
"""The number of metrics that are read, which costs USD 0.0005."""
SCANNED_MINUTES = 5
"""The period of logs and traces that is searched. AWS charges for the amount of data in it."""
_LAST_HOUR = timedelta(hours=1)
_LAST_WEEK = timedelta(days=7)
"""The period in which rare things, such as deployments, are looked for. Those calls are free."""
_METRIC_DATA = "cloudwatch:GetMetricData"


async def check_reads(account: AwsAccount | None, region: str, readings: CloudWatchReadings) -> AccountCheck:
    """Make each kind of read in an account and region, and return the results. Nothing in the account is changed."""
    observer = Observer()
    place = ObservedPlace(account, region, observer)
    reader = _Reader(place, observer, readings)
    try:
        await place.account()
        await reader.read_everything()
    except AwsError as error:  # without an identity, nothing else can be read
        observer.note_error(error)
        return AccountCheck(account=place.name, reads=(judge_read(error.call, observer.calls[error.call]),))
    finally:
        place.close()
    observer.check_contents()
    timings = _timings(observer)
    reads = judge_reads(dict(observer.calls))
    return AccountCheck(account=place.name, reads=tuple(reads), metrics=tuple(timings), changes=reader.changes)


class _Reader:
    """Runs the readers. Their results are not needed, because the observer sees each answer and each error."""

    def __init__(self, place: ObservedPlace, observer: Observer, readings: CloudWatchReadings) -> None:
        self._place = place
        self._observer = observer
        self._inventory = InventoryCache(place, {}, max_details=0)
        self._lister = Lister(place, readings)
        self._metrics = CloudWatchMetrics(place, self._inventory, self._lister, readings)
        self._logs = CloudWatchLogs(place, self._inventory)
        self._history = AlarmHistory(place, self._inventory, self._lister)
        self._traces = XRayTraces(place, self._inventory)
        self.changes = 0

    async def read_everything(self) -> None:
        """Make all reads. If a reader crashes, that is reported for the call whose answers it mainly handles."""
        scanned = _last(timedelta(minutes=SCANNED_MINUTES))
        steps: dict[str, Callable[[], Awaitable[object]]] = {
            "resourcegroupstaggingapi:GetResources": self._resources,
            _METRIC_DATA: self._metric_data,
            "cloudwatch:DescribeAlarms": lambda: read_firing_alarms(self._place),
            "cloudwatch:DescribeAlarmHistory": lambda: self._history.logs(_last(_LAST_WEEK)),
            "logs:GetQueryResults": lambda: self._logs.sample(scanned),
            "xray:BatchGetTraces": lambda: self._traces.sample(scanned),
            "xray:GetServiceGraph": self._service_graph,
            "cloudtrail:LookupEvents": self._trail,
            "codedeploy:BatchGetDeployments": self._deployments,
            "health:DescribeEventDetails": lambda: read_aws_health_issues(self._place, *_seconds(_last(_LAST_HOUR))),
            "rds:DescribeEvents": self._database_events,
            "pi:GetResourceMetrics": self._database_load,
        }
        await asyncio.gather(*(self._attempt(call, step) for call, step in steps.items()))

    async def _attempt(self, call: str, step: Callable[[], Awaitable[object]]) -> None:
        try:
            with suppress(AwsError, SourceUnavailable):  # the observer has recorded the call that failed
                await step()
        except Exception as error:  # noqa: BLE001 - an answer that breaks a reader is what this check looks for
            detail = f"{type(error).__name__}: {error}"
            self._observer.note_finding(
                call, CheckupFinding(mismatch="gave an answer that the code cannot handle", detail=detail)
            )

    async def _resources(self) -> None:
        inventory = await self._inventory.inventory()
        unexpected = await describe_one_of_each(inventory, self._place, self._observer.is_settled)
        for error in (*inventory.unexpected_answers, *unexpected):
            self._observer.note_error(error)

    async def _metric_data(self) -> None:
        listing = await self._lister.listing()
        await self._metrics.each(_from_all_namespaces(listing.wanted), _last(_LAST_HOUR))

    async def _service_graph(self) -> None:
        await ServiceGraph(self._place).read((await self._inventory.inventory()).names)

    async def _trail(self) -> None:
        self.changes = len(await Trail(self._place).sample(_last(_LAST_WEEK)))

    async def _deployments(self) -> None:
        names = (await self._inventory.inventory()).names
        await read_codedeploy_changes(self._place, names, *_seconds(_last(_LAST_WEEK)))

    async def _database_events(self) -> None:
        inventory = await self._inventory.inventory()
        if inventory.databases:
            await read_rds_events(self._place, inventory.names, _last(_LAST_WEEK))

    async def _database_load(self) -> None:
        inventory = await self._inventory.inventory()
        if database := next((database for database in inventory.databases if database.insights), None):
            await load_findings(self._place, inventory.names.of(database.id), database, _last(_LAST_HOUR))


def _timings(observer: Observer) -> list[MetricTiming]:
    """Return the timing of each namespace's metrics."""
    observed = observer.calls.get(_METRIC_DATA)
    if observed is None or observed.errors:
        return []
    return measure_metric_timings(observed.documents, get_utc_now())


def _from_all_namespaces(wanted: Sequence[WantedStatistic]) -> list[WantedStatistic]:
    """Return up to `MAX_METRICS` statistics, taking one from each namespace in turn."""
    by_namespace = group_by(wanted, lambda statistic: statistic.metric.namespace)
    in_turn = chain.from_iterable(zip_longest(*by_namespace.values()))
    return [statistic for statistic in in_turn if statistic][:MAX_METRICS]


def _last(period: timedelta) -> Window:
    now = get_utc_now()
    return Window(start=now - period, end=now)


def _seconds(window: Window) -> tuple[int, int]:
    return int(window.start.timestamp()), int(window.end.timestamp())
