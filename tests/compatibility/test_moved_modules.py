"""Programs that import modules by the paths of earlier versions."""

import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from incident_commander.moved_modules import RENAMED

LINES = Path(__file__).with_name("modules.txt").read_text().splitlines()[1:]
NOT_IMPORTED = (
    "incident_commander.incident_commander",
    "incident_commander.deploy.stacks",
    "incident_commander.server.deploy.stacks",
)
"""Importing the first builds the server, and importing the others starts Node.js."""
CLASSES = {module: classes for module, *classes in map(str.split, LINES) if not module.startswith(NOT_IMPORTED)}


def run_python(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, *arguments], capture_output=True, text=True, check=False)


@pytest.mark.filterwarnings("ignore:.* is now .*:DeprecationWarning")
@pytest.mark.usefixtures("processes")  # importing croniter runs the program `file`
def test_every_released_module_can_be_imported_in_both_ways_and_has_its_classes() -> None:
    modules, missing = [], []
    for path, classes in CLASSES.items():
        try:
            module = import_module(path)
        except ModuleNotFoundError:
            missing.append(path)
            continue
        modules.append(module)
        missing += [f"{path}.{name}" for name in classes if not hasattr(module, name)]
    assert missing == []
    assert len({module.__name__ for module in modules}) == len({id(module) for module in modules}), "loaded twice"
    for path in CLASSES:
        package, _, name = path.rpartition(".")
        if package in ("incident_commander.notify", "incident_commander.response"):
            assert getattr(__import__(package, fromlist=[name]), name) is import_module(path)


@pytest.mark.usefixtures("processes")
def test_a_module_can_be_run_by_its_earlier_path() -> None:
    ran = run_python("-m", "incident_commander.hosts.probe", "--help")
    assert (ran.returncode, ran.stderr) == (0, "")
    assert "--policy" in ran.stdout


@pytest.mark.usefixtures("processes")
def test_the_command_that_an_earlier_version_installed_runs_without_a_warning() -> None:
    ran = run_python("-c", "from incident_commander.cli import main; main()", "--help")
    assert (ran.returncode, ran.stderr) == (0, "")
    assert "Diagnose a recorded incident" in ran.stdout


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("statement", "warning"),
    [
        (
            "from incident_commander.response.views import HealthRow",
            "incident_commander.response.views is now incident_commander.web.views.ops; import it from there",
        ),
        (
            "from incident_commander.response import view_text",
            "incident_commander.response.view_text is now incident_commander.core.texts.wording; import it from there",
        ),
        (
            "import incident_commander.response.explain.claims",
            "incident_commander.response.explain.claims is now incident_commander.web.views.recording.claims",
        ),
    ],
)
def test_an_earlier_path_gives_todays_module_and_names_its_place(statement: str, warning: str) -> None:
    ran = run_python("-W", "always::DeprecationWarning", "-c", statement)
    assert (ran.returncode, ran.stdout) == (0, "")
    assert warning in ran.stderr
    assert "<string>:1" in ran.stderr


@pytest.mark.filterwarnings("ignore:.*analysis is now .*:DeprecationWarning")  # only on the package's first import
def test_the_module_is_the_same_by_both_paths() -> None:
    sys.modules.pop("incident_commander.analysis.log_patterns", None)
    with pytest.warns(DeprecationWarning, match=r"diagnosis\.logs\.patterns"):
        earlier = import_module("incident_commander.analysis.log_patterns")
    assert earlier is import_module("incident_commander.diagnosis.logs.patterns")


@pytest.mark.parametrize("path", ["analysis.anomalies.second_opinion", "response.suggested_actions"])
def test_a_module_of_a_later_release_can_be_imported(path: str) -> None:
    sys.modules.pop(f"incident_commander.{path}", None)
    with pytest.warns(DeprecationWarning, match="is now"):
        import_module(f"incident_commander.{path}")


def test_a_path_that_never_was_is_not_found() -> None:
    with pytest.raises(ModuleNotFoundError, match=r"response\.nothing"):
        import_module("incident_commander.response.nothing")


@pytest.mark.usefixtures("processes")
@pytest.mark.filterwarnings("ignore:.*facts is now .*:DeprecationWarning")
def test_a_renamed_class_is_found_by_its_earlier_name() -> None:
    for path, names in RENAMED.items():
        if path.startswith("server.deploy.stacks"):
            continue
        module = import_module(f"incident_commander.{path}")
        for old, new in names.items():
            home, _, name = new.rpartition(".")
            current = getattr(import_module(f"incident_commander.{home or path}"), name)
            with pytest.warns(DeprecationWarning, match=f"{old} is now .*{new}"):
                assert module.__getattr__(old) is current
    with pytest.warns(DeprecationWarning, match="is now"):
        from incident_commander.response.desk import Desk
    assert Desk.__name__ == "StageContext"


@pytest.mark.usefixtures("processes")
def test_a_renamed_function_is_not_hidden_by_the_module_of_the_same_name() -> None:
    ran = run_python("-c", "from incident_commander.analysis.risks import headroom; print(headroom.__name__)")
    assert ran.stdout == "compute_headroom\n", ran.stderr
    ran = run_python("-c", "from incident_commander.sandbox import courses; print(courses.__name__)")
    assert ran.stdout == "build_impact_courses\n", ran.stderr
