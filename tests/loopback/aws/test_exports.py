"""The ledger's mirror in DynamoDB, and the installation's metrics, dashboard and alarms in CloudWatch."""

import asyncio
import gzip
import hashlib
import json
import random
from functools import partial
from unittest.mock import patch
from uuid import uuid4

import pytest

from incident_commander.core.aws.sdk import NoAnswer, Rejected
from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.impact import Range
from incident_commander.core.settings import Settings
from incident_commander.core.store.ledger import Ledger
from incident_commander.server.operating import exports, mirror, retention
from incident_commander.server.operating.cloudwatch.definitions import (
    build_cloudwatch_alarms,
    build_cloudwatch_dashboard,
    build_own_metric_sources,
)
from incident_commander.server.operating.cloudwatch.metrics import publish_metrics
from incident_commander.server.operating.mirror import LedgerMirror, MirrorDiffers

from ...core.store.databases import NOON, incident, new_event, opened, sqlite_home
from ...incidents.impact import ledgers
from ...incidents.serving import commander, handed_over, post
from ...server.operating.commands import run
from .client import REGION, client_of

pytestmark = pytest.mark.loopback


@pytest.fixture(autouse=True)
def surroundings(front, monkeypatch, tmp_path):
    monkeypatch.setenv("AWS_REGION", REGION)
    monkeypatch.setattr(mirror, "PAGE", 2)
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def table(moto) -> str:
    name, keys = str(uuid4()), {"series": "HASH", "sequence": "RANGE"}
    client_of("dynamodb", moto).create_table(
        TableName=name,
        KeySchema=[{"AttributeName": key, "KeyType": kind} for key, kind in keys.items()],
        AttributeDefinitions=[{"AttributeName": key, "AttributeType": "N"} for key in keys],
        BillingMode="PAY_PER_REQUEST",
    )
    return name


async def append(database, keys: str, **payload) -> None:
    async with database.write() as unit:
        await unit.ledger.append_all([new_event(key, payload) for key in keys])


async def test_each_event_is_copied_once_even_if_an_answer_is_lost(aws, database, table, front, moto):
    await append(database, "abcd")
    await append(database, "e", huge=random.Random(1).randbytes(400_000).hex())
    front.trouble("dynamodb:PutItem", "drop_after")
    with pytest.raises(NoAnswer):
        await LedgerMirror(aws, database, table, 1).copy()
    for _ in range(2):
        await LedgerMirror(aws, database, table, 1).copy()
    assert await LedgerMirror(aws, database, table, 1).verify() == front.calls.count("dynamodb:PutItem") == 5
    assert set(front.calls) == set(mirror.PERMISSIONS)
    *whole, huge = client_of("dynamodb", moto).scan(TableName=table)["Items"]
    assert all(hashlib.sha256(gzip.decompress(each["event"]["B"])).hexdigest() == each["hash"]["S"] for each in whole)
    assert "event" not in huge


async def test_a_second_writer_cannot_replace_an_item(aws, database, table, front):
    await append(database, "a")
    front.serve("dynamodb", {"Query": lambda _: {"Items": []}})
    await LedgerMirror(aws, database, table, 1).copy()
    with pytest.raises(Rejected, match="ConditionalCheckFailed"):
        await LedgerMirror(aws, database, table, 1).copy()


@pytest.mark.parametrize(("keys", "message"), [("a", "not in the database"), ("abcd", "differs from its copy")])
async def test_another_history_is_copied_only_to_a_new_series(aws, database, table, tmp_path_factory, keys, message):
    await append(database, "abc")
    await LedgerMirror(aws, database, table, 1).copy()
    async with opened(tmp_path_factory.mktemp("other")) as other:
        await append(other, keys)
        with pytest.raises(MirrorDiffers, match=f"event 3 .*{message}"):
            await LedgerMirror(aws, other, table, 1).copy()
        await LedgerMirror(aws, other, table, 2).copy()
        assert await LedgerMirror(aws, other, table, 2).verify() == len(keys)
    assert await LedgerMirror(aws, database, table, 1).verify() == 3


