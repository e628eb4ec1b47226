"""Works out how to return an AWS resource to its state before the change that caused a defect."""

from dataclasses import dataclass, replace

from incident_commander.core.aws.account import Edit, Resource
from incident_commander.core.aws.account_fields import is_known_in_full
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.diagnosis.changes.overwriting import (
    describe_overwritten_releases,
    describe_overwritten_setting,
    find_later_releases,
)
from incident_commander.fixes.settings import AwsSetting, find_resource_setting, normalise_setting_value

from .blame import Blamed, find_recent_release
from .change_content import is_edit_corrected, list_change_edits, measure_edit_growth
from .placeholders import Placeholders
from .signatures import load_defect_signatures
from .view import InspectedAccount


@dataclass(frozen=True, slots=True)
class Undoing:
    """How to undo a change.

    Attributes:
        cure: The action that does it, or None if a person has to do it.
        command: The command that does it, or an empty string if the value to restore is unknown.
        release: The reference of the release that `cure` rolls back.
        next_cure: The action that has to follow `cure`, if the change lowered two limits that apply together.
        restores_mode: Whether it restores a mode, such as a table's billing mode, under which other cures do not apply.
    """

    cure: DefectFix | None
    instruction: str
    command: str
    release: str = ""
    next_cure: DefectFix | None = None
    restores_mode: bool = False


def plan_change_undo(blamed: Blamed, since: float, account: InspectedAccount) -> Undoing | None:
    """Return how to undo a change, or None if its earlier state is unknown or is already back."""
    resource = blamed.resource
    if blamed.change.kind == "deploy":
        # A function without an alias has no release to return to, but a blamed setting can be restored by itself.
        lacks_alias = resource.kind == "lambda_function" and resource.is_current and not _alias_of(resource)
        restore = _plan_edit_undo(blamed, resource, account) if lacks_alias and blamed.edit else None
        return restore or _rolling_back(blamed, account)
    # A function's setting reaches an alias only with a release, and only a rollback takes it back.
    if _alias_of(resource) and (release := find_recent_release([resource], since, account)):
        return _rolling_back(release, account)
    return _plan_joint_restore(blamed, account) or _plan_edit_undo(blamed, resource, account)


def _plan_edit_undo(blamed: Blamed, resource: Resource, account: InspectedAccount) -> Undoing | None:
    edit = _find_edit_to_restore(blamed)
    if edit is None or edit.before is None or is_edit_corrected(edit, resource):
        return None
    undo = plan_setting_restore(resource, edit.setting, edit.before, account)
    if undo is None:
        return None
    warning = describe_overwritten_setting(resource, edit.setting, blamed.change, account.changes)
    return replace(undo, instruction=f"{undo.instruction} {warning}".strip())


def plan_setting_restore(resource: Resource, setting: str, previous: str, account: InspectedAccount) -> Undoing | None:
    """Return how to give a setting a value, or None if it has it, it is cut or hidden, or it may not be restored."""
    listed = find_resource_setting(setting, resource.kind)
    previous, current = normalise_setting_value(previous), normalise_setting_value(resource.settings.get(setting, ""))
    if listed is None or previous == current or not is_known_in_full(previous):
        return None
    if not listed.can_restore(previous, current):
        return None
    setter_name = f"part.{listed.name}" if listed.part else listed.name
    template = _setter(resource, setter_name if previous else f"{setter_name}.unset")
    values = {"part": listed.part, listed.name: previous, "value": previous}
    cure = DefectFix(
        action="restore_setting", resource=resource.id, setting=setting, previous=previous, current=current
    )
    instruction = f"Set {setting} back to {previous}." if previous else f"Remove the setting {setting} again."
    command = Placeholders(resource, account, values).command(template)
    return Undoing(cure, instruction, command, restores_mode=listed.rules.is_mode)


def _plan_joint_restore(blamed: Blamed, account: InspectedAccount) -> Undoing | None:
    """Return how to restore two limits that a change has lowered, if restoring only one of them would not help."""
    listed = _find_listed_edits(blamed)
    lowered = {(one.part, one.name): edit for edit, one in listed.items() if (measure_edit_growth(edit) or 0) < 0}
    for setting in listed.values():
        edits = [lowered[key] for name in setting.group.together if (key := (setting.part, name)) in lowered]
        edits = [edit for edit in edits if not is_edit_corrected(edit, blamed.resource)]
        undos = [plan_setting_restore(blamed.resource, edit.setting, edit.before or "", account) for edit in edits]
        is_blamed = blamed.edit is None or blamed.edit.before is None or blamed.edit in edits
        match undos:
            case [Undoing() as first, Undoing() as second] if is_blamed:
                command = f"{first.command} && {second.command}" if first.command and second.command else ""
                return Undoing(first.cure, f"{first.instruction} {second.instruction}", command, next_cure=second.cure)
    return None


