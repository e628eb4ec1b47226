"""Converts a rule's conditions to those of a route, which ignores letter case by default."""

from incident_commander.core.oncall.matchers import MAX_MATCHERS, LabelMatcher, parse_matchers
from incident_commander.core.utilities.hours import DAYS, parse_weekly_hours
from incident_commander.oncall.payload_fields import PAYLOAD_PREFIX
from incident_commander.oncall.routes.documents import Document

from ..model import ImportedCondition, ImportedRule, WeeklyWindow
from ..sources.conditions import escape_re2_literal
from ..sources.times import DAY_MINUTES, WEEK_MINUTES, format_clock_time

_CASE_SENSITIVE = "(?-i)"


def make_rule_expressible(rule: ImportedRule) -> ImportedRule:
    """Return a rule in which the conditions that a route cannot have are unknown. Its scope joins its conditions."""
    kept: list[ImportedCondition] = []
    unknown = list(rule.unknown_conditions)
    for condition in dict.fromkeys((*rule.scope, *rule.conditions)):
        if len(kept) < MAX_MATCHERS and _is_valid(condition):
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


def convert_rule_conditions(rule: ImportedRule, *, mutes: bool) -> Document:
    """Return the keys of a route that say which alerts it matches.

    Ignoring case widens a condition and narrows a negated one, so it is turned off where that would lose a page.
    """
    matchers = (
        _case_sensitive(each) if each.operator.startswith("!") != mutes else _matcher(each) for each in rule.conditions
    )
    conditions = {
        "matchers": list(map(str, matchers)),
        "severities": list(rule.severities or ()),
        "hours": list(map(format_weekly_window, rule.windows)),
    }
    return {key: values for key, values in conditions.items() if values}


def _matcher(condition: ImportedCondition) -> LabelMatcher:
    return LabelMatcher(condition.label, condition.operator, condition.value)


def _case_sensitive(condition: ImportedCondition) -> LabelMatcher:
    if condition.label.startswith(PAYLOAD_PREFIX):  # A payload's fields never ignore case.
        return _matcher(condition)
    if condition.value.lower() == condition.value.upper() or condition.value.startswith("(?i)"):
        return _matcher(condition)
    pattern = condition.value if condition.operator.endswith("~") else escape_re2_literal(condition.value)
    return LabelMatcher(
        condition.label, "!~" if condition.operator.startswith("!") else "=~", _CASE_SENSITIVE + pattern
    )


def _is_valid(condition: ImportedCondition) -> bool:
    """Return whether a condition keeps its meaning when it is written as a matcher, also in a field of the editor."""
    matchers = (_matcher(condition), _case_sensitive(condition))
    try:
        is_unchanged = parse_matchers(map(str, matchers)) == matchers
    except ValueError:
        return False
    return is_unchanged and bool(condition.label) and (condition.label + condition.value).isprintable()


def _is_valid_window(window: WeeklyWindow) -> bool:
    try:
        parse_weekly_hours(format_weekly_window(window))
    except ValueError:
        return False
    return window.start_minute < window.end_minute


def format_weekly_window(window: WeeklyWindow) -> str:
    """Return a window as the routes file writes it, such as `Fri 18:00-Mon 09:00 Europe/Berlin`."""
    start, end = window.start_minute, min(window.end_minute, window.start_minute + WEEK_MINUTES)
    last_day = "" if start // DAY_MINUTES == end // DAY_MINUTES else f"{_day(end)} "
    return f"{_day(start)} {format_clock_time(start)}-{last_day}{format_clock_time(end)} {window.time_zone}"


def _day(minute: int) -> str:
    return DAYS[minute % WEEK_MINUTES // DAY_MINUTES]
