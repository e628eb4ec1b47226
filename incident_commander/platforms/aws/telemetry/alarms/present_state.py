"""Reads the present state of one CloudWatch alarm."""

from datetime import datetime

from incident_commander.core.alarm import AlarmIdentity, AlarmReading, parse_suppression_phase
from incident_commander.core.aws.sdk import AwsError, Pascal
from incident_commander.core.ports import SourceUnavailable

from ..place import AccountRegion


class _AlarmState(Pascal):
    state_value: str
    state_updated_timestamp: datetime
    state_transitioned_timestamp: datetime | None = None
    actions_suppressed_by: str = ""


class _AlarmStates(Pascal):
    metric_alarms: tuple[_AlarmState, ...] = ()
    composite_alarms: tuple[_AlarmState, ...] = ()


async def read_alarm_state(place: AccountRegion, alarm: AlarmIdentity) -> AlarmReading | None:
    """Return the state of an alarm, or None if it is not found in this account and region.

    That is no proof of a deletion, because CloudWatch hides composite alarms from a role with narrow permissions.

    Raises:
        SourceUnavailable: The alarm cannot be read.
    """
    asked = {"AlarmNames": [alarm.name], "AlarmTypes": ["MetricAlarm", "CompositeAlarm"]}
    try:
        if place.region != alarm.region or await place.account() != alarm.account:
            return None
        answer = await place.read(_AlarmStates, "cloudwatch", "DescribeAlarms", asked)
    except AwsError as error:
        raise SourceUnavailable(place.gap("alerts", error, "the alarms")) from error
    if (state := next(iter((*answer.metric_alarms, *answer.composite_alarms)), None)) is None:
        return None
    return AlarmReading(
        state=state.state_value,
        since=state.state_transitioned_timestamp or state.state_updated_timestamp,
        phase=parse_suppression_phase(state.actions_suppressed_by),
    )
