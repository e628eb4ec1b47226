"""The server offers, plans and sends a written command, and treats its output like log lines."""

import asyncio
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.hosts import CommandLimits, HostState
from incident_commander.core.privacy.concealment import conceal_quotations
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.store.written_fixes import store_written_fix
from incident_commander.core.telemetry import Observations, Window
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.platforms.hosts.actions.kinds.run_command import HostRunCommand
from incident_commander.platforms.hosts.probe.limits import FULL_ROOT
from tests.core.store.databases import opened
from tests.fixes.policy.test_touched_services import decide, rule, with_payments
from tests.fixes.sites import incident
from tests.hosts.command_host import DATA, GATED_SCRIPT, start_shop
from tests.hosts.private_host import PROBE, private_host, wait_until

from .server_process import KEY, executor_in
from .test_plans import CATALOGUE, host, observed
from .test_real_probe import kill_server_during, write_hosts_file

KIND = HostRunCommand()
OWN = CommandLimits(user="app", folders=("/var/lib/app",), addresses=("10.0.0.5",), seconds=120)
ROOT = CommandLimits(user="root", root_reason=FULL_ROOT, seconds=120)
SCRIPT = "rm /var/lib/app/queue.lock"


def plan_blank(position):
    seen = with_payments(observed(host(also_allows=("run_command",), command_limits=(ROOT, OWN))))
    blank = list(KIND.list_blanks(incident().id, "app", seen))[position]
    return blank, KIND.plan_written_fix(blank.fix.updated({"script": SCRIPT}), FixContext(seen, CATALOGUE, ("edge",)))


def test_the_first_blank_has_the_services_own_rights_and_touches_nothing_else():
    blank, plan = plan_blank(0)
    assert blank.fix.limits == OWN
    for fact in ("as the user app", "/bin/sh -e", "below /var/lib/app and $TMPDIR", "this host and 10.0.0.5", "120 s"):
        assert fact in blank.description
    assert (plan.listed_targets, plan.reversible) == (("app",), False)
    assert "cannot be undone" in plan.warnings[0]
    assert "queue.lock" not in plan.model_dump_json()
    assert decide(plan, rule("deny", "run_command")).decision != "deny"
    assert KIND.build_written_request(blank.fix, blank.fix.units[0], dry_run=True).keys() == {"limits"}


def test_a_root_command_is_subject_to_the_rules_and_approvers_of_every_service_on_its_host():
    _, plan = plan_blank(1)
    assert set(plan.listed_targets) == {"app", "app-1", "payments"}
    assert plan.warnings[0] == "This command amounts to root, so it can change or destroy anything on app-1."
    assert decide(plan).decision != "deny"
    for name in ("payments", "payd", "app-1"):
        assert decide(plan, rule("deny", "run_command", name)).decision == "deny"
    theirs = rule("needs_approval", "run_command", approvers=["Ben"])
    assert decide(plan, theirs, approvers=["Ada"]).decision == "deny"


@pytest.mark.parametrize("is_called", [True, False])
def test_a_command_may_end_its_own_service_only_if_nothing_calls_it(is_called):
    seen = observed(host(state="running", also_allows=("run_command",), command_limits=(OWN,)))
    if not is_called:
        seen = replace(seen, topology=seen.topology.updated({"calls": ()}))
    fix = next(KIND.list_blanks(incident().id, "app", seen)).fix.updated({"script": "pkill appd"})
    checks = KIND.plan_written_fix(fix, FixContext(seen, CATALOGUE, ("edge",))).checks
    assert (checks[0].service, any(check.units for check in checks)) == ("edge", is_called)


def test_a_service_without_consent_has_no_blank():
    seen = observed(host(command_limits=(OWN,)))
    assert not list(KIND.list_blanks(incident().id, "app", seen))


@pytest.fixture
def site(tmp_path, external_programs):
    with private_host() as shop_host, shop_host.sshd() as sshd:
        start_shop(shop_host)
        write_hosts_file(tmp_path, sshd, live=("run_command",))
        yield shop_host, sshd


async def write_command(shop_host, folder, script):
    window = Window(start=datetime.now(UTC) - timedelta(hours=1), end=datetime.now(UTC))
    state = HostState(name="web-1", report=await shop_host.client().report(window.start))
    seen = Observations(window, window.end, hosts=(state,))
    fix = next(KIND.list_blanks(incident().id, "shop", seen)).fix.updated({"script": script})
    async with opened(folder) as database:
        await store_written_fix(database, fix)
    return KIND.plan_written_fix(fix, FixContext(seen, CATALOGUE, ())).action


def count_runs(shop_host):
    return len(shop_host.run(f"cat {DATA}/runs", check=False).split())


async def test_only_the_readers_of_the_services_logs_see_the_output_of_a_failed_command(site, tmp_path):
    action = await write_command(
        site[0], tmp_path, """echo 'The "orders" queue is corrupt.' Nothing was read; exit 3"""
    )
    async with executor_in(tmp_path) as executor:
        receipt = await executor.execute(action, KEY)
    assert receipt.ended == "half_done"
    assert "exited with status 3. It may have had an effect" in receipt.detail
    assert "corrupt" not in receipt.detail
    assert receipt.output == 'The command for shop logged "The "orders" queue is corrupt. Nothing was read".'
    with limit_logs_to(frozenset(("shop",))):
        assert conceal_quotations(receipt).output == receipt.output
    with limit_logs_to(frozenset(("payments",))):
        assert conceal_quotations(receipt).output == 'The command for shop logged "[hidden]".'


@pytest.mark.full
async def test_a_command_runs_once_although_the_server_is_killed_in_the_middle(site, tmp_path):
    shop_host, sshd = site
    action = await write_command(shop_host, tmp_path, GATED_SCRIPT)
    await kill_server_during(action, tmp_path, sshd, lambda: count_runs(shop_host))
    shop_host.run("touch /run/go")
    async with executor_in(tmp_path) as executor:
        receipt = await executor.received(KEY) or await executor.execute(action, KEY)
    assert (receipt.ended, count_runs(shop_host)) == ("applied", 1)


@pytest.mark.full
async def test_a_command_runs_once_although_its_connection_is_cut_before_the_answer(site, tmp_path):
    shop_host, sshd = site
    action = await write_command(shop_host, tmp_path, GATED_SCRIPT)
    held = '[ -e /run/held ] || [ -z "$(ls /var/lib/*probe/actions)" ] || { touch /run/held; sleep 60; }'
    shop_host.write("/usr/local/bin/held", f'#!/bin/sh\nanswer=$({PROBE} act)\n{held}\necho "$answer"\n', 0o755)
    shop_host.run(f"sed -i 's,{PROBE} act,/usr/local/bin/held,' /root/.ssh/authorized_keys")
    async with executor_in(tmp_path) as executor:
        running = asyncio.create_task(executor.execute(action, KEY))
        await asyncio.to_thread(
            wait_until, lambda: count_runs(shop_host) and shop_host.run("ls /run/held", check=False)
        )
        sshd.cut()
        shop_host.run("touch /run/go")
        receipt = await running
    assert "(request" not in receipt.detail
    assert (receipt.ended, count_runs(shop_host)) == ("applied", 1)
