"""Notifies people when their shift begins or ends, and warns of gaps in the coming week. Only the leader runs this.

Each announcement is stored in the transaction that queues its messages, so a restart neither repeats nor loses a
notice. The people who were last announced are compared with those on call now, so several handovers during a downtime
result in a single notice.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import NamedTuple

from incident_commander.core.alert import SEVERITIES, Alert
from incident_commander.core.base import UtcDatetime, Value, get_utc_now
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.utilities.grouping import group_pairs

from ..routes.routing import RouteCriteria
from ..schedules.model import MAX_TURN_DURATION
from ..schedules.wording import format_people, format_schedule_time
from ..service import Notifications
from .roster import WEEK, OnCall
from .shift_notices import send_shift_notices

LOOK_SECONDS = 5.0
WARN_EVERY = timedelta(days=1)
MAX_LISTED_INCIDENTS = 10
"""The maximum number of open incidents that a notice lists. The rest are only counted."""
QUIET_AFTER_IMPORT = timedelta(seconds=30)
"""How long the schedules that an import changed are not announced, so that the leader has loaded all of the change."""


class _Announced(Value):
    """The last announced state of a schedule. `people` is None until the schedule's shifts have first been loaded."""

    people: tuple[str, ...] | None = None
    warned_at: UtcDatetime | None = None


class _Quiet(Value):
    schedules: frozenset[str]
    until: UtcDatetime


_ANNOUNCED = ValueKey("on-call notices", dict[str, _Announced])
_QUIET = ValueKey("on-call notices quiet", _Quiet, empty_is_missing=True)


class _Notice(NamedTuple):
    people: Sequence[str]
    subject: str
    body: str


async def send_notices(database: Database, notifications: Notifications, now: datetime | None = None) -> None:
    """Queue the notices that are due. Each person gets at most one message about handovers and gaps."""
    await send_shift_notices(database, notifications)
    on_call, now = notifications.routing.on_call, now or get_utc_now()
    if on_call is None:
        return
    async with database.read() as unit:
        before = await unit.values.get(_ANNOUNCED) or {}
    if _due(on_call, before, now) == before:
        return
    async with database.read() as unit:
        incidents = await unit.incidents.unfinished(practice=False)
        paged = {
            each.id: _paged_names(notifications, await unit.alerts.of_incident(each.id), now) for each in incidents
        }
    async with database.write() as unit:
        before = await unit.values.get(_ANNOUNCED) or {}
        after = _due(on_call, before, now)
        notices: list[_Notice] = []
        before |= {name: after[name] for name in await _quiet_schedules(unit, now) & after.keys()}
        for name, new in after.items():
            old = before.get(name, _Announced())
            if old.people is not None and new.people is not None and old.people != new.people:
                own = [each for each in incidents if name in paged[each.id]]
                notices += _handover(on_call, name, old.people, new.people, own, now)
            if new.warned_at != old.warned_at:
                notices.append(_gap_warning(on_call, name, now))
        warning = [trial.headline] if (trial := await load_active_trial_mode(unit, now)) else []
        for person, mine in _by_person(notices).items():
            body = "\n\n".join((*(notice.body for notice in mine), *warning, f"{notifications.page}/on-call"))
            await notifications.tell(unit, [person], "; ".join(notice.subject for notice in mine), body)
        await unit.values.put(_ANNOUNCED, after)


async def suppress_import_notices(unit: Unit, schedules: Collection[str], now: datetime) -> None:
    """Send no notice about the handovers and gaps that an import causes in these schedules. Later ones are sent."""
    quiet = _Quiet(schedules=await _quiet_schedules(unit, now) | set(schedules), until=now + QUIET_AFTER_IMPORT)
    await unit.values.put(_QUIET, quiet)
    # No leader may be running until the quiet period is over.
    announced = (await unit.values.get(_ANNOUNCED) or {}) | dict.fromkeys(schedules, _Announced(warned_at=now))
    await unit.values.put(_ANNOUNCED, announced)


async def _quiet_schedules(unit: Unit, now: datetime) -> frozenset[str]:
    quiet = await unit.values.get(_QUIET)
    return quiet.schedules if quiet and now < quiet.until else frozenset()


