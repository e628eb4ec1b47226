"""Loads the list of AWS settings that `restore_setting` and `change_resource` may change."""

import json
import math
import re
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from string import Template
from typing import NamedTuple

import jmespath
from jmespath import functions
from pydantic import JsonValue, RootModel, model_validator

from incident_commander.core.aws.account import AllowedValues, Resource
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.files.toml import load_toml

from .catalogue import ApiCall, Means, ResourceType

SETTINGS_FILE = Path(__file__).with_name("settings.toml")
_PART = re.compile(r"[A-Za-z0-9_.:/$-]+")
"""Matches the name of a part. The name is inserted into expressions, so it must not contain quotes."""
_IAM_PREFIXES = {"elbv2": "elasticloadbalancing", "efs": "elasticfilesystem", "opensearch": "es"}

Request = tuple[ApiCall, str]
"""An API call, and a JMESPath expression for its parameters."""


class ManagedCapacity(Value):
    """The capacity that AWS keeps within some limits: the expression that reads it, and the parameter that sets it."""

    value: str
    parameter: str


class ChangeRules(Value):
    """How one setting may be changed. `settings.toml` describes the attributes."""

    what: str
    range: tuple[int, int] | None = None
    values: tuple[str, ...] = ()
    is_size: bool = False
    present: str = ""
    bounds: tuple[str, str] = ("", "")
    factors: tuple[int, int] = (2, 4)
    ceiling: int = 0
    wider_ceiling: int = 0
    within: tuple[str, str] = ("", "")
    unless: str = "`false`"
    is_mode: bool = False
    only_up: bool = False
    needs_defect: bool = False
    costs: bool = False
    harm: str = ""


class SettingGroup(Value):
    """Settings that are read and written with the same calls. `settings.toml` describes the attributes."""

    settings: dict[str, str] = {}
    changes: dict[str, ChangeRules] = {}
    basic: tuple[str, ...] = ()
    is_basic_by_tag: bool = False
    kind: str = ""
    of_part: bool = False
    of_members: bool = False
    listed: dict[ResourceType, str]
    only: dict[ResourceType, str] = {}
    bounds: tuple[str, str] = ("", "")
    reads: tuple[Request, ...]
    value: str
    owned: str = "`true`"
    busy: str = "`false`"
    failure: str = "`null`"
    refusals: dict[str, str] = {}
    kept: str = "`null`"
    capacity: ManagedCapacity | None = None
    write: Request
    write_for: dict[str, Request] = {}
    together: tuple[str, ...] = ()
    wait_seconds: float = 300.0
    has_dry_run: bool = False
    on: tuple[str, ...] = ()
    tag_of: str = ""
    tagged_on: tuple[str, ...] = ()
    condition: dict[str, tuple[str, ...]] = {}

    @property
    def means(self) -> Means:
        """The IAM permissions for reading the settings, changing them, and undoing the change."""
        writes = tuple(get_iam_permission(call) for call, _ in (self.write, *self.write_for.values()))
        return Means(reads=tuple(get_iam_permission(call) for call, _ in self.reads), call=writes[0], back=writes)


class _Functions(functions.Functions):
    @functions.signature({"types": ["string"]})
    def _func_parse_json(self, text: str) -> object:
        return json.loads(text)


