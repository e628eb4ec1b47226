"""Checks whether announced work in the change feed explains an observation, by matching keywords, service and time."""

import re
from typing import Literal

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change

from ..call_graph import find_service_names_in_text
from ..vocabulary import build_word_set

Activity = Literal["volume_work", "bulk_read", "probing", "rotation"]

ANNOUNCED = 8.0
"""The natural log-odds that a problem ends by itself if announced work explains it."""
_MAX_NOTICE_SECONDS = 5400.0
"""How long before an activity it may be announced. An older announcement is probably about other work."""
_SLACK_SECONDS = 120.0
"""How long after an activity began it may still be announced."""
_KEYWORDS: dict[Activity, frozenset[str]] = {
    "volume_work": build_word_set("snapshot snapshots backup backups vacuum reindex compaction"),
    "bulk_read": build_word_set("export exports backup backups dump migration copy archive restore replication"),
    "probing": build_word_set("penetration pentest pentesters probing probe"),
    "rotation": build_word_set("rotate rotated rotates rotation rotating credential credentials secret secrets"),
}


def find_work_announcement(
    changes: tuple[Change, ...], activity: Activity, service: ServiceName | None, began: float
) -> Change | None:
    """Return the latest change that announces an activity and was made shortly before or just after `began`.

    `began` is in seconds since the epoch. If `service` is given, the change must belong to that service or mention it.
    """
    announcements = [
        change
        for change in changes
        if _is_timely(change, began) and _mentions_activity(change, activity) and _concerns(change, service)
    ]
    return max(announcements, key=lambda change: change.at, default=None)


def _is_timely(change: Change, began: float) -> bool:
    return -_SLACK_SECONDS <= began - change.at.timestamp() <= _MAX_NOTICE_SECONDS


def _mentions_activity(change: Change, activity: Activity) -> bool:
    return not _KEYWORDS[activity].isdisjoint(re.findall(r"[a-z]+", change.summary.lower()))


def _concerns(change: Change, service: ServiceName | None) -> bool:
    if service is None or change.service == service:
        return True
    return bool(find_service_names_in_text(f"{change.summary} {change.detail}", (service,)))
