"""A unit that logs only to the journal is diagnosed and cured, with a real systemd and the default commands."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.agents import diagnosis
from incident_commander.fixes.agents.resolution import propose_plans
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.fixing.actions import shorten_failure_detail
from incident_commander.incidents.fixing.logged_reason import quote_logged_reason
from incident_commander.platforms.hosts.telemetry.source import HostsSource
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.web.ui import story

from .incidents import OneHost, executor_of, observed_case
from .private_host import wait_until
from .systemd_host import systemd_host

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs")]

CONFIGURATION, GOOD = "/etc/shop/shop.conf", "port = 8080\n"
PROGRAM = f"""#!/usr/bin/python3 -IS
import signal, socket, sys
port = open("{CONFIGURATION}").read().split()[-1]
if not port.isdigit():
    sys.exit("cannot start: invalid port number")
with socket.create_server(("127.0.0.1", int(port))):
    print("listening", flush=True)
    signal.pause()
"""


@pytest.fixture
def host():
    with systemd_host() as host:
        host.install_probe("[service shop]\nfiles = /etc/shop\nallow = restart, restore_file\n", settle_seconds=2)
        host.write("/usr/local/bin/shop", PROGRAM, 0o755)
        host.write(CONFIGURATION, GOOD)
        host.write("/etc/systemd/system/shop.service", "[Service]\nExecStart=/usr/local/bin/shop\n")
        host.run("systemctl daemon-reload; systemctl start shop")
        wait_until(lambda: "listening" in host.run("journalctl --unit=shop"))
        host.sample()
        yield host


def state_of(host):
    return host.run("systemctl is-active shop", check=False).strip()


@pytest.mark.parametrize(
    ("fault", "cause", "quoted", "action"),
    [
        (
            f"echo 'port = eighty' >{CONFIGURATION}; systemctl restart shop",
            CONFIGURATION,
            "cannot start: invalid port number",
            "restore_file",
        ),
        ("kill -9 $(systemctl show --value -p MainPID shop)", "shop on web-1 stopped", "killed by SIGKILL", "restart"),
    ],
    ids=["bad file", "killed"],
)
async def test_a_failed_unit_is_explained_and_cured(host, tmp_path, fault, cause, quoted, action):
    host.run(fault)
    wait_until(lambda: state_of(host) == "failed")
    host.run("journalctl --sync")

    case = await observed_case(OneHost(host), "shop", get_utc_now())
    found = diagnosis.examine(case).diagnosis
    plan = propose_plans(case, found, load_catalogue()).plans[0]

    first = found.hypotheses[0]
    assert (first.service, plan.action.name) == ("shop", action)
    assert cause in first.defect.what
    assert found.headline.count(quoted) == 1
    async with executor_of(OneHost(host), tmp_path) as executor:
        assert (await executor.execute(plan.action, "key")).ended == "applied"
    assert (state_of(host), host.read(CONFIGURATION)) == ("active", GOOD)


@pytest.mark.parametrize("line", ["FATAL cannot open the order journal", "cannot start: the journal is locked"])
async def test_a_failed_restart_is_explained_by_the_line_that_the_service_logged(host, tmp_path, line):
    host.run("kill -9 $(systemctl show --value -p MainPID shop)")
    wait_until(lambda: state_of(host) == "failed")
    case = await observed_case(OneHost(host), "shop", get_utc_now())
    found = diagnosis.examine(case).diagnosis
    assert found.title.startswith("shop was killed by SIGKILL at ")
    plan = propose_plans(case, found, load_catalogue()).plans[0]
    host.write("/usr/local/bin/shop", f"#!/bin/sh\necho starting; echo '{line}' >&2; sleep 0.3; exit 1\n", 0o755)
    events = story.events(
        ("plans.proposed", "resolution", {"plans": [story.json(plan)]}, 1.0),
        ("action.requested", "response", {"plan": plan.digest}, 2.0),
    )
    context = SimpleNamespace(
        record=IncidentRecord(case.incident, tuple(event.updated({"occurred_at": get_utc_now()}) for event in events)),
        stage="verify",
        environment=replace(build_live_environment(DenyAll()), hosts=HostsSource(OneHost(host))),
        list_watched_alerts=AsyncMock(return_value=case.alerts),
    )
    async with executor_of(OneHost(host), tmp_path) as executor:
        detail = shorten_failure_detail((await executor.execute(plan.action, "key")).detail)
    assert detail == "host web-1: shop was started, but it exited again."
    assert await quote_logged_reason(context, detail) == f'After the fix began, shop logged "{line}".'


WORKER = """#!/usr/bin/python3 -IS
import socket, time
server = socket.create_server(("127.0.0.1", 8081))
for _ in range(20):
    print({line!r}, flush=True)
time.sleep(600)
"""


@pytest.mark.parametrize(("line", "is_cause"), [("ERROR KeyError: 'total'", True), ("INFO served", False)])
async def test_a_release_is_always_listed_but_is_the_cause_only_with_new_errors(host, line, is_cause):
    host.write("/srv/cart/releases/1/run", WORKER.format(line="INFO served"), 0o755)
    host.write("/srv/cart/releases/2/run", WORKER.format(line=line), 0o755)
    host.write("/etc/systemd/system/cart.service", "[Service]\nExecStart=/srv/cart/current/run\n")
    for number in (1, 2):
        host.run(f"ln -sfn releases/{number} /srv/cart/current; systemctl daemon-reload; systemctl restart cart")
        wait_until(lambda lines=20 * number: host.run("journalctl -o cat -t run").count("\n") == lines)
        host.sample()

    case = await observed_case(OneHost(host), "cart", get_utc_now())
    answer = diagnosis.examine(case).diagnosis

    assert any("from releases/1 to releases/2" in change.summary for change in case.observations.changes)
    assert (answer.cause is not None) == is_cause
    plans = propose_plans(case, answer, load_catalogue()).plans
    assert not any(plan.action for plan in plans), "no action can undo a release on a host, and a restart keeps it"
    assert ("sudo ln -sfn -- releases/1 /srv/cart/current" in answer.model_dump_json()) == is_cause
