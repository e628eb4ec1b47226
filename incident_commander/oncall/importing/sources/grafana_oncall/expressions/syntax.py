"""Reads the part of Jinja's grammar that routes use: text, expressions, `if` and `set`. No template is ever run.

https://jinja.palletsprojects.com/en/stable/extensions/#ast
"""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

lazy from jinja2 import Environment, TemplateSyntaxError, nodes

_COMPARISONS = {"eq": "==", "ne": "!=", "lt": "<", "lteq": "<=", "gt": ">", "gteq": ">=", "in": "in"}


class SyntaxNode(NamedTuple):
    """A part of a template. `value` is a constant, or the name of a variable, attribute, filter, test or operator."""

    kind: str
    value: Any = None
    parts: tuple[SyntaxNode, ...] = ()


def parse_template(template: str) -> tuple[SyntaxNode, ...]:
    """Return a template's statements. Raises ValueError if it is invalid, or has any other kind of statement."""
    try:
        return tuple(_convert_statements(Environment().parse(template).body))
    except TemplateSyntaxError as error:
        raise ValueError(error.message) from error


def _convert_statements(statements: Iterable[nodes.Node]) -> Iterator[SyntaxNode]:
    for statement in statements:
        match statement:
            case nodes.Output():
                yield from (_build_node("output", None, printed) for printed in statement.nodes)
            case nodes.Assign(target=nodes.Name(name=name)):
                yield _build_node("set", name, statement.node)
            case nodes.If(elif_=[second, *later]):
                rest = nodes.If(second.test, second.body, later, statement.else_)
                yield _build_if(statement, [rest])
            case nodes.If():
                yield _build_if(statement, statement.else_)
            case _:
                raise ValueError(f"the statement {type(statement).__name__} is not supported")


def _build_if(statement: nodes.If, otherwise: Iterable[nodes.Node]) -> SyntaxNode:
    blocks = (SyntaxNode("block", parts=tuple(_convert_statements(body))) for body in (statement.body, otherwise))
    return SyntaxNode("if", parts=(_convert_expression(statement.test), *blocks))


def _build_node(kind: str, value: object, *parts: nodes.Node | None) -> SyntaxNode:
    return SyntaxNode(kind, value, tuple(map(_convert_expression, parts)))


def _convert_expression(node: nodes.Node | None) -> SyntaxNode:
    """Return an expression's node. One of the kind `other` has a result that cannot be worked out."""
    match node:
        case None:
            return SyntaxNode("undefined")
        case nodes.Const(value=constant) | nodes.TemplateData(data=constant):
            return SyntaxNode("constant", constant)
        case nodes.Neg(node=nodes.Const(value=int(number) | float(number))):
            return SyntaxNode("constant", -number)
        case nodes.Dict(items=[]):
            return SyntaxNode("constant", {})
        case nodes.List() | nodes.Tuple():
            return _build_node("list", None, *node.items)
        case nodes.Name():
            return SyntaxNode("name", node.name)
        case nodes.Getattr():
            return _build_node("attribute", node.attr, node.node)
        case nodes.Getitem():
            return _build_node("item", None, node.node, node.arg)
        case nodes.Not():
            return _build_node("not", None, node.node)
        case nodes.And() | nodes.Or():
            return _build_node(node.operator, None, node.left, node.right)
        case nodes.CondExpr():
            return _build_node("choice", None, node.test, node.expr1, node.expr2)
        case nodes.Compare(ops=[nodes.Operand(op="notin", expr=right)]):
            return SyntaxNode("not", parts=(_build_node("compare", "in", node.expr, right),))
        case nodes.Compare(ops=[comparison]):
            return _build_node("compare", _COMPARISONS[comparison.op], node.expr, comparison.expr)
        case nodes.Filter(dyn_args=None, dyn_kwargs=None):
            return _build_node("filter", node.name, node.node, *node.args, *node.kwargs)
        case nodes.Test(dyn_args=None, dyn_kwargs=None):
            return _build_node("test", node.name, node.node, *node.args, *node.kwargs)
        case nodes.Call(node=nodes.Getattr() as method, dyn_args=None, dyn_kwargs=None):
            return _build_node("method", method.attr, method.node, *node.args, *node.kwargs)
    return _build_node("other", None, *node.iter_child_nodes())
