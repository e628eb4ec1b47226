"""The stacks keep what docs/running/deploy.md promises. One file, so that one worker synthesises them once.

That synthesis is for Zurich, which lacks the most. The long tests cover the other regions.
"""

import contextlib
import json
import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import cfnlint.api
import cfnlint.helpers
import pytest
from botocore.session import get_session
from typer.testing import CliRunner

from incident_commander.alerts.sources.aws_changes import list_change_event_types
from incident_commander.core.aws.sdk import Aws
from incident_commander.core.release import RELEASE
from incident_commander.core.settings import Settings
from incident_commander.platforms.aws.telemetry.permissions import READING
from incident_commander.server.cli import build_command_line
from incident_commander.server.deploy import DeployFailed, cloudformation, frontend, steps
from incident_commander.server.deploy.regions import REGIONS
from incident_commander.server.deploy.smoke import SmokeTestResult, run_smoke_tests
from incident_commander.server.deploy.stages import SET_BY_STACK, load_stage
from incident_commander.server.deploy.synthesis import Blueprint, synthesise_templates
from incident_commander.server.process import KEEP_ALIVE_SECONDS
from tests.running import REPOSITORY

from .account import EXAMPLE, account, client, only_aws, outputs, supported

pytestmark = pytest.mark.loopback

PREFIX = "incident-commander-production"
TOOLS = Path(sys.executable).parent
ZURICH = "eu-central-2"
ALL_REGIONS = """
import sys
from incident_commander.server.deploy.stacks.__main__ import Blueprint, main
for blueprint in map(Blueprint.model_validate_json, sys.stdin):
    main(blueprint, f"{sys.argv[1]}/{blueprint.stage.region}")
"""
"""Synthesises many stages in one process, since starting CDK takes longer than a synthesis."""


def deploy(file: Path, *options: str, **variables: str):
    arguments = ["deploy", "production", "--file", str(file), *options]
    return CliRunner().invoke(build_command_line(["deploy"]), arguments, env=variables, catch_exceptions=False)


@pytest.fixture(scope="module")
def stages(external_programs, tmp_path_factory):
    with account(tmp_path_factory.mktemp("account"), ZURICH) as file, pytest.MonkeyPatch.context() as patch:
        patch.setattr(cloudformation, "POLL_SECONDS", 0.1)
        yield file


@pytest.fixture(scope="module")
def plan(external_programs: None, stages) -> str:
    """The only synthesis, with cdk-nag. CDK's own validation would repeat cfn-lint's."""
    before = client("cloudformation").describe_stacks()["Stacks"]
    done = deploy(stages, "--plan", "--output", str(stages.parent), CDK_VALIDATION="false")
    assert done.exit_code == 0, done.output
    assert client("cloudformation").describe_stacks()["Stacks"] == before
    return done.output


@pytest.fixture(scope="module")
def templates(stages, plan):
    return {f"{PREFIX}-{part}": template_in(stages.parent, part) for part in ("budget", "data", "app")}


@pytest.fixture(scope="module")
def find(templates):
    """The properties of the resources of a type whose names start so."""
    resources = [item for template in templates.values() for item in template["Resources"].items()]
    return lambda kind, start="": [
        each.get("Properties", {})
        for name, each in resources
        if each["Type"] == f"AWS::{kind}" and name.startswith(start)
    ]


def template_in(folder: Path, part: str) -> dict:
    return json.loads((folder / f"{PREFIX}-{part}.template.json").read_text())


def lint(folder: Path, region: str) -> list[str]:
    """The findings of cfn-lint, for each stack in the region that a stage of `region` deploys it to."""
    stacks = load_stage(EXAMPLE, "production").model_copy(update={"region": region}).stacks
    return [
        f"{where} {part}: {finding}"
        for part, where in stacks.items()
        for finding in cfnlint.api.lint(json.dumps(template_in(folder, part)), regions=[where])
    ]


def pairs(entries, key="Key"):
    return {each[key]: each["Value"] for each in entries}


def actions(policy) -> set[str]:
    return set(re.findall(r"[\w*:-]+", str([each["Action"] for each in policy["PolicyDocument"]["Statement"]])))


def test_a_plan_shows_every_resource_and_the_documented_cost(plan, templates):
    assert plan.count("  + AWS::") == sum(len(each["Resources"]) for each in templates.values())
    assert plan[plan.index("Estimated") :].strip() in (REPOSITORY / "docs/running/deploy.md").read_text()


