"""A host is read through a real sshd and the real probe, with nothing configured but the hosts file."""

import asyncio
import json
from datetime import timedelta

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.settings import Settings
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.telemetry.sources import open_live_environment
from incident_commander.telemetry.unconfigured import NoTelemetry
from tests.hosts.private_host import APP_CONFIGURATION, APP_LOG, private_host, require_programs
from tests.hosts.ssh_keys import new_key

pytestmark = pytest.mark.loopback


@pytest.fixture
def host_and_file(external_programs, tmp_path):
    require_programs("ssh")
    with private_host() as host, host.sshd("") as sshd:
        host.install_probe()
        host.install_app()
        host.sample()
        sshd.authorize(new_key(tmp_path / "read"), "read")
        entry = f'address = "127.0.0.1"\nport = {sshd.port}\nhost_key = {json.dumps(sshd.host_key)}\n'
        (tmp_path / "hosts.toml").write_text(f'[ssh]\nuser = "root"\nread_key = "read"\n[hosts.web-1]\n{entry}')
        yield host, tmp_path / "hosts.toml"


async def test_a_hosts_file_alone_gives_the_services_their_logs_and_their_changes(host_and_file):
    host, file = host_and_file
    await asyncio.to_thread(host.write, APP_CONFIGURATION, "port = 8081\n")
    await asyncio.to_thread(host.run, f"echo 'ERROR the pool is empty' >> {APP_LOG}")

    async with open_live_environment(
        lambda: create_telemetry_sources(Settings(hosts_file=file), NoTelemetry()), DenyAll()
    ) as live:
        seen, _ = await collect_telemetry(live, get_utc_now() - timedelta(minutes=1), get_utc_now())

    assert [(each.name, each.runs_on) for each in seen.topology.services] == [("app", ("web-1",))]
    assert [(each.service, each.message) for each in seen.logs if each.level == "ERROR"] == [
        ("app", "ERROR the pool is empty")
    ]
    assert ("app", (APP_CONFIGURATION,)) in [(each.service, each.files) for each in seen.changes]
