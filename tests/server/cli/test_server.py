"""The pages are built again exactly when something that they depend on has changed, and the server suits a proxy."""

import contextlib
import os
import signal
import sys
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import httpx
import pytest

from incident_commander.bench.process_group import list_running_processes
from incident_commander.server.cli import main
from incident_commander.server.cli.server import serve
from incident_commander.server.process import find_port_problem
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


@contextlib.contextmanager
def run_up(folder: Path, port: int, *, is_ready: bool) -> Iterator[ProcessGroup]:
    """Run `up` without building pages. Yield it when it is ready, or else while its worker loads the application."""

    def is_loading() -> bool:
        workers = [pid for pid, parent, _ in list_running_processes() if parent == up.pid]
        return any("pydantic_core" in Path(f"/proc/{pid}/maps").read_text() for pid in workers)

    env = {name: value for name, value in os.environ.items() if not name.startswith(("IC_", "REFLEX_"))}
    env |= {"IC_CACHE_DIR": str(folder / "cache"), "IC_DATA_DIR": str(folder / "data")}
    command = [Path(sys.executable).with_name("incident-commander"), "up", "--port", port]
    with (
        hold_file_lock(folder / "cache/tools/build.lock"),
        ProcessGroup(command, log=folder / "log", cwd=folder, env=env) as up,
        httpx.Client(timeout=http_client.HUNG_AFTER_SECONDS) as client,  # its connection stays open
    ):
        up.wait_until(is_loading, 120, "the worker")
        if is_ready:
            up.wait_until(lambda: client.get(f"http://127.0.0.1:{port}/health/ready").is_success, 240, "readiness")
        yield up


@pytest.mark.full
@pytest.mark.parametrize(
    ("is_ready", "stop"),
    [(True, signal.SIGKILL), (False, signal.SIGKILL), (True, signal.SIGHUP)],
    ids=["killed while serving", "killed while starting", "terminal closed"],
)
@pytest.mark.usefixtures("processes")
def test_every_process_ends_with_up(tmp_path, is_ready, stop):
    port = free_port()
    with run_up(tmp_path, port, is_ready=is_ready) as up:
        os.kill(up.pid, stop)
        wait_until(lambda: not up.members(), 120, "every process to end")
        assert not find_port_problem("127.0.0.1", port)


@pytest.mark.full
@pytest.mark.parametrize("is_ready", [False, True], ids=["while starting", "while serving"])
@pytest.mark.usefixtures("processes")
def test_repeated_ctrl_c_stops_the_worker_without_killing_it(tmp_path, is_ready):
    with run_up(tmp_path, free_port(), is_ready=is_ready) as up:

        def press_ctrl_c() -> bool:
            os.killpg(up.pid, signal.SIGINT)
            return set(up.members()) <= {up.pid}

        wait_until(press_ctrl_c, 120, "the worker to end")
        wait_until(lambda: not up.members(), 120, "the parent to end")
        assert "Killing worker" not in up.log_tail()
        assert "Traceback" not in up.log_tail()


def test_ctrl_c_while_a_command_is_imported_exits_without_a_traceback():
    with (
        patch("incident_commander.server.cli.import_module", side_effect=KeyboardInterrupt),
        patch("sys.argv", ["incident-commander", "up"]),
        patch("gc.set_threshold"),
        pytest.raises(SystemExit, match="130"),
    ):
        main()
