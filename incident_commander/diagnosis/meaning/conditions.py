"""Derives from a metric's name which condition it reports, and which statistic keeps that visible.

CloudWatch gives a metric no type, unit or help text. This module applies the `conditions` and `statistics` of
`grammar.toml` to what `infer_metric_measure` makes of the name.
"""

from collections.abc import Mapping

from .grammar import Measure, infer_metric_measure
from .lexicon import Condition, Statistic, apply_first_matching_rule, load_grammar


def infer_measure_from_name(name: str, labels: Mapping[str, str] | None = None, type: str = "") -> Measure:
    """Work out what a metric measures whose name, unlike an exporter's, does not begin with that of a program."""
    return infer_metric_measure(f"aws_{name}", labels, type)


def infer_metric_condition(measure: Measure) -> Condition | None:
    """Return the condition that a metric reports, or None if it is an ordinary measurement."""
    return apply_first_matching_rule(load_grammar().conditions, _tags(measure))


def choose_metric_statistic(measure: Measure) -> Statistic:
    """Return how the values of a metric within one period are best summarised."""
    return (
        apply_first_matching_rule(
            load_grammar().statistics, _tags(measure) | {f"condition:{infer_metric_condition(measure)}"}
        )
        or "mean"
    )


def _tags(measure: Measure) -> frozenset[str]:
    return measure.tags | {f"kind:{measure.kind}"}
