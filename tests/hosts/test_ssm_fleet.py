"""A fleet of 150 instances is read with few commands, although AWS throttles them and some instances are broken."""

import asyncio
import random
from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.aws.sdk import Aws, AwsCallLimits, backoff
from incident_commander.core.aws.sdk.accounts import AwsClients
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from incident_commander.platforms.hosts.client import run_command
from incident_commander.platforms.hosts.client.fleet import FileFleet
from incident_commander.platforms.hosts.client.hosts_file import load_hosts_file
from incident_commander.platforms.hosts.tools.collecting import collect_host_facts

from ..platforms.hosts.telemetry.fleets import NOW, Host, System, T, chunk, listens, unit
from .ssm_emulator import AGENT_ERRORS, REGION, failed_with, ssm_emulator

pytestmark = [pytest.mark.loopback, pytest.mark.usefixtures("long_computation")]
LOG = "/var/log/shop.log"


@pytest.fixture(scope="module")
def account():
    with pytest.MonkeyPatch.context() as patch, ssm_emulator(patch) as ssm:
        patch.setattr(run_command, "MIN_POLL_SECONDS", 0.01)
        patch.setattr(backoff, "MIN_PAUSE_SECONDS", 0.05)
        ssm.instances_per_page = 1000
        aws = Aws(REGION, AwsCallLimits(reads=1, pause_seconds=0.01))
        yield ssm, aws
        aws.close()


@pytest.fixture
def ssm(account):
    emulator = account[0]
    for state in (emulator.instances, emulator.calls, emulator.commands, emulator.denied, emulator.rates):
        state.clear()
    return emulator


@pytest.fixture
def system(account, ssm, tmp_path):
    """A server that has just started, and knows only the hosts file."""
    (tmp_path / "hosts.toml").write_text(ssm.selection())
    system = System()
    system.hosts = FileFleet(load_hosts_file(tmp_path / "hosts.toml"), AwsClients(lambda _: account[1])).hosts
    return system


def add_shops(ssm, count):
    """Add instances that run `shop`, and return each with its probe."""
    added = []
    for _ in range(count):
        instance = ssm.add_instance()
        report = {"services": [unit("shop")], "listeners": [listens("shop", 8000)]}
        host = Host(instance.id, instance.address, report, {("shop", LOG): [chunk(60, 30, f"served by {instance.id}")]})
        instance.probe = host.answer
        added.append((instance, host))
    return added


def lengthen_report(host):
    """Make a report too long for the list of a command's results."""
    host.report["warnings"] = [random.Random(number).randbytes(400).hex() for number in range(6)]


def host_gaps(seen):
    return [gap.reason for gap in seen.gaps if gap.signal == "host"]


async def test_the_one_faulty_instance_among_150_is_found_with_three_commands_for_the_reports(ssm, system):
    shops = add_shops(ssm, 150)
    instance, faulty = shops[136]
    faulty.report["services"] = [unit("shop", state="failed", exit_reason="exit-code 1")]
    faulty.report["service_events"] = [{"subject": "shop", "at": T - 150, "what": "stopped", "reason": "exit-code 1"}]
    lengthen_report(faulty)

    seen = await system.observed("shop")

    assert (sum(host.report is not None for host in seen.hosts), host_gaps(seen)) == (150, [])
    assert [len(command["InstanceIds"]) for command in ssm.commands] == [50, 50, 50, 20]
    assert ssm.calls.count("GetCommandInvocation") == 1
    assert f"served by {instance.id}" in {line.message for line in seen.logs}
    assert any("logs of at most 20 hosts, so it left out 130 more" in gap.reason for gap in seen.gaps)
    evidence = analyse_incident(seen, {"shop": NOW - timedelta(minutes=2)}).diagnosis.hypotheses[0].evidence
    assert any(instance.id in fact.what for fact in evidence)


@pytest.mark.full
async def test_150_long_reports_are_all_read_although_every_call_is_throttled(ssm, system):
    for _, host in add_shops(ssm, 150):
        lengthen_report(host)
    ssm.rates.update(SendCommand=1, ListCommandInvocations=1, GetCommandInvocation=20)
    seen = await system.observed("shop")
    assert (sum(host.report is not None for host in seen.hosts), host_gaps(seen)) == (150, [])
    assert ssm.calls.count("SendCommand") > len(ssm.commands)


