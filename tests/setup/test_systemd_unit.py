"""The manual's steps for systemd, run in a private host."""

import re
import subprocess
import sys

import pytest

from ..hosts.private_host import PrivateHost, require_programs, wait_until
from ..hosts.systemd_host import systemd_host
from ..running import REPOSITORY
from .installed import NOTIFY_URLS, PYTHON_HOME, check_server

pytestmark = [pytest.mark.full, pytest.mark.timeout(1800), pytest.mark.usefixtures("external_programs")]

SETTINGS = "/etc/incident-commander.env"
STEPS = re.search(
    r"(?s)## As a systemd service\n.*?```\n(.*?)```", (REPOSITORY / "docs/running/install.md").read_text()
)[1]


@pytest.fixture
def host(request, tmp_path):
    """A host on which the steps have run. It has no network, so pip installs from a folder."""
    require_programs("useradd", "openssl")
    release = request.getfixturevalue("release")
    with systemd_host(shared=[release, tmp_path, PYTHON_HOME]) as host:
        download = ["download", "--quiet", "--no-deps", "--dest", tmp_path, "-r", release / "requirements.txt"]
        subprocess.run([sys.executable, "-m", "pip", *download], check=True)
        host.run(f"mount --bind '{PYTHON_HOME}' /usr/local")
        host.run("mount -t tmpfs -o mode=755,size=2g tmpfs /opt; mkdir -p /etc/systemd/system")
        host.run(f"export PIP_NO_INDEX=1 PIP_FIND_LINKS='{tmp_path}'; cd '{release}'\n{STEPS}")
        yield host


def read_property(host: PrivateHost, name: str) -> str:
    return host.run(f"systemctl show --value --property={name} incident-commander").strip()


def test_the_service_pages_restarts_after_sigkill_and_stops_cleanly(host):
    token = re.search("IC_OPERATOR_TOKEN=(.*)", host.read(SETTINGS))[1]
    host.run(f"cat >>{SETTINGS}; systemctl restart incident-commander", f"IC_NOTIFY_URLS='{NOTIFY_URLS}'\n")
    check_server(host.command("python3"), token, "DiskFull")
    assert host.run(f"stat --format=%U /proc/{read_property(host, 'MainPID')}") == "incident-commander\n"

    host.run(f"kill -KILL {read_property(host, 'MainPID')}")
    wait_until(lambda: read_property(host, "NRestarts") == "1")
    check_server(host.command("python3"), token, "QueueStuck", earlier_alerts=["DiskFull"])

    host.run("systemctl stop incident-commander")
    journal = host.run("journalctl --unit=incident-commander")
    assert read_property(host, "Result") == "success", journal
    assert "Traceback" not in journal

    host.run(f"echo IC_PORT=eighty >>{SETTINGS}; systemctl start incident-commander")
    wait_until(lambda: read_property(host, "ActiveState") == "failed")
    assert (read_property(host, "ExecMainStatus"), read_property(host, "NRestarts")) == ("2", "0")
