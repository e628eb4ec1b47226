"""A process that is stopped while it builds the pages leaves none of the build's processes behind."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.running import wait_until

pytestmark = pytest.mark.usefixtures("processes")

NEVER_ENDING_TOOL = """#!/bin/sh
[ "$1" = --version ] && exec echo v99.0.0
sleep 600 &
echo $$ $! >> "$STARTED"
wait
"""
# Like the server, it builds in a daemon thread. The never-ending tool also stands in for `python -m reflex`.
BUILDING = """
import pathlib, signal, sys, threading
from incident_commander.web.ui.hosting.build import ensure_pages_built
signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell makes its background jobs ignore SIGINT
sys.executable = sys.argv[1]
threading.Thread(target=ensure_pages_built, args=(pathlib.Path(sys.argv[2]),), daemon=True).start()
sys.stdin.read()
"""


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


@pytest.mark.parametrize(
    "stop",
    [
        signal.SIGTERM,
        pytest.param(signal.SIGINT, marks=pytest.mark.full),
        pytest.param(signal.SIGKILL, marks=pytest.mark.full),
    ],
)
def test_npm_reflex_and_their_children_end_with_the_server(tmp_path, stop):
    for name in ("python", "node", "npm"):
        (tmp_path / name).write_text(NEVER_ENDING_TOOL)
        (tmp_path / name).chmod(0o755)
    (started := tmp_path / "started").touch()
    env = os.environ | {"STARTED": str(started), "NPM_CONFIG_REGISTRY": "unused"}
    command = [sys.executable, "-c", BUILDING, tmp_path / "python", tmp_path / "cache"]
    with subprocess.Popen(command, env=env, stdin=subprocess.PIPE) as server:
        try:
            wait_until(lambda: len(started.read_text().split()) == 4, 120, "npm and Reflex to start")
            server.send_signal(stop)
            wait_until(
                lambda: not any(map(is_running, started.read_text().split())), 30, "the build's processes to end"
            )
        finally:
            for pid in filter(is_running, started.read_text().split()):
                os.kill(int(pid), signal.SIGKILL)
