"""EC2 instances are selected by their tags, and reached only through the probe's two documents."""

import asyncio
import base64
import random
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from incident_commander.core.aws.sdk import Aws, AwsCallLimits
from incident_commander.core.aws.sdk.accounts import AwsClients
from incident_commander.core.hosts import ActionStatus
from incident_commander.core.telemetry import Window, get_result_gaps
from incident_commander.platforms.hosts.client import run_command
from incident_commander.platforms.hosts.client.client import ProbeClient, ProbeFailed, read_answer
from incident_commander.platforms.hosts.client.ec2 import MAX_LIST_AGE_SECONDS, Ec2Hosts
from incident_commander.platforms.hosts.client.fleet import FileFleet
from incident_commander.platforms.hosts.client.hosts_file import load_hosts_file
from incident_commander.platforms.hosts.client.ssm import SsmTransport

from .command_host import command, list_limits, start_shop
from .private_host import APP_LOG, PROBE, private_host
from .probe_requests import outcome
from .ssm_emulator import ACCOUNT, LOST, REGION, ssm_emulator

pytestmark = [pytest.mark.loopback, pytest.mark.usefixtures("long_computation")]
ANSWERED = {"Status": "Success", "StandardOutputContent": "answer"}


@pytest.fixture(scope="module")
def account():
    """One client for all tests, because creating one takes longer than a test."""
    with pytest.MonkeyPatch.context() as patch, ssm_emulator(patch) as ssm:
        patch.setattr(run_command, "MIN_POLL_SECONDS", 0.01)
        aws = Aws(REGION, AwsCallLimits(reads=1, pause_seconds=0.01))
        yield ssm, aws
        aws.close()


@pytest.fixture
def ssm(account):
    emulator = account[0]
    for state in (emulator.instances, emulator.calls, emulator.commands, emulator.failures):
        state.clear()
    return emulator


@pytest.fixture
def aws(account):
    return account[1]


@pytest.fixture
def fleet_of(tmp_path, aws):
    def load(text):
        (tmp_path / "hosts.toml").write_text(text)
        return FileFleet(load_hosts_file(tmp_path / "hosts.toml"), AwsClients(lambda _: aws))

    return load


async def failure_of(exchange) -> ProbeFailed:
    with pytest.raises(ProbeFailed) as raised:
        await exchange
    return raised.value


async def test_only_tagged_linux_instances_are_listed_and_namesakes_stay_distinct(ssm, fleet_of):
    first, second = ssm.add_instance(), ssm.add_instance()
    database = ssm.add_instance(name="main db <1>", state="stopped")
    ssm.add_instance(tags={"incident-commander": "staging"})
    ssm.add_instance(state="terminated")
    ssm.add_instance(platform="windows")
    hosts = {host.name: host for host in await fleet_of(ssm.selection() + ssm.selection(act=False)).hosts()}
    assert list(hosts) == [f"main-db-1-{database.id}", f"web-{first.id}", f"web-{second.id}"]
    dns_name = "ip-10-0-0-1.eu-west-1.compute.internal"
    assert hosts[f"web-{first.id}"].aliases == (first.id, dns_name, "ip-10-0-0-1", "10.0.0.1")
    assert "main-db-1" in hosts[f"main-db-1-{database.id}"].aliases
    assert all(host.can_act for host in hosts.values())
    stopped = await failure_of(hosts[f"main-db-1-{database.id}"].probe.report(datetime.now(UTC)))
    assert (str(stopped), stopped.is_unreachable, ssm.commands) == ("EC2 reports that it is stopped", True, [])


async def test_the_list_is_reused_for_a_minute_and_a_failure_to_list_is_a_gap(ssm, aws, tmp_path):
    (tmp_path / "hosts.toml").write_text(ssm.selection())
    clock = [0.0]
    ec2 = Ec2Hosts(load_hosts_file(tmp_path / "hosts.toml").ec2[0], (), AwsClients(lambda _: aws), lambda: clock[0])
    ssm.add_instance()
    assert len(await ec2.hosts()) == 1
    ssm.add_instance()
    assert len(await ec2.hosts()) == 1
    clock[0] += MAX_LIST_AGE_SECONDS
    ssm.failures["DescribeInstances"] = ["UnauthorizedOperation"]
    assert "allow ec2:DescribeInstances" in get_result_gaps(await ec2.hosts())[0].reason
    assert len(await ec2.hosts()) == 2


async def test_credentials_of_another_account_list_nothing(ssm, fleet_of):
    ssm.add_instance()
    hosts = await fleet_of(ssm.selection().replace(ACCOUNT, "444455556666")).hosts()
    assert hosts == ()
    assert "the credentials are for another account" in get_result_gaps(hosts)[0].reason


async def test_without_act_the_document_for_actions_is_never_sent(ssm, fleet_of):
    ssm.add_instance()
    (host,) = await fleet_of(ssm.selection(act=False)).hosts()
    assert (await failure_of(host.probe.status("0" * 16))).nothing_done
    assert (host.can_act, ssm.commands) == (False, [])


async def test_only_an_action_is_sent_with_the_acting_role(ssm, aws):
    instance = ssm.add_instance()
    acting = Mock(wraps=aws)
    transport = SsmTransport(aws, instance.id, can_act=True, acting=acting)
    for mode in ("read", "act"):
        with suppress(ProbeFailed):  # The request is refused, so only the client that sent it matters.
            await transport.exchange(mode, "not base64")
        assert acting.write_and_read.called == (mode == "act")


