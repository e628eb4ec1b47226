"""Reads the open issues that AWS Health reports for a region. The API needs a paid support plan."""

from datetime import datetime

from pydantic import BaseModel

from incident_commander.core.aws.api_calls import health_change
from incident_commander.core.aws.sdk import Camel, Rejected
from incident_commander.core.telemetry import Change, from_epoch

from .place import Place

_MOST_EVENTS = 10


async def health_changes(place: Place, start: int, end: int) -> list[Change]:
    """Return the open issues that began before `end`. Without a support plan there are none.

    Raises:
        AwsError: The events cannot be read.
    """
    wanted = {"regions": [place.region, "global"], "eventStatusCodes": ["open"], "eventTypeCategories": ["issue"]}
    try:
        found = await place.home().read(_Events, "health", "DescribeEvents", {"filter": wanted})
    except Rejected as error:
        if error.code == "SubscriptionRequiredException":
            return []
        raise
    if not (arns := [each.arn for each in found.events if each.start_time.timestamp() < end][:_MOST_EVENTS]):
        return []
    details = await place.home().read(_Details, "health", "DescribeEventDetails", {"eventArns": arns})
    source = await place.source("health")
    return [
        health_change(
            each.event.model_dump(mode="json", by_alias=True),
            each.event_description.latest_description,
            max(each.event.start_time, from_epoch(start)),
        ).updated({"source": source})
        for each in details.successful_set
    ]


class _Event(Camel):
    arn: str
    start_time: datetime
    service: str = ""
    event_type_code: str = ""
    event_type_category: str = ""
    status_code: str = ""
    region: str = ""


class _Events(BaseModel):
    events: tuple[_Event, ...] = ()


class _Description(Camel):
    latest_description: str = ""


class _Detail(Camel):
    event: _Event
    event_description: _Description = _Description()


class _Details(Camel):
    successful_set: tuple[_Detail, ...] = ()
