"""The unit of an alert's value follows from its rule, however the rule's factors are arranged."""

import promql_parser as promql
import pytest

from incident_commander.telemetry.prometheus.alert_rules.conditions import extract_rule_conditions


@pytest.mark.parametrize(
    ("rule", "unit"),
    [
        ("connections / max_connections > 0.8", "ratio"),
        ("100 * connections / max_connections > 80", "percent"),
        ("connections * 100 / max_connections > 80", "percent"),
        ("100 * (connections / max_connections) > 80", "percent"),
        ("100 * used_bytes / size_bytes > 80", "percent"),
        ("1000 * rate(wait_seconds_sum[5m]) / rate(wait_seconds_count[5m]) > 250", "ms"),
        ("8 * connections / max_connections > 6", ""),
        ("connections / 100 > 1", ""),
    ],
)
def test_a_factor_of_the_dividend_scales_the_whole_quotient(rule, unit):
    (condition,) = extract_rule_conditions(promql.parse(rule))
    assert condition.unit == unit
