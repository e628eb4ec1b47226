"""A fix that touches several services works beside the workers and the host probe of version 0.6."""

import os
import subprocess
import sys

import pytest

from incident_commander.core.base import get_utc_now

from ..fixes.policy.test_touched_services import order, shared_release
from ..hosts.incidents import OneHost, executor_of, observed_case
from ..hosts.private_host import PROBE
from ..hosts.runaway_host import runaway_host, share_release
from .test_previous_release import version_0_6 as version_0_6

READ_PLAN = """
from incident_commander.core.fixes.plan import Plan
from incident_commander.fixes.catalogue import OutOfBounds, load_catalogue
plan = Plan.model_validate_json(input())
try:
    load_catalogue().check(plan.action)
except OutOfBounds:
    print(plan.digest, "refused")
"""
PRINT_PROBE = "from incident_commander.platforms.hosts.install import read_probe_source; print(read_probe_source())"


def run_released(variables, code, given=""):
    command, folder = [sys.executable, "-c", code], variables["PYTHONPATH"]
    return subprocess.check_output(command, input=given, cwd=folder, env=os.environ | variables, text=True)


@pytest.mark.usefixtures("processes")
def test_a_released_worker_reads_the_plan_with_its_digest_but_does_not_run_it(version_0_6):
    plan = order(shared_release())
    assert run_released(version_0_6, READ_PLAN, plan.model_dump_json()) == f"{plan.digest} refused\n"


@pytest.mark.full
@pytest.mark.usefixtures("external_programs")
async def test_the_released_probe_runs_a_fix_whose_services_this_server_has_resolved(version_0_6, tmp_path):
    with runaway_host() as host:
        host.write(PROBE, run_released(version_0_6, PRINT_PROBE), 0o755)
        share_release(host, "raise SystemExit(1)")
        plan = order((await observed_case(OneHost(host), "shop", get_utc_now())).observations, target="shop")
        assert plan.listed_targets == ("shop", "payments")
        async with executor_of(OneHost(host), tmp_path) as executor:
            assert "shop and payments were restarted" in (await executor.execute(plan.action, "key")).detail
