"""Determines the runtime effect of a changed setting from the direction and size of its change."""

import math
import re

from .amounts import format_literal_value
from .code.contracts import BROKEN_CONTRACT_WEIGHT, is_name
from .code.features import load_code_features
from .diffs import Hunk, emits_telemetry
from .effect_kinds import Effect
from .settings import ChangedSetting, extract_identifier_words, find_changed_option, find_changed_settings

_ADDED_OR_REMOVED_WEIGHT = 0.5
"""The weight of a setting that was added or removed. Its default value, and so the size of the change, is unknown."""
_VERSION_WEIGHT = 0.7
"""The weight of a changed version, whose number says little about how much changed."""
_PATTERN_WEIGHT = 0.8
"""The weight of a changed regular expression. A small edit can change what it matches and how long it takes."""
_PROSE_WEIGHT = 0.3
"""The weight of a changed text that is meant for people, and that programs rarely rely on."""
_MIN_AMOUNT_WEIGHT = 0.1
"""The weight of the smallest change to an amount."""
_FULL_WEIGHT_FACTOR = 3.0
"""An amount that grows or shrinks by this factor gets the full weight. Smaller changes are often routine tuning."""
_MIN_NAME_LENGTH = 4
"""A shorter value would appear in error messages by chance."""
_MAX_QUOTED_LENGTH = 40

_QUOTES = "\"'`"
_PLACEHOLDER = re.compile(r"%[a-z]|\{\w*\}|\$\{")


def find_setting_effects(hunk: Hunk) -> list[Effect]:
    """Return the effects of the settings that a hunk changes."""
    effects = map(_effect_of, find_changed_settings(hunk).settings)
    return [effect for effect in effects if effect is not None]


def _effect_of(setting: ChangedSetting) -> Effect | None:
    """Return the effect of a changed setting, or None if it only changes the text of a log message or a metric."""
    names = _distinctive_values(setting)
    if setting.is_added_or_removed:
        return Effect("setting", _ADDED_OR_REMOVED_WEIGHT, _describe(setting), setting, names)
    if "version" in setting.words:
        # Versions are names: a step from 1.2 to 1.3 is not an increase by eight per cent.
        return Effect("setting", _VERSION_WEIGHT, _describe(setting), setting, names)
    if setting.factor is not None:
        return Effect("setting", _weight_of_factor(setting.factor), _describe(setting), setting, names)
    if emits_telemetry(setting.line):
        return None
    if option := find_changed_option(setting):
        return _effect_of(option)
    return _text_effect(setting, names)


def _text_effect(setting: ChangedSetting, names: frozenset[str]) -> Effect:
    """Return the effect of a changed value that is not an amount."""
    old = _strip_quotes(setting.old)
    new = _strip_quotes(setting.new)
    if load_code_features()["pattern"].matching_lines([setting.line]):
        description = f"changes a pattern from {old[:_MAX_QUOTED_LENGTH]!r} to {new[:_MAX_QUOTED_LENGTH]!r}"
        return Effect("condition", _PATTERN_WEIGHT, description, setting, names)
    if _is_prose(setting):
        return Effect("logic", _PROSE_WEIGHT, f"changes the text {old[:_MAX_QUOTED_LENGTH]!r}", setting, names)
    return Effect(
        "contract",
        BROKEN_CONTRACT_WEIGHT,
        _describe(setting),
        setting,
        names | extract_identifier_words(f"{old} {new}"),
    )


def _is_prose(setting: ChangedSetting) -> bool:
    """Return whether the value is a string that is neither a name nor the format of a key."""
    old = _strip_quotes(setting.old)
    new = _strip_quotes(setting.new)
    is_string = (setting.old or "")[:1] in _QUOTES
    if not is_string or (is_name(old) and is_name(new)):
        return False
    is_format = _PLACEHOLDER.search(f"{old}\n{new}") is not None
    is_key = any("key" in word for word in setting.words | setting.context_words)
    return not (is_format and is_key)


def _describe(setting: ChangedSetting) -> str:
    if setting.old is None:
        return f"sets {setting.name} ({setting.new})"
    if setting.new is None:
        return f"no longer sets {setting.name} ({setting.old})"
    if setting.factor is not None and math.isclose(setting.factor, 1):
        return f"rewrites {setting.name} from {setting.old} to {setting.new}, which is the same amount"
    verb = "changes"
    if setting.factor is not None:
        verb = "raises" if setting.factor > 1 else "lowers"
    return f"{verb} {setting.name} from {format_literal_value(setting.old)} to {format_literal_value(setting.new)}"


def _distinctive_values(setting: ChangedSetting) -> frozenset[str]:
    values = (_strip_quotes(setting.old), _strip_quotes(setting.new))
    return frozenset(value for value in values if len(value) >= _MIN_NAME_LENGTH)


def _strip_quotes(value: str | None) -> str:
    return (value or "").strip(_QUOTES)


def _weight_of_factor(factor: float) -> float:
    """Convert the factor by which a value changed to a weight. Halving a value counts as much as doubling it."""
    weight = abs(math.log(factor)) / math.log(_FULL_WEIGHT_FACTOR)
    return max(_MIN_AMOUNT_WEIGHT, min(1.0, weight))