async def test_bad_instances_do_not_fail_their_batch_and_get_their_own_commands_afterwards(ssm, system):
    instances = [instance for instance, _ in add_shops(ssm, 12)]
    instances[0].outcome = failed_with("sh: 1: incident-commander-probe: not found") | {"ResponseCode": 127}
    instances[4].refusal, instances[9].refusal = "InvalidInstanceId", "AccessDeniedException"

    seen = await system.observed("shop")

    assert sum(host.report is not None for host in seen.hosts) == 9
    for gap, reason in zip(host_gaps(seen), ("not installed", "does not manage it", "IAM does not"), strict=True):
        assert reason in gap
    ssm.calls.clear()
    await asyncio.gather(*(host.probe.report(NOW) for host in await system.hosts()), return_exceptions=True)
    assert (ssm.calls.count("SendCommand"), len(ssm.commands[-1]["InstanceIds"])) == (3, 10)


async def test_a_role_that_may_not_list_results_still_reads_all_instances(ssm, system):
    add_shops(ssm, 5)
    ssm.denied.add("ListCommandInvocations")
    seen = await system.observed("shop")
    assert (len(seen.logs), host_gaps(seen), ssm.calls.count("ListCommandInvocations")) == (5, [], 1)


async def test_instances_that_stay_unread_because_of_throttling_are_one_gap(ssm, system, monkeypatch):
    add_shops(ssm, 30)
    ssm.rates["SendCommand"] = 0
    monkeypatch.setattr(run_command, "MAX_THROTTLED_SECONDS", 0.2)
    seen = await system.observed("shop")
    (gap,) = host_gaps(seen)
    assert "throttled every attempt to send a command (likewise for 29 more hosts" in gap
    assert not any(host.is_unreachable for host in seen.hosts)


async def test_equal_requests_for_actions_get_one_command_each_and_outlast_the_limit_for_reads(ssm, system):
    for _ in range(3):
        ssm.add_instance(outcome={"Status": "Success", "StandardOutputContent": "answer"})
    transports = [replace(host.probe.transport, max_seconds=0) for host in await system.hosts()]
    assert await asyncio.gather(*(transport.exchange("act", "e30=") for transport in transports)) == ["answer"] * 3
    assert [len(command["InstanceIds"]) for command in ssm.commands] == [1, 1, 1]


async def diagnose_unwritable(ssm, system, error, earlier_seconds=0):
    """Return the observations and the diagnosis after the agent on one of three known instances has begun to fail."""
    instance, _ = add_shops(ssm, 3)[1]
    await system.source.refresh()
    instance.outcome = failed_with(AGENT_ERRORS[error])
    if earlier_seconds:
        system.advance(-earlier_seconds)
        await system.source.check()
        system.advance(earlier_seconds)
    seen = await system.observed("shop")
    return seen, analyse_incident(seen, {"shop": NOW - timedelta(minutes=2)}).diagnosis


@pytest.mark.parametrize(
    ("error", "title"),
    [("full", "is out of disk space"), ("read-only", "is read-only"), ("no folder", "is full or read-only")],
)
async def test_an_agent_that_cannot_write_shows_the_cause(ssm, system, error, title):
    seen, diagnosis = await diagnose_unwritable(ssm, system, error)
    (unread,) = (host for host in seen.hosts if host.report is None)
    assert diagnosis.cause is not None
    assert (title in diagnosis.title, diagnosis.cause.defect.host) == (True, unread.name)
    assert AGENT_ERRORS[error] in diagnosis.cause.defect.what
    assert AGENT_ERRORS[error] in collect_host_facts(unread, NOW)[0].text


@pytest.mark.parametrize(("error", "earlier_seconds"), [("no plugin", 0), ("full", 86_400)])
async def test_an_ambiguous_or_old_error_of_the_agent_is_only_a_lead(ssm, system, error, earlier_seconds):
    _, diagnosis = await diagnose_unwritable(ssm, system, error, earlier_seconds)
    assert diagnosis.cause is None
    assert any("SSM agent" in fact.what for lead in diagnosis.hypotheses for fact in lead.evidence)
