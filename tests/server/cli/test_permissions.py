"""The policy allows what is switched on and nothing more, each purpose in a statement of its own."""

import json
from collections.abc import Sequence
from pathlib import Path

import pytest
from botocore.session import get_session  # type: ignore[import-untyped]

from incident_commander.core.aws.permission import IamStatement, Where, build_iam_policy
from incident_commander.core.settings import Settings
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.aws.actions.permissions import PERMISSIONS_FILE
from incident_commander.server.cli.checks.permissions import (
    NoAccount,
    build_identity_statements,
    list_lookup_statements,
)
from tests.llm.test_services import EVERYTHING

from .test_mistakes import run

ACCOUNT, OTHER = "123456789012", "999988887777"
WHERE = Where(region="eu-west-1", account=ACCOUNT)
RESOURCES = f"""
live = ["restart", "rollback", "redrive", "revoke_credentials", "rate_limit"]

[accounts.shop]
id = "{ACCOUNT}"
region = "eu-west-1"

[accounts.pay]
id = "{OTHER}"
region = "eu-central-1"
role = "arn:aws:iam::{OTHER}:role/incident-commander"

[[resources]]
service = "checkout"
type = "ecs_service"
account = "shop"
cluster = "arn:aws:ecs:eu-west-1:{ACCOUNT}:cluster/prod"
name = "checkout"
max_count = 8

[[resources]]
service = "orders"
type = "dead_letter_queue"
account = "shop"
arn = "arn:aws:sqs:eu-west-1:{ACCOUNT}:orders-dead"

[[resources]]
service = "orders"
type = "ssm_parameter"
account = "shop"
name = "/orders/pool"
highest = 100

[[resources]]
service = "edge"
type = "waf_rule"
account = "shop"
web_acl = "edge"
web_acl_id = "a-1"
rule = "flood"

[[resources]]
service = "payment"
type = "secret"
account = "pay"
name = "payment/key"

[[resources]]
service = "payment"
type = "rds_instance"
account = "pay"
name = "ledger"
max_gib = 200
"""
_CALLED = {
    "elasticfilesystem": "efs",
    "elasticloadbalancing": "elbv2",
    "tag": "resourcegroupstaggingapi",
    "es": "opensearch",
}
_BEDROCK = ("bedrock", "bedrock-runtime", "bedrock-agent", "bedrock-agent-runtime")
_AGENT_CORE = ("bedrock-agentcore", "bedrock-agentcore-control")
ONLY_IN_IAM = {
    "apigateway:GET",
    "elasticloadbalancing:GetLoadBalancerWebACL",
    "iam:PassRole",
    "lambda:InvokeFunction",
    "s3:GetBucketPublicAccessBlock",
    "s3:GetEncryptionConfiguration",
    "s3:ListAllMyBuckets",
}
"""Permissions that no operation is called by, or another one than it seems."""


def settings(folder: Path, **named: object) -> Settings:
    path = folder / "resources.toml"
    path.write_text(RESOURCES)
    return Settings.model_validate({**EVERYTHING, "resources_file": path, "aws_regions": ["eu-west-1"], **named})


def by_sid(statements: Sequence[IamStatement]) -> dict[str, IamStatement]:
    found = {each.sid: each for each in statements}
    assert len(found) == len(statements)
    return found


def everything(folder: Path, account: str = "") -> tuple[IamStatement, ...]:
    queues = [
        f"https://sqs.eu-west-1.amazonaws.com/{ACCOUNT}/alarms",
        f"https://sqs.eu-central-1.amazonaws.com/{OTHER}/pay",
    ]
    named = settings(folder, sqs_queue_urls=queues, voter_keys="kms:ops/voters")
    return build_identity_statements(named, WHERE, account)


def test_with_nothing_switched_on_nothing_is_allowed() -> None:
    assert build_identity_statements(Settings(_env_file=None), WHERE) == ()


