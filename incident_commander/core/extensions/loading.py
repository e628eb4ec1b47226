"""Loads the installed plugins. Load errors are stored in each plugin's `problem` attribute instead of being raised."""

import json
import re
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import get_args

from ..alert import DECLARED_SOURCE
from ..fixes.plan import ActionName
from ..settings import Settings
from .choice import PluginChoice
from .contracts import ActionExecutor, AlertSource, Controller, EvidenceRule, Options, TelemetrySource
from .entry_points import (
    GROUPS,
    DeclaredEntryPoint,
    Group,
    list_built_in_references,
    list_plugin_entry_points,
    load_entry_point,
    normalise_package_name,
)
from .plugin import Plugin, PluginFailed

LOAD_SECONDS = 15.0
"""The time limit for importing and connecting a plugin."""
READER_METHODS = ("metrics", "logs", "traces", "changes", "topology")

_TYPES: dict[Group, type] = {
    "alert_sources": AlertSource,
    "telemetry_sources": TelemetrySource,
    "evidence_rules": EvidenceRule,
    "action_executors": ActionExecutor,
}
_NAME = re.compile(r"[a-z][a-z0-9_]{0,31}")
_OTHER_ENDPOINTS = ("sns", "pagerduty", "opsgenie", DECLARED_SOURCE)
"""The built-in alert sources that have their own routes and responses."""


@dataclass(frozen=True, slots=True)
class Connected:
    """The controller of an executor plugin, and the actions that it offers as (action, service) pairs."""

    controller: Controller
    offers: frozenset[tuple[ActionName, str]]


def load_all(settings: Settings) -> None:
    """Load every plugin at startup, so that no request has to wait for a plugin to load.

    Raises:
        BuiltInsMissing: the installation does not list the built-in entry points of a group.
    """
    for group in GROUPS:
        list_built_in_references(group)
        load_plugins(group, settings)


def load_plugins(group: Group, settings: Settings) -> tuple[Plugin, ...]:
    """Return the enabled plugins of a group, sorted by name and connected with their options."""
    choice, given = settings.plugin_choice(), settings.plugin_options
    return tuple(
        _load_plugin(
            each, choice.failures, tuple((k, v.get_secret_value()) for k, v in given.get(each.name, {}).items())
        )
        for each in list_usable_entry_points(group, choice)
    )


def load_rule_plugins(choice: PluginChoice) -> tuple[Plugin, ...]:
    """Return the enabled evidence rule plugins, sorted by name.

    Worker processes use this function instead of `load_plugins`, because they have no access to the settings.
    """
    return tuple(_load_plugin(each, choice.failures, ()) for each in list_usable_entry_points("evidence_rules", choice))


def is_disabled(entry: DeclaredEntryPoint, choice: PluginChoice) -> bool:
    """Return whether `IC_DISABLED_PLUGINS` lists the entry point or its package."""
    return entry.name in choice.disabled or entry.package in map(normalise_package_name, choice.disabled)


def find_plugin_name_problem(entry: DeclaredEntryPoint, choice: PluginChoice) -> str:
    """Return why a plugin's name is not allowed, or an empty string if it is allowed.

    If several packages use the same name, the name goes to the package that comes first alphabetically.
    """
    if not _NAME.fullmatch(entry.name):
        return "its name must be a lowercase letter followed by at most 31 lowercase letters, digits or underscores"
    reserved = _OTHER_ENDPOINTS if entry.group == "alert_sources" else ()
    if entry.name in (*list_built_in_references(entry.group), *reserved):
        return "a built-in part of Incident Commander has the same name"
    rivals = (each for each in list_plugin_entry_points() if (each.group, each.name) == (entry.group, entry.name))
    first = next((each for each in rivals if not is_disabled(each, choice)), entry)
    return "" if first == entry else f"the package {first.package} has a plugin with the same name"


def prepare_plugin(group: Group, value: object, options: Options) -> object | None:
    """Validate the object that an entry point refers to, and call its `connect` function if it has one.

    Return the object to use, or None if the options do not configure the plugin.

    Raises:
        TypeError, ValueError: The object does not meet the requirements of its plugin group.
    """
    check_type(group, value)
    if isinstance(value, AlertSource):
        json.dumps(value.example, allow_nan=False)  # or the API's reference could not be served
    if isinstance(value, TelemetrySource):
        reader = value.connect(options)
        if reader is not None and not any(hasattr(reader, name) for name in READER_METHODS):
            raise TypeError(f"the reader needs at least one of the methods {', '.join(READER_METHODS)}")
        return reader
    if isinstance(value, ActionExecutor):
        controller = value.connect(options)
        return None if controller is None else _connect_controller(controller)
    return value


def check_type(group: Group, value: object) -> None:
    """Raise TypeError if an entry point's object does not have the type that its plugin group requires."""
    if not isinstance(value, _TYPES[group]):
        raise TypeError(f"the entry point has the type {type(value).__name__} instead of {_TYPES[group].__name__}")


def _connect_controller(controller: object) -> Connected:
    if not isinstance(controller, Controller):
        raise TypeError("the controller needs the methods offers, state, goal and apply")
    offers = frozenset((action, str(service)) for action, service in controller.offers())
    if unknown := {action for action, _ in offers} - set(get_args(ActionName)):
        raise ValueError(f"the catalogue has no action named {min(unknown)!r}")
    return Connected(controller, offers)


def list_usable_entry_points(group: Group, choice: PluginChoice) -> list[DeclaredEntryPoint]:
    """Return the entry points of a group that are enabled and have an allowed name."""
    enabled = (each for each in list_plugin_entry_points() if each.group == group and not is_disabled(each, choice))
    return [each for each in enabled if not find_plugin_name_problem(each, choice)]


@cache
def _load_plugin(entry: DeclaredEntryPoint, failures: Path, options: tuple[tuple[str, str], ...]) -> Plugin:
    plugin = Plugin(entry, failures, dict(options))
    try:
        plugin.value = plugin.call(
            lambda: prepare_plugin(entry.group, load_entry_point(entry.reference), dict(options)), LOAD_SECONDS
        )
    except PluginFailed as error:
        plugin.problem = str(error)
    return plugin
