"""Defines Opsgenie-style heartbeats, and the alert that a heartbeat raises when its pings stop."""

from datetime import datetime, timedelta
from typing import Annotated, Literal

from pydantic import BaseModel, ConfigDict, Field, StringConstraints
from pydantic.alias_generators import to_camel

from incident_commander.core.alert import LAST_HEARTBEAT, Alert
from incident_commander.core.base import Digest, Fingerprint, JsonObject
from incident_commander.core.store import Heartbeat

from .alerts import SOURCE, compute_alias_fingerprint, read_alert

DEFINITION = "opsgenie_heartbeat"
"""The annotation in which a heartbeat's definition is stored."""


class Definition(BaseModel):
    """The definition of a heartbeat, with the fields of Opsgenie's API.

    Attributes:
        interval: The longest allowed time between two pings, in `interval_unit`. If None, it is learned from the pings.
        alert_priority: The priority of the alert. The default is P2 rather than Opsgenie's P3, so that a missed
            heartbeat wakes somebody up.
    """

    model_config = ConfigDict(alias_generator=to_camel, frozen=True)

    name: Annotated[str, StringConstraints(strip_whitespace=True, min_length=1, max_length=200)]
    description: str = Field(default="", max_length=10_000)
    interval: int | None = Field(default=None, ge=1, le=1_000_000)
    interval_unit: Literal["minutes", "hours", "days"] = "minutes"
    enabled: bool = True
    alert_message: str = Field(default="", max_length=1024)
    alert_tags: list[Annotated[str, StringConstraints(max_length=256)]] = Field(default=[], max_length=100)
    alert_priority: Literal["P1", "P2", "P3", "P4", "P5"] = "P2"

    @property
    def period(self) -> timedelta | None:
        """The heartbeat's interval as a timedelta, or None if it has no configured interval."""
        return None if self.interval is None else timedelta(**{self.interval_unit: self.interval})


def compute_heartbeat_fingerprint(key: Digest, name: str) -> Fingerprint:
    """Return the fingerprint that a heartbeat and its alert share."""
    return compute_alias_fingerprint(key, _alias(name))


def build_stored_heartbeat_alert(definition: Definition, key: Digest, now: datetime) -> Alert:
    """Return a heartbeat's alert with the definition embedded in it, for storage in the heartbeat table."""
    fields: JsonObject = {
        "alias": _alias(definition.name),
        "message": definition.alert_message.strip() or f"Heartbeat {definition.name} has stopped",
        "description": definition.description,
        "tags": list(definition.alert_tags),
        "priority": definition.alert_priority,
    }
    alert = read_alert(fields, key, now, [])
    return alert.updated({"annotations": alert.annotations | {DEFINITION: definition.model_dump_json(by_alias=True)}})


def read_heartbeat_definition(heartbeat: Heartbeat) -> Definition | None:
    """Return the definition of a stored heartbeat, or None if the heartbeat is an always-firing alert rather than a
    ping.
    """
    stored = heartbeat.alert.as_sent.annotations.get(DEFINITION) if heartbeat.alert.source == SOURCE else None
    return None if stored is None else Definition.model_validate_json(stored)


def build_missed_ping_alert(heartbeat: Heartbeat, now: datetime) -> Alert:
    """Return the alert to raise when a defined heartbeat misses its ping."""
    annotations = {name: text for name, text in heartbeat.alert.annotations.items() if name != DEFINITION}
    silence = f"No ping has been received since {heartbeat.last_at:%d %b %Y, %H:%M} UTC."
    annotations["description"] = f"{silence} {annotations.get('description', '')}".strip()
    annotations[LAST_HEARTBEAT] = heartbeat.last_at.isoformat(timespec="seconds")
    return heartbeat.alert.updated({"annotations": annotations, "starts_at": now, "received_at": now})


def _alias(name: str) -> str:
    return f"heartbeat:{name.strip()}"