async def test_the_leader_exports_and_health_shows_what_is_denied(aws, front, table, tmp_path, monkeypatch):
    monkeypatch.setattr(exports, "MIRROR_SECONDS", 0.2)
    sent = []
    front.serve("cloudwatch", {"PutMetricData": lambda request: sent.append(request) or {}})
    front.trouble("dynamodb:Query", "deny", times=10**6)
    async with commander(sqlite_home(tmp_path), ledger_mirror_table=table, cloudwatch_installation="ours") as serving:

        async def row(name: str, state: str) -> str:
            while True:
                for each in await serving.operations.health():
                    if (each.name, each.state) == (name, state):
                        return each.detail
                await asyncio.sleep(0.1)

        assert "allow dynamodb:Query" in await row("ledger mirror", "down")
        await row("own metrics", "ok")
        assert {"MTTR", "CostSavings"}.isdisjoint(each["MetricName"] for each in sent[0]["MetricData"])
        await handed_over(serving, *await post(serving, {"alertname": "Down", "service": "search"}))
        real, drill = ledgers.incident("real", -1e6, 2), ledgers.incident("drill", -1e6, 5)
        real.append(ledgers.priced("real", -1e6, 5, 9, avoided=Range.of(3, 8)))
        await ledgers.write(serving.database, *real, *drill, ledgers.compared("drill", 20, 90))
        await publish_metrics(aws, serving.operations, "ours")
        front.reset()
        await row("ledger mirror", "ok")
        assert "dynamodb:PutItem" in front.carried_out

    def series(metric) -> tuple[str, ...]:
        return metric["MetricName"], *sorted(each["Value"] for each in metric["Dimensions"])

    values = {series(each): each["Value"] for request in sent for each in request["MetricData"]}
    assert {request["Namespace"] for request in sent} == {"IncidentCommander"}
    assert (values["ActiveIncidents", "live", "ours"], values["MTTR", "live", "ours"]) == (1, 120)
    assert (values["CostSavings", "ours", "practice"], values["MirrorFailing", "ours"]) == (70, 1)
    assert values["CostSavings", "live", "ours"] == 3
    lines = (
        line
        for each in build_cloudwatch_dashboard(build_own_metric_sources("ours"), REGION)["widgets"]
        for line in each["properties"]["metrics"]
    )
    assert {(line[1], *sorted(line[3:-1:2])) for line in lines} <= values.keys()
    assert set(map(series, build_cloudwatch_alarms(build_own_metric_sources("ours")).values())) <= values.keys()


def test_verify_accepts_archived_events_and_reports_a_removed_copy(aws, table, moto, capsys):
    async def fill() -> None:
        database = build_database(Settings())
        await database.open()
        async with database.write() as unit:
            await unit.incidents.add(incident(status="closed", ended_at=NOON))
            await unit.ledger.append(new_event("kept", incident_id="other"))
        await append(database, "abc")
        await LedgerMirror(aws, database, table, 1).copy()
        assert await retention.archive_incidents(Settings(), database, retention.compute_cutoff(-36_500))
        await LedgerMirror(aws, database, table, 1).copy()
        with patch.object(Ledger, "archives", side_effect=AssertionError("the records of archives were read")):
            await LedgerMirror(aws, database, table, 1).copy()
        await database.close()

    run(capsys, "migrate")
    asyncio.run(fill())
    verify = partial(run, capsys, "ledger", "verify", "--mirror", IC_LEDGER_MIRROR_TABLE=table)
    assert verify() == (0, "valid: 5 events, every one as it was written\nthe mirror agrees up to event 5\n")
    assert (verify(IC_LEDGER_MIRROR_SERIES="2")[0], verify(IC_LEDGER_MIRROR_TABLE="missing")[0]) == (1, 2)
    client_of("dynamodb", moto).delete_item(TableName=table, Key={"series": {"N": "1"}, "sequence": {"N": "1"}})
    status, output = verify()
    assert (status, "event 1 is missing from the mirror" in output) == (1, True)


@pytest.fixture
def set_up(capsys, moto):
    name = uuid4().hex
    yield partial(run, capsys, "setup", "aws", "--only", "cloudwatch", IC_CLOUDWATCH_INSTALLATION=name)
    names = [f"IncidentCommander-{name}-{each}" for each in build_cloudwatch_alarms(build_own_metric_sources(name))]
    client_of("cloudwatch", moto).delete_alarms(AlarmNames=names)  # other tests read all alarms


def test_setup_creates_the_dashboard_and_the_alarms_once_and_keeps_their_topic(set_up, front):
    def written() -> list[str]:
        return [call for call in front.calls if ":Put" in call]

    assert ("notify nobody" in set_up()[1], written()) == (True, [])
    status, output = set_up("--apply", "--alarm-topic", f"arn:aws:sns:{REGION}:123456789012:pager")
    assert (status, "IC_CLOUDWATCH_INSTALLATION=" in output, "IC_AI" in output) == (0, True, False)
    assert json.loads(set_up("--apply", "--json")[1])["steps"][0]["state"] == "there"
    assert written() == ["cloudwatch:PutMetricAlarm"] * 5 + ["cloudwatch:PutDashboard"]


def test_setup_shows_the_validation_messages_of_the_dashboard(set_up, front):
    messages = [{"DataPath": "/widgets/0", "Message": "Unknown property"}]
    front.serve("cloudwatch", {"PutDashboard": lambda _: {"DashboardValidationMessages": messages}})
    assert "/widgets/0: Unknown property" in set_up("--apply")[1]
