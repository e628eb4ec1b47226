"""Describes the routes that an import would save. It reads the merged routes, because merging can change any rule."""

from collections.abc import Hashable, Sequence
from dataclasses import replace

from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.routes.route import Route

from ..model import ImportedRule
from .conditions import convert_rule_conditions, make_rule_expressible
from .merging import MAX_NAMED, ORIGIN, Merge

_CHECK_ROUTE = "Check the route on the Escalation tab of the On call page."
_ANSWER = "Give a matcher for each of these conditions in the preview of the import."


def report_saved_routes(merge: Merge, rules: Sequence[ImportedRule], without_people: Sequence[ImportedRule]) -> None:
    """Add findings about the mutes, and about the routes that get the alerts of rules that were not fully converted.

    Args:
        without_people: The rules whose escalation is missing or has nobody to page.
    """
    saved: dict[Hashable, Route] = {}
    for entry in merge.document["routes"]:
        route = Route.model_validate(entry)
        saved.setdefault(_identify_conditions(route), route)
        if merge.is_imported(entry):
            _report_silence(merge, route)
    for rule in map(make_rule_expressible, rules):
        if unknown := ", ".join(f"“{condition}”" for condition in rule.unknown_conditions):
            _report_rule(merge, saved, rule, f"These conditions could not be converted: {unknown}.", _ANSWER)
    for rule in without_people:
        problem = f"A rule's escalation in {merge.tool} is missing or has nobody to page."
        _report_rule(merge, saved, rule, problem, "Choose the steps on the Escalation tab of the On call page.")


def _report_silence(merge: Merge, route: Route) -> None:
    if route.always_mutes:
        merge.report("rule", route.name, "This route notifies nobody.", _CHECK_ROUTE, affects_paging=False)
    elif route.mutes:
        problem = "This route mutes alerts at certain hours. Alerts that still fire afterwards take a later route."
        merge.report("rule", route.name, problem, _CHECK_ROUTE, affects_paging=False)
    elif "low" in (route.severities or ()) and not route.page_any_severity:
        problem = "This route matches low-severity alerts, but those alerts notify nobody."
        merge.report("rule", route.name, problem, "Let the route page at any severity.")


def _report_rule(merge: Merge, saved: dict[Hashable, Route], rule: ImportedRule, problem: str, advice: str) -> None:
    """Report a problem under the name of the paging route that has the rule's known conditions, if there is one."""
    conditions = Route.model_validate({**convert_rule_conditions(rule, mutes=False), "notify": ()})
    route = saved.get(_identify_conditions(conditions))
    if route is None or route.mutes:
        effect = "The rule has no route of its own, so its alerts take the next route that matches them."
        merge.report("rule", rule.name, f"{problem} {effect}", advice)
        return
    teams, of_step = merge.section("teams"), merge.origin("step", "")
    paged: list[str] = []
    for name in route.names:
        paged += teams[name]["members"] if teams.get(name, {}).get(ORIGIN, "").startswith(of_step) else [name]
    names = format_shortened_list(list(dict.fromkeys(paged)), MAX_NAMED)
    effect = f"This route pages {names} for every alert that reaches it and meets the other conditions."
    merge.report("rule", route.name or "The last route", f"{problem} {effect}", advice)


def _identify_conditions(route: Route) -> Hashable:
    hours = frozenset(period.written for period in route.hours or ())
    matchers = frozenset(replace(matcher, mutes=False) for matcher in route.alert_matchers)
    return matchers, frozenset(route.severities or ()), hours
