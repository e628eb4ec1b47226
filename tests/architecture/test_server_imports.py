"""What a server process loads."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.usefixtures("processes")

SERVER = """
import pkgutil, sys
from importlib import import_module

from incident_commander.server.cli import main

for arguments in (["up", "--help"], ["worker", "--help"]):
    sys.argv[1:] = arguments
    try:
        main()
    except SystemExit as ended:
        assert not ended.code
import incident_commander.incident_commander

# Some modules are loaded only when a page is opened or a route is called.
for name in ("api", "ui", "views"):
    package = import_module(f"incident_commander.web.{name}")
    for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        import_module(module.name)
print(*sys.modules)
"""


def test_the_server_loads_nothing_of_the_benchmarks_or_the_deployment(tmp_path: Path) -> None:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("IC_")}
    ran = subprocess.run(
        [sys.executable, "-c", SERVER],
        cwd=Path(__file__).parents[2],
        env=environment | {"IC_DATA_DIR": str(tmp_path), "REFLEX_WEB_WORKDIR": str(tmp_path / "web")},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ran.returncode == 0, ran.stderr
    loaded = {name.partition(".")[2] for name in ran.stdout.split() if name.startswith("incident_commander.")}
    assert {"server.cli.up", "server.cli.worker", "web.ui.app", "incidents.lifecycle"} <= loaded
    assert not {"bench", "server.deploy"} & loaded
