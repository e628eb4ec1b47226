"""Reads the CloudWatch alarms that are firing now."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from pydantic import AliasPath, Field

from incident_commander.core.aws.arn import parse_arn
from incident_commander.core.aws.sdk import AwsError, Pascal, Rejected
from incident_commander.core.base import JsonObject
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, get_result_gaps
from incident_commander.platforms.aws.resource_types import list_global_types

from ..metrics.metric_identity import Dimension, MetricIdentity
from ..place import PAGES_SECONDS, AccountRegion
from .definitions import AlarmQuery

MAX_FIRING_ALARMS = 2000
"""The maximum number of firing alarms that are read, which takes 20 calls."""
_ALARM_TYPES = ("MetricAlarm", "CompositeAlarm")
_NEWER_ALARM_TYPES = ("LogAlarm",)
"""The types that CloudWatch may not know in every region."""
_ALL_PAGES_SECONDS = 300.0


class AlarmTagPropagation(Pascal):
    """Which of an alarm's tags its events include."""

    enabled: bool = False
    included_tag_keys: tuple[str, ...] = ()
    excluded_tag_keys: tuple[str, ...] = ()

    def includes(self, key: str) -> bool:
        """Return whether events include the tag with this key, if they include any."""
        return key in self.included_tag_keys if self.included_tag_keys else key not in self.excluded_tag_keys


class FiringAlarm(Pascal):
    """An alarm of any type, as DescribeAlarms returns it. Only a composite alarm has an `alarm_rule`."""

    alarm_name: str
    alarm_arn: str = ""
    state_reason: str = ""
    state_updated_timestamp: datetime
    state_transitioned_timestamp: datetime | None = None
    alarm_rule: str = ""
    namespace: str = ""
    metric_name: str = ""
    dimensions: tuple[Dimension, ...] = ()
    queries: tuple[AlarmQuery, ...] = Field(default=(), alias="Metrics")
    comparison_operator: str = ""
    period: int = 0
    evaluation_periods: int = 1
    datapoints_to_alarm: int = 0
    alarm_description: str = ""
    statistic: str = ""
    extended_statistic: str = ""
    evaluation_criteria: JsonObject | None = None
    actions_enabled: bool = True
    alarm_actions: tuple[str, ...] = ()
    actions_suppressed_by: str = ""
    actions_suppressor: str = ""
    actions_suppressor_wait_period: int = 0
    actions_suppressor_extension_period: int = 0
    tag_propagation: AlarmTagPropagation = Field(
        default=AlarmTagPropagation(), validation_alias=AliasPath("ActionConfiguration", "AlarmTagsPropagation")
    )

    @property
    def region(self) -> str:
        """The region that its ARN names, or an empty string if it has none."""
        return parse_arn(self.alarm_arn).region

    @property
    def is_about_global_resource(self) -> bool:
        """Whether it watches a resource that belongs to no region, such as a CloudFront distribution."""
        return any(
            kind.dimension in metric.of and kind.is_named_in(metric.namespace)
            for kind in list_global_types()
            for metric in self.metrics
        )

    @property
    def since(self) -> datetime:
        """When it began to fire."""
        return self.state_transitioned_timestamp or self.state_updated_timestamp

    @property
    def symptom_start(self) -> datetime:
        """The latest time at which its metric can have crossed the threshold."""
        periods = [self.period, *(query.metric_stat.period for query in self.queries if query.metric_stat)]
        breaching_periods = self.datapoints_to_alarm or self.evaluation_periods
        return self.since - timedelta(seconds=max(periods) * max(breaching_periods - 1, 0))

    @property
    def metrics(self) -> tuple[MetricIdentity, ...]:
        """The metrics that it watches: a single metric, or all metrics of an expression."""
        if not self.metric_name:
            return tuple(query.metric_stat.metric for query in self.queries if query.metric_stat)
        metric = MetricIdentity.model_construct(
            namespace=self.namespace, metric_name=self.metric_name, dimensions=self.dimensions
        )
        return (metric,)

    @property
    def watched(self) -> list[str]:
        """What it watches in words: its metrics with their resources, or else its rule or its query."""
        if self.metrics:
            return list(dict.fromkeys(map(_metric_text, self.metrics)))
        return [text for text in (self.alarm_rule, *(query.expression for query in self.queries)) if text]

    @property
    def is_for_scaling_in(self) -> bool:
        """Whether target tracking uses it to remove capacity. Such an alarm fires for as long as the load is low."""
        return self.alarm_name.startswith("TargetTracking-") and self.comparison_operator.startswith("LessThan")

    @property
    def message(self) -> JsonObject:
        """The message that it sent to SNS when it began to fire, without the account and the region."""
        return {
            "AlarmName": self.alarm_name,
            "AlarmArn": self.alarm_arn,
            "NewStateValue": "ALARM",
            "NewStateReason": self.state_reason,
            "StateChangeTime": self.since.isoformat(),
            "AlarmRule": self.alarm_rule,
            "Trigger": build_alarm_trigger(self.metrics),
        }