def test_cdk_nag_and_cfn_lint_find_nothing(stages, plan):
    assert json.loads((stages.parent / "validation-report.json").read_text())["pluginReports"] == []
    assert lint(stages.parent, ZURICH) == []


def test_a_region_without_budgets_or_cloudfront_logs_gets_what_it_can_have(plan, templates, find):
    assert "own stack in us-east-1" in plan
    assert "eu-central-2 is an opt-in region" in plan
    assert list(templates[f"{PREFIX}-budget"]["Resources"]) == ["Budget"]
    assert "Logging" not in find("CloudFront::Distribution")[0]["DistributionConfig"]


def test_released_resources_and_exports_keep_their_logical_ids(templates):
    """CloudFormation deletes a resource whose ID changes, and refuses to drop an export that is in use."""
    released = (line.split() for line in Path(__file__).with_name("released_ids.txt").read_text().splitlines())
    now = {name: each["Resources"] | each.get("Outputs", {}) for name, each in templates.items()}
    assert [name for part, name in released if name not in now[f"{PREFIX}-{part}"]] == []


def test_the_table_of_regions_has_those_of_the_aws_client():
    assert REGIONS.commercial == sorted(get_session().get_available_regions("cloudformation"))


def test_the_network_spans_two_zones_and_only_the_load_balancer_is_open(find):
    for kind in ("Public", "Tasks", "Data"):
        assert [each["AvailabilityZone"]["Fn::Select"][0] for each in find("EC2::Subnet", f"Vpc{kind}")] == [0, 1]
    assert (len(find("EC2::NatGateway")), find("EC2::Route", "VpcData")) == (2, [])
    public = [rule["ToPort"] for each in find("EC2::SecurityGroup") for rule in each.get("SecurityGroupIngress", ())]
    assert public == [80, 443]
    inner = {
        (
            *(each[side]["Fn::GetAtt"][0].partition("Group")[0] for side in ("SourceSecurityGroupId", "GroupId")),
            each["ToPort"],
        )
        for each in find("EC2::SecurityGroupIngress")
    }
    assert inner == {("Balancer", "Task", 8000), ("Task", "Database", 5432)}


def test_two_private_tasks_run_scale_and_roll_back(find):
    (service,), (limits,) = find("ECS::Service"), find("ApplicationAutoScaling::ScalableTarget")
    assert (service["LaunchType"], service["DesiredCount"]) == ("FARGATE", 2)
    assert service["DeploymentConfiguration"]["DeploymentCircuitBreaker"] == {"Enable": True, "Rollback": True}
    assert service["NetworkConfiguration"]["AwsvpcConfiguration"]["AssignPublicIp"] == "DISABLED"
    assert (limits["MinCapacity"], limits["MaxCapacity"]) == (2, 4)
    assert [each["PolicyType"] for each in find("ApplicationAutoScaling::ScalingPolicy")] == ["TargetTrackingScaling"]


def test_the_container_fits_the_image_and_the_settings(find):
    (container,) = find("ECS::TaskDefinition")[0]["ContainerDefinitions"]
    image, plain = (REPOSITORY / "packaging/Dockerfile").read_text(), pairs(container["Environment"], "Name")
    secret = {each["Name"] for each in container["Secrets"]}
    assert container["ReadonlyRootFilesystem"]
    assert f"EXPOSE {container['PortMappings'][0]['ContainerPort']}\n" in image
    assert [each["ContainerPath"] for each in container["MountPoints"]] == re.findall("VOLUME (.*)", image)
    assert secret == {
        "IC_SECRET_KEY",
        "IC_OPERATOR_TOKEN",
        "IC_ALERT_SECRETS",
        "IC_NOTIFY_URLS",
        "PGPASSWORD",
    }
    named = {name for name in (*plain, *secret, *SET_BY_STACK) if name.startswith("IC_")}
    assert named <= {f"IC_{name.upper()}" for name in Settings.model_fields}
    assert (plain["IC_ANONYMOUS"], plain["IC_PUBLIC_URL"]) == ("none", "https://incidents.example.com")
    assert json.loads(plain["IC_TRUSTED_PROXIES"]) == [each["CidrBlock"] for each in find("EC2::Subnet", "VpcPublic")]
    assert plain["IC_BACKEND_URL"] == "https://api.incidents.example.com"
    assert "resolve:" not in str(plain)


