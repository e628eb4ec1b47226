"""The template's roles trust only this server, and can change only what has the tag."""

import json
from dataclasses import replace

import pytest

from incident_commander.core.entries import NotSaved
from incident_commander.platforms.aws.connecting.answers import parse_account, parse_task_roles
from incident_commander.platforms.aws.connecting.instructions import build_stack_steps
from incident_commander.platforms.aws.connecting.options import OPTIONAL_PARTS
from incident_commander.platforms.aws.connecting.queue import build_queue_part
from incident_commander.platforms.aws.connecting.template import STACK_PLACE, StackOptions, build_stack_template
from incident_commander.platforms.aws.telemetry.permissions import READING
from incident_commander.platforms.platform import get_platform

from .templates import list_policies, list_statements, resolve

TAGS = {"incident-commander": "allowed"}
ROLE = "arn:aws:iam::111122223333:role/IncidentCommander-eu-west-1-Read"
MAX_TEMPLATE_BYTES, MAX_INLINE_POLICY_CHARACTERS = 51_200, 10_240
MAX_MANAGED_POLICY_CHARACTERS, MAX_MANAGED_POLICIES = 6_144, 10
TASK_ROLE = "arn:aws:iam::111122223333:role/shop-task"


def build_options(tags=TAGS, task_roles=()):
    """Return the options with everything ticked."""
    instances = get_platform("hosts").build_aws_stack_part(STACK_PLACE, tags, "https://ic.example.com")
    parts = (build_queue_part(STACK_PLACE, "prod"), *(part.build(STACK_PLACE, tags) for part in OPTIONAL_PARTS))
    return StackOptions("arn:aws:iam::111122223333:role/ic", "an-id", tags, True, instances, parts, task_roles)


@pytest.fixture(scope="module")
def template():
    """The template without the options that are off by default. test_iam.py checks what those add."""
    options = build_options()
    return build_stack_template(replace(options, parts=options.parts[:1]))


def list_writes(template, role):
    for statement in list_statements(template, role):
        for action in statement["Action"]:
            if action not in READING.actions and not action.partition(":")[2].startswith(("Describe", "List", "G")):
                yield action, statement


def measure(policy):
    return len(json.dumps(policy, separators=(",", ":")))


def test_every_write_of_the_acting_role_needs_the_tag_and_none_changes_tags(template):
    """test_iam.py checks that each call supports the condition. AWS's own scaling alarms cannot have the tag."""
    untagged = ("SendProbeDocuments", "AlarmsOfScaling")
    writes = [write for write in list_writes(template, "ActingRole") if write[1]["Sid"] not in untagged]
    assert "ecs:UpdateService" in dict(writes)
    for action, statement in writes:
        service, _, name = action.lower().partition(":")
        key = "ssm:resourceTag" if action == "ssm:SendCommand" else "aws:ResourceTag"
        assert statement["Condition"] == {"StringEquals": {f"{key}/incident-commander": ["allowed"]}}
        assert service != "iam"
        assert not name.startswith(("tag", "untag", "addtags", "removetags", "create"))


def test_the_reading_role_can_send_only_the_document_that_reads(template):
    writes = list(list_writes(template, "ReadingRole"))
    of_queue = {"sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:ChangeMessageVisibility"}
    simulations = {"iam:SimulatePrincipalPolicy", "events:TestEventPattern"}
    assert {action for action, _ in writes} == {"ssm:SendCommand", *simulations, *of_queue}
    assert "ActOnHost" not in json.dumps(writes)
    assert "InstallProbe" not in json.dumps([writes, list_statements(template, "ActingRole")])


@pytest.mark.parametrize("tags", [TAGS, {"k" * 128: "v" * 256}], ids=["usual tag", "longest tag"])
def test_the_template_with_every_option_fits_the_limits(tags):
    longest_parameter = (f"{TASK_ROLE}{'x' * (4096 - len(TASK_ROLE))}",)
    text = build_stack_steps(build_options(tags, longest_parameter), "")[0].file_text
    assert len(text.encode()) <= MAX_TEMPLATE_BYTES
    template = json.loads(text)
    template = resolve(template, template, "us-isof-south-1", "aws-us-gov")
    for role in ("ReadingRole", "ActingRole"):
        inline = len(template["Resources"][role]["Properties"]["Policies"])
        sizes = [measure(policy) for policy in list_policies(template, role)]
        assert sum(sizes[:inline]) <= MAX_INLINE_POLICY_CHARACTERS
        assert max(sizes[inline:], default=0) <= MAX_MANAGED_POLICY_CHARACTERS
        assert len(sizes) - inline <= MAX_MANAGED_POLICIES
        assert measure(template["Resources"][role]["Properties"]["AssumeRolePolicyDocument"]) <= 2048
    for rule in ("AlarmRule", "ChangeRule"):
        assert measure(template["Resources"][rule]["Properties"]["EventPattern"]) <= 2048


@pytest.mark.full
@pytest.mark.parametrize("tags", [TAGS, {"k" * 128: "v" * 256}], ids=["usual tag", "longest tag"])
def test_the_template_passes_cfn_lint(tags):
    from cfnlint.api import lint

    assert lint(json.dumps(build_stack_template(build_options(tags, (TASK_ROLE,))))) == []


def test_the_task_roles_reach_the_command_and_the_shell_expands_none():
    roles = parse_task_roles({"act": "on", "task_roles": f" {TASK_ROLE},\n{TASK_ROLE}-* {TASK_ROLE}"})
    command = build_stack_steps(build_options(task_roles=roles), "eu-west-1")[1].command
    assert f"--parameter-overrides 'TaskRoles={TASK_ROLE},{TASK_ROLE}-*' &&" in command
    assert "--parameter-overrides" not in build_stack_steps(build_options(), "")[1].command


@pytest.mark.parametrize(
    "entered", ["shop-task", f"{TASK_ROLE};id", f"{TASK_ROLE}'", "arn:aws:iam::111122223333:role/*"]
)
def test_a_wrong_task_role_is_refused(entered):
    with pytest.raises(NotSaved, match="Entry 2 of the ECS task roles"):
        parse_task_roles({"act": "on", "task_roles": f"{TASK_ROLE}, {entered}"})


def test_the_snippets_quote_the_tag():
    terraform, cdk = (step.command for step in build_stack_steps(build_options({"a:b/c": "d=e@f"}), "")[3:5])
    assert terraform.startswith('tags = {\n  "a:b/c" = "d=e@f"\n}')
    assert cdk == 'cdk.Tags.of(service).add("a:b/c", "d=e@f");'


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
        ({"role": ROLE, "tag": 'team=${file("x")}'}, "KEY=VALUE"),
    ],
)
def test_wrong_answers_are_explained(answers, message):
    with pytest.raises(NotSaved, match=message):
        parse_account(answers, "an-id")
