"""Queues of SQS on moto: nothing is lost, nothing blocks, and what cannot be read goes where it belongs."""

import asyncio
import contextlib
import json
import sys
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from statistics import median_low
from unittest.mock import patch

import pytest
from pydantic import JsonValue

from incident_commander.alerts import Intake
from incident_commander.alerts.queue_messages import BadQueue, SqsQueue
from incident_commander.alerts.sqs import SqsConsumer, check_queue_health
from incident_commander.alerts.sqs_consumers import SqsConsumers
from incident_commander.core.aws.sdk import Aws
from incident_commander.core.base import IncidentId, JsonObject
from incident_commander.core.configuration.stored import SavedSections, format_section
from incident_commander.core.store import Database
from incident_commander.server.connections import create_queue_clients
from tests.alerts.alarms import event, message
from tests.alerts.worlds import NOON, Worlds
from tests.core.store.databases import opened
from tests.lab.connected import OnlyGiven
from tests.running import REPOSITORY, ProcessGroup, wait_until

from .cases import ACCOUNT, World
from .client import REGION
from .conftest import LIMITS
from .front import Trouble
from .test_sessions import CREDENTIALS

pytestmark = pytest.mark.loopback

PATIENCE_SECONDS = 180.0


@dataclass
class Desk:
    """A queue, and the intake behind it."""

    world: World
    database: Database
    aws: Aws
    queue: SqsQueue
    dead: str
    called: list[IncidentId] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.intake = Intake(self.database, Worlds(), self._opened)

    async def _opened(self, incident_id: IncidentId) -> None:
        self.called.append(incident_id)

    def send(self, body: JsonValue) -> None:
        text = body if isinstance(body, str) else json.dumps(body)
        self.world.client("sqs").send_message(QueueUrl=self.queue.url, MessageBody=text)

    def consumer(self, **more: float) -> SqsConsumer:
        return SqsConsumer(self.queue, self.intake, self.aws, pause_seconds=0.01, **more)  # type: ignore[arg-type]

    def left(self, url: str = "") -> int:
        """Messages in the queue, or in another, those that are in work among them."""
        # The two counts are not of one moment: a message that changes its state is in both or in neither.
        return median_low(self._count(url) for _ in range(3))

    def _count(self, url: str) -> int:
        asked = {"QueueUrl": url or self.queue.url, "AttributeNames": ["All"]}
        told = self.world.client("sqs").get_queue_attributes(**asked)["Attributes"]
        return sum(
            int(str(told[name])) for name in ("ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible")
        )

    def asked(self, operation: str) -> int:
        return self.world.front.calls.count(f"sqs:{operation}")

    def has_deleted(self, messages: int) -> bool:
        return self.asked("DeleteMessage") >= messages

    async def alerts(self) -> set[str]:
        async with self.database.read() as unit:
            incidents = await unit.incidents.recent(100)
            return {stored.name for incident in incidents for stored in await unit.alerts.of_incident(incident.id)}


@pytest.fixture(autouse=True)
def short_polls(monkeypatch):
    """Each test ends by waiting for its last long poll."""
    monkeypatch.setattr("incident_commander.alerts.sqs.WAIT_SECONDS", 1)


@pytest.fixture
async def context(world: World, aws: Aws, tmp_path: Path) -> AsyncIterator[Desk]:
    sqs = world.client("sqs")
    dead = str(sqs.create_queue(QueueName=f"{world.name}-dead")["QueueUrl"])
    made = sqs.create_queue(QueueName=world.name, Attributes={"RedrivePolicy": redrive(world, 2)})
    async with opened(tmp_path) as database:
        yield Desk(world, database, aws, SqsQueue.at(str(made["QueueUrl"])), dead)


def redrive(world: World, receives: int) -> str:
    """The policy that moves a message to the dead letters after so many receives."""
    arn = f"arn:aws:sqs:{REGION}:{ACCOUNT}:{world.name}-dead"
    return json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": receives})


@contextlib.asynccontextmanager
async def running(*consumers: SqsConsumer | SqsConsumers) -> AsyncIterator[None]:
    tasks = [asyncio.create_task(consumer.run()) for consumer in consumers]
    try:
        yield
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def until(holds: Callable[[], bool]) -> None:
    await asyncio.to_thread(wait_until, holds, PATIENCE_SECONDS, "what the queue is to show")


