"""Evaluates PromQL as Prometheus 2 does, at all the times of a query at once."""

import json
import re
from collections.abc import Callable, Sequence
from datetime import timedelta
from functools import lru_cache

import numpy as np
import promql_parser as parser

from . import aggregations, functions, over_time
from .operators import Operation
from .storage import Matcher, Storage, Windows
from .vectors import NAME, QueryError, Unsupported, Vector, only, without

Value = Vector | Windows | np.ndarray | str
Evaluation = Callable[[Storage, np.ndarray], Value]
"""Computes an expression's value at the given times, which are in milliseconds."""

_OPERATORS = {"MatchOp.Equal": "=", "MatchOp.NotEqual": "!=", "MatchOp.Re": "=~", "MatchOp.NotRe": "!~"}
_MANY = {"VectorMatchCardinality.ManyToOne": "left", "VectorMatchCardinality.OneToMany": "right"}
_STRING = re.compile(r""""(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`([^`]*)`""")
_DEFAULT_SUBQUERY_STEP_MS = 15_000
"""The evaluation interval of the lab's systems."""


def evaluate(query: str, storage: Storage, times: np.ndarray) -> Value:
    """Return the value of a query at each of the times, which are in milliseconds.

    Raises:
        QueryError: Prometheus would refuse the query.
        Unsupported: The query uses something that is not implemented.
    """
    with np.errstate(all="ignore"):
        return _compiled(query)(storage, times)


@lru_cache(maxsize=4096)
def matchers_of(selector: str) -> Sequence[Matcher]:
    """Return the matchers of a series selector. Raise QueryError if it is not one."""
    if not isinstance(parsed := _parsed(selector), parser.VectorSelector):
        raise QueryError(f"{selector!r} is not a series selector", "bad_data")
    return _matchers(parsed)


@lru_cache(maxsize=4096)
def _compiled(query: str) -> Evaluation:
    return _compile(_parsed(query))


def _parsed(query: str) -> parser.Expr:
    # The parser reads escape sequences in raw strings too, which Prometheus does not.
    quoted = _STRING.sub(lambda text: text[0] if text[1] is None else json.dumps(text[1], ensure_ascii=False), query)
    try:
        return parser.parse(quoted)
    except ValueError as error:
        raise QueryError(f"parse error: {error}", "bad_data") from error


def _compile(node: parser.Expr) -> Evaluation:
    match node:
        case parser.ParenExpr():
            return _compile(node.expr)
        case parser.NumberLiteral(val=number):
            return lambda storage, times: np.full(len(times), number)
        case parser.StringLiteral(val=text):
            return lambda storage, times: text
        case parser.VectorSelector():
            return _selector(node)
        case parser.MatrixSelector():
            return _range_selector(node)
        case parser.SubqueryExpr():
            return _subquery(node)
        case parser.UnaryExpr():
            inner, negation = _compile(node.expr), Operation("*")
            return lambda storage, times: negation.apply(inner(storage, times), np.full(len(times), -1.0))
        case parser.BinaryExpr():
            operation, left, right = _operation(node), _compile(node.lhs), _compile(node.rhs)
            return lambda storage, times: operation.apply(left(storage, times), right(storage, times))
        case parser.AggregateExpr():
            return _aggregation(node)
        case parser.Call():
            return _call(node.func.name, node.args)
    raise Unsupported(f"the expression {node}")


def _matchers(node: parser.VectorSelector) -> list[Matcher]:
    if node.matchers.or_matchers:
        raise QueryError('parse error: unexpected identifier "or" in label matching', "bad_data")
    named = [(NAME, "=", node.name)] if node.name else []
    return named + [(each.name, _OPERATORS[str(each.op)], each.value) for each in node.matchers.matchers]


def _milliseconds(duration: timedelta | None) -> int:
    return round(duration.total_seconds() * 1000) if duration else 0


def _shift(node: parser.VectorSelector | parser.SubqueryExpr) -> Callable[[np.ndarray], np.ndarray]:
    """Return a function that applies the `offset` and `@` modifiers to the evaluation times."""
    offset = _milliseconds(node.offset)
    if node.at is None:
        return lambda times: times - offset
    if node.at.at is None:
        raise Unsupported(f"the modifier {node.at}")
    fixed = round(node.at.at.timestamp() * 1000)
    return lambda times: np.full(len(times), fixed - offset)


def _selector(node: parser.VectorSelector, *, timestamps: bool = False) -> Evaluation:
    matchers, shift = _matchers(node), _shift(node)
    return lambda storage, times: storage.latest(matchers, shift(times), timestamps=timestamps)


