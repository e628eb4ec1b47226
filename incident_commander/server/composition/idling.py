"""Decides when a worker is idle, and wakes it for changes that it has not committed itself."""

import asyncio
import time
from collections.abc import Hashable
from datetime import datetime, timedelta

from incident_commander.alerts.alarms.contributors import has_due_alarms
from incident_commander.alerts.alarms.holds import list_alarm_holds
from incident_commander.alerts.heartbeats import find_stopped_heartbeats
from incident_commander.core.store import Unit
from incident_commander.core.store.drills import LATEST_DRILL, LATEST_SELF_TEST
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.store.upkeep.change_mark import ReadMark
from incident_commander.incidents.coordination.reminders import list_due_reminders

from .commander import Commander

OTHERS_SECONDS = 0.25
"""How often a worker checks for changes that other processes have made, whether it is idle or not."""
AWAKE_SECONDS = 1.0
"""How often a worker checks whether it has become idle."""
REST_SECONDS = 30.0
"""How often an idle worker checks whether something will soon be due."""
LOOK_AHEAD = timedelta(seconds=REST_SECONDS + 10)
"""How long before a deadline a worker wakes up at the earliest. The margin allows for a slow check."""
MAX_UNWATCHED_SECONDS = 1.0
"""How long a worker stays idle without reading the mark, for example because slow reports hold all connections."""
MAX_CLOCK_DRIFT_SECONDS = 1.0
"""A larger step of the time of day means that the clock was set, or that the machine was suspended."""


class IdleWatch:
    """Lets the worker's jobs rest while nothing changes, nothing is in progress and no deadline is near."""

    def __init__(self, commander: Commander) -> None:
        self._commander, self._database = commander, commander.database
        self._activity = commander.database.activity
        self._mark: Hashable = None
        self._file_states: Hashable = None
        self._clock_offset = 0.0
        self._alarm: asyncio.TimerHandle | None = None

    async def run(self) -> None:
        """Watch the database and the clock until cancelled. The worker can be idle only while this runs."""
        try:
            while True:
                async with self._database.open_change_mark() as read_mark:
                    await self._note_changes(read_mark)
                if self._activity.is_quiet and await self._has_work_soon():
                    self._activity.wake()
                if self._activity.is_quiet:
                    await self._rest()
                else:
                    await asyncio.sleep(AWAKE_SECONDS)
        finally:
            self._cancel_alarm()
            self._activity.wake()

    async def look_at_files(self) -> None:
        """Wake the worker if a configured file has changed, or if a change has not been applied yet."""
        parts = self._commander.parts
        earlier, self._file_states = self._file_states, await asyncio.to_thread(parts.read_file_states)
        if self._file_states != earlier or parts.is_settling:
            self._activity.wake()

    async def _rest(self) -> None:
        ends_at = time.monotonic() + REST_SECONDS
        async with self._database.open_change_mark() as read_mark:
            self._activity.rest()
            self._set_alarm()
            while self._activity.is_idle and time.monotonic() < ends_at:
                await self._note_changes(read_mark)
                if self._activity.is_idle:
                    await asyncio.sleep(OTHERS_SECONDS)
        await self._database.announce_others()  # at once, because another worker may have accepted an alert

    async def _note_changes(self, read_mark: ReadMark) -> None:
        mark = await read_mark()
        clock_offset = self._database.now().timestamp() - time.monotonic()
        if mark != self._mark or abs(clock_offset - self._clock_offset) > MAX_CLOCK_DRIFT_SECONDS:
            self._activity.wake()
        self._mark, self._clock_offset = mark, clock_offset
        self._set_alarm()

    def _set_alarm(self) -> None:
        """Wake an idle worker unless the mark is read again in time. Its jobs then look for alerts themselves."""
        self._cancel_alarm()
        if self._activity.is_idle:
            self._alarm = asyncio.get_running_loop().call_later(MAX_UNWATCHED_SECONDS, self._activity.wake)

    def _cancel_alarm(self) -> None:
        if self._alarm is not None:
            self._alarm.cancel()

    async def _has_work_soon(self) -> bool:
        now, routing = self._database.now(), self._commander.notifications.routing
        leads = self._commander.leadership.leads
        if leads and self._investigates_by(now + LOOK_AHEAD):
            return True
        async with self._database.read() as unit:
            if await _has_open_work(unit, leads=leads) or await _has_deadline(unit, now, now + LOOK_AHEAD):
                return True
        return routing.state_at(now) != routing.state_at(now + LOOK_AHEAD)

    def _investigates_by(self, until: datetime) -> bool:
        """Return whether an investigation is queued or running, or an open incident is checked again by `until`."""
        lifecycle, due_at = self._commander.lifecycle, self._commander.follow_up.due_at
        return lifecycle.engine.is_busy or len(lifecycle.queue) > 0 or (due_at is not None and due_at <= until)


async def _has_open_work(unit: Unit, *, leads: bool) -> bool:
    """Return whether the response to an incident, a demo run, a drill or a self-test is in progress."""
    # A follower does not know when the leader will hand it the next check of an escalated incident.
    if await unit.incidents.has_unfinished(with_escalated=not leads) or await unit.practice.active():
        return True
    drill, test = await unit.values.get(LATEST_DRILL), await unit.values.get(LATEST_SELF_TEST)
    return (drill is not None and drill.is_running) or (test is not None and not test.report)


async def _has_deadline(unit: Unit, now: datetime, until: datetime) -> bool:
    """Return whether a heartbeat, an alarm, an alert's expiry, the end of trial mode or an update is due by `until`."""
    trial = await load_active_trial_mode(unit, now)
    return bool(
        (trial is not None and not trial.is_on(until))
        or await find_stopped_heartbeats(unit, until)
        or await unit.alerts.past_end(until)
        or await has_due_alarms(unit, until)
        or await list_alarm_holds(unit, now)
        or await list_due_reminders(unit, until)
        or await unit.paging.with_expired_alerts(until)
    )
