"""Converts the schedule overview to the text that the page shows. Times are in each schedule's time zone."""

from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from ...domain.base import Value
from ...paging.schedules.wording import people_text, time_text
from ...views.on_call.overview import OnCallTurn, RecipientOverview, ScheduleOverview

_SOURCES = {"rotation": "Rotation", "ical": "Calendar", "pagerduty": "PagerDuty"}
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


class OverrideRow(Value):
    """A current or future override."""

    id: str
    who: str
    when: str
    note: str


class ScheduleCard(Value):
    """A schedule as the page shows it. `next.who` is empty if nobody is on call after the current turn.

    `replaces` prefills the override form. It is empty if people share a turn, so that the user has to choose.
    """

    name: str
    source: str
    zone: str
    now: TurnRow
    next: TurnRow
    week: list[TurnRow]
    overrides: list[OverrideRow]
    replaces: str
    problems: list[str]
    calendar_url: str


class RecipientRow(Value):
    """A person or a shared channel."""

    name: str
    services: str
    calendar_url: str


def card_of(schedule: ScheduleOverview) -> ScheduleCard:
    """Convert a schedule to the card that the page shows."""
    zone, now = ZoneInfo(schedule.time_zone), schedule.now.start
    return ScheduleCard(
        name=schedule.name,
        source=_SOURCES[schedule.kind],
        zone=schedule.time_zone,
        now=_turn(schedule.now, zone, now),
        next=_turn(schedule.next, zone, now) if schedule.next else TurnRow(),
        week=[_turn(turn, zone, now) for turn in schedule.week],
        overrides=[
            OverrideRow(
                id=each.id,
                who=each.person + each.in_place_of,
                when=_period(each.starts_at, each.ends_at, zone, now),
                note=f"Added by {each.by}" + (f": {each.reason}" if each.reason else ""),
            )
            for each in schedule.overrides
        ],
        replaces="" if any(len(turn.people) > 1 for turn in schedule.week) else EVERYBODY,
        problems=list(schedule.problems),
        calendar_url=schedule.calendar_url,
    )


def recipient_row(recipient: RecipientOverview) -> RecipientRow:
    """Convert a person or a shared channel to the row that the page shows."""
    return RecipientRow(
        name=recipient.name, services=", ".join(recipient.services), calendar_url=recipient.calendar_url
    )


def _turn(turn: OnCallTurn, zone: ZoneInfo, now: datetime) -> TurnRow:
    end = turn.end or turn.start.replace(minute=0) + timedelta(days=1)
    return TurnRow(
        who=people_text(turn.people) if turn.people else "Nobody",
        when=_period(turn.start, turn.end, zone, now),
        is_gap=not turn.people,
        overridden=turn.overridden,
        starts=f"{turn.start.astimezone(zone):%Y-%m-%dT%H:%M}" if turn.start > now else "",
        ends=f"{end.astimezone(zone):%Y-%m-%dT%H:%M}",
    )


def _period(start: datetime, end: datetime | None, zone: ZoneInfo, now: datetime) -> str:
    if start <= now:
        return f"Until {time_text(end, zone)}" if end else "Until further notice"
    return f"{time_text(start, zone)} to {time_text(end, zone)}" if end else f"From {time_text(start, zone)}"
