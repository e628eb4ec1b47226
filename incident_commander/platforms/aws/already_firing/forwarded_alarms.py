"""Reads the firing alarms that a queue's rules and topics forward, and parses them as their events would be parsed."""

import asyncio
import logging
from collections.abc import Collection
from datetime import UTC, datetime
from itertools import batched

from incident_commander.alerts.alarms.already_firing import ForwardedAlarms
from incident_commander.alerts.parsing.bad_alert import BadAlert
from incident_commander.alerts.queue_messages import STACK_QUEUE_NAME, SqsQueue
from incident_commander.alerts.sources.eventbridge import parse_eventbridge
from incident_commander.core.alert import Alert
from incident_commander.core.aws.sdk import Aws, AwsError, AwsTag, Denied, Pascal
from incident_commander.core.base import JsonObject
from incident_commander.core.texts.messages import format_as_sentence

from ..telemetry.alarms.firing import FiringAlarm, fetch_every_firing_alarm
from ..telemetry.place import AccountRegion
from .events import AlarmContributor, build_alarm_event
from .forwarding import AlarmForwarding, read_alarm_forwarding

MAX_CONCURRENT_ALARMS = 2
"""How many alarms are examined at once. The queue's consumer needs the client's other threads."""

_log = logging.getLogger(__name__)


async def read_forwarded_alarms(
    queue: SqsQueue, aws: Aws, topics: Collection[str], only: Collection[str] | None
) -> ForwardedAlarms:
    """Implement `Platform.read_forwarded_alarms`."""
    try:
        place = AccountRegion(None, queue.region or (await aws.place("sqs")).region, aws)
        alarms = [alarm for alarm in await fetch_every_firing_alarm(place) if only is None or alarm.alarm_name in only]
        if not alarms:
            return ForwardedAlarms({})
        forwarding = await read_alarm_forwarding(place, queue, topics)
    except AwsError as error:
        return ForwardedAlarms({}, None if only is None else tuple(only), _describe_problem(queue, error))
    reader = _AlarmReader(queue, forwarding, has_active_mute_rule=await _has_active_mute_rule(place, {}))
    newest_first = sorted(alarms, key=lambda alarm: alarm.since, reverse=True)
    for batch in batched(newest_first, MAX_CONCURRENT_ALARMS, strict=False):
        await asyncio.gather(*map(reader.add, batch))
    return ForwardedAlarms(reader.alerts, tuple(sorted(reader.postponed)), reader.problem)


class _AlarmReader:
    """Collects the fields of `ForwardedAlarms`. An alarm that cannot be read does not hold up the others."""

    def __init__(self, queue: SqsQueue, forwarding: AlarmForwarding, *, has_active_mute_rule: bool) -> None:
        self._queue, self._forwarding, self._place = queue, forwarding, forwarding.place
        self._has_active_mute_rule = has_active_mute_rule
        self.alerts: dict[str, list[Alert]] = {}
        self.postponed: list[str] = []
        self.problem = ""

    async def add(self, alarm: FiringAlarm) -> None:
        try:
            alerts = await self._read_alerts(alarm)
        except (AwsError, BadAlert) as error:
            self.postponed.append(alarm.alarm_name)
            self.problem = self.problem or _describe_problem(self._queue, error)
            return
        if not alerts:
            return
        # Only an event says when a mute rule's window ends, so the alarm waits here instead of in a hold.
        if self._has_active_mute_rule and await _has_active_mute_rule(self._place, {"AlarmName": alarm.alarm_name}):
            self.postponed.append(alarm.alarm_name)
        else:
            self.alerts[alarm.alarm_name] = alerts

    async def _read_alerts(self, alarm: FiringAlarm) -> list[Alert]:
        tags = await self._read_tags(alarm)
        events = [build_alarm_event(alarm, tags)]
        if (report := _parse_event(events[0]).alarm) and report.has_contributors:
            events += [build_alarm_event(alarm, tags, series) for series in await self._read_contributors(alarm)]
        return [_parse_event(event) for event in events if await self._forwarding.delivers(alarm, event)]

    async def _read_tags(self, alarm: FiringAlarm) -> dict[str, str]:
        if not alarm.tag_propagation.enabled:
            return {}
        answer = await self._place.read(_Tags, "cloudwatch", "ListTagsForResource", {"ResourceARN": alarm.alarm_arn})
        return {tag.key: tag.value for tag in answer.tags if alarm.tag_propagation.includes(tag.key)}

    async def _read_contributors(self, alarm: FiringAlarm) -> list[AlarmContributor]:
        contributors: list[AlarmContributor] = []
        asked = {"AlarmName": alarm.alarm_name}
        while True:
            try:
                page = await self._place.read(_Contributors, "cloudwatch", "DescribeAlarmContributors", asked)
            except AwsError as error:
                _log.warning("error=<%s> | an alarm's contributors cannot be read, so the alarm itself pages", error)
                return []
            contributors += page.alarm_contributors
            if not page.next_token:
                return contributors
            asked["NextToken"] = page.next_token


def _parse_event(event: JsonObject) -> Alert:
    return parse_eventbridge(event, datetime.now(UTC)).alerts[0]


async def _has_active_mute_rule(place: AccountRegion, selection: dict[str, str]) -> bool:
    asked = {"Statuses": ["ACTIVE"], **selection}
    try:
        rules = await place.read_all(_MuteRules, "cloudwatch", "ListAlarmMuteRules", asked)
    except AwsError as error:
        _log.warning("error=<%s> | the mute rules cannot be read, so a muted alarm pages too", error)
        return False
    return bool(rules.alarm_mute_rule_summaries)


def _describe_problem(queue: SqsQueue, error: AwsError | BadAlert) -> str:
    _log.warning("queue=<%s>, error=<%s> | alarms that are already firing cannot be read", queue.url, error)
    remedy = "Meanwhile, look for firing alarms in the CloudWatch console."
    if isinstance(error, Denied) and queue.name == STACK_QUEUE_NAME:
        remedy = "To update the stack, select Connect another on the Setup page, and deploy the new template."
    elif isinstance(error, Denied):
        remedy = "Attach the policy that `incident-commander doctor --iam` prints."
    return f"{format_as_sentence(str(error))} The server tries again every minute. {remedy}"


class _Tags(Pascal):
    tags: tuple[AwsTag, ...] = ()


class _Contributors(Pascal):
    alarm_contributors: tuple[AlarmContributor, ...] = ()
    next_token: str = ""


class _MuteRules(Pascal):
    alarm_mute_rule_summaries: tuple[Pascal, ...] = ()
