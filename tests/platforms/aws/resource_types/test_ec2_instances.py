"""EC2 instances belong to one service, show their problems, and are cheap to read in large numbers."""

from datetime import timedelta

import pytest

from incident_commander.core.aws.sdk import Denied
from incident_commander.core.base import get_utc_now
from incident_commander.platforms.aws.resource_types.ec2_instances import Ec2Instance

from ..telemetry.test_resource_types import arn
from .account import Account, alarm_on, edits_of, minutes_ago, problems_of, tagged

ID = "i-0123456789abcdef0"
ROLE = "arn:aws:iam::111122223333:role/portal"
IN_GROUP = {"Tags": [{"Key": "aws:autoscaling:groupName", "Value": "portal"}]}


def described(**fields):
    def answer(request):
        instances = [
            {"InstanceId": id, "State": {"Name": "running"}, **fields} for id in request.get("InstanceIds", ())
        ]
        return {"Reservations": [{"Instances": instances}]}

    return {"ec2:DescribeInstances": answer}


def with_instance(answers=None, metrics=None, **fields):
    return Account(tagged("portal", arn("ec2", f"instance/{ID}")) | described(**fields) | (answers or {}), metrics)


def stopped(code, transition=""):
    reason = {"Code": code, "Message": f"{code}: details"}
    return {"State": {"Name": "stopped"}, "StateReason": reason, "StateTransitionReason": transition}


def with_status(**fields):
    return {"ec2:DescribeInstanceStatus": {"InstanceStatuses": [{"InstanceId": ID, **fields}]}}


def group_of(ids):
    group = {
        "AutoScalingGroupName": "portal",
        "Instances": [{"InstanceId": id, "HealthStatus": "Healthy"} for id in ids],
    }
    return {"autoscaling:DescribeAutoScalingGroups": {"AutoScalingGroups": [group]}}


@pytest.mark.parametrize(
    ("code", "may_be_intended"), [("Server.ScheduledStop", False), ("Client.UserInitiatedShutdown", True)]
)
async def test_a_stopped_instance_has_the_reason_and_the_time(code, may_be_intended):
    account = with_instance(**stopped(code, "User initiated (2026-01-02 03:04:05 GMT)"))
    (problem,) = (await account.state("portal")).find(ID).problems
    assert (problem.what, problem.reason) == ("is stopped", f"{code}: details")
    assert (problem.at.isoformat(), problem.may_be_intended) == ("2026-01-02T03:04:05+00:00", may_be_intended)


@pytest.mark.parametrize(("checks", "may_be_intended"), [([0, 0, 0], False), ([], True)])
async def test_a_stop_without_a_time_is_dated_by_the_last_status_check(checks, may_be_intended):
    account = with_instance(metrics={"StatusCheckFailed": checks}, **stopped("Server.ScheduledStop"))
    (problem,) = (await account.state("portal")).find(ID).problems
    assert (problem.at is None, problem.may_be_intended) == (may_be_intended, may_be_intended)


async def test_an_instance_that_its_group_stopped_has_no_problem():
    account = with_instance(**stopped("Client.UserInitiatedShutdown"), **IN_GROUP)
    assert (await account.state("portal")).find(ID).problems == ()


async def test_a_failed_status_check_is_one_problem_and_a_future_event_is_only_reported():
    since = get_utc_now() - timedelta(minutes=9)
    impaired = {"Status": "impaired", "Details": [{"Name": "reachability", "ImpairedSince": since}]}
    event = {
        "Code": "instance-stop",
        "Description": "degraded hardware",
        "NotBefore": get_utc_now() + timedelta(days=3),
    }
    account = with_instance(with_status(SystemStatus=impaired, InstanceStatus=impaired, Events=[event]))
    instance = (await account.state("portal")).find(ID)
    assert [(problem.what, problem.at) for problem in instance.problems] == [("fails its system status check", since)]
    assert instance.reports[0].text.startswith("instance-stop scheduled for")


async def test_a_role_that_may_not_read_status_checks_gets_a_gap_and_the_metric():
    denied = Denied("ec2:DescribeInstanceStatus", "UnauthorizedOperation", "denied", "ec2:DescribeInstanceStatus")
    account = with_instance({"ec2:DescribeInstanceStatus": denied}, {"StatusCheckFailed_Instance": [0, 1, 1]})
    assert problems_of((await account.state("portal")).find(ID)) == ["fails its instance status check"]
    assert "allow ec2:DescribeInstanceStatus" in account.gaps[0]


