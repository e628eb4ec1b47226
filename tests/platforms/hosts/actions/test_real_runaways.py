"""A bad release, a runaway process and a full disk are cured on a real host, from the diagnosis to the checks."""

import asyncio
from datetime import timedelta

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.fixes.plan import Action
from incident_commander.core.llm.investigation import SuggestedCause
from incident_commander.core.texts.wording import describe_action, describe_check_condition
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.fixes.agents import diagnosis
from incident_commander.fixes.agents.resolution import propose_plans
from incident_commander.fixes.catalogue import OutOfBounds, load_catalogue
from incident_commander.fixes.from_model.listing import list_possible_fixes
from incident_commander.platforms.hosts.actions.states import HostServices
from incident_commander.telemetry.unconfigured import WallClock
from tests.hosts.incidents import OneHost, executor_of, observed_case
from tests.hosts.private_host import PROBE, wait_until
from tests.hosts.runaway_host import (
    AS_APP,
    DISK_BYTES,
    FILE,
    POLICY,
    SHOP,
    count_free_bytes,
    fill_disk,
    is_running,
    release_shop,
    runaway_host,
)

from .server_process import KEY, executor_in
from .test_real_probe import kill_server_during, write_hosts_file

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs")]

CATALOGUE = load_catalogue()
HELD_ANSWER = f"""#!/bin/sh
answer=$({PROBE} act)
[ -e /run/held ] || [ -z "$(ls /var/lib/*probe/actions)" ] || {{ touch /run/held; sleep 60; }}
echo "$answer"
"""
"""Runs the probe, but gives no answer on the connection that has started an action."""


@pytest.fixture
def host():
    with runaway_host() as host:
        yield host


def start_shop(host):
    host.write("/srv/shop/current/shop.py", SHOP)
    host.run(f"restart-shop; {PROBE} sample")


def log_failed_writes(host):
    host.run(f"yes 'ERROR saving an order: No space left on device' | head -20 >>/var/log/shop.log; {PROBE} sample")


def observe(host, began):
    return observed_case(OneHost(host), "shop", began)


def propose_first_plan(case):
    return propose_plans(case, diagnosis.examine(case).diagnosis, CATALOGUE).plans[0]


def list_model_fixes(case, service, fault):
    cause = SuggestedCause.model_construct(service=service, fault=fault, is_monitored=True, link_to=None)
    return list_possible_fixes(case, {0: cause}, CATALOGUE, has_executor=True)


async def run_and_verify(host, plan, folder):
    """Run a plan, whose check on the host must fail before and pass afterwards."""
    (check,) = [check for check in plan.checks if check.units]
    states = HostServices(OneHost(host), WallClock())
    assert (await states.running(check)).values[-1] == 0
    async with executor_of(OneHost(host), folder) as executor:
        assert (await executor.execute(plan.action, plan.digest)).ended == "applied"
    assert (await states.running(check)).values[-1] == 1
    return describe_check_condition(check)


async def test_the_checks_stop_the_writer_of_a_full_disk_and_then_move_its_file(host, tmp_path):
    start_shop(host)
    pid = fill_disk(host)
    log_failed_writes(host)
    case = await observe(host, get_utc_now())

    for service in ("shop", "web-1"):
        offered = {fix.action.name: fix for fix in list_model_fixes(case, service, "disk_full").fixes if fix.support}
        assert offered.keys() >= {"stop_process", "move_file", "truncate_file"}
    irreversible, refills = offered["truncate_file"].plan.warnings[:2]
    assert irreversible.startswith("This is irreversible.")
    assert refills.startswith(f"The process {pid} (export.sh, user app) writes this file, and uses up")

    stop, move = propose_first_plan(case).steps
    assert describe_action(stop.action) == f"Stop the process {pid} (export.sh, user app) on web-1"
    assert f"the process {pid} on web-1 is gone" in await run_and_verify(host, stop, tmp_path)
    assert describe_action(move.action) == f"Move {FILE} to /spare on web-1"
    assert "the disk /data on web-1 has room" in await run_and_verify(host, move, tmp_path)
    assert CATALOGUE.takes_back(move)


async def test_a_host_that_allows_nothing_gets_no_cure_and_names_the_setting(host):
    host.install_probe(POLICY.partition("[host]")[0])
    start_shop(host)
    fill_disk(host)
    log_failed_writes(host)
    case = await observe(host, get_utc_now())
    context = FixContext(case.observations, CATALOGUE, ())

    assert not diagnosis.examine(case).diagnosis.hypotheses[0].defect.cures
    fixes = list_model_fixes(case, "web-1", "disk_full")
    assert not [fix for fix in fixes.fixes if fix.action.hosts]
    assert any("add stop_process to `allow` and app to `users`" in fix.blocked_by for fix in fixes.blocked)
    with pytest.raises(OutOfBounds, match="add truncate_file to `allow` and /data/logs to `folders`"):
        plan_order_on_platform(Action(name="truncate_file", target="web-1"), context)


