"""Grouping alarms by the services of their resources, also while AWS is slow, and what their former names still do."""

import asyncio
from dataclasses import dataclass, field

import pytest

from incident_commander.alerts.naming.aws_resources import rename_incident_services
from incident_commander.alerts.sources.cloudwatch import Origin, read_alarm_messages
from incident_commander.core.telemetry import AccountNames, Service, Topology
from incident_commander.oncall.matching import SERVICES, Matcher, RouteCriteria
from incident_commander.platforms.aws.state import find_alert_accounts
from incident_commander.telemetry.merging import MergedTopology
from incident_commander.telemetry.topology import latest
from tests.core.store.databases import opened

from ..alarms import ACCOUNT, REGION, message
from ..intake_bench import IntakeBench
from ..worlds import NOON, FixedTopology, Worlds

SHOP = Topology(
    services=tuple(Service(name=name, kind="api", groups=("shop",)) for name in ("cart", "ledger", "images")),
    calls=(("cart", "ledger"),),
    accounts=(
        AccountNames(
            account=ACCOUNT,
            region=REGION,
            services=("cart", "ledger", "images"),
            resources=(("fn-a", "cart"), ("fn-b", "ledger"), ("fn-c", "images")),
        ),
    ),
)


@dataclass
class Aws:
    """A source that answers only while `answers` is set."""

    answers: asyncio.Event = field(default_factory=asyncio.Event)

    async def topology(self):
        await self.answers.wait()
        return SHOP


@pytest.fixture
async def aws(monkeypatch):
    monkeypatch.setattr(latest, "WAIT_SECONDS", 0.3)
    source = Aws()
    yield source
    source.answers.set()
    await asyncio.sleep(0)


@pytest.fixture
async def bench(tmp_path, aws):
    async with opened(tmp_path) as database:
        yield IntakeBench(database, Worlds(topology=MergedTopology([FixedTopology(), aws])))


def alarm(name, function, **tags):
    sent = message(name, Trigger={"Dimensions": [{"name": "FunctionName", "value": function}]}, AlarmTags=tags)
    return read_alarm_messages(sent, Origin(ACCOUNT, REGION, NOON, "sns", NOON)).alerts


async def test_the_topology_file_is_used_while_aws_is_slow(bench):
    await bench.intake.accept(alarm("Errors", "checkout"))
    await bench.intake.accept(alarm("Slow", "payments"))
    assert [each.services for each in await bench.incidents()] == [("checkout", "payments")]


async def test_the_previous_answer_of_aws_is_used_while_it_is_slow(bench, aws):
    aws.answers.set()
    await bench.intake.accept(alarm("Errors", "fn-a"))
    aws.answers.clear()
    await bench.intake.accept(alarm("Slow", "fn-b"))
    assert [each.services for each in await bench.incidents()] == [("cart", "ledger")]


@pytest.mark.parametrize(("function", "services"), [("fn-a", ("cart",)), ("fn-b", ("cart", "ledger"))])
async def test_an_alarm_that_came_before_the_resources_were_listed_is_joined_and_renamed(
    bench, aws, function, services
):
    await bench.intake.accept(alarm("Errors", "fn-a"))
    aws.answers.set()
    await bench.intake.accept(alarm("Slow", function))
    (incident,) = await bench.incidents()
    named, alerts = rename_incident_services(incident, await bench.firing(), SHOP)
    assert (named.services, alerts[0].service) == (services, "cart")
    assert set(named.established_services) == {"fn-a", function}


async def test_a_group_does_not_merge_alarms_but_still_matches_routes_mutes_and_roles(bench, aws):
    aws.answers.set()
    await bench.intake.accept([*alarm("Errors", "fn-a", service="shop"), *alarm("Slow", "fn-c", service="shop")])
    incidents = await bench.incidents()
    assert sorted((each.services, each.established_services) for each in incidents) == [
        (("cart",), ("shop",)),
        (("images",), ("shop",)),
    ]
    criteria = RouteCriteria.of(next(each for each in await bench.firing() if each.service == "cart"))
    matches = {
        (name, mutes): Matcher(SERVICES, (name,), mutes=mutes).matches(criteria)
        for name in ("shop", "cart")
        for mutes in (False, True)
    }
    assert matches == {("shop", False): True, ("shop", True): True, ("cart", False): True, ("cart", True): False}


def test_an_alarm_on_a_queue_reads_the_account_of_its_consumer():
    consumer = AccountNames(account="999988887777", region=REGION, services=("worker",))
    services = (Service(name="cart", kind="queue"),)
    topology = Topology(services=services, calls=(("worker", "cart"),), accounts=(*SHOP.accounts, consumer))
    assert find_alert_accounts(alarm("Backlog", "fn-a"), topology) == {ACCOUNT, consumer.account}
