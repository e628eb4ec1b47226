"""Computes the IAM permissions required to run actions on an account's resources."""

from collections.abc import Iterator
from pathlib import Path

from incident_commander.core.aws.permission import IamStatement, Permission, Where, merge_iam_statements
from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.plan import ActionName
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.catalogue import Catalogue, Means
from incident_commander.fixes.settings import SettingGroup, load_setting_groups

from .operation import ActionResource
from .operations.auto_scaling import ScalableTarget
from .resources import AnyResource
from .resources_file import ResourcesFile
from .webhook import RunbookWebhook

PERMISSIONS_FILE = Path(__file__).with_name("permissions.toml")


class _Elsewhere(Value):
    """A permission that an action needs on a resource other than the one that it changes."""

    action: Permission
    purpose: str
    resources: tuple[str, ...]
    condition: dict[str, dict[str, tuple[str, ...]]] = {}


class _Scaling(Value):
    """The permissions that Application Auto Scaling requires of its caller."""

    alarms: tuple[Permission, ...]
    targets: dict[str, tuple[Permission, ...]]

    def statements(self, target: ActionResource, where: Where) -> Iterator[IamStatement]:
        alarms = where.fill("arn:{partition}:cloudwatch:{region}:{account}:alarm:*")
        yield IamStatement(sid="AlarmsOfScalableTargets", actions=self.alarms, resources=(alarms,))
        namespace = target.names["namespace"]
        if actions := self.targets.get(namespace):
            names = {"service": namespace, "id": target.names["resource_id"].partition("/index/")[0]}
            arn = where.fill("arn:{partition}:{service}:{region}:{account}:{id}", names)
            yield IamStatement(sid=_purpose("scale_out", f"{namespace}_target"), actions=actions, resources=(arn,))


class _File(Value):
    scaling: _Scaling
    on: dict[str, tuple[str, ...]]
    elsewhere: tuple[_Elsewhere, ...]


def list_action_permissions(resources: ResourcesFile, account: str, catalogue: Catalogue) -> tuple[str, ...]:
    """Return the sorted IAM permissions required for all actions on an account's resources, including dry runs."""
    needed = {
        permission
        for resource in resources.in_account(account)
        if not isinstance(resource, RunbookWebhook)
        for action in resource.does
        for means in _means(action, resource, catalogue)
        for permission in means.permissions
    }
    return tuple(sorted(needed))


def build_action_statements(resources: ResourcesFile, account: str, catalogue: Catalogue) -> tuple[IamStatement, ...]:
    """Return the IAM policy statements for an account.

    Live actions get read and write access. Actions that are dry runs get only read access.
    """
    file = load_toml(PERMISSIONS_FILE, _File)
    elsewhere = {each.action: each for each in file.elsewhere}
    there = resources.accounts[account]
    where = Where(region=there.region, account=there.id)
    found: list[IamStatement] = []
    for resource in resources.in_account(account):
        if isinstance(resource, RunbookWebhook):
            continue
        for action in resource.does:
            needed = _means(action, resource, catalogue)
            found += (IamStatement(sid="SeeWhatMayBeActedOn", actions=each.reads) for each in needed)
            if action not in resources.live or get_named_kind(action).reverts_setting:
                continue
            (means,) = needed
            if isinstance(resource, ScalableTarget):
                found += file.scaling.statements(resource, where)
            changes = (means.call, *means.back, *means.also)
            for each in (elsewhere[change] for change in changes if change in elsewhere):
                filled = tuple(where.fill(pattern) for pattern in each.resources)
                allowed = IamStatement(
                    sid=each.purpose, actions=(each.action,), resources=filled, condition=each.condition
                )
                found.append(allowed)
            found.append(
                IamStatement(
                    sid=_purpose(action, resource.type),
                    actions=tuple(change for change in changes if change not in elsewhere),
                    resources=_on(file.on[resource.type], resource, where),
                )
            )
    if any(get_named_kind(action).reverts_setting for action in resources.live):
        found += _for_settings(resources.in_account(account), file.scaling, where)
    return merge_iam_statements(found)


def _means(action: ActionName, resource: AnyResource, catalogue: Catalogue) -> list[Means]:
    if get_named_kind(action).reverts_setting:
        return [group.means for group in load_setting_groups().values() if _has(resource, group)]
    return [] if isinstance(resource, RunbookWebhook) else [catalogue[action].on[resource.type]]


def _has(resource: AnyResource, group: SettingGroup) -> bool:
    """Return whether `restore_setting` may change a group of settings on a resource."""
    if (
        isinstance(resource, RunbookWebhook)
        or resource.type not in group.listed
        or "restore_setting" not in resource.does
    ):
        return False
    return bool(group.only.get(resource.type, "*").format_map(resource.names))


def _for_settings(listed: tuple[AnyResource, ...], scaling: _Scaling, where: Where) -> Iterator[IamStatement]:
    """Yield the statements that allow changing settings, with one statement for each group of settings."""
    for name, group in load_setting_groups().items():
        own = [each for each in listed if _has(each, group)]
        if not own:
            continue
        if group.means.call.startswith("application-autoscaling:"):
            yield from (statement for each in own for statement in scaling.statements(each, where))
        arns = (where.fill(arn, each.names) for each in own for arn in group.on or set(group.listed.values()))
        values = {
            key: tuple(where.fill(pattern, each.names) for each in own for pattern in patterns)
            for key, patterns in group.condition.items()
        }
        sid, condition = _purpose("restore_setting", name), {"ArnLike": values} if values else {}
        yield IamStatement(sid=sid, actions=group.means.back, resources=tuple(arns), condition=condition)


def _purpose(action: ActionName, type: str) -> str:
    """Return the name of the IAM statement for an action on a type of resource.

    Each type has a separate statement, so that its API calls are permitted only on resources of that type.
    """
    return "".join(word.capitalize() for word in f"{action}_{type}".split("_"))


def _on(patterns: tuple[str, ...], resource: ActionResource, where: Where) -> tuple[str, ...]:
    """Return the ARNs of a resource."""
    names = {name: str(value) for name, value in resource.model_dump().items() if value is not None}
    if names.get("name", "").startswith("arn:"):
        return (names["name"],)
    # A parameter's name starts with a slash, which the ARN pattern has already; a cluster may be named by its ARN.
    parts = {**names, "name": names.get("name", "").lstrip("/"), "cluster": names.get("cluster", "").rpartition("/")[2]}
    return tuple(where.fill(pattern, parts) for pattern in patterns)
