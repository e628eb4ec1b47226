"""Converts PagerDuty's services and the routers of its event orchestrations into rules."""

from collections.abc import Iterator, Mapping, Sequence

from ...model import Condition, Finding, Rule, Window
from ..conditions import one_of
from ..times import DAY_MINUTES, minutes_between, windows_on
from . import shapes
from .escalations import low_urgency_id
from .expressions import alternatives_in
from .fetching import Account


def rules_of(account: Account, findings: list[Finding]) -> tuple[Rule, ...]:
    """Return the rules, and add findings about what senders have to send.

    As in PagerDuty, the routing key decides. Only an alert without a known key is routed by the name of its service.
    """
    services = {each.id: each for each in account.services if each.status != "disabled"}
    by_key: list[Rule] = []
    by_name: list[Rule] = []
    for service in services.values():
        if keys := _key_scope(service.integrations):
            by_key += _to_service(service, Rule(name=f"{service.title} (routing key)", scope=keys, escalation=None))
        named = (one_of("service", [service.title]),)
        by_name += _to_service(service, Rule(name=service.title, scope=named, escalation=None))
    for orchestration, router in account.routers:
        by_key += _routed(orchestration, router, services, findings)
    if services:
        findings.extend(_DIFFERENCES)
    return (*by_key, *by_name)


def _key_scope(integrations: Sequence[shapes.Integration]) -> tuple[Condition, ...]:
    hashes = [each.key_hash for each in integrations if each.key_hash]
    return (one_of("pagerduty:key", hashes),) if hashes else ()


def _to_service(service: shapes.Service, rule: Rule) -> Iterator[Rule]:
    """Yield copies of a rule that page as a service does, during and outside its support hours."""

    def escalation(urgency: shapes.Urgency) -> str:
        policy = service.escalation_policy.id
        return low_urgency_id(policy) if urgency.urgency == "low" else policy

    urgency = service.incident_urgency_rule
    if urgency.type != "use_support_hours" or service.support_hours is None:
        yield rule.updated({"escalation": escalation(urgency)})
        return
    during, outside = escalation(urgency.during_support_hours), escalation(urgency.outside_support_hours)
    if during != outside and (windows := _windows(service.support_hours)):
        yield rule.updated({"name": f"{rule.name} in support hours", "windows": windows, "escalation": during})
    yield rule.updated({"escalation": outside})


def _windows(hours: shapes.SupportHours) -> tuple[Window, ...]:
    start, end = (each.hour * 60 + each.minute for each in (hours.start_time, hours.end_time))
    days = [day - 1 for day in hours.days_of_week]
    return windows_on(days, start, minutes_between(start, end, DAY_MINUTES), hours.time_zone)


def _routed(
    orchestration: shapes.Orchestration,
    router: shapes.Path,
    services: Mapping[str, shapes.Service],
    findings: list[Finding],
) -> Iterator[Rule]:
    scope = _key_scope(orchestration.integrations)
    unknown_scope = () if scope else (f"the event was sent to the orchestration {orchestration.title}",)
    labelled = [(each.label or f"rule {number}", each) for number, each in enumerate(router.rules, 1)]
    for label, stored in (*labelled, ("other events", router.catch_all)):
        name = f"{orchestration.title}: {label}"
        service = services.get(stored.actions.route_to)
        if service is None:
            findings.append(
                Finding(
                    kind="rule",
                    subject=name,
                    problem="This rule does not route events to one fixed, enabled service, and was left out. "
                    "Its alerts take the route of the service that they name, or else the default route.",
                    advice="Add a route for these alerts, or a mute if they should page nobody.",
                )
            )
            continue
        alternatives = [each for condition in stored.conditions for each in alternatives_in(condition.expression)]
        for conditions, unknown in alternatives or [((), ())]:
            unknown_conditions = (*unknown_scope, *unknown)
            rule = Rule(
                name=name, scope=scope, conditions=conditions, unknown_conditions=unknown_conditions, escalation=None
            )
            yield from _to_service(service, rule)


_DIFFERENCES = (
    Finding(
        kind="account",
        subject="Services of alerts",
        problem="A service's routes apply to events that use one of its current routing keys, and to alerts whose "
        "service has the same name. Other alerts take the default route.",
        advice="Keep the routing key when you point a sender at Incident Commander. A sender that does not use the "
        "Events API v2 must send the service's name in a service label.",
    ),
    Finding(
        kind="account",
        subject="Severities",
        problem="PagerDuty can page for events of every severity. Here, a warning notifies only the first step of its "
        "route, and an info event notifies nobody.",
        advice="Send the severity critical or error for every event that must wake somebody up.",
    ),
)
