"""Converts the schedule overview to the text that the page shows.

Shifts are in the reader's time zone. The rule of a layer is in the time zone in which it is defined.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, get_reader_zone
from incident_commander.core.texts.wording import capitalise_first_letter
from incident_commander.oncall.duty.changes import ShiftChange
from incident_commander.oncall.schedules.model import Layer
from incident_commander.oncall.schedules.wording import (
    format_people,
    format_schedule_period,
    format_turns,
    mark_revoked,
)
from incident_commander.web.views.on_call.addresses import AddressRow
from incident_commander.web.views.on_call.overview import OnCallTurn, RecipientOverview, ScheduleOverview, TeamOverview

from .times import format_shift_time, localise_shift_times

_SOURCES = {"rotation": "Rotation", "ical": "Calendar", "pagerduty": "PagerDuty"}
_DAYS = 14
_COLOURS = 8
"""The number of colours that on-call.css defines for people."""
_MAX_MEMBERS_SHOWN = 4
EVERYBODY = "*"
"""The choice in the override form that replaces everybody who is on call."""


class TurnRow(Value):
    """One on-call turn. `starts` and `ends` prefill the override form, and an empty `starts` means now."""

    who: str = ""
    when: str = ""
    is_gap: bool = False
    overridden: bool = False
    starts: str = ""
    ends: str = ""


class ShiftBar(Value):
    """A turn on the timeline. `left` and `width` are percentages, and `colour` is a number or `gap`."""

    turn: TurnRow
    left: str
    width: str
    colour: str


class LayerRow(Value):
    """A layer of a rotation. `id` identifies it to the editor."""

    id: str
    people: str
    rule: str


class OverrideRow(Value):
    """A current or future override."""

    id: str
    who: str
    when: str
    note: str


class ScheduleCard(Value):
    """A schedule as the page shows it. `next.who` is empty if nobody is on call after the current turn.

    `zone` is the reader's time zone. `replaces` prefills the override form. It is empty if people share a turn, so
    that the user has to choose. `backup_offer` says why the rotation should get a backup of its own. It is empty if
    there is no such offer.
    """

    name: str
    source: str
    zone: str
    now: TurnRow
    next: TurnRow
    week: list[TurnRow]
    days: list[str]
    shifts: list[ShiftBar]
    layers: list[LayerRow]
    overrides: list[OverrideRow]
    replaces: str
    backup_offer: str
    problems: list[str]
    calendar_url: str


class RecipientRow(Value):
    """A person or a shared channel."""

    name: str
    services: str
    problem: str
    calendar_url: str
    addresses: list[AddressRow] = []


def build_schedule_card(
    schedule: ScheduleOverview, layers: Sequence[Layer], people: Mapping[str, int], offers: Mapping[str, str]
) -> ScheduleCard:
    """Convert a schedule to the card that the page shows.

    Args:
        people: The place of each person in the routes file, which determines their colour.
        offers: The result of `find_backup_offers`.
    """
    now = schedule.now.start
    midnight = convert_to_reader_zone(now).replace(hour=0, minute=0, second=0, microsecond=0)
    days = [midnight + timedelta(days=number) for number in range(_DAYS + 1)]
    return ScheduleCard(
        name=schedule.name,
        source=f"The next person in {schedule.backup_of}" if schedule.backup_of else _SOURCES[schedule.kind],
        zone=str(get_reader_zone()),
        now=_turn(schedule.now, now),
        next=_turn(schedule.next, now) if schedule.next else TurnRow(),
        week=[_turn(turn, now) for turn in schedule.week],
        days=[f"{day:%a} {day.day}" for day in days[:-1]],
        shifts=[_bar(turn, now, midnight, people) for turn in schedule.two_weeks if turn.start < days[-1]],
        layers=[_layer(f"{number} {schedule.name}", layer, schedule) for number, layer in enumerate(layers, 1)],
        overrides=[
            OverrideRow(
                id=each.id,
                who=mark_revoked(each.person, schedule.revoked) + each.in_place_of,
                when=_period(each.starts_at, each.ends_at, now),
                note=f"Added by {each.by}" + (f": {each.reason}" if each.reason else ""),
            )
            for each in schedule.overrides
        ],
        replaces="" if any(len(turn.people) > 1 for turn in schedule.two_weeks) else EVERYBODY,
        backup_offer=_backup_offer(offers[schedule.name]) if schedule.name in offers else "",
        problems=[localise_shift_times(each, [ZoneInfo(schedule.time_zone)], now) for each in schedule.problems],
        calendar_url=schedule.calendar_url,
    )


def build_recipient_row(recipient: RecipientOverview, account: str = "", expired: Sequence[str] = ()) -> RecipientRow:
    """Convert a person or a shared channel to the row that the page shows."""
    services = (", ".join(recipient.services) or "No channel") + (f" · account: {account}" if account else "")
    problem = " ".join(f"The push device {name} has expired." for name in expired)
    if recipient.revoked:
        problem = "This person's access was revoked, so pages skip them."
    return RecipientRow(name=recipient.name, services=services, problem=problem, calendar_url=recipient.calendar_url)


def build_team_row(team: TeamOverview) -> RecipientRow:
    """Convert a team to the row that the page shows."""
    return RecipientRow(
        name=team.name, services=format_shortened_list(team.members, _MAX_MEMBERS_SHOWN), problem="", calendar_url=""
    )


def build_shift_row(change: ShiftChange, now: datetime) -> TurnRow:
    """Convert a changed shift to the row that the preview shows."""
    who = f"{change.schedule}: {format_people(change.after)} instead of {format_people(change.before)}"
    zone = ZoneInfo(change.time_zone)
    when = localise_shift_times(format_schedule_period(change.start, change.end, zone, now), [zone], now)
    return TurnRow(who=who, when=capitalise_first_letter(when), is_gap=not change.after)


def _backup_offer(twin: str) -> str:
    if twin:
        return f"The backup comes from a separate rotation, {twin}, so an override can make somebody their own backup."
    return "The next person in this rotation can be its backup."


def _bar(turn: OnCallTurn, now: datetime, midnight: datetime, people: Mapping[str, int]) -> ShiftBar:
    def percent(at: datetime | None) -> float:
        return (
            100
            if at is None
            else min(100, round((convert_to_reader_zone(at) - midnight) / timedelta(days=_DAYS) * 100, 1))
        )

    left, colour = percent(turn.start), str(people.get(turn.people[0], 0) % _COLOURS) if turn.people else "gap"
    width = f"{percent(turn.end) - left:.1f}%"
    return ShiftBar(turn=_turn(turn, now), left=f"{left}%", width=width, colour=colour)


def _layer(key: str, layer: Layer, schedule: ScheduleOverview) -> LayerRow:
    length = f"{layer.every} hours" if layer.rotation == "hourly" else f"{layer.turn_days} days"
    turn = layer.rotation.capitalize() if layer.every == 1 else f"Every {length}"
    zone = ZoneInfo(layer.time_zone or schedule.time_zone)
    rule = f"{turn} at {layer.handover:%H:%M} {zone.key}, from {layer.start:%a %d %b %Y}"
    rule += f" to {layer.end:%a %d %b %Y}" if layer.end else ""
    rule += "".join(f" · {each.written}" for each in layer.hours or ())
    limits = (("Applies from", layer.active_from), ("Applies until", layer.active_until))
    rule += "".join(f" · {label} {at.astimezone(zone):%a %d %b %Y, %H:%M}" for label, at in limits if at)
    rule += " · On call together with the previous layer" if layer.joins_previous else ""
    if revoked := [person for person in schedule.revoked if person in layer.everybody]:
        rule += f" · Revoked and not paged: {', '.join(revoked)}"
    return LayerRow(id=key, people=format_turns(layer.people), rule=rule)


def _turn(turn: OnCallTurn, now: datetime) -> TurnRow:
    end = turn.end or convert_to_reader_zone(turn.start).replace(minute=0) + timedelta(days=1)
    people = [mark_revoked(person, turn.revoked) for person in turn.people]
    return TurnRow(
        who=format_people(people) if people else "Nobody",
        when=_period(turn.start, turn.end, now),
        is_gap=not turn.people,
        overridden=turn.overridden,
        starts=f"{convert_to_reader_zone(turn.start):%Y-%m-%dT%H:%M}" if turn.start > now else "",
        ends=f"{convert_to_reader_zone(end):%Y-%m-%dT%H:%M}",
    )


def _period(start: datetime, end: datetime | None, now: datetime) -> str:
    if start <= now:
        return f"Until {format_shift_time(end)}" if end else "Until further notice"
    return f"{format_shift_time(start)} to {format_shift_time(end)}" if end else f"From {format_shift_time(start)}"
