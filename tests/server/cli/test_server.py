"""The pages are built again exactly when something that they depend on has changed, and the server suits a proxy."""

import os
import signal
import sys
from pathlib import Path
from unittest.mock import patch

import httpx
import pytest

from incident_commander.bench.process_group import list_running_processes
from incident_commander.server.cli.server import serve
from incident_commander.server.operating.preflight import find_port_problem
from incident_commander.web.ui.hosting.build import hash_build_inputs
from incident_commander.web.ui.hosting.cache import hold_file_lock
from tests import http_client
from tests.running import ProcessGroup, free_port, wait_until


@pytest.mark.parametrize(
    ("file", "builds"),
    [
        ("rxconfig.py", True),
        ("reflex.lock/package.json", True),
        ("assets/console.css", True),
        ("incident_commander/web/ui/ops/page.py", True),
        ("incident_commander/fixes/catalogue.toml", True),
        ("incident_commander/web/ui/__pycache__/app.pyc", False),
        (".data/commander.db", False),
    ],
)
def test_a_changed_file(tmp_path, file, builds):
    (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / file).write_text("old")
    before = hash_build_inputs(tmp_path, {})
    (tmp_path / file).write_text("new")
    assert (hash_build_inputs(tmp_path, {}) != before) == builds


@pytest.mark.parametrize(
    ("name", "builds"),
    [
        ("IC_PORT", False),
        ("IC_PUBLIC_URL", False),
        ("REFLEX_REDIS_URL", False),
        ("REFLEX_API_URL", True),
        ("IC_DATA_DIR", False),
    ],
)
def test_a_changed_setting(tmp_path, name, builds):
    assert (hash_build_inputs(tmp_path, {name: "1"}) != hash_build_inputs(tmp_path, {name: "2"})) == builds


def test_idle_connections_outlast_those_of_load_balancers(tmp_path):
    """tests/e2e/hosting/test_behind_proxy.py waits on real connections."""
    with (
        patch.dict(os.environ, IC_CACHE_DIR=str(tmp_path)),
        patch("granian.server.Server") as server,
    ):
        serve("127.0.0.1", 8000)
    assert server.call_args.kwargs["http1_settings"].header_read_timeout > 600_000


@pytest.mark.full
@pytest.mark.parametrize(
    ("is_ready", "stop"),
    [(True, signal.SIGKILL), (False, signal.SIGKILL), (True, signal.SIGHUP)],
    ids=["killed while serving", "killed while starting", "terminal closed"],
)
def test_every_process_ends_with_up(tmp_path, is_ready, stop):
    def child_of(parent):
        return next((pid for pid, its_parent, _ in list_running_processes() if its_parent == parent), None)

    cache, port = tmp_path / "cache", free_port()
    env = {name: value for name, value in os.environ.items() if not name.startswith(("IC_", "REFLEX_"))}
    env |= {"IC_CACHE_DIR": str(cache), "IC_DATA_DIR": str(tmp_path / "data")}
    command = [Path(sys.executable).with_name("incident-commander"), "up", "--port", port]
    with (
        hold_file_lock(cache / "tools/build.lock"),  # so that no pages are built
        ProcessGroup(command, log=tmp_path / "log", cwd=tmp_path, env=env) as up,
        httpx.Client(timeout=http_client.HUNG_AFTER_SECONDS) as client,  # its connection stays open
    ):
        up.wait_until(lambda: child_of(up.pid), 120, "the worker")
        if is_ready:
            up.wait_until(lambda: client.get(f"http://127.0.0.1:{port}/health/ready").is_success, 240, "readiness")
        os.kill(up.pid, stop)
        wait_until(lambda: not up.members(), 120, "every process to end")
        assert not find_port_problem("127.0.0.1", port)
