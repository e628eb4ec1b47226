"""Reads the conditions of orchestrations and rulesets. The labels are those of `oncall/sent_fields.py`."""

import re
from collections.abc import Iterable, Iterator

from incident_commander.oncall.importing.model import ImportedCondition

from ..conditions import Alternative, build_one_of_condition, build_pattern_condition, escape_re2_literal
from . import shapes

_TEXT = r"'(?:[^'\\]|\\.)*+'"
_TOKEN = re.compile(rf"(?:{_TEXT}|[^\s()'])++|\S", re.DOTALL)
_COMPARISON = re.compile(
    rf"(?P<negated>not )?event\.(?P<field>[\w.-]+) (?:exists|(?P<operator>matches(?: part| regex)?) (?P<text>{_TEXT}))",
    re.DOTALL,
)
_FIELDS = ("summary", "source", "component", "group", "class", "dedup_key")
_SEVERITIES = {"critical": "critical", "error": "high", "warning": "medium", "info": "low"}
_RULESET_OPERATORS = {"exists": "exists", "equals": "matches", "contains": "matches part", "matches": "matches regex"}
"""The Condition Language's name for each operator of a ruleset, where the prefix `n` negates an operator."""


def parse_condition_expression(expression: str) -> Iterator[Alternative]:
    """Yield each alternative of an expression in the PagerDuty Condition Language."""
    for alternative in _split(_TOKEN.findall(expression), "or"):
        terms = (" ".join(tokens) for tokens in _split(alternative, "and"))
        yield _all_of((term or expression, _term(term)) for term in terms)


def parse_ruleset_conditions(conditions: shapes.Subconditions) -> list[Alternative]:
    """Return each alternative of the conditions of a ruleset's rule."""
    terms = [(each.text, _subcondition(each)) for each in conditions.subconditions]
    return [_all_of([each]) for each in terms] if conditions.operator == "or" and terms else [_all_of(terms)]


def find_event_field_label(field: str) -> str | None:
    """Return the label for a field of an event, or None if alerts do not keep that field."""
    if detail := re.fullmatch(r"(?:custom_)?details\.([\w-]+)", field):
        return f"pagerduty:details.{detail[1]}"
    return f"pagerduty:{field}" if field in _FIELDS else None


def _all_of(terms: Iterable[tuple[str, ImportedCondition | None]]) -> Alternative:
    """Return the alternative for some terms, each with its condition if it was understood."""
    read = dict(terms)
    return Alternative(tuple(filter(None, read.values())), tuple(term for term in read if read[term] is None))


def _split(tokens: list[str], word: str) -> list[list[str]]:
    """Split tokens at a word, except within parentheses."""
    parts: list[list[str]] = [[]]
    depth = 0
    for token in tokens:
        depth += (token == "(") - (token == ")")
        if token == word and not depth:
            parts.append([])
        else:
            parts[-1].append(token)
    return parts


def _term(term: str) -> ImportedCondition | None:
    if not (parts := _COMPARISON.fullmatch(term)):
        return None
    text = re.sub(r"\\(['\\])", r"\1", (parts["text"] or "''")[1:-1])
    return _comparison(parts["field"], parts["operator"] or "exists", text, negated=bool(parts["negated"]))


def _subcondition(stored: shapes.Subcondition) -> ImportedCondition | None:
    operator = _RULESET_OPERATORS.get(stored.operator.removeprefix("n"), "")
    field = stored.parameters.path.removeprefix("payload.")
    return _comparison(field, operator, stored.parameters.value, negated=stored.operator.startswith("n"))


def _comparison(field: str, operator: str, text: str, *, negated: bool) -> ImportedCondition | None:
    if field == "severity" and operator in ("matches", "matches part") and text.lower() in _SEVERITIES:
        return build_one_of_condition("severity", [_SEVERITIES[text.lower()]], negated=negated)
    if not (label := find_event_field_label(field)):
        return None
    match operator:
        case "exists":
            return build_one_of_condition(label, [""], negated=not negated)
        case "matches":
            return build_one_of_condition(label, [text], negated=negated)
        case "matches part":
            return build_pattern_condition(label, f".*{escape_re2_literal(text)}.*", negated=negated)
        case "matches regex":  # it is not anchored, and ^ and $ match at every line
            return build_pattern_condition(label, f".*(?m:{text}).*", negated=negated)
    return None
