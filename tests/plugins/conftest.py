"""Installs plugins into temporary folders, which are on the path for one test."""

import subprocess
import sys
import time
from pathlib import Path
from types import ModuleType
from uuid import uuid4

import pytest

from incident_commander.core.settings import Settings

from ..running import REPOSITORY

EXAMPLE = REPOSITORY / "examples/plugin"
WEBHOOK = {"queue": "mailer", "state": "late", "waiting": 900}


@pytest.fixture(scope="session")
def example_target(processes: None, tmp_path_factory) -> Path:
    target = tmp_path_factory.mktemp("example")
    offline = ["--no-deps", "--no-index", "--no-build-isolation"]
    subprocess.run([sys.executable, "-m", "pip", "install", *offline, "--target", target, EXAMPLE], check=True)
    return target


@pytest.fixture
def example(example_target, monkeypatch) -> None:
    """The example plugin is installed."""
    monkeypatch.syspath_prepend(example_target)


@pytest.fixture
def spool(tmp_path) -> Path:
    """A Spool folder in which the jobs of `mailer` have piled up for five minutes."""
    folder, now = tmp_path / "spool", int(time.time())
    for service in ("mailer", "orders"):
        (folder / service).mkdir(parents=True)
        jobs = {ago: 10 + (3 * max(0, 300 - ago) if service == "mailer" else 0) for ago in range(3000, 0, -30)}
        (folder / service / "backlog.csv").write_text("".join(f"{now - ago},{n}\n" for ago, n in jobs.items()))
        (folder / service / "workers").write_text("2")
    return folder


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Installs a package with one entry point, which refers to an object or to `PLUGIN` in a module with this code."""

    def install(group: str, plugin: object, name: str = "acme", package: str = "acme-plugin") -> None:
        module = f"plugin_{uuid4().hex}"
        metadata = tmp_path / module / f"{package.replace('-', '_')}-2.0.dist-info"
        metadata.mkdir(parents=True)
        (metadata / "METADATA").write_text(f"Name: {package}\nVersion: 2.0\n")
        (metadata / "entry_points.txt").write_text(f"[incident_commander.{group}]\n{name} = {module}:PLUGIN\n")
        if isinstance(plugin, str):
            (metadata.parent / f"{module}.py").write_text(plugin)
        else:
            monkeypatch.setitem(sys.modules, module, ModuleType(module))
            sys.modules[module].PLUGIN = plugin
        monkeypatch.syspath_prepend(metadata.parent)

    return install


@pytest.fixture
def settings(tmp_path):
    """Makes settings with a data folder of this test."""
    return lambda **values: Settings(data_dir=tmp_path / "data", **values)
