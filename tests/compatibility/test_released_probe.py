"""The server works with the host probes of earlier releases, which it takes from this repository's history."""

import asyncio
import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.platforms.hosts.client.client import ListedHost
from incident_commander.platforms.hosts.doctor import check_fleet

from ..hosts.private_host import APP_CONFIGURATION, APP_LOG, APP_POLICY, PROBE, private_host
from ..hosts.probe_requests import perform, restoring
from .test_previous_release import COMMIT_OF_0_5, COMMIT_OF_0_6, PREVIOUS_COMMIT, unpack_release

pytestmark = pytest.mark.usefixtures("external_programs")

RELEASED_POLICY = APP_POLICY.replace("reload_is_enough = yes\n", "")
PRINT_PROBE = "from incident_commander.platforms.hosts.install import read_probe_source; print(read_probe_source())"


class OneHost:
    def __init__(self, host):
        self.listed = ListedHost("web-1", host.client(), can_act=True)

    async def hosts(self):
        return (self.listed,)


@pytest.fixture
def released_probe(commit, tmp_path):
    variables = unpack_release(commit, tmp_path)
    if commit == COMMIT_OF_0_5:
        return (tmp_path / "incident_commander/hosts/probe.py").read_bytes()
    return subprocess.check_output([sys.executable, "-c", PRINT_PROBE], cwd=tmp_path, env=variables)


@pytest.mark.parametrize("commit", [COMMIT_OF_0_5, COMMIT_OF_0_6, PREVIOUS_COMMIT])
async def test_the_released_probe_reports_and_the_new_one_keeps_its_history(commit, released_probe):
    since = datetime.now(UTC) - timedelta(hours=1)
    with private_host() as host:
        host.install_probe(RELEASED_POLICY)
        host.write(PROBE, released_probe, 0o755)
        host.install_app()
        host.sample()
        host.write(APP_CONFIGURATION, "port = 8081\n")
        old = await host.client().report(since)
        assert [change.subject for change in old.file_changes] == [APP_CONFIGURATION]
        assert APP_LOG in [log.name for log in old.logs]
        _, row = await check_fleet(OneHost(host))
        assert row.state == "ok"
        advice = "from version 0.5, so install the current one. It also reports containers"
        assert (advice in row.detail) == (commit == COMMIT_OF_0_5)

        host.install_probe(RELEASED_POLICY)
        new = await host.client().report(since)
        assert (new.first_sampled_at, new.problems, new.service_events) == (old.first_sampled_at, (), ())
        assert [change.previous_version for change in new.file_changes] == [old.file_changes[0].previous_version]
        _, row = await check_fleet(OneHost(host))
        assert "version 0.5" not in row.detail
        restored = await asyncio.to_thread(perform, host, restoring(old.file_changes[0]))
        assert restored.detail.endswith("app was reloaded.")
