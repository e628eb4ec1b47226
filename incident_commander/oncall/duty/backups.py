"""Finds the periods in which a later step of a route is no backup, because it pages nobody else who is available."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import groupby
from typing import NamedTuple
from zoneinfo import ZoneInfo

from ..routes.route import Route
from ..schedules.backup import CoveredPeriod
from ..schedules.turns import Turn, split_at_period_bounds
from ..schedules.wording import format_people, format_schedule_period
from .outlook import OnCallOutlook


@dataclass(frozen=True, slots=True)
class _Steps:
    """Whom a route pages at one moment.

    Attributes:
        backups: For each later step that has any, the recipients who are available and not in the first step.
        doubled: The people of the first step who are also in a later step that has no backup.
        away: The people in a later step without a backup for whom somebody else is covering.
    """

    first: tuple[str, ...]
    backups: tuple[tuple[str, ...], ...]
    doubled: tuple[str, ...]
    away: tuple[str, ...]


class _Finding(NamedTuple):
    """A period and a sentence about it, in two parts between which the period is written. They may be empty."""

    start: datetime
    end: datetime
    text: tuple[str, ...]


def describe_lost_backups(before: OnCallOutlook, after: OnCallOutlook, changed: Collection[str]) -> list[str]:
    """Return a sentence for each way in which a route has fewer backups after a change.

    Args:
        changed: The schedules whose shifts may differ, and the people whose cover may differ.
    """
    lost_channels = _reachable(before) - _reachable(after)
    found = []
    for old, new in _same_routes(before.routes, after.routes):
        names = _names(after, new)
        is_edited = old.key != new.key or _names(before, old) != names
        if old.then and (is_edited or lost_channels or any(name in changed for name in names)):
            found += _sentences(_losses(before, old, after, new), after, new)
    return list(dict.fromkeys(found))


def describe_missing_backups(outlook: OnCallOutlook, schedules: Collection[str]) -> list[str]:
    """Return a sentence for each route of these schedules whose backup is the person on call, or is away."""
    members = outlook.routing.members
    routes = {each.key: each for each in outlook.routes if any(name in schedules for name in members(*each.notify))}
    found = (text for route in routes.values() for text in _sentences(_missing(outlook, route), outlook, route))
    return list(dict.fromkeys(found))


def _losses(before: OnCallOutlook, old: Route, after: OnCallOutlook, new: Route) -> Iterator[_Finding]:
    was_away = _absences(before, old)
    # An edit that moves somebody's shifts does not end their holiday.
    remaining = {each.id for each in after.on_call.overrides} if was_away else set()
    away = [*_absences(after, new), *(each for each in was_away if each.override in remaining)]
    periods: list[Turn | CoveredPeriod] = [*_turns(before, old), *_turns(after, new), *was_away, *away]
    for start, end, _ in split_at_period_bounds(periods, after.start, after.end):
        was, will_be = _steps(before, old, was_away, start), _steps(after, new, away, start)
        text: tuple[str, ...] = ()
        if _is_worse(will_be, was):
            text = _unavailable(will_be, "would be", was) or _describe_dropped_backup(was, will_be)
        yield _Finding(start, end, text)


def _is_worse(will_be: _Steps, was: _Steps) -> bool:
    """Return whether there are fewer backups. One who seems to be away may still answer, so their loss counts too."""
    if len(will_be.backups) == len(was.backups):
        return will_be.away != was.away
    return len(will_be.backups) < len(was.backups)


def _missing(outlook: OnCallOutlook, route: Route) -> Iterator[_Finding]:
    away = _absences(outlook, route)
    periods: list[Turn | CoveredPeriod] = [*_turns(outlook, route), *away]
    for start, end, _ in split_at_period_bounds(periods, outlook.start, outlook.end):
        steps = _steps(outlook, route, away, start)
        yield _Finding(start, end, _unavailable(steps, "will be") if steps.away or not steps.backups else ())


def _unavailable(steps: _Steps, verb: str, known: _Steps | None = None) -> tuple[str, ...]:
    if steps.doubled and not (known and known.doubled == steps.doubled):
        return f"{format_people(steps.doubled)} {verb} both on call and the backup", "."
    if steps.away:
        return (
            f"{format_people(steps.away)} {verb} the backup",
            ", but may be away then, because an override replaces them.",
        )
    return ()


def _describe_dropped_backup(was: _Steps, will_be: _Steps) -> tuple[str, ...]:
    if will_be.first and not will_be.backups and set(will_be.first) != set(was.first):
        return f"{format_people(will_be.first)} would have no backup", "."
    people = _distinct(person for step in was.backups if step not in will_be.backups for person in step)
    lost = people or was.away or was.backups[-1]
    return f"{format_people(lost)} would no longer be the backup for {format_people(was.first)}", "."


def _sentences(findings: Iterable[_Finding], outlook: OnCallOutlook, route: Route) -> list[str]:
    """Return each distinct sentence once, with the first period to which it applies."""
    schedule = next((name for name in _names(outlook, route) if name in outlook.on_call.schedules), None)
    zone = outlook.on_call.zone(schedule) if schedule else ZoneInfo("UTC")
    sentences: dict[tuple[str, ...], str] = {}
    for text, group in groupby(findings, key=lambda each: each.text):
        if text and text not in sentences:
            own = list(group)
            # A route that has lost all its later steps does not get a backup again when the period ends.
            has_end = route.then and (own[-1].end < outlook.end or not outlook.is_open)
            end = own[-1].end if has_end else None
            sentences[text] = (
                f"{_format_scope(route, text[0])}{text[0]} "
                f"{format_schedule_period(own[0].start, end, zone, outlook.now)}{text[1]}"
            )
    return list(sentences.values())


def _format_scope(route: Route, sentence: str) -> str:
    """Return the words that say which route a sentence is about, unless the sentence names its first step."""
    first_step = format_people(route.notify) if route.notify else ""
    is_named = sentence.startswith(f"{first_step} ") or sentence.endswith(f" for {first_step}")
    return f"For {first_step}, " if first_step and not is_named else ""


def _steps(outlook: OnCallOutlook, route: Route, absences: Sequence[CoveredPeriod], moment: datetime) -> _Steps:
    def recipients(step: Sequence[str]) -> tuple[str, ...]:
        people = (each for member in outlook.routing.members(*step) for each in outlook.turn_at(member, moment).people)
        return _distinct(each for each in people if outlook.routing.by_name[each].is_reachable)

    first = recipients(route.notify)
    later = [step for step in route.step_names[1:] if recipients(step)]
    if not first and later:  # the next step is paged instead
        first = recipients(later.pop(0))
    absent = {person for each in absences if each.start <= moment < each.end for person in each.people}
    backups: list[tuple[str, ...]] = []
    unavailable: list[str] = []
    for step in later:
        # Somebody whom an override has made the backup has agreed to it, as in a swap.
        has_agreed = any(outlook.turn_at(member, moment).overridden for member in outlook.routing.members(*step))
        excluded = {*first} if has_agreed else {*first, *absent}
        if available := tuple(each for each in recipients(step) if each not in excluded):
            backups.append(available)
        else:
            unavailable += recipients(step)
    doubled = _distinct(each for each in unavailable if each in first)
    return _Steps(first, tuple(backups), doubled, _distinct(each for each in unavailable if each not in first))


def _same_routes(before: Sequence[Route], after: Sequence[Route]) -> Iterator[tuple[Route, Route]]:
    """Yield the old and the new version of each route. An edited route keeps its conditions or its first step."""
    by_conditions = {each.conditions: each for each in reversed(after)}
    known = {each.conditions for each in before}
    edited = [each for each in after if each.conditions not in known]
    by_first_step = {each.notify: each for each in reversed(edited)}
    for old in {each.conditions: each for each in reversed(before)}.values():
        new = by_conditions.get(old.conditions) or by_first_step.get(old.notify)
        if new or (len(edited) == 1 and len(before) == len(after)):
            yield old, new or edited[0]


def _names(outlook: OnCallOutlook, route: Route) -> tuple[str, ...]:
    return outlook.routing.members(*route.names)


def _turns(outlook: OnCallOutlook, route: Route) -> list[Turn]:
    return [turn for name in _names(outlook, route) for turn in outlook.turns(name)]


def _absences(outlook: OnCallOutlook, route: Route) -> list[CoveredPeriod]:
    return [each for name in _names(outlook, route) for each in outlook.absences(name)]


def _reachable(outlook: OnCallOutlook) -> set[str]:
    return {name for name, each in outlook.routing.by_name.items() if each.is_reachable}


def _distinct(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(names))
