"""Reads the state changes of CloudWatch alarms, either as log lines or in the format of their SNS messages."""

import re
import time
from collections.abc import Callable
from datetime import UTC, datetime

from incident_commander.core.aws.alarm_lines import ALARM_WRITER
from incident_commander.core.aws.sdk import AwsError, Pascal
from incident_commander.core.base import JsonObject
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, LogRecord, Window

from ..inventory import InventoryCache
from ..metrics.listing import Lister
from ..minutes import WindowReader
from ..place import AccountRegion
from .definitions import CloudWatchAlarm
from .firing import build_alarm_trigger

MAX_STATE_CHANGES = 500

_NEW_STATE = re.compile(r"\bto (ALARM|OK|INSUFFICIENT_DATA)\b")


class AlarmHistory(WindowReader[tuple[LogRecord, ...]]):
    """Provides the alarm history of one account and region as logs. Implements `LogsPort`."""

    def __init__(
        self,
        place: AccountRegion,
        inventory_cache: InventoryCache,
        lister: Lister,
        now: Callable[[], float] = time.time,
    ) -> None:
        super().__init__(place, inventory_cache, now)
        self._lister = lister

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return a log line for each alarm state change in a window.

        Raises:
            SourceUnavailable: The history cannot be read.
        """
        return await self._read_window(window)

    async def messages(self, window: Window) -> tuple[JsonObject, ...]:
        """Return the state changes of metric alarms as SNS messages, using each alarm's current metrics.

        Raises:
            SourceUnavailable: The history cannot be read.
        """
        items: list[_Item] = []
        asked = _build_history_request(window.start, window.end) | {"MaxRecords": 100}
        try:
            account, listing = await self._place.account(), await self._lister.listing()
            while True:
                page = await self._place.read(_History, "cloudwatch", "DescribeAlarmHistory", asked)
                items += page.alarm_history_items
                if not page.next_token:
                    break
                asked["NextToken"] = page.next_token
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("alerts", error, "the alarms' history")) from error
        alarms = {alarm.name: alarm for alarm in listing.alarms}
        prefix = f"arn:aws:cloudwatch:{self._place.region}:{account}:alarm:"
        return tuple(
            {
                "AlarmName": item.alarm_name,
                "AlarmArn": prefix + item.alarm_name,
                "AWSAccountId": account,
                "NewStateValue": state[1],
                "StateChangeTime": item.timestamp.isoformat(),
                "Trigger": _trigger(alarms.get(item.alarm_name)),
            }
            for item in items
            if (state := _NEW_STATE.search(item.history_summary))
        )

    async def _read(self, start: int, end: int) -> tuple[LogRecord, ...]:
        asked = _build_history_request(datetime.fromtimestamp(start, UTC), datetime.fromtimestamp(end, UTC))
        asked["PaginationConfig"] = {"MaxItems": MAX_STATE_CHANGES, "PageSize": 100}
        try:
            source = await self._place.source("cloudwatch")
            listing = await self._lister.listing()
            found = await self._place.read_all(_History, "cloudwatch", "DescribeAlarmHistory", asked)
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("alerts", error, "the alarms' history")) from error
        names = (await self._inventory.inventory()).names
        owners = {
            alarm.name: dict.fromkeys(names.of(each.owner, each.metric.cluster) for each in alarm.metrics if each.owner)
            for alarm in listing.alarms
        }
        records = [
            LogRecord(
                at=item.timestamp,
                service=ALARM_WRITER,
                level="WARN" if "to ALARM" in item.history_summary else "INFO",
                message=f"alarm {item.alarm_name} of {', '.join(owners.get(item.alarm_name, ())) or 'no service'}: "
                f"{item.history_summary}",
                source=source,
            )
            for item in found.alarm_history_items
        ]
        records.sort(key=lambda record: record.at)
        if found.next_token:
            reason = f"{self._place.name}: alarms changed their state more than {MAX_STATE_CHANGES} times"
            gap = Gap(signal="alerts", reason=reason, remedy="fix the flapping alarms")
            return Incomplete(records, (gap,))
        return tuple(records)


def _build_history_request(start: datetime, end: datetime) -> dict[str, object]:
    return {"HistoryItemType": "StateUpdate", "StartDate": start, "EndDate": end, "ScanBy": "TimestampDescending"}


def _trigger(alarm: CloudWatchAlarm | None) -> JsonObject:
    """Return the `Trigger` field, which lists an alarm's metrics. The list is empty for a deleted alarm."""
    return build_alarm_trigger([watched.metric for watched in alarm.metrics] if alarm else [])


class _Item(Pascal):
    alarm_name: str
    timestamp: datetime
    history_summary: str = ""


class _History(Pascal):
    alarm_history_items: tuple[_Item, ...] = ()
    next_token: str = ""
