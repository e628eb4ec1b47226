"""Converts Grafana OnCall's routes."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.core.alert import INTEGRATION_LABEL
from incident_commander.oncall.importing import model
from incident_commander.oncall.sent_fields import INTEGRATION

from ..conditions import UNKNOWN_ESCALATION, UNREADABLE, Alternative
from . import shapes
from .conditions import RouteExpression, parse_routing_regex, parse_routing_template

_BY_HAND = ("direct_paging", "manual", "maintenance")


def convert_grafana_routes(
    integrations: Sequence[shapes.GrafanaIntegration],
    imported: Mapping[str, Integration],
    routes: Sequence[shapes.GrafanaRoute],
    escalations: Sequence[model.ImportedEscalation],
    findings: list[model.ImportFinding],
) -> tuple[model.ImportedRule, ...]:
    """Return the routes of all integrations as one list of rules. `imported` has those with a URL, by ID."""
    senders = [integration for integration in integrations if is_sender(integration)]
    empty_chains = {chain.id for chain in escalations if chain.is_complete and not chain.steps}
    in_order = sorted(routes, key=lambda each: (each.is_the_last_route, each.position))
    rules: list[model.ImportedRule] = []
    for integration in integrations:
        own = [each for each in in_order if each.integration_id == integration.id]
        if integration in senders:
            rules += _rules(
                integration, imported.get(integration.id), own, empty_chains, findings, is_alone=len(senders) == 1
            )
        elif any(each.escalation_chain_id for each in own):
            problem = "The routes for direct paging were not imported."
            advice = "To page somebody manually, select “Declare an incident” or “Add a responder”."
            findings.append(_finding(integration, problem, advice).updated({"affects_paging": False}))
    return tuple(rules)


def is_sender(integration: shapes.GrafanaIntegration) -> bool:
    """Return whether an integration receives alerts from another system, and not from people."""
    return integration.type not in _BY_HAND


def _rules(
    integration: shapes.GrafanaIntegration,
    imported: Integration | None,
    routes: Sequence[shapes.GrafanaRoute],
    empty_chains: Collection[str],
    findings: list[model.ImportFinding],
    *,
    is_alone: bool,
) -> Iterator[model.ImportedRule]:
    if imported is None and not is_alone and integration.type != "inbound_email":  # that has its own finding
        problem = "It has no URL of its own, so its routes match only alerts that name the integration."
        advice = f'Add the label {INTEGRATION_LABEL}="NAME" in its sender, with the name that is listed here.'
        findings.append(_finding(integration, problem, advice))
    if any(each.slack and each.slack.channel_id for each in routes):
        problem = "The Slack channels to which its routes post were not imported."
        findings.append(
            _finding(integration, problem, "Add the channels on the On call page, and add them to the routes.")
        )
    for number, route in enumerate(routes, 1):
        name = f"{integration.title}, {'default route' if route.is_the_last_route else f'route {number}'}"
        escalation = UNKNOWN_ESCALATION if "escalation_chain_id" in route.unread else route.escalation_chain_id
        scope = _build_scope(
            integration, imported, is_alone=is_alone, mutes=not escalation or escalation in empty_chains
        )
        if not scope and route.is_the_last_route and not escalation:
            problem = (
                "Its default route pages nobody. It was left out, because it would mute the alerts of every sender."
            )
            findings.append(_finding(integration, problem, "Check who the last route pages on the On call page."))
            continue
        expression = _convert_expression(integration, route)
        findings += _report_caveat(name, expression)
        for each in expression.alternatives:
            yield model.ImportedRule(
                name=name,
                id=route.id,
                scope=scope,
                conditions=each.conditions,
                unknown_conditions=each.unknown,
                suggested_matchers=dict.fromkeys(each.unknown, expression.suggestion),
                escalation=escalation,
            )


def _build_scope(
    integration: shapes.GrafanaIntegration, imported: Integration | None, *, is_alone: bool, mutes: bool
) -> tuple[model.ImportedCondition, ...]:
    """Return the condition for an integration's alerts. The routes of an only integration also page for others."""
    if imported is not None and (mutes or not is_alone):
        return (model.ImportedCondition(label=INTEGRATION, operator="=", value=imported.name),)
    if is_alone:
        return ()
    return (model.ImportedCondition(label=INTEGRATION_LABEL, operator="=", value=integration.title),)


def _convert_expression(integration: shapes.GrafanaIntegration, route: shapes.GrafanaRoute) -> RouteExpression:
    if route.is_the_last_route:
        return RouteExpression([Alternative()])
    if route.unread:
        return RouteExpression([UNREADABLE])
    if not route.routing_regex or route.routing_type == "labels":
        hidden = "labels of the integration, which Grafana OnCall's API does not show"
        return RouteExpression([Alternative(unknown=(hidden,))])
    if route.routing_type == "jinja2":
        return parse_routing_template(route.routing_regex, integration.type)
    return parse_routing_regex(route.routing_regex)


def _report_caveat(name: str, expression: RouteExpression) -> Iterator[model.ImportFinding]:
    if expression.caveat:
        advice = "Check the route on the On call page."
        yield model.ImportFinding(kind="rule", subject=name, problem=expression.caveat, advice=advice)


def _finding(integration: shapes.GrafanaIntegration, problem: str, advice: str) -> model.ImportFinding:
    return model.ImportFinding(kind="rule", subject=integration.title, problem=problem, advice=advice)
