"""Converts PagerDuty's services, the routers of its event orchestrations and its rulesets into rules."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import timedelta

from incident_commander.oncall.importing.model import ImportedCondition, ImportedRule, ImportFinding, WeeklyWindow

from ..conditions import UNKNOWN_ESCALATION, UNREADABLE, Alternative, build_one_of_condition
from ..times import DAY_MINUTES, build_weekly_windows, measure_range_minutes
from . import shapes
from .escalations import build_low_urgency_id, build_severity_based_id
from .expressions import find_event_field_label, parse_condition_expression, parse_ruleset_conditions
from .fetching import PagerDutyAccount

_UNROUTED = "unrouted"
"""Where a router sends the events that PagerDuty suppresses."""
_WHOLE_VALUE = (".*", "(.*)", "^(.*)$", ".+", "(.+)", "^(.+)$")
"""The regular expressions with which dynamic routing looks up a field's whole value."""


def convert_pagerduty_rules(account: PagerDutyAccount, findings: list[ImportFinding]) -> tuple[ImportedRule, ...]:
    """Return the rules, and add findings about what senders have to send.

    As in PagerDuty, the routing key decides. Only an alert without a known key is routed by the name of its service.
    """
    reader = _RuleReader(account)
    rules: list[ImportedRule] = []
    for service in account.services:
        if scope := _key_scope(each.key_hash for each in service.integrations):
            rules += reader.to_service(service.id, _rule(f"{service.title} by routing key", scope))
    for orchestration, router in account.routers:
        rules += reader.of_router(orchestration, router)
    for ruleset, ruleset_rules in account.rulesets:
        rules += reader.of_ruleset(ruleset, ruleset_rules)
    for service in reader.enabled:
        rules += reader.to_service(
            service.id, _rule(service.title, (build_one_of_condition("service", [service.title]),))
        )
    if reader.enabled:
        findings.extend(_DIFFERENCES)
    return tuple(rules)


class _RuleReader:
    def __init__(self, account: PagerDutyAccount) -> None:
        self._services = {each.id: each for each in account.services}
        self._event_rules = account.event_rules
        self.enabled = [each for each in account.services if each.status != "disabled"]

    def to_service(self, service_id: str, rule: ImportedRule) -> Iterator[ImportedRule]:
        """Yield copies of a rule that page as a service does. A disabled service pages nobody."""
        service = self._services.get(service_id)
        if service is None:
            yield rule.updated({"escalation": None if service_id == _UNROUTED else UNKNOWN_ESCALATION})
        elif service.status == "disabled":
            yield rule
        else:
            if service.acknowledgement_timeout > 0:
                rule = rule.updated({"acknowledgement_timeout": timedelta(seconds=service.acknowledgement_timeout)})
            yield from self._to_other_policies(service, rule)
            yield from _by_urgency(service, rule)

    def of_router(self, orchestration: shapes.Orchestration, router: shapes.Path) -> list[ImportedRule]:
        owner = _owner(orchestration, (each.key_hash for each in orchestration.integrations))
        rules = list(self._to_other_policies(orchestration, owner))
        if router.unread:
            rules.append(_add_conditions(owner, UNREADABLE).updated({"escalation": UNKNOWN_ESCALATION}))
        labelled = [(each.label or f"rule {number}", each) for number, each in enumerate(router.rules, 1)]
        for label, stored in (*labelled, ("other events", router.catch_all)):
            rules += self._routed(stored, owner.updated({"name": f"{owner.name}: {label}"}))
        earlier = self._event_rules.get(orchestration.id)
        if earlier is None or earlier.changes_events:
            return _with_uncertain_mutes(rules, "no global rule changes the event")
        return _minding_severities(rules)

    def of_ruleset(self, ruleset: shapes.Ruleset, stored_rules: Sequence[shapes.RulesetRule]) -> list[ImportedRule]:
        enabled = [each for each in stored_rules if not each.disabled]
        if not any(each.actions.route.value or each.unread for each in enabled):  # every account has such a ruleset
            return []
        owner = _owner(ruleset, ruleset.routing_keys)
        rules: list[ImportedRule] = []
        for number, stored in enumerate(sorted(enabled, key=lambda each: (each.catch_all, each.position)), 1):
            label = "other events" if stored.catch_all else f"rule {number}"
            rule = owner.updated({"name": f"{owner.name}: {label}"})
            if any(stored.time_frame.values()):
                rule = _add_conditions(rule, Alternative(unknown=("its time frame",)))
            service_id = _UNROUTED if stored.actions.suppress.is_permanent else stored.actions.route.value
            for alternative in [UNREADABLE] if stored.unread else parse_ruleset_conditions(stored.conditions):
                rules += self.to_service(service_id, _add_conditions(rule, alternative))
        return _minding_severities(rules)

    def _routed(self, stored: shapes.PagerDutyEventRule, rule: ImportedRule) -> Iterator[ImportedRule]:
        if dynamic := stored.actions.dynamic_route_to:
            for service in self.enabled:
                yield from self.to_service(service.id, _add_conditions(rule, _names_service(dynamic, service)))
            return
        alternatives = [
            each for condition in stored.conditions for each in parse_condition_expression(condition.expression)
        ]
        for alternative in alternatives or [Alternative()]:
            yield from self.to_service(stored.actions.route_to, _add_conditions(rule, alternative))

    def _to_other_policies(self, owner: shapes.PagerDutyReference, rule: ImportedRule) -> Iterator[ImportedRule]:
        """Yield a copy of a rule for each escalation policy that the owner's event rules can assign."""
        path = self._event_rules.get(owner.id, shapes.Path())
        applies = Alternative(unknown=(f"an event rule of {owner.title} assigns another escalation policy",))
        for policy in dict.fromkeys(each.actions.escalation_policy for each in (*path.rules, path.catch_all)):
            if policy:
                yield _add_conditions(rule, applies).updated({"escalation": policy})


