"""Converts Grafana OnCall's integrations, with their routes and heartbeats."""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from incident_commander.oncall.importing import model

from ..conditions import UNKNOWN_ESCALATION, UNREADABLE, Alternative
from . import shapes
from .conditions import of_regex, of_template

INTEGRATION_LABEL = "integration"
"""The label that tells integrations apart. All alerts arrive at the same URLs here, so their senders must add it."""
ASSUMED_HEARTBEAT_INTERVAL = timedelta(hours=1)
"""The API does not show a heartbeat's interval. The heartbeat arrives paused, and the report asks for the real one."""
_BY_HAND = ("direct_paging", "manual", "maintenance")
_WITH_LABELS = ("alertmanager", "grafana_alerting")


def rules_of(
    integrations: Sequence[shapes.Integration], routes: Sequence[shapes.Route], findings: list[model.Finding]
) -> tuple[model.Rule, ...]:
    """Return the routes of all integrations as one list of rules."""
    senders = _senders(integrations)
    in_order = sorted(routes, key=lambda each: (each.is_the_last_route, each.position))
    rules: list[model.Rule] = []
    for integration in integrations:
        own = [each for each in in_order if each.integration_id == integration.id]
        if integration in senders:
            rules += _rules(integration, own, findings, is_alone=len(senders) == 1)
        elif any(each.escalation_chain_id for each in own):
            problem = "The routes for direct paging were not imported."
            advice = "To page somebody manually, select “Declare an incident” or “Add a responder”."
            findings.append(_finding(integration, problem, advice).updated({"affects_paging": False}))
    return tuple(rules)


def heartbeats_of(
    integrations: Sequence[shapes.Integration], findings: list[model.Finding]
) -> tuple[model.Heartbeat, ...]:
    """Return the heartbeats of the integrations."""
    monitored = [each for each in integrations if each.heartbeat is not None]
    problem = "Grafana OnCall's API does not show the heartbeat's interval, so it was set to one hour."
    advice = "Set the interval, and give the sender the new ping URL, before you resume the heartbeat."
    findings += (
        model.Finding(kind="heartbeat", subject=each.title, problem=problem, advice=advice) for each in monitored
    )
    return tuple(
        model.Heartbeat(name=each.title, interval=ASSUMED_HEARTBEAT_INTERVAL, labels={INTEGRATION_LABEL: each.title})
        for each in monitored
    )


def _senders(integrations: Sequence[shapes.Integration]) -> list[shapes.Integration]:
    return [each for each in integrations if each.type not in _BY_HAND]


def _rules(
    integration: shapes.Integration, routes: Sequence[shapes.Route], findings: list[model.Finding], *, is_alone: bool
) -> Iterator[model.Rule]:
    scope = () if is_alone else (model.Condition(label=INTEGRATION_LABEL, operator="=", value=integration.title),)
    if scope:
        problem = (
            "Integrations have no URLs of their own here, so their routes match only alerts that name the integration. "
            "Other alerts take the last route."
        )
        advice = (
            f'Add a label such as {INTEGRATION_LABEL}="NAME" in each sender, with the name that is listed here, or '
            "change the routes to match a label that the alerts already have."
        )
        findings.append(_finding(integration, problem, advice))
    if any(each.slack and each.slack.channel_id for each in routes):
        problem = "The Slack channels to which its routes post were not imported."
        findings.append(
            _finding(integration, problem, "Add the channels on the On call page, and add them to the routes.")
        )
    for number, route in enumerate(routes, 1):
        name = f"{integration.title}, {'default route' if route.is_the_last_route else f'route {number}'}"
        escalation = UNKNOWN_ESCALATION if "escalation_chain_id" in route.unread else route.escalation_chain_id
        if is_alone and route.is_the_last_route and not escalation:
            problem = (
                "Its default route pages nobody. It was left out, because it would mute the alerts of every sender."
            )
            findings.append(_finding(integration, problem, "Check who the last route pages on the On call page."))
            continue
        for each in _alternatives(integration, route):
            yield model.Rule(
                name=name,
                scope=scope,
                conditions=each.conditions,
                unknown_conditions=each.unknown,
                escalation=escalation,
            )


def _alternatives(integration: shapes.Integration, route: shapes.Route) -> list[Alternative]:
    if route.is_the_last_route:
        return [Alternative()]
    if route.unread:
        return [UNREADABLE]
    if not route.routing_regex or route.routing_type == "labels":
        return [Alternative(unknown=("labels of the integration, which Grafana OnCall's API does not show",))]
    if route.routing_type == "jinja2":
        return of_template(route.routing_regex)
    return [of_regex(route.routing_regex, has_labels=integration.type in _WITH_LABELS)]


def _finding(integration: shapes.Integration, problem: str, advice: str) -> model.Finding:
    return model.Finding(kind="rule", subject=integration.title, problem=problem, advice=advice)