def _range_selector(node: parser.MatrixSelector) -> Evaluation:
    matchers, shift, length = _matchers(node.vector_selector), _shift(node.vector_selector), _milliseconds(node.range)

    def windows(storage: Storage, times: np.ndarray) -> Windows:
        ends = shift(times)
        return Windows(*storage.between(matchers, ends[0] - length, ends[-1]), ends, length)

    return windows


def _subquery(node: parser.SubqueryExpr) -> Evaluation:
    inner, shift, length = _compile(node.expr), _shift(node), _milliseconds(node.range)
    step = _milliseconds(node.step) or _DEFAULT_SUBQUERY_STEP_MS

    def windows(storage: Storage, times: np.ndarray) -> Windows:
        ends = shift(times)
        steps = np.arange(-((length - ends[0]) // step) * step, ends[-1] + 1, step)
        return Windows(inner(storage, steps) if steps.size else Vector.of((), 0), steps, ends, length)

    return windows


def _operation(node: parser.BinaryExpr) -> Operation:
    if (modifier := node.modifier) is None:
        return Operation(str(node.op))
    if (modifier.fill_values.lhs, modifier.fill_values.rhs) != (None, None):
        raise Unsupported("the fill modifier")
    matching = modifier.matching
    return Operation(
        str(node.op),
        as_bool=modifier.return_bool,
        on=matching is not None and matching.type == parser.LabelModifierType.Include,
        labels=tuple(matching.labels) if matching else (),
        many=_MANY.get(str(modifier.card), ""),
        copied=tuple(modifier.group_labels or ()),
    )


def _aggregation(node: parser.AggregateExpr) -> Evaluation:
    operator, inner, modifier = str(node.op), _compile(node.expr), node.modifier
    if operator not in aggregations.OPERATORS:
        raise Unsupported(f"the aggregation {operator}")
    parameter = _compile(node.param) if node.param else None
    names = tuple(modifier.labels) if modifier else ()
    leaves_out = modifier is not None and modifier.type == parser.AggModifierType.Without

    def grouping(labels: dict[str, str]) -> dict[str, str]:
        return without(labels, NAME, *names) if leaves_out else only(labels, *names)

    return lambda storage, times: aggregations.aggregate(
        operator, inner(storage, times), grouping, parameter(storage, times) if parameter else None
    )


def _call(name: str, nodes: list[parser.Expr]) -> Evaluation:
    if name == "time":
        return lambda storage, times: times / 1000
    if name == "timestamp":
        return _timestamp(_unwrapped(nodes[0]))
    if name in ("absent", "absent_over_time"):
        return _absent(_unwrapped(nodes[0]), _compile(nodes[0]) if name == "absent" else _call("last_over_time", nodes))
    if name in functions.DATE_PARTS and not nodes:
        return _compiled(f"{name}(vector(time()))")
    arguments = [_compile(each) for each in nodes]
    if name in functions.FUNCTIONS:
        return lambda storage, times: functions.FUNCTIONS[name](*(each(storage, times) for each in arguments))
    if name in over_time.FUNCTIONS:
        arguments = arguments[::-1] if name == "quantile_over_time" else arguments
        return lambda storage, times: over_time.over_time(name, *(each(storage, times) for each in arguments))
    raise Unsupported(f"the function {name}")


def _unwrapped(node: parser.Expr) -> parser.Expr:
    return _unwrapped(node.expr) if isinstance(node, parser.ParenExpr) else node


def _timestamp(node: parser.Expr) -> Evaluation:
    """Return the times of a selector's samples. The samples of any other expression have the evaluation time."""
    is_selector = isinstance(node, parser.VectorSelector)
    inner = _selector(node, timestamps=True) if is_selector else _compile(node)

    def timestamps(storage: Storage, times: np.ndarray) -> Vector:
        vector = inner(storage, times)
        return vector.computed(vector.values if is_selector else np.broadcast_to(times / 1000, vector.values.shape))

    return timestamps


def _absent(node: parser.Expr, inner: Evaluation) -> Evaluation:
    node = node.vector_selector if isinstance(node, parser.MatrixSelector) else node
    matchers = _matchers(node) if isinstance(node, parser.VectorSelector) else []
    names = [name for name, _, _ in matchers]
    labels = {name: value for name, how, value in matchers if how == "=" and value and names.count(name) == 1}

    def absent(storage: Storage, times: np.ndarray) -> Vector:
        missing = ~inner(storage, times).present.any(axis=0)
        return Vector.of([(without(labels, NAME), np.ones(len(times)), missing)], len(times))

    return absent
