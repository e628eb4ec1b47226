"""Converts Grafana OnCall's integrations into the URLs that this server accepts."""

import re
from collections import Counter
from collections.abc import Mapping, Sequence

from pydantic import JsonValue

from incident_commander.alerts.grafana_oncall.integrations import MAX_NAME_CHARACTERS, Integration
from incident_commander.alerts.grafana_oncall.payloads import ALERTMANAGER_TYPES, SNS_TYPE
from incident_commander.core.utilities.shortening import flatten_text

from . import shapes

MAX_TEMPLATE_CHARACTERS = 1000
"""The longest grouping or resolve template that is read. Those that can be converted are one line."""

_KEY = re.compile(r"""\.get\(["']([\w-]+)["'](?:, *(?:""|''|\{\}))?\)|\[["']([\w-]+)["']\]|\[(\d+)\]|\.(\w+)\b(?!\()""")
_FIELD = rf"payload(?P<keys>(?:{_KEY.pattern})+)"
_PRINTED_FIELD = re.compile(rf"\{{\{{-?\s*{_FIELD}\s*-?\}}\}}")
_COMPARISON = re.compile(rf"""\{{\{{-?\s*{_FIELD}\s*==\s*(?P<quote>["'])(?P<value>[^"'\\]+)(?P=quote)\s*-?\}}\}}""")


def convert_grafana_integrations(integrations: Sequence[shapes.GrafanaIntegration]) -> dict[str, Integration]:
    """Return the integrations that have a URL of their own, by their IDs."""
    tokens = Counter(integration.link.token_sha256 for integration in integrations if integration.link)
    names = Counter(_format_name(integration).casefold() for integration in integrations)
    converted = {}
    for integration in integrations:
        if integration.link is None or tokens[integration.link.token_sha256] > 1:
            continue
        name = _format_name(integration)
        if names[name.casefold()] > 1:  # different teams can use the same name
            name = f"{name} ({integration.id})"[-MAX_NAME_CHARACTERS:]
        plain = Integration(name=name, type=integration.link.type, token_sha256=integration.link.token_sha256)
        converted[integration.id] = _apply_templates(plain, integration.templates)
    return converted


def _format_name(integration: shapes.GrafanaIntegration) -> str:
    printable = "".join(filter(str.isprintable, flatten_text(integration.title)))
    return printable.strip()[:MAX_NAME_CHARACTERS] or integration.id


def _apply_templates(integration: Integration, templates: Mapping[str, JsonValue]) -> Integration:
    """Return an integration with those of its grouping and resolve templates that are understood."""
    if integration.type in (*ALERTMANAGER_TYPES, SNS_TYPE):  # each of their alerts has its own identity and status
        return integration
    group_by = _parse_grouping_template(str(templates.get("grouping_key") or ""))
    resolve_when = _parse_resolve_template(str(templates.get("resolve_signal") or ""))
    return integration.updated({"group_by": group_by, "resolve_when": resolve_when})


def _parse_grouping_template(template: str) -> tuple[str, ...]:
    """Return the fields that a template prints, or none if it does anything else."""
    if len(template) > MAX_TEMPLATE_CHARACTERS or "{" in _PRINTED_FIELD.sub("", template):
        return ()
    return tuple(_format_path(printed["keys"]) for printed in _PRINTED_FIELD.finditer(template))


def _parse_resolve_template(template: str) -> dict[str, str]:
    """Return the field that a template compares with a text, and that text. Any other template gives nothing."""
    comparison = _COMPARISON.fullmatch(template.strip()) if len(template) <= MAX_TEMPLATE_CHARACTERS else None
    return {_format_path(comparison["keys"]): comparison["value"]} if comparison else {}


def _format_path(keys: str) -> str:
    return ".".join("".join(groups) for groups in _KEY.findall(keys))
