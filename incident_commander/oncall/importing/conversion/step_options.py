"""Converts what a step says apart from its targets to an entry of a route's `steps`."""

from collections.abc import Sequence
from datetime import timedelta

from incident_commander.oncall.routes.documents import Document

from ..model import ImportedStep, WeeklyWindow
from ..sources.times import DAY_MINUTES, EVERY_DAY, format_clock_time
from .conditions import format_weekly_window

MAX_THRESHOLD_PERIOD = timedelta(days=7)
"""The longest period in which a step counts alerts. For a longer one, it counts all alerts of the incident."""


def convert_step_options(step: ImportedStep) -> Document:
    """Return a step's options, without its number and without those that are not set."""
    options: Document = {
        "wait_for_hours": _format_windows(step.windows),
        "take_turns": step.takes_turns,
        "rules": step.rules,
    }
    if step.threshold and step.threshold.min_alerts > 1:
        options["min_alerts"] = step.threshold.min_alerts
        if step.threshold.within <= MAX_THRESHOLD_PERIOD:
            options["min_alerts_within_minutes"] = step.threshold.within / timedelta(minutes=1)
    return {key: value for key, value in options.items() if value}


def combine_step_options(steps: Sequence[Document]) -> Document:
    """Return the options of a step that stands for all of these. It holds nothing back, and pages everybody."""
    rules = {options.get("rules") for options in steps}
    if "urgent" in rules:
        return {"rules": "urgent"}
    return {"rules": "ordinary"} if rules == {"ordinary"} else {}


def _format_windows(windows: Sequence[WeeklyWindow]) -> list[str]:
    """Return windows as weekly hours. The same hours on every day become one entry."""
    days = {window.start_minute // DAY_MINUTES for window in windows}
    times = {
        (window.start_minute % DAY_MINUTES, window.end_minute - window.start_minute, window.time_zone)
        for window in windows
    }
    if days == set(EVERY_DAY) and len(times) == 1:
        start, minutes, zone = times.pop()
        if minutes < DAY_MINUTES:
            return [f"Mon-Sun {format_clock_time(start)}-{format_clock_time(start + minutes)} {zone}"]
    return list(map(format_weekly_window, windows))
