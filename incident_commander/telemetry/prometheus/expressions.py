"""Parses PromQL, restricts it to an environment, and refuses expressions from outside that could cost too much.

Expressions are written with `prettify`, never with `str`, which does not escape quotes in label values.
"""

import json
import re
from datetime import timedelta
from urllib.parse import parse_qs

import promql_parser as promql

LONGEST_RULE = 8000
"""The most characters in any expression."""
LONGEST_OUTSIDE = 2000
"""The most characters in an expression from outside. The rules of kube-prometheus have less than half as many."""
MOST_OPERATORS, MOST_OPERATORS_OUTSIDE = 60, 30
"""The most operators and parentheses. They are counted before parsing, because the time and memory that the parser
needs grow with the cube of an expression's depth: a thousand parentheses exhaust the memory."""
MOST_SELECTORS = 10
"""The most selectors in an expression from outside. A burn-rate rule with two windows has up to eight."""
LONGEST_RANGE = timedelta(hours=6)
"""How far back an expression from outside may read for one value: the range of the usual disk forecast."""
LONGEST_OFFSET = timedelta(days=7)
"""Enough to compare with the same time of last week."""
SHORTEST_SUBQUERY_STEP = timedelta(seconds=10)
"""A shorter step would evaluate the inner query more often than targets are scraped."""

_REFUSED = frozenset({"count_values", "label_join", "info"})
"""The first two can make any number or size of labels; `info` reads series that no selector restricts."""
_MOST_REPLACEMENTS = 3
"""The most `$1` in all calls of `label_replace`: each can double the length of a label."""
_TEXT = re.compile(r"""(["'])(?:(?!\1)[^\\]|\\.)*\1""", re.DOTALL)
_OPERATOR = re.compile(r"[-+*/%^<>(\[]|[=!]=|(?:and|or|unless|atan2)(?![\w:])", re.IGNORECASE)
_EXPLORE_QUERY = re.compile(r'"expr"\s*:\s*("(?:[^"\\]|\\.)*")')


class Refused(ValueError):
    """An expression is not evaluated. The message completes the sentence "it was not evaluated, because ..."."""


def parsed(text: str, longest: int = LONGEST_RULE, most_operators: int = MOST_OPERATORS) -> promql.Expr:
    """The syntax tree of an expression.

    Raises:
        Refused: it is too long, or is not PromQL.
    """
    if len(text) > longest:
        raise Refused(f"it has {len(text):,} characters, and the limit is {longest:,}")
    code = _TEXT.sub(" ", text)
    # In a comment or a raw string, a quote starts no text, so nothing can be left out safely.
    if (count := len(_OPERATOR.findall(text if "#" in code or "`" in code else code))) > most_operators:
        raise Refused(f"it has {count:,} operators and parentheses, and the limit is {most_operators}")
    try:
        return promql.parse(text)
    except (ValueError, OverflowError) as error:
        raise Refused("it is not standard PromQL") from error


def expression_in(generator_url: str) -> str:
    """The expression in a link to the graph page of Prometheus or to Grafana's Explore; empty if there is none."""
    fields = parse_qs(generator_url.partition("?")[2].partition("#")[0])
    if "g0.expr" in fields:
        return fields["g0.expr"][0]
    found = _EXPLORE_QUERY.search("".join((*fields.get("left", ()), *fields.get("panes", ()))))
    try:
        return str(json.loads(found[1])) if found else ""
    except json.JSONDecodeError:
        return found[1] if found else ""  # it is then refused as not being PromQL


def parts_of(expression: promql.Expr) -> list[promql.Expr]:
    """All nodes of an expression, the outer ones first."""
    parts: list[promql.Expr] = []
    promql.walk(expression, parts.append)
    return parts


def selectors_of(expression: promql.Expr) -> list[promql.VectorSelector]:
    """The selectors of an expression, from left to right."""
    return [part for part in parts_of(expression) if isinstance(part, promql.VectorSelector)]


