"""Adds and removes overrides of on-call schedules. They are stored in the database, where every worker reads them."""

import asyncio
from collections.abc import Collection, Iterable, Sequence
from datetime import datetime

from pydantic import Field

from incident_commander.core.access.form_fields import Ahead, Name, ShortReason
from incident_commander.core.base import UtcDatetime, Value, get_utc_now
from incident_commander.core.event import INSTALLATION
from incident_commander.core.files.toml_text import suggest_similar_word
from incident_commander.core.oncall.override import Override
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import record_manual_change

from ..routes.routing import Routing
from ..schedules.wording import format_people
from .absences.stored import parse_stored_absences, read_absences_text
from .changes import ShiftComparison, require_confirmation
from .outlook import copy_routing
from .roster import OnCall
from .shift_notices import store_shift_notices, write_shift_notices
from .stored_overrides import (
    MAX_OVERRIDES,
    build_override_payload,
    count_free_override_slots,
    generate_override_id,
    load_stored_overrides,
    parse_stored_overrides,
    read_overrides_text,
    store_overrides,
)
from .threads import compute_in_thread

LOAD_SECONDS = 1.0
"""How often a worker checks for overrides that other workers have changed."""


class OverrideAsked(Value):
    """A request to put a different person on call for a schedule, starting immediately or at `starts_at`.

    Attributes:
        replaces: The only person to take off call. Without it, everybody who is scheduled is replaced.
    """

    schedule: Name
    person: Name
    replaces: Name | None = None
    starts_at: UtcDatetime | None = None
    ends_at: Ahead
    reason: ShortReason = ""


class OverrideChanged(Override):
    """An override that was added or removed. `warnings` lists the effects that may be unintended."""

    warnings: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)


class BadOverride(ValueError):
    """An override cannot be added. `field` identifies the invalid part of the request."""

    def __init__(self, field: str, value: object, problem: str, remedy: str) -> None:
        self.field, self.value, self.problem, self.remedy = field, value, problem, remedy
        super().__init__(f"{problem}; {remedy}")


class UnknownOverride(ValueError):
    """The override does not exist or has ended."""


async def load_overrides(database: Database, on_call: OnCall) -> None:
    """Load the overrides and the absences from an open database into `on_call`."""
    async with database.read(urgent=True) as unit:
        on_call.set_overrides(await load_stored_overrides(unit))
        on_call.set_away(parse_stored_absences(await read_absences_text(unit)))


class Overrides:
    """Manages the on-call overrides that this process uses.

    The methods that change them take `confirmed`, the warnings that a person has accepted, and raise Unconfirmed if
    there are others. If it is None, they make the change and return the warnings.
    """

    def __init__(self, database: Database, routing: Routing) -> None:
        self._database = database
        self._routing, self._on_call = routing, routing.on_call
        self._loading = asyncio.Lock()  # so that a slow read cannot replace the result of a later one
        self._loaded_overrides = self._loaded_absences = ""

    async def load(self) -> None:
        """Apply the stored overrides and absences to the schedules."""
        if self._on_call is None:
            return
        async with self._loading:
            async with self._database.read(urgent=True) as unit:
                overrides, absences = await read_overrides_text(unit), await read_absences_text(unit)
            if overrides != self._loaded_overrides:
                self._on_call.set_overrides(parse_stored_overrides(overrides))
            if absences != self._loaded_absences:
                self._on_call.set_away(parse_stored_absences(absences))
            self._loaded_overrides, self._loaded_absences = overrides, absences

    async def add(self, by: str, asked: OverrideAsked, confirmed: Collection[str] | None = None) -> OverrideChanged:
        """Store an override and record it in the ledger. A start time in the past is treated as the current time.

        Raises:
            BadOverride: The schedule or the person is unknown, the times are out of order, the person to replace
                is not on call, or there are too many overrides.
        """
        now = get_utc_now()
        if self._on_call is None or not self._on_call.schedules:
            remedy = "add one on the On call page, or to the routes file that IC_NOTIFY_FILE names"
            raise BadOverride("schedule", asked.schedule, "there are no schedules", remedy)
        override = Override(
            id=generate_override_id(),
            schedule=require_known_name("schedule", asked.schedule, self._on_call.schedules),
            person=require_known_name("person", asked.person, self._on_call.people),
            replaces=asked.replaces and require_known_name("replaces", asked.replaces, self._on_call.people),
            starts_at=max(asked.starts_at or now, now),
            ends_at=asked.ends_at,
            reason=asked.reason,
            by=by,
        )
        if override.starts_at >= override.ends_at:
            problem = "the override must end after it starts"
            raise BadOverride("starts_at", override.starts_at.isoformat(), problem, "choose a later end")
        await self.load()  # another worker may just have changed who is on call
        before = copy_routing(self._routing)
        warnings, notices = await compute_in_thread(lambda: _effects_of_adding(before, override, now))
        require_confirmation(warnings, confirmed)
        async with self._database.write(urgent=True) as unit:
            others = await load_stored_overrides(unit)
            if not count_free_override_slots(others, now):
                problem = f"there are {MAX_OVERRIDES:,} overrides, which is the limit"
                raise BadOverride("request", "", problem, "remove one first")
            await store_overrides(unit, [*others, override], now)
            await store_shift_notices(unit, notices)
            await record_manual_change(unit, INSTALLATION, "override.set", by, build_override_payload(override))
        await self.load()
        return OverrideChanged(**dict(override), warnings=tuple(warnings))

    async def remove(self, by: str, override_id: str, confirmed: Collection[str] | None = None) -> OverrideChanged:
        """Remove a current or future override, and record the removal in the ledger. Raises UnknownOverride."""
        now = get_utc_now()
        await self.load()
        async with self._database.read(urgent=True) as unit:
            removed = _current(await load_stored_overrides(unit), override_id, now)
        before = copy_routing(self._routing)
        warnings, notices = await compute_in_thread(lambda: _effects_of_removing(before, removed, by, now))
        require_confirmation(warnings, confirmed)
        async with self._database.write(urgent=True) as unit:
            stored = await load_stored_overrides(unit)
            stored.remove(_current(stored, override_id, now))
            await store_overrides(unit, stored, now)
            await store_shift_notices(unit, notices)
            await record_manual_change(unit, INSTALLATION, "override.removed", by, build_override_payload(removed))
        await self.load()
        return OverrideChanged(**dict(removed), warnings=tuple(warnings))