def test_the_load_balancer_has_tls_sticky_sessions_and_time_for_websockets(find):
    listeners = {each["Port"]: each for each in find("ElasticLoadBalancingV2::Listener")}
    assert listeners[80]["DefaultActions"][0]["RedirectConfig"]["Protocol"] == listeners[443]["Protocol"] == "HTTPS"
    assert "TLS13-1-2" in listeners[443]["SslPolicy"]
    (targets,), (balancer,) = find("ElasticLoadBalancingV2::TargetGroup"), find("ElasticLoadBalancingV2::LoadBalancer")
    assert targets["HealthCheckPath"] == "/health/ready"
    assert pairs(targets["TargetGroupAttributes"])["stickiness.enabled"] == "true"
    assert 300 == int(pairs(balancer["LoadBalancerAttributes"])["idle_timeout.timeout_seconds"]) < KEEP_ALIVE_SECONDS


def test_the_load_balancer_logs_no_urls_because_they_can_contain_secrets(find):
    (balancer,) = find("ElasticLoadBalancingV2::LoadBalancer")
    assert pairs(balancer["LoadBalancerAttributes"])["access_logs.s3.enabled"] == "false"


def test_aurora_is_encrypted_and_has_a_standby_and_nobody_pays_for_redis(find):
    (database,) = find("RDS::DBCluster")
    assert (
        database.items()
        >= {"Engine": "aurora-postgresql", "StorageEncrypted": True, "DeletionProtection": True}.items()
    )
    assert [each["DBInstanceClass"] for each in find("RDS::DBInstance")] == ["db.serverless"] * 2
    assert find("ElastiCache::ReplicationGroup") == []


def test_the_mirror_refuses_updates_and_deletions_from_everybody(find):
    (table,) = find("DynamoDB::Table")
    (statement,) = table["ResourcePolicy"]["PolicyDocument"]["Statement"]
    assert (statement["Effect"], statement["Principal"]) == ("Deny", {"AWS": "*"})
    assert {"dynamodb:UpdateItem", "dynamodb:DeleteItem", "dynamodb:BatchWriteItem"} <= set(statement["Action"])
    assert [each["AttributeName"] for each in table["KeySchema"]] == ["series", "sequence"]
    assert table["DeletionProtectionEnabled"]


def test_the_archive_keeps_every_version_and_is_all_that_the_tasks_can_write_in_s3(find):
    (bucket,) = find("S3::Bucket", "Archive")
    assert bucket["VersioningConfiguration"] == {"Status": "Enabled"}
    statements = find("IAM::Policy", "TaskTask")[0]["PolicyDocument"]["Statement"]
    (writing,) = (statement for statement in statements if "s3:PutObject" in statement["Action"])
    assert re.search(r"Archive.*/incidents-\*", json.dumps(writing["Resource"]))


def test_each_role_has_only_what_its_part_needs(find):
    assert actions(*find("IAM::Policy", "TaskTask")) - set(READING.actions) == {
        "sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:ChangeMessageVisibility", "apigateway:GET",
        "dynamodb:PutItem", "dynamodb:Query", "cloudwatch:PutMetricData", "s3:GetObject", "s3:PutObject",
        "sts:AssumeRole", "cloudwatch:ListAlarmMuteRules", "cloudwatch:ListTagsForResource",
        "events:ListRuleNamesByTarget", "events:TestEventPattern", "sns:GetSubscriptionAttributes",
        "sns:ListSubscriptions",
    }  # fmt: skip
    statements = find("IAM::Policy", "TaskTask")[0]["PolicyDocument"]["Statement"]
    (assuming,) = (statement for statement in statements if "sts:AssumeRole" in statement["Action"])
    assert set(assuming["Resource"]) == {f"arn:aws:iam::*:role/IncidentCommander-*-{kind}" for kind in ("Read", "Act")}
    starting = actions(*find("IAM::Policy", "TaskExecution"))
    assert {each.partition(":")[0] for each in starting} == {"ecr", "logs", "secretsmanager"}
    assert [each.get("ManagedPolicyArns") for each in find("IAM::Role")] == [None] * 3


def test_cloudfront_serves_each_page_from_a_private_bucket(find):
    assert [all(each["PublicAccessBlockConfiguration"].values()) for each in find("S3::Bucket")] == [True] * 3
    config = find("CloudFront::Distribution")[0]["DistributionConfig"]
    assert "OriginAccessControlId" in config["Origins"][0]
    assert config["DefaultCacheBehavior"]["ViewerProtocolPolicy"] == "redirect-to-https"
    files = {"/": "/index.html", "/ops/": "/ops/index.html", "/ops/incidents/a.b": "/404.html", "/a/b.js": "/a/b.js"}
    calls = f"{list(files)}.map(uri => handler({{request: {{uri}}}}).uri).join()"
    script = find("CloudFront::Function")[0]["FunctionCode"] + calls
    assert subprocess.check_output([TOOLS / "node", "-p", script], text=True).strip() == ",".join(files.values())


