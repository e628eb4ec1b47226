"""Lets a system that is connected in the browser start with all fixes Off, whatever was allowed for other systems."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial

from incident_commander.core.configuration.editor import SectionChange
from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.files.sections import SectionName
from incident_commander.fixes.allowed.editing import forget_system_grants, restrict_system_to_table
from incident_commander.platforms.platform import Platform

_Systems = Mapping[str, object]


def add_policy_reset(change: SectionChange) -> SectionChange:
    """Return a change that also edits the saved policy for each system that it connects, replaces or disconnects."""
    seen: dict[SectionName, tuple[_Systems, _Systems]] = {}

    def watch(name: SectionName, edit: Callable[[SectionDocument], None], document: SectionDocument) -> None:
        before = _identify_systems(name, document)
        edit(document)
        seen[name] = before, _identify_systems(name, document)

    def edit_policy(policy: SectionDocument) -> None:
        for before, after in seen.values():
            for system in sorted({*before, *after}):
                if before.get(system) == after.get(system):
                    continue
                forget_system_grants(policy, system)
                if system in after:
                    restrict_system_to_table(policy, system)

    watched = {name: partial(watch, name, edit) for name, edit in change.edits.items()}
    # The edits run in this order, so the policy's edit knows what the others did.
    return replace(change, edits={**watched, "policy": edit_policy}) if watched else change


def _identify_systems(name: SectionName, document: SectionDocument) -> _Systems:
    systems: dict[str, object] = {}
    for platform in list_platforms(Platform):
        systems |= platform.identify_fixable_systems(name, document)
    return systems
