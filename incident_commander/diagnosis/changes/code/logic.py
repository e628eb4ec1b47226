"""Classifies a code change that neither adds nor removes a known construct, such as a changed condition or a rename."""

import re
from collections import Counter
from collections.abc import Callable
from itertools import product

from ..diffs import quote_code_line
from ..effect_kinds import Effect
from .features import load_code_features

SIGNATURE = re.compile(
    r"^\s*(export\s+)?(async\s+)?(func\b.*\{|def\b.*:|function\b.*\{|fn\b.*\{|const \w+ = (async )?\(.*=>|"
    r"(public|private|protected|static)\b.*\)\s*(throws \w+\s*)?\{)"
)
"""Matches the first line of a function definition."""
_DECLARATION = re.compile(r"\s*(var|const|type|class|interface|struct)\b")
_COMPARISON = re.compile(r"(==|!=|<=|>=|<|>|&&|\|\||\bnot\b|!\w|\band\b|\bor\b|\.(After|Before|Equal|contains|has)\()")
_REFACTORING_MESSAGE = re.compile(r"(?i)\s*(refactor|style|chore|docs|test|rename|tidy|extract|clean)")
_CALL = re.compile(r"(\w+)\s*(?:\[[\w.]+\])?\(")
_SAFEGUARDS = ("release", "bound", "timeout", "null_guard", "error_handling")
_FUNCTION_NAME = re.compile(r".*?\b(?:func|def|function|fn)\s+(?:\([^)]*\)\s*)?(\w+)")
_HELPER_NAME = re.compile(r"(?i)helper|shared|decode|write|build|make|read")
_TOKEN = re.compile(r"\w+|[^\w\s]")

_WEIGHTS = {
    "safeguard": 0.15,
    "uncalled_code": 0.15,
    "new_check": 0.2,
    "refactoring": 0.3,
    "other": 0.5,
    "calculation": 0.6,
    "condition": 0.7,
}
"""The weight of each type of change, chosen by hand. Changing existing behaviour is riskier than adding to it."""
_RENAME_CERTAINTY = 0.8
"""The certainty that a rename or move has no effect. It is below 1, because the code is not parsed."""

_MAX_SAFEGUARD_LINES = 3
"""A longer addition probably does more than add a safeguard."""
_MAX_LINES_PER_CHECK = 4
"""An addition with more lines for each condition probably does more than check something."""
_MAX_RENAMED_IDENTIFIERS = 2
"""If more identifiers differ, the lines are probably different code of the same shape."""
_MIN_USES_OF_RENAMED_IDENTIFIER = 2
"""Replacing an identifier that occurs only once is a change of behaviour, not a rename."""
_MAX_CALLS_REPLACED_BY_HELPER = 3
"""The number of calls that a helper may replace in a small change. In a large one, it may replace half of them."""
_MAX_ORDINARY_WORD_LENGTH = 9
"""A longer word is unlikely to appear in an error message by chance."""
_MAX_QUOTED_LENGTH = 50


def classify_logic_change(path: str, removed: list[str], added: list[str], message: str) -> Effect:
    """Return the effect of the removed and added lines on a file's logic. At least one line must be given.

    Args:
        message: The commit message. A change that is described as a refactoring is given less weight.
    """
    if not removed and (addition := _low_risk_addition(path, added)):
        return addition
    if _only_renames(removed, added) or _only_moves(removed, added):
        return Effect("inert", _RENAME_CERTAINTY, f"moves or renames lines of {path or 'the code'} without effect")
    names = find_rare_identifiers(*removed, *added)
    if condition := _first_edit(removed, added, _changes_condition):
        return Effect("condition", _WEIGHTS["condition"], f"changes a condition from {condition}", names=names)
    if calculation := _first_edit(removed, added, _changes_calculation):
        return Effect("logic", _WEIGHTS["calculation"], f"changes a calculation from {calculation}", names=names)
    weight = _WEIGHTS["refactoring" if _REFACTORING_MESSAGE.match(message) else "other"]
    first_line = quote_code_line((added or removed)[0])
    return Effect("logic", weight, f"changes what {path or 'it'} does ({first_line})", names=names)


def find_rare_identifiers(*lines: str) -> frozenset[str]:
    """Return the identifiers in the lines that are unlikely to be ordinary words."""
    words = (word for line in lines for word in re.findall(r"[A-Za-z_][\w-]{4,}", line))
    return frozenset(word for word in words if _is_rare(word))


def _is_rare(word: str) -> bool:
    is_compound = re.search(r"[A-Z_\d-]", word[1:]) is not None
    return is_compound or len(word) > _MAX_ORDINARY_WORD_LENGTH