def _find_edit_to_restore(blamed: Blamed) -> Edit | None:
    """Return the edit whose earlier value would undo a blamed change: a mode that it switched, or else the blamed edit.

    If the request shows no earlier value, the readings count, provided that they differ in only one listed setting.
    """
    listed = _find_listed_edits(blamed)
    if mode := next((edit for edit, setting in listed.items() if setting.rules.is_mode), None):
        return mode
    has_known_edit = any(edit.before not in (None, edit.after) for edit in list_change_edits(blamed.change))
    if has_known_edit or (blamed.edit and blamed.edit.setting in blamed.resource.settings):
        return blamed.edit
    return next(iter(listed)) if len(listed) == 1 else None


def _find_listed_edits(blamed: Blamed) -> dict[Edit, AwsSetting]:
    """Return a change's edits of listed settings whose earlier values are known.

    Some requests, such as patches, do not name a setting as its resource does. The readings from before and after the
    call then show it.
    """
    resource, at = blamed.resource, blamed.change.at
    known = [edit for edit in list_change_edits(blamed.change) if edit.before not in (None, edit.after)]
    around = [edit for edit in resource.earlier if edit.at and edit.seen_at and edit.at <= at <= edit.seen_at]
    settings = {edit: find_resource_setting(edit.setting, resource.kind) for edit in known or around}
    return {edit: setting for edit, setting in settings.items() if setting and edit.before != edit.after}


def _rolling_back(release: Blamed, account: InspectedAccount) -> Undoing:
    resource = release.resource
    alias = _alias_of(resource)
    later = find_later_releases(release.change, account.list_history(resource))
    version = _version_before(release, alias, account)
    if not version and not later:
        version = _preceding(resource, alias)

    command = ""
    instruction = f"Roll back {resource.service}."
    if version and resource.value("previousIsInactive"):  # ECS would refuse the command.
        instruction = f"Roll back {resource.service} to a copy of the deregistered task definition {version}."
    elif version:
        command = _rollback_command(resource, alias, version, account)
        target = f"version {version}" if alias else version
        instruction = f"Roll back {resource.service} to {target}."
    elif later:
        instruction = f"Roll back {resource.service} to the release that ran before {release.change.at:%H:%M} UTC."

    if later:
        # A person has deployed since, and must decide whether their release may be undone too.
        return Undoing(cure=None, instruction=f"{instruction} {describe_overwritten_releases(later)}", command=command)
    cure = DefectFix(action="rollback", resource=resource.id)
    return Undoing(cure=cure, instruction=instruction, command=command, release=release.change.reference)


def _rollback_command(resource: Resource, alias: str, version: str, account: InspectedAccount) -> str:
    template = _setter(resource, "FunctionVersion" if alias else "taskDefinition")
    values = {"value": version, "part": alias.rpartition(".")[0]}
    return Placeholders(resource, account, values).command(template)


def _version_before(release: Blamed, alias: str, account: InspectedAccount) -> str:
    """Return the version that an alias pointed to before a release, or an empty string if that is unknown."""
    for change in reversed(account.list_history(release.resource)):
        if change.at < release.change.at:
            continue
        for edit in list_change_edits(change):
            if edit.setting == alias:
                return edit.before or ""
    return ""


def _preceding(resource: Resource, alias: str) -> str:
    """Return the version or task definition before the present one, or an empty string if that is unknown."""
    if alias:
        return resource.previous(alias) or ""
    earlier = resource.value("previousTaskDefinition")
    return "" if earlier == resource.value("taskDefinition") else earlier  # they are the same during a restart


def _alias_of(resource: Resource) -> str:
    """Return the setting that holds the version of a function's alias, or an empty string."""
    return next((name for name in resource.settings if name.endswith(".FunctionVersion")), "")


def _setter(resource: Resource, setting: str) -> str:
    return load_defect_signatures().setters.get(resource.kind, {}).get(setting, "")
