"""What the example shop does besides the steps of its tutorial."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from .. import http_client
from ..example_shop import copy_shop, shop_ports, up_arguments
from ..running import ProcessGroup, wait_until

pytestmark = pytest.mark.loopback


@pytest.fixture
def shop(tmp_path: Path) -> list[str]:
    """The command of a copy of the shop."""
    return [sys.executable, str(copy_shop(tmp_path / "shop"))]


def test_it_says_how_to_install_a_missing_prometheus(shop: list[str], tmp_path: Path) -> None:
    done = subprocess.run([*shop, "up"], env={"PATH": str(tmp_path)}, capture_output=True, text=True)
    assert done.returncode == 1
    assert all(command in done.stderr for command in ("apt-get install", "brew install", "conda install"))


def test_it_refuses_a_used_port_and_an_unsigned_request_and_stops_on_sigterm(shop: list[str], tmp_path: Path) -> None:
    ports = shop_ports()
    up = [*shop, *up_arguments(ports)]
    with ProcessGroup(up, log=tmp_path / "log") as running:
        running.wait_until(lambda: "The shop is running" in running.log_tail(), 300, "the shop")
        second = subprocess.run(up, capture_output=True, text=True)
        assert "Choose another with --storefront-port." in second.stderr
        rollback = {"action": "rollback", "service": "checkout"}
        assert http_client.post(f"http://127.0.0.1:{ports['deployer']}/runbook", json=rollback).status_code == 403

        os.kill(running.pid, signal.SIGTERM)
        wait_until(lambda: not running.members(), 120, "every process to stop")
        assert running.log_tail().endswith("The shop has stopped.\n")