def test_every_purpose_that_is_switched_on_is_one_statement(tmp_path: Path) -> None:
    assert set(by_sid(everything(tmp_path))) == {
        "AskClaude", "AskNova", "EmbedWithTitan", "SearchKnowledgeBase", "CheckByGuardrail", "AskQBusiness",
        "RememberInAgentCore", "RememberByAgent", "SeeModels", "ReadTelemetry", "ReadApis",
        "SeeWhatMayBeActedOn",
        "RestartEcsService", "RollbackEcsService", "RollbackSsmParameter", "RateLimitWafRule", "RedriveDeadLetterQueue",
        "MoveMessagesBack", "PassRolesToWhatIsStarted", "TakeInFromQueues", "FindFiringAlarms", "SignBallots",
        "AssumeRolesOfAccounts",
    }  # fmt: skip


def test_the_policy_allows_both_the_inference_profile_and_its_model(tmp_path: Path) -> None:
    nova = by_sid(everything(tmp_path))["AskNova"]
    assert nova.actions == ("bedrock:InvokeModel",)
    assert f"arn:aws:bedrock:eu-west-1:{ACCOUNT}:inference-profile/eu.amazon.nova-micro-v1:0" in nova.resources
    assert "arn:aws:bedrock:*::foundation-model/amazon.nova-micro-v1:0" in nova.resources
    assert not any("claude" in arn for arn in nova.resources)


def test_a_custom_id_is_allowed_instead_of_the_default(tmp_path: Path) -> None:
    own = f"arn:aws:bedrock:eu-west-1:{ACCOUNT}:application-inference-profile/x1"
    ids = {"nova-micro": own, "nova-lite": "global.amazon.nova-2-lite-v1:0", "nova-pro": "amazon.nova-pro-v1:0"}
    nova = by_sid(build_identity_statements(settings(tmp_path, model_ids=ids), WHERE))["AskNova"]
    assert set(nova.resources) == {
        own,
        "arn:aws:bedrock:*::foundation-model/amazon.nova-micro-v1:0",
        f"arn:aws:bedrock:eu-west-1:{ACCOUNT}:inference-profile/global.amazon.nova-2-lite-v1:0",
        "arn:aws:bedrock:*::foundation-model/amazon.nova-2-lite-v1:0",
        "arn:aws:bedrock:*::foundation-model/amazon.nova-pro-v1:0",
    }


def test_a_guardrail_is_named_without_its_version(tmp_path: Path) -> None:
    guard = by_sid(everything(tmp_path))["CheckByGuardrail"]
    assert guard.resources == (f"arn:aws:bedrock:eu-west-1:{ACCOUNT}:guardrail/abc123def456",)


def test_live_resources_are_listed_and_the_others_are_read_only(tmp_path: Path) -> None:
    found = by_sid(everything(tmp_path))
    assert found["RestartEcsService"].resources == (f"arn:aws:ecs:eu-west-1:{ACCOUNT}:service/prod/checkout",)
    assert found["RollbackSsmParameter"].resources == (f"arn:aws:ssm:eu-west-1:{ACCOUNT}:parameter/orders/pool",)
    assert "ScaleOutEcsService" not in found
    assert "ecs:DescribeServices" in found["SeeWhatMayBeActedOn"].actions
    assert not any(
        action.split(":")[1].startswith(("Update", "Put", "Start", "Delete"))
        for action in found["SeeWhatMayBeActedOn"].actions
    )


def test_another_account_has_a_policy_of_its_own(tmp_path: Path) -> None:
    pay = by_sid(everything(tmp_path, "pay"))
    assert set(pay) == {
        "ReadTelemetry", "ReadApis", "SeeWhatMayBeActedOn", "RevokeCredentialsSecret", "RestartRdsInstance",
        "RotateSecrets", "TakeInFromQueues", "FindFiringAlarms",
    }  # fmt: skip
    assert pay["RevokeCredentialsSecret"].resources == (
        f"arn:aws:secretsmanager:eu-central-1:{OTHER}:secret:payment/key-??????",
    )
    assert pay["TakeInFromQueues"].resources == (f"arn:aws:sqs:eu-central-1:{OTHER}:pay",)
    own = by_sid(everything(tmp_path))
    assert own["TakeInFromQueues"].resources == (f"arn:aws:sqs:eu-west-1:{ACCOUNT}:alarms",)
    assert own["AssumeRolesOfAccounts"].resources == (f"arn:aws:iam::{OTHER}:role/incident-commander",)


