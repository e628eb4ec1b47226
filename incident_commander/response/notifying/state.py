"""The health of notifications: whether channels accept messages, and who would be notified now."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from ...domain.health import HealthRow
from ...domain.notification import Notification
from ...domain.texts import wording as text
from ...notify.routing import RouteCriteria, Routing

NAME = "notifications"


def notification_rows(routing: Routing, waiting: Mapping[int, Notification]) -> tuple[HealthRow, ...]:
    """One row for the channels and, if an on-call file is configured, one for who is notified.

    Args:
        waiting: The messages in the outbox.
    """
    if not routing.channels:
        detail = "messages stay on the timeline; set IC_NOTIFY_URLS or IC_NOTIFY_FILE"
        return (HealthRow(name=NAME, state="off", detail=detail),)
    failing = _failing(tuple(waiting.values()))
    if failing:
        channels = HealthRow(name=NAME, state="degraded", detail="; ".join(failing))
    else:
        channels = HealthRow(name=NAME, state="ok", detail=f"{len(routing.channels)} channel(s)")
    return (channels,) if routing.on_call is None else (channels, _on_call(routing))


def _failing(waiting: Sequence[Notification]) -> list[str]:
    """The failures of each channel, with the last reason."""
    failures: dict[str, list[str]] = {}
    for notification in waiting:
        for delivery in notification.deliveries:
            if delivery.failure:
                failures.setdefault(delivery.channel, []).append(delivery.failure)
    return [
        f"{channel} has not taken {text.counted(len(reasons), 'message')}, it is tried again: {reasons[-1]}"
        for channel, reasons in failures.items()
    ]


def _on_call(routing: Routing) -> HealthRow:
    told = routing.recipients(RouteCriteria("critical"), datetime.now(UTC))
    turns = [" and ".join(turn) for turn in told.then]
    after = f"; then {', '.join(turns)}, one every {text.duration(told.every.total_seconds())}" if turns else ""
    detail = f"a critical alert would notify {', '.join(told.first) or 'nobody'}{after}"
    on_call, now = routing.on_call, datetime.now(UTC)
    problems = [
        f"Schedule {name}: {' '.join(found)}"
        for name in (on_call.schedules if on_call else ())
        if on_call and (found := on_call.problems(name, now))
    ]
    if not problems:
        return HealthRow(name="on call", state="ok", detail=detail)
    return HealthRow(name="on call", state="degraded", detail=f"{detail}. {' '.join(problems)}")