async def test_throttling_and_a_command_that_is_not_visible_yet_send_it_only_once(ssm, aws):
    instance = ssm.add_instance(outcome=ANSWERED)
    ssm.failures.update(SendCommand=["ThrottlingException"], GetCommandInvocation=["ThrottlingException", LOST])
    assert await SsmTransport(aws, instance.id).exchange("read", "e30=") == "answer"
    assert [each["DocumentName"] for each in ssm.commands] == ["IncidentCommander-ReadHost"]


@pytest.mark.parametrize(
    ("operation", "code", "reason", "nothing_done", "sent"),
    [
        ("SendCommand", "InvalidInstanceId", "does not manage it", True, 0),
        ("SendCommand", "InvalidDocument", "no document IncidentCommander-ActOnHost", True, 0),
        ("SendCommand", "AccessDeniedException", "IAM does not allow", True, 0),
        ("SendCommand", LOST, "gave no answer", False, 1),
        ("GetCommandInvocation", "AccessDeniedException", "ssm:GetCommandInvocation", False, 1),
    ],
)
async def test_a_failed_call_is_explained_and_not_repeated(ssm, aws, operation, code, reason, nothing_done, sent):
    instance = ssm.add_instance(outcome=ANSWERED)
    ssm.failures[operation] = [code]
    failure = await failure_of(SsmTransport(aws, instance.id, can_act=True).exchange("act", "e30="))
    assert reason in str(failure)
    assert (failure.nothing_done, failure.is_unreachable, len(ssm.commands)) == (nothing_done, False, sent)


@pytest.mark.parametrize(
    ("status", "details", "reason", "is_unreachable"),
    [
        ("TimedOut", "DeliveryTimedOut", "does not respond", True),
        ("Failed", "Undeliverable", "does not respond", True),
        ("InProgress", "Delayed", "does not respond", True),
        ("InProgress", "In Progress", "no answer from it", False),
        ("TimedOut", "Execution Timed Out", "did not answer within 30 seconds", False),
        ("Cancelled", "Cancelled", "status Cancelled", False),
    ],
)
async def test_a_command_without_an_answer_may_have_run(ssm, aws, status, details, reason, is_unreachable):
    instance = ssm.add_instance(outcome={"Status": status, "StatusDetails": details})
    failure = await failure_of(SsmTransport(aws, instance.id, max_seconds=2).exchange("read", "e30="))
    assert reason in str(failure)
    assert (failure.nothing_done, failure.is_unreachable) == (False, is_unreachable)


@pytest.mark.parametrize("request_text", ["it's", "e30= e30=", "e30=\ne30=", "{{ssm:name}}", "", "A" * 16_385])
async def test_the_documents_accept_only_base64_of_a_limited_length(ssm, aws, request_text):
    instance = ssm.add_instance(outcome=ANSWERED)
    assert "InvalidParameters" in str(await failure_of(SsmTransport(aws, instance.id).exchange("read", request_text)))


@pytest.mark.usefixtures("external_programs")
async def test_the_real_probe_answers_within_the_output_limit_and_the_read_document_cannot_act(ssm, fleet_of):
    start = datetime.now(UTC) - timedelta(minutes=5)
    with private_host() as host:
        ssm.add_instance(host)
        (listed,) = await fleet_of(ssm.selection()).hosts()
        missing = await failure_of(listed.probe.report(start))
        assert (str(missing).endswith(f"{PROBE}: not found"), missing.nothing_done) == (True, True)

        host.install_probe()
        host.install_app()
        assert "app" in {service.name for service in (await listed.probe.report(start)).services}
        words = random.Random(1)
        lines = (" ".join(str(words.randrange(10**6)) for _ in range(10)) for _ in range(3000))
        host.run(f"cat >>{APP_LOG}", "\n".join(lines) + "\n")
        window = Window(start=start, end=start + timedelta(minutes=10))
        answer = await listed.probe.logs([APP_LOG], window)
        assert answer.is_shortened
        assert any(chunk.lines for chunk in answer.logs[0].chunks)
        unaware = ProbeClient(replace(listed.probe.transport, max_characters=1_000_000))
        assert "cut off" in str(await failure_of(unaware.logs([APP_LOG], window)))

        assert (await listed.probe.status("0" * 16)).state == "unknown"
        status = base64.b64encode(b'{"operation": "status", "token": "0000000000000000"}').decode()
        output = await listed.probe.transport.exchange("read", status)
        with pytest.raises(ProbeFailed, match="only these operations: report, logs"):
            read_answer(output, ActionStatus)


@pytest.mark.usefixtures("external_programs")
async def test_the_longest_written_command_arrives_unchanged_and_its_output_returns(ssm, fleet_of):
    with private_host() as host:
        ssm.add_instance(host)
        start_shop(host)
        (listed,) = await fleet_of(ssm.selection()).hosts()
        script = "seq 50000\necho '{{ request }}' \"it's\" # ".ljust(1000, "é")
        request = command(script, *await asyncio.to_thread(list_limits, host))
        assert (await listed.probe.act(request)).state == "running"
        await asyncio.to_thread(outcome, host, request)
        status = await listed.probe.status(request["token"])
        assert (status.state, status.output.splitlines()[-1]) == ("done", "{{ request }} it's")
