"""Keeps the times at which an incident's alerts were received, for the steps that wait for a number of alerts."""

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import cast

from incident_commander.alerts.grouping.merging import count_alert_deliveries
from incident_commander.core.alert import INTEGRATION_ANNOTATION, INTEGRATION_GROUP
from incident_commander.core.base import Fingerprint, IncidentId, JsonObject
from incident_commander.core.store import Unit

from ..routes.step_options import MAX_COUNTED_ALERTS

COUNT_REPEATS_EVERY = timedelta(seconds=5)
"""How often the repeats of a held alert are counted. A repeat without changes leaves no event that could be watched."""
SAME_OUTAGE_WITHIN = timedelta(minutes=10)
"""If an incident returns within this time, the waits of its steps continue, as its escalations do."""


@dataclass(slots=True)
class AlertReceipts:
    """The deliveries of one alert.

    Attributes:
        first_at: When it first fired in the current outage, or None if it has not.
        times: The latest times at which it was received as firing.
        count: How many deliveries are accounted for, including those that resolved it.
        counted_at: When `count` was last known to be complete.
        group: The integration's alert group that it arrives in, or an empty string.
    """

    counted_at: datetime
    group: str = ""
    first_at: datetime | None = None
    times: list[datetime] = field(default_factory=list)
    count: int = 0

    def add(self, at: datetime, *, is_firing: bool = True) -> None:
        """Note a delivery."""
        self.count += 1
        if is_firing:
            self.first_at = self.first_at or at
            self.times.append(at)
            del self.times[:-MAX_COUNTED_ALERTS]

    def add_repeats(self, total: int, last_at: datetime, now: datetime) -> bool:
        """Note the deliveries that left no event, and return whether there were any.

        Only the time of the last one is stored, so the others are spread evenly over the time since the last count.
        """
        missing, since = min(total - self.count, MAX_COUNTED_ALERTS), min(self.counted_at, last_at)
        for number in range(1, missing + 1):
            self.add(since + (last_at - since) * number / missing)
        self.count, self.counted_at = max(total, self.count), now
        return missing > 0


def read_group_receipt(payload: JsonObject) -> tuple[str, datetime] | None:
    """Return the group of an integration's alert in an event, and the time of its request. Other alerts have none."""
    alert = cast("JsonObject", payload.get("alert") or {})
    annotations = cast("Mapping[str, str]", alert.get("annotations") or {})
    if INTEGRATION_ANNOTATION not in annotations or INTEGRATION_GROUP not in annotations:
        return None
    return annotations[INTEGRATION_GROUP], datetime.fromisoformat(str(alert["received_at"]))


def list_receipt_times(receipts: Mapping[Fingerprint, AlertReceipts]) -> tuple[datetime, ...]:
    """Return when these alerts were received, in order. As in Grafana OnCall, a request with a group counts once."""
    groups: defaultdict[str, Counter[datetime]] = defaultdict(Counter)
    for fingerprint, own in receipts.items():
        groups[own.group or fingerprint] |= Counter(own.times)
    return tuple(sorted(at for times in groups.values() for at in times.elements()))


async def count_alert_repeats(
    unit: Unit, incident_id: IncidentId, receipts: Mapping[Fingerprint, AlertReceipts], now: datetime
) -> bool:
    """Add the repeats of these alerts to their receipts, and return whether any were missing."""
    has_repeats = False
    for fingerprint, own in receipts.items():
        stored = await unit.alerts.find_copy(fingerprint, incident_id)
        if stored and stored.doors:
            last_at = max(report.last_received_at for report in stored.doors)
            has_repeats |= own.add_repeats(count_alert_deliveries(stored.doors), last_at, now)
    return has_repeats
