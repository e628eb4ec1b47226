"""Extracts the value that an alert rule compares with a threshold, and infers that value's unit.

The full expression of a rule returns data only while the alert is active. The extracted value also has data before and
after that period.
"""

import operator
import re
from collections.abc import Callable
from dataclasses import dataclass, replace

import promql_parser as promql

from ..expressions import get_selector_metric, list_expression_nodes
from ..families import RATE_UNITS, UNITS

_MIRRORED = {">": "<", ">=": "<=", "<": ">", "<=": ">=", "==": "==", "!=": "!="}
_ARITHMETIC: dict[str, Callable[[float, float], float]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "/": operator.truediv,
}
_SCALED_UNITS = {("ratio", 100.0): "percent", ("seconds", 1000.0): "ms"}
_RATES = ("rate", "irate", "deriv")
_COUNTS = ("changes", "resets", "count_over_time")
_KEEP_UNIT = re.compile(
    r"(avg|min|max|last|quantile)_over_time|abs|ceil|floor|round|clamp.*|i?delta|increase|predict_linear"
    r"|histogram_quantile|label_.*"
)
_FAILURES = re.compile(r"error|fail|exception|timeout|reject|drop|(code|status)\w*(=~?\"\W*[45]|!)", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Bound:
    """One comparison, written with the value on the left. `limit` is a number, or the expression on the right."""

    comparison: str
    limit: float | promql.Expr


@dataclass(frozen=True, slots=True)
class AlertRuleCondition:
    """A value and the comparisons that trigger an alert on it. There can be up to two comparisons, as in `3 <= x < 20`.

    Attributes:
        bounds: The comparisons, outermost first.
        counts_series: Whether the rule uses `absent`, in which case the value is the number of matching series.
    """

    value: promql.Expr
    bounds: tuple[Bound, ...] = ()
    counts_series: bool = False

    @property
    def unit(self) -> str:
        """The value's unit, inferred from its metric names and operations, or an empty string if it is unclear."""
        return _unit(self.value)

    @property
    def is_zero_if_missing(self) -> bool:
        """Whether an empty result means zero.

        This is true for a count, and for a failure counter that does not exist yet.
        """
        if not any(bound.comparison in (">", ">=") for bound in self.bounds) or self.unit in ("seconds", "ms"):
            return False
        parts = list_expression_nodes(self.value)
        if any(isinstance(part, promql.AggregateExpr) and str(part.op) == "count" for part in parts):
            return True
        calls = (part for part in parts if isinstance(part, promql.Call))
        first = next((call for call in calls if call.func.name in ("rate", "irate", "increase")), None)
        return first is not None and _FAILURES.search(first.prettify()) is not None


def extract_rule_conditions(expression: promql.Expr) -> list[AlertRuleCondition]:
    """Return the conditions under which a rule fires, from left to right. Only a rule with `or` has several."""
    expression = _bare(expression)
    if isinstance(expression, promql.Call) and expression.func.name in ("absent", "absent_over_time"):
        looked_for = expression.args[0].prettify()
        present = looked_for if expression.func.name == "absent" else f"count_over_time({looked_for})"
        return [
            AlertRuleCondition(promql.parse(f"count({present}) or vector(0)"), (Bound("==", 0.0),), counts_series=True)
        ]
    if not isinstance(expression, promql.BinaryExpr):
        return [AlertRuleCondition(expression)]
    name, modifier = str(expression.op), expression.modifier
    if name in _MIRRORED and not (modifier and modifier.return_bool):
        return _parse_comparison(expression)
    left = extract_rule_conditions(expression.lhs)
    if name == "or":
        either = [each for each in (*left, *extract_rule_conditions(expression.rhs)) if each.bounds]
        return either or [AlertRuleCondition(expression)]
    if name == "and" and not left[0].bounds and (right := extract_rule_conditions(expression.rhs))[0].bounds:
        return right
    # `(x > 5) * on (instance) group_left (nodename) node_uname_info` only adds labels to the alert.
    adds_labels = modifier is not None and modifier.card == promql.VectorMatchCardinality.ManyToOne and left[0].bounds
    return left if name in ("and", "unless") or adds_labels else [AlertRuleCondition(expression)]


def _parse_comparison(comparison: promql.BinaryExpr) -> list[AlertRuleCondition]:
    name, value, limit = str(comparison.op), comparison.lhs, comparison.rhs
    if _is_scalar(value):
        name, value, limit = _MIRRORED[name], limit, value
    number = _constant(limit)
    bound = Bound(name, limit if number is None else number)
    inner = extract_rule_conditions(value)
    if not all(each.bounds for each in inner):
        return [AlertRuleCondition(value, (bound,))]
    return [each if each.counts_series else replace(each, bounds=(bound, *each.bounds)) for each in inner]


def _bare(expression: promql.Expr) -> promql.Expr:
    return _bare(expression.expr) if isinstance(expression, promql.ParenExpr) else expression


def _is_scalar(expression: promql.Expr) -> bool:
    match expression:
        case promql.ParenExpr() | promql.UnaryExpr():
            return _is_scalar(expression.expr)
        case promql.BinaryExpr():
            return _is_scalar(expression.lhs) and _is_scalar(expression.rhs)
        case promql.Call():
            return bool(expression.func.return_type == promql.ValueType.Scalar)
    return isinstance(expression, promql.NumberLiteral)


def _constant(expression: promql.Expr) -> float | None:
    """Evaluate constant arithmetic such as `14.4 * 0.001`. Return None for any other expression."""
    expression = _bare(expression)
    if isinstance(expression, promql.NumberLiteral):
        return expression.val
    if isinstance(expression, promql.BinaryExpr) and str(expression.op) in _ARITHMETIC:
        left, right = _constant(expression.lhs), _constant(expression.rhs)
        if left is not None and right:
            return _ARITHMETIC[str(expression.op)](left, right)
    return None


def _unit(expression: promql.Expr) -> str:
    match expression:
        case promql.ParenExpr() | promql.UnaryExpr() | promql.SubqueryExpr():
            return _unit(expression.expr)
        case promql.MatrixSelector():
            return _unit(expression.vector_selector)
        case promql.VectorSelector():
            name = get_selector_metric(expression)
            if name.endswith("_count") or ":" in name:  # a recording rule's name says nothing certain about its unit
                return ""
            return UNITS.get(re.sub(r"_(total|sum|bucket)$", "", name).rpartition("_")[2], "")
        case promql.AggregateExpr():
            return "count" if str(expression.op) == "count" else _unit(expression.expr)
        case promql.Call():
            return _unit_of_call(expression)
        case promql.BinaryExpr():
            return _unit_of_arithmetic(expression)
    return ""


def _unit_of_call(call: promql.Call) -> str:
    name = call.func.name
    if name == "time":
        return "seconds"
    if name in _COUNTS:
        return "count"
    inner = next((each for each in call.args if not _is_scalar(each)), None)
    if inner is None:
        return ""
    if name == "histogram_quantile":
        return _unit_of_first_metric(inner)
    if name in _RATES:
        return RATE_UNITS.get(_unit(inner), "per_second")
    return _unit(inner) if _KEEP_UNIT.fullmatch(name) else ""


def _unit_of_arithmetic(expression: promql.BinaryExpr) -> str:
    name, left, right = str(expression.op), expression.lhs, expression.rhs
    factor, scaled = _factor_of(expression)
    if factor is not None:
        return _SCALED_UNITS.get((_unit(scaled), factor), "")
    if name == "/" and _constant(left) is None and _constant(right) is None:
        # PromQL reads `100 * used / limit` as `(100 * used) / limit`.
        factor, dividend = _factor_of(left)
        unit = _unit_of_quotient(dividend, right)
        return unit if factor is None else _SCALED_UNITS.get((unit, factor), "")
    return "" if name in ("*", "/", "%", "^") else _unit(left) or _unit(right)


def _factor_of(expression: promql.Expr) -> tuple[float | None, promql.Expr]:
    """Split a product into its constant factor and the rest. Any other expression has no factor."""
    product = _bare(expression)
    if isinstance(product, promql.BinaryExpr) and str(product.op) == "*":
        for constant, rest in ((product.lhs, product.rhs), (product.rhs, product.lhs)):
            if (factor := _constant(constant)) is not None:
                return factor, rest
    return None, expression


def _unit_of_quotient(dividend: promql.Expr, divisor: promql.Expr) -> str:
    if _first_metric(dividend).endswith("_sum") and _first_metric(divisor).endswith("_count"):
        return _unit_of_first_metric(dividend)
    return "ratio" if _unit(dividend) == _unit(divisor) else ""


def _first_metric(expression: promql.Expr) -> str:
    return next(
        (
            get_selector_metric(part)
            for part in list_expression_nodes(expression)
            if isinstance(part, promql.VectorSelector)
        ),
        "",
    )


def _unit_of_first_metric(expression: promql.Expr) -> str:
    return next(
        (_unit(part) for part in list_expression_nodes(expression) if isinstance(part, promql.VectorSelector)), ""
    )
