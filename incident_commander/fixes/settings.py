"""Loads the list of AWS settings that `restore_setting` and `change_resource` may change."""

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

from pydantic import RootModel, model_validator

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.files.toml import load_toml

from .catalogue import ApiCall, Means, ResourceType

SETTINGS_FILE = Path(__file__).with_name("settings.toml")
_PART = re.compile(r"[A-Za-z0-9_.$-]+")
"""Matches the name of a part. The name is inserted into expressions, so it must not contain quotes."""
_IAM_PREFIXES = {"elbv2": "elasticloadbalancing", "efs": "elasticfilesystem"}

Request = tuple[ApiCall, str]
"""An API call, and a JMESPath expression for its parameters."""


class ManagedCapacity(Value):
    """The capacity that AWS keeps within some limits: the expression that reads it, and the parameter that sets it."""

    value: str
    parameter: str


class ChangeRules(Value):
    """How `change_resource` may change one setting. `settings.toml` describes the attributes."""

    what: str
    range: tuple[int, int] | None = None
    values: tuple[str, ...] = ()
    is_size: bool = False
    present: str = ""
    bounds: tuple[str, str] = ("", "")
    factors: tuple[int, int] = (2, 4)
    ceiling: int = 0
    within: tuple[str, str] = ("", "")
    only_up: bool = False
    needs_defect: bool = False
    costs: bool = False
    harm: str = ""


class SettingGroup(Value):
    """Settings that are read and written with the same calls. `settings.toml` describes the attributes."""

    settings: dict[str, str] = {}
    changes: dict[str, ChangeRules] = {}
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
    wait_seconds: float = 300.0
    has_dry_run: bool = False
    on: tuple[str, ...] = ()
    condition: dict[str, tuple[str, ...]] = {}

    @property
    def means(self) -> Means:
        """The IAM permissions for reading the settings, changing them, and undoing the change."""
        writes = tuple(get_iam_permission(call) for call, _ in (self.write, *self.write_for.values()))
        return Means(reads=tuple(get_iam_permission(call) for call, _ in self.reads), call=writes[0], back=writes)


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
        """How `change_resource` may change it. Raises KeyError if it may not."""
        return self.group.changes[self.name]

    def accepts(self, value: str) -> bool:
        """Return whether the setting can be written with a value, so that a change from that value can be undone."""
        pattern = self.group.settings.get(self.name) or self.rules.present or r"\d+"
        return re.fullmatch(pattern, value, re.ASCII) is not None


class _SettingGroups(RootModel[dict[str, SettingGroup]]):
    @model_validator(mode="before")
    @classmethod
    def _copy_shared_keys(cls, groups: dict[str, JsonObject]) -> dict[str, JsonObject]:
        complete: dict[str, JsonObject] = {}
        for name, group in groups.items():
            copied = complete[str(group["like"])] | {"settings": {}} if "like" in group else {}
            complete[name] = copied | {key: value for key, value in group.items() if key != "like"}
        return complete


@cache
def load_setting_groups() -> dict[str, SettingGroup]:
    return load_toml(SETTINGS_FILE, _SettingGroups).root


def select_setting_groups(*, to_restore: bool) -> dict[str, SettingGroup]:
    """Return the groups of `restore_setting`, or else those of `change_resource`."""
    groups = load_setting_groups().items()
    return {name: group for name, group in groups if (group.settings if to_restore else group.changes)}


def find_restorable_setting(written: str) -> AwsSetting | None:
    """Return the setting that is written as `Name` or `part.Name`, or None if it may not be restored."""
    return next((setting for setting in _parse(written) if setting.name in setting.group.settings), None)


def list_changeable_settings(written: str) -> list[AwsSetting]:
    """Return the settings of `change_resource` with a name. Several types of resources may have one."""
    return [setting for setting in _parse(written) if setting.name in setting.group.changes]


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
