"""Determines the runtime effects of a code change, such as removed checks, unbounded growth and renamed interfaces.

The weights of the effects are in [0, 1] and were chosen by hand. A weight is lower if harmless code often matches too.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from ..diffs import Hunk, list_changed_lines, normalise_code_line, quote_code_line, remove_matching_lines
from ..effect_kinds import Effect, EffectKind
from ..settings import SETTINGS_FILE, find_changed_settings
from .contracts import find_contract_effects
from .features import load_code_features
from .growth import find_calls_in_loop, find_unbounded_growth
from .logic import SIGNATURE, classify_logic_change, find_rare_identifiers


class _FeatureRule(NamedTuple):
    """The effect of adding or removing one of the features in `features.toml`."""

    feature: str
    kind: EffectKind
    weight: float


_REMOVED_FEATURES = (
    _FeatureRule("null_guard", "guard_lost", weight=1.0),
    _FeatureRule("validation", "validation_lost", weight=0.8),
    _FeatureRule("error_handling", "handling_lost", weight=0.7),
    _FeatureRule("release", "release_lost", weight=1.0),
    _FeatureRule("lock", "lock_lost", weight=1.0),
    _FeatureRule("bound", "bound_lost", weight=0.8),
    _FeatureRule("timeout", "timeout_lost", weight=0.8),
    _FeatureRule("reuse", "reuse_lost", weight=0.8),
    _FeatureRule("acknowledged", "ack_lost", weight=0.9),
    _FeatureRule("streamed", "whole_kept", weight=0.8),
    _FeatureRule("parallel", "parallel_lost", weight=0.9),
    _FeatureRule("cached", "cache_lost", weight=0.9),
    _FeatureRule("idempotent", "idempotence_lost", weight=0.9),
    _FeatureRule("transaction", "transaction_lost", weight=0.8),
    _FeatureRule("sql_filter", "dearer_query", weight=0.8),
)
_ADDED_FEATURES = (
    _FeatureRule("lock", "lock_added", weight=0.8),
    _FeatureRule("thread", "thread_added", weight=0.7),
    _FeatureRule("blocking", "blocking_added", weight=0.8),
    _FeatureRule("pattern", "pattern_added", weight=0.8),
    _FeatureRule("retried", "retry_added", weight=0.8),
    _FeatureRule("crash", "crash_added", weight=0.6),
    _FeatureRule("sql_cost", "dearer_query", weight=0.7),
    _FeatureRule("no_reuse", "reuse_lost", weight=0.9),
    _FeatureRule("whole", "whole_kept", weight=0.9),
)

_LOGGING_WEIGHT = 0.3
"""The weight of additional log statements, most of which write little."""
_PAYLOAD_LOGGING_WEIGHT = 0.6
"""The weight of additional log statements if the commit message mentions bodies or payloads, which can be large."""
_NAMED_VALUE_WEIGHT = 0.15
"""The weight of replacing a literal with a name. It is not zero, because the name may stand for another value."""
_UNRELEASED_RESOURCE_WEIGHT = 0.9
"""The weight of acquiring a resource that the change never releases, which is a likely leak."""
_RELEASED_RESOURCE_WEIGHT = 0.5
"""The weight of acquiring and releasing a resource, which costs time but does not leak."""
_MIN_CALL_LENGTH = 5
"""A call with fewer characters may be part of another line by chance."""
_MAX_LINES_AFTER_CHECK = 2
"""A statement belongs to a condition if it follows within this number of lines."""

_LOG_CALL = re.compile(r"\b(log|logger|logging|slog|zap|console)\s*\.\s*\w+\(")


def find_code_effects(hunks: list[Hunk], message: str) -> list[Effect]:
    """Return the runtime effects of a commit's code. Lines that only moved between hunks count as unchanged."""
    code_hunks = [hunk for hunk in hunks if _is_code(hunk.path)]
    effects = list(_added_logging(code_hunks, message))

    all_removed, all_added = _lines_without_settings(code_hunks)
    removed, added = remove_matching_lines(all_removed, all_added, key=_mask_values)
    if len(removed) < len(all_removed):
        effects.append(Effect("logic", _NAMED_VALUE_WEIGHT, "moves a value into a named constant or variable"))
    if any(SIGNATURE.match(line) for line in added):
        # Code extracted into a function of its own may use other variable names.
        removed, added = remove_matching_lines(removed, added, key=_mask_variables)
    if not removed and not added:
        return effects

    effects += _removed_features(removed, added)
    effects += _added_features(removed, added)
    effects += _acquired_resources(removed, added)
    effects += find_unbounded_growth(hunks, added)
    effects += find_calls_in_loop(hunks, added)
    effects += find_contract_effects(removed, added)
    if all(effect.kind == "more_lines" for effect in effects):
        path = _path_of((removed or added)[0], hunks)
        effects.append(classify_logic_change(path, removed, added, message))
    return effects


