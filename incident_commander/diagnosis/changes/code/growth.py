"""Finds added code whose cost grows with the data: collections that are never emptied, and remote calls in loops."""

import re
from collections.abc import Iterator

from ..diffs import Hunk, quote_code_line
from ..effect_kinds import Effect
from .features import load_code_features
from .logic import find_rare_identifiers

_LOOP = re.compile(r"^\s*(for|while|foreach)\b|\.(forEach|map|flatMap|each|filter)\s*\(|\bfor .* in\b")
_REMOTE_CALL = re.compile(
    r"(?i)\b(db|repo\w*|client|conn|session|store|dao|http|api|redis|cache|tx|cursor|stub|svc|service|gateway|s|self|this)"
    r"[\w.]*\.\w*(find|get|fetch|load|query|select|lookup|call|read|count|exec|list|describe|head|save|insert|update|"
    r"write|put|post|send)\w*\s*\(|\.objects\.|\bawait\s+\w+[\w.]*\("
)
_TICKER = re.compile(r"ticker|<-\w+\.C\b|select\s*\{|range\s+t\.C|interval", re.IGNORECASE)
_INSERTION = re.compile(
    r"(?P<slice>[\w.]+)\s*=\s*append\(\s*(?P=slice)|"
    r"(?P<receiver>[\w.]+)\.(append|push|add|offer|push_back|extend|(put|set|insert)(?=\([^()]*,))\(|"
    r"(?P<map>[\w.]+)\[[^\]]+\]\s*=[^=]|(?P<array>[\w.]+)\s*<<\s*\w"
)
_UNBOUNDED_CACHE = re.compile(
    r"lru_cache\(\s*maxsize\s*=\s*None|@(functools\.)?cache\s*$|memoize\(\s*\w+\s*\)|"
    r"static.*new (Concurrent)?HashMap|maximumSize\(\s*Long\.MAX|max:\s*Infinity"
)
_SHORT_LIVED = re.compile(
    r"(?i)\blru|\bring\b|pool|deque\(.*maxlen|cache\.new|bounded|TTLCache|WeakMap|headers?\b|attributes|values|params|args"
)
_INLINE_LOOP = re.compile(r"\.(map|forEach|flatMap|each)\(|\bfor .* in\b")
_RECEIVERS = ("self.", "this.", "s.", "c.", "h.", "srv.")
"""The usual names for the object that a method belongs to."""

_UNBOUNDED_CACHE_WEIGHT = 0.9
"""The weight of a cache without a limit. It is harmless only if there are few distinct keys."""
_GLOBAL_COLLECTION_WEIGHT = 1.0
"""The weight of a growing collection at the top level, which lives as long as the process."""
_FIELD_COLLECTION_WEIGHT = 0.5
"""The weight of a growing collection in an object, which may be discarded after each request."""
_MAX_QUOTED_LENGTH = 60
_TAB_WIDTH = 4


def find_unbounded_growth(hunks: list[Hunk], added: list[str]) -> list[Effect]:
    """Return the effect of the first added line that fills a long-lived collection which is never emptied, if any."""
    new_code = "\n".join(text for hunk in hunks for sign, text in hunk.lines if sign != "-")
    for line in added:
        if _UNBOUNDED_CACHE.search(line):
            description = f"caches without a limit: {quote_code_line(line, _MAX_QUOTED_LENGTH)}"
            return [Effect("growth", _UNBOUNDED_CACHE_WEIGHT, description)]
        if effect := _growing_collection(line, new_code, added):
            return [effect]
    return []


def find_calls_in_loop(hunks: list[Hunk], added: list[str]) -> list[Effect]:
    """Return the effect of the first remote call that was added inside a loop, if any."""
    # Lines are compared by identity, because the same text may occur in several places.
    added_ids = set(map(id, added))
    for hunk in hunks:
        runs_on_a_timer = any(_TICKER.search(text) for _, text in hunk.lines)
        if runs_on_a_timer:
            continue
        for line in _added_lines_in_loops(hunk):
            if id(line) in added_ids and _REMOTE_CALL.search(line):
                description = f"makes a remote call for each item: {quote_code_line(line)}"
                return [Effect("calls_in_loop", 1.0, description, names=find_rare_identifiers(line))]
    return []


def _growing_collection(line: str, new_code: str, added: list[str]) -> Effect | None:
    insertion = _INSERTION.search(line)
    if insertion is None:
        return None
    collection = insertion["slice"] or insertion["receiver"] or insertion["map"] or insertion["array"]
    name = collection.rpartition(".")[2]
    declaration = _top_level_declaration(name, new_code)
    is_field = collection.startswith(_RECEIVERS) and collection.count(".") == 1
    if not declaration and not is_field:
        return None
    if _SHORT_LIVED.search(f"{collection} {line} {declaration}"):
        return None
    if _is_emptied(name, new_code) or _is_bounded(name, added):
        return None
    weight = _GLOBAL_COLLECTION_WEIGHT if declaration else _FIELD_COLLECTION_WEIGHT
    description = f"keeps adding to {name}, which is never emptied: {quote_code_line(line, _MAX_QUOTED_LENGTH)}"
    return Effect("growth", weight, description, names=frozenset((name,)))


def _top_level_declaration(name: str, code: str) -> str:
    """Return the line that declares a name at the top level, or an empty string if the diff has no such line."""
    declaration = re.search(
        r"(?m)^(export |var |let |const |static |private |public |final )*"
        rf"[\w<>\[\], ]*\b{re.escape(name)}\b\s*(:[^=\n]*)?(=|\[\]|map\[)[^\n]*",
        code,
    )
    if declaration is None or declaration.group()[:1].isspace():
        return ""
    return declaration.group()


def _is_emptied(collection: str, code: str) -> bool:
    name = re.escape(collection)
    removal = (
        rf"\b(delete\(|del |evict|remove|pop\w*\(|clear\(|shift\()[^\n]*{name}|"
        rf"{name}\.(pop|remove|clear|shift|delete)\w*\(|{name}\s*=\s*{name}\["
    )
    return re.search(removal, code) is not None


def _is_bounded(collection: str, added: list[str]) -> bool:
    return any(collection in line for line in load_code_features()["bound"].matching_lines(added))


def _added_lines_in_loops(hunk: Hunk) -> Iterator[str]:
    """Yield the added lines that are indented below a loop, or that contain a loop themselves."""
    loop_indents: list[int] = []
    for sign, line in hunk.lines:
        if sign == "-" or not line.strip():
            continue
        expanded = line.expandtabs(_TAB_WIDTH)
        indent = len(expanded) - len(expanded.lstrip())
        loop_indents = [outer for outer in loop_indents if outer < indent]
        if sign == "+" and (loop_indents or _INLINE_LOOP.search(line)):
            yield line
        if _LOOP.search(line):
            loop_indents.append(indent)