def _effects_of_adding(before: Routing, override: Override, now: datetime) -> tuple[list[str], dict[str, str]]:
    """Return the warnings and the notices. That the override changes its own shifts is what was asked for."""
    if before.on_call is None or override.schedule not in before.on_call.schedules:
        raise BadOverride("schedule", override.schedule, "the schedule was just removed", "choose another one")
    if override.replaces:
        _check_replaced(before.on_call, override, now)
    comparison = ShiftComparison.of(before, _with(before, [*before.on_call.overrides, override]), now, override)
    warnings = [
        *comparison.describe_lost_backups(),
        *comparison.describe_voided_overrides(),
        *comparison.describe_absent_on_call(),
    ]
    if override.person in before.directory.revoked:
        warnings.append(f"The access of {override.person} was revoked, so pages skip them.")
    absences = before.on_call.away_of(override.person)
    if any(each.covers and each.overlaps(override.starts_at, override.ends_at) for each in absences):
        warnings.append(f"{override.person} is away in that period, so the shifts may go to whoever covers for them.")
    rotation = before.on_call.schedules[override.schedule].backup_of
    if rotation and any(override.person in turn.people for turn in comparison.after.turns(rotation)):
        warnings.append(f"The override does not apply while {override.person} is on call for {rotation}.")
    notices = write_shift_notices(f"{override.by} added an override.", comparison.shifts, now)
    notices.setdefault(override.person, f"{override.by} added an override: {override.summary}")
    return warnings, notices


def _effects_of_removing(
    before: Routing, override: Override, by: str, now: datetime
) -> tuple[list[str], dict[str, str]]:
    if before.on_call is None:
        return [], {}
    remaining = [each for each in before.on_call.overrides if each.id != override.id]
    comparison = ShiftComparison.of(before, _with(before, remaining), now, override)
    return comparison.warnings(), write_shift_notices(f"{by} removed an override.", comparison.shifts, now)


def _with(routing: Routing, overrides: Sequence[Override]) -> Routing:
    other = copy_routing(routing)
    if other.on_call is not None:
        other.on_call.set_overrides(overrides)
    return other


def _current(overrides: Iterable[Override], override_id: str, now: datetime) -> Override:
    found = next((each for each in overrides if each.id == override_id and each.ends_at > now), None)
    if found is None:
        raise UnknownOverride(f"there is no override {override_id[:40]!r}, or it has ended")
    return found


def _check_replaced(on_call: OnCall, override: Override, now: datetime) -> None:
    """Refuse an override for one person that would have no effect. A calendar's distant shifts are not known yet."""
    if override.replaces == override.person:
        raise BadOverride("replaces", override.replaces, "a person cannot replace themselves", "choose somebody else")
    turns = on_call.turns(override.schedule, override.starts_at, override.ends_at)
    scheduled = tuple(dict.fromkeys(person for turn in turns for person in turn.people))
    ahead = on_call.get_read_period(override.schedule)
    is_known = ahead is None or override.ends_at < now + ahead
    if override.replaces not in scheduled and is_known:
        problem = f"{override.replaces} is not on call in that period, which is covered by {format_people(scheduled)}"
        raise BadOverride("replaces", override.replaces, problem, "change the period or the person to replace")


def require_known_name(field: str, name: str, known: Iterable[str]) -> str:
    """Return a name as it is spelled in the routes file. Raises BadOverride for `field` if there is none."""
    names = tuple(known)
    if found := [each for each in names if each == name] or [each for each in names if each.lower() == name.lower()]:
        return found[0]
    remedy = suggest_similar_word(name, names).removeprefix("; ") if names else "add it there first"
    kind = "schedule" if field == "schedule" else "person"
    raise BadOverride(field, name, f"there is no {kind} {name[:80]!r} in the routes file", remedy)