def name_of(selector: promql.VectorSelector) -> str:
    """The one metric that a selector reads; empty if it may read several."""
    exact = (each for each in selector.matchers.matchers if each.op == promql.MatchOp.Equal)
    return selector.name or next((each.value for each in exact if each.name == "__name__"), "")


def reach_of(expression: promql.Expr) -> float:
    """The seconds before its time that a value covers: the longest range, plus that of the longest subquery."""
    parts = parts_of(expression)
    ranges = [part.range for part in parts if isinstance(part, promql.MatrixSelector)]
    subqueries = [part.range for part in parts if isinstance(part, promql.SubqueryExpr) and part.range]
    return (max(ranges, default=timedelta()) + max(subqueries, default=timedelta())).total_seconds()


def restricted(expression: promql.Expr, match: str) -> str:
    """The expression as a query, with the matchers of `match` added to every selector.

    Raises:
        Refused: `match` is not a list of matchers, or a selector could not be restricted.
    """
    added = selectors_of(parsed(f"any{{{match}}}"))[0].matchers.matchers

    def with_matchers(part: promql.Expr) -> promql.Expr | None:
        if not isinstance(part, promql.VectorSelector):
            return None
        if part.matchers.or_matchers:
            raise Refused("a selector contains `or`")
        # The library does not write a changed selector, so a new one is parsed.
        own, bare = part.prettify(), not part.matchers.matchers
        name = part.name or ""
        return parsed(f"{name}{{{match}}}{own.removeprefix(name)}" if bare else own.replace("{", f"{{{match},", 1))

    query = promql.transform(expression, post_visit=with_matchers).prettify()
    # The text that is sent is checked, so that the restriction does not depend on how the library writes a tree.
    needed = {(str(each.op), each.name, each.value) for each in added}
    for selector in selectors_of(parsed(query, 2 * len(query), 2 * MOST_OPERATORS)):
        if not needed <= {(str(each.op), each.name, each.value) for each in selector.matchers.matchers}:
            raise Refused("a selector could not be restricted to this environment")
    return query


def parsed_from_outside(text: str) -> promql.Expr:
    """The syntax tree of an expression that anyone who can send an alert may have written.

    Raises:
        Refused: it is not PromQL, or it exceeds a limit.
    """
    expression = parsed(text, LONGEST_OUTSIDE, MOST_OPERATORS_OUTSIDE)
    parts, selectors = parts_of(expression), selectors_of(expression)
    if not 1 <= len(selectors) <= MOST_SELECTORS:
        raise Refused(f"it has {len(selectors)} selectors, and 1 to {MOST_SELECTORS} are allowed")
    if not all(map(name_of, selectors)):
        raise Refused("a selector has no metric name")
    if reach_of(expression) > LONGEST_RANGE.total_seconds():
        raise Refused(f"it reads a range of more than {promql.display_duration(LONGEST_RANGE)}")
    for part in parts:
        _check_part(part)
    texts = (part.val for part in parts if isinstance(part, promql.StringLiteral))
    if sum(text.count("$") for text in texts) > _MOST_REPLACEMENTS:
        raise Refused(f"it copies labels more than {_MOST_REPLACEMENTS} times")
    return expression


def _check_part(part: promql.Expr) -> None:
    if isinstance(part, promql.Call | promql.AggregateExpr):
        name = part.func.name if isinstance(part, promql.Call) else str(part.op)
        if name in _REFUSED:
            raise Refused(f"it uses {name}")
    if isinstance(part, promql.VectorSelector | promql.SubqueryExpr):
        if part.at is not None:
            raise Refused("it uses the @ modifier")
        if part.offset is not None and not timedelta() <= part.offset <= LONGEST_OFFSET:
            raise Refused(f"it has an offset that is negative or more than {LONGEST_OFFSET.days} days")
    if isinstance(part, promql.SubqueryExpr):
        if any(isinstance(inner, promql.SubqueryExpr) for inner in parts_of(part.expr)):
            raise Refused("it has a subquery inside a subquery")
        if part.step is not None and part.step < SHORTEST_SUBQUERY_STEP:
            raise Refused(f"a subquery has a step of less than {SHORTEST_SUBQUERY_STEP.seconds} s")
