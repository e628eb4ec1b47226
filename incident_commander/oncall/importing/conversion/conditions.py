"""Converts a rule's conditions to those of a route, which ignores letter case by default."""

from incident_commander.core.oncall.matchers import MOST_MATCHERS, LabelMatcher, parse_matchers
from incident_commander.core.utilities.hours import DAYS, weekly_hours
from incident_commander.oncall.routes.documents import Document

from ..model import Condition, Rule, Window
from ..sources.conditions import escaped
from ..sources.times import DAY_MINUTES, WEEK_MINUTES

_CASE_SENSITIVE = "(?-i)"


def expressible(rule: Rule) -> Rule:
    """Return a rule in which the conditions that a route cannot have are unknown. Its scope joins its conditions."""
    kept: list[Condition] = []
    unknown = list(rule.unknown_conditions)
    for condition in dict.fromkeys((*rule.scope, *rule.conditions)):
        if len(kept) < MOST_MATCHERS and _is_valid(condition):
            kept.append(condition)
        else:
            unknown.append(str(_matcher(condition)))
    windows = rule.windows
    if not all(map(_is_valid_window, windows)):
        windows = ()
        unknown.append("time restriction")
    if rule.severities == ():
        unknown.append("priorities")
    changes = {"conditions": tuple(kept), "unknown_conditions": tuple(unknown), "windows": windows}
    return rule.updated({**changes, "scope": (), "severities": rule.severities or None})


def conditions_of(rule: Rule, *, mutes: bool) -> Document:
    """Return the keys of a route that say which alerts it matches.

    Ignoring case widens a condition and narrows a negated one, so it is turned off where that would lose a page.
    """
    matchers = (
        _case_sensitive(each) if each.operator.startswith("!") != mutes else _matcher(each) for each in rule.conditions
    )
    conditions = {
        "matchers": list(map(str, matchers)),
        "severities": list(rule.severities or ()),
        "hours": list(map(_hours, rule.windows)),
    }
    return {key: values for key, values in conditions.items() if values}


def _matcher(condition: Condition) -> LabelMatcher:
    return LabelMatcher(condition.label, condition.operator, condition.value)


def _case_sensitive(condition: Condition) -> LabelMatcher:
    if condition.value.lower() == condition.value.upper() or condition.value.startswith("(?i)"):
        return _matcher(condition)
    pattern = condition.value if condition.operator.endswith("~") else escaped(condition.value)
    return LabelMatcher(
        condition.label, "!~" if condition.operator.startswith("!") else "=~", _CASE_SENSITIVE + pattern
    )


def _is_valid(condition: Condition) -> bool:
    """Return whether a condition keeps its meaning when it is written as a matcher, also in a field of the editor."""
    matchers = (_matcher(condition), _case_sensitive(condition))
    try:
        is_unchanged = parse_matchers(map(str, matchers)) == matchers
    except ValueError:
        return False
    return is_unchanged and bool(condition.label) and (condition.label + condition.value).isprintable()


def _is_valid_window(window: Window) -> bool:
    try:
        weekly_hours(_hours(window))
    except ValueError:
        return False
    return window.start_minute < window.end_minute


def _hours(window: Window) -> str:
    start, end = window.start_minute, min(window.end_minute, window.start_minute + WEEK_MINUTES)
    last_day = "" if start // DAY_MINUTES == end // DAY_MINUTES else f"{_day(end)} "
    return f"{_day(start)} {_time(start)}-{last_day}{_time(end)} {window.time_zone}"


def _day(minute: int) -> str:
    return DAYS[minute % WEEK_MINUTES // DAY_MINUTES]


def _time(minute: int) -> str:
    return f"{minute % DAY_MINUTES // 60:02}:{minute % 60:02}"
