"""Formats people and times for messages about schedules."""

from collections.abc import Collection, Iterable, Sequence
from datetime import datetime
from zoneinfo import ZoneInfo

from .turns import Turn

NOBODY = "(nobody)"
"""How an empty turn of a layer is shown and typed."""


def format_turns(turns: Iterable[Sequence[str]]) -> str:
    """Format the turns of a layer as `ana, ben + cleo, (nobody)`."""
    return ", ".join(" + ".join(turn) or NOBODY for turn in turns)


def format_people(people: Sequence[str]) -> str:
    """Format a list of people as `ana`, `ana and ben`, `ana, ben and cleo`, or `nobody`."""
    return f"{', '.join(people[:-1])} and {people[-1]}" if len(people) > 1 else "".join(people) or "nobody"


def format_schedule_time(moment: datetime, zone: ZoneInfo) -> str:
    """Format a time as `Mon 5 Jan 09:00 CET`."""
    local = moment.astimezone(zone)
    return f"{local:%a} {local.day} {local:%b %H:%M %Z}"


def format_schedule_period(start: datetime, end: datetime | None, zone: ZoneInfo, now: datetime) -> str:
    """Format a period as `from now until Mon 5 Jan 09:00 CET`, or as `starting now` if it has no known end."""
    begins = "now" if start <= now else format_schedule_time(start, zone)
    return f"from {begins} until {format_schedule_time(end, zone)}" if end else f"starting {begins}"


def describe_schedule_gaps(gaps: Sequence[Turn], zone: ZoneInfo, now: datetime, until: datetime) -> str:
    """Return a sentence that describes the first gap between `now` and `until` and counts the other gaps."""
    first, others = gaps[0], len(gaps) - 1
    start = "now" if first.start <= now else format_schedule_time(first.start, zone)
    end = "for the rest of the coming week" if first.end >= until else f"until {format_schedule_time(first.end, zone)}"
    more = f", and in {others} more {'gap' if others == 1 else 'gaps'} in the coming week" if others else ""
    return f"Nobody is on call from {start} {end}{more}."


def mark_revoked(name: str, revoked: Collection[str]) -> str:
    """Return a person's name, with a note if it is among those of the revoked people."""
    return f"{name} (revoked)" if name in revoked else name
