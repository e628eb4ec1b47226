"""Runs the notifications of one process: watches real incidents, queues messages about them and sends them."""

import asyncio
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta

import structlog

from ...domain.alert import Severity
from ...domain.event import INSTALLATION
from ...domain.health import HealthRow
from ...domain.notification import Delivery, Notification
from ...notify.on_call import REFRESH_SECONDS
from ...notify.routing import RouteCriteria, Routing
from ...store import Database, Unit
from .courier import TOGETHER, Courier
from .publishing import publish
from .state import notification_rows
from .watcher import PAUSE_SECONDS, Watcher

RESTART_SECONDS = 5.0

log = structlog.get_logger(__name__)


class Notifications:
    """Notifies people about real incidents until it is cancelled.

    Args:
        page: The URL of /ops, for links.
        together: How long non-urgent messages wait to be sent together.
    """

    def __init__(
        self,
        database: Database,
        routing: Routing,
        page: str,
        together: timedelta = TOGETHER,
        pause_seconds: float = PAUSE_SECONDS,
    ) -> None:
        self._database = database
        self._routing = routing
        self.page = page
        self._courier = Courier(database, routing.channels, self._readdress, together)
        self._watcher = Watcher(database, routing, page, self._courier.wake, pause_seconds)

    async def run(self) -> None:
        """Watch and send until cancelled. Restarts after an error; messages are in the database, so none is lost."""
        while True:
            try:
                await self._run()
            except Exception:
                log.exception("notifications stopped, starting them again")
                await asyncio.sleep(RESTART_SECONDS)

    async def _run(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            if self._routing.on_call is not None:
                await self._routing.on_call.refresh()
                tasks.create_task(self._routing.on_call.run())
            tasks.create_task(self._courier.run())
            tasks.create_task(self._watcher.run())

    async def stand_by(self, leads: Callable[[], bool]) -> None:
        """Keep the on-call schedules current while another worker leads: `notice` and `state` need them."""
        while self._routing.on_call is not None:
            if not leads():
                await self._routing.on_call.refresh()
            await asyncio.sleep(REFRESH_SECONDS)

    async def state(self) -> tuple[HealthRow, ...]:
        """Whether channels accept messages, and who would be notified now."""
        async with self._database.read() as unit:
            waiting = await unit.outbox.waiting()
        return notification_rows(self._routing, waiting)

    async def notice(self, subject: str, body: str, severity: Severity) -> None:
        """Queue a message that belongs to no incident, for example that alerts were lost. Stored when this returns."""
        now = datetime.now(UTC)
        channels = self._routing.recipients(RouteCriteria(severity), now).first
        notification = _of_installation(f"{severity.upper()}: {subject}", body, severity, channels, now)
        async with self._database.write() as unit:
            if channels:
                await unit.outbox.add(notification)
            else:
                await publish(unit, notification)
        self._courier.wake()

    async def report(self, unit: Unit, subject: str, body: str) -> bool:
        """Queue a report in the caller's transaction, for the channels of the lowest severity. False: there is none.

        A pager gets no report: it would open an incident.
        """
        now = datetime.now(UTC)
        names = self._routing.recipients(RouteCriteria("low"), now).first
        channels = [name for name in names if not self._routing.channels[name].keeps_incidents]
        if channels:
            await unit.outbox.add(_of_installation(subject, body, "low", channels, now))
        return bool(channels)

    def _readdress(self, notification: Notification) -> tuple[str, ...]:
        return self._routing.recipients(RouteCriteria(notification.severity), datetime.now(UTC)).first


def _of_installation(
    subject: str, body: str, severity: Severity, channels: Sequence[str], now: datetime
) -> Notification:
    return Notification(
        incident_id=INSTALLATION,
        audience="on_call",
        severity=severity,
        urgent=severity in ("critical", "high"),
        subject=subject,
        body=body,
        line=body,
        created_at=now,
        deliveries=tuple(Delivery(channel=channel, next_at=now) for channel in channels),
    )