async def read_firing_alarms(place: AccountRegion) -> tuple[FiringAlarm, ...]:
    """Return the alarms that are in the state ALARM. If there are too many, the result lists that as a gap.

    Raises:
        SourceUnavailable: The alarms cannot be read.
    """
    try:
        answer = await _fetch_firing_alarms(place, {"MaxItems": MAX_FIRING_ALARMS}, PAGES_SECONDS)
    except AwsError as error:
        raise SourceUnavailable(place.gap("alerts", error, "the alarms")) from error
    if not answer.next_token:
        return answer.alarms
    reason = f"{place.name}: only {MAX_FIRING_ALARMS:,} of the firing alarms were read"
    gap = Gap(signal="alerts", reason=reason, remedy="see the others in the CloudWatch console")
    return Incomplete(answer.alarms, [gap])


async def fetch_every_firing_alarm(place: AccountRegion) -> tuple[FiringAlarm, ...]:
    """Return the alarms that are in the state ALARM, however many there are. Raises AwsError."""
    return (await _fetch_firing_alarms(place, {}, _ALL_PAGES_SECONDS)).alarms


async def read_global_alarms(place: AccountRegion) -> tuple[FiringAlarm, ...]:
    """Return the firing alarms of global resources, which are in the home region. Raises SourceUnavailable."""
    firing = await read_firing_alarms(place.home())
    return Incomplete([alarm for alarm in firing if alarm.is_about_global_resource], get_result_gaps(firing))


def build_alarm_trigger(metrics: Sequence[MetricIdentity]) -> JsonObject:
    """Return the `Trigger` field of an alarm's SNS message, which lists the alarm's metrics."""
    return {"Metrics": [{"MetricStat": {"Metric": _as_in_message(metric)}} for metric in metrics]}


class _Alarms(Pascal):
    metric_alarms: tuple[FiringAlarm, ...] = ()
    composite_alarms: tuple[FiringAlarm, ...] = ()
    log_alarms: tuple[FiringAlarm, ...] = ()
    next_token: str = ""

    @property
    def alarms(self) -> tuple[FiringAlarm, ...]:
        return *self.metric_alarms, *self.composite_alarms, *self.log_alarms


async def _fetch_firing_alarms(place: AccountRegion, limits: dict[str, int], seconds: float) -> _Alarms:
    async def of_types(*types: str) -> _Alarms:
        pages = limits | {"PageSize": 100}
        asked = {"StateValue": "ALARM", "AlarmTypes": list(types), "PaginationConfig": pages}
        return await place.read_all(_Alarms, "cloudwatch", "DescribeAlarms", asked, seconds)

    try:
        return await of_types(*_ALARM_TYPES, *_NEWER_ALARM_TYPES)
    except Rejected:
        return await of_types(*_ALARM_TYPES)


def _as_in_message(metric: MetricIdentity) -> JsonObject:
    return {
        "Namespace": metric.namespace,
        "MetricName": metric.metric_name,
        "Dimensions": [{"name": name, "value": value} for name, value in metric.of.items()],
    }


def _metric_text(metric: MetricIdentity) -> str:
    dimensions = ", ".join(f"{name}={value}" for name, value in metric.of.items())
    name = f"{metric.metric_name} in {metric.namespace}"
    return f"{name} ({dimensions})" if dimensions else name