def test_an_account_without_a_role_is_refused_with_those_that_have_one(tmp_path: Path) -> None:
    with pytest.raises(NoAccount, match=r"no account 'shop' with a role; those that have one: pay"):
        everything(tmp_path, "shop")


def test_keys_in_kms_may_only_be_used_by_the_aliases_of_voters(tmp_path: Path) -> None:
    signing = by_sid(everything(tmp_path))["SignBallots"]
    assert signing.condition == {"StringLike": {"kms:RequestAlias": ("alias/ops/voters/*",)}}


def test_keys_in_secrets_manager_are_those_of_the_prefix(tmp_path: Path) -> None:
    named = settings(tmp_path, voter_keys="secretsmanager:ops/voters")
    keeping = by_sid(build_identity_statements(named, WHERE))["KeepVoterKeys"]
    assert keeping.resources == (f"arn:aws:secretsmanager:eu-west-1:{ACCOUNT}:secret:ops/voters/*",)


@pytest.mark.parametrize("account", ["", "pay"])
def test_every_action_is_an_operation_that_aws_has(tmp_path: Path, account: str) -> None:
    known = get_session()
    statements = everything(tmp_path, account)
    assert statements
    for statement in statements:
        for action in statement.actions:
            prefix, _, name = action.partition(":")
            services = {"bedrock": _BEDROCK, "bedrock-agentcore": _AGENT_CORE}.get(
                prefix, (_CALLED.get(prefix, prefix),)
            )
            operations = {name for each in services for name in known.get_service_model(each).operation_names}
            assert name in operations or action in ONLY_IN_IAM, action


@pytest.mark.parametrize("account", ["", "pay"])
def test_the_document_is_a_valid_iam_policy(tmp_path: Path, account: str) -> None:
    document = json.loads(json.dumps(build_iam_policy(everything(tmp_path, account))))
    assert document["Version"] == "2012-10-17"
    for statement in document["Statement"]:
        assert set(statement) <= {"Sid", "Effect", "Action", "Resource", "Condition"}
        assert statement["Effect"] == "Allow"
        assert "*" not in "".join(statement["Action"])
        for arn in statement["Resource"]:
            assert arn == "*" or arn.count(":") >= 5, arn
            assert "{" not in arn


def test_every_type_of_resource_has_arns(tmp_path: Path) -> None:
    """A new type without them would fail where somebody asks for the policy."""

    types = {type for spec in load_catalogue().actions.values() for type in spec.on}
    assert types
    assert all(f"\n{type} = [" in PERMISSIONS_FILE.read_text() for type in types)


@pytest.mark.usefixtures("processes")
def test_the_command_prints_one_document_and_says_what_it_does_not_know(tmp_path: Path) -> None:
    done = run(tmp_path, "doctor", "--iam", IC_AI="aws", IC_AI_REGION="us-east-1", AWS_EC2_METADATA_DISABLED="true")
    assert done.returncode == 0
    assert {each["Sid"] for each in json.loads(done.stdout)["Statement"]} == {
        "AskClaude", "AskNova", "EmbedWithTitan", "SeeModels",
    }  # fmt: skip
    assert "replace it with yours" in done.stderr


@pytest.mark.usefixtures("processes")
def test_the_command_says_when_no_aws_feature_is_configured(tmp_path: Path) -> None:
    done = run(tmp_path, "doctor", "--iam", AWS_EC2_METADATA_DISABLED="true")
    assert (done.returncode, done.stdout) == (0, "")
    assert "no AWS feature is switched on" in done.stderr


@pytest.mark.parametrize("account", ["", "pay"])
def test_a_models_lookups_are_an_optional_statement_with_only_the_new_actions(tmp_path: Path, account: str) -> None:
    needed = everything(tmp_path, account)
    (optional,) = list_lookup_statements(needed)
    assert optional.sid not in by_sid(needed)
    assert {"ses:GetAccount", "servicequotas:GetServiceQuota", "s3:GetBucketCORS"} <= set(optional.actions)
    assert set(optional.actions).isdisjoint(by_sid(needed)["ReadTelemetry"].actions)
    assert list_lookup_statements(build_identity_statements(Settings(_env_file=None), WHERE)) == ()
