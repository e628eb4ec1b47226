"""Converts rules to routes. A rule that is not understood never becomes a mute or a narrower route."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace

from incident_commander.core.utilities.shortening import flatten_text
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.route import MAX_ACKNOWLEDGED_MINUTES, MAX_ROUTE_NAME_CHARACTERS, MIN_WAIT_MINUTES

from ..model import ImportedRule, Organisation
from .conditions import convert_rule_conditions, make_rule_expressible
from .escalations import (
    EscalationTimeline,
    build_escalation_timeline,
    build_first_responder_timeline,
    build_route_steps,
)
from .memory import compute_entry_digest
from .merging import Merge
from .targets import Targets
from .widening import Routed, widen_rules


class RuleConverter:
    """Converts the rules of an organisation.

    Attributes:
        fallback: Who is paged if it is not known who should be, or None if no escalation pages anybody.
        without_people: The rules whose escalation is missing or has nobody to page. `routes` finds them.
    """

    def __init__(self, merge: Merge, organisation: Organisation, targets: Targets) -> None:
        self._merge = merge
        self._targets = targets
        self.without_people: list[ImportedRule] = []
        self._rules = [make_rule_expressible(each) for each in organisation.rules]
        self._of_any_severity = {old.id for old in organisation.escalations if old.pages_any_severity}
        used = Counter(each.escalation for each in self._rules)
        self._timelines: Mapping[str | None, EscalationTimeline | None] = {None: EscalationTimeline()} | {
            each.id: build_escalation_timeline(merge, each, targets)
            for each in organisation.escalations
            if each.id in used
        }
        candidates = (self._timelines.get(old_id) for old_id, _ in used.most_common())
        self.fallback = build_first_responder_timeline([each for each in candidates if each and each.steps])
        for each in (each for each in organisation.escalations if each.id not in used):
            problem = "The escalation was not imported, because no routing rule uses it."
            advice = "If alerts are sent to it directly, add a route for them on the On call page."
            merge.report("escalation", each.name, problem, advice)

    def routes(self, stand_in: EscalationTimeline) -> list[Document]:
        """Return the routes. Only the last one can have no conditions, and it is then no mute.

        Args:
            stand_in: Who is paged for a rule whose escalation has nobody left.
        """
        routes: list[Document] = []
        seen: Counter[str] = Counter()
        for routed in widen_rules(list(self._routed(stand_in))):
            conditions = convert_rule_conditions(routed.rule, mutes=not routed.timeline.steps)
            if conditions or routed.timeline.steps:
                key, name = compute_entry_digest(conditions), _route_name(routed.rule)
                seen[key] += 1
                steps = build_route_steps(routed.timeline, self._targets, f"{key}-{seen[key]}", name)
                routes.append({"name": name} | conditions | steps | _convert_timeout(routed))
            else:
                problem = "A rule mutes all remaining alerts. Here, those alerts take the last route and page somebody."
                self._merge.report(
                    "rule",
                    "Routing rules",
                    problem,
                    "Add a route that notifies nobody for the alerts that may be muted.",
                )
            if not conditions:
                break
        return routes

    def _routed(self, stand_in: EscalationTimeline) -> Iterator[Routed]:
        for rule in self._rules:
            timeline = self._timelines.get(rule.escalation)
            if timeline is None:
                timeline = replace(stand_in, pages_any_severity=rule.escalation in self._of_any_severity)
                self.without_people.append(rule)
            if timeline.steps or not rule.unknown_conditions:
                yield Routed(rule, timeline)


def _convert_timeout(routed: Routed) -> Document:
    timeout = routed.rule.acknowledgement_timeout
    if timeout is None or not routed.timeline.steps:
        return {}
    minutes = round(timeout.total_seconds() / 60, 2)
    return {"page_again_after_minutes": min(max(minutes, MIN_WAIT_MINUTES), MAX_ACKNOWLEDGED_MINUTES)}


def _route_name(rule: ImportedRule) -> str:
    name = flatten_text(rule.name.replace("://", " "))
    return name[:MAX_ROUTE_NAME_CHARACTERS]