def disk_metric(path, file_system, **more):
    dimensions = {"InstanceId": ID, "path": path, "fstype": file_system, **more}
    pairs = [{"Name": name, "Value": value} for name, value in dimensions.items()]
    return {"Namespace": "CWAgent", "MetricName": "disk_used_percent", "Dimensions": pairs}


async def test_a_full_disk_dates_from_when_it_was_full_and_is_read_once():
    disks = [disk_metric("/", "xfs"), disk_metric("/", "xfs", device="xvda1"), disk_metric("/snap/core", "squashfs")]
    account = with_instance(
        {"cloudwatch:ListMetrics": {"Metrics": disks}}, {"disk_used_percent": [99.6] * 40 + [100] * 4}
    )
    (problem,) = (await account.state("portal")).find(ID).problems
    assert (problem.what, problem.reason) == ("has a full disk at /", "disk_used_percent 100")
    assert minutes_ago(problem.at) in (5, 6)


@pytest.mark.parametrize(
    ("metrics", "expected"),
    [
        ({"CPUCreditBalance": [9, 0, 0]}, ["has used up its CPU credits"]),
        ({"CPUCreditBalance": [9, 0, 0], "CPUSurplusCreditBalance": [0, 3, 6]}, []),
        ({"EBSIOBalance%": [9, 0, 0]}, ["has used up its EBS burst credits"]),
        ({"StatusCheckFailed": [0, 0, 1]}, []),
        ({"StatusCheckFailed": [1, 1, 0]}, []),
    ],
)
async def test_a_metric_is_a_problem_only_while_it_lasts_and_limits_the_instance(metrics, expected):
    assert problems_of((await with_instance(metrics=metrics).state("portal")).find(ID)) == expected


async def test_what_an_instance_needs_belongs_to_its_service_and_a_change_has_its_earlier_value():
    fields = {
        "InstanceType": "m6i.large",
        "IamInstanceProfile": {"Arn": "arn:aws:iam::111122223333:instance-profile/portal"},
        "BlockDeviceMappings": [{"Ebs": {"VolumeId": "vol-0a1b2c3d"}}],
        "SecurityGroups": [{"GroupId": "sg-0a1b2c3d"}],
    }
    answers = {
        "iam:GetInstanceProfile": {"InstanceProfile": {"Roles": [{"Arn": ROLE}]}},
        "ec2:DescribeSecurityGroups": {"SecurityGroups": [{"GroupId": "sg-0a1b2c3d"}]},
    }
    account = with_instance(answers, **fields)
    await account.inventory.inventory()
    account.answers |= described(**fields | {"InstanceType": "t3.micro"})
    state = await account.state("portal")
    assert [state.users(state.find(id)) for id in (ROLE, "vol-0a1b2c3d", "sg-0a1b2c3d")] == [["portal"]] * 3
    assert edits_of(state.find(f"ec2:{ID}")) == ["InstanceType from m6i.large to t3.micro"]


async def test_an_instance_without_a_tag_belongs_to_its_target_group_or_else_to_itself():
    group = {"TargetGroupName": "portal", "TargetGroupArn": arn("elasticloadbalancing", "targetgroup/portal/0a1b")}
    answers = {
        "elbv2:DescribeTargetGroups": {"TargetGroups": [group]},
        "elbv2:DescribeTargetHealth": {"TargetHealthDescriptions": [{"Target": {"Id": ID}}]},
    }
    assert (await Account(answers | described()).state("portal")).find(ID).service == "portal"
    assert (await Account(alarm_on("AWS/EC2", InstanceId=ID) | described()).state(ID)).find(ID).service == ID


async def test_of_a_large_group_the_inventory_reads_no_instance_and_a_diagnosis_finds_the_impaired_one():
    ids = [f"i-{number:017x}" for number in range(300)] + [ID]
    account = Account(group_of(ids) | described() | with_status(InstanceStatus={"Status": "impaired"}))
    inventory = await account.inventory.inventory()
    assert {resource.service for resource in inventory.state.resources} == {"portal"}
    assert inventory.names.of(ID) == "portal"
    assert not any("InstanceIds" in request for request in account.requests("ec2:DescribeInstances"))
    instances = list((await account.state("portal")).of("instance"))
    assert (instances[0].id, len(instances)) == (ID, Ec2Instance.max_per_diagnosis)


async def test_of_many_tagged_instances_some_are_read_and_a_check_of_the_account_says_so():
    account = Account(
        tagged("portal", *(arn("ec2", f"instance/i-{number:017x}") for number in range(110))) | described()
    )
    await account.inventory.inventory()
    assert len(account.requests("ec2:DescribeInstances")) == Ec2Instance.max_in_inventory
    await account.state()
    assert "left out 10 EC2 instances" in account.gaps[0]
