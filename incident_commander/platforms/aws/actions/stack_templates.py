"""Compares the settings that a fix has changed with the deployed template of their CloudFormation stack.

Drift detection is not used. It needs read permissions for each type of resource, supports only some types, ignores the
properties that a template leaves out, and stores its result in the stack.
https://docs.aws.amazon.com/AWSCloudFormation/latest/UserGuide/using-cfn-stack-drift.html
"""

import asyncio
import json
import re
from collections import defaultdict
from datetime import datetime
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import jmespath
import yaml  # type: ignore[import-untyped]
from pydantic import RootModel

from incident_commander.core.aws.sdk import AwsAccount, Denied, Rejected
from incident_commander.core.aws.sdk.accounts import AwsClients
from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.lasting import LastingChange
from incident_commander.core.texts.wording import join_with_and
from incident_commander.fixes.settings import format_setting_text
from incident_commander.telemetry.ttl_cache import TtlCache

_Answer = dict[str, Any]
_MAX_DESCRIBED_RESOURCES = 100  # DescribeStackResources returns no more. Released roles may make only that call.
_CACHED_SECONDS, _MAX_CACHED_ANSWERS = 24 * 3600, 100
_UNRESOLVED = re.compile(r'"Fn::|"Ref":|\{\{resolve:|"\*{4}"')  # CloudFormation shows a secret parameter as ****.


class StackType(Value):
    """Where a type of CloudFormation resource has its settings. `stack_types.toml` describes the attributes."""

    ids: tuple[str, ...] = ()
    same: tuple[str, ...] = ()
    paths: dict[str, str] = {}

    def find_path(self, setting: str) -> str:
        """Return the expression that reads a setting from a resource's properties. It is empty if there is none."""
        part, _, name = setting.rpartition(".")
        path = self.paths.get(setting) or self.paths.get(f"*.{name}" if part else "", "")
        return setting if setting in self.same else path.replace("$setting", setting).replace("$part", part)


STACK_TYPES = load_toml(Path(__file__).with_name("stack_types.toml"), RootModel[dict[str, StackType]]).root


class StackTemplates:
    """Reads stacks with the reading role. A stack's resources and template are cached until it is updated."""

    def __init__(self, accounts: AwsClients) -> None:
        self._accounts = accounts
        self._cache: TtlCache[object, RootModel[_Answer]] = TtlCache(_CACHED_SECONDS, _MAX_CACHED_ANSWERS)

    async def examine(
        self, change: LastingChange, account: AwsAccount, names: dict[str, str], live: dict[str, str], since: datetime
    ) -> LastingChange:
        """Add what the template says about the present values of a fix that was made at `since`. Raises AwsError."""
        aws, named = self._accounts.of(account), {"StackName": change.owner.through.removeprefix("stack ")}

        async def read(operation: str, **more: str) -> _Answer:
            call = aws.read_all if operation.startswith("List") else aws.read
            key = account, *named.values(), deployed_at, stack["StackStatus"], operation
            answer = self._cache.get(key, lambda: call(RootModel[_Answer], "cloudformation", operation, named | more))
            return (await answer).root

        try:
            (stack,) = (await aws.read(RootModel[_Answer], "cloudformation", "DescribeStacks", named)).root["Stacks"]
            deployed_at = stack.get("LastUpdatedTime") or stack["CreationTime"]
            resources = (await read("DescribeStackResources"))["StackResources"]
            if len(resources) >= _MAX_DESCRIBED_RESOURCES:
                resources = (await read("ListStackResources"))["StackResourceSummaries"]
            matching = [resource for resource in resources if _has_settings(resource, names, live)]
            if len(matching) != 1:
                return change.updated({"evidence": "No resource in the stack is known to have this setting."})
            change = change.updated({"location": f"logical ID {matching[0]['LogicalResourceId']}"})
            body = (await read("GetTemplate", TemplateStage="Processed"))["TemplateBody"]
            written = await asyncio.to_thread(_read_properties, body, stack, resources, matching[0], live)
        except Denied as error:
            return change.updated(
                {"evidence": f"The template cannot be read, because the role lacks {error.permission}."}
            )
        except Rejected, yaml.YAMLError, KeyError:
            return change.updated({"evidence": "The stack no longer exists, or its template cannot be parsed."})
        if not stack["StackStatus"].endswith("_COMPLETE"):  # The update may still be rolled back.
            return change.updated({"needs_person": False})
        return change.updated(_judge_values(written, live, is_updated=deployed_at > since))


def _has_settings(resource: _Answer, names: dict[str, str], settings: dict[str, str]) -> bool:
    known = STACK_TYPES.get(resource["ResourceType"], StackType())
    patterns = (pattern.format_map(defaultdict(str, names)) for pattern in known.ids)
    is_named = any(fnmatchcase(resource.get("PhysicalResourceId", ""), pattern) for pattern in patterns)
    return is_named and all(map(known.find_path, settings))


def _read_properties(
    body: str | _Answer, stack: _Answer, resources: list[_Answer], resource: _Answer, settings: dict[str, str]
) -> dict[str, str | None]:
    """Return each setting as text. It is empty if the template leaves it out, and None if the template computes it."""
    # The official client has already parsed a template in JSON.
    template = yaml.load(body, _TemplateLoader) if isinstance(body, str) else body
    parameters = stack.get("Parameters", ())
    references = {given["ParameterKey"]: given.get("ResolvedValue") or given["ParameterValue"] for given in parameters}
    references |= {other["LogicalResourceId"]: other.get("PhysicalResourceId") for other in resources}
    text = json.dumps(template["Resources"][resource["LogicalResourceId"]].get("Properties", {}), default=str)
    properties = json.loads(text, object_hook=lambda node: references.get(str(node.get("Ref")), node))
    written = {}
    for name in settings:
        path = STACK_TYPES[resource["ResourceType"]].find_path(name)
        value = jmespath.search(path, properties)
        # A path finds nothing if a function computes one of the objects on its way.
        examined = properties.get(re.split(r"\W", path)[0]) if value is None else value
        written[name] = None if _UNRESOLVED.search(json.dumps(examined)) else format_setting_text(value)
    return written


def _judge_values(written: dict[str, str | None], live: dict[str, str], *, is_updated: bool) -> dict[str, object]:
    """Return fields of a `LastingChange`. The template's values are never quoted, because they may be secrets."""
    differing = [name for name in live if written[name] != live[name]]
    if not differing:
        evidence = "The stack's deployed template agrees with the fix."
        return {"standing": "in_code", "needs_person": False, "evidence": evidence}
    if other := [name for name in differing if written[name]]:
        evidence = f"The stack was updated, but its template has another value for {join_with_and(other)}."
        return {"needs_person": False, "evidence": evidence if is_updated else ""}
    return {"evidence": f"The stack's template leaves out or computes {join_with_and(differing)}."}


class _TemplateLoader(yaml.SafeLoader):  # type: ignore[misc]
    """Reads short forms such as `!Ref` as they are written in JSON, but without the arguments of other functions."""


_TemplateLoader.add_constructor("!Ref", lambda loader, node: {"Ref": node.value})
_TemplateLoader.add_multi_constructor("!", lambda loader, name, node: {f"Fn::{name}": None})