def enveloped(document: JsonValue) -> JsonObject:
    return {
        "Type": "Notification",
        "MessageId": "m",
        "TopicArn": f"arn:aws:sns:{REGION}:{ACCOUNT}:alarms",
        "Message": json.dumps(document),
        "Timestamp": "2026-03-01T11:59:30Z",
    }


async def test_events_envelopes_and_raw_alarms_are_taken_in_and_gone(context: Desk) -> None:
    context.send(event("by a rule"))
    context.send(enveloped(message("by a topic")))
    context.send(message("raw"))
    async with running(context.consumer()):
        await until(lambda: context.left() == 0)
    assert await context.alerts() == {"by a rule", "by a topic", "raw"}
    assert len(context.called) >= 1


async def test_what_a_topic_of_moto_delivers_is_taken_in(context: Desk) -> None:
    sns = context.world.client("sns")
    topic = sns.create_topic(Name=context.world.name)["TopicArn"]
    arn = f"arn:aws:sqs:{REGION}:{ACCOUNT}:{context.world.name}"
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn)
    sns.publish(TopicArn=topic, Message=json.dumps(message("published")))
    async with running(context.consumer()):
        await until(lambda: context.left() == 0)
    assert await context.alerts() == {"published"}


async def test_a_deployment_is_a_change_and_an_event_that_nobody_needs_is_gone(context: Desk) -> None:
    detail: JsonObject = {"application": "checkout", "deploymentGroup": "prod", "deploymentId": "d-1", "state": "START"}
    frame: JsonObject = {
        "id": "1",
        "source": "aws.codedeploy",
        "account": ACCOUNT,
        "region": REGION,
        "time": "2026-03-01T12:00:00Z",
    }
    kind = "CodeDeploy Deployment State-change Notification"
    context.send({**frame, "detail-type": kind, "resources": [], "detail": detail})
    context.send({**frame, "id": "2", "detail-type": "EC2 Spot Instance Interruption Warning", "detail": {}})
    async with running(context.consumer()):
        await until(lambda: context.left() == 0)
    async with context.database.read() as unit:
        assert await unit.changes.ever()
    assert context.left(context.dead) == 0


async def test_the_same_message_twice_is_one_alert(context: Desk) -> None:
    for _ in range(3):
        context.send(message("again"))
    async with running(context.consumer()):
        await until(lambda: context.left() == 0)
    assert len(context.called) == 1


