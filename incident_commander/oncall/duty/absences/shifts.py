"""Finds the shifts in an absence, who covers each of them, and who could."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.oncall.absence import DIRECT_PAGES, Absence
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingFile
from incident_commander.oncall.schedules.turns import Turn, clip_turns, split_at_period_bounds
from incident_commander.oncall.schedules.wording import format_people

from ..roster import OnCall
from .requests import MAX_ASKED
from .stored import StoredAbsence


class AbsentShift(Value):
    """A shift of the absent person, or the part of it that is within the absence and has not passed.

    Attributes:
        schedule: The schedule, or `direct pages` for the time in which a route or its team names the person.
        is_covered: Whether the absent person is off call. If it is false, they are still paged.
        covered_by: Who is on call instead. It is empty for a covered backup shift that nobody is left to take.
    """

    schedule: str
    start: UtcDatetime
    end: UtcDatetime
    is_covered: bool = False
    covered_by: tuple[str, ...] = ()


def list_absence_shifts(on_call: OnCall, absence: Absence, now: datetime) -> list[AbsentShift]:
    """Return the shifts that the person would have without cover, and any others that they have, earliest first."""
    start, end = max(now, absence.starts_at), absence.ends_at
    if start >= end:
        return []
    uncovered = on_call
    if absence.covers:
        uncovered = on_call.snapshot()
        uncovered.set_away([each for each in on_call.away if each.id != absence.id])
    found: list[AbsentShift] = []
    for schedule in on_call.schedules_of(absence.person, start, end):
        found += _merge_shifts(_parts(schedule, absence.person, uncovered, on_call, start, end))
    found += _merge_shifts(_find_direct_parts(absence.person, uncovered, on_call, start, end))
    return sorted(found, key=lambda each: each.start)


def list_uncovered_shifts(on_call: OnCall, absence: Absence, now: datetime) -> list[AbsentShift]:
    """Return the shifts for which the absent person is still on call, earliest first."""
    return [each for each in list_absence_shifts(on_call, absence.updated({"covers": ()}), now) if not each.is_covered]


def find_colleagues_to_ask(routing: Routing, absence: StoredAbsence, shifts: Sequence[AbsentShift]) -> list[str]:
    """Return the colleagues to ask for these shifts: those whom the person chose, or else those who share them."""
    if routing.on_call is None:
        return []
    on_call, found = routing.on_call, []
    for shift in shifts:
        candidates = absence.ask or on_call.in_order(find_sharers(on_call, absence.person, shift))
        found += [each for each in candidates if each not in found and is_free(on_call, each, shift)]
    return [each for each in found if each in routing.by_name and routing.by_name[each].is_reachable][:MAX_ASKED]


def may_volunteer(on_call: OnCall, absence: StoredAbsence, person: str, shifts: Iterable[AbsentShift]) -> bool:
    """Return whether a person was asked, or shares the schedule of each shift. Others must not get its pages."""
    if person == absence.person:
        return False
    is_invited = person in absence.asked or person in absence.ask  # the request may not have reached them
    return is_invited or all(person in find_sharers(on_call, absence.person, shift) for shift in shifts)


def find_sharers(on_call: OnCall, person: str, shift: AbsentShift) -> set[str]:
    """Return the people in a shift's schedule. For direct pages, they are those in the person's teams and schedules."""
    if shift.schedule in on_call.schedules:
        return on_call.members(shift.schedule, shift.start)
    sharers = {member for group in on_call.direct_groups if person in group for member in group}
    for schedule in on_call.schedules_of(person, shift.start, shift.end):
        sharers |= on_call.members(schedule, shift.start)
    return sharers


def is_free(on_call: OnCall, person: str, shift: AbsentShift) -> bool:
    """Return whether a person is present for at least a part of a shift."""
    own = on_call.away_of(person)
    return not any(each.starts_at <= shift.start and shift.end <= each.ends_at for each in own)


def describe_absence_limits(routing: Routing, absence: Absence, now: datetime) -> list[str]:
    """Return a sentence for each way in which the person can be paged although no schedule lists a shift for it."""
    on_call, person = routing.on_call, absence.person
    if on_call is None or routing.file is None or person not in on_call.people:
        return [f"{person} is no longer in the routes. If they were renamed, enter the absence again."]
    found = []
    turns = on_call.compute_direct_turns(person, max(now, absence.starts_at), absence.ends_at)
    if any(person in turn.people for turn in turns) and (routes := _describe_direct_routes(routing.file, person)):
        found.append(f"{routes} These pages are uncovered, so {person} still gets them while they are away.")
    for name in on_call.schedules:
        if (ahead := on_call.get_read_period(name)) is None:
            continue
        if not on_call.is_known(name):
            found.append(f"The calendar of {name} could not be read, so its shifts are not listed yet.")
        elif absence.ends_at > now + ahead and person in on_call.members(name, now):
            found.append(f"The calendar of {name} is read {ahead.days} days ahead, so later shifts are not listed yet.")
    return found


def _describe_direct_routes(file: RoutingFile, person: str) -> str:
    """Return a sentence about the routes that page a person without a schedule, or nothing if there are none."""
    steps = [route.names for route in file.routes]
    direct = {name for name in set().union(*steps) if person in file.members(name)}
    numbers = [str(number) for number, names in enumerate(steps, 1) if not direct.isdisjoint(names)]
    if not numbers:
        return ""
    routes = f"Routes {format_people(numbers)} page" if len(numbers) > 1 else f"Route {numbers[0]} pages"
    teams = sorted(direct - {person})
    return f"{routes} {person} directly{f', as a member of {format_people(teams)}' if teams else ''}."


def _find_direct_parts(
    person: str, uncovered: OnCall, actual: OnCall, start: datetime, end: datetime
) -> Iterator[AbsentShift]:
    """Yield the periods in which a person gets direct pages, their own or a colleague's, or would without cover."""
    sources = sorted(actual.find_direct_sources(person, start, end))
    turns = [turn for source in sources for turn in actual.compute_direct_turns(source, start, end)]
    for begin, until, _ in split_at_period_bounds(turns, start, end):
        own = [source for source in sources if uncovered.find_direct_recipient(source, begin) == person]
        if person in (actual.find_direct_recipient(source, begin) for source in sources):
            yield AbsentShift(schedule=DIRECT_PAGES, start=begin, end=until)
        elif own:
            instead = tuple(dict.fromkeys(actual.find_direct_recipient(source, begin) for source in own))
            yield AbsentShift(schedule=DIRECT_PAGES, start=begin, end=until, is_covered=True, covered_by=instead)


def _parts(
    schedule: str, person: str, uncovered: OnCall, actual: OnCall, start: datetime, end: datetime
) -> Iterator[AbsentShift]:
    planned = uncovered.turns(schedule, start, end)
    current = planned if uncovered is actual else actual.turns(schedule, start, end)
    for was in planned:
        yield from _compare_turns(schedule, person, was, clip_turns(current, was.start, was.end))


def _compare_turns(schedule: str, person: str, was: Turn, current: Iterable[Turn]) -> Iterator[AbsentShift]:
    for turn in current:
        if person in turn.people:
            yield AbsentShift(schedule=schedule, start=turn.start, end=turn.end)
        elif person in was.people:
            instead = tuple(each for each in turn.people if each not in was.people) or turn.people
            yield AbsentShift(schedule=schedule, start=turn.start, end=turn.end, is_covered=True, covered_by=instead)


def _merge_shifts(parts: Iterable[AbsentShift]) -> list[AbsentShift]:
    merged: list[AbsentShift] = []
    for part in parts:
        last = merged[-1] if merged else None
        if last and (last.end, last.is_covered, last.covered_by) == (part.start, part.is_covered, part.covered_by):
            merged[-1] = last.updated({"end": part.end})
        else:
            merged.append(part)
    return merged
