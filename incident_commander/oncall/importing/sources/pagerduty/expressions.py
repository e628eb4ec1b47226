"""Reads the conditions of orchestrations and rulesets. The labels are those of `oncall/sent_fields.py`."""

import re
from collections.abc import Iterable, Iterator

from incident_commander.oncall.importing.model import Condition

from ..conditions import Alternative, escaped, matching, one_of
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


def alternatives_in(expression: str) -> Iterator[Alternative]:
    """Yield each alternative of an expression in the PagerDuty Condition Language."""
    for alternative in _split(_TOKEN.findall(expression), "or"):
        terms = (" ".join(tokens) for tokens in _split(alternative, "and"))
        yield _all_of((term or expression, _term(term)) for term in terms)


def alternatives_of(conditions: shapes.Subconditions) -> list[Alternative]:
    """Return each alternative of the conditions of a ruleset's rule."""
    terms = [(each.text, _subcondition(each)) for each in conditions.subconditions]
    return [_all_of([each]) for each in terms] if conditions.operator == "or" and terms else [_all_of(terms)]


def label_of(field: str) -> str | None:
    """Return the label for a field of an event, or None if alerts do not keep that field."""
    if detail := re.fullmatch(r"(?:custom_)?details\.([\w-]+)", field):
        return f"pagerduty:details.{detail[1]}"
    return f"pagerduty:{field}" if field in _FIELDS else None


def _all_of(terms: Iterable[tuple[str, Condition | None]]) -> Alternative:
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


def _term(term: str) -> Condition | None:
    if not (parts := _COMPARISON.fullmatch(term)):
        return None
    text = re.sub(r"\\(['\\])", r"\1", (parts["text"] or "''")[1:-1])
    return _comparison(parts["field"], parts["operator"] or "exists", text, negated=bool(parts["negated"]))


def _subcondition(stored: shapes.Subcondition) -> Condition | None:
    operator = _RULESET_OPERATORS.get(stored.operator.removeprefix("n"), "")
    field = stored.parameters.path.removeprefix("payload.")
    return _comparison(field, operator, stored.parameters.value, negated=stored.operator.startswith("n"))


def _comparison(field: str, operator: str, text: str, *, negated: bool) -> Condition | None:
    if field == "severity" and operator in ("matches", "matches part") and text.lower() in _SEVERITIES:
        return one_of("severity", [_SEVERITIES[text.lower()]], negated=negated)
    if not (label := label_of(field)):
        return None
    match operator:
        case "exists":
            return one_of(label, [""], negated=not negated)
        case "matches":
            return one_of(label, [text], negated=negated)
        case "matches part":
            return matching(label, f".*{escaped(text)}.*", negated=negated)
        case "matches regex":  # it is not anchored, and ^ and $ match at every line
            return matching(label, f".*(?m:{text}).*", negated=negated)
    return None