class AwsSetting(NamedTuple):
    """A setting that an action may change. `part` is empty unless the setting belongs to a part, such as an index."""

    group: SettingGroup
    part: str
    name: str

    @property
    def written(self) -> str:
        """The setting as it is written in an action: `Name` or `part.Name`."""
        return f"{self.part}.{self.name}" if self.part else self.name

    @property
    def rules(self) -> ChangeRules:
        """How it may be changed."""
        return self.group.changes[self.name]

    def accepts(self, value: str) -> bool:
        """Return whether the setting can be written with a value, so that a change from that value can be undone."""
        pattern = self.group.settings.get(self.name) or self.rules.present or r"\d+"
        return re.fullmatch(pattern, value, re.ASCII) is not None

    def can_restore(self, previous: str, current: str) -> bool:
        """Return whether the setting may go back to a value. A capacity never goes back to zero."""
        rules = self.rules
        is_capacity = bool(self.group.bounds[1] and rules.range and rules.range[0] > 0)
        if not (self.accepts(previous) and self.accepts(current)) or (is_capacity and previous == "0"):
            return False
        if self.name in self.group.settings or not previous:
            return True
        if rules.range:
            return rules.range[0] <= math.ceil(float(previous)) <= rules.range[1]
        return not rules.values or previous in rules.values

    def is_refused_on(self, resource: Resource) -> bool:
        """Return whether AWS would refuse any change in a resource's present state, or it would have no effect."""
        return bool(self.evaluate(self.rules.unless, resource.status | resource.settings))

    def narrow_values(self, allowed: AllowedValues, resource: Resource) -> AllowedValues:
        """Return those of some values that AWS accepts in a resource's present state."""
        bounds = (
            self.evaluate(bound or "`null`", {**resource.status, **resource.settings}) for bound in self.rules.within
        )
        return allowed.narrow(*map(str, bounds))

    def evaluate(self, expression: str, known: Mapping[str, object]) -> JsonValue:
        """Evaluate one of the setting's expressions. Raises ValueError if a value has an unexpected type."""
        filled = Template(expression).substitute(setting=self.name, part=self.part)
        result: JsonValue = jmespath.search(filled, known, jmespath.Options(custom_functions=_Functions()))
        return result


class _SettingGroups(RootModel[dict[str, SettingGroup]]):
    @model_validator(mode="before")
    @classmethod
    def _copy_shared_keys(cls, groups: dict[str, JsonObject]) -> dict[str, JsonObject]:
        complete: dict[str, JsonObject] = {}
        for name, group in groups.items():
            copied: JsonObject = (
                {**complete[str(group["like"])], "settings": {}, "basic": []} if "like" in group else {}
            )
            complete[name] = copied | {key: value for key, value in group.items() if key != "like"}
        return complete


@cache
def load_setting_groups() -> dict[str, SettingGroup]:
    return load_toml(SETTINGS_FILE, _SettingGroups).root


def normalise_setting_value(value: str) -> str:
    """Return a value without the decimals that AWS adds to some whole numbers."""
    return value.removesuffix(".0") if re.fullmatch(r"\d+\.0", value) else value


def format_setting_text(value: JsonValue) -> str:
    """Return a value from AWS as text, which is empty if the setting is not set."""
    if value in (None, {}):
        return ""
    return value if isinstance(value, str) else normalise_setting_value(json.dumps(value))


def list_changeable_settings(written: str) -> list[AwsSetting]:
    """Return the settings that are written as `Name` or `part.Name`. Several types of resources may have one."""
    return [setting for setting in _parse(written) if setting.name in setting.group.changes]


def find_listed_setting(written: str, resource_type: str) -> AwsSetting | None:
    """Return the setting of a type in the resources file, or None if the type has no such setting."""
    return next((one for one in list_changeable_settings(written) if resource_type in one.group.listed), None)


def find_resource_setting(written: str, kind: str) -> AwsSetting | None:
    """Return the setting of a type of resource in a diagnosis, or None if no action may change it."""
    return next((one for one in list_changeable_settings(written) if one.group.kind == kind), None)


def _parse(written: str) -> Iterator[AwsSetting]:
    """Yield what a setting's name would mean in each group."""
    part, _, name = written.rpartition(".")
    for group in load_setting_groups().values():
        if not group.of_part:
            yield AwsSetting(group, "", written)
        elif _PART.fullmatch(part):
            yield AwsSetting(group, part, name)


def get_iam_permission(call: str) -> str:
    """Return the IAM permission for an API call. For most services, the two have the same name."""
    service, _, operation = call.partition(":")
    if service.startswith("apigateway"):
        return "apigateway:GET" if operation.startswith("Get") else "apigateway:PATCH"
    return f"{_IAM_PREFIXES.get(service, service)}:{operation}"
