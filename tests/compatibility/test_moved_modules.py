"""Programs that import modules by the paths of earlier versions."""

import subprocess
import sys
import warnings
from importlib import import_module
from pathlib import Path
from typing import Literal, get_origin

import pytest

from incident_commander.moved_modules import RENAMED

VERSION_1 = Path(__file__).with_name("modules_1.txt").read_text().split()


@pytest.mark.usefixtures("processes")  # importing croniter runs the program `file`
def test_every_module_of_version_1_can_be_imported() -> None:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        modules = [import_module(path) for path in VERSION_1]
    assert len(modules) == len(VERSION_1) > 500
    assert len({module.__name__ for module in modules}) == len({id(module) for module in modules}), "loaded twice"


def test_the_modules_that_moved_into_the_paging_package_can_be_imported_in_both_ways() -> None:
    paths = Path(__file__).with_name("modules_3.txt").read_text().split()
    assert len(paths) > 50
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        for path in paths:
            package, _, name = path.rpartition(".")
            assert getattr(__import__(package, fromlist=[name]), name) is import_module(path)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("statement", "warning"),
    [
        (
            "from incident_commander.response.views import HealthRow",
            "incident_commander.response.views is now incident_commander.views.ops; import it from there",
        ),
        (
            "from incident_commander.response import view_text",
            "incident_commander.response.view_text is now incident_commander.domain.texts.wording; "
            "import it from there",
        ),
        (
            "import incident_commander.response.explain.claims",
            "incident_commander.response.explain.claims is now incident_commander.views.recording.claims",
        ),
    ],
)
def test_an_earlier_path_gives_todays_module_and_names_its_place(statement: str, warning: str) -> None:
    ran = subprocess.run(
        [sys.executable, "-W", "always::DeprecationWarning", "-c", statement],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (ran.returncode, ran.stdout) == (0, "")
    assert warning in ran.stderr
    assert "<string>:1" in ran.stderr


def test_the_module_is_the_same_by_both_paths() -> None:
    sys.modules.pop("incident_commander.analysis.log_patterns", None)
    with pytest.warns(DeprecationWarning, match=r"analysis\.logs\.patterns"):
        earlier = import_module("incident_commander.analysis.log_patterns")
    assert earlier is import_module("incident_commander.analysis.logs.patterns")


@pytest.mark.parametrize("path", ["analysis.anomalies.second_opinion", "response.suggested_actions"])
def test_a_module_of_a_later_release_can_be_imported(path: str) -> None:
    sys.modules.pop(f"incident_commander.{path}", None)
    with pytest.warns(DeprecationWarning, match="is now"):
        import_module(f"incident_commander.{path}")


def test_a_path_that_never_was_is_not_found() -> None:
    with pytest.raises(ModuleNotFoundError, match=r"response\.nothing"):
        import_module("incident_commander.response.nothing")


def test_a_renamed_class_is_found_by_its_earlier_name() -> None:
    for module, names in RENAMED.items():
        for old, new in names.items():
            with pytest.warns(DeprecationWarning, match=f"{old} is now .*{new}"):
                found = getattr(import_module(f"incident_commander.{module}"), old)
            assert get_origin(found) is Literal or found.__name__ == new.rpartition(".")[2]
    with pytest.warns(DeprecationWarning, match="is now"):
        from incident_commander.response.desk import Desk
    assert Desk.__name__ == "StageContext"