async def test_a_message_is_gone_only_once_it_is_durable(context: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    let = asyncio.Event()
    accept = context.intake.accept

    async def slow(alerts: object) -> object:
        await let.wait()
        return await accept(alerts)  # type: ignore[arg-type]

    monkeypatch.setattr(context.intake, "accept", slow)
    context.send(message("slow"))
    async with running(context.consumer(extend_seconds=0.05)):
        await until(lambda: context.asked("ChangeMessageVisibility") >= 3)
        assert context.asked("DeleteMessage") == 0
        assert context.left() == 1
        let.set()
        await until(lambda: context.left() == 0)
    assert await context.alerts() == {"slow"}


async def test_while_the_database_is_down_messages_are_tried_again_and_not_given_back(
    context: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    failures = 5
    accept = context.intake.accept

    async def failing(alerts: object) -> object:
        nonlocal failures
        if failures:
            failures -= 1
            raise OSError("the database is down")
        return await accept(alerts)  # type: ignore[arg-type]

    monkeypatch.setattr(context.intake, "accept", failing)
    context.send(message("patient"))
    consumer = context.consumer()
    async with running(consumer):
        await until(lambda: context.left() == 0)
    assert await context.alerts() == {"patient"}
    assert context.left(context.dead) == 0
    assert consumer.state.state == "ok"


async def test_a_message_that_always_fails_here_is_given_back_and_the_others_are_taken(
    context: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    accept = context.intake.accept

    async def failing(alerts: tuple[object, ...]) -> object:
        if "poison" in str(alerts):
            raise ZeroDivisionError
        return await accept(alerts)  # type: ignore[arg-type]

    monkeypatch.setattr(context.intake, "accept", failing)
    context.send(message("poison"))
    context.send(message("good"))
    async with running(context.consumer(work_seconds=0.05)):
        await until(lambda: context.asked("DeleteMessage") == 1 and context.asked("ChangeMessageVisibility") == 1)
        await until(lambda: context.left() == 1)
    assert await context.alerts() == {"good"}


async def test_what_cannot_be_read_goes_to_the_dead_letters_and_blocks_nothing(context: Desk) -> None:
    for body in ("{", '"text"', '{"Type": "Notification", "TopicArn": "x", "Message": "plain"}'):
        context.send(body)
    context.send(message("good"))

    def look_again() -> bool:
        # The messages come again after a while, which moto is spared by asking for all of them at once.
        return context.asked("DeleteMessage") == 1 and context.asked("ChangeMessageVisibility") == 3

    consumer = context.consumer()
    async with running(consumer):
        await until(look_again)
        await until(lambda: context.left() <= 3)
    assert await context.alerts() == {"good"}
    assert context.left() == 3, "they are left for the queue to move"
    assert consumer.state.state in ("ok", "degraded")


async def test_without_a_dead_letter_queue_what_cannot_be_read_is_dropped_after_some_receives(
    context: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.alerts.sqs._AGAIN_SECONDS", 0)
    url = context.world.client("sqs").create_queue(QueueName=f"{context.world.name}-plain")["QueueUrl"]
    context.queue = SqsQueue.at(str(url))
    context.send("poison")
    consumer, reported = context.consumer(), []
    consumer.report_refusal = lambda *refusal: reported.append(refusal)
    async with running(consumer):
        await until(lambda: context.left() == 0)
    assert context.asked("ChangeMessageVisibility") == 4
    assert "is dropped" in consumer.state.detail
    assert [(queue, problem) for queue, _, problem, _ in reported] == [(context.queue.title, "body: this is not JSON")]


async def test_people_are_notified_of_a_queue_that_stays_unreadable(
    context: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.alerts.sqs.UNREADABLE_SECONDS", 0.05)
    context.world.client("sqs").delete_queue(QueueUrl=context.queue.url)
    consumer, reported = context.consumer(), []
    consumer.report_refusal = lambda *refusal: reported.append(refusal)
    async with running(consumer):
        await until(lambda: bool(reported))
    assert reported[0][:2] == (context.queue.title, None)


async def test_a_reader_that_ends_in_the_middle_loses_nothing(context: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    begun = asyncio.Event()
    accept = context.intake.accept

    async def never(alerts: object) -> object:
        begun.set()
        return await asyncio.Event().wait()

    monkeypatch.setattr(context.intake, "accept", never)
    # A slow machine hands it out again and again before the first reader ends; that is no dead letter.
    often = {"RedrivePolicy": redrive(context.world, 1000)}
    context.world.client("sqs").set_queue_attributes(QueueUrl=context.queue.url, Attributes=often)
    context.send(message("cut off"))
    async with running(context.consumer(visibility_seconds=1)):
        await asyncio.wait_for(begun.wait(), PATIENCE_SECONDS)
    monkeypatch.setattr(context.intake, "accept", accept)
    assert context.left() == 1
    async with running(context.consumer()):
        await until(lambda: context.has_deleted(1) and context.left() == 0)
    assert await context.alerts() == {"cut off"}


async def test_two_readers_share_a_queue(context: Desk) -> None:
    for number in range(25):
        context.send(message(f"a{number}"))
    async with running(context.consumer(), context.consumer()):
        await until(lambda: context.left() == 0)
    assert len(await context.alerts()) == 25


TROUBLES: list[Trouble] = ["throttle", "fail", "drop_before", "deny", "garbage", "expire"]


@pytest.mark.parametrize("trouble", TROUBLES)
async def test_a_queue_that_cannot_be_read_is_told_and_read_again_once_it_can(context: Desk, trouble: Trouble) -> None:
    context.world.front.trouble("sqs:ReceiveMessage", trouble, times=2 * LIMITS.reads)
    context.send(message("late"))
    consumer = context.consumer()
    # The queue is down for only a moment, which polling could miss.
    with patch.object(consumer, "_note", wraps=consumer._note) as note:
        async with running(consumer):
            await until(lambda: context.left() == 0)
    assert "down" in [call.args[0] for call in note.call_args_list]
    assert await context.alerts() == {"late"}
    assert consumer.state.state == "ok"


@pytest.mark.parametrize("trouble", TROUBLES)
async def test_a_message_that_cannot_be_deleted_comes_again_and_is_known(context: Desk, trouble: Trouble) -> None:
    context.world.front.trouble("sqs:DeleteMessage", trouble, times=LIMITS.reads)
    context.send(message("twice"))
    async with running(context.consumer(visibility_seconds=1)):
        await until(lambda: context.left() == 0)
    assert len(context.called) == 1


async def test_who_may_not_see_attributes_receives_all_the_same(context: Desk) -> None:
    context.world.front.trouble("sqs:GetQueueAttributes", "deny", times=100)
    context.send(message("blind"))
    consumer = context.consumer()
    async with running(consumer):
        await until(lambda: context.asked("DeleteMessage") == 1)
    assert await context.alerts() == {"blind"}


async def test_a_topic_that_is_not_named_may_not_send(context: Desk) -> None:
    consumer = SqsConsumer(context.queue, context.intake, context.aws, (f"arn:aws:sns:{REGION}:{ACCOUNT}:other",))
    context.send(enveloped(message("unasked")))
    async with running(consumer):
        await until(lambda: context.asked("ChangeMessageVisibility") == 1)
    assert await context.alerts() == set()
    assert "IC_SNS_TOPICS" in consumer.state.detail


async def test_a_queue_tells_what_waits_and_whether_dead_letters_go_anywhere(context: Desk) -> None:
    context.send(message("waiting"))
    state, has_dead_letters = await check_queue_health(context.queue, context.aws)
    assert (state.state, state.detail, has_dead_letters) == ("ok", "1 waiting", True)
    plain = context.world.client("sqs").create_queue(QueueName=f"{context.world.name}-plain")["QueueUrl"]
    state, has_dead_letters = await check_queue_health(SqsQueue.at(str(plain)), context.aws)
    assert (state.state, has_dead_letters) == ("degraded", False)
    assert "redrive policy" in state.detail


async def test_every_queue_is_read_by_itself(context: Desk) -> None:
    other = SqsQueue.at(str(context.world.client("sqs").create_queue(QueueName=f"{context.world.name}-b")["QueueUrl"]))
    consumers = SqsConsumers([(context.queue, context.aws), (other, context.aws)], context.intake)
    task = asyncio.create_task(consumers.run())
    context.send(message("one"))
    context.world.client("sqs").send_message(QueueUrl=other.url, MessageBody=json.dumps(message("other")))
    await until(lambda: context.left() == 0 and context.left(other.url) == 0)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert await context.alerts() == {"one", "other"}
    assert {state.name for state in consumers.list_states()} == {context.queue.title, other.title}


async def test_an_accounts_queue_is_read_with_its_role_from_connecting_until_disconnecting(context: Desk) -> None:
    role = f"arn:aws:iam::{ACCOUNT}:role/reader"
    account = {"id": ACCOUNT, "region": REGION, "role": role, "acting_role": f"{role}-2", "tag": "fix=yes"}

    def list_clients(**keys: str):
        section = format_section({"accounts": {"shop": account | keys}})
        return create_queue_clients(SavedSections(texts={"resources": section}).apply_to(OnlyGiven()))

    assumed, loop = [], asyncio.get_running_loop()

    def assume_role(asked):
        assumed.append(asked["RoleArn"])
        return {"Credentials": CREDENTIALS | {"Expiration": datetime(2100, 1, 1, tzinfo=UTC)}}

    context.world.front.serve("sts", {"AssumeRole": assume_role})
    consumers = SqsConsumers(list_clients(), context.intake)
    assert consumers.list_states() == ()
    async with running(consumers):
        context.send(event("before connecting"))
        context.world.front.trouble("sqs:ReceiveMessage", "deny")
        consumers.use_clients(list_clients(queue=context.queue.name))
        await until(lambda: context.left() == 0)
        (state,) = consumers.list_account_states()
        assert (state.name, state.state) == (f"SQS {context.queue.name} in {ACCOUNT} {REGION}", "ok")
        assert assumed == [role]

        consumers.use_clients(list_clients())
        context.send(event("after disconnecting"))
        await until(lambda: not any("SqsConsumer.run" in repr(task) for task in asyncio.all_tasks(loop)))
    assert (await context.alerts(), context.left(), consumers.list_states()) == ({"before connecting"}, 1, ())


async def test_a_queue_is_healthy_again_as_soon_as_it_answers(context: Desk) -> None:
    context.world.front.trouble("sqs:ReceiveMessage", "deny")
    async with running(consumer := context.consumer()):
        await until(lambda: context.asked("ReceiveMessage") > 1)
        assert consumer.state.state == "ok"


@pytest.mark.parametrize("late", ["sns", "queue"])
async def test_an_alarm_that_arrives_by_two_ways_opens_and_resolves_one_incident(context: Desk, late: str) -> None:
    fired, cleared = "2026-03-01T11:59:00.123+0000", "2026-03-01T11:59:20.456+0000"
    ways = {"queue": partial(event, "orders"), "sns": lambda *change: enveloped(message("orders", *change))}
    slow, (fast,) = ways.pop(late), ways.values()
    bodies = [
        fast("ALARM", fired),
        slow("ALARM", fired),
        fast("OK", cleared),
        slow("ALARM", fired),
        slow("OK", cleared),
    ]
    async with running(context.consumer()):
        for number, body in enumerate(bodies, 1):
            context.send(body)
            await until(partial(context.has_deleted, number))
    (incident,) = context.called
    async with context.database.read() as unit:
        kinds = [entry.kind for entry in await unit.ledger.of_incident(incident)]
        assert not await unit.alerts.any_firing(incident)
    assert (kinds.count("alert.grouped"), kinds.count("alert.resolved")) == (1, 1)


async def test_only_an_alarm_that_has_waited_in_the_queue_waits_for_its_first_page(context: Desk, monkeypatch) -> None:
    monkeypatch.setattr("incident_commander.alerts.sqs.MAX_USUAL_WAIT", timedelta(hours=1))
    context.send(event("waiting"))
    async with running(context.consumer()):
        await until(partial(context.has_deleted, 1))
        context.send(event("fresh"))
        await until(partial(context.has_deleted, 2))
    async with context.database.read() as unit:
        waits = {stored.alert.name: stored.alert.waits_until for stored in await unit.alerts.recent(10)}
    assert waits == {"waiting": NOON + timedelta(seconds=10), "fresh": None}


@pytest.mark.full
async def test_a_reader_that_is_killed_over_and_over_loses_nothing(context: Desk, tmp_path: Path) -> None:
    kills = 3
    policy = {"RedrivePolicy": redrive(context.world, kills + 5)}
    context.world.client("sqs").set_queue_attributes(QueueUrl=context.queue.url, Attributes=policy)
    names = {f"k{number}" for number in range(60)}
    for name in sorted(names):
        context.send(message(name))
    command: list[str | Path] = [
        sys.executable,
        "-m",
        "tests.loopback.aws.queue_reader",
        str(tmp_path),
        context.queue.url,
    ]
    for kill in range(kills):
        before = context.asked("DeleteMessage")
        with ProcessGroup(command, log=tmp_path / f"log{kill}", cwd=REPOSITORY) as reader:
            await until(partial(context.has_deleted, before + 3))
            reader.kill()
        assert context.left() > 0, "it is killed in the middle"
    with ProcessGroup(command, log=tmp_path / "log", cwd=REPOSITORY):
        await until(lambda: context.left() == 0)
    assert context.left(context.dead) == 0
    assert await context.alerts() == names


@pytest.mark.parametrize(
    ("url", "region", "name"),
    [
        ("https://sqs.eu-west-1.amazonaws.com/111122223333/incidents", "eu-west-1", "incidents"),
        ("https://sqs-fips.us-east-1.amazonaws.com/111122223333/a.fifo", "us-east-1", "a.fifo"),
        ("https://us-east-1.queue.amazonaws.com/111122223333/old", "us-east-1", "old"),
        ("https://sqs.cn-north-1.amazonaws.com.cn/111122223333/q", "cn-north-1", "q"),
        ("http://127.0.0.1:4566/111122223333/q", "", "q"),
    ],
)
def test_a_queues_address_says_its_region_and_account(url: str, region: str, name: str) -> None:
    queue = SqsQueue.at(url)
    assert (queue.account, queue.region, queue.name) == ("111122223333", region, name)


@pytest.mark.parametrize("url", ["incidents", "arn:aws:sqs:eu-west-1:1:q", "https://x/y", "ftp://x/111122223333/q", ""])
def test_what_is_no_address_of_a_queue_is_said(url: str) -> None:
    with pytest.raises(BadQueue, match="IC_SQS_QUEUE_URLS"):
        SqsQueue.at(url)
