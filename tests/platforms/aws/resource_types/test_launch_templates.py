"""A group's launch template shows what its last version changed, and whether its image can be launched."""

import pytest

from incident_commander.core.aws.api_calls import convert_cloudtrail_record
from incident_commander.core.aws.sdk import Denied, NotFound
from incident_commander.core.base import get_utc_now
from incident_commander.platforms.aws.defects.change_content import find_risky_content

from .account import SECRET, Account, edits_of, problems_of, shows_secret

ID = "lt-0123456789abcdef0"
SPECIFICATION = {"LaunchTemplateId": ID, "LaunchTemplateName": "portal", "Version": "$Latest"}
MIXED = {"MixedInstancesPolicy": {"LaunchTemplate": {"LaunchTemplateSpecification": SPECIFICATION}}}
AVAILABLE = {"Images": [{"State": "available"}]}


def versions(request):
    number = 2 if request["Versions"] == ["$Latest"] else 1
    data = {"ImageId": f"ami-0000000{number}", "UserData": f"{SECRET} {number}"}
    return {"LaunchTemplateVersions": [{"VersionNumber": number, "LaunchTemplateData": data}]}


async def state_with(images=AVAILABLE, templates=versions, group=None):
    group = {"AutoScalingGroupName": "portal", **(group or {"LaunchTemplate": SPECIFICATION})}
    answers = {
        "autoscaling:DescribeAutoScalingGroups": {"AutoScalingGroups": [group]},
        "ec2:DescribeLaunchTemplateVersions": templates,
        "ec2:DescribeImages": images,
    }
    return await Account(answers).state("portal")


@pytest.mark.parametrize("group", [None, MIXED])
async def test_a_new_version_shows_what_it_changed_but_not_its_user_data(group):
    state = await state_with(group=group)
    template = state.find(f"ec2:{ID}")
    assert edits_of(template) == ["ImageId from ami-00000001 to ami-00000002", "UserData"]
    assert (state.users(template), template.problems, shows_secret(state)) == (["portal"], (), False)
    assert state.find("ec2:ami-00000002") == state.find("ec2:portal") == template


@pytest.mark.parametrize(
    ("images", "condition"),
    [
        ({"Images": []}, "does not exist or is no longer shared"),
        (NotFound("ec2:DescribeImages", "InvalidAMIID.NotFound", "gone"), "does not exist or is no longer shared"),
        ({"Images": [{"State": "disabled"}]}, "is in the state disabled"),
    ],
)
async def test_an_image_that_cannot_be_launched_is_a_problem(images, condition):
    template = (await state_with(images)).find(f"ec2:{ID}")
    assert problems_of(template) == [f"refers to the image ami-00000002, which {condition}"]


async def test_an_image_that_may_not_be_read_is_not_taken_for_a_missing_one():
    denied = Denied("ec2:DescribeImages", "UnauthorizedOperation", "denied", "ec2:DescribeImages")
    assert (await state_with(denied)).find(f"ec2:{ID}").problems == ()


def test_creating_a_version_can_break_a_group():
    request = {"LaunchTemplateId": ID, "LaunchTemplateData": {"InstanceType": "t3.nano"}}
    record = {"eventSource": "ec2", "eventName": "CreateLaunchTemplateVersion", "requestParameters": request}
    assert find_risky_content(convert_cloudtrail_record(record, get_utc_now())) is not None


async def test_a_deleted_template_is_missing():
    gone = NotFound("ec2:DescribeLaunchTemplateVersions", "InvalidLaunchTemplateId.NotFound", "gone")
    assert (await state_with(templates=gone)).find(f"ec2:{ID}").is_missing
