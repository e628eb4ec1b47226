"""Actions through a real sshd on the real probe, while the connection is cut and the server is killed."""

import asyncio
import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.hosts import HostState
from incident_commander.core.ports import ActionFailed
from incident_commander.core.telemetry import Observations, Window
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.hosts.actions.states import HostServices
from incident_commander.platforms.hosts.client.fleet import FileFleet
from incident_commander.platforms.hosts.client.hosts_file import load_hosts_file
from incident_commander.telemetry.unconfigured import WallClock
from tests.hosts.private_host import APP, APP_CONFIGURATION, PROBE, private_host, wait_until

from .server_process import KEY, executor_in

pytestmark = pytest.mark.usefixtures("external_programs")

CATALOGUE = load_catalogue()
GOOD, BAD = "port = 8080\n" + "# padding\n" * 2000, "port = 8080\nlimit = 0\n"
GATE = "/usr/local/bin/gate"
POLICY = f"""
[service app]
pidfile = /run/app.pid
files = /etc/app/*
allow = restart, restore_file
check = {APP} check
reload = {GATE} {APP} reload
restart = {GATE} {APP} restart

[runbook flush]
service = app
command = {GATE} true
"""


@pytest.fixture
def site(tmp_path):
    """A host whose file was just changed. Each command counts itself in /run/runs, and waits for /run/go."""
    with private_host() as host, host.sshd() as sshd:
        host.write(GATE, '#!/bin/sh\necho run >>/run/runs\nuntil [ -e /run/go ]; do sleep 0.1; done\n"$@"\n', 0o755)
        host.install_probe(POLICY)
        host.install_app(GOOD)
        host.sample()
        host.write(APP_CONFIGURATION, BAD, 0o600)
        for mode in ("read", "act"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / mode], check=True)
            sshd.authorize((tmp_path / f"{mode}.pub").read_text(), mode)
        (tmp_path / "hosts.toml").write_text(
            f'live = ["restart", "restore_file", "runbook"]\n[ssh]\nuser = "root"\nread_key = "{tmp_path}/read"\n'
            f'act_key = "{tmp_path}/act"\n[hosts.web-1]\naddress = "127.0.0.1"\nport = {sshd.port}\n'
            f'host_key = "{sshd.host_key}"\n'
        )
        yield host, sshd


async def planned(host, name):
    window = Window(start=datetime.now(UTC) - timedelta(hours=1), end=datetime.now(UTC))
    host.sample()
    state = HostState(name="web-1", report=await host.client().report(window.start))
    context = FixContext(Observations(window, window.end, hosts=(state,)), CATALOGUE, ())
    return plan_order_on_platform(CATALOGUE.action(name, "app"), context)


def file_on(host):
    return host.read(APP_CONFIGURATION), host.run(f"stat -c %a {APP_CONFIGURATION}; ls -A /etc/app").split()


def has_run(host):
    return host.run("cat /run/runs", check=False)


@pytest.mark.full
@pytest.mark.parametrize("name", ["restart", "restore_file", "runbook"])
async def test_an_action_runs_once_although_the_server_is_killed_in_the_middle(site, tmp_path, name):
    host, sshd = site
    action = (await planned(host, name)).action
    (tmp_path / "action.json").write_text(action.model_dump_json())
    server = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "tests.platforms.hosts.actions.server_process", tmp_path
    )
    try:
        await asyncio.to_thread(wait_until, lambda: has_run(host))
    finally:
        server.kill()
        await server.wait()
    sshd.cut()
    assert host.read(APP_CONFIGURATION) in (GOOD, BAD)
    host.run("touch /run/go")
    async with executor_in(tmp_path) as executor:
        receipt = await executor.received(KEY) or await executor.execute(action, KEY)
    assert (receipt.ended, has_run(host)) == ("applied", "run\n")
    assert file_on(host) == ((GOOD, ["644", "app.conf"]) if name == "restore_file" else (BAD, ["600", "app.conf"]))


@pytest.mark.full
@pytest.mark.parametrize("name", ["restart", "restore_file", "runbook"])
async def test_an_action_runs_once_although_its_connection_is_cut_before_the_answer(site, tmp_path, name):
    host, sshd = site
    action = (await planned(host, name)).action
    # The connection that starts the action stays open, and the server gets no answer on it.
    held = '[ -e /run/held ] || [ -z "$(ls /var/lib/*probe/actions)" ] || { touch /run/held; sleep 60; }'
    host.write("/usr/local/bin/held", f'#!/bin/sh\nanswer=$({PROBE} act)\n{held}\necho "$answer"\n', 0o755)
    host.run(f"sed -i 's,{PROBE} act,/usr/local/bin/held,' /root/.ssh/authorized_keys")
    async with executor_in(tmp_path) as executor:
        running = asyncio.create_task(executor.execute(action, KEY))
        await asyncio.to_thread(wait_until, lambda: has_run(host) and host.run("ls /run/held", check=False))
        sshd.cut()
        host.run("touch /run/go")
        receipt = await running
    assert "(request" not in receipt.detail
    assert (receipt.ended, has_run(host)) == ("applied", "run\n")
    assert host.read(APP_CONFIGURATION) == (GOOD if name == "restore_file" else BAD)


async def test_a_restore_can_be_undone_and_refuses_a_file_that_has_changed_since(site, tmp_path):
    host, _ = site
    host.run("touch /run/go")
    plan = await planned(host, "restore_file")
    async with executor_in(tmp_path) as executor:
        assert (await executor.execute(plan.action, KEY)).applied
        assert file_on(host) == (GOOD, ["644", "app.conf"])
        assert (await executor.execute(plan.undo, f"{KEY}/undo")).applied
        assert file_on(host) == (BAD, ["600", "app.conf"])
        host.write(APP_CONFIGURATION, "port = 8081\n")
        with pytest.raises(ActionFailed, match="has changed since"):
            await executor.execute(plan.action, "another key")
    assert host.read(APP_CONFIGURATION) == "port = 8081\n"


@pytest.mark.full
async def test_the_check_of_a_restart_reads_whether_the_service_runs(site, tmp_path):
    host, _ = site
    host.run(f"{APP} stop; touch /run/go")
    plan = await planned(host, "restart")
    states = HostServices(FileFleet(load_hosts_file(tmp_path / "hosts.toml")), WallClock())
    (check,) = plan.checks
    assert not (await states.running(check)).values.any()
    async with executor_in(tmp_path) as executor:
        assert (await executor.execute(plan.action, KEY)).applied
    assert (await states.running(check)).values[[0, -1]].tolist() == [0, 1]
