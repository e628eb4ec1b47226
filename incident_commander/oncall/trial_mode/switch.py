"""Starts, extends and ends trial mode, and notifies people of these changes.

Each change is stored in the transaction that records it and queues its message, so a restart neither repeats nor loses
a message. Paging does not depend on this module to resume: it compares the stored end with the clock.
"""

import secrets
from collections.abc import Iterable
from datetime import datetime, timedelta

from incident_commander.core.event import INSTALLATION, PAGER, EventKind, NewEvent
from incident_commander.core.oncall.trial_mode import MAX_DAYS, MAX_DURATION, TrialMode, format_utc_date_and_time
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.repositories.trial_mode import (
    load_active_trial_mode,
    load_last_trial_mode,
    put_trial_mode,
)

from ..decisions.fallback import list_admin_recipients, list_on_call_recipients
from ..delivery.publishing import build_installation_notice
from ..routes.directory import Recipient
from ..service import Notifications

LOOK_SECONDS = 5.0
REMIND_BEFORE = timedelta(days=3)
"""How long before the end the admins are reminded, which covers a weekend. A short trial's reminder comes halfway."""
MIN_PAUSE = timedelta(hours=24)
"""If trial mode is started again sooner than this, it keeps its limit, so that restarting it cannot lengthen it."""

_WHILE_ON = (
    "Real alerts do not page anybody, and no action runs automatically, so keep relying on your other pager. "
    "Test pages, declared incidents and handovers still page."
)
_AT_THE_END = "Alerts that are still firing then page from the first step of their route, unless they are acknowledged."
_RESUMED = (
    "Real alerts page again, and actions may run automatically. Alerts that are still firing now page from the first "
    "step of their route, unless they are acknowledged."
)


class BadEnd(ValueError):
    """Trial mode cannot end at the requested time. The message says which times are possible."""