async def test_the_checks_restore_a_release_that_does_not_start(host, tmp_path):
    release_shop(host, "raise SystemExit('ERROR ModuleNotFoundError: No module named prices')")
    host.sample()
    case = await observe(host, get_utc_now())

    offered = [fix for fix in list_model_fixes(case, "shop", "bad_deploy").fixes if fix.support]
    assert "restore_release" in [fix.action.name for fix in offered]
    plan = propose_first_plan(case)
    assert describe_action(plan.action) == (
        "Switch /srv/shop/current from releases/2 back to releases/1, and restart shop on web-1"
    )
    await run_and_verify(host, plan, tmp_path)
    async with executor_of(OneHost(host), tmp_path) as executor:
        assert (await executor.execute(plan.undo, "undo")).ended == "refused"
    assert host.run("readlink /srv/shop/current") == "releases/1\n"


async def test_the_checks_stop_a_process_that_holds_the_port_of_a_service(host, tmp_path):
    start_shop(host)
    host.write("/opt/preview.py", SHOP.replace("/run/shop.pid", "/tmp/preview.pid"))
    host.run("while kill $(cat /run/shop.pid) 2>/dev/null; do sleep 0.01; done")
    host.run(f"setsid {AS_APP} python3 -IS /opt/preview.py >/dev/null 2>&1 &")
    wait_until(lambda: host.run("cat /tmp/preview.pid", check=False))
    host.run(f"{PROBE} sample; restart-shop; {PROBE} sample")

    stop, restart = propose_first_plan(await observe(host, get_utc_now())).steps

    assert (stop.action.name, stop.action.arguments) == ("stop_process", {"pid": host.read("/tmp/preview.pid").strip()})
    await run_and_verify(host, stop, tmp_path)
    await run_and_verify(host, restart, tmp_path)


@pytest.mark.parametrize(
    ("name", "target", "interruption"),
    [
        ("restore_release", "shop", "kill"),
        ("stop_process", "web-1", "kill"),
        ("move_file", "web-1", "kill"),
        ("truncate_file", "web-1", "kill"),
        ("raise_limit", "shop", "kill"),
        ("raise_limit", "shop", "cut"),
        ("restore_release", "shop", "cut"),
        ("stop_process", "web-1", "cut"),
        ("move_file", "web-1", "cut"),
        ("truncate_file", "web-1", "cut"),
    ],
)
async def test_an_order_runs_once_although_the_server_is_killed_or_cut_off(host, tmp_path, name, target, interruption):
    began = get_utc_now() - timedelta(minutes=1)
    host.write("/etc/shop/shop.conf", "workers = 2\n")
    host.install_probe(POLICY.replace("allow = restart,", "files = /etc/shop/*\nallow = raise_limit, restart,"))
    release_shop(host)
    pid = fill_disk(host, f"exec 3>>{FILE}; yes >&3; exec sleep 600")
    context = FixContext((await observe(host, began)).observations, CATALOGUE, ())
    arguments = {"value": "4"} if name == "raise_limit" else {}
    action = plan_order_on_platform(Action(name=name, target=target, arguments=arguments), context).action

    def has_begun():
        return host.run("ls /run/held", check=False)

    with host.sshd() as sshd:
        write_hosts_file(tmp_path, sshd, live=[name])
        host.write("/usr/local/bin/held", HELD_ANSWER, 0o755)
        host.run(f"sed -i 's,{PROBE} act,/usr/local/bin/held,' /root/.ssh/authorized_keys")
        if interruption == "kill":
            await kill_server_during(action, tmp_path, sshd, has_begun)
        async with executor_in(tmp_path) as executor:
            if interruption == "kill":
                receipt = await executor.received(KEY) or await executor.execute(action, KEY)
            else:
                running = asyncio.create_task(executor.execute(action, KEY))
                await asyncio.to_thread(wait_until, has_begun)
                sshd.cut()
                receipt = await running

    assert (receipt.ended, host.run("ls /var/lib/*probe/actions | wc -l")) == ("applied", "1\n")
    assert host.run("cat /run/runs", check=False) == ("run\n" if target == "shop" else "")
    assert host.read("/etc/shop/shop.conf") == f"workers = {arguments.get('value', 2)}\n"
    assert is_running(host, pid) == (name != "stop_process")
    assert count_free_bytes(host) == (DISK_BYTES if name.endswith("_file") else 0)
