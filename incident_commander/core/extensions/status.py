"""Describes each installed plugin for `doctor` and /health."""

from ..health import HealthRow
from ..settings import Settings
from ..texts.wording import add_full_stop
from .entry_points import GROUPS, DeclaredEntryPoint, Group, list_plugin_entry_points, normalise_package_name
from .loading import find_plugin_name_problem, is_disabled, load_plugins
from .plugin import Plugin

_KINDS: dict[Group, str] = {
    "alert_sources": "alert source",
    "telemetry_sources": "telemetry source",
    "evidence_rules": "evidence rule",
    "action_executors": "action executor",
}
_MISSING = "plugins"


def build_plugin_health_rows(settings: Settings) -> tuple[HealthRow, ...]:
    """Return a health row for each installed plugin.

    An additional row is returned if the settings refer to a plugin that is not installed.
    """
    loaded = {each.declared: each for group in GROUPS for each in load_plugins(group, settings)}
    rows = tuple(_row(each, loaded.get(each), settings) for each in list_plugin_entry_points())
    names, packages = (
        {each.name for each in list_plugin_entry_points()},
        {each.package for each in list_plugin_entry_points()},
    )
    configured = {*settings.plugin_options, *settings.plugin_live_actions}
    if (
        missing := (configured | {n for n in settings.disabled_plugins if normalise_package_name(n) not in packages})
        - names
    ):
        detail = f"The settings name plugins that are not installed: {', '.join(sorted(missing))}."
        # A plugin that is disabled and then uninstalled is no problem, but one that is configured and absent is.
        return (*rows, HealthRow(name=_MISSING, state="degraded" if missing & configured else "off", detail=detail))
    return rows


def build_unloaded_plugin_rows(settings: Settings) -> tuple[HealthRow, ...]:
    """Return the rows of the plugins that failed to load, or that are configured but not installed."""
    rows = build_plugin_health_rows(settings)
    return tuple(row for row in rows if row.state == "down" or (row.name, row.state) == (_MISSING, "degraded"))


def _row(entry: DeclaredEntryPoint, plugin: Plugin | None, settings: Settings) -> HealthRow:
    name = f"plugin {entry.name} ({_KINDS[entry.group]})"
    subject = f"This plugin of {entry.package} {entry.version}"
    if is_disabled(entry, settings.plugin_choice()):
        return HealthRow(name=name, state="off", detail=f"{subject} is switched off by IC_DISABLED_PLUGINS.")
    if plugin is None or plugin.problem:
        problem = add_full_stop(plugin.problem if plugin else find_plugin_name_problem(entry, settings.plugin_choice()))
        remedy = f"Fix or uninstall the package, or add {entry.package} to IC_DISABLED_PLUGINS, and restart."
        return HealthRow(name=name, state="down", detail=f"{subject} was not loaded: {problem} {remedy}")
    if plugin.value is None:
        return HealthRow(name=name, state="off", detail=f"{subject} is not configured in IC_PLUGIN_OPTIONS.")
    if failure := plugin.recent_failure():
        return HealthRow(name=name, state="degraded", detail=f"{subject} is loaded. {add_full_stop(failure)}")
    return HealthRow.valid(name, f"{subject} is loaded.")
