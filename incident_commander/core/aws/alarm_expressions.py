"""Finds the metrics that a CloudWatch expression selects with a Metrics Insights query or with SEARCH.

https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/cloudwatch-metrics-insights-querylanguage.html
https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/search-expression-syntax.html
"""

import re
from dataclasses import dataclass, field

ACCOUNT_KEY = "AWS.AccountId"
"""The key with which a query selects or groups by an account."""

MAX_EXPRESSION_CHARACTERS = 2048
"""CloudWatch accepts no longer expression."""

_DOUBLE_QUOTED = r'"(?:[^"\\]|\\.)*+"'
_QUOTED = rf"{_DOUBLE_QUOTED}|'(?:[^'\\]|\\.)*+'"
_SELECT = re.compile(
    rf"\s*+SELECT\s++\w++\s*+\(\s*+(?P<metric>{_QUOTED}|[^\s()]++)\s*+\)\s*+"
    rf"FROM\s*+(?:SCHEMA\s*+\(\s*+)?(?P<namespace>{_QUOTED}|[^\s,()]++)",
    re.IGNORECASE,
)
_SEARCH = re.compile(rf"\bSEARCH\s*+\(\s*+({_QUOTED})", re.IGNORECASE)
_SCHEMA = re.compile(rf"\{{\s*+({_QUOTED}|[^\s,{{}}]++)[^{{}}]*+\}}")
_TOKEN = re.compile(
    rf"(?P<key>(?:{_DOUBLE_QUOTED}|[\w.:/@#-])++)\s*+(?P<operator>!=|<>|=)\s*+(?P<value>{_QUOTED}|[^\s()]++)"
    rf"|{_QUOTED}|[()]|[^\s()]++"
)
_GROUP_BY = re.compile(r"\bGROUP\s++BY\b", re.IGNORECASE)
_TAG_PREFIX = "tag."


@dataclass(frozen=True, slots=True)
class MetricSelection:
    """What all the metrics that a query selects have in common. A text is empty if they can differ in it."""

    namespace: str = ""
    name: str = ""
    dimensions: dict[str, str] = field(default_factory=dict)
    tags: dict[str, str] = field(default_factory=dict)
    account: str = ""


def find_metric_selections(expression: str) -> list[MetricSelection]:
    """Return a selection for each query in an expression. Arithmetic on other queries has none."""
    if len(expression) > MAX_EXPRESSION_CHARACTERS:
        return []
    if query := _SELECT.match(expression):
        conditions = _find_required_values(expression)
        return [_build_selection(_unquote(query["namespace"]), _unquote(query["metric"]), conditions)]
    return [_read_search(_unquote(search[1])) for search in _SEARCH.finditer(expression)]


def has_several_series(expression: str) -> bool:
    """Return whether an expression is a Metrics Insights query that groups its results."""
    is_query = len(expression) <= MAX_EXPRESSION_CHARACTERS and _SELECT.match(expression)
    return bool(is_query and _GROUP_BY.search(re.sub(_QUOTED, "", expression)))


def _read_search(terms: str) -> MetricSelection:
    schema, conditions = _SCHEMA.search(terms), _find_required_values(_SCHEMA.sub(" ", terms))
    namespace, name = conditions.pop("Namespace", ""), conditions.pop("MetricName", "")
    return _build_selection(_unquote(schema[1]) if schema else namespace, name, conditions)


def _build_selection(namespace: str, name: str, conditions: dict[str, str]) -> MetricSelection:
    dimensions, tags, account = {}, {}, ""
    for key, value in conditions.items():
        if key.removeprefix(":").lower() == ACCOUNT_KEY.lower():
            account = value
        elif key.lower().startswith(_TAG_PREFIX):
            tags[key[len(_TAG_PREFIX) :]] = value
        else:
            dimensions[key] = value
    return MetricSelection(namespace, name, dimensions, tags, account)


@dataclass(slots=True)
class _Group:
    """The conditions in a pair of parentheses, with the values that each alternative of its ORs requires."""

    is_negated: bool = False
    alternatives: list[dict[str, str]] = field(default_factory=lambda: [{}])

    @property
    def required(self) -> dict[str, str]:
        first, *others = self.alternatives
        shared = {key: value for key, value in first.items() if all(other.get(key) == value for other in others)}
        return {} if self.is_negated else shared


def _find_required_values(text: str) -> dict[str, str]:
    """Return the value of each key that a match must have, whichever alternative it meets."""
    groups, is_negated = [_Group()], False
    for token in _TOKEN.finditer(text):
        word = token[0].upper()
        if word == "(":
            groups.append(_Group(is_negated))
        elif word == ")" and len(groups) > 1:
            required = groups.pop().required
            groups[-1].alternatives[-1].update(required)
        elif word == "OR":
            groups[-1].alternatives.append({})
        elif token["operator"] == "=" and not is_negated:
            groups[-1].alternatives[-1][token["key"].replace('"', "")] = _unquote(token["value"])
        is_negated = word == "NOT"
    return {key: value for key, value in groups[0].required.items() if key and value}


def _unquote(text: str) -> str:
    """Remove the quotes around a text, and the backslashes before the same quotes inside it."""
    if re.fullmatch(_QUOTED, text) is None:
        return text
    return re.sub(rf"\\([\\{text[0]}])", r"\1", text[1:-1])
