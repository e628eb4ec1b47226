"""Writes the conditions of other tools' routing rules as conditions on labels."""

import re
from collections.abc import Iterable
from typing import NamedTuple

from incident_commander.core.oncall.matchers import MAX_MATCHER_LENGTH, LabelMatcher, compile_full_match

from ..model import ImportedCondition

UNKNOWN_ESCALATION = "unknown"
"""An ID that no escalation has, so that the rule pages the people of every escalation."""


class Alternative(NamedTuple):
    """One way in which a rule can match. All of its conditions must hold, including those that were not understood."""

    conditions: tuple[ImportedCondition, ...] = ()
    unknown: tuple[str, ...] = ()


UNREADABLE = Alternative(unknown=("a part of the rule that could not be read",))
"""What takes the place of all conditions of a rule that was only partly parsed."""


def escape_re2_literal(text: str) -> str:
    """Return a regular expression in RE2's syntax that matches a text literally."""
    return re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", text)


def build_one_of_condition(label: str, values: Iterable[str], *, negated: bool = False) -> ImportedCondition:
    """Return the condition that a label has one of some values, or none of them if it is negated."""
    first, *others = dict.fromkeys(values)
    if others or re.search(r"[*|]|^!", first):  # these characters would be taken for a mistyped pattern
        pattern = "|".join(map(escape_re2_literal, (first, *others)))
        return ImportedCondition(label=label, operator="!~" if negated else "=~", value=pattern)
    return ImportedCondition(label=label, operator="!=" if negated else "=", value=first)


def build_pattern_condition(label: str, pattern: str, *, negated: bool = False) -> ImportedCondition | None:
    """Return the condition that a label's whole value matches a pattern, or None if routes cannot use the pattern."""
    if len(str(LabelMatcher(label, "=~", pattern))) > MAX_MATCHER_LENGTH:
        return None
    try:
        compile_full_match(pattern)
    except ValueError:
        return None
    return ImportedCondition(label=label, operator="!~" if negated else "=~", value=pattern)
