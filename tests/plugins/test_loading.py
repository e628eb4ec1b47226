"""Built-in entry points are always there, and a plugin that cannot be loaded is reported."""

import json
import re
import subprocess
import sys

import pytest
from typer.testing import CliRunner

from incident_commander import plugins
from incident_commander.core.extensions import entry_points, loading
from incident_commander.core.extensions.status import build_plugin_health_rows
from incident_commander.plugins import ActionExecutor, AlertSource, TelemetrySource, testing
from incident_commander.server.cli import build_command_line
from incident_commander.server.composition import build_commander

from ..running import REPOSITORY

SOURCE = AlertSource(tool="Acme", example={}, read=lambda body: ())
HEAVY_RULE = "from incident_commander.plugins import EvidenceRule\nPLUGIN = EvidenceRule(weight=4.1, find=list)"


@pytest.mark.parametrize(
    ("group", "plugin", "name", "problem"),
    [
        ("alert_sources", "import acme_sdk", "acme", "ModuleNotFoundError: No module named 'acme_sdk'"),
        ("telemetry_sources", "raise SystemExit('no licence')", "acme", "SystemExit: no licence"),
        ("evidence_rules", "PLUGIN = len", "acme", "instead of EvidenceRule"),
        ("evidence_rules", HEAVY_RULE, "acme", "the weight of a rule is 4.1"),
        ("action_executors", "", "acme", "has no attribute 'PLUGIN'"),
        ("action_executors", ActionExecutor(connect=lambda _: object()), "acme", "the controller needs the methods"),
        ("telemetry_sources", TelemetrySource(connect=lambda options: options["url"]), "acme", "KeyError: 'url'"),
        ("alert_sources", AlertSource(tool="A", example={1}, read=list), "acme", "not JSON serializable"),
        ("alert_sources", SOURCE, "alertmanager", "a built-in part of Incident Commander has the same name"),
        ("alert_sources", SOURCE, "sns", "a built-in part of Incident Commander has the same name"),
        ("alert_sources", SOURCE, "../incidents", "its name must be a lowercase letter"),
    ],
)
def test_a_plugin_that_cannot_be_loaded_is_down(install, settings, group, plugin, name, problem):
    install(group, plugin, name)
    (row,) = build_plugin_health_rows(settings())
    assert row.state == "down"
    assert row.detail.startswith("This plugin of acme-plugin 2.0 was not loaded")
    assert problem in row.detail


def test_an_import_that_hangs_is_given_up(install, settings, monkeypatch):
    monkeypatch.setattr(loading, "LOAD_SECONDS", 0.05)
    install("evidence_rules", "import threading\nthreading.Event().wait()")
    (row,) = build_plugin_health_rows(settings())
    assert (row.state, "did not return within" in row.detail) == ("down", True)


def test_of_two_plugins_with_one_name_the_first_enabled_package_is_used(install, settings):
    install("alert_sources", SOURCE, package="a-plugin")
    install("alert_sources", SOURCE, package="b-plugin")
    first, second = build_plugin_health_rows(settings())
    assert (first.state, second.state) == ("ok", "down")
    assert "the package a-plugin has a plugin with the same name" in second.detail
    assert [row.state for row in build_plugin_health_rows(settings(disabled_plugins=["A_Plugin"]))] == ["off", "ok"]


@pytest.mark.parametrize("name", ["acme", "acme-plugin"])
def test_a_disabled_plugin_is_not_imported(install, settings, tmp_path, name):
    install("alert_sources", f"open({str(tmp_path / 'imported')!r}, 'w').close()")
    assert [row.state for row in build_plugin_health_rows(settings(disabled_plugins=[name]))] == ["off"]
    assert not (tmp_path / "imported").exists()


def test_options_for_a_plugin_that_is_not_installed_are_reported(settings):
    (row,) = build_plugin_health_rows(settings(plugin_options={"acme": {}}))
    assert (row.state, row.detail) == ("degraded", "The settings name plugins that are not installed: acme.")


@pytest.mark.usefixtures("processes")
def test_doctor_lists_the_plugins_and_fails_for_a_broken_one(install, monkeypatch, tmp_path):
    install("alert_sources", SOURCE)
    install("evidence_rules", "raise SystemExit(3)", package="broken")
    monkeypatch.setenv("IC_DATA_DIR", str(tmp_path / "data"))
    result = CliRunner().invoke(build_command_line(["doctor"]), ["doctor", "--json"])
    rows = {row["name"]: row["result"] for row in json.loads(result.stdout)["checks"] if "plugin" in row["name"]}
    assert rows == {"plugin acme (alert source)": "valid", "plugin acme (evidence rule)": "down"}
    assert result.exit_code == 1


def test_stale_metadata_of_our_own_package_is_ignored(install, settings):
    install("alert_sources", "raise ImportError", name="removed", package="incident-commander")
    assert build_plugin_health_rows(settings()) == ()


def test_it_refuses_to_start_without_the_list_of_built_in_entry_points(settings, monkeypatch, tmp_path):
    monkeypatch.setattr(entry_points, "PYPROJECT", tmp_path / "pyproject.toml")
    entry_points.list_built_in_references.cache_clear()
    with pytest.raises(entry_points.BuiltInsMissing, match="install the package again"):
        build_commander(settings())


@pytest.mark.usefixtures("processes")
def test_built_in_entry_points_need_no_metadata_and_import_no_cloud_client(tmp_path):
    program = """
import importlib.metadata, sys
import fastapi  # it looks up the version of a library when it is imported
importlib.metadata.Distribution.discover = classmethod(lambda cls, **context: iter(()))
from incident_commander.diagnosis.root_cause.registry import LEAD_RULES, load_rules
from incident_commander.server.composition import build_commander
from incident_commander.core.settings import Settings
from incident_commander.alerts.sources import ENDPOINTS
build_commander(Settings())
load_rules()
print(len(ENDPOINTS), "cache_misses" in LEAD_RULES, sys.modules.keys() & {"boto3", "kubernetes"})
"""
    env = {"PYTHONPATH": str(REPOSITORY), "HOME": str(tmp_path)}
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, env=env, capture_output=True, text=True)
    assert done.stdout == "4 True set()\n", done.stderr


def test_the_reference_lists_every_public_name():
    named = set(re.findall(r"`(\w+)", (REPOSITORY / "docs/reference/python-api.md").read_text()))
    assert {*plugins.__all__, *testing.__all__} - named == set()
