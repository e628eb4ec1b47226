"""Reads the common expressions of the PagerDuty Condition Language. The labels are those of `paging/sent_fields.py`."""

import re
from collections.abc import Iterator

from ...model import Condition
from ..conditions import escaped, matching, one_of

_TEXT = r"'(?:[^'\\]|\\.)*+'"
_TOKEN = re.compile(rf"(?:{_TEXT}|[^\s()'])++|\S", re.DOTALL)
_COMPARISON = re.compile(
    rf"(?P<negated>not )?event\.(?P<field>[\w.-]+) (?:exists|(?P<operator>matches(?: part| regex)?) (?P<text>{_TEXT}))",
    re.DOTALL,
)
_FIELDS = ("summary", "source", "component", "group", "class", "dedup_key")
_SEVERITIES = {"critical": "critical", "error": "high", "warning": "medium", "info": "low"}


def alternatives_in(expression: str) -> Iterator[tuple[tuple[Condition, ...], tuple[str, ...]]]:
    """Yield each alternative of an expression, as the conditions that were understood and those that were not."""
    for alternative in _split(_TOKEN.findall(expression), "or"):
        terms = [" ".join(tokens) for tokens in _split(alternative, "and")]
        read = {term: _condition(term) for term in terms}
        unknown = tuple(term or expression for term, condition in read.items() if condition is None)
        yield tuple(filter(None, read.values())), unknown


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


def _condition(term: str) -> Condition | None:
    if not (parts := _COMPARISON.fullmatch(term)):
        return None
    negated = bool(parts["negated"])
    text = re.sub(r"\\(['\\])", r"\1", (parts["text"] or "''")[1:-1])
    if parts["field"] == "severity" and parts["operator"] == "matches" and text in _SEVERITIES:
        return one_of("severity", [_SEVERITIES[text]], negated=negated)
    if not (label := _label(parts["field"])):
        return None
    match parts["operator"]:
        case "matches":
            return one_of(label, [text], negated=negated)
        case "matches part":
            return matching(label, f".*{escaped(text)}.*", negated=negated)
        case "matches regex":  # it is not anchored, and ^ and $ match at every line
            return matching(label, f".*(?m:{text}).*", negated=negated)
    return one_of(label, [""], negated=not negated)


def _label(field: str) -> str | None:
    if detail := re.fullmatch(r"custom_details\.([\w-]+)", field):
        return f"pagerduty:details.{detail[1]}"
    return f"pagerduty:{field}" if field in _FIELDS else None
