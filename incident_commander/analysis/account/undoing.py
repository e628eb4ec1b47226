"""Works out how to return an AWS resource to its state before the change that caused a defect."""

from dataclasses import dataclass

from ...domain.account import Resource
from ...domain.findings import Cure
from ...domain.texts.secret_patterns import HIDDEN
from ..changes.overwriting import later_releases, overwritten_release, overwritten_setting
from .blame import Blamed, release_of
from .placeholders import Placeholders
from .signatures import signatures
from .view import Account


@dataclass(frozen=True, slots=True)
class Undoing:
    """How to undo a change.

    Attributes:
        cure: The action that does it, or None if a person has to do it.
        command: The command that does it, or an empty string if the value to restore is unknown.
        release: The reference of the release that `cure` rolls back.
    """

    cure: Cure | None
    instruction: str
    command: str
    release: str = ""


def undoing(blamed: Blamed, since: float, account: Account) -> Undoing | None:
    """Return how to undo a change, or None if its earlier state is unknown or is already back."""
    resource, edit = blamed.resource, blamed.edit
    if blamed.change.kind == "deploy":
        return _rolling_back(blamed, account)
    # A function's setting reaches an alias only with a release, and only a rollback takes it back.
    if _alias_of(resource) and (release := release_of([resource], since, account)):
        return _rolling_back(release, account)
    if (
        edit is None
        or edit.before is None
        or (found := restoring(resource, edit.setting, edit.before, account)) is None
    ):
        return None
    overwritten = overwritten_setting(resource, edit.setting, blamed.change, account.changes)
    return Undoing(found.cure, f"{found.instruction} {overwritten}".strip(), found.command)


def restoring(resource: Resource, setting: str, previous: str, account: Account) -> Undoing | None:
    """Return how to give a setting a value, or None if it has that value or no command can set it."""
    part, _, name = setting.rpartition(".") if setting.endswith("CapacityUnits") else ("", "", setting)
    template = _setter(resource, f"{'part.' * bool(part)}{name}{'' if previous else '.unset'}")
    current = resource.settings.get(setting, "")
    if not template or previous in (HIDDEN, current):
        return None
    values = {"part": part} | {name: previous, "value": previous}
    cure = Cure(action="restore_setting", resource=resource.id, setting=setting, previous=previous, current=current)
    said = f"Set {setting} back to {previous}." if previous else f"Remove the setting {setting} again."
    return Undoing(cure, said, Placeholders(resource, account, values).command(template))


def _rolling_back(release: Blamed, account: Account) -> Undoing:
    resource, alias = release.resource, _alias_of(release.resource)
    later = later_releases(release.change, (change for change, _ in account.changes_to([resource], account.now)))
    earlier = _version_before(release, alias, account) or ("" if later else _preceding(resource, alias))
    values = {"value": earlier, "part": alias.rpartition(".")[0]}
    template = _setter(resource, "FunctionVersion" if alias else "taskDefinition")
    command = Placeholders(resource, account, values).command(template) if earlier else ""
    to = f" to {'version ' * bool(alias)}{earlier}" if earlier else ""
    if not later:
        cure = Cure(action="rollback", resource=resource.id)
        return Undoing(cure, f"Roll back {resource.service}{to}.", command, release.change.reference)
    # The rollback action goes back by one release, which would restore the one that caused the defect.
    to = to or f" to the release that ran before {release.change.at:%H:%M} UTC"
    return Undoing(None, f"Roll back {resource.service}{to}. {overwritten_release(later)}", command)


def _version_before(release: Blamed, alias: str, account: Account) -> str:
    """Return the version that an alias pointed to before a release, or an empty string if that is unknown."""
    changes = [change for change, _ in reversed(account.changes_to([release.resource], account.now))]
    edits = (edit for change in changes if change.call and change.at >= release.change.at for edit in change.call.edits)
    return next((edit.before or "" for edit in edits if edit.setting == alias), "")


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
    return signatures().setters.get(resource.kind, {}).get(setting, "")
