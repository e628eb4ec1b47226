"""Suggests a change to an alert rule, if the rule's own incidents show that it would have helped."""

from collections.abc import Sequence
from typing import NamedTuple

from incident_commander.core.texts.wording import format_count

from ..impact.facts import IncidentFacts
from .tallies import IncidentTally, count_incidents, sum_parts

MIN_INCIDENTS = 3
"""Fewer incidents than this may be a coincidence."""
MIN_SHARE = 2 / 3
"""The share of a rule's ended incidents that must show the pattern. A change also affects all its other incidents."""
WAITS_MINUTES = (1, 2, 3, 5, 10, 15)
"""The extra waits that can be suggested. A longer one would delay the page for a real outage too much."""
_SOURCES_WITH_FOR = ("alertmanager", "prometheus")


class RuleChange(NamedTuple):
    """A suggestion in whole sentences, and the incidents that support it."""

    text: str
    basis: IncidentTally


def count_pages(facts: IncidentFacts) -> int:
    """Return how often an incident paged: once for each occurrence, however many people the page reached."""
    return len({page.occurrence for page in facts.response.pages})


def suggest_rule_change(incidents: Sequence[IncidentFacts], pages: IncidentTally) -> RuleChange | None:
    """Return the best supported change to the rule that opened these incidents and sent these pages, or None."""
    ended = [facts for facts in incidents if facts.ended_at]
    needed = max(MIN_INCIDENTS, MIN_SHARE * len(ended))
    false_alarms = [facts for facts in ended if facts.response.is_false_alarm]
    if len(false_alarms) >= needed:
        counted = f"{len(false_alarms):,} of {format_count(len(incidents), 'incident')}"
        text = f"Raise the threshold, or remove the rule. People closed {counted} as false alarms."
        return RuleChange(text, count_incidents(false_alarms))
    harmless = [facts for facts in ended if facts.has_cleared_by_itself and not _has_lost_requests(facts)]
    if len(brief := _select_shorter(harmless, WAITS_MINUTES[-1])) >= needed:
        return _suggest_longer_wait(brief, incidents, pages)
    ignored = [facts for facts in harmless if facts.response.pages and facts.acknowledged_at is None]
    if len(ignored) >= needed:
        avoided, counted = _count_avoided(ignored, incidents, pages)
        text = f"Lower the severity to medium. After {counted}, the alert cleared although nobody responded."
        return RuleChange(text, avoided)
    return None


def _has_lost_requests(facts: IncidentFacts) -> bool:
    return any(minutes.low for _, minutes in facts.lost_minutes)


def _select_shorter(incidents: Sequence[IncidentFacts], minutes: int) -> list[IncidentFacts]:
    return [facts for facts in incidents if (facts.response.firing_seconds or 0) < 60 * minutes]


def _suggest_longer_wait(
    brief: Sequence[IncidentFacts], incidents: Sequence[IncidentFacts], pages: IncidentTally
) -> RuleChange:
    """Suggest the shortest wait that outlasts all the brief incidents."""
    longest = max(facts.response.firing_seconds or 0 for facts in brief)
    minutes = next(wait for wait in WAITS_MINUTES if longest < 60 * wait)
    rule = brief[-1].response.leading_rule
    change = f"Make the rule wait {minutes} min longer before it fires."
    if rule is not None and rule.source in _SOURCES_WITH_FOR:
        change = f"Add {minutes} min to the rule's “for:” duration."
    avoided, counted = _count_avoided(brief, incidents, pages)
    return RuleChange(f"{change} That would have avoided {counted}, and delays real alerts by {minutes} min.", avoided)


def _count_avoided(
    avoided: Sequence[IncidentFacts], incidents: Sequence[IncidentFacts], pages: IncidentTally
) -> tuple[IncidentTally, str]:
    """Count the avoided pages, or the avoided incidents if they paged nobody, as in `9 of 10 pages`."""
    own = sum_parts(avoided, map(count_pages, avoided))
    if own.value:
        return own, f"{own.value:,} of {format_count(int(pages.value or 0), 'page')}"
    return count_incidents(avoided), f"{len(avoided):,} of {format_count(len(incidents), 'incident')}"