def _low_risk_addition(path: str, added: list[str]) -> Effect | None:
    """Return the effect of lines that only add a safeguard, a check or a definition, or None for any other lines."""
    names = find_rare_identifiers(*added)
    if len(added) <= _MAX_SAFEGUARD_LINES and any(
        load_code_features()[name].matching_lines(added) for name in _SAFEGUARDS
    ):
        return Effect("logic", _WEIGHTS["safeguard"], f"adds a safeguard to {path or 'the code'}", names=names)
    if _are_only_checks(added):
        return Effect("condition", _WEIGHTS["new_check"], f"adds a check to {path or 'the code'}", names=names)
    if SIGNATURE.match(added[0]) or _DECLARATION.match(added[0]):
        description = f"adds code to {path or 'it'} that the diff never calls"
        return Effect("logic", _WEIGHTS["uncalled_code"], description, names=names)
    return None


def _are_only_checks(lines: list[str]) -> bool:
    text = "\n".join(lines)
    conditions = re.findall(r"(?m)^\s*(if|unless|guard|elif|else if)\b", text)
    exits_or_clamps = re.search(r"(?m)\b(return|continue|break|raise|throw)\b|^\s*if\b.*=\s*", text) is not None
    return exits_or_clamps and len(lines) <= _MAX_LINES_PER_CHECK * len(conditions)


def _only_renames(removed: list[str], added: list[str]) -> bool:
    """Return whether the change only renames a few local identifiers."""
    replacements = _token_replacements(removed, added)
    if replacements is None:
        return False
    renamed = [old for old, new in replacements.items() if old != new]
    merges_names = len(set(replacements.values())) < len(replacements)
    if merges_names or len(renamed) > _MAX_RENAMED_IDENTIFIERS:
        return False
    old_code = "\n".join(removed)
    return all(_is_local_identifier(token, old_code) for token in renamed)


def _token_replacements(removed: list[str], added: list[str]) -> dict[str, str] | None:
    """Return the token that replaces each old token, or None unless the lines correspond token by token."""
    if len(removed) != len(added):
        return None
    replacements: dict[str, str] = {}
    for old_line, new_line in zip(removed, added, strict=True):
        old_tokens = _TOKEN.findall(old_line)
        new_tokens = _TOKEN.findall(new_line)
        if len(old_tokens) != len(new_tokens):
            return None
        for old, new in zip(old_tokens, new_tokens, strict=True):
            if replacements.setdefault(old, new) != new:
                return None
    return replacements


def _is_local_identifier(token: str, code: str) -> bool:
    is_identifier = re.match(r"[A-Za-z_]", token) is not None
    is_method = f".{token}(" in code
    uses = len(re.findall(rf"\b{re.escape(token)}\b", code))
    return is_identifier and not is_method and uses >= _MIN_USES_OF_RENAMED_IDENTIFIER


def _only_moves(removed: list[str], added: list[str]) -> bool:
    """Return whether the removed code was moved into a new function or replaced by an equivalent helper."""
    new_functions = {match[1] for match in map(_FUNCTION_NAME.match, added) if match}
    old_calls = _calls_in(removed)
    new_calls = _calls_in(added)
    uses_new_function = not new_functions.isdisjoint(new_calls)
    if not removed:
        return uses_new_function
    uses_helper = any(_HELPER_NAME.search(call) for call in new_calls - old_calls)
    keeps_most_calls = (old_calls - new_calls).total() <= max(_MAX_CALLS_REPLACED_BY_HELPER, old_calls.total() / 2)
    return (uses_new_function or uses_helper) and keeps_most_calls


def _calls_in(lines: list[str]) -> Counter[str]:
    return Counter(call for line in lines for call in _CALL.findall(line))


def _first_edit(removed: list[str], added: list[str], is_edit: Callable[[str, str], bool]) -> str:
    """Quote the first pair of lines that satisfies `is_edit` as "'old' to 'new'", or return an empty string."""
    for old, new in product(removed, added):
        if is_edit(old, new):
            return f"{quote_code_line(old, _MAX_QUOTED_LENGTH)} to {quote_code_line(new, _MAX_QUOTED_LENGTH)}"
    return ""


def _changes_condition(old: str, new: str) -> bool:
    """Return whether both lines compare something, and have at least half of their words in common."""
    if not _COMPARISON.search(old) or not _COMPARISON.search(new):
        return False
    old_words = set(re.findall(r"\w+", old))
    new_words = set(re.findall(r"\w+", new))
    return len(old_words & new_words) >= max(len(old_words), len(new_words), 1) / 2


def _changes_calculation(old: str, new: str) -> bool:
    return _have_same_target(old, new) and _arithmetic(old) != _arithmetic(new)


def _have_same_target(old: str, new: str) -> bool:
    """Return whether both lines assign to the same name, or both are return statements."""
    if old.strip().startswith("return ") and new.strip().startswith("return "):
        return True
    target = re.match(r"\s*([\w.\[\]]+)\s*:?=[^=]", old)
    return target is not None and re.match(rf"\s*{re.escape(target[1])}\s*:?=[^=]", new) is not None


def _arithmetic(line: str) -> list[str]:
    """Return the arithmetic operators and numbers in a line."""
    expression = line.partition("=")[2] or line
    return re.findall(r"[*/%]|(?<=\s)[-+](?=\s)|\b\d+(?:\.\d+)?\b|<<|>>", expression)
