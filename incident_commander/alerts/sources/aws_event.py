"""Reads the fields that all EventBridge events have.

https://docs.aws.amazon.com/eventbridge/latest/ref/events-structure.html
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime

from pydantic import JsonValue

from ..parsing.bad_alert import BadAlert
from ..parsing.fields import read_object, read_shortened_text, read_time
from ..parsing.limits import MAX_AHEAD, MAX_LABEL_CHARACTERS

_MAX_ID_CHARACTERS = 128


@dataclass(frozen=True, slots=True)
class EventBridgeEvent:
    """The common fields of an EventBridge event, and its unparsed `detail`.

    Attributes:
        resource: The ARN of the event's first resource. Empty if the event lists none.
    """

    id: str
    kind: str
    account: str
    region: str
    at: datetime
    resource: str
    detail: Mapping[str, JsonValue]
    received_at: datetime

    def text(self, name: str) -> str:
        """Return a required string field of `detail`.

        Raises:
            BadAlert: The field is missing, is empty or is not a string.
        """
        return _read_filled(self.detail.get(name), f"detail.{name}", MAX_LABEL_CHARACTERS)

    def optional(self, name: str) -> str:
        """Return an optional string field of `detail`, or an empty string if it is missing.

        Raises:
            BadAlert: The field is not a string.
        """
        value = self.detail.get(name)
        return "" if value is None else read_shortened_text(value, f"detail.{name}")


def read_event(body: Mapping[str, JsonValue], received_at: datetime) -> EventBridgeEvent:
    """Read the common fields of an event.

    Raises:
        BadAlert: A common field is missing or invalid.
    """
    at = read_time(body.get("time"), "time")
    if at > received_at + MAX_AHEAD:
        raise BadAlert("time", body.get("time"), "this is in the future", "correct the sender's clock")
    resources = body.get("resources")
    resource = resources[0] if isinstance(resources, list) and resources else ""
    return EventBridgeEvent(
        id=_read_filled(body.get("id"), "id", _MAX_ID_CHARACTERS),
        kind=_read_filled(body.get("detail-type"), "detail-type", MAX_LABEL_CHARACTERS),
        account=_read_filled(body.get("account"), "account", _MAX_ID_CHARACTERS),
        region=_read_filled(body.get("region"), "region", _MAX_ID_CHARACTERS),
        at=at,
        resource=read_shortened_text(resource, "resources[0]", MAX_LABEL_CHARACTERS),
        detail=read_object(body.get("detail"), "detail"),
        received_at=received_at,
    )


def _read_filled(value: JsonValue, field: str, limit: int) -> str:
    text = read_shortened_text(value, field, limit)
    if not text:
        raise BadAlert(field, value, "this is empty", "send the event unchanged, as EventBridge delivers it")
    return text
