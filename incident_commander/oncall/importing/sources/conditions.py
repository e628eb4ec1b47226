"""Writes the conditions of other tools' routing rules as conditions on labels."""

import re
from collections.abc import Iterable
from typing import NamedTuple

from incident_commander.core.oncall.matchers import LONGEST_MATCHER, LabelMatcher, expression

from ..model import Condition

UNKNOWN_ESCALATION = "unknown"
"""An ID that no escalation has, so that the rule pages the people of every escalation."""


class Alternative(NamedTuple):
    """One way in which a rule can match. All of its conditions must hold, including those that were not understood."""

    conditions: tuple[Condition, ...] = ()
    unknown: tuple[str, ...] = ()


UNREADABLE = Alternative(unknown=("a part of the rule that could not be read",))
"""What takes the place of all conditions of a rule that was only partly parsed."""


def escaped(text: str) -> str:
    """Return a regular expression in RE2's syntax that matches a text literally."""
    return re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", text)


def one_of(label: str, values: Iterable[str], *, negated: bool = False) -> Condition:
    """Return the condition that a label has one of some values, or none of them if it is negated."""
    first, *others = dict.fromkeys(values)
    if others or re.search(r"[*|]|^!", first):  # these characters would be taken for a mistyped pattern
        pattern = "|".join(map(escaped, (first, *others)))
        return Condition(label=label, operator="!~" if negated else "=~", value=pattern)
    return Condition(label=label, operator="!=" if negated else "=", value=first)


def matching(label: str, pattern: str, *, negated: bool = False) -> Condition | None:
    """Return the condition that a label's whole value matches a pattern, or None if routes cannot use the pattern."""
    if len(str(LabelMatcher(label, "=~", pattern))) > LONGEST_MATCHER:
        return None
    try:
        expression(pattern)
    except ValueError:
        return None
    return Condition(label=label, operator="!~" if negated else "=~", value=pattern)
