"""`--help` and `diagnose` start quickly, because they import only what they need."""

import json
import subprocess
import sys

import pytest
from typer.testing import CliRunner

from incident_commander.core.release import RELEASE
from incident_commander.server.cli import build_command_line
from tests.running import REPOSITORY

SERVER_LIBRARIES = {"alembic", "apprise", "botocore", "dbos", "fastapi", "httpx", "reflex", "sqlalchemy", "starlette"}


def imported_by(*arguments):
    command = [sys.executable, "-X", "importtime", "-m", "incident_commander", *map(str, arguments)]
    done = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[-500:]
    modules = {line.rpartition("|")[2].strip() for line in done.stderr.splitlines()}
    assert "typer" in modules
    return modules


@pytest.mark.usefixtures("processes")
def test_help_imports_no_command():
    assert not imported_by("--help") & {*SERVER_LIBRARIES, "numpy", "incident_commander.core"}


def test_help_lists_the_commands_as_they_describe_themselves():
    quick, complete = (
        CliRunner().invoke(build_command_line(summaries_only=only), ["--help"]) for only in (True, False)
    )
    assert "Diagnose a recorded incident" in quick.output
    assert quick.output == complete.output


@pytest.mark.parametrize("summaries_only", [True, False])
def test_version_prints_the_release(summaries_only):
    done = CliRunner().invoke(build_command_line(["secret-key"], summaries_only=summaries_only), ["--version"])
    assert (done.exit_code, done.output) == (0, f"incident-commander {RELEASE}\n")


@pytest.mark.usefixtures("processes")
def test_diagnose_imports_no_library_of_the_server(tmp_path):
    alert = {"name": "HighErrorRate", "service": "checkout", "fired_at": "2026-01-01T12:00:00Z"}
    (tmp_path / "alert.json").write_text(json.dumps(alert))
    assert not imported_by("diagnose", tmp_path) & SERVER_LIBRARIES
