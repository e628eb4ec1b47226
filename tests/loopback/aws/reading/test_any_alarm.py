"""An alarm in any namespace gets a service, its own series, and the other metrics of its resource."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.alerts.naming.aws_resources import apply_resource_names, apply_watched_services
from incident_commander.alerts.sources.cloudwatch import Origin, read_alarm_messages
from incident_commander.core.alarm import AlarmIdentity, AlarmReading
from incident_commander.core.aws.account import Resource
from incident_commander.core.aws.sdk import Aws
from incident_commander.core.telemetry import AccountNames, Machine, Suspect, Topology
from incident_commander.platforms.aws.telemetry.alarms.present_state import read_alarm_state
from incident_commander.platforms.aws.telemetry.alarms.signals import AlarmSignals
from incident_commander.platforms.aws.telemetry.estate import AwsInventory
from incident_commander.platforms.aws.telemetry.metrics import listing
from incident_commander.platforms.aws.telemetry.metrics.cloudwatch import CloudWatchMetrics
from incident_commander.platforms.aws.telemetry.metrics.dimensions import MetricIndex, MetricScope, find_metric_service
from incident_commander.platforms.aws.telemetry.metrics.discovery import MAX_LISTED_RESOURCES, CloudWatchDiscovery
from incident_commander.platforms.aws.telemetry.metrics.metric_identity import MetricIdentity
from incident_commander.platforms.aws.telemetry.metrics.readings import load_readings
from incident_commander.platforms.aws.telemetry.metrics.scopes import find_metric_scopes
from incident_commander.platforms.aws.telemetry.place import AccountRegion

from ..cases import ACCOUNT
from ..client import REGION
from ..cloud import HOUR, LATER, NOON, Cloud, arn, metric, reader
from ..front import Front

pytestmark = pytest.mark.loopback

BUS = {"Cluster Name": "bus"}
UUID = "0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f-2"


@pytest.fixture
def cloud(front: Front) -> Cloud:
    return Cloud(front, samples=lambda of, stat, at: 60.0 * (1 + at.minute))


def alarm(name, watched=None, **fields):
    compared = {"Threshold": 120.0, "ComparisonOperator": "GreaterThanThreshold", "StateValue": "ALARM"}
    return {"AlarmName": name, **compared, **({"Period": 60, **watched} if watched else {}), **fields}


def alert(name, **dimensions):
    message = {
        "AlarmName": name,
        "AlarmArn": arn("cloudwatch", f"alarm:{name}"),
        "NewStateValue": "ALARM",
        "Trigger": {"Dimensions": [{"name": key, "value": value} for key, value in dimensions.items()]},
    }
    return read_alarm_messages(message, Origin(ACCOUNT, REGION, NOON, "sns", NOON)).alerts[0]


def sources(aws: Aws, now=LATER):
    made, readings = reader(aws), load_readings()
    metrics = CloudWatchMetrics(made.place, made.stock, made.lister, readings, lambda: now)
    rules = AlarmSignals(made.place, made.stock, made.lister, readings, metrics)
    return rules, CloudWatchDiscovery(made.place, made.stock, made.lister, metrics)


async def investigated(aws: Aws, firing):
    rules, discovery = sources(aws)
    [signal] = await rules.signals([firing], HOUR, ())
    details = await discovery.details([Suspect(signal.service, signal.labels)], HOUR)
    return signal, {series.metric for series in details.discovered}


@pytest.mark.parametrize(
    ("namespace", "dimensions", "service"),
    [
        ("AWS/EFS", {"FileSystemId": "fs-0a1b2c3d", "StorageClass": "Total"}, "fs-0a1b2c3d"),
        ("AWS/Kafka", {**BUS, "Broker ID": "1", "Topic": "orders"}, "bus"),
        ("AWS/States", {"StateMachineArn": arn("states", "stateMachine:refunds")}, "refunds"),
        ("AWS/ES", {"ClientId": ACCOUNT, "DomainName": "search", "NodeId": "x1"}, "search"),
        ("CWAgent", {"ImageId": "ami-1", "InstanceId": "i-1", "InstanceType": "t3.small", "path": "/"}, "i-1"),
        ("AWS/SES", {}, "ses"),
        ("Acme/Billing", {"Environment": "prod", "Operation": "Charge"}, "billing"),
    ],
)
def test_a_metric_of_any_namespace_has_a_service(namespace, dimensions, service):
    assert (
        find_metric_service(MetricIdentity.model_validate(metric(namespace, "Any", **dimensions)), AwsInventory())
        == service
    )


async def test_an_alarm_leads_to_the_other_metrics_of_its_resource(cloud: Cloud, aws: Aws) -> None:
    cloud.tagged = [{"ResourceARN": arn("kafka", f"cluster/bus/{UUID}"), "Tags": [{"Key": "app", "Value": "events"}]}]
    cloud.alarms = [alarm("lag", metric("AWS/Kafka", "Errors", **BUS, Topic="orders"), Statistic="Sum")]
    cloud.metrics = [
        metric("AWS/Kafka", "RootDiskUsed", **BUS, **{"Broker ID": "2"}),
        metric("Probes", "Latency", **BUS),
        metric("AWS/Kafka", "OfflinePartitionsCount", **{"Cluster Name": "other"}),
    ]
    firing = alert("lag", **BUS, Topic="orders")
    signal, discovered = await investigated(aws, firing)
    assert (signal.service, signal.threshold, signal.series.values[0]) == ("events", 2, 1)
    assert discovered == {'kafka_errors{Topic="orders"}', 'kafka_root_disk_used{BrokerID="2"}', "probes_latency"}

    topology = Topology(accounts=(AccountNames(account=ACCOUNT, region=REGION),))
    named, _ = apply_watched_services(topology, [firing], [signal])
    assert [each.service for each in apply_resource_names([firing], named)] == ["events"]
    assert apply_resource_names([firing], topology) == (firing,), "the name that is paged for is unchanged"
    _, [of_machine] = apply_watched_services(topology.updated({"machines": (Machine(name="bus"),)}), [firing], [signal])
    assert of_machine.service == firing.service


async def test_an_alarm_without_a_resource_leads_to_its_namespace_in_its_environment(cloud: Cloud, aws: Aws) -> None:
    cloud.alarms = [alarm("few", metric("Billing", "Invoices", Stage="prod"))]
    cloud.metrics = [metric("Billing", "Basket"), metric("Billing", "Invoices", Stage="test"), metric("Shop", "Basket")]
    signal, discovered = await investigated(aws, alert("few"))
    assert (signal.service, discovered) == ("billing", {"billing_basket", 'billing_invoices{Stage="prod"}'})


async def test_a_composite_alarm_has_the_signal_of_the_alarm_that_fires(cloud: Cloud, aws: Aws) -> None:
    alarms = [
        alarm("quiet", metric("AWS/Transfer", "FilesIn", ServerId="s-1"), StateValue="OK"),
        alarm("loud", metric("AWS/EFS", "PercentIOLimit", FileSystemId="fs-1")),
    ]
    composite = {"AlarmName": "either", "AlarmRule": "ALARM(quiet) OR ALARM(loud)"}
    answer = {"MetricAlarms": alarms, "CompositeAlarms": [composite]}
    cloud.front.serve("cloudwatch", {"DescribeAlarms": lambda asked: answer})
    signal, discovered = await investigated(aws, alert("either"))
    assert (signal.service, signal.threshold, discovered) == ("fs-1", 120, {"efs_percent_io_limit"})


async def test_the_state_of_a_held_alarm_is_read_only_from_its_own_account(cloud: Cloud, aws: Aws) -> None:
    state = {"StateValue": "ALARM", "StateUpdatedTimestamp": NOON, "ActionsSuppressedBy": "ExtensionPeriod"}
    cloud.front.serve("cloudwatch", {"DescribeAlarms": lambda asked: {"CompositeAlarms": [state]}})
    place, held = AccountRegion(None, REGION, aws), AlarmIdentity(name="either", account=ACCOUNT, region=REGION)
    assert await read_alarm_state(place, held) == AlarmReading(state="ALARM", since=NOON, phase="extension")
    assert await read_alarm_state(place, held.updated({"account": "444455556666"})) is None


@pytest.mark.parametrize(("expression", "value"), [("m1 / 2", 7), ('LAMBDA("f") + m1', 60)])
async def test_metric_math_is_evaluated_unless_it_invokes_a_function(cloud: Cloud, aws: Aws, expression, value) -> None:
    operand = {"Metric": metric("AWS/EFS", "PercentIOLimit", FileSystemId="fs-1"), "Period": 60, "Stat": "Average"}
    queries = [{"Id": "m1", "MetricStat": operand, "ReturnData": False}, {"Id": "e1", "Expression": expression}]
    cloud.alarms = [alarm("math", Metrics=queries)]

    def metric_data(asked):
        if asked["MetricDataQueries"] != queries:
            return cloud._metric_data(asked)
        return {"MetricDataResults": [{"Id": "e1", "Timestamps": [HOUR.start], "Values": [7.0]}]}

    cloud.front.serve("cloudwatch", {"GetMetricData": metric_data})
    signal, _ = await investigated(aws, alert("math"))
    assert (signal.service, signal.series.values[0], signal.threshold) == ("fs-1", value, 120 if value == 7 else None)


async def test_an_alarm_on_metrics_insights_watches_the_resource_in_its_labels(cloud: Cloud, aws: Aws) -> None:
    select = 'SELECT MAX(PercentIOLimit) FROM SCHEMA("AWS/EFS", FileSystemId) GROUP BY FileSystemId ORDER BY MAX() DESC'
    cloud.alarms = [alarm("all", Metrics=[{"Id": "q", "Expression": select, "Period": 60}])]
    signal, discovered = await investigated(aws, alert("all", FileSystemId="fs-1"))
    assert (signal.service, signal.threshold, discovered) == ("fs-1", 120, {"efs_percent_io_limit"})


async def test_a_daily_metric_is_read_for_a_week(cloud: Cloud, aws: Aws) -> None:
    cloud.alarms = [alarm("big", metric("AWS/Any", "Size", VaultName="old"), Period=86400)]
    cloud.samples = lambda of, stat, at: float(at.day) if (at.hour, at.minute) == (0, 0) else None
    signal, _ = await investigated(aws, alert("big"))
    assert signal.series.values[-1] == NOON.day
    assert signal.series.reach == timedelta(days=1).total_seconds()


@pytest.mark.parametrize(
    ("period", "silent_minutes", "events"), [(60, 0, 1), (60, 3, 1), (60, 6, 0), (300, 0, 1), (300, 13, 0)]
)
async def test_an_alarm_on_too_few_events_counts_none_once_they_stop(
    cloud: Cloud, aws: Aws, period, silent_minutes, events
) -> None:
    compared = {"Statistic": "Sum", "Period": period, "Threshold": 1.0, "ComparisonOperator": "LessThanThreshold"}
    cloud.alarms = [alarm("idle", metric("Acme/Billing", "Runs"), **compared)]
    stop = NOON - timedelta(minutes=silent_minutes)
    cloud.samples = lambda of, stat, at: 1.0 if at < stop and at.minute * 60 % period == 0 else None
    rules, _ = sources(aws, now=NOON.timestamp())
    [signal] = await rules.signals([alert("idle")], HOUR, ())
    assert signal.series.values[0] == signal.threshold
    assert signal.series.values[-1] == events * signal.threshold


async def test_an_alarm_on_errors_that_no_metric_covers_shows_their_end(cloud: Cloud, aws: Aws) -> None:
    cloud.alarms = [alarm("failures", metric("Acme/Billing", "Failures"), Statistic="Sum")]
    cloud.samples = lambda of, stat, at: 600.0 if 6 < (NOON - at).seconds / 60 < 15 else None
    rules, _ = sources(aws, now=NOON.timestamp())
    [signal] = await rules.signals([alert("failures")], HOUR, ())
    assert (signal.series.values.max(), signal.series.values[-1]) == (10, 0)


async def test_a_count_of_zero_keeps_its_newest_samples_in_a_past_window(cloud: Cloud, aws: Aws) -> None:
    cloud.alarms = [alarm("failures", metric("Acme/Billing", "Failures"), Statistic="Sum")]
    cloud.samples = lambda of, stat, at: 0.0
    signal, _ = await investigated(aws, alert("failures"))
    assert signal.series.timestamps[-1] == NOON.timestamp()


async def test_dependencies_are_found_in_a_large_account_with_few_calls(cloud: Cloud, aws: Aws, monkeypatch) -> None:
    monkeypatch.setattr(listing, "MAX_INDEXED", 40)
    names = [f"fs-{number:08x}" for number in range(60)]
    cloud.pages, cloud.metrics = 20, [metric("AWS/EFS", "PercentIOLimit", FileSystemId=name) for name in names]
    cloud.tagged = [
        {"ResourceARN": arn("elasticfilesystem", f"file-system/{name}"), "Tags": [{"Key": "app", "Value": service}]}
        for name, service in (*((name, "early") for name in names[:30]), (names[-1], "late"))
    ]
    details = await sources(aws)[1].details([Suspect("early"), Suspect("late")], HOUR)
    assert [series.service for series in details.discovered] == ["early"] * 30 + ["late"]
    assert sum(call == "ListMetrics" and "Dimensions" in asked for call, asked in cloud.asked) == MAX_LISTED_RESOURCES


@pytest.mark.parametrize(
    ("reference", "dimension"),
    [
        ("fs-0a1b2c3d", {"FileSystemId": "fs-0a1b2c3d"}),
        ("vpc-shop-search-a1b2c3.eu-west-1.es.amazonaws.com", {"DomainName": "shop-search"}),
        ("b-1.shopbus.a1b2c3.c2.kafka.eu-west-1.amazonaws.com", {"Cluster Name": "shop-bus"}),
        (arn("states", "stateMachine:refunds"), {"StateMachineArn": arn("states", "stateMachine:refunds")}),
    ],
)
def test_a_service_has_the_metrics_of_what_its_configuration_names(reference, dimension):
    used, image = (
        MetricIdentity.model_validate(metric("AWS/Any", "Any", **each)) for each in (dimension, {"ImageId": "ami-1"})
    )
    web = Resource(kind="ecs_service", id="web", name="web", service="web", references=(reference, "ami-1"))
    inventory = AwsInventory(state=replace(AwsInventory().state, resources=(web,)))
    scopes = find_metric_scopes({"web": []}, {}, inventory, MetricIndex([used, image], is_complete=True))
    assert scopes == {"web": [MetricScope(used.dimensions[0], is_own=False)]}
