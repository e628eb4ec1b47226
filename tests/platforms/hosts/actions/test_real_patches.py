"""Patches and joint restores through a real sshd, also while the connection is cut and the server is killed."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.fixes.written import TextEdit
from incident_commander.core.hosts import HostState
from incident_commander.core.store.written_fixes import store_written_fix
from incident_commander.core.telemetry import Observations, Window
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.platforms.hosts.actions.kinds.apply_patch import HostApplyPatch
from tests.core.store.databases import opened
from tests.hosts.private_host import APP_CONFIGURATION, PROBE, private_host, wait_until
from tests.hosts.test_probe_patches import POOLS, RENAMING, install_pools, read_files, with_pool

from .server_process import KEY, executor_in
from .test_real_probe import CATALOGUE, kill_server_during, write_hosts_file

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs")]


@pytest.fixture
def site(tmp_path):
    with private_host() as host, host.sshd() as sshd:
        install_pools(host)
        write_hosts_file(tmp_path, sshd, live=("restore_file", "apply_patch"))
        yield host, sshd


async def read_context(host):
    window = Window(start=datetime.now(UTC) - timedelta(hours=1), end=datetime.now(UTC))
    state = HostState(name="web-1", report=await host.client().report(window.start))
    return FixContext(Observations(window, window.end, hosts=(state,)), CATALOGUE, ())


async def plan_patch(host, folder, edits=RENAMING):
    context = await read_context(host)
    (blank,) = HostApplyPatch().list_blanks("inc-1", "app", context.telemetry)
    fix = blank.fix.updated({"edits": tuple(TextEdit(path=path, before=old, after=new) for path, old, new in edits)})
    async with opened(folder) as database:
        await store_written_fix(database, fix)
    return HostApplyPatch().plan_written_fix(fix, context)


def has_checked(host):
    return host.run("cat /run/checks", check=False)


async def test_a_patch_is_applied_once_although_the_server_is_killed_and_can_be_undone(site, tmp_path):
    host, sshd = site
    plan = await plan_patch(host, tmp_path)
    host.run("touch /run/hold")
    await kill_server_during(plan.action, tmp_path, sshd, lambda: has_checked(host))
    host.run("rm /run/hold")
    async with executor_in(tmp_path) as executor:
        receipt = await executor.received(KEY) or await executor.execute(plan.action, KEY)
        assert (receipt.ended, has_checked(host), read_files(host)) == ("applied", "check\n", with_pool("standby"))
        assert (await executor.execute(plan.undo, f"{KEY}/undo")).applied
    assert read_files(host) == with_pool("primary")


async def test_a_patch_is_applied_once_although_its_connection_is_cut_and_a_later_revert_is_noticed(site, tmp_path):
    host, sshd = site
    action = (await plan_patch(host, tmp_path)).action
    # The connection that starts the action stays open, and the server gets no answer on it.
    held = '[ -e /run/held ] || [ -z "$(ls /var/lib/*probe/actions)" ] || { touch /run/held; sleep 60; }'
    host.write("/usr/local/bin/held", f'#!/bin/sh\nanswer=$({PROBE} act)\n{held}\necho "$answer"\n', 0o755)
    host.run(f"touch /run/hold; sed -i 's,{PROBE} act,/usr/local/bin/held,' /root/.ssh/authorized_keys")
    async with executor_in(tmp_path) as executor:
        running = asyncio.create_task(executor.execute(action, KEY))
        await asyncio.to_thread(wait_until, lambda: has_checked(host) and host.run("ls /run/held", check=False))
        sshd.cut()
        host.run("rm /run/hold")
        receipt = await running
        assert (receipt.ended, has_checked(host), read_files(host)) == ("applied", "check\n", with_pool("standby"))

        # The probe takes a change within a second of its action for its own.
        wait_until(lambda: datetime.now(UTC) > receipt.completed_at + timedelta(seconds=2))
        host.run(f"sed -i s/standby/primary/ {POOLS}")
        assert (await executor.find_outside_change(KEY)).is_revert


async def test_a_patch_is_not_sent_again_to_a_host_that_has_lost_its_record(site, tmp_path):
    host, sshd = site
    action = (await plan_patch(host, tmp_path, [(POOLS, [], ["spare = 1"])])).action
    host.run("touch /run/hold")
    await kill_server_during(action, tmp_path, sshd, lambda: has_checked(host))
    host.run("rm /run/hold")
    wait_until(lambda: not host.run("pgrep -f 'incident-commander-probe ac[t]'", check=False))
    host.run("rm /var/lib/*probe/actions/*")
    async with executor_in(tmp_path) as executor:
        receipt = await executor.received(KEY) or await executor.execute(action, KEY)
    assert (receipt.ended, host.read(POOLS).count("spare")) == ("unknown", 1)


async def test_only_the_output_of_a_receipt_quotes_a_patch_that_failed_the_check(site, tmp_path):
    host, _ = site
    action = (await plan_patch(host, tmp_path, [(APP_CONFIGURATION, [], ["nonsense"])])).action
    async with executor_in(tmp_path) as executor:
        receipt = await executor.execute(action, KEY)
    assert (receipt.ended, "invalid line: nonsense" in receipt.output) == ("refused", True)
    assert "nonsense" not in receipt.model_dump_json(exclude={"output"})


async def test_the_files_of_a_rollout_are_restored_with_one_check_and_the_undo_changes_them_back(site, tmp_path):
    host, _ = site
    host.run(f"{PROBE} sample; sed -i s/primary/standby/ {APP_CONFIGURATION} {POOLS}")
    plan = plan_order_on_platform(CATALOGUE.action("restore_file", "app", {"path": POOLS}), await read_context(host))
    async with executor_in(tmp_path) as executor:
        receipt = await executor.execute(plan.action, KEY)
        assert (receipt.ended, has_checked(host), read_files(host)) == ("applied", "check\n", with_pool("primary"))
        assert receipt.detail.count("were restored") == 1
        assert (await executor.execute(plan.undo, f"{KEY}/undo")).applied
    assert read_files(host) == with_pool("standby")
