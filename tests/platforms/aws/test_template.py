"""The template's roles trust only this server, and can change only what has the tag."""

import json
from importlib.resources import files

import pytest

from incident_commander.core.entries import NotSaved
from incident_commander.platforms.aws.connecting.answers import parse_account
from incident_commander.platforms.aws.connecting.template import STACK_PLACE, StackOptions, build_stack_template
from incident_commander.platforms.aws.telemetry.permissions import READING
from incident_commander.platforms.platform import get_platform

TAGS = {"incident-commander": "allowed"}
ROLE = "arn:aws:iam::111122223333:role/IncidentCommander-eu-west-1-Read"
MAX_TEMPLATE_BYTES, MAX_INLINE_POLICY_CHARACTERS = 51_200, 10_240


@pytest.fixture(scope="module")
def template():
    instances = get_platform("hosts").build_aws_stack_part(STACK_PLACE, TAGS, "https://ic.example.com")
    return build_stack_template(StackOptions("arn:aws:iam::111122223333:role/ic", "an-id", TAGS, True, instances))


def list_writes(template, role):
    policy = template["Resources"][role]["Properties"]["Policies"][0]
    for statement in policy["PolicyDocument"]["Statement"]:
        for action in statement["Action"]:
            if action not in READING.actions and not action.partition(":")[2].startswith(("Describe", "List", "G")):
                yield action, statement


@pytest.mark.full
def test_every_write_of_the_acting_role_needs_the_tag_and_supports_it(template):
    reference = json.loads(files("cfnlint.data.AdditionalSpecs").joinpath("Policies.json").read_text())
    writes = [write for write in list_writes(template, "ActingRole") if write[1]["Sid"] != "SendProbeDocuments"]
    assert "ecs:UpdateService" in dict(writes)
    for action, statement in writes:
        service, _, name = action.lower().partition(":")
        key = "ssm:resourceTag" if action == "ssm:SendCommand" else "aws:ResourceTag"
        assert statement["Condition"] == {"StringEquals": {f"{key}/incident-commander": ["allowed"]}}
        types = [
            reference[service]["Resources"][type.lower()] for type in reference[service]["Actions"][name]["Resources"]
        ]
        assert any("aws:ResourceTag/${TagKey}" in type.get("ConditionKeys", ()) for type in types), action
        assert service != "iam"
        assert not name.startswith(("tag", "untag", "addtags", "removetags", "create", "set", "modifydb"))


def test_the_reading_role_can_send_only_the_document_that_reads(template):
    writes = list(list_writes(template, "ReadingRole"))
    assert {action for action, _ in writes} == {"ssm:SendCommand", "iam:SimulatePrincipalPolicy"}
    assert "ActOnHost" not in json.dumps(writes)
    assert "InstallProbe" not in json.dumps([writes, template["Resources"]["ActingRole"]])


def test_both_roles_need_the_external_id_and_fit_the_limits(template):
    assert len(json.dumps(template, indent=2)) < MAX_TEMPLATE_BYTES
    for role in (template["Resources"][name]["Properties"] for name in ("ReadingRole", "ActingRole")):
        (trust,) = role["AssumeRolePolicyDocument"]["Statement"]
        assert trust["Condition"] == {"StringEquals": {"sts:ExternalId": "an-id"}}
        assert len(json.dumps(role["Policies"], separators=(",", ":"))) < MAX_INLINE_POLICY_CHARACTERS


@pytest.mark.full
def test_the_template_passes_cfn_lint(template):
    from cfnlint.api import lint

    assert lint(json.dumps(template)) == []


@pytest.mark.parametrize("pasted", [ROLE, f' "{ROLE}", ', ROLE.replace("Read", "Act"), f"RoleArn\t{ROLE}."])
def test_either_role_gives_the_account(pasted):
    account = parse_account({"role": pasted, "act": "on"}, "an-id")
    assert (account.region, account.role, account.acting_role) == ("eu-west-1", ROLE, ROLE.replace("Read", "Act"))


@pytest.mark.parametrize(
    ("answers", "message"),
    [
        ({"role": "111122223333"}, "not the ARN of a role"),
        ({"role": "arn:aws:iam::111122223333:role/Admin"}, "did not create this role"),
        ({"role": ROLE, "region": "us-east-1"}, "is for eu-west-1"),
        ({"role": ROLE, "region": "Ireland"}, "code of an AWS region"),
        ({"role": ROLE, "tag": "team=*"}, "KEY=VALUE"),
        ({"role": ROLE, "tag": "team"}, "KEY=VALUE"),
    ],
)
def test_wrong_answers_are_explained(answers, message):
    with pytest.raises(NotSaved, match=message):
        parse_account(answers, "an-id")
