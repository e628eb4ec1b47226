"""Determines the runtime effect of a change to the versions of a program's dependencies."""

import re

from .diffs import DEPENDENCIES, Hunk
from .effect_kinds import Effect
from .settings import extract_identifier_words

_PINNED_VERSION = re.compile(r"^\s*\"?[\w.@/\[\]-]+\"?\s*(==|~=|>=|\s+v|:\s*\"[\^~]?)\s*\d+\.\d+[\w.-]*\"?,?\s*$")
_VERSION = re.compile(r"v?(\d+)\.(\d+)(?:\.(\d+))?")
_PACKAGE_NAME = re.compile(r"[\w.@/-]*[a-zA-Z][\w.@/-]*")

_UPGRADE_WEIGHTS = {"major": 0.7, "minor": 0.3, "patch": 0.1}
"""The weight of each size of upgrade. Under semantic versioning, only a major version is expected to break callers."""
_ADDED_OR_REMOVED_WEIGHT = 0.4
"""The weight of adding or removing a dependency, which is judged to be a little riskier than a minor upgrade."""


def changes_dependencies(hunk: Hunk) -> bool:
    """Return whether a hunk is in a list of dependencies, or changes only pinned versions."""
    if DEPENDENCIES.search(hunk.path):
        return True
    changed = (*hunk.removed, *hunk.added)
    return bool(changed) and all(_PINNED_VERSION.match(line) for line in changed if line.strip())


def find_dependency_effects(hunk: Hunk) -> list[Effect]:
    """Return the effect of a hunk that changes dependencies. The result is empty if the hunk contains no version."""
    new_text = "\n".join(hunk.added)
    old_versions = _VERSION.findall("\n".join(hunk.removed))
    new_versions = _VERSION.findall(new_text)
    if not old_versions and not new_versions:
        return []
    if not old_versions or not new_versions:
        return [Effect("dependency", _ADDED_OR_REMOVED_WEIGHT, "adds or removes a dependency")]
    size = _largest_upgrade(old_versions, new_versions)
    name = _PACKAGE_NAME.search(new_text)
    package = name.group() if name else "a dependency"
    description = f"changes {package} to another {size} version"
    return [Effect("dependency", _UPGRADE_WEIGHTS[size], description, names=extract_identifier_words(new_text))]


def _largest_upgrade(old_versions: list[tuple[str, ...]], new_versions: list[tuple[str, ...]]) -> str:
    upgrades = list(zip(old_versions, new_versions, strict=False))
    for position, size in enumerate(("major", "minor")):
        if any(old[position] != new[position] for old, new in upgrades):
            return size
    return "patch"
