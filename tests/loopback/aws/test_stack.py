"""One stack connects an account: its alarms page, once each, without a restart. ministack enforces the roles."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.alerts.queue_messages import STACK_QUEUE_NAME
from incident_commander.core.entries import NotSaved
from incident_commander.platforms.aws.connecting.connector import EXTERNAL_ID
from incident_commander.platforms.aws.connecting.instructions import STACK_NAME
from incident_commander.web.setup.systems import SystemConnections
from incident_commander.web.views.setup.checklist import build_setup_view
from tests.alerts.alarms import ACCOUNT, REGION, event, message
from tests.core.store.databases import sqlite_home
from tests.incidents.serving import commander
from tests.lab.connected import OnlyGiven
from tests.running import wait_until
from tests.web.setup.allowing import fresh_admin
from tests.web.setup.conftest import receiver  # noqa: F401 - a fixture

from .enforced_account import enforced_account
from .test_connecting import CONNECTOR, context_of

pytestmark = [pytest.mark.loopback, pytest.mark.usefixtures("processes")]
OPTIONS = {"region": REGION, "act": "on", "alarms": "on"}
RELEASED_TEMPLATE = Path(__file__).with_name("released_template.json")
"""What version 0.6.0 offered."""


@pytest.fixture
def admin(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.alerts.sqs.WAIT_SECONDS", 1)
    with enforced_account(tmp_path) as admin:
        yield admin


def systems_of(server):
    setup = server.operations.setup
    return SystemConnections(setup.sections, setup.connections, fresh_admin(), "http://127.0.0.1")


async def until(condition):
    await asyncio.to_thread(wait_until, condition, 180, "the server")


async def read_setup(server):
    view = await build_setup_view(server.operations, is_for_admin=True)
    return view.alerts, next((system for kind in view.kinds for system in kind.systems), None)


def described(name, description):
    alarm = event(name)
    alarm["detail"]["configuration"] = {"description": description} if description else {}
    return alarm


@pytest.mark.full
async def test_an_earlier_stack_is_updated_and_then_each_alarm_pages_once(admin, tmp_path, receiver):  # noqa: F811
    async with commander(sqlite_home(tmp_path), notify_urls=[f"{receiver.webhook}/pager"]) as server:
        systems = systems_of(server)
        steps = await systems.build_instructions("aws", OPTIONS)
        external_id = server.operations.setup.settings.find_made_key(EXTERNAL_ID).get_secret_value()
        role = await asyncio.to_thread(admin.deploy, RELEASED_TEMPLATE.read_text().replace("EXTERNAL-ID", external_id))
        with pytest.raises(NotSaved, match=f"{STACK_QUEUE_NAME} cannot be read.*Deploy the latest template"):
            await systems.connect("aws", OPTIONS | {"role": role})
        await systems.connect("aws", OPTIONS | {"role": role, "alarms": ""})
        alerts, account = await read_setup(server)
        assert (alerts.state, account.result, server.queues.list_states()) == ("todo", "answered", ())
        assert "It has no queue for alarms. To add one, select Connect another" in account.detail

        assert await asyncio.to_thread(admin.deploy, steps[0].file_text) == role
        assert server.queues.list_states() == ()
        await systems.connect("aws", OPTIONS | {"role": role})
        await until(lambda: ["0 waiting" in state.detail for state in server.queues.list_states()] == [True])
        assert (await read_setup(server))[0].state == "done"

        began = datetime.now(UTC) - timedelta(minutes=2)
        fired, cleared = began.isoformat(), (began + timedelta(minutes=1)).isoformat()

        def send_through_sns(state, at):
            """Deliver an alarm as a topic does that the queue is subscribed to."""
            envelope = {"Type": "Notification", "TopicArn": f"arn:aws:sns:{REGION}:{ACCOUNT}:alarms", "Timestamp": at}
            body = envelope | {"MessageId": state, "Message": json.dumps(message("orders", state, at))}
            url = admin.client("sqs").get_queue_url(QueueName=STACK_QUEUE_NAME)["QueueUrl"]
            admin.client("sqs").send_message(QueueUrl=url, MessageBody=json.dumps(body))

        def list_titles():
            return [page["title"] for page in receiver.posted("/pager") if "orders" in page["title"]]

        assert admin.emit(event("orders", "ALARM", fired))
        send_through_sns("ALARM", fired)
        await until(lambda: any("needs you" in title for title in list_titles()))
        await until(lambda: not admin.count_messages(STACK_QUEUE_NAME))
        send_through_sns("OK", cleared)
        await until(lambda: not admin.count_messages(STACK_QUEUE_NAME))
        assert admin.emit(event("orders", "ALARM", fired))  # a second queue that was late
        assert admin.emit(event("orders", "OK", cleared))
        await until(lambda: not admin.count_messages(STACK_QUEUE_NAME))
        await until(lambda: "closed" in list_titles()[-1])
        async with server.database.read() as unit:
            (incident,) = await unit.incidents.recent(10)
            kinds = [entry.kind for entry in await unit.ledger.of_incident(incident.id)]
        assert [kinds.count(kind) for kind in ("alert.grouped", "alert.resolved")] == [1, 1]
        # A slow investigation is announced too, before its result.
        assert [sum(words in title for title in list_titles()) for words in ("needs you", "closed")] == [1, 1]
        assert len(list_titles()) == len(set(list_titles()))

        admin.client("cloudformation").delete_stack(StackName=STACK_NAME)
        await until(lambda: server.queues.list_states()[0].state == "down")
        assert (await read_setup(server))[0].state == "problem"
        await systems.disconnect("aws", ACCOUNT)
        assert (server.queues.list_states(), (await read_setup(server))[0].state) == ((), "done")


async def test_an_alarm_that_is_already_firing_pages_when_its_account_is_connected(admin, tmp_path, receiver):  # noqa: F811
    cloudwatch = admin.client("cloudwatch")
    for name in ("orders", "TargetTracking-service/prod/cart-AlarmLow-1b437334"):
        rule = {"ComparisonOperator": "GreaterThanThreshold", "Threshold": 1, "Period": 60, "EvaluationPeriods": 1}
        cloudwatch.put_metric_alarm(AlarmName=name, Namespace="Shop", MetricName="Errors", Statistic="Sum", **rule)
        cloudwatch.set_alarm_state(AlarmName=name, StateValue="ALARM", StateReason="A test")
    async with commander(sqlite_home(tmp_path), notify_urls=[f"{receiver.webhook}/pager"]) as server:
        systems = systems_of(server)
        role = await asyncio.to_thread(admin.deploy, (await systems.build_instructions("aws", OPTIONS))[0].file_text)
        await systems.connect("aws", OPTIONS | {"role": role})
        await until(lambda: any("orders" in page["title"] for page in receiver.posted("/pager")))
        async with server.database.read() as unit:
            (incident,) = await unit.incidents.recent(10)
            assert [alert.name for alert in await unit.alerts.of_incident(incident.id)] == ["orders"]
        assert not [row for row in await server.operations.health() if row.name.startswith("firing alarms")]


async def test_the_rules_deliver_alarms_and_changes_but_not_those_of_scaling_or_of_applications(admin):
    context = context_of(OnlyGiven(cloudwatch_installation="prod"))
    admin.deploy((await CONNECTOR.build_instructions(context, OPTIONS))[0].file_text)
    change = event(**{"detail-type": "AWS API Call via CloudTrail", "source": "aws.ecs"})
    delivered = [
        described("orders", "Errors are above 5 %"),
        described("without a description", ""),
        described("incident-commander-other-NoLeader", ""),
        change | {"detail": {"eventCategory": "Management"}},
    ]
    left_out = [
        described("TargetTracking-service/prod/cart-AlarmLow-1b437334", "DO NOT EDIT OR DELETE."),
        described("Shop-WorkerCpuScalingLowerAlarm1A2B3C4D-kX3vQz8LmB2w", "Lower threshold scaling alarm"),
        described(
            "awseb-e-1a2b3c4d5e-stack-AWSEBCloudwatchAlarmLow-QJCULG", "ElasticBeanstalk Default Scale Down alarm"
        ),
        described("incident-commander-prod-NoLeader", ""),
        event(source="shop.cart"),
        change | {"detail": {"eventCategory": "Data"}},
    ]
    assert [admin.emit(sent) for sent in delivered + left_out] == [True] * len(delivered) + [False] * len(left_out)
    assert admin.count_messages(STACK_QUEUE_NAME) == len(delivered)
