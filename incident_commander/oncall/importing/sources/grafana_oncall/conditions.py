"""Converts the template or regular expression of a route in Grafana OnCall to conditions on the alert's payload."""

import re
from typing import NamedTuple

from incident_commander.alerts.grafana_oncall.sent_payload import GROUPED_TYPES
from incident_commander.core.oncall.matchers import LabelMatcher
from incident_commander.oncall.importing.model import ImportedCondition
from incident_commander.oncall.payload_fields import MAX_FILTERS, PayloadField

from ..conditions import Alternative, build_one_of_condition, build_pattern_condition, escape_re2_literal
from .expressions.logic import UNKNOWN, FieldCheck, Formula, Term, combine_values
from .expressions.operations import OPAQUE, JinjaOperations
from .expressions.patterns import convert_python_pattern
from .expressions.templates import TemplateReader

MAX_ALTERNATIVES = 20
"""How many routes one route may become before they are too many to review."""
MAX_EXPRESSION_CHARACTERS = 2000
"""Grafana OnCall stores at most 1,024 characters, so this leaves room for a later version."""

_NEVER_MATCHES = "Its template is never true, so the route was left out."
_ASSUMED_LABELS = (
    "Its template reads `labels`, whose definitions Grafana OnCall's API does not show. The route assumes that each "
    "one is the alert's label of the same name."
)
_LEGACY_FIELDS = ("labels", "annotations")
"""The fields that a group's payload has only in a legacy integration. The API does not say which ones are legacy."""
_NEGATION = re.compile(r"\bnot\b|!=|\(\?!")
_NAME_AND_TEXT = re.compile(
    r"""[."'](?P<name>[A-Za-z_][\w-]*)["'\]),\s\\]*(?:\|[\w\s|]*)?"""  # a field's name, its default and its filters
    r"""(?:==|:)[\s\\s*]*?["'](?P<text>[\w ./-]+)["'\\]"""
)
_FIELD = re.compile(r"\bpayload((?:\.\w+\b(?!\())+)")
_QUOTED = re.compile(r"""(["'])(.*?)\1""")


class RouteExpression(NamedTuple):
    """A converted expression.

    Attributes:
        suggestion: Matchers that probably mean the same as an expression that was not fully understood.
        caveat: What the report must say about the conversion, if anything.
    """

    alternatives: list[Alternative]
    suggestion: str = ""
    caveat: str = ""


def parse_routing_regex(pattern: str) -> RouteExpression:
    """Convert a regular expression that Grafana OnCall searches for in the JSON of the whole payload."""
    if pattern in (".*", ".+", "."):
        return RouteExpression([Alternative()])
    try:
        _require_short(pattern)
        parts = convert_python_pattern(pattern, from_start=False, is_json=True)
    except ValueError, RecursionError:
        return _convert_formula(((UNKNOWN,),), pattern)
    checks = tuple(FieldCheck(PayloadField(), expression, is_pattern=True, holds=holds) for expression, holds in parts)
    return _convert_formula((checks,), pattern)


def parse_routing_template(template: str, integration_type: str) -> RouteExpression:
    """Convert a Jinja template. It is parsed, but never rendered."""
    is_group = integration_type in GROUPED_TYPES
    reader = TemplateReader(JinjaOperations(is_group), labels=PayloadField(("commonLabels",)) if is_group else OPAQUE)
    try:
        _require_short(template)
        formula = combine_values(reader.read(template))
    except ValueError, OverflowError, RecursionError:
        formula = ((UNKNOWN,),)
    is_doubt_lost = not reader.is_understood and not any(UNKNOWN in term for term in formula)
    if is_doubt_lost or len(formula) > MAX_ALTERNATIVES or (is_group and _reads_legacy_fields(formula)):
        formula = ((UNKNOWN,),)
    converted = _convert_formula(formula, template.strip())
    if not formula:
        return converted._replace(caveat=_NEVER_MATCHES)
    if is_group and "labels" in reader.names:
        return converted._replace(caveat=_ASSUMED_LABELS)
    return converted


def _reads_legacy_fields(formula: Formula) -> bool:
    paths = (check.field.path for term in formula for check in term)
    return any(path and path[0] in _LEGACY_FIELDS for path in paths)


def _require_short(expression: str) -> None:
    if len(expression) > MAX_EXPRESSION_CHARACTERS:
        raise ValueError("the expression is too long")


def _convert_formula(formula: Formula, expression: str) -> RouteExpression:
    alternatives = [_convert_term(term, expression) for term in formula]
    is_exact = not any(alternative.unknown for alternative in alternatives)
    return RouteExpression(alternatives, "" if is_exact else _suggest_matchers(expression[:MAX_EXPRESSION_CHARACTERS]))


def _convert_term(term: Term, expression: str) -> Alternative:
    conditions = [_convert_check(check) for check in term]
    return Alternative(tuple(filter(None, conditions)), (expression,) if None in conditions else ())


def _convert_check(check: FieldCheck) -> ImportedCondition | None:
    if check == UNKNOWN or len(check.field.filters) > MAX_FILTERS:
        return None
    if check.is_pattern:
        return build_pattern_condition(str(check.field), check.value, negated=not check.holds)
    return build_one_of_condition(str(check.field), [check.value], negated=not check.holds)


def _suggest_matchers(expression: str) -> str:
    """Guess a matcher from the names and texts in an expression that was not understood.

    An expression with a negation may exclude the texts that it mentions, so only its first field is used.
    """
    is_positive = not _NEGATION.search(expression)
    if is_positive and (pair := _NAME_AND_TEXT.search(expression)):
        return str(LabelMatcher(pair["name"], "=", pair["text"]))
    field = _FIELD.search(expression)
    label = str(PayloadField(tuple(field[1].split(".")[1:]) if field else ()))
    texts = " ".join(text for _, text in _QUOTED.findall(expression)) if "{" in expression else expression
    words = re.findall(r"(?<!\\)\b\w[\w-]+", texts)
    if is_positive and words:
        return str(LabelMatcher(label, "=~", f".*{escape_re2_literal(words[-1])}.*"))
    return str(LabelMatcher(label, "!=", "")) if field else ""
