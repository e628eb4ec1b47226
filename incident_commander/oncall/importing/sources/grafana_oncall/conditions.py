"""Reads the common forms of Grafana OnCall's routing templates and regular expressions as conditions on labels."""

import ast
import re
from itertools import product

from incident_commander.oncall.importing.model import ImportedCondition

from ..conditions import Alternative, build_one_of_condition, build_pattern_condition, escape_re2_literal

MAX_ALTERNATIVES = 20
MAX_TEMPLATE_CHARACTERS = 2000

_EXPRESSION = re.compile(r"\s*\{\{-?(?P<expression>[^\\#]*?)-?\}\}\s*")
"""A template with a single expression. Without escapes and comments, Python's parser reads it as Jinja's does."""
_LABEL_HOLDERS = ("payload.commonLabels", "payload.groupLabels", "payload.labels", "payload.alerts.0.labels")
_WORDS = r"[A-Za-z0-9_/ -]+"
_PAIR = re.compile(
    rf"""(?:\.\*)? " (?P<label>[A-Za-z_][A-Za-z0-9_]*) " : (?:\ |\\s)[*+?]?
    " (?: (?P<value>{_WORDS}) | \((?:\?:)?(?P<values>{_WORDS}(?:\|{_WORDS})*)\) ) " (?:\.\*)?""",
    re.VERBOSE,
)
"""A search for a key and its value in the payload's JSON, such as `"severity": "(critical|high)"`."""
_NOT_LABELS = frozenset((
    "status", "state", "receiver", "version", "title", "message", "summary", "description", "fingerprint", "groupKey",
    "runbook", "runbook_url", "valueString",
))  # fmt: skip
"""The fields of Alertmanager's and Grafana's payloads, and the usual annotations."""
_SIMPLE_PATTERN = re.compile(r"(?P<start>\^?)(?P<body>(?:[A-Za-z0-9_/ -]|\.[*+]?|\([A-Za-z0-9_/ |-]+\))+)(?P<end>\$?)")
"""A regular expression that means the same to Python and to RE2."""


def parse_routing_regex(pattern: str, *, has_labels: bool) -> Alternative:
    """Read a regular expression that Grafana OnCall searches for in the JSON of the whole payload.

    Args:
        has_labels: Whether the payload has Alertmanager's format, in which a key is very likely a label.
    """
    if pattern in (".*", ".+", "."):
        return Alternative()
    pair = _PAIR.fullmatch(pattern.replace('\\"', '"'))
    if not has_labels or pair is None or pair["label"] in _NOT_LABELS:
        return Alternative(unknown=(pattern,))
    value = pair["value"] or pair["values"]
    return Alternative((ImportedCondition(label=pair["label"], operator="=" if pair["value"] else "=~", value=value),))


def parse_routing_template(template: str) -> list[Alternative]:
    """Read a Jinja template. It is parsed, but never evaluated."""
    not_understood = [Alternative(unknown=(template.strip(),))]
    found = _EXPRESSION.fullmatch(template) if len(template) <= MAX_TEMPLATE_CHARACTERS else None
    if found is None:
        return not_understood
    try:
        return _alternatives(ast.parse(f"({found['expression']})", mode="eval").body)
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return not_understood


def _alternatives(node: ast.expr) -> list[Alternative]:
    """Return an expression as alternatives. Raises ValueError if there are too many."""
    if not isinstance(node, ast.BoolOp):
        condition = _condition(node)
        return [Alternative((condition,)) if condition else Alternative(unknown=(ast.unparse(node),))]
    first, *others = map(_alternatives, node.values)
    for other in others:
        if isinstance(node.op, ast.Or):
            first = first + other
        else:
            first = [Alternative(a.conditions + b.conditions, a.unknown + b.unknown) for a, b in product(first, other)]
        if len(first) > MAX_ALTERNATIVES:
            raise ValueError("too many alternatives")
    return first


def _condition(node: ast.expr) -> ImportedCondition | None:
    match node:
        case ast.Compare(left, [ast.Eq() | ast.NotEq() as operator], [ast.Constant(str(value))]) if value:
            label = _label(left)
            return build_one_of_condition(label, [value], negated=isinstance(operator, ast.NotEq)) if label else None
        case ast.Compare(left, [ast.In() | ast.NotIn() as operator], [right]):
            return _membership(left, right, is_member=isinstance(operator, ast.In))
        case ast.BinOp(left, ast.BitOr(), ast.Call(ast.Name(function), [ast.Constant(str(pattern))], [])):
            return _search(_label(left), function, pattern)
    return None


def _membership(left: ast.expr, right: ast.expr, *, is_member: bool) -> ImportedCondition | None:
    if isinstance(right, ast.List | ast.Tuple):
        label, texts = _label(left), [_text(each) for each in right.elts]
        return build_one_of_condition(label, texts, negated=not is_member) if label and texts and all(texts) else None
    label, text = _label(right), _text(left)
    return (
        build_pattern_condition(label, f".*{escape_re2_literal(text)}.*", negated=not is_member)
        if label and text
        else None
    )


def _search(label: str, function: str, pattern: str) -> ImportedCondition | None:
    parts = _SIMPLE_PATTERN.fullmatch(pattern)
    if not label or parts is None or function not in ("regex_match", "regex_search"):
        return None
    before = "" if parts["start"] or function == "regex_match" else ".*"
    return build_pattern_condition(label, f"{before}{parts['body']}{'' if parts['end'] else '.*'}")


def _label(node: ast.expr) -> str:
    """Return the name of the alert's label that an expression reads, or an empty string."""
    *holder, name = _path(node)
    return name if ".".join(holder) in _LABEL_HOLDERS else ""


def _path(node: ast.expr) -> list[str]:
    match node:
        case ast.Name(name):
            return [name]
        case ast.Attribute(parent, name):
            return [*_path(parent), name]
        case ast.Subscript(parent, ast.Constant(key)):
            return [*_path(parent), str(key)]
        case ast.Call(ast.Attribute(parent, "get"), [ast.Constant(str(key)), *defaults], []) if all(
            ast.unparse(each) in ("{}", "''") for each in defaults
        ):
            return [*_path(parent), key]
    return [""]


def _text(node: ast.expr) -> str:
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""
