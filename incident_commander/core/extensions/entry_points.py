"""Lists the built-in and installed entry points of the four plugin groups.

The built-in entry points are read from the `pyproject.toml` that ships with the code, never from installed package
metadata. In an editable installation, that metadata becomes stale after a `git pull`. In a plain checkout, it does not
exist.
"""

import logging
import re
import sys
from dataclasses import dataclass
from functools import cache
from importlib.metadata import EntryPoint, distributions
from typing import Literal, get_args

from ..files.toml import TomlError, read_toml
from ..settings import PROJECT

Group = Literal["alert_sources", "telemetry_sources", "evidence_rules", "action_executors"]
GROUPS: tuple[Group, ...] = get_args(Group)
BuiltInGroup = Group | Literal["platforms"]
"""Plugins cannot add a platform, because its stored types are part of the product."""
PREFIX = "incident_commander."
OWN_PACKAGE = "incident-commander"
PYPROJECT = PROJECT / "pyproject.toml"
_PLATFORM_METHODS = {"telemetry_sources": "add_sources", "action_executors": "create_executor"}
"""The groups that also include every platform, and the method of `Platform` that each of them refers to."""

_log = logging.getLogger(__name__)


class BuiltInsMissing(RuntimeError):
    """Raised if the list of built-in entry points is missing.

    Without that list, Incident Commander would run without alert endpoints or evidence rules.
    """


@dataclass(frozen=True, order=True, slots=True)
class DeclaredEntryPoint:
    """An entry point of an installed package. `reference` has the form `module:attribute`."""

    group: Group
    name: str
    package: str
    version: str
    reference: str


@cache
def load_built_in_entry_points(group: BuiltInGroup) -> dict[str, object]:
    """Load a group's built-in entry points, keyed by name. They keep the order in which `pyproject.toml` lists them.

    Raises:
        BuiltInsMissing: `pyproject.toml` is missing or does not define this group.
    """
    return {name: load_entry_point(reference) for name, reference in list_built_in_references(group).items()}


@cache
def list_built_in_references(group: BuiltInGroup) -> dict[str, str]:
    """Return the `module:attribute` reference of each built-in entry point, without importing the module.

    Raises BuiltInsMissing if the entry points are not listed.
    """
    try:
        groups = read_toml(PYPROJECT)["project"]["entry-points"]
        listed: dict[str, str] = {} if group == "action_executors" else groups[PREFIX + group]
        if method := _PLATFORM_METHODS.get(group):
            return listed | {name: f"{platform}.{method}" for name, platform in groups[f"{PREFIX}platforms"].items()}
    except (KeyError, TomlError) as error:
        raise BuiltInsMissing(
            f"{PYPROJECT} does not list the built-in entry points of {PREFIX}{group} ({error!r}). Deploy Incident "
            "Commander's own pyproject.toml with the code, or install the package again."
        ) from error
    return listed


def list_plugin_entry_points() -> tuple[DeclaredEntryPoint, ...]:
    """Return the entry points of all installed packages other than Incident Commander, without importing them.

    They are sorted by group, name and package.
    """
    return _scan_entry_points(tuple(sys.path))


def load_entry_point(reference: str) -> object:
    """Import the object that an entry point refers to."""
    return EntryPoint("", reference, "").load()


def normalise_package_name(name: str) -> str:
    """Return the normalised form of a package name, as defined by PEP 503."""
    return re.sub(r"[-_.]+", "-", name).lower()


@cache
def _scan_entry_points(path: tuple[str, ...]) -> tuple[DeclaredEntryPoint, ...]:
    by_package: dict[str, list[DeclaredEntryPoint]] = {}
    for distribution in distributions(path=list(path)):
        try:
            if PREFIX not in (distribution.read_text("entry_points.txt") or ""):
                continue
            package, points = normalise_package_name(distribution.name), distribution.entry_points
            found = [
                DeclaredEntryPoint(group, each.name, package, distribution.version, each.value)
                for group in GROUPS
                for each in points.select(group=PREFIX + group)
            ]
        except OSError, ValueError, TypeError, KeyError:
            _log.exception("folder=<%s> | the entry points of a package cannot be read", distribution.locate_file(""))
            continue
        # If a package is on the path twice, Python imports the first copy.
        by_package.setdefault(package, found)
    by_package.pop(OWN_PACKAGE, None)
    return tuple(sorted(each for found in by_package.values() for each in found))