def test_own_alarms_and_the_budget_reach_people_directly(find):
    alarms, (budget,) = find("CloudWatch::Alarm"), find("Budgets::Budget")
    (email,) = find("SNS::Subscription", "OwnAlarm")
    assert [each["AlarmActions"] for each in alarms] == [[email["TopicArn"]]] * 11
    on_silence = {each["MetricName"] for each in alarms if each["TreatMissingData"] == "breaching"}
    assert on_silence == {"Leader", "HealthyHostCount"}
    assert budget["Budget"]["BudgetLimit"] == {"Amount": 600, "Unit": "USD"}
    assert {each["Subscribers"][0]["Address"] for each in budget["NotificationsWithSubscribers"]} == {email["Endpoint"]}


@pytest.fixture
def again(stages, templates, monkeypatch):
    """Deploys the templates with one page. tests/e2e/hosting/test_aws_stack.py has real pages and smoke tests."""
    monkeypatch.setattr("incident_commander.server.cli.deploy.synthesise_templates", lambda *_: supported(templates))
    monkeypatch.setattr(frontend, "export_frontend", lambda *_: {"index.html": b"page"})
    monkeypatch.setattr(steps, "run_smoke_tests", lambda *_: [SmokeTestResult("health", True, "ready")])
    return lambda *options: deploy(stages, *options)


def test_a_deployment_publishes_the_pages_and_the_dashboard_and_can_be_repeated(again):
    first, second = again(), again()
    assert (first.exit_code, second.exit_code) == (0, 0), first.output[-2000:] + second.output[-2000:]
    assert second.output.count("no change") == 3
    assert [each["StackName"] for each in client("cloudformation", "us-east-1").describe_stacks()["Stacks"]] == [
        f"{PREFIX}-budget"
    ]
    page = client("s3").head_object(Bucket=outputs()["PagesBucket"], Key="index.html")
    assert page["ContentType"] == "text/html; charset=utf-8"
    done = client("cloudfront").list_invalidations(DistributionId=outputs()["DistributionId"])
    assert done["InvalidationList"]["Quantity"] >= 2
    widgets = json.loads(client("cloudwatch").get_dashboard(DashboardName=PREFIX)["DashboardBody"])["widgets"]
    assert len(widgets) == 13
    policy = json.loads(client("cloudformation").get_stack_policy(StackName=f"{PREFIX}-data")["StackPolicyBody"])
    assert all(name in str(policy["Statement"][1]) for name in ("Deny", "/Database", "/LedgerMirror", "/SecretKey"))


def test_the_queue_gets_alarms_and_changes_but_not_our_own_alarms(again, find):
    assert again().exit_code == 0
    alarm = "CloudWatch Alarm State Change"
    sent = {
        "checkout": alarm,
        f"{PREFIX}-NoLeader": alarm,
        "TargetTracking-low": alarm,
        "change": list_change_event_types()[0],
    }
    entries = [
        {"Source": "test", "DetailType": kind, "Detail": json.dumps({"alarmName": name})} for name, kind in sent.items()
    ]
    client("events").put_events(Entries=entries)
    client("sns").publish(TopicArn=outputs()["AlertTopicArn"], Message="by SNS")
    url, bodies = client("sqs").get_queue_url(QueueName=PREFIX)["QueueUrl"], []
    while len(bodies) < 3:
        received = client("sqs").receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=20)
        bodies += [json.loads(each["Body"]) for each in received["Messages"]]
    assert {each.get("Message") or each["detail"]["alarmName"] for each in bodies} == {"checkout", "change", "by SNS"}
    assert find("SQS::Queue", "Queue")[0]["RedrivePolicy"]["maxReceiveCount"] == 5


