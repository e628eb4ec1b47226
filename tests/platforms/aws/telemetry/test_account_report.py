"""`diagnose --aws` and `doctor --aws` give no false comfort and no false alarm."""

import pytest
from botocore.exceptions import ReadTimeoutError
from pydantic import BaseModel

from incident_commander.core.aws.sdk import Aws, NoAnswer, NotFound
from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Topology
from incident_commander.platforms.aws.checkup.printing import _account_lines
from incident_commander.platforms.aws.checkup.results import AccountCheck, MetricTiming, ReadCheck
from incident_commander.platforms.aws.report import check_accounts
from incident_commander.platforms.aws.report_text import format_aws_account_report
from incident_commander.platforms.aws.telemetry import AwsSource
from incident_commander.platforms.aws.telemetry.inventory import InventoryCache
from incident_commander.platforms.aws.telemetry.metrics.readings import load_readings

from .test_resource_types import WHERE, Answers, arn, with_function

BALANCER = arn("elasticloadbalancing", "loadbalancer/app/front/0a1b")
GROUP = arn("elasticloadbalancing", "targetgroup/web/0a1b")
INSTANCES = ("i-0a1b2c3d", "i-0e4f5a6b")


class StateAndAlarms(AwsSource):
    """An account without logs, changes and calls."""

    def __init__(self, place):
        place._account, place.close = WHERE.account, lambda: None
        super().__init__(place, InventoryCache(place, {}), load_readings(None))

    async def logs(self, window):
        return ()

    changes = logs

    async def topology(self):
        return Topology()


async def checked(*places):
    report = await check_accounts([StateAndAlarms(place) for place in places])
    return report, " ".join(format_aws_account_report(report).split())


def firing(namespace, region=WHERE.region, **dimensions):
    alarm = {
        "AlarmName": "errors",
        "AlarmArn": f"arn:aws:cloudwatch:{region}:{WHERE.account}:alarm:errors",
        "StateUpdatedTimestamp": get_utc_now(),
        "Namespace": namespace,
        "MetricName": "Errors",
        "Dimensions": [{"Name": name, "Value": value} for name, value in dimensions.items()],
        "Statistic": "Sum",
        "Period": 60,
        "ComparisonOperator": "GreaterThanThreshold",
    }
    return {"cloudwatch:DescribeAlarms": {"MetricAlarms": [alarm]}}


def balancer_with(*states):
    states_by_id = dict(zip(INSTANCES, states, strict=False))

    def instances(request):
        ids = [id for id in states_by_id if id in str(request)]
        described = [{"InstanceId": id, "State": {"Name": states_by_id[id]}} for id in ids]
        return {"Reservations": [{"Instances": described}]}

    targets = [
        {"Target": {"Id": id}, "TargetHealth": {"State": "healthy" if state == "running" else "unused"}}
        for id, state in states_by_id.items()
    ]
    group = {"TargetGroupArn": GROUP, "TargetGroupName": "web", "LoadBalancerArns": [BALANCER]}
    return {
        "elbv2:DescribeLoadBalancers": {"LoadBalancers": [{"LoadBalancerArn": BALANCER, "LoadBalancerName": "front"}]},
        "elbv2:DescribeTargetGroups": {"TargetGroups": [group]},
        "elbv2:DescribeTargetHealth": {"TargetHealthDescriptions": targets},
        "ec2:DescribeInstances": instances,
    }


async def test_the_alarms_of_global_resources_are_read_from_the_home_region_once():
    distribution = {"Id": "E1", "ARN": f"arn:aws:cloudfront::{WHERE.account}:distribution/E1"}
    place = Answers({})
    place.at_home.answers = firing("AWS/CloudFront", "us-east-1", DistributionId="E1", Region="Global")
    assert not (await checked(place))[0].alarms
    place.at_home.answers["cloudfront:ListDistributions"] = {"DistributionList": {"Items": [distribution]}}
    for places in ([place], [place, place.at_home]):
        report, _ = await checked(*places)
        assert [(alarm.account, alarm.services) for alarm in report.alarms] == [
            (f"{WHERE.account}, us-east-1", ("E1",))
        ]


@pytest.mark.parametrize("alarms", [{}, firing("AWS/ApplicationELB", TargetGroup="targetgroup/web/0a1b")])
async def test_all_stopped_targets_of_a_load_balancer_are_defects(alarms):
    report, text = await checked(Answers(balancer_with("stopped", "stopped") | alarms))
    assert (len(report.defects), report.side_notes) == (2, ())
    assert text.count("The load balancer front has no usable target.") == 2


async def test_a_load_balancer_is_a_defect_only_if_no_target_is_left():
    report, _ = await checked(Answers(balancer_with("stopped", "running")))
    assert (report.defects, len(report.side_notes)) == ((), 1)
    _, text = await checked(Answers(balancer_with()))
    assert "Found 1 defect. 1. The load balancer front has no usable target" in text


async def test_a_defect_without_an_alarm_or_a_time_from_aws_has_no_start():
    report, text = await checked(Answers(with_function(State="Failed", StateReason="The image was deleted.")))
    assert [defect.is_dated for defect in report.defects] == [False]
    assert "Object: Lambda function cart Fix:" in text


@pytest.mark.parametrize(("action", "leads"), [("dynamodb:GetItem", 1), ("rds-db:connect", 0)])
async def test_a_missing_table_is_a_lead_if_the_role_may_use_dynamodb(action, leads):
    role = f"arn:aws:iam::{WHERE.account}:role/cart"
    answers = with_function(Role=role, Environment={"Variables": {"TABLE_NAME": "orders"}}) | {
        "dynamodb:DescribeTable": NotFound("dynamodb:DescribeTable", "ResourceNotFoundException", "not found"),
        "iam:ListRolePolicies": {"PolicyNames": ["data"]},
        "iam:GetRolePolicy": {"PolicyDocument": {"Statement": [{"Effect": "Allow", "Action": action}]}},
    }
    report, text = await checked(Answers(answers | firing("AWS/Lambda", FunctionName="cart")))
    assert len(report.alarms[0].possibly_explained_by) == leads
    assert text.count("refers to the table orders in TABLE_NAME, which does not exist") == leads


def test_idle_metrics_are_a_note():
    idle = MetricTiming(namespace="AWS/Lambda", metrics=1, periods_seconds=(60,), delay_seconds=2400)
    read = ReadCheck(call="cloudwatch:GetMetricData", outcome="passed")
    account = AccountCheck(account="shop", reads=(read, read), metrics=(idle,))
    text = " ".join(" ".join(_account_lines(account)).split())
    assert account.is_usable
    assert "note The last values of these metrics are old: AWS/Lambda (40 minutes ago)." in text


async def test_a_failed_read_does_not_say_that_it_may_have_been_carried_out(monkeypatch):
    def time_out(*_):
        raise ReadTimeoutError(endpoint_url="http://127.0.0.1")

    monkeypatch.setattr(Aws, "_call", time_out)
    aws = Aws(WHERE.region)
    with pytest.raises(NoAnswer, match=r"; try again later$"):
        await aws.read(BaseModel, "sqs", "ListQueues", {})
    aws.close()
