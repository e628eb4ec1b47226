"""General code reads fewer flags of actions over time. What only one action does is a method of that action."""

import re
from collections import Counter
from pathlib import Path

from incident_commander.core.fixes.action_classes import ActionClass
from incident_commander.fixes.actions.kind import ActionKind

PACKAGE = Path(__file__).parents[2] / "incident_commander"
NOT_FLAGS = {"name", "entry", "reverse_verb"}
FLAG_COUNTS = {ActionKind: 14, ActionClass: 5}
"""These numbers may be lowered, but never raised."""
SET_BY_ONE_CLASS = {
    "undoes_release", "restarts_processes", "adds_instances", "has_own_terms",
    "reverts_setting", "is_allowed_by_target", "sets_cluster_field",
}  # fmt: skip
"""Each has several readers, and the classes of several platforms or actions inherit it. Never add an entry."""


def list_flags(cls: type) -> set[str]:
    return cls.__annotations__.keys() - NOT_FLAGS


def test_the_number_of_flags_can_only_fall() -> None:
    counts = {cls: len(list_flags(cls)) for cls in FLAG_COUNTS}
    assert counts == FLAG_COUNTS, "Add a method instead of a flag. If you have removed a flag, lower the number."


def test_no_further_flag_is_set_by_only_one_class() -> None:
    files = (*PACKAGE.glob("fixes/actions/*.py"), *PACKAGE.glob("platforms/*/actions/**/*.py"))
    setters = Counter(name for file in files for name in re.findall(r"^    (\w+) = ", file.read_text(), re.MULTILINE))
    flags = list_flags(ActionKind) | list_flags(ActionClass)
    assert {flag for flag in flags if setters[flag] < 2} == SET_BY_ONE_CLASS, "Make it a method of that action."
