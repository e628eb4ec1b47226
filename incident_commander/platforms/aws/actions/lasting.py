"""Follows a fix of a resource that CloudFormation or Terraform manages, until the fix is in their code."""

import shlex
from contextlib import suppress
from pathlib import Path
from typing import Any

import jmespath

from incident_commander.core.aws.sdk import AwsAccount, NotFound
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.execution import Execution
from incident_commander.core.fixes.lasting import ChangedValue, LastingChange, compare_with_fix
from incident_commander.core.fixes.plan import Action
from incident_commander.core.privacy.redaction import redact_field
from incident_commander.core.store.keys import KeyFamily, ValueKey
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import format_as_one_line, format_aws_setting_value
from incident_commander.diagnosis.changes.managers import find_resource_manager
from incident_commander.fixes.settings import find_listed_setting, format_setting_text

from .operation import ActionResource, AwsOperation
from .stack_templates import StackTemplates

# A worker of version 0.6 would refuse the owner as a field of the plan or the execution, so it is stored next to them.
_OWNERS = KeyFamily("aws-owners/{}", LastingChange)


class _LastingTables(Value):
    kinds: dict[str, str]
    settings: dict[str, dict[str, str]]
    checks: dict[str, str]


_TABLES = load_toml(Path(__file__).with_suffix(".toml"), _LastingTables)


def find_owned_resource(
    action: Action, resource: ActionResource, account: AwsAccount, telemetry: Observations
) -> LastingChange | None:
    """Return the resource that an action would change with its owner, but without values. None if it has no owner."""
    names, kind = resource.names, _TABLES.kinds.get(resource.type, resource.type)
    identifier = str(action.arguments.get("resource") or names.get("resource_id") or names.get("volume_id", ""))
    name = names.get("function") or names.get("web_acl") or names.get("name")
    states = [state for state in telemetry.accounts if (state.account, state.region) == (account.id, account.region)]
    # A part often has no tags, so it takes the owner of the whole. ECS services in two clusters can share a name.
    changed = [found for state in states for found in map(state.find, (identifier, *identifier.split()[:1])) if found]
    named = (found for state in states for found in state.of(kind) if found.name == name)
    changed += (found for found in named if "cluster" not in names or f"/{names['cluster']}/" in found.id)
    owner = next(filter(None, (find_resource_manager(found, telemetry.changes) for found in changed)), None)
    return LastingChange(owner=owner, resource=changed[0].label, values=(), needs_person=True) if owner else None


def build_owner_key(action: Action, resource_id: str) -> ValueKey[LastingChange]:
    """Return the key for the result of `find_owned_resource`. It is the same for all amounts of an action."""
    arguments = {"listed": resource_id, "resource": action.arguments.get("resource", "")}
    return _OWNERS.of(Action(name=action.name, target=action.listed_target, arguments=arguments).content_digest())


async def read_standing(
    owned: LastingChange,
    execution: Execution,
    operation: AwsOperation[Any, Any, Any],
    account: AwsAccount,
    templates: StackTemplates,
) -> LastingChange | None:
    """Return what became of an execution, or None if it has left no setting. Raises AwsError."""
    resource, written = operation.resource, str(execution.action.arguments.get("setting", ""))
    paths = {written: "value"} if written else _TABLES.settings.get(resource.type, {})
    # The state of a restart has settings too, but its goal has none of them.
    paths = {
        name.format_map(resource.names): path
        for name, path in paths.items()
        if jmespath.search(path, execution.goal) not in (None, jmespath.search(path, execution.start))
    }
    if not paths:
        return None
    now: JsonObject = {}
    with suppress(NotFound):  # Without values, the resource counts as replaced.
        now = await operation.observed("", execution.goal)
    # Each deployment gives a task definition a new revision, so only its checksum shows which release it is.
    recorded = (state for state in (execution.goal, execution.start) if state.get("checksum") == now.get("checksum"))
    states = execution.start, execution.goal, next(recorded, now) if now.get("checksum") else now, now
    before, after, present, live = (_read_settings(paths, state) for state in states)
    names = _list_placeholders(execution.action, resource, account, next(iter(paths)))
    values = tuple(
        ChangedValue(setting=name, before=_show(name, before[name], names), after=_show(name, after[name], names))
        for name in paths
    )
    change = owned.updated({"values": values, "check": _build_check(operation, written, names)})
    change = await operation.describe_in_code(change, execution.start, execution.goal)
    if now and owned.owner.tool == "CloudFormation" and owned.owner.through:
        change = await templates.examine(change, account, names, live, execution.begun_at)
    if (standing := compare_with_fix(before, after, present)) == "live_only":
        return change
    evidence = " ".join(f"{name} is now {_show(name, value, names)}." for name, value in live.items())
    # Other values come from the code only if the template has them.
    found = {"standing": standing, "needs_person": change.standing != "in_code"}
    return change.updated({**found, "evidence": evidence or "The resource no longer exists."})


def _read_settings(paths: dict[str, str], state: JsonObject) -> dict[str, str]:
    return {name: format_setting_text(jmespath.search(path, state)) for name, path in paths.items() if state}


def _list_placeholders(action: Action, resource: ActionResource, account: AwsAccount, setting: str) -> dict[str, str]:
    """Return the values for the names in braces in `lasting.toml` and `stack_types.toml`."""
    identifier = str(action.arguments.get("resource") or resource.names.get("resource_id", ""))
    target, _, dimension = identifier.rpartition(":pg:")[2].partition(" ")
    of_action = {"resource": identifier, "target": target, "setting": setting, "part": setting.rpartition(".")[0]}
    return {"dimension": dimension, **resource.names, **of_action, "account": account.id, "region": account.region}


def _build_check(operation: AwsOperation[Any, Any, Any], written: str, names: dict[str, str]) -> str:
    setting = find_listed_setting(written, operation.resource.type)
    reads = dict(setting.group.reads) if setting else operation.means.reads
    check = next(check for call, check in _TABLES.checks.items() if call in reads)
    return shlex.join(word.format_map(names) for word in f"aws {check} --region {{region}}".split())


def _show(setting: str, value: str, names: dict[str, str]) -> str:
    """Return a value on one line, without secrets. Only a parameter's name says what its value is."""
    masked = redact_field(names["name"] if names["type"] == "ssm_parameter" else setting, value)
    return format_aws_setting_value(format_as_one_line(masked))
