"""Writes PromQL for metrics and labels with any name, such as OpenTelemetry's `http.server.request.duration`.

Prometheus 3 needs quotes around a label name that is not an identifier, and Prometheus 2 rejects those quotes. So a
query may only mention such a label if the server has it: see `list_name_spellings`.
"""

import json
import re
from collections.abc import Iterable

from incident_commander.core.utilities.grouping import group_by

_METRIC_IDENTIFIER = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]*")
_LABEL_IDENTIFIER = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")
_NOT_IN_IDENTIFIER = re.compile(r"[^a-zA-Z0-9_:]")
_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*+"|\'(?:[^\'\\]|\\.)*+\'|`[^`]*+`|\w++|[=!]~|!=|\S', re.DOTALL)
_BEFORE_LABEL_LIST = frozenset(("by", "without", "on", "ignoring", "group_left", "group_right"))
_MATCH_OPERATORS = frozenset(("=", "!=", "=~", "!~"))


def format_selector(metric: str, *matchers: str) -> str:
    """Return a selector for a metric. Empty matchers are left out, and the first matcher stays first."""
    if not _METRIC_IDENTIFIER.fullmatch(metric):
        return f"{{{','.join(filter(None, (*matchers, format_matcher('__name__', '=', metric))))}}}"
    return f"{metric}{{{','.join(filter(None, matchers))}}}"


def format_matcher(label: str, operator: str, value: str) -> str:
    """Return a matcher such as `"server.port"="80"`."""
    return f"{format_label_name(label)}{operator}{quote_promql(value)}"


def format_one_of_matcher(label: str, values: Iterable[str]) -> str:
    """Return a matcher for exactly these values. Use the label `__name__` to select several metrics."""
    return format_matcher(label, "=~", "|".join(map(escape_regex, values)))


def format_label_list(labels: Iterable[str]) -> str:
    """Return the content of a clause such as `by (...)` or `on (...)`, without duplicates."""
    return ",".join(map(format_label_name, dict.fromkeys(labels)))


def format_label_name(label: str) -> str:
    """Return a label's name as it is written in a matcher or a label list."""
    return label if is_plain(label) else quote_promql(label)


def is_plain(label: str) -> bool:
    """Return whether every server accepts a label's name without quotes."""
    return bool(_LABEL_IDENTIFIER.fullmatch(label))


def quote_promql(text: str) -> str:
    """Return a PromQL string literal."""
    return json.dumps(text, ensure_ascii=False)


def escape_regex(text: str) -> str:
    """Escape text for a regular expression. `re.escape` also escapes spaces, which Prometheus rejects."""
    return re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", text)


def underscore_name(name: str) -> str:
    """Return the classic spelling of a metric's or a label's name, such as `server_port` for `server.port`."""
    return _NOT_IN_IDENTIFIER.sub("_", name)


def list_name_spellings(names: Iterable[str], present: Iterable[str]) -> list[str]:
    """Return the classic names, each followed by the other spellings of it that are present on a server."""
    others = group_by(sorted(present), underscore_name)
    return list(dict.fromkeys(spelling for name in names for spelling in (name, *others.get(name, ()))))


def unquote_label_names(query: str) -> str:
    """Rewrite a query for versions of VictoriaMetrics that accept dots in label names, but no quotes around them."""
    tokens = list(_TOKEN.finditer(query))
    texts = ["", *(token[0] for token in tokens), ""]
    parts: list[str] = []
    copied = 0
    is_in_list = False
    for token, before, after in zip(tokens, texts, texts[2:], strict=False):
        if token[0] in ("(", ")"):
            is_in_list = token[0] == "(" and before in _BEFORE_LABEL_LIST
        is_label = is_in_list or (before in ("{", ",") and after in _MATCH_OPERATORS)
        if is_label and token[0].startswith('"') and "\\" not in token[0]:
            parts += query[copied : token.start()], re.sub(r"^\d|[^\w.]", r"\\\g<0>", token[0][1:-1])
            copied = token.end()
    return "".join((*parts, query[copied:]))
