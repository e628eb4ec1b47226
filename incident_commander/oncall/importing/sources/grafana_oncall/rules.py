"""Converts Grafana OnCall's integrations, with their routes and heartbeats."""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from incident_commander.oncall.importing import model

from ..conditions import UNKNOWN_ESCALATION, UNREADABLE, Alternative
from . import shapes
from .conditions import parse_routing_regex, parse_routing_template

INTEGRATION_LABEL = "integration"
"""The label that tells integrations apart. All alerts arrive at the same URLs here, so their senders must add it."""
ASSUMED_HEARTBEAT_INTERVAL = timedelta(hours=1)
"""The API does not show a heartbeat's interval. The heartbeat arrives paused, and the report asks for the real one."""
_BY_HAND = ("direct_paging", "manual", "maintenance")
_WITH_LABELS = ("alertmanager", "grafana_alerting")


def convert_grafana_routes(
    integrations: Sequence[shapes.GrafanaIntegration],
    routes: Sequence[shapes.GrafanaRoute],
    findings: list[model.ImportFinding],
) -> tuple[model.ImportedRule, ...]:
    """Return the routes of all integrations as one list of rules."""
    senders = [integration for integration in integrations if is_sender(integration)]
    in_order = sorted(routes, key=lambda each: (each.is_the_last_route, each.position))
    rules: list[model.ImportedRule] = []
    for integration in integrations:
        own = [each for each in in_order if each.integration_id == integration.id]
        if integration in senders:
            rules += _rules(integration, own, findings, is_alone=len(senders) == 1)
        elif any(each.escalation_chain_id for each in own):
            problem = "The routes for direct paging were not imported."
            advice = "To page somebody manually, select “Declare an incident” or “Add a responder”."
            findings.append(_finding(integration, problem, advice).updated({"affects_paging": False}))
    return tuple(rules)


def is_sender(integration: shapes.GrafanaIntegration) -> bool:
    """Return whether an integration receives alerts from another system, and not from people."""
    return integration.type not in _BY_HAND


def convert_grafana_heartbeats(
    integrations: Sequence[shapes.GrafanaIntegration], findings: list[model.ImportFinding]
) -> tuple[model.HeartbeatToImport, ...]:
    """Return the heartbeats of the integrations."""
    monitored = [each for each in integrations if each.heartbeat is not None]
    problem = "Grafana OnCall's API does not show the heartbeat's interval, so it was set to one hour."
    advice = "Set the interval, and give the sender the new ping URL, before you resume the heartbeat."
    findings += (
        model.ImportFinding(kind="heartbeat", subject=each.title, problem=problem, advice=advice) for each in monitored
    )
    return tuple(
        model.HeartbeatToImport(
            name=each.title, interval=ASSUMED_HEARTBEAT_INTERVAL, labels={INTEGRATION_LABEL: each.title}
        )
        for each in monitored
    )


def _rules(
    integration: shapes.GrafanaIntegration,
    routes: Sequence[shapes.GrafanaRoute],
    findings: list[model.ImportFinding],
    *,
    is_alone: bool,
) -> Iterator[model.ImportedRule]:
    scope = (
        () if is_alone else (model.ImportedCondition(label=INTEGRATION_LABEL, operator="=", value=integration.title),)
    )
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
            yield model.ImportedRule(
                name=name,
                id=route.id,
                scope=scope,
                conditions=each.conditions,
                unknown_conditions=each.unknown,
                escalation=escalation,
            )


def _alternatives(integration: shapes.GrafanaIntegration, route: shapes.GrafanaRoute) -> list[Alternative]:
    if route.is_the_last_route:
        return [Alternative()]
    if route.unread:
        return [UNREADABLE]
    if not route.routing_regex or route.routing_type == "labels":
        return [Alternative(unknown=("labels of the integration, which Grafana OnCall's API does not show",))]
    if route.routing_type == "jinja2":
        return parse_routing_template(route.routing_regex)
    return [parse_routing_regex(route.routing_regex, has_labels=integration.type in _WITH_LABELS)]


def _finding(integration: shapes.GrafanaIntegration, problem: str, advice: str) -> model.ImportFinding:
    return model.ImportFinding(kind="rule", subject=integration.title, problem=problem, advice=advice)
