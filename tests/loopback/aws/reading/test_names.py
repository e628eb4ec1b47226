"""The service names of resources and alarms, with shared tags and in several accounts, environments and clusters."""

from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.alerts.grouping.correlation import CallPaths
from incident_commander.alerts.grouping.matching import identify_alert_subject
from incident_commander.alerts.sources.cloudwatch import Origin, read_alarm_messages
from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.telemetry import Change
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.platforms.aws.actions import ResourcesFile
from incident_commander.platforms.aws.sources import add_aws_sources
from incident_commander.platforms.aws.telemetry import AwsAt, create_aws_sources
from incident_commander.platforms.aws.telemetry.place import AccountRegion
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.unconfigured import NoTelemetry
from incident_commander.web.setup.coverage import read_coverage
from incident_commander.web.views.setup.coverage import format_coverage

from ..cases import ACCOUNT
from ..client import REGION
from ..cloud import HOUR, NOON, Cloud, arn, metric

pytestmark = pytest.mark.loopback
OTHER = "999988887777"
TARGETS = arn("elasticloadbalancing", "targetgroup/front-tg/0123456789abcdef")
SHOP = {
    "front": arn("ecs", "service/prod/front"),
    "resize": arn("lambda", "function:resize"),
    "orders": arn("rds", "db:orders"),
    "sessions": arn("elasticache", "replicationgroup:sessions"),
    "carts": arn("dynamodb", "table/carts"),
    "jobs": arn("sqs", "jobs"),
    "gateway": f"arn:aws:apigateway:{REGION}::/restapis/a1b2c3",
    "alb": arn("elasticloadbalancing", "loadbalancer/app/alb/0123456789abcdef"),
}
SUPPORTING = (TARGETS, arn("ec2", "security-group/sg-1"), arn("kms", "key/1"), arn("secretsmanager", "secret:orders"))


@pytest.fixture
def cloud(front):
    cloud = Cloud(front)
    cloud.clusters = {"prod": [ecs("prod", "front", loadBalancers=[{"targetGroupArn": TARGETS}])]}
    cloud.functions = [{"FunctionName": "resize"}]
    cloud.databases = [{"DBInstanceIdentifier": "orders"}]
    front.send("apigateway:GetRestApis", b'{"item": [{"id": "a1b2c3", "name": "gateway"}]}')
    return cloud


@pytest.fixture
def accounts(monkeypatch):
    """Two accounts with the same resources. The mock has one identity, so each account is told that it has its own."""

    async def account(place):
        return place.name.partition(",")[0]

    monkeypatch.setattr(AccountRegion, "account", account)
    both = (AwsAccount(id=OTHER, region=REGION), AwsAccount(id=ACCOUNT, region=REGION))
    return {"accounts": both, "regions": (), "labels": {ACCOUNT: "prod", OTHER: "staging"}}


def ecs(cluster, name, **more):
    return {"serviceName": name, "clusterArn": arn("ecs", f"cluster/{cluster}"), **more}


def tag(cloud, *arns, **tags):
    pairs = [{"Key": key, "Value": value} for key, value in tags.items()]
    cloud.tagged += [{"ResourceARN": each, "Tags": pairs} for each in arns]


def alarm(account=ACCOUNT, tags=None, **dimensions):
    trigger = {"Dimensions": [{"name": name, "value": value} for name, value in dimensions.items()]}
    sent = {"AlarmName": "Errors", "NewStateValue": "ALARM", "Trigger": trigger, "AlarmTags": tags or {}}
    return read_alarm_messages(sent, Origin(account, REGION, NOON, "sns", NOON)).alerts[0]


def file_of(*resources):
    places = {"prod": {"id": ACCOUNT, "region": REGION}, "staging": {"id": OTHER, "region": REGION}}
    file = ResourcesFile.model_validate({"accounts": places, "resources": resources})
    return {"services": file.services, "listed": file.listed, "stated": frozenset(e.service for e in file.resources)}


@asynccontextmanager
async def connected(reported=None, **at):
    sources = Sources(changes=(reported or NoTelemetry(),))
    sources = add_aws_sources(sources, create_aws_sources(AwsAt(**{"regions": (REGION,), **at})))
    try:
        yield sources
    finally:
        await sources.close()


