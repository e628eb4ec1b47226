"""Evaluates PromQL that a language model wrote.

The model can cite the result as evidence, so the result must come from stored samples rather than from the query text.
"""

import promql_parser as promql

from incident_commander.core.ports import QueryFailed
from incident_commander.core.telemetry import QueriedSeries, QueryResult

from ..json_api import ApiError
from .alert_rules.signals import OUTSIDE_SECONDS, build_series_count_query, check_size
from .client import PrometheusClient
from .expressions import (
    ExpressionRefused,
    list_expression_nodes,
    list_selectors,
    parse_untrusted_promql,
    restrict_expression,
)
from .pace import PrometheusGrid, ScrapePace

_FUNCTIONS = frozenset(
    {"rate", "irate", "increase", "delta", "idelta", "deriv", "changes", "resets", "abs", "ceil", "floor"}
    | {"sort", "sort_desc", "time", "timestamp"}
    | {f"histogram_{each}" for each in ("quantile", "fraction", "avg", "count", "sum", "stddev")}
    | {f"{each}_over_time" for each in ("avg", "min", "max", "sum", "count", "last", "present", "quantile", "stddev")}
)
"""The allowed functions, which only summarize samples.

Others, such as `vector`, `absent`, `clamp` and `label_replace`, can return a value or label that comes from the query
itself.
"""
_UNIT_FACTORS = frozenset((8, 60, 100, 1e3, 1e6, 1e9, 3600, 86400, 2**10, 2**20, 2**30))
_WHOLES = frozenset((1, 100))
_CONSTANTS = {"*": _UNIT_FACTORS, "/": _UNIT_FACTORS, "-": _WHOLES, "+": frozenset[int]()}
"""The constants allowed with each operator. Without this limit, `up * 0 + 97` would look like a measurement."""


async def evaluate_model_query(
    client: PrometheusClient, match: str, text: str, grid: PrometheusGrid, pace: ScrapePace
) -> QueryResult:
    """Run a query on a time grid, with the matchers in `match` added to every selector.

    Raises:
        QueryFailed: The query is not allowed, or the server returned no result.
    """
    try:
        expression = _measurement(text)
        query = restrict_expression(expression, match)
        if grid.empty:
            return QueryResult()
        size = await client.scalar(build_series_count_query(expression, match), grid.last, OUTSIDE_SECONDS)
        check_size(size.value, expression, pace)
        answer = await client.range(query, grid.first, grid.last, grid.step, OUTSIDE_SECONDS, is_exact=True)
    except ExpressionRefused as refusal:
        detail = f" The parser says: {refusal.__cause__}" if refusal.__cause__ else ""
        raise QueryFailed(f"The query was not run, because {refusal}.{detail}") from refusal
    except ApiError as error:
        raise QueryFailed(f"{error.reason.rstrip('.')}.") from error
    series = (QueriedSeries(each.labels, each.timestamps - pace.ahead, each.values) for each in answer.series)
    return QueryResult(tuple(each for each in series if each.values.size), grid.last - pace.ahead, answer.warnings)


def _measurement(text: str) -> promql.Expr:
    expression = parse_untrusted_promql(text)
    for part in list_expression_nodes(expression):
        if isinstance(part, promql.Call) and part.func.name not in _FUNCTIONS:
            raise ExpressionRefused(f"it uses {part.func.name}. Use selectors, rates, aggregations and comparisons")
        if isinstance(part, promql.BinaryExpr):
            _check_arithmetic(part)
    return expression


def _check_arithmetic(operation: promql.BinaryExpr) -> None:
    name, modifier = str(operation.op), operation.modifier
    if modifier and (modifier.fill_values.lhs is not None or modifier.fill_values.rhs is not None):
        raise ExpressionRefused("it fills in missing values")
    if name in ("^", "%", "atan2"):
        raise ExpressionRefused(f"it uses the operator {name}")
    for side in (operation.lhs, operation.rhs):
        if name in _CONSTANTS and not list_selectors(side):
            numbers = (each.val for each in list_expression_nodes(side) if isinstance(each, promql.NumberLiteral))
            if not _CONSTANTS[name].issuperset(numbers):
                raise ExpressionRefused(
                    "it calculates with a constant. A constant may only convert a unit, as in `* 100`"
                )
