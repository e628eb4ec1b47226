"""The other CloudWatch metrics of a suspect's resources are found and read, within limits on what that costs."""

from datetime import datetime, timedelta

import pytest

from incident_commander.core.aws.sdk import Aws
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Suspect
from incident_commander.platforms.aws.telemetry.metrics.cloudwatch import CloudWatchMetrics
from incident_commander.platforms.aws.telemetry.metrics.discovery import MAX_METRICS_PER_SERVICE, CloudWatchDiscovery
from incident_commander.platforms.aws.telemetry.metrics.readings import load_readings

from ..cloud import HOUR, LATER, Cloud, Row, metric, reader
from ..front import Front

pytestmark = pytest.mark.loopback

ORDERS = [Suspect(ServiceName("orders"))]


@pytest.fixture
def cloud(front: Front) -> Cloud:
    def samples(of: Row, stat: str, at: datetime) -> float | None:
        is_late = at >= HOUR.end - timedelta(minutes=10)
        if stat == "Sum":
            return 120.0 if is_late else None
        return 9.0 if is_late and of["MetricName"] != "SwapUsage" else 1.0

    made = Cloud(front)
    made.samples = samples
    made.metrics = [metric("AWS/RDS", "CPUUtilization", DBInstanceIdentifier="orders")]
    return made


def discovery(aws: Aws, **services: str) -> CloudWatchDiscovery:
    made = reader(aws, {name: ServiceName(service) for name, service in services.items()})
    metrics = CloudWatchMetrics(made.place, made.stock, made.lister, load_readings(), lambda: LATER)
    return CloudWatchDiscovery(made.place, made.stock, made.lister, metrics)


async def test_the_metrics_of_a_suspect_that_change_are_read_once_in_any_namespace(cloud: Cloud, aws: Aws) -> None:
    cloud.metrics += [
        metric("AWS/RDS", "BlockedTransactions", DBInstanceIdentifier="orders"),
        metric("AWS/RDS", "SwapUsage", DBInstanceIdentifier="orders"),
        metric("AWS/RDS", "BlockedTransactions", DBInstanceIdentifier="billing"),
        metric("Shop", "LoginFailures", service="orders", Reason="expired"),
    ]
    source = discovery(aws)
    found = await source.details(ORDERS, HOUR)
    assert {(s.service, s.metric, s.unit, s.values[0], s.values[-1]) for s in found.discovered} == {
        ("orders", "rds_blocked_transactions", "", 1, 9),
        ("orders", 'shop_login_failures{Reason="expired"}', "per_second", 0, 2),
    }
    assert found.discovered[0].help == "BlockedTransactions of AWS/RDS in CloudWatch, on average."
    assert (found.instances, found.gaps) == ((), ())
    await source.details(ORDERS, HOUR)
    assert cloud.requests("cloudwatch:GetMetricData") == 1


async def test_the_instances_of_a_service_stay_apart(cloud: Cloud, aws: Aws) -> None:
    names = ("CPUUtilization", "BlockedTransactions")
    cloud.metrics = [metric("AWS/RDS", name, DBInstanceIdentifier=each) for each in "ab" for name in names]
    found = await discovery(aws, a="orders", b="orders").details(ORDERS, HOUR)
    assert {(s.metric, s.instance) for s in found.instances} == {("cpu_utilization", "a"), ("cpu_utilization", "b")}
    assert {s.instance for s in found.discovered} == {"a", "b"}


async def test_a_service_that_is_not_in_the_account_costs_nothing(cloud: Cloud, aws: Aws) -> None:
    assert (await discovery(aws).details([Suspect(ServiceName("elsewhere"))], HOUR)).discovered == ()
    assert cloud.requests("cloudwatch:ListMetrics", "cloudwatch:GetMetricData") == 1


async def test_no_more_metrics_are_paid_for_than_the_limit_and_a_gap_says_so(cloud: Cloud, aws: Aws) -> None:
    cloud.metrics += [metric("Shop", f"M{number}", Service="orders") for number in range(MAX_METRICS_PER_SERVICE + 1)]
    found = await discovery(aws).details(ORDERS, HOUR)
    assert cloud.at_once == MAX_METRICS_PER_SERVICE
    assert [gap.signal for gap in found.gaps] == ["details"]


@pytest.mark.parametrize("call", ["cloudwatch:ListMetrics", "cloudwatch:GetMetricData"])
async def test_a_denial_is_a_gap_that_names_the_permission(cloud: Cloud, aws: Aws, call: str) -> None:
    cloud.metrics.append(metric("AWS/RDS", "BlockedTransactions", DBInstanceIdentifier="orders"))
    cloud.front.trouble(call, "deny", times=100)
    [gap] = (await discovery(aws).details(ORDERS, HOUR)).gaps
    assert gap.signal == "details"
    assert f"allow {call} to" in gap.remedy