def _by_person(notices: Sequence[_Notice]) -> dict[str, list[_Notice]]:
    return group_pairs((person, notice) for notice in notices for person in notice.people)


def _due(on_call: OnCall, before: Mapping[str, _Announced], now: datetime) -> dict[str, _Announced]:
    """Return the state that should have been announced for each schedule by `now`."""
    due = {}
    for name, schedule in on_call.schedules.items():
        due[name] = old = before.get(name, _Announced())
        if on_call.awaits_reading(name):
            continue
        may_warn = schedule.warn_of_gaps and (old.warned_at is None or now - old.warned_at >= WARN_EVERY)
        due[name] = _Announced(
            people=tuple(sorted(on_call.people_of(name, now))) if on_call.is_known(name) else old.people,
            warned_at=now if may_warn and on_call.gaps(name, now) else old.warned_at,
        )
    return due


def _paged_names(notifications: Notifications, alerts: Iterable[Alert], now: datetime) -> set[str]:
    """Return the schedules, people and channels in the routes of an incident's alerts."""
    stated = [RouteCriteria.of(each) for each in alerts]
    # A warning that waits for working hours is an open incident too, and it finds its later route if no mute covers it.
    criteria = (*stated, *(replace(each, assumes_severity=True) for each in stated if each.severity == "medium"))
    routes = (route for each in criteria for route in notifications.routing.routes_for(each, now))
    return set(notifications.routing.members(*(name for route in routes for name in route.names)))


def _handover(
    on_call: OnCall, name: str, old: Sequence[str], new: Sequence[str], incidents: Sequence[Incident], now: datetime
) -> Iterator[_Notice]:
    incoming, outgoing = [each for each in new if each not in old], [each for each in old if each not in new]
    for person in incoming:
        end = _end_of_shift(on_call, name, person, now)
        until = f" until {format_schedule_time(end, on_call.zone(name))}" if end else ""
        relieved = f" You take over from {format_people(outgoing)}." if outgoing else ""
        body = f"You are on call for {name}{until}.{relieved}\n{_incidents_text(incidents)}"
        yield _Notice([person], f"You are now on call for {name}", body)
    if outgoing:
        successors = f"{format_people(new)} {'are' if len(new) > 1 else 'is'} on call now"
        body = f"Your shift for {name} has ended, and {successors}.\n{_incidents_text(incidents)}"
        yield _Notice(outgoing, f"You are no longer on call for {name}", body)


def _end_of_shift(on_call: OnCall, name: str, person: str, now: datetime) -> datetime | None:
    """Return when a person goes off call, or None if that is more than a year away."""
    for ahead in (WEEK + WEEK, MAX_TURN_DURATION):  # most shifts end soon, and a year of turns takes long to compute
        turns = on_call.turns(name, now, now + ahead)
        if end := next((turn.start for turn in turns if person not in turn.people), None):
            return end
    return None


def _incidents_text(incidents: Sequence[Incident]) -> str:
    if not incidents:
        return "There are no open incidents."
    listed = sorted(incidents, key=lambda each: SEVERITIES.index(each.severity))[:MAX_LISTED_INCIDENTS]
    lines = [
        f"- {each.severity.upper()}: {each.title} "
        + (f"(acknowledged by {each.taken_by})" if each.taken_by else "(not acknowledged)")
        for each in listed
    ]
    more = [f"- and {len(incidents) - len(listed):,} more"] if len(incidents) > len(listed) else []
    return "\n".join(("Open incidents:", *lines, *more))


def _gap_warning(on_call: OnCall, name: str, now: datetime) -> _Notice:
    """Create a gap warning for the current or next person on call, or for everyone if the coming week has no shifts."""
    turns = on_call.turns(name, now, now + WEEK)
    people = next((turn.people for turn in turns if turn.people), tuple(on_call.people))
    body = f"Schedule {name}: {' '.join(on_call.problems(name, now))} Correct the schedule or add an override."
    return _Notice(people, f"The schedule {name} has a gap", body)