def _rule(name: str, scope: tuple[ImportedCondition, ...]) -> ImportedRule:
    return ImportedRule(name=name, scope=scope, escalation=None)


def _owner(owner: shapes.PagerDutyReference, key_hashes: Iterable[str]) -> ImportedRule:
    """Return a rule for all events that are sent to an orchestration or a ruleset."""
    rule = _rule(owner.title, _key_scope(key_hashes))
    return rule if rule.scope else _add_conditions(rule, Alternative(unknown=(f"the event was sent to {owner.title}",)))


def _key_scope(key_hashes: Iterable[str]) -> tuple[ImportedCondition, ...]:
    known = list(filter(None, key_hashes))
    return (build_one_of_condition("pagerduty:key", known),) if known else ()


def _add_conditions(rule: ImportedRule, further: Alternative) -> ImportedRule:
    conditions, unknown = rule.conditions + further.conditions, rule.unknown_conditions + further.unknown
    return rule.updated({"conditions": conditions, "unknown_conditions": unknown})


def _minding_severities(rules: list[ImportedRule]) -> list[ImportedRule]:
    """Keep no mute that depends on a severity, because an alert's labels can give it another one here.

    A condition on the severity `low` is kept, because only an event that says so has that severity.
    """
    if any(each.label == "severity" and each.value != "low" for rule in rules for each in rule.conditions):
        return _with_uncertain_mutes(rules, "the event has the same severity here as in PagerDuty")
    return rules


def _with_uncertain_mutes(rules: list[ImportedRule], assumption: str) -> list[ImportedRule]:
    return [rule if rule.escalation else _add_conditions(rule, Alternative(unknown=(assumption,))) for rule in rules]


def _names_service(dynamic: shapes.DynamicRoute, service: shapes.PagerDutyService) -> Alternative:
    """Return the condition under which dynamic routing chooses a service."""
    label = find_event_field_label(dynamic.source.removeprefix("event."))
    if label and dynamic.regex in _WHOLE_VALUE:
        return Alternative(
            (build_one_of_condition(label, [service.id if dynamic.lookup_by == "service_id" else service.title]),)
        )
    has_field = (build_one_of_condition(label, [""], negated=True),) if label else ()
    return Alternative(has_field, (f"{dynamic.regex} finds a service in {dynamic.source}",))


def _by_urgency(service: shapes.PagerDutyService, rule: ImportedRule) -> Iterator[ImportedRule]:
    """Yield copies of a rule with the service's escalations during and outside its support hours."""

    def escalation(urgency: shapes.Urgency) -> str:
        policy = service.escalation_policy.id
        if urgency.urgency == "severity_based":
            return build_severity_based_id(policy)
        return build_low_urgency_id(policy) if urgency.urgency == "low" else policy

    urgency = service.incident_urgency_rule
    if urgency.type != "use_support_hours" or service.support_hours is None:
        yield rule.updated({"escalation": escalation(urgency)})
        return
    during, outside = escalation(urgency.during_support_hours), escalation(urgency.outside_support_hours)
    if during != outside and (windows := _windows(service.support_hours)):
        yield rule.updated({"name": f"{rule.name} in support hours", "windows": windows, "escalation": during})
    yield rule.updated({"escalation": outside})


def _windows(hours: shapes.SupportHours) -> tuple[WeeklyWindow, ...]:
    start, end = (each.hour * 60 + each.minute for each in (hours.start_time, hours.end_time))
    days = [day - 1 for day in hours.days_of_week]
    return build_weekly_windows(days, start, measure_range_minutes(start, end, DAY_MINUTES), hours.time_zone)


_DIFFERENCES = (
    ImportFinding(
        kind="account",
        subject="Services of alerts",
        problem="A service's routes apply to events that use one of its current routing keys, and to alerts whose "
        "service has the same name. Other alerts take the last route.",
        advice="Keep the routing key when you point a sender at Incident Commander. A sender that does not use the "
        "Events API v2 must send the service's name in a service label.",
    ),
    ImportFinding(
        kind="account",
        subject="Severities",
        problem="If a service's urgency follows the severity, a warning notifies only the first step of its route, "
        "and an info event notifies nobody. The same applies to the last route.",
        advice="Send the severity critical or error for every event that must wake somebody up.",
    ),
)