def _is_code(path: str) -> bool:
    return not SETTINGS_FILE.search(path) and not path.endswith(".sql")


def _added_logging(hunks: list[Hunk], message: str) -> Iterator[Effect]:
    added_calls = [line for hunk in hunks for line in hunk.added if _LOG_CALL.search(line)]
    removed_calls = [line for hunk in hunks for line in hunk.removed if _LOG_CALL.search(line)]
    if len(added_calls) > len(removed_calls):
        logs_payloads = "body" in message or "payload" in message
        yield Effect("more_lines", _PAYLOAD_LOGGING_WEIGHT if logs_payloads else _LOGGING_WEIGHT, "adds logging")


def _lines_without_settings(hunks: list[Hunk]) -> tuple[list[str], list[str]]:
    """Return the removed and added lines of logic. Lines that change a setting are assessed separately."""
    removed: list[str] = []
    added: list[str] = []
    for hunk in hunks:
        settings = find_changed_settings(hunk)
        old_lines, new_lines = list_changed_lines(hunk)
        removed += [line for line in old_lines if line not in settings.removed_lines]
        added += [line for line in new_lines if line not in settings.added_lines]
    return removed, added


def _mask_values(line: str) -> str:
    """Return a line with its literals and named constants masked."""
    values = r"\"[^\"]*\"|'[^']*'|(?<![\w.])(\d[\d_.]*|[A-Z][A-Z0-9]*(_[A-Z0-9]+)*)(?![\w.(])"
    return normalise_code_line(re.sub(values, "\0", line))


def _mask_variables(line: str) -> str:
    """Return a line with its local variable names masked."""
    text = normalise_code_line(line).rstrip(";{")
    return re.sub(r"(?<![\w.\"'])[a-z_]\w*(?![\w(\"'\[])(?!\.\w+\()", "_", text)


def _removed_features(removed: list[str], added: list[str]) -> Iterator[Effect]:
    for rule in _REMOVED_FEATURES:
        lines = _surplus(rule.feature, removed, compared_with=added)
        if not lines:
            continue
        if rule.feature == "error_handling" and _passes_error_to_caller(removed, added):
            continue
        yield _feature_effect(rule, "removes", lines)


def _added_features(removed: list[str], added: list[str]) -> Iterator[Effect]:
    for rule in _ADDED_FEATURES:
        lines = _surplus(rule.feature, added, compared_with=removed)
        if not lines:
            continue
        if rule.feature == "crash" and _is_deliberate_check(lines[0], added):
            continue
        yield _feature_effect(rule, "adds", lines)


def _feature_effect(rule: _FeatureRule, verb: str, lines: list[str]) -> Effect:
    description = f"{verb} {load_code_features()[rule.feature].description}: {quote_code_line(lines[0])}"
    return Effect(rule.kind, rule.weight, description, names=find_rare_identifiers(*lines))


def _acquired_resources(removed: list[str], added: list[str]) -> Iterator[Effect]:
    acquiring = _surplus("acquire", added, compared_with=removed)
    if acquiring:
        releasing = set(load_code_features()["release"].matching_lines(added)) - set(acquiring)
        weight = _RELEASED_RESOURCE_WEIGHT if releasing else _UNRELEASED_RESOURCE_WEIGHT
        yield Effect("acquire_added", weight, f"acquires a resource for each call: {quote_code_line(acquiring[0])}")


def _surplus(feature: str, lines: list[str], *, compared_with: list[str]) -> list[str]:
    """Return the lines that contain a feature, but only if there are more of them than in `compared_with`."""
    matching = load_code_features()[feature].matching_lines(lines)
    return matching if len(matching) > len(load_code_features()[feature].matching_lines(compared_with)) else []


def _passes_error_to_caller(removed: list[str], added: list[str]) -> bool:
    """Return whether the change returns a call's result directly, instead of handling the call's error."""
    returned = " ".join(normalise_code_line(line) for line in added if line.strip().startswith("return"))
    for line in removed:
        assignment = re.search(r":?=\s*(.+\(.*\))", line)
        call = normalise_code_line(assignment[1]) if assignment else ""
        if len(call) >= _MIN_CALL_LENGTH and call in returned:
            return True
    return False


def _is_deliberate_check(line: str, added: list[str]) -> bool:
    """Return whether an added statement that raises an error looks like a deliberate check rather than a crash."""
    if re.search(r"\braise\b|\bthrow new\b", line):
        return True
    preceding = added[: added.index(line)][-_MAX_LINES_AFTER_CHECK:]
    return any(re.match(r"\s*(if|unless|guard)\b", other) for other in preceding)


def _path_of(line: str, hunks: list[Hunk]) -> str:
    # Lines are compared by identity, because the same text may occur in several files.
    return next(hunk.path for hunk in hunks if any(text is line for _, text in hunk.lines))
