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

from incident_commander.server.cli import main, server

print(*sys.modules, file=open(f"{sys.argv[1]}/parent", "w"), flush=True)
from incident_commander.server.cli import up

print(*sys.modules, file=open(f"{sys.argv[1]}/up", "w"), flush=True)
server.import_without_unused_extras()
import incident_commander.incident_commander

print(*sys.modules, file=open(f"{sys.argv[1]}/worker", "w"), flush=True)
for arguments in (["up", "--help"], ["worker", "--help"]):
    sys.argv[1:] = arguments
    try:
        main()
    except SystemExit as ended:
        assert not ended.code

# Some modules are loaded only when a page is opened or a route is called.
for name in ("api", "ui", "views"):
    package = import_module(f"incident_commander.web.{name}")
    for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        import_module(module.name)
print(*sys.modules)
"""
NOT_IN_THE_PARENT = {"pydantic", "sqlalchemy", "starlette", "reflex", "numpy"}
ONLY_WHEN_USED = {
    *("aiohttp", "authlib", "boto3", "botocore", "genai_prices", "mcp", "opentelemetry.sdk", "typst", "uvicorn"),
    *("icalendar", "jinja2", "incident_commander.platforms.hosts.probe.cli"),
    *("incident_commander.platforms.aws.telemetry", "incident_commander.platforms.kubernetes.client"),
}


def test_the_server_loads_only_what_it_needs(tmp_path: Path) -> None:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("IC_")}
    ran = subprocess.run(
        [sys.executable, "-c", SERVER, tmp_path],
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
    assert not NOT_IN_THE_PARENT.intersection((tmp_path / "parent").read_text().split())
    assert NOT_IN_THE_PARENT.intersection((tmp_path / "up").read_text().split()) == {"pydantic"}
    assert not ONLY_WHEN_USED.intersection((tmp_path / "worker").read_text().split())
