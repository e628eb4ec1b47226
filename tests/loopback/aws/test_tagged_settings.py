"""Tagged resources are discovered over HTTP, and their extended settings are changed and undone."""

import json
from datetime import timedelta

import httpx
import pytest

from incident_commander.core.files.file_copy import FileCopy
from incident_commander.core.ports import ActionFailed
from incident_commander.platforms.aws.actions import UNDO, AwsClients, AwsExecutor, load_resources
from incident_commander.platforms.aws.sources import create_account_sources
from tests.lab.connected import OnlyGiven

from ..amazon import amazon
from .cases import ACCOUNT, CATALOGUE, World
from .client import REGION
from .conftest import StillClock
from .front import front_of

pytestmark = pytest.mark.loopback
CHANGES = {"BillingMode": "PAY_PER_REQUEST", "DelaySeconds": "0", "maxReceiveCount": "5"}
CHANGES |= {"LaunchSuspended": "false", "MaxSize": "8"}


@pytest.fixture
def world(served, tmp_path, monkeypatch):
    """An empty account. In the shared one, other tests' resources can use up the calls of the first inventory."""
    with amazon(tmp_path / "moto") as url, front_of(url) as front:
        monkeypatch.setenv("AWS_ENDPOINT_URL", front.url)
        yield World(front, "tagged")


def create_tagged_resources(world):
    name, tags = world.name, [{"Key": "fix", "Value": world.name}]
    world.client("dynamodb").create_table(
        TableName=f"{name}-table", KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}], Tags=tags,
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        ProvisionedThroughput={"ReadCapacityUnits": 1, "WriteCapacityUnits": 2},
    )  # fmt: skip
    sqs, dead = world.client("sqs"), f"arn:aws:sqs:{REGION}:{ACCOUNT}:{name}-dead"
    sqs.create_queue(QueueName=f"{name}-dead")
    attributes = {
        "DelaySeconds": "900",
        "RedrivePolicy": json.dumps({"deadLetterTargetArn": dead, "maxReceiveCount": 1}),
    }
    sqs.create_queue(QueueName=f"{name}-queue", Attributes=attributes, tags={"fix": name})
    scaling = world.client("autoscaling")
    scaling.create_launch_configuration(LaunchConfigurationName=name, ImageId="ami-12c6146b", InstanceType="m5.large")
    scaling.create_auto_scaling_group(
        AutoScalingGroupName=f"{name}-group", LaunchConfigurationName=name, MinSize=0, MaxSize=2, DesiredCapacity=0,
        AvailabilityZones=[f"{REGION}a"], Tags=tags,
    )  # fmt: skip
    scaling.suspend_processes(AutoScalingGroupName=f"{name}-group", ScalingProcesses=["Launch"])


@pytest.mark.full
async def test_the_extended_settings_of_tagged_resources_are_changed_and_undone_once_they_are_allowed(world, database):
    create_tagged_resources(world)
    role = f"arn:aws:iam::{ACCOUNT}:role/fixer"
    account = f'[accounts.shop]\nid = "{ACCOUNT}"\nregion = "{REGION}"\ntag = "fix={world.name}"\nrole = "{role}"\n'
    files = [FileCopy("resources", f"all_settings_for = {services}\n{account}") for services in ([], ["*"])]
    (source,) = create_account_sources(OnlyGiven().with_files({"resources": files[0]}))
    source.keep_readings_in(database)
    state = (await source.inventory()).state
    await source.close()
    basic, extended = (
        AwsExecutor(
            load_resources(file),
            CATALOGUE,
            database,
            StillClock(),
            AwsClients(),
            lambda _: True,
            httpx.AsyncClient(),
            {},
            timedelta(seconds=5),
        )
        for file in files
    )
    await basic.listing.load()
    await extended.listing.load()
    decision = {"EvalActionName": "any", "EvalDecision": "allowed"}
    world.front.serve("iam", {"SimulatePrincipalPolicy": lambda _: {"EvaluationResults": [decision]}})

    own = [one for one in state.resources if one.name.startswith(world.name) and not one.name.endswith("-dead")]
    for setting, value in CHANGES.items():
        (resource,) = (one for one in own if setting in one.settings)
        arguments = {"resource": resource.id, "setting": setting, "current": resource.settings[setting], "value": value}
        action = CATALOGUE.action("change_resource", resource.service, arguments)
        with pytest.raises(ActionFailed, match=r"has no resource of|allowed values are none"):
            await basic.rehearse(action, setting)
        assert await extended.rehearse(action, setting)
        for step, key in ((action, setting), (CATALOGUE.undo(action), setting + UNDO)):
            receipt = await extended.execute(step, key)
            assert receipt.applied, receipt.detail

    decision["EvalDecision"] = "implicitDeny"
    with pytest.raises(ActionFailed, match="IAM does not allow autoscaling:UpdateAutoScalingGroup"):
        await extended.rehearse(action, "before the approval")
    await basic.close()
    await extended.close()
