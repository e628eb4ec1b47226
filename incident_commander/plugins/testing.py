"""Contract tests for plugin authors. Call them from your own tests, with pytest or any other framework.

Each function calls a plugin in the same way as the server. If the plugin breaks its contract, the function raises an
error that explains how.
"""

import asyncio
from copy import deepcopy
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from uuid import uuid4

from pydantic import JsonValue

from incident_commander.alerts.sources.plugins import read_plugin_alerts
from incident_commander.core.base import ServiceName
from incident_commander.core.extensions.choice import PluginChoice
from incident_commander.core.extensions.contracts import (
    ActionExecutor,
    AlertSource,
    EvidenceRule,
    InvalidRequest,
    Options,
    TelemetrySource,
)
from incident_commander.core.extensions.entry_points import (
    DeclaredEntryPoint,
    list_plugin_entry_points,
    load_entry_point,
    normalise_package_name,
)
from incident_commander.core.extensions.loading import Connected, check_type, find_plugin_name_problem, prepare_plugin
from incident_commander.core.extensions.plugin import Plugin
from incident_commander.core.fixes.plan import Action
from incident_commander.core.telemetry import Observations, Window
from incident_commander.diagnosis.root_cause.plugin_rules import run_plugin_rule
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.plugins import require_json_state
from incident_commander.telemetry.plugins import PluginSource

__all__ = [
    "check_action_executor",
    "check_alert_source",
    "check_entry_points",
    "check_evidence_rule",
    "check_telemetry_source",
]


def check_entry_points(package: str) -> None:
    """Check that an installed package has valid entry points.

    Each entry point must have an allowed name and refer to an object of the type that its group requires.
    """
    entries = [each for each in list_plugin_entry_points() if each.package == normalise_package_name(package)]
    _require(entries, f"The package {package} is not installed, or has no entry point in the four groups.")
    for entry in entries:
        problem = find_plugin_name_problem(entry, PluginChoice(frozenset(), Path()))
        _require(not problem, f"The entry point {entry.name} cannot be used: {problem}.")
        check_type(entry.group, load_entry_point(entry.reference))


def check_alert_source(source: AlertSource) -> None:
    """Check that an alert source handles valid and invalid requests correctly.

    The source's example must produce the same alerts each time. InvalidRequest is the only error allowed for a
    malformed body.
    """
    prepare_plugin("alert_sources", source, {})
    now = datetime.now(UTC)
    first, second = (read_plugin_alerts(source, "example", deepcopy(source.example), now) for _ in range(2))
    _require(first.alerts and not first.bad, f"The example must give at least one alert, and no errors: {first.bad}")
    same = [each.fingerprint for each in first.alerts] == [each.fingerprint for each in second.alerts]
    _require(same, "The same body must give the same names, services and labels, or an alert can never be resolved.")
    malformed: list[JsonValue] = [None, 0, "text", [], [None], {}]
    if isinstance(source.example, dict):
        malformed += [{k: v for k, v in source.example.items() if k != key} for key in source.example]
    for body in malformed:
        try:
            read_plugin_alerts(source, "example", body, now)
        except InvalidRequest:
            continue
        except Exception as error:
            raise AssertionError(f"The body {body!r} raised {error!r}; raise InvalidRequest instead.") from error


def check_telemetry_source(source: TelemetrySource, options: Options) -> None:
    """Check that `connect` returns a reader for these options, and that the reader returns valid recent telemetry.

    The check reads the last five minutes.
    """
    prepare_plugin("telemetry_sources", source, {})
    reader = prepare_plugin("telemetry_sources", source, options)
    _require(reader is not None, "`connect` returned None for these options.")
    with TemporaryDirectory() as folder:
        plugin = Plugin(DeclaredEntryPoint("telemetry_sources", "under test", "", "", ""), Path(folder), value=reader)
        state = asyncio.run(PluginSource(plugin).check())
    _require(state.state == "ok", state.detail)


def check_evidence_rule(rule: EvidenceRule, observations: Observations) -> None:
    """Check that a rule returns the same findings for `observations` each time, and no findings for empty telemetry."""
    prepare_plugin("evidence_rules", rule, {})
    found = run_plugin_rule(rule, observations)
    _require(found, "The rule must find something in these observations.")
    _require(found == run_plugin_rule(rule, observations), "The same observations must give the same findings.")
    now = datetime.now(UTC)
    nothing = Observations(Window(start=now - timedelta(hours=1), end=now), now)
    _require(not run_plugin_rule(rule, nothing), "The rule must find nothing if there is no telemetry.")


def check_action_executor(executor: ActionExecutor, options: Options, action: Action) -> None:
    """Run an action and its rollback, and check the system's state after each step.

    This check makes real changes, so pass options that point to a test system.
    """
    prepare_plugin("action_executors", executor, {})
    connected = prepare_plugin("action_executors", executor, options)
    if not isinstance(connected, Connected):
        raise AssertionError("`connect` returned None for these options.")
    _require((action.name, action.target) in connected.offers, "`offers` must list this action and its target.")
    catalogue, controller = load_catalogue(), connected.controller
    action = catalogue.action(action.name, ServiceName(action.target), action.arguments)
    start = require_json_state(controller.state(action))
    goal = require_json_state(controller.goal(action, deepcopy(start)))
    _require(goal != start, "The goal must differ from the state, or nobody can tell whether the action has run.")
    _require(require_json_state(controller.state(action)) == start, "`state` and `goal` must not change the state.")
    controller.apply(action, deepcopy(goal), str(uuid4()))
    _require(require_json_state(controller.state(action)) == goal, "After `apply`, `state` must return the goal.")
    if (undo := catalogue.undo(action)) is not None:
        controller.apply(undo, deepcopy(start), str(uuid4()))
        _require(require_json_state(controller.state(undo)) == start, "A rollback must restore the earlier state.")


def _require(condition: object, message: str) -> None:
    if not condition:
        raise AssertionError(message)
