"""Runs the notifications of one process: watches real incidents, queues messages about them and sends them."""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import structlog

from ...domain.alert import Severity
from ...domain.event import INSTALLATION
from ...domain.health import HealthRow
from ...domain.notification import Delivery, Notification
from ...notify.on_call import REFRESH_SECONDS
from ...notify.routing import RouteCriteria, Routing
from ...store import Database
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
        notification = Notification(
            incident_id=INSTALLATION,
            audience="on_call",
            severity=severity,
            urgent=severity in ("critical", "high"),
            subject=f"{severity.upper()}: {subject}",
            body=body,
            line=body,
            created_at=now,
            deliveries=tuple(Delivery(channel=channel, next_at=now) for channel in channels),
        )
        async with self._database.write() as unit:
            if channels:
                await unit.outbox.add(notification)
            else:
                await publish(unit, notification)
        self._courier.wake()

    def _readdress(self, notification: Notification) -> tuple[str, ...]:
        return self._routing.recipients(RouteCriteria(notification.severity), datetime.now(UTC)).first
