"""Runs the notifications of one process: watches real incidents, queues messages about them and sends them."""

import asyncio
import logging
import time
from collections.abc import Callable, Iterable
from datetime import datetime, timedelta
from pathlib import Path

from pydantic import BaseModel, StrictFloat

from incident_commander.core.alert import URGENT, Severity
from incident_commander.core.configuration.section_group import SectionGroup
from incident_commander.core.health import HealthRow
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, NoneIfDamaged
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode

from .decisions.fallback import list_admin_recipients
from .decisions.watcher import PAUSE_SECONDS, Watcher
from .delivery.courier import TOGETHER, Courier
from .delivery.publishing import build_installation_notice, record_published_update
from .duty.roster import REFRESH_SECONDS
from .health import build_notification_health_rows, build_trial_mode_rows, find_delivery_problem, find_oldest_page_time
from .links import Links
from .pager_testing import SUBJECT, Tested, send_test
from .phone_health import PhoneHealth
from .replies.sent_pages import SentPages
from .routes.directory import select_step_rules
from .routes.reloading import ROUTES, RoutesInUse, compare_routes_with_leader
from .routes.route import Route
from .routes.routing import RouteCriteria, Routing, list_first_channels
from .tested_addresses import record_tests
from .tested_channels import record_channel_tests

RESTART_SECONDS = 5.0
SCHEDULES_WAIT_SECONDS = 2.0
"""How long to wait for the on-call calendars at startup. After this time, paging uses the stored copies."""
STALLED_SECONDS = 30.0
"""The time without progress after which paging is reported as stalled, and the leader resigns.

The loops that queue and deliver notifications normally poll several times within this period.
"""

log = logging.getLogger(__name__)


class _LastWarning(BaseModel):
    at: NoneIfDamaged[StrictFloat] = None  # in seconds since the epoch


_WARNINGS = KeyFamily("warned/{}", _LastWarning)


