"""Loads the list of AWS settings that `restore_setting` may change."""

import re
from functools import cache
from pathlib import Path
from typing import NamedTuple

from pydantic import RootModel

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

from .catalogue import ApiCall, Means, ResourceType

SETTINGS_FILE = Path(__file__).with_name("settings.toml")
_PART = re.compile(r"[A-Za-z0-9_.-]+")
"""Matches the name of a part. The name is inserted into expressions, so it must not contain quotes."""

Request = tuple[ApiCall, str]
"""An API call, and a JMESPath expression for its parameters."""


class ManagedCapacity(Value):
    """The capacity that AWS keeps within some limits: the expression that reads it, and the parameter that sets it."""

    value: str
    parameter: str


class SettingGroup(Value):
    """Settings that are read and written with the same calls. `settings.toml` describes the attributes."""

    settings: dict[str, str]
    of_part: bool = False
    listed: dict[ResourceType, str]
    only: dict[ResourceType, str] = {}
    bounds: tuple[str, str] = ("", "")
    reads: tuple[Request, ...]
    value: str
    owned: str = "`true`"
    busy: str = "`false`"
    failure: str = "`null`"
    kept: str = "`null`"
    capacity: ManagedCapacity | None = None
    write: Request
    write_for: dict[str, Request] = {}
    on: tuple[str, ...] = ()
    condition: dict[str, tuple[str, ...]] = {}

    @property
    def means(self) -> Means:
        """The IAM permissions for reading the settings, changing them, and undoing the change."""
        writes = tuple(get_iam_permission(call) for call, _ in (self.write, *self.write_for.values()))
        return Means(reads=tuple(get_iam_permission(call) for call, _ in self.reads), call=writes[0], back=writes)


class RestorableSetting(NamedTuple):
    """A setting that may be restored. `part` is empty unless the setting belongs to a part, such as an index."""

    group: SettingGroup
    part: str
    name: str

    def accepts(self, value: str) -> bool:
        return re.fullmatch(self.group.settings[self.name], value, re.ASCII) is not None


@cache
def load_setting_groups() -> dict[str, SettingGroup]:
    return load_toml(SETTINGS_FILE, RootModel[dict[str, SettingGroup]]).root


def find_restorable_setting(written: str) -> RestorableSetting | None:
    """Return the setting that is written as `Name` or `part.Name`, or None if it may not be restored."""
    part, _, name = written.rpartition(".")
    for group in load_setting_groups().values():
        if group.of_part and name in group.settings and _PART.fullmatch(part):
            return RestorableSetting(group, part, name)
        if not group.of_part and written in group.settings:
            return RestorableSetting(group, "", written)
    return None


def get_iam_permission(call: str) -> str:
    """Return the IAM permission for an API call. The two have the same name, except for load balancers."""
    return call.replace("elbv2:", "elasticloadbalancing:")
