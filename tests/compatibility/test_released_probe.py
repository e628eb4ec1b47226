"""The server works with the host probe of the previous release, which it takes from this repository's history."""

import subprocess
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.platforms.hosts.client.client import ListedHost
from incident_commander.platforms.hosts.doctor import check_fleet

from ..hosts.private_host import APP_CONFIGURATION, APP_LOG, APP_POLICY, PROBE, private_host
from ..running import REPOSITORY
from .test_previous_release import PREVIOUS_COMMIT

pytestmark = pytest.mark.usefixtures("external_programs")


class OneHost:
    def __init__(self, host):
        self.listed = ListedHost("web-1", host.client(), can_act=True)

    async def hosts(self):
        return (self.listed,)


@pytest.fixture
def released_probe():
    command = ["git", "show", f"{PREVIOUS_COMMIT}:incident_commander/hosts/probe.py"]
    released = subprocess.run(command, cwd=REPOSITORY, capture_output=True, check=False)
    if released.returncode:
        pytest.skip(f"this checkout does not have the history up to commit {PREVIOUS_COMMIT}")
    return released.stdout


async def test_the_released_probe_reports_and_the_new_one_keeps_its_history(released_probe):
    since = datetime.now(UTC) - timedelta(hours=1)
    with private_host() as host:
        host.install_probe()
        host.write(PROBE, released_probe, 0o755)
        host.install_app()
        host.sample()
        host.write(APP_CONFIGURATION, "port = 8081\n")
        old = await host.client().report(since)
        assert [change.subject for change in old.file_changes] == [APP_CONFIGURATION]
        assert APP_LOG in [log.name for log in old.logs]
        _, row = await check_fleet(OneHost(host))
        assert row.state == "ok"
        assert "from version 0.5, so install the current one. It also reports containers" in row.detail

        host.install_probe(APP_POLICY)
        new = await host.client().report(since)
        assert (new.first_sampled_at, new.problems, new.service_events) == (old.first_sampled_at, (), ())
        assert [change.previous_version for change in new.file_changes] == [old.file_changes[0].previous_version]
        _, row = await check_fleet(OneHost(host))
        assert "version 0.5" not in row.detail