@pytest.fixture
def refusing():
    """The URL of a port that is reserved, but takes no connection."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"


def test_a_deployment_fails_if_its_smoke_tests_reach_nothing(again, monkeypatch, refusing):
    monkeypatch.setattr(
        steps, "run_smoke_tests", lambda _pages, _api, token: run_smoke_tests(refusing, refusing, token)
    )
    done = again()
    assert done.exit_code == 1
    assert re.findall("FAILED ([^:]+)", done.output) == ["health", "pages", "WebSocket", "demo incident"]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [('"111122223333"', '"999999999999"', "not to 9999"), (f":{RELEASE.version}", ":9", "push it first")],
)
def test_nothing_is_applied_to_another_account_or_without_the_image(again, stages, tmp_path, old, new, message):
    (tmp_path / "other.toml").write_text(stages.read_text().replace(old, new))
    done = deploy(tmp_path / "other.toml")
    assert (done.exit_code, message in done.output, "up to date" in done.output) == (1, True, False)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (
            "budget_usd = 600",
            'budget_usd = 600\npostgres_version = "17.99"',
            "does not offer Aurora PostgreSQL 17.99; .*17.7",
        ),
        (
            "IC_AWS_REGIONS",
            'IC_AI = "aws"\nIC_AI_REGION = "ap-east-1"\nIC_AWS_REGIONS',
            "none of the models in ap-east-1",
        ),
    ],
)
def test_a_plan_objects_to_what_the_region_lacks(again, stages, tmp_path, old, new, message):
    (tmp_path / "other.toml").write_text(stages.read_text().replace(old, new))
    done = deploy(tmp_path / "other.toml", "--plan")
    assert done.exit_code == 1
    assert re.search(message, done.output)


async def test_a_deployed_redis_stays_until_its_removal_is_asked_for(stages, tmp_path, monkeypatch):
    async def published(*_):
        """The other tests cover the pages and the smoke tests."""

    def secret(**properties):
        return {"Type": "AWS::SecretsManager::Secret", "Properties": properties}

    async def deployed(templates, **options):
        shown = []
        await steps.plan_deployment(aws, stage, templates, shown.append, **options)
        await steps.apply_deployment(aws, stage, templates, tmp_path, shown.append, **options)
        return "\n".join(shown), set((await cloudformation.Stack(aws, data, print).read_template())["Resources"])

    monkeypatch.setattr(frontend, "export_frontend", lambda *_: {})
    monkeypatch.setattr(steps, "_publish", published)
    stage = load_stage(stages, "staging").model_copy(update={"budget_usd": 0})
    data, app = (f"{stage.prefix}-{part}" for part in stage.stacks)
    new = {
        data: {"Resources": {"Key": secret()}, "Outputs": {}},
        app: {"Resources": {"Task": secret(Description="new")}},
    }
    export = {"ExportsOutputRefRedisUrl": {"Value": {"Ref": "RedisUrl"}, "Export": {"Name": "redis"}}}
    old = {
        data: {"Resources": {"Key": secret(), "RedisUrl": secret()}, "Outputs": export},
        app: {"Resources": {"Task": secret(Description={"Fn::ImportValue": "redis"})}},
    }
    with contextlib.closing(Aws()) as aws:
        await deployed(old)
        shown, kept = await deployed(new)
        assert ("--remove-redis" in shown, kept) == (True, {"Key", "RedisUrl"})
        await deployed(old)
        shown, kept = await deployed(new, remove_redis=True)
        assert ("- AWS::SecretsManager::Secret RedisUrl" in shown, kept) == (True, {"Key"})


def test_without_credentials_a_plan_is_shown_but_not_applied(again, refusing):
    with only_aws(AWS_ENDPOINT_URL=refusing):
        shown, applied = again("--plan"), again()
    assert (shown.exit_code, applied.exit_code) == (0, 1)
    assert "Not compared with the account" in shown.output


async def test_a_failed_first_creation_names_the_resource_and_can_be_corrected_and_updated(stages):
    def queue(**properties):
        return {"Resources": {"One": {"Type": "AWS::SQS::Queue", "Properties": properties}}}

    record = {"HostedZoneId": "ZNONE", "Name": "a.test", "Type": "A", "TTL": 1, "ResourceRecords": ["127.0.0.1"]}
    with contextlib.closing(Aws()) as aws:
        stack = cloudformation.Stack(aws, "small", print)
        with pytest.raises(DeployFailed, match=r"Wrong: .*ZNONE"):
            await stack.apply(
                {"Resources": {"Wrong": {"Type": "AWS::Route53::RecordSet", "Properties": record}}}, {"a": "b"}
            )
        assert await stack.read_template() == {}
        await stack.apply(queue(), {"a": "b"})
        assert cloudformation.diff_stack_templates(await stack.read_template(), queue(DelaySeconds=1)) == [
            "~ AWS::SQS::Queue One: DelaySeconds"
        ]
        await stack.apply(queue(DelaySeconds=1), {"a": "b"})
        assert await stack.read_template() == queue(DelaySeconds=1)


@pytest.mark.full
def test_a_stage_with_ai_actions_and_no_standby_is_clean_too(stages, tmp_path):
    resources = re.findall(r"```toml\n(.*?)```", (REPOSITORY / "docs/how-to/actions.md").read_text(), re.DOTALL)[0]
    resources = resources.replace("live = []", 'live = ["scale_out"]')
    (tmp_path / "resources.toml").write_text(re.sub(r"(?m)^ *(role|external_id) .*", "", resources))
    more = 'standby = false\n[production.settings]\nIC_AI = "aws"\nIC_RESOURCES_FILE = "resources.toml"'
    more += '\nIC_HOSTS_FILE = "hosts.toml"'
    hosts = re.search(r"\[\[ec2]].*?(?=```)", (REPOSITORY / "docs/how-to/hosts.md").read_text(), re.DOTALL)[0]
    (tmp_path / "hosts.toml").write_text(hosts)
    (tmp_path / "stages.toml").write_text(stages.read_text().replace("[production.settings]", more))
    done = deploy(tmp_path / "stages.toml", "--plan", "--output", str(tmp_path))
    assert done.exit_code == 0, done.output
    assert lint(tmp_path, ZURICH) == []
    template = (tmp_path / f"{PREFIX}-app.template.json").read_text()
    assert all(each in template for each in ("bedrock:InvokeModel", "ecs:UpdateService", "/config/resources.toml"))
    policies = (each for each in json.loads(template)["Resources"].values() if each["Type"] == "AWS::IAM::Policy")
    statements = (statement for each in policies for statement in each["Properties"]["PolicyDocument"]["Statement"])
    documents, instances = (each for each in statements if "ssm:SendCommand" in each["Action"])
    names = {arn.rpartition("/")[2] for arn in documents["Resource"]}
    assert names == {"IncidentCommander-ReadHost", "IncidentCommander-ActOnHost"}
    assert instances["Condition"] == {"StringEquals": {"ssm:resourceTag/incident-commander": ["production"]}}


REGIONS_WITHOUT_SCHEMAS = ("sa-west-1",)
"""The regions that cfn-lint does not know yet."""


@pytest.mark.usefixtures("external_programs")
@pytest.mark.full
def test_the_stacks_of_every_commercial_region_are_clean_in_that_region(tmp_path):
    example = load_stage(EXAMPLE, "production")
    stages = [example.model_copy(update={"region": region}) for region in REGIONS.commercial]
    blueprints = "\n".join(Blueprint(stage=stage, permissions=()).model_dump_json() for stage in stages)
    variables = {"JSII_RUNTIME_PACKAGE_CACHE": "disabled", "CDK_DISABLE_STACK_TRACE": "1", "CDK_VALIDATION": "false"}
    with only_aws(PATH=f"{TOOLS}{os.pathsep}{os.environ['PATH']}", **variables):
        subprocess.run([sys.executable, "-c", ALL_REGIONS, tmp_path], input=blueprints, text=True, check=True)
    with_schemas = [region for region in REGIONS.commercial if region not in REGIONS_WITHOUT_SCHEMAS]
    assert set(cfnlint.helpers.REGIONS).isdisjoint(REGIONS_WITHOUT_SCHEMAS)
    assert [finding for region in with_schemas for finding in lint(tmp_path / region, region)] == []
    for stage in stages:
        templates = {part: template_in(tmp_path / stage.region, part) for part in stage.stacks}
        assert sum("Budget" in each["Resources"] for each in templates.values()) == 1
        assert ("cloudfront/" in cloudformation.serialise_stack_template(templates["app"])) == (
            stage.region not in REGIONS.opt_in
        )
    assert "Budget" in template_in(tmp_path / "eu-west-1", "app")["Resources"]  # where released stages have it


@pytest.mark.usefixtures("external_programs")
@pytest.mark.full
def test_a_finding_of_cdk_nag_stops_the_synthesis(tmp_path):
    any_secret = {"IC_LOKI_TOKEN": "arn:aws:secretsmanager:eu-west-1:111122223333:secret:*-AbCdEf"}
    stage = load_stage(EXAMPLE, "staging").model_copy(update={"secrets": any_secret})
    with pytest.raises(DeployFailed, match="AwsSolutions-IAM5"):
        synthesise_templates(Blueprint(stage=stage, permissions=()), tmp_path, tmp_path)
