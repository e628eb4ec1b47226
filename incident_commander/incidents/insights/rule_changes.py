"""Suggests a change to an alert rule, if the rule's own incidents show that it would have helped."""

from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

from incident_commander.core.texts.wording import format_count

from ..impact.groups import ResponseProfile
from .tallies import IncidentTally, ResponseGroup, count_incidents, sum_group_parts, sum_sizes

MIN_INCIDENTS = 3
"""Fewer incidents than this may be a coincidence."""
MIN_SHARE = 2 / 3
"""The share of a rule's ended incidents that must show the pattern. A change also affects all its other incidents."""
_SOURCES_WITH_FOR = ("alertmanager", "prometheus")


class RuleChange(NamedTuple):
    """A suggestion in whole sentences, and the incidents that support it."""

    text: str
    basis: IncidentTally


def count_pages(profile: ResponseProfile) -> int:
    """Return how often an incident paged: once for each occurrence, however many people the page reached."""
    return len({occurrence for occurrence, _ in profile.pages})


def suggest_rule_change(groups: Sequence[ResponseGroup], pages: IncidentTally) -> RuleChange | None:
    """Return the best supported change to the rule that opened these incidents and sent these pages, or None."""
    ended = [group for group in groups if group.profile.has_ended]
    needed = max(MIN_INCIDENTS, MIN_SHARE * sum_sizes(ended))
    false_alarms = [group for group in ended if group.profile.is_false_alarm]
    if sum_sizes(false_alarms) >= needed:
        counted = _compare(false_alarms, groups)
        text = f"Raise the threshold, or remove the rule. People closed {counted} as false alarms."
        return RuleChange(text, count_incidents(false_alarms))
    harmless = [group for group in ended if group.profile.is_harmless]
    brief = [group for group in harmless if group.profile.outlasting_wait]
    if sum_sizes(brief) >= needed:
        return _suggest_longer_wait(brief, groups, pages)
    ignored = [group for group in harmless if group.profile.pages and not group.profile.is_acknowledged]
    if sum_sizes(ignored) >= needed:
        avoided, counted = _count_avoided(ignored, groups, pages)
        text = f"Lower the severity to medium. After {counted}, the alert cleared although nobody responded."
        return RuleChange(text, avoided)
    return None


def _suggest_longer_wait(
    brief: Sequence[ResponseGroup], groups: Sequence[ResponseGroup], pages: IncidentTally
) -> RuleChange:
    """Suggest the shortest wait that outlasts all the brief incidents."""
    minutes = max(group.profile.outlasting_wait or 0 for group in brief)
    change = f"Make the rule wait {minutes} min longer before it fires."
    if max(brief, key=attrgetter("last")).profile.source in _SOURCES_WITH_FOR:
        change = f"Add {minutes} min to the rule's “for:” duration."
    avoided, counted = _count_avoided(brief, groups, pages)
    return RuleChange(f"{change} That would have avoided {counted}, and delays real alerts by {minutes} min.", avoided)


def _count_avoided(
    avoided: Sequence[ResponseGroup], groups: Sequence[ResponseGroup], pages: IncidentTally
) -> tuple[IncidentTally, str]:
    """Count the avoided pages, or the avoided incidents if they paged nobody, as in `9 of 10 pages`."""
    own = sum_group_parts(avoided, count_pages)
    if own.value:
        return own, f"{own.value:,} of {format_count(int(pages.value or 0), 'page')}"
    return count_incidents(avoided), _compare(avoided, groups)


def _compare(some: Sequence[ResponseGroup], groups: Sequence[ResponseGroup]) -> str:
    return f"{sum_sizes(some):,} of {format_count(sum_sizes(groups), 'incident')}"
