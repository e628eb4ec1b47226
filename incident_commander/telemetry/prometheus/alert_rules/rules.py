"""Reads the rules of a Prometheus server, and finds the rule that raised an alert.

https://prometheus.io/docs/prometheus/latest/querying/api/#rules
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import promql_parser as promql
from pydantic import BaseModel

from incident_commander.core.alert import Alert
from incident_commander.telemetry.json_api import ApiError

from ..client import PrometheusClient
from ..expressions import ExpressionRefused, get_selector_metric, list_selectors, measure_lookback, parse_promql

_MAX_RECORDING_RULE_DEPTH = 3
"""The maximum depth to which nested recording rules are followed. kube-prometheus uses up to three levels."""


class _Active(BaseModel):
    labels: dict[str, str] = {}


class PrometheusRule(BaseModel):
    """An alerting or recording rule. `alerts` lists its pending and firing alerts."""

    type: str = ""
    name: str = ""
    query: str = ""
    labels: dict[str, str] | None = None
    alerts: list[_Active] | None = None


@dataclass(frozen=True, slots=True)
class PrometheusRules:
    """The rules of a server, or the error that occurred when they were requested."""

    rules: tuple[PrometheusRule, ...] = ()
    error: ApiError | None = None

    def of_alert(self, alert: Alert, linked: str) -> list[PrometheusRule]:
        """Return the rules that might have raised an alert. Several rules can have the same name.

        Args:
            linked: The expression in the alert's `generatorURL`, or an empty string if there is none.
        """
        named = [rule for rule in self.rules if rule.type == "alerting" and rule.name == alert.name]
        labelled = [rule for rule in named if _agree(_select_static_labels(rule.labels or {}), alert.labels)]
        active = [rule for rule in labelled if any(_agree(each.labels, alert.labels) for each in rule.alerts or ())]
        if not linked:
            return active or labelled
        same = _normal(linked)
        return [rule for rule in labelled or named if _normal(rule.query) == same] or active

    def read_by(self, expression: promql.Expr, depth: int = 0) -> tuple[tuple[str, ...], float]:
        """Return the metrics that an expression reads and how many seconds it looks back, following recording rules."""
        names = [name for name in dict.fromkeys(map(get_selector_metric, list_selectors(expression))) if name]
        recorded = self._recorded(names) if depth < _MAX_RECORDING_RULE_DEPTH else ()
        inner = [self.read_by(each, depth + 1) for each in recorded]
        every = dict.fromkeys((*names, *(name for read, _ in inner for name in read)))
        return tuple(every), measure_lookback(expression) + max((reach for _, reach in inner), default=0.0)

    def _recorded(self, names: list[str]) -> Iterator[promql.Expr]:
        queries = {rule.name: rule.query for rule in self.rules if rule.type == "recording" and rule.name in names}
        for query in queries.values():
            try:
                yield parse_promql(query)
            except ExpressionRefused:
                continue  # the recorded series can still be read; only the names behind it stay unknown


async def read_rules(client: PrometheusClient) -> PrometheusRules:
    """Fetch the server's rules. Errors are returned, not raised, because many compatible servers do not list rules."""
    if client.cloudwatch:
        return PrometheusRules()
    try:
        answer = await client.document("rules", _RulesAnswer)
    except ApiError as error:
        return PrometheusRules(error=error)
    return PrometheusRules(tuple(rule for group in answer.data.groups or () for rule in group.rules or ()))


def _select_static_labels(labels: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in labels.items() if "{{" not in value}


def _agree(own: Mapping[str, str], sent: Mapping[str, str]) -> bool:
    """Return whether all shared labels have equal values. Other labels might have been added or dropped in transit."""
    return all(sent.get(name, value) == value for name, value in own.items())


def _normal(text: str) -> str:
    try:
        return parse_promql(text).prettify()
    except ExpressionRefused:
        return text


class _Group(BaseModel):
    rules: list[PrometheusRule] | None = None


class _Groups(BaseModel):
    groups: list[_Group] | None = None


class _RulesAnswer(BaseModel):
    data: _Groups
