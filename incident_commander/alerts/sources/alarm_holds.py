"""Reads from an EventBridge event whether CloudWatch holds its alarm back.

Whatever cannot be read here counts as no hold, so that it never costs a page.
"""

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime, timedelta

from pydantic import JsonValue

from incident_commander.core.alarm import AlarmIdentity, AlarmMute, AlarmSuppression, parse_suppression_phase

from ..parsing.bad_alert import BadAlert
from ..parsing.fields import read_object, read_text, read_time
from ..parsing.limits import MAX_LABEL_CHARACTERS

MAX_MUTE = timedelta(days=15)
"""The longest window that a mute rule can have."""

MAX_PERIOD_SECONDS = 24 * 3600
"""The longest wait period or extension period that is observed."""

DEFAULT_PERIOD_SECONDS = 60
"""The period that is assumed if the event states none. It is the one that AWS recommends."""


def read_mute(value: JsonValue, at: datetime) -> AlarmMute | None:
    """Return the mute in an event's `muteDetail`, or None if no window covers the time of the event."""
    with suppress(BadAlert):
        detail = read_object(value, "detail.muteDetail")
        ends_at = read_time(detail.get("muteWindowEnd"), "detail.muteDetail.muteWindowEnd")
        start = detail.get("muteWindowStart")
        starts_at = at if start is None else read_time(start, "detail.muteDetail.muteWindowStart")
        arn = read_text(detail.get("mutedByArn", ""), "detail.muteDetail.mutedByArn", MAX_LABEL_CHARACTERS)
        if starts_at <= at < ends_at:
            rule = arn.rpartition(":alarm-mute-rule:")[2] or "that CloudWatch applies"
            return AlarmMute(rule=rule, ends_at=min(ends_at, at + MAX_MUTE))
    return None


def read_suppression(
    state: Mapping[str, JsonValue], configuration: Mapping[str, JsonValue], alarm: AlarmIdentity
) -> AlarmSuppression | None:
    """Return how a composite alarm is suppressed, or None if it is not."""
    phase = parse_suppression_phase(str(state.get("actionsSuppressedBy")))
    if phase is None:
        return None
    name = ""
    with suppress(BadAlert):
        reference = read_text(configuration.get("actionsSuppressor"), "actionsSuppressor", MAX_LABEL_CHARACTERS)
        name = reference.partition(":alarm:")[2] if reference.startswith("arn:") else reference
    return AlarmSuppression(
        phase=phase,
        suppressor=alarm.updated({"name": name}) if name else None,
        wait_seconds=_read_period(configuration.get("actionsSuppressorWaitPeriod")),
        extension_seconds=_read_period(configuration.get("actionsSuppressorExtensionPeriod")),
    )


def _read_period(value: JsonValue) -> int:
    if isinstance(value, int | float) and value >= 0:
        return int(min(value, MAX_PERIOD_SECONDS))
    return DEFAULT_PERIOD_SECONDS
