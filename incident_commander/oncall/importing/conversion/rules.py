"""Converts rules to routes. A rule that is not understood never becomes a mute or a narrower route."""

from collections import Counter
from collections.abc import Iterator, Mapping

from incident_commander.core.texts.messages import format_shortened_list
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
from .merging import MAX_NAMED, Merge
from .targets import Targets
from .widening import Routed, widen_rules

_CHECK_ROUTE = "Check its route on the Escalation tab of the On call page."
_ADD_CONDITIONS = "On the Escalation tab of the On call page, add matchers for the labels that your alerts have."


class RuleConverter:
    """Converts the rules of an organisation.

    Attributes:
        fallback: Who is paged if it is not known who should be, or None if no escalation pages anybody.
    """

    def __init__(self, merge: Merge, organisation: Organisation, targets: Targets) -> None:
        self._merge = merge
        self._targets = targets
        self._rules = [make_rule_expressible(each) for each in organisation.rules]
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
                problem = (
                    "The rule mutes all remaining alerts. Here, those alerts take the last route and page somebody."
                )
                self._merge.report(
                    "rule",
                    routed.rule.name,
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
                timeline = stand_in
                names = format_shortened_list(
                    [name for each in stand_in.steps[0] for name in self._targets.names(each)], MAX_NAMED
                )
                problem = f"The rule's escalation is missing or has nobody to page, so its route pages {names}."
                self._merge.report(
                    "rule", rule.name, problem, "Choose its steps on the Escalation tab of the On call page."
                )
            self._report_differences(rule, mutes=not timeline.steps)
            if timeline.steps and not timeline.pages_any_severity and "low" in (rule.severities or ()):
                problem = "The rule pages for low-severity alerts. Here, those alerts notify nobody."
                self._merge.report("rule", rule.name, problem, "Let its route page at any severity.")
            if timeline.steps or not rule.unknown_conditions:
                yield Routed(rule, timeline)

    def _report_differences(self, rule: ImportedRule, *, mutes: bool) -> None:
        if unknown := ", ".join(f"“{each}”" for each in rule.unknown_conditions):
            effect = (
                "The rule mutes alerts, so it was left out. Those alerts now take the later routes and can page people."
                if mutes
                else "The rule now matches more alerts. They also page the people in any later rule that could match."
            )
            self._merge.report(
                "rule", rule.name, f"These conditions could not be converted: {unknown}. {effect}", _ADD_CONDITIONS
            )
        elif mutes and rule.windows:
            problem = "The rule mutes alerts at certain hours. Here, alerts that still fire afterwards page somebody."
            self._merge.report("rule", rule.name, problem, _CHECK_ROUTE, affects_paging=False)
        elif mutes and rule.conditions:
            problem = "These alerts notify nobody, as in the old tool."
            self._merge.report("rule", rule.name, problem, _CHECK_ROUTE, affects_paging=False)


def _convert_timeout(routed: Routed) -> Document:
    timeout = routed.rule.acknowledgement_timeout
    if timeout is None or not routed.timeline.steps:
        return {}
    minutes = round(timeout.total_seconds() / 60, 2)
    return {"page_again_after_minutes": min(max(minutes, MIN_WAIT_MINUTES), MAX_ACKNOWLEDGED_MINUTES)}


def _route_name(rule: ImportedRule) -> str:
    name = flatten_text(rule.name.replace("://", " "))
    return name[:MAX_ROUTE_NAME_CHARACTERS]