async def names_of(*resources, **at):
    async with connected(**at) as sources:
        return [(await source.names()).of(each) for source in sources.aws for each in resources]


async def test_a_tag_on_everything_is_a_group_and_every_resource_stays_a_service(cloud):
    tag(cloud, *SHOP.values(), *SUPPORTING, Application="shop")
    assert await names_of(*SHOP, "front-tg") == [*SHOP, "front"]
    async with connected() as sources:
        text = format_coverage(await read_coverage(sources.live(DenyAll())))
    assert "Services in the group shop: front, orders" in text


async def test_of_the_resources_that_share_a_tag_the_one_that_runs_code_has_its_name(cloud):
    logs = [arn("logs", f"log-group:{name}") for name in ("/aws/rds/instance/orders/postgresql", "custom")]
    tag(cloud, *(SHOP[name] for name in ("front", "orders", "sessions", "alb")), *SUPPORTING, *logs, Service="web")
    assert await names_of("front", "front-tg", "custom", "orders", "alb") == ["web", "web", "web", "orders", "alb"]
    async with connected() as sources:
        assert "/aws/rds/instance/orders/postgresql" not in (await sources.aws[0].names()).tagged


@pytest.mark.parametrize("own", SHOP)
async def test_a_tag_that_only_supporting_resources_share_names_a_resource(cloud, own):
    tag(cloud, SHOP[own], *SUPPORTING, Service="tagged")
    assert await names_of(own, SHOP[own]) == ["tagged", "tagged"]


async def test_a_tag_does_not_give_a_resource_the_name_of_another(cloud):
    tag(cloud, SHOP["resize"], Service="orders")
    assert await names_of("resize", "orders") == ["resize", "orders"]


async def test_the_entries_of_the_resources_file_keep_their_names(cloud):
    tag(cloud, *(each for own, each in SHOP.items() if own != "gateway"), Application="shop")
    tag(cloud, SHOP["gateway"], Service="api")
    table = {"namespace": "dynamodb", "resource_id": "table/carts/index/by-id", "dimension": "d", "max_count": 9}
    file = file_of(
        {"service": "shop", "account": "prod", "type": "lambda_alias", "function": "resize", "name": "live"},
        {"service": "shop", "account": "prod", "type": "scalable_target", **table},
        {"service": "gateway", "account": "prod", "type": "ssm_parameter", "name": "limit", "highest": 9},
    )
    assert await names_of("resize", "carts", "gateway", "jobs", **file) == ["shop", "shop", "gateway", "jobs"]


async def test_one_tag_in_two_environments_gives_two_services(cloud):
    tag(cloud, arn("lambda", "function:a"), Service="cart", Environment="Prod")
    tag(cloud, arn("lambda", "function:b"), Service="cart", Environment="staging")
    assert await names_of("a", "b") == ["cart", "cart-staging"]


@pytest.mark.parametrize(
    ("clusters", "expected"),
    [(("prod", "staging"), ["front", "front-staging"]), (("blue", "green"), ["front-blue", "front-green"])],
)
async def test_the_same_name_in_two_clusters_is_two_services_in_metrics_and_alarms(cloud, clusters, expected):
    cloud.clusters = {name: [ecs(name, "front")] for name in clusters}
    cloud.metrics = [metric("AWS/ECS", "CPUUtilization", ClusterName=name, ServiceName="front") for name in clusters]
    alarms = [alarm(ClusterName=name, ServiceName="front") for name in clusters]
    async with connected() as sources:
        seen, _ = await collect_telemetry(sources.live(DenyAll()), NOON, NOON + timedelta(minutes=5), alarms)
    assert [each.service for each in seen.metrics] == [each.service for each in seen.alerts] == expected
    assert await names_of(*(arn("ecs", f"service/{name}/front") for name in clusters)) == expected


async def test_the_same_name_in_two_accounts_is_two_services_and_production_keeps_it(cloud, accounts):
    assert await names_of("resize", **accounts) == ["resize-staging", "resize"]
    assert await names_of("resize", **accounts | {"labels": {}}) == [f"resize-{OTHER}", f"resize-{ACCOUNT}"]


async def test_an_entry_of_the_resources_file_names_only_the_resource_in_its_own_account(cloud, accounts):
    entry = {"service": "resize", "account": "staging", "type": "lambda_alias", "function": "resize", "name": "live"}
    assert await names_of("resize", **accounts, **file_of(entry)) == ["resize", "resize-prod"]