class Notifications:
    """Notifies people about real incidents until it is cancelled.

    Args:
        page: The URL of /ops, for links.
        together: How long non-urgent messages wait to be sent together.
        api: The URL of the API, for acknowledgement links. If empty, it is derived from `page`.
        routes_file: The file that `routing` was read from. Without one, the saved routes are used.
        routes: The group that follows the routes in a server. It replaces `routes_file`.
        message_text: Whether messages may contain a model's own words. By default they may not.
    """

    def __init__(
        self,
        database: Database,
        routing: Routing,
        page: str,
        together: timedelta = TOGETHER,
        pause_seconds: float = PAUSE_SECONDS,
        *,
        api: str = "",
        routes_file: Path | None = None,
        routes: SectionGroup | None = None,
        message_text: MessageText | None = None,
    ) -> None:
        self._database = database
        self.routing = routing
        self.page = page
        self.links = Links(
            database.seal, api or page.removesuffix("/ops"), lambda person: routing.directory.count_revocations(person)
        )
        self.sent_pages = SentPages(database, api or page.removesuffix("/ops"))
        self.phone_health = PhoneHealth(database, routing)
        self.message_text = message_text or MessageText()
        self.watcher = Watcher(database, routing, page, lambda: self.courier.wake(), pause_seconds, self.message_text)
        self.courier: Courier = Courier(
            database, routing, page, self.links, self.sent_pages, self.watcher.wake, together
        )
        if routes is None:
            routes = SectionGroup(ROUTES.name, [ROUTES], database, Settings.model_construct(notify_file=routes_file))
        self.routes = RoutesInUse(database, routing, routes)
        self.has_routes_file = self.routes.has_file
        self._running_since: float | None = None

    @property
    def routes_problem(self) -> str:
        """The reason why the routes file's current content is not in use, or an empty string if it is in use."""
        return self.routes.problem

    async def routes_difference(self) -> str:
        """Describe how this worker's routes differ from the leader's. Return an empty string if they do not."""
        return await compare_routes_with_leader(self._database, self.routing) if self._running_since is None else ""

    async def run(self) -> None:
        """Watch incidents and send messages until cancelled. Restart after an error, without losing stored messages."""
        self._running_since = time.monotonic()
        try:
            while True:
                try:
                    await self._run()
                except Exception:
                    log.exception("notifications stopped, starting them again")
                    await asyncio.sleep(RESTART_SECONDS)
        finally:
            self._running_since = None
            self._database.forget_held_pages()

    async def _run(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self.courier.run())
            tasks.create_task(self.sent_pages.keep_pruning())
            if (on_call := self.routing.on_call) is not None:
                await asyncio.wait([tasks.create_task(on_call.refresh())], timeout=SCHEDULES_WAIT_SECONDS)
                tasks.create_task(on_call.run())
            tasks.create_task(self.watcher.run())

    async def stand_by(self, leads: Callable[[], bool]) -> None:
        """Keep the on-call schedules up to date while another worker is the leader, because `warn` and `state` need
        them.
        """
        while self.routing.on_call is not None:
            if not leads():
                await self.routing.on_call.refresh()
            await asyncio.sleep(REFRESH_SECONDS)

    async def load_saved_routes(self, *, read_calendars: bool = True) -> None:
        """Apply the saved routes now, because another worker may just have saved a change."""
        if not self.routes.has_file:  # A reload of the file may be waiting for its calendars.
            await self.routes.load(read_calendars=read_calendars)

    async def state(self) -> tuple[HealthRow, ...]:
        """Return health rows that show whether pages are delivered, who would be notified, and whether the routes file
        is in use.
        """
        async with self._database.read(urgent=True) as unit:
            waiting = await unit.outbox.waiting()
            trial = await load_active_trial_mode(unit, self._database.now())
            phones = await self.phone_health.read_failures(unit)
        rows = build_notification_health_rows(self.routing, waiting, self.watcher.urgent_since, self._stalled(), phones)
        rows += build_trial_mode_rows(trial)
        if self.routes_problem and not self.has_routes_file:
            detail = self.routes_problem
        elif self.routes_problem:
            detail = f"the changed file is invalid, so the previous routes still apply: {self.routes_problem}"
        else:
            detail = await self.routes_difference()
        return (*rows, HealthRow(name="routes", state="degraded", detail=detail)) if detail else rows

    async def oldest_page_seconds(self) -> float:
        """Return the age of the oldest urgent message that has not been delivered, or 0 if there is none."""
        async with self._database.read(urgent=True) as unit:
            since = find_oldest_page_time((await unit.outbox.waiting()).values(), self.watcher.urgent_since)
        return max(0.0, (self._database.now() - since).total_seconds()) if since else 0.0

    async def problem(self) -> str:
        """Return why pages cannot currently be delivered, or an empty string if they can."""
        async with self._database.read(urgent=True) as unit:
            waiting = await unit.outbox.waiting()
            phones = await self.phone_health.read_failures(unit)
        return find_delivery_problem(self.routing, waiting, self.watcher.urgent_since, self._stalled(), phones)

    async def send_test(self, name: str, by: str) -> tuple[Tested, ...]:
        """Send a test page to a person, a channel or a schedule, and record the result. Raises UnknownRecipient."""
        now = self._database.now()
        results = await send_test(self.routing, name, by, now, self.sent_pages, self.phone_health)
        sent = build_installation_notice(SUBJECT, f"{by} sent a test page to {name}.", "critical", (), now)
        taken = tuple(each.channel for each in results if not each.failure)
        async with self._database.write(urgent=True) as unit:
            failures = tuple(f"{each.channel}: {each.failure}" for each in results if each.failure)
            record_published_update(unit, sent.updated({"taken": taken}), now, failures)
            await record_tests(self._database, unit, self.routing, results, now)
            await record_channel_tests(unit, {result.channel: not result.failure for result in results})
        return results

    async def has_warned_since(self, topic_prefix: str, since: datetime | None) -> bool:
        """Return whether `warn` has queued a notice on a topic with this prefix, after a time or ever."""
        async with self._database.read() as unit:
            names = await unit.values.names(_WARNINGS.prefix + topic_prefix)
            warnings = [await unit.values.get(_WARNINGS.with_name(name)) for name in names]
        return any(last and last.at and (since is None or last.at > since.timestamp()) for last in warnings)

    async def warn(self, topic: str, subject: str, body: str, quiet_seconds: float) -> bool:
        """Queue a critical notice, unless any worker has queued one on this topic within `quiet_seconds`.

        Return whether it was queued.
        """
        key, now = _WARNINGS.of(topic), self._database.now().timestamp()
        async with self._database.write(urgent=True) as unit:
            last = (await unit.values.get(key) or _LastWarning()).at
            if last is not None and abs(now - last) < quiet_seconds:
                return False
            await unit.values.put(key, _LastWarning(at=now))
            await self._notice(unit, subject, body, "critical")
        self.courier.wake()
        return True

    async def warn_admins(self, unit: Unit, subject: str, body: str) -> None:
        """Queue a critical notice in the caller's transaction, for the admins' own channels too."""
        admins = select_step_rules(list_admin_recipients(self.routing))
        await self._notice(unit, subject, body, "critical", list_first_channels(admins))

    async def reassure_admins(self, unit: Unit, subject: str, body: str) -> None:
        """Queue a non-paging message for the channels that `warn_admins` notifies, in the caller's transaction."""
        admins = list_first_channels(select_step_rules(list_admin_recipients(self.routing)))
        await self._inform(unit, self._list_notice_channels("critical", admins), subject, body, "medium")

    async def inform_admins(self, unit: Unit, subject: str, body: str, left_out: str) -> None:
        """Queue a non-paging message for the admins and for the channels that get every notification.

        `left_out` is the name of an admin whose own channels do not get it, or an empty string.
        """
        author = self.routing.directory.anybody(left_out) if left_out else None
        admins = list_first_channels(admin for admin in list_admin_recipients(self.routing) if admin != author)
        await self._inform(unit, (*admins, *self.routing.always), subject, body, "low")

    async def _notice(self, unit: Unit, subject: str, body: str, severity: Severity, also: Iterable[str] = ()) -> None:
        now, channels = self._database.now(), self._list_notice_channels(severity, also)
        notification = build_installation_notice(f"{severity.upper()}: {subject}", body, severity, channels, now)
        if channels:
            await unit.outbox.add(notification)
        else:
            record_published_update(unit, notification, now)

    def _list_notice_channels(self, severity: Severity, also: Iterable[str]) -> tuple[str, ...]:
        """Return the channels of the route of an alert without a service, or of all routes if that one is muted."""
        now, routing = self._database.now(), self.routing
        channels = routing.recipients(RouteCriteria(severity), now).first
        if severity in URGENT and set(channels) <= set(routing.always) and routing.file is not None:
            routes = (each for each in routing.file.routes if severity in (each.severities or (severity,)))
            first = (each for route in routes for each in routing.chain(route, now).steps[0])
            channels = tuple(dict.fromkeys((*list_first_channels(first), *channels)))
        return tuple(dict.fromkeys((*channels, *also)))

    async def report(self, unit: Unit, subject: str, body: str) -> bool:
        """Queue a report for the channels that receive low-severity notifications, in the caller's transaction.

        Return False if there is no such channel.
        """
        names = self.routing.recipients(RouteCriteria("low"), self._database.now()).first
        return await self._inform(unit, names, subject, body, "low")

    async def tell(self, unit: Unit, names: Iterable[str], subject: str, body: str, *, link: str = "") -> bool:
        """Queue a non-paging message for people or channels in the routes file, in the caller's transaction.

        `link` is added to the body, and a push notification opens it. It may be secret, so the ledger does not get it.
        """
        recipients = (self.routing.by_name[name] for name in names if name in self.routing.by_name)
        return await self._inform(unit, list_first_channels(recipients), subject, body, "medium", link)

    async def tell_route(self, unit: Unit, route: Route, subject: str, body: str, *, pages: bool = False) -> bool:
        """Queue a message about a risk for a route's first step, in the caller's transaction.

        Return False if the step has no channel, or if trial mode is on.
        """
        now, routing = self._database.now(), self.routing
        first = routing.chain(route, now, "high" if pages else "low").steps[0]
        own = list_first_channels(first) if pages else routing.list_ordinary_channels(first)
        names = tuple(dict.fromkeys((*own, *routing.always)))
        channels = [name for name in names if pages or not routing.channels[name].keeps_incidents]
        if not channels or await load_active_trial_mode(unit, now):
            return False
        message = build_installation_notice(subject, body, "high" if pages else "low", channels, now)
        await unit.outbox.add(message.updated({"despite_trial_mode": False}))
        return True

    async def _inform(
        self, unit: Unit, names: Iterable[str], subject: str, body: str, severity: Severity, link: str = ""
    ) -> bool:
        """Queue a message for the given channels.

        Paging services such as PagerDuty are skipped, because the message would open an incident there.
        """
        channels = [name for name in dict.fromkeys(names) if not self.routing.channels[name].keeps_incidents]
        if channels:
            message = build_installation_notice(subject, body, severity, channels, self._database.now())
            linked = {"body": f"{body}\n\n{link}", "timeline_body": body, "link": link} if link else {}
            await unit.outbox.add(message.updated(linked))
        return bool(channels)

    def is_stalled(self) -> bool:
        """Return whether this process pages, and one of its loops has stopped. A failing channel stops neither."""
        if self._running_since is None:
            return False
        looked_at = min(max(each.looked_at or 0, self._running_since) for each in (self.watcher, self.courier))
        return time.monotonic() - looked_at > STALLED_SECONDS

    def _stalled(self) -> str:
        """Describe this process's paging problem.

        Return an empty string if there is no problem or if another worker is the leader.
        """
        if self._running_since is None:
            return ""
        if failing := sorted(self.watcher.failing):
            return f"the recipients for {failing[0]} could not be determined; see the server's log"
        if self.is_stalled():
            return f"paging has made no progress for more than {STALLED_SECONDS:g} s; see the server's log"
        return ""
