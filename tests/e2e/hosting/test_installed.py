"""The package as users install it: in an empty folder, with an empty home and no checkout."""

import contextlib
import os
import sys

import pytest

from tests.e2e.conftest import Viewer
from tests.e2e.test_demo import run as run_demo
from tests.running import require_program

from .conftest import TOOLS, run, visit_all_pages

pytestmark = [pytest.mark.e2e, pytest.mark.full]


@pytest.mark.parametrize("source", ["wheel", "git"])
@pytest.mark.parametrize("installer", ["pip", "uvx", "pipx"])
def test_it_runs_in_an_empty_folder(browser, start, checkout, tmp_path, port, installer, source):
    home, folder = tmp_path / "home", tmp_path / "an empty folder"
    home.mkdir()
    user = {"HOME": home, "XDG_CACHE_HOME": home / ".cache", "XDG_DATA_HOME": home / "data", "PATH": os.defpath}
    package = f"git+{checkout.as_uri()}"
    if source == "wheel":
        run(checkout, TOOLS / "hatchling", "build", "--target", "wheel")
        (package,) = checkout.glob("dist/*.whl")
    if installer == "pip":
        run(home, sys.executable, "-m", "venv", "--without-pip", "venv")
        run(home, TOOLS / "pip", "--python", "venv", "install", package, **user)
        assert int(run(home, "du", "-sk", "venv").split()[0]) * 1024 < 500e6
        command = [home / "venv/bin/incident-commander"]
    elif installer == "pipx":
        run(home, require_program("pipx"), "install", package, **user)
        command = [home / ".local/bin/incident-commander"]
    else:
        command = [require_program("uvx", "pipx && pipx install uv"), "--from", package, "incident-commander"]

    url = f"http://127.0.0.1:{port}"
    start(folder, *command, "up", "--port", port, ready=f"{url}/health/ready", **user)
    visit_all_pages(browser, url)
    with contextlib.closing(Viewer(browser, url)) as viewer:
        run_demo(viewer.open("/demo"))
    assert [path.name for path in folder.iterdir()] == [".data"]
    for words in ("--help", "settings", "migrate", "ledger verify", "scenario export memory_leak --seed 3 --out case"):
        run(folder, *command, *words.split(), **user)
    assert "memory" in run(folder, *command, "diagnose", "case", **user)