class TrialModeSwitch:
    """Turns trial mode on and off for all workers."""

    def __init__(self, database: Database, notifications: Notifications) -> None:
        self._database = database
        self._notifications = notifications

    async def active(self) -> TrialMode | None:
        """Return trial mode if it is on, and None otherwise."""
        async with self._database.read() as unit:
            return await load_active_trial_mode(unit, self._database.now())

    async def turn_on(self, until: datetime | timedelta, by: str, reason: str = "") -> TrialMode:
        """Start trial mode, or change its end if it is already on. Without a new reason, it keeps the old one.

        Args:
            until: The end, or the time from now until the end.

        Raises:
            BadEnd: The end has passed, or trial mode would last longer than `MAX_DAYS`.
        """
        async with self._database.write(urgent=True) as unit:
            trial = await self.start(unit, until, by, reason)
        self._notifications.courier.wake()
        return trial

    async def turn_off(self, by: str, reason: str = "") -> None:
        """End trial mode now. Do nothing if it is off."""
        async with self._database.write(urgent=True) as unit:
            await self.end(unit, by, reason)
        self._notifications.courier.wake()

    async def start(self, unit: Unit, until: datetime | timedelta, by: str, reason: str = "") -> TrialMode:
        """Do what `turn_on` does, in the caller's transaction."""
        now, last = self._database.now(), await load_last_trial_mode(unit)
        ends_at = now + until if isinstance(until, timedelta) else until
        latest_end = compute_latest_end(last, ends_at, now)
        running = last if last is not None and last.is_on(now) else None
        if running is not None and running.ends_at == ends_at:
            return running
        if running is None and last is not None and not last.is_over:
            await self._record_expiry(unit, last, now)
        started_at = running.started_at if running else now
        reason = reason or (running.reason if running else "")
        trial = TrialMode(started_at=started_at, ends_at=ends_at, latest_end=latest_end, by=by, reason=reason)
        if running and ends_at < running.ends_at:
            trial = trial.updated({"is_reminded": running.is_reminded})
        await _record(unit, "trial_mode.changed" if running else "trial_mode.started", trial, now)
        change = f"{by} changed the end of trial mode." if running else f"{by} started trial mode."
        body = f"{change} {_WHILE_ON} Paging resumes automatically on {trial.end_text}."
        await self._tell(unit, self._everybody(now), f"Paging is off until {trial.end_text}", body)
        return trial

    async def end(self, unit: Unit, by: str, reason: str = "") -> None:
        """Do what `turn_off` does, in the caller's transaction."""
        now = self._database.now()
        if (trial := await load_active_trial_mode(unit, now)) is None:
            return
        ended = trial.updated({"ends_at": now, "by": by, "reason": reason, "is_over": True})
        await _record(unit, "trial_mode.ended", ended, now)
        await self._tell(unit, self._everybody(now), "Paging is on again", f"{by} ended trial mode. {_RESUMED}")

    async def send_notices(self) -> None:
        """Remind the admins of the end, or announce that it has come. Only the leader runs this."""
        async with self._database.read() as unit:
            if not _needs_notice(await load_last_trial_mode(unit), self._database.now()):
                return
        async with self._database.write() as unit:
            now, trial = self._database.now(), await load_last_trial_mode(unit)
            if trial is None or not _needs_notice(trial, now):
                return
            if trial.is_on(now):
                await self._remind(unit, trial, now)
            else:
                await self._record_expiry(unit, trial, now)
                body = f"Trial mode ended on {trial.end_text}. {_RESUMED}"
                await self._tell(unit, self._everybody(now), "Paging is on again", body)
        self._notifications.courier.wake()

    async def _remind(self, unit: Unit, trial: TrialMode, now: datetime) -> None:
        """Remind the admins. If none of them has a channel, remind everybody who was notified of the start."""
        await put_trial_mode(unit, trial.updated({"is_reminded": True}))
        channels = self._channels_of(list_admin_recipients(self._notifications.routing)) or self._everybody(now)
        body = f"Trial mode ends on {trial.end_text}, and paging resumes automatically. {_AT_THE_END}"
        await self._tell(unit, channels, f"Paging resumes on {trial.end_text}", body)

    async def _record_expiry(self, unit: Unit, trial: TrialMode, now: datetime) -> None:
        await _record(unit, "trial_mode.ended", trial.updated({"by": "", "reason": "", "is_over": True}), now)

    def _everybody(self, now: datetime) -> list[str]:
        """Return the channels of the people on call, of the admins, and the shared channels that alerts would reach."""
        routing = self._notifications.routing
        routes = routing.file.routes if routing.file else ()
        steps = (each for route in routes for step in routing.chain(route, now).steps for each in step)
        return self._channels_of(
            (*list_on_call_recipients(routing, now), *steps, *list_admin_recipients(routing)), routing.always
        )

    def _channels_of(self, recipients: Iterable[Recipient], shared: Iterable[str] = ()) -> list[str]:
        """Return each recipient's first channels, except for paging services, where a message opens an incident."""
        names = dict.fromkeys((*self._notifications.routing.list_ordinary_channels(recipients), *shared))
        return [name for name in names if not self._notifications.routing.channels[name].keeps_incidents]

    async def _tell(self, unit: Unit, channels: list[str], subject: str, body: str) -> None:
        if channels:
            text = f"{body}\n{self._notifications.page}/on-call"
            notice = build_installation_notice(subject, text, "medium", channels, self._database.now())
            await unit.outbox.add(notice.updated({"is_trial_notice": True}))


def compute_latest_end(last: TrialMode | None, ends_at: datetime, now: datetime) -> datetime:
    """Return the time beyond which trial mode cannot last. Raises BadEnd if `ends_at` is not possible."""
    if ends_at <= now:
        raise BadEnd("the end of trial mode must be in the future")
    latest = now + MAX_DURATION
    if last is not None and now < last.ends_at + MIN_PAUSE:
        latest = min(latest, last.latest_end)
        if latest <= now:
            raise BadEnd(
                f"trial mode has reached its limit of {MAX_DAYS} days, and can be started again on "
                f"{format_utc_date_and_time(last.ends_at + MIN_PAUSE)}"
            )
    if ends_at > latest:
        raise BadEnd(
            f"trial mode lasts at most {MAX_DAYS} days in total, so it must end by {format_utc_date_and_time(latest)}"
        )
    return latest


def _needs_notice(trial: TrialMode | None, now: datetime) -> bool:
    if trial is None or trial.is_over:
        return False
    remind_at = trial.ends_at - min(REMIND_BEFORE, (trial.ends_at - trial.started_at) / 2)
    return not trial.is_on(now) or (now >= remind_at and not trial.is_reminded)


async def _record(unit: Unit, kind: EventKind, trial: TrialMode, now: datetime) -> None:
    await put_trial_mode(unit, trial)
    await unit.ledger.append(
        NewEvent(
            key=f"{kind}/{secrets.token_hex(8)}",
            incident_id=INSTALLATION,
            kind=kind,
            actor=trial.by or PAGER,
            clock="wall",
            occurred_at=now,
            payload=trial.model_dump(mode="json"),
        )
    )
