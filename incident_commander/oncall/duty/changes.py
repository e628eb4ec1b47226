"""Compares the shifts before and after a change, and describes the effects that a person has to confirm."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cached_property
from zoneinfo import ZoneInfo

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.oncall.absence import Absence
from incident_commander.core.oncall.override import Override

from ..routes.routing import Routing
from ..schedules.turns import Turn, split_at_period_bounds
from ..schedules.wording import format_people, format_schedule_period, format_schedule_time
from .backups import describe_lost_backups
from .outlook import OnCallOutlook

COMPARED = timedelta(weeks=8)
"""How far ahead a change to the routes is compared."""


class Unconfirmed(ValueError):
    """A change needs a confirmation. Each of the `reasons` is a sentence."""

    def __init__(self, *reasons: str) -> None:
        self.reasons = reasons
        super().__init__(" ".join(reasons))


def require_confirmation(warnings: Sequence[str], confirmed: Collection[str] | None) -> None:
    """Raise Unconfirmed unless a person has confirmed each warning. A program, which passes None, need not."""
    if confirmed is not None and not set(warnings) <= set(confirmed):
        raise Unconfirmed(*warnings)


class ShiftChange(Value):
    """A period in which a change puts other people on call. `time_zone` is the schedule's."""

    schedule: str
    time_zone: str
    start: UtcDatetime
    end: UtcDatetime
    before: tuple[str, ...]
    after: tuple[str, ...]


@dataclass(frozen=True)
class ShiftComparison:
    """The shifts of two versions of the routes and overrides, in the same time range."""

    before: OnCallOutlook
    after: OnCallOutlook

    @classmethod
    def of(
        cls, before: Routing, after: Routing, now: datetime, period: Override | Absence | None = None
    ) -> ShiftComparison:
        """Compare the coming eight weeks, or else the rest of the period of an override or an absence."""
        start, end = (max(now, period.starts_at), period.ends_at) if period else (now, now + COMPARED)
        return cls(*(OnCallOutlook(each, now, start, end, is_open=period is None) for each in (before, after)))

    @cached_property
    def shifts(self) -> tuple[ShiftChange, ...]:
        """The periods in which other people are on call, earliest first. Calendars that are not read are left out."""
        changes = [each for old, new in self._schedules for each in self._changes(old, new)]
        return tuple(sorted(changes, key=lambda each: each.start))

    def warnings(self) -> list[str]:
        """Return a sentence for each changed current shift, voided override, lost backup and absent person."""
        return [
            *self._current_shifts(),
            *self.describe_voided_overrides(),
            *self.describe_lost_backups(),
            *self.describe_absent_on_call(),
        ]

    def _current_shifts(self) -> list[str]:
        """Return a sentence for each schedule in which other people are on call now, or until another time."""
        if self.before.start > self.before.now:
            return []
        return [text for old, new in self._schedules if old and (text := self._current_shift(old, new))]

    def describe_lost_backups(self) -> list[str]:
        """Return a sentence for each way in which a route loses a backup."""
        changed = {name for pair in self._schedules for name in pair}
        changed.update(self.before.on_call.covered_people, self.after.on_call.covered_people)
        return describe_lost_backups(self.before, self.after, changed)

    def describe_absent_on_call(self) -> list[str]:
        """Return a sentence for each person who gains shifts in a schedule while they are away, about the first."""
        sentences: dict[tuple[str, str], str] = {}
        gained = ((change, person) for change in self.shifts for person in change.after if person not in change.before)
        for change, person in gained:
            for absence in self.after.on_call.away_of(person):
                start, end = max(change.start, absence.starts_at), min(change.end, absence.ends_at)
                if start < end:
                    period = format_schedule_period(start, end, ZoneInfo(change.time_zone), self.after.now)
                    text = f"{person} would be on call for {change.schedule} {period}, although they are away."
                    sentences.setdefault((person, change.schedule), text)
        return list(sentences.values())

    def describe_voided_overrides(self) -> list[str]:
        """Return a sentence for each remaining override that has an effect before the change, but none after it."""
        changed, remaining = {old for old, _ in self._schedules}, {each.id for each in self.after.on_call.overrides}
        overrides = [
            each
            for each in self.before.on_call.overrides
            if each.schedule in changed and each.id in remaining and each.ends_at > self.before.now
        ]
        effective = {each.id for each in self.after.select_effective_overrides(overrides)}
        return [
            self._voided(each) for each in self.before.select_effective_overrides(overrides) if each.id not in effective
        ]

    @cached_property
    def _schedules(self) -> list[tuple[str, str]]:
        """The old and the new name of each schedule that can have changed. A name is empty if there is none."""
        old, new = self.before.on_call, self.after.on_call
        added = {name: each for name, each in new.schedules.items() if name not in old.schedules}
        renamed = {each: name for name, each in added.items()}
        pairs = []
        for name, schedule in old.schedules.items():
            if name not in new.schedules:
                pairs.append((name, renamed.pop(schedule, "")))
                added.pop(pairs[-1][1], None)
            elif old.differs_from(new, name):
                pairs.append((name, name))
        return [*pairs, *(("", name) for name in added)]

    def _changes(self, old: str, new: str) -> Iterator[ShiftChange]:
        if (old and not self.before.on_call.is_known(old)) or (new and not self.after.on_call.is_known(new)):
            return
        zone = self.after.on_call.zone(new) if new else self.before.on_call.zone(old)
        was, will_be = self.before.turns(old), self.after.turns(new)
        for start, end, _ in split_at_period_bounds((*was, *will_be), self.before.start, self.before.end):
            before, after = self.before.turn_at(old, start).people, self.after.turn_at(new, start).people
            if set(before) != set(after):
                yield ShiftChange(
                    schedule=new or old, time_zone=zone.key, start=start, end=end, before=before, after=after
                )

    def _current_shift(self, old: str, new: str) -> str:
        was, will_be = self.before.turns(old)[0], self.after.turns(new)[0]
        outgoing, incoming = format_people(was.people), format_people(will_be.people)
        if not new:
            return f"{outgoing} would no longer be on call for {old}, because it is removed." if was.people else ""
        if not self.after.on_call.is_known(new):
            unread = f"{outgoing} may go off call for {new}, because its calendar is read only after you save."
            return unread if was.people else ""
        if was.people and not will_be.people:
            return f"{outgoing} would go off call for {new} immediately, and nobody would take over."
        if set(was.people) != set(will_be.people):
            return f"{incoming} would be on call for {new} immediately, instead of {outgoing}."
        return self._moved_handover(new, was, will_be)

    def _moved_handover(self, name: str, was: Turn, will_be: Turn) -> str:
        is_backup = self.after.on_call.schedules[name].backup_of
        if was.end == will_be.end or not was.people or is_backup or not self.after.is_open:
            return ""
        zone = self.after.on_call.zone(name)
        old, new = (
            format_schedule_time(at, zone) if at < self.after.end else "further notice" for at in (was.end, will_be.end)
        )
        return f"{format_people(was.people)} would be on call for {name} until {new}, instead of until {old}."

    def _voided(self, override: Override) -> str:
        name, now = override.schedule, self.before.now
        period = format_schedule_period(override.starts_at, override.ends_at, self.before.on_call.zone(name), now)
        return (
            f"The override that puts {override.person} on call for {name}{override.in_place_of} {period} "
            "would no longer have any effect."
        )
