"""Makes rules safe whose conditions were only partly understood.

Such a rule is widened to the conditions that are known, so it also matches alerts that belong to later rules. An alert
takes only its first route, so each route must page everybody whom the old tool might page for the route's alerts.
"""

import heapq
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from ..model import ImportedRule, Organisation
from .escalations import EscalationTimeline, combine_timelines


@dataclass(frozen=True, slots=True)
class Routed:
    """A rule, whose scope is among its conditions, and who is paged for it."""

    rule: ImportedRule
    timeline: EscalationTimeline


def remove_doubtful_mutes(organisation: Organisation) -> Organisation:
    """Return an organisation without certain mutes if a rule or a step was lost, because that one may have paged."""
    if not any(finding.loses_routing for finding in organisation.findings):
        return organisation
    rules = []
    for rule in organisation.rules:
        doubt = () if rule.escalation else ("the rule that could not be read does not apply",)
        rules.append(rule.updated({"unknown_conditions": (*rule.unknown_conditions, *doubt)}))
    escalations = (escalation.updated({"is_complete": False}) for escalation in organisation.escalations)
    return organisation.updated({"rules": tuple(rules), "escalations": tuple(escalations)})


def widen_rules(rules: Sequence[Routed]) -> list[Routed]:
    """Return the rules in an order and with timelines that lose no page, whatever their unknown conditions mean."""
    ordered = list(_narrower_first(rules))
    index = _Index([each.rule for each in ordered])
    for place in reversed(range(len(ordered))):
        if not (rule := ordered[place].rule).unknown_conditions:
            continue
        timelines = [ordered[place].timeline]
        for later in (ordered[each] for each in index.candidates_after(place)):
            if _may_overlap(rule, later.rule):
                timelines.append(later.timeline)
            if _includes(later.rule, rule):
                break
        ordered[place] = Routed(rule, combine_timelines(timelines))
    return ordered


def _narrower_first(rules: Sequence[Routed]) -> Iterator[Routed]:
    """Move each widened rule behind the narrower rules that follow it, which then page its people too.

    Otherwise, it would have to page the people of all those rules for each of their alerts.
    """
    waiting: list[Routed] = []  # each includes the next
    for routed in rules:
        while waiting and not _includes(waiting[-1].rule, routed.rule):
            yield waiting.pop()
        if waiting:
            routed = replace(routed, timeline=combine_timelines((routed.timeline, waiting[-1].timeline)))
        if waiting and _includes(routed.rule, waiting[-1].rule):
            waiting.pop()  # it has the same conditions, so this rule takes its place
        if routed.rule.unknown_conditions:
            waiting.append(routed)
        else:
            yield routed
    yield from reversed(waiting)


class _Index:
    """Finds the later rules that a rule may overlap, without comparing it with the rules of every other team."""

    def __init__(self, rules: Sequence[ImportedRule]) -> None:
        self._values = [_required_values(each) for each in rules]
        self._places: defaultdict[str, defaultdict[str | None, list[int]]] = defaultdict(lambda: defaultdict(list))

    def candidates_after(self, place: int) -> Iterator[int]:
        """Return the places of the later rules that do not require another value for this rule's first label."""
        if not self._values[place]:
            return iter(range(place + 1, len(self._values)))
        label, value = next(iter(self._values[place].items()))
        if label not in self._places:
            for number, values in enumerate(self._values):
                self._places[label][values.get(label)].append(number)
        return heapq.merge(*(_after(self._places[label][key], place) for key in (value, None)))


def _after(places: Sequence[int], place: int) -> Iterator[int]:
    return (places[index] for index in range(bisect_right(places, place), len(places)))


def _required_values(rule: ImportedRule) -> dict[str, str]:
    return {each.label: each.value.casefold() for each in rule.conditions if each.operator == "="}


def _may_overlap(first: ImportedRule, second: ImportedRule) -> bool:
    """Return False only if no alert can match both rules."""
    if first.severities and second.severities and set(first.severities).isdisjoint(second.severities):
        return False
    values = _required_values(first)
    return all(values.get(label, value) == value for label, value in _required_values(second).items())


def _includes(wide: ImportedRule, narrow: ImportedRule) -> bool:
    """Return True only if every alert that meets the known conditions of `narrow` meets those of `wide`."""
    return (
        set(wide.conditions) <= set(narrow.conditions)
        and (not wide.severities or set() < set(narrow.severities or ()) <= set(wide.severities))
        and (not wide.windows or set() < set(narrow.windows) <= set(wide.windows))
    )
