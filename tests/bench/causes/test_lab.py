import json
from pathlib import Path

import pytest

from incident_commander.bench.causes import lab, sets

from .made_up import bench_causes, write_case


@pytest.fixture
def data(tmp_path: Path) -> Path:
    write_case(tmp_path / "data" / "deploy", {"service": "shop"})
    return tmp_path / "data"


@pytest.fixture
def _lab_that_prints_its_arguments() -> None:
    lab.FOLDER.mkdir(parents=True)
    (lab.FOLDER.parent / "__init__.py").touch()
    program = "import json, sys\nsys.exit('no such system') if 'x' in sys.argv else print(json.dumps(sys.argv[1:]))"
    (lab.FOLDER / "__main__.py").write_text(program)


@pytest.mark.usefixtures("processes", "_lab_that_prints_its_arguments")
def test_the_lab_is_scored_beside_the_other_sets_unless_others_are_chosen(
    data: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sets, "RECORDINGS", data)
    both = json.loads(bench_causes("--json").stdout)
    assert both["lab"] == ["score", "--json", "--"]
    assert len(both["cases"]) == 1
    assert "lab" not in json.loads(bench_causes("--data", data, "--json").stdout)
    assert json.loads(bench_causes("--set", "lab/chat").stdout) == ["score", "--brief", "--", "chat"]


@pytest.mark.usefixtures("processes", "_lab_that_prints_its_arguments")
def test_a_failure_of_the_lab_fails_the_command() -> None:
    result = bench_causes("--set", "lab/x")
    assert result.exit_code == 1
    assert "no such system" in result.stderr


def test_an_installed_package_says_that_it_has_no_lab(data: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sets, "RECORDINGS", data)
    others, asked = bench_causes(), bench_causes("--set", "lab")
    assert (others.exit_code, asked.exit_code) == (0, 1)
    assert "Run this command in a Git clone" in others.stderr
    assert "Run this command in a Git clone" in asked.stderr


def test_weights_cannot_be_fitted_on_the_lab() -> None:
    assert bench_causes("--set", "lab", "--fit").exit_code == 2
