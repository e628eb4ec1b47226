"""Collects past alerts as firings. A firing is an alert with its start time and, if it has ended, its end time."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from datetime import datetime, timedelta
from fnmatch import fnmatchcase
from functools import partial
from itertools import groupby, pairwise
from typing import Protocol, runtime_checkable

from incident_commander.alerts import parse_alertmanager
from incident_commander.alerts.grouping.correlation import COMES_AND_GOES_WITHIN
from incident_commander.alerts.heartbeats import classify_control_alert
from incident_commander.alerts.sources.cloudwatch import Origin, read_alarm_messages
from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint, JsonObject, Value
from incident_commander.core.ports import FiringsPort, SourceUnavailable
from incident_commander.core.telemetry import Firing, Window
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count
from incident_commander.telemetry.source import Source

from .past import BacktestStopped, Patience

MAX_FIRINGS = 5000
MAX_CONSECUTIVE_FIRINGS = 10
"""The maximum number of times that a flapping alert is replayed. The count resets after 30 minutes of inactivity."""
ALWAYS_SKIPPED = ("TargetTracking-*",)
"""Name patterns of the alarms that AWS uses for auto scaling. They never page anyone."""


class History(Value):
    """The firings of a period, oldest first, with notes about any excluded firings."""

    firings: tuple[Alert, ...]
    notes: tuple[str, ...] = ()

    def deliveries(self) -> list[Alert]:
        """Return the firing and resolved messages that the senders would have posted, sorted by `received_at`."""
        sent: list[Alert] = []
        for each in self.firings:
            sent.append(each.updated({"ends_at": None, "received_at": each.starts_at, "said_at": None}))
            if each.ends_at is not None:
                sent.append(each.updated({"status": "resolved", "received_at": each.ends_at, "said_at": None}))
        return sorted(sent, key=lambda alert: alert.received_at)


@runtime_checkable
class _HasAlarms(Protocol):
    async def alarm_messages(self, window: Window) -> tuple[JsonObject, ...]: ...


async def read_connected(
    sources: Sequence[Source], window: Window, patience: Patience, progress: Callable[[float], None]
) -> list[Alert]:
    """Read past firings from Prometheus and CloudWatch, one day at a time.

    Raises:
        Stopped: Neither source is configured, or a source is unavailable.
    """
    known = [each for each in sources if isinstance(each, FiringsPort | _HasAlarms)]
    if not known:
        raise BacktestStopped(
            "there is no history of alerts: set IC_PROMETHEUS_URL or IC_AWS_REGIONS, or give an export with --alerts"
        )
    days = _days(Window(start=window.start - timedelta(minutes=1), end=window.end))  # to see what fired before
    firings, changes = list[Alert](), list[Alert]()
    for number, day in enumerate(days):
        progress(number / len(days))
        for source in known:
            try:
                if isinstance(source, FiringsPort):
                    for each in await patience.read(partial(source.firings, day)):
                        firings += convert_firing_to_alerts(each)
                else:
                    for message in await patience.read(partial(source.alarm_messages, day)):
                        changes += read_alarm_messages(message, Origin("", "", day.end, "sns", day.end)).alerts
            except SourceUnavailable as error:
                raise BacktestStopped(f"{error.gap.reason}; {error.gap.remedy}") from error
    return firings + _between(changes)


def convert_firing_to_alerts(firing: Firing) -> list[Alert]:
    """Convert a firing to the alert that Alertmanager would have sent. An invalid firing yields an empty list."""
    entry: JsonObject = {"status": "firing", "labels": {**firing.labels}, "startsAt": firing.start.isoformat()}
    parsed = parse_alertmanager({"alerts": [entry]}, firing.start)
    return [alert.updated({"ends_at": firing.end}) for alert in parsed.alerts]


def select_alert_history(firings: Iterable[Alert], window: Window, skip: Sequence[str] = ()) -> History:
    """Select the firings that began in the window for replay.

    Duplicates, heartbeat alerts and excessive repeats of a flapping alert are excluded. `skip` holds the name patterns
    of additional alerts to exclude.

    Raises:
        Stopped: More than `MAX_FIRINGS` firings remain.
    """
    patterns = [pattern.casefold() for pattern in (*ALWAYS_SKIPPED, *skip)]
    wanted = (
        each
        for each in firings
        if not (each.traits.simulated or classify_control_alert(each))
        and not any(fnmatchcase(each.name.casefold(), one) for one in patterns)
    )
    kept: list[Alert] = []
    earlier, flapping = Counter[str](), Counter[str]()
    for _, same in groupby(sorted(wanted, key=_by_condition), key=lambda each: each.fingerprint):
        in_a_row, last_end = 0, None
        for each in _merge_firings(same):
            in_a_row = in_a_row + 1 if last_end and each.starts_at - last_end <= COMES_AND_GOES_WITHIN else 1
            last_end = each.ends_at
            if each.starts_at <= window.start:
                earlier[each.name] += 1
            elif in_a_row > MAX_CONSECUTIVE_FIRINGS:
                flapping[each.name] += 1
            elif each.starts_at < window.end:
                kept.append(each if last_end and last_end < window.end else each.updated({"ends_at": None}))
    if len(kept) > MAX_FIRINGS:
        loudest = ", ".join(f"{name} ({n:,})" for name, n in Counter(each.name for each in kept).most_common(3))
        raise BacktestStopped(
            f"alerts fired {len(kept):,} times, but the limit is {MAX_FIRINGS:,}; choose fewer --days, or exclude "
            f"frequent alerts with --skip, such as {loudest}"
        )
    left_out = (
        (earlier, "began before the period"),
        (flapping, f"flapped more than {MAX_CONSECUTIVE_FIRINGS} times in a row"),
    )
    return History(
        firings=tuple(sorted(kept, key=lambda each: each.starts_at)),
        notes=tuple(
            f"Left out: {format_count(names.total(), 'firing')} that {why} ({format_shortened_list(sorted(names), 3)})."
            for names, why in left_out
            if names
        ),
    )


def _days(window: Window) -> list[Window]:
    starts = (window.start + timedelta(days=day) for day in range((window.end - window.start).days + 1))
    return [Window(start=start, end=end) for start, end in pairwise((*starts, window.end)) if start < end]


def _by_condition(alert: Alert) -> tuple[Fingerprint, datetime]:
    return alert.fingerprint, alert.starts_at


def _merge_firings(firings: Iterable[Alert]) -> list[Alert]:
    """Merge adjacent or overlapping firings of one alert. A merged firing gets the latest known end time."""
    joined: list[Alert] = []
    for each in firings:
        last = joined[-1] if joined else None
        if last is None or each.starts_at > (last.ends_at or last.starts_at):
            joined.append(each)
        else:
            joined[-1] = last.updated({"ends_at": max(filter(None, (last.ends_at, each.ends_at)), default=None)})
    return joined


def _between(changes: Iterable[Alert]) -> list[Alert]:
    """Derive firings from the state changes of CloudWatch alarms."""
    firing: dict[Fingerprint, Alert] = {}
    ended: list[Alert] = []
    for each in sorted(changes, key=_by_condition):
        if each.status == "firing":
            firing.setdefault(each.fingerprint, each)
        elif began := firing.pop(each.fingerprint, None):
            ended.append(began.updated({"ends_at": each.starts_at}))
    return [*ended, *firing.values()]
