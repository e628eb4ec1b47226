"""Asks AWS which alarms reach a queue: through EventBridge rules, through SNS topics, or through both."""

import json
from collections.abc import Collection
from dataclasses import dataclass, replace

from incident_commander.alerts.queue_messages import STACK_QUEUE_NAME, SqsQueue, is_accepted_topic
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject

from ..telemetry.alarms.firing import FiringAlarm
from ..telemetry.place import AccountRegion


@dataclass(frozen=True, slots=True)
class AlarmForwarding:
    """The ways into a queue.

    Attributes:
        patterns: The event patterns of the enabled rules that send to the queue or to one of `topics`.
        topics: The SNS topics that pass every message on to the queue.
    """

    place: AccountRegion
    patterns: tuple[str, ...]
    topics: frozenset[str]

    async def delivers(self, alarm: FiringAlarm, event: JsonObject) -> bool:
        """Return whether an event of an alarm, or its notification, reaches the queue. Raises AwsError."""
        if alarm.actions_enabled and not self.topics.isdisjoint(alarm.alarm_actions):
            return True
        for pattern in self.patterns:
            asked = {"EventPattern": pattern, "Event": json.dumps(event)}
            if (await self.place.read(_Match, "events", "TestEventPattern", asked)).result:
                return True
        return False


async def read_alarm_forwarding(place: AccountRegion, queue: SqsQueue, accepted: Collection[str]) -> AlarmForwarding:
    """Return the ways into a queue from one account and region. `accepted` is IC_SNS_TOPICS. Raises AwsError."""
    arn = replace(queue, region=place.region).arn
    topics = [] if queue.name == STACK_QUEUE_NAME else await _list_topics(place, arn, accepted)
    patterns = []
    for target in (arn, *topics):
        rules = await place.read_all(_RuleNames, "events", "ListRuleNamesByTarget", {"TargetArn": target})
        for name in rules.rule_names:
            rule = await place.read(_Rule, "events", "DescribeRule", {"Name": name})
            if rule.event_pattern and rule.state != "DISABLED":
                patterns.append(rule.event_pattern)
    return AlarmForwarding(place, tuple(patterns), frozenset(topics))


async def _list_topics(place: AccountRegion, queue_arn: str, accepted: Collection[str]) -> list[str]:
    """Return the topics that a queue subscribes to, except with a filter policy, which AWS cannot test."""
    topics = []
    for entry in (await place.read_all(_Subscriptions, "sns", "ListSubscriptions", {})).subscriptions:
        is_confirmed = entry.subscription_arn.startswith("arn:")
        if entry.endpoint == queue_arn and is_confirmed and is_accepted_topic(entry.topic_arn, accepted):
            asked = {"SubscriptionArn": entry.subscription_arn}
            attributes = (await place.read(_Attributes, "sns", "GetSubscriptionAttributes", asked)).attributes
            if attributes.get("FilterPolicy", "") in ("", "{}"):
                topics.append(entry.topic_arn)
    return topics


class _Match(Pascal):
    result: bool


class _RuleNames(Pascal):
    rule_names: tuple[str, ...] = ()


class _Rule(Pascal):
    state: str
    event_pattern: str = ""


class _Subscription(Pascal):
    subscription_arn: str
    topic_arn: str
    endpoint: str = ""


class _Subscriptions(Pascal):
    subscriptions: tuple[_Subscription, ...] = ()


class _Attributes(Pascal):
    attributes: dict[str, str] = {}