async def test_one_account_in_two_regions_keeps_its_names(cloud):
    assert await names_of("resize", regions=(REGION, "us-east-1")) == ["resize", "resize"]


@pytest.mark.parametrize(
    ("sent", "service", "former"),
    [
        (alarm(FunctionName="resize"), "images", "resize"),
        (alarm(TargetGroup="targetgroup/front-tg/0123456789abcdef", LoadBalancer="app/alb/01234567"), "web", "alb"),
        (alarm(tags={"service": "web"}, DBInstanceIdentifier="orders"), "orders", "web"),
        (alarm(tags={"service": "web"}, QueueName="unlisted"), "unlisted", "web"),
        (alarm(tags={"service": "web"}), "web", "web"),
        (alarm(OTHER, FunctionName="resize"), "resize", "resize"),
    ],
)
async def test_an_alarm_is_about_the_service_of_its_resource_and_keeps_its_former_name(cloud, sent, service, former):
    tag(cloud, SHOP["front"], SHOP["orders"], Service="web")
    tag(cloud, SHOP["resize"], Service="images")
    async with connected() as sources:
        seen, _ = await collect_telemetry(sources.live(DenyAll()), NOON, NOON + timedelta(minutes=5), [sent])
    grouped = identify_alert_subject(sent, CallPaths(seen.topology))
    assert (grouped.about.names, seen.alerts[0].service) == ((service,), service)
    assert grouped.alert.established_services == (former,)


class Reported:
    async def changes(self, window):
        change = Change(at=HOUR.end, service="resize", kind="deploy", reference="", summary="deployment")
        return tuple(change.updated({"account": each, "reference": each}) for each in (ACCOUNT, OTHER))


@pytest.mark.parametrize(
    ("sent", "read"),
    [
        (alarm(ACCOUNT, DBInstanceIdentifier="orders"), {ACCOUNT}),
        (alarm(OTHER, DBInstanceIdentifier="orders"), {OTHER}),
        (alarm(ACCOUNT, FunctionName="resize"), {ACCOUNT}),
        (alarm(OTHER, FunctionName="resize"), {ACCOUNT, OTHER}),
        (alarm("555566667777", FunctionName="resize"), {ACCOUNT, OTHER}),
        (alarm().updated({"labels": {}}), {ACCOUNT, OTHER}),
    ],
)
async def test_an_incident_reads_its_own_account_and_those_that_it_depends_on(cloud, accounts, sent, read):
    tag(cloud, SHOP["jobs"], Team="shop")
    queue = f"https://sqs.{REGION}.amazonaws.com/{ACCOUNT}/jobs"
    cloud.functions = [{"FunctionName": "resize", "Environment": {"Variables": {"QUEUE": queue}}}]
    cloud.metrics = [metric("AWS/SQS", "NumberOfMessagesSent", QueueName="jobs")]
    alarm_requests = []  # the metrics reader lists alarms by type, unlike the inventory and the lookup of one alarm
    cloud.front.serve("cloudwatch", {"DescribeAlarms": lambda asked: alarm_requests.append(asked) or {}})
    async with connected(Reported(), **accounts) as sources:
        seen, _ = await collect_telemetry(sources.live(DenyAll()), NOON, NOON + timedelta(minutes=5), [sent])
    assert {each.service for each in seen.metrics} == {{ACCOUNT: "jobs", OTHER: "jobs-staging"}[each] for each in read}
    assert {each.service for each in seen.changes} == {{ACCOUNT: "resize", OTHER: "resize-staging"}[e] for e in read}
    assert len([each for each in alarm_requests if "AlarmTypes" in each and "AlarmNames" not in each]) == len(read)


async def test_a_port_that_was_replaced_stays_in_place_when_accounts_are_left_out(cloud, accounts):
    cloud.metrics = [metric("AWS/SQS", "NumberOfMessagesSent", QueueName="jobs")]
    async with connected(**accounts) as sources:
        blind = replace(sources.live(DenyAll()), metrics=NoTelemetry())
        seen, _ = await collect_telemetry(blind, NOON, NOON + timedelta(minutes=5), [alarm(FunctionName="resize")])
    assert ([each.account for each in seen.topology.accounts], seen.metrics) == ([ACCOUNT], ())
