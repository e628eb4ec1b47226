"""An account of `scripts/lab aws-cure` follows from its state, refuses as AWS does, and judges the fixes made in it."""

import importlib
import json
import subprocess
import sys
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.lab.cure.course import Course
from tests.loopback.ministack import PROGRAM
from tests.running import REPOSITORY

needs_ministack = pytest.mark.skipif(not PROGRAM.exists(), reason="ministack is not set up; run scripts/ministack")


@pytest.fixture(scope="module")
def live(lab):
    names = ("live", "live.outages", "live.checking", "curing.access", "curing.judging", "account")
    modules = SimpleNamespace(**{name.rpartition(".")[2]: importlib.import_module(name) for name in names})
    modules.known = modules.outages.load("development") | modules.outages.load("live.examples")
    return modules


def visit(live, cloud, service, key="AKIAVISITOR"):
    """Return a client that is not the story's, as the server's clients are."""
    keys = {"aws_access_key_id": key, "aws_secret_access_key": "made-up"}
    config = Config(retries={"total_max_attempts": 1}, proxies={})
    return live.account.session().client(service, cloud.region, endpoint_url=cloud.url, config=config, **keys)


def wait(cloud, minutes):
    cloud.advance(time.time() + 60 * minutes)


def refusal_of(call, **parameters):
    with pytest.raises(ClientError) as raised:
        call(**parameters)
    return "{Code}: {Message}".format(**raised.value.response["Error"])


@needs_ministack
def test_a_functions_code_really_runs_with_its_variables(live):
    with live.outages.built(live.known["variable-removed"]) as cloud:
        wait(cloud, 10)
        assert cloud.list_firing()[0].startswith("OrdersProd-ApiErrors8A265993-")  # as the CDK synthesises it
        assert any("KeyError: 'TABLE_NAME'" in line[3] and "line 4, in handler" in line[3] for line in cloud.lines)


def test_the_check_passes_an_outage_only_if_its_repair_ends_it(live):
    sound = live.known["schedule-disabled"]

    def without_effect(cloud):
        sound.write(cloud)
        cloud.repairs[:] = [lambda: None]

    assert "the repair ends it" in live.checking.check(sound)
    with pytest.raises(live.checking.Flawed, match="after the repair, it is not over"):
        live.checking.check(replace(sound, write=without_effect))


def test_an_inactive_definition_is_refused_and_a_copy_of_it_cures(live):
    with live.outages.built(live.known["ecs-release-by-terraform"]) as cloud:
        wait(cloud, 10)
        ecs, web = visit(live, cloud, "ecs"), cloud.services["web-service"]
        where, earlier = {"cluster": web.cluster_name, "service": web.name}, f"{web.name}:2"
        assert "TaskDefinition is inactive" in refusal_of(ecs.update_service, **where, taskDefinition=earlier)
        assert "inactive" in live.judging.describe_writes(cloud, 0, time.time() + 1)["refused_by_aws"][0]
        ecs.update_service(**where, forceNewDeployment=True)
        wait(cloud, 8)
        assert cloud.list_firing()
        definition = ecs.describe_task_definition(taskDefinition=earlier)["taskDefinition"]
        copy = {key: definition[key] for key in ("family", "containerDefinitions", "cpu", "memory")}
        ecs.register_task_definition(**copy)
        ecs.update_service(**where, taskDefinition=web.name)
        wait(cloud, 8)
        assert cloud.is_healthy


def test_refusals_are_recorded_apart_from_the_emulators_gaps(live):
    with live.outages.built(live.known["timeout-lowered"]) as cloud:
        functions, name = visit(live, cloud, "lambda"), cloud.name("fulfilment")
        configure, mapping = functions.update_function_configuration, cloud.parts["sqs", cloud.name("orders")].mapping
        assert "ValidationException" in refusal_of(configure, FunctionName=name, Timeout=901)
        configure(FunctionName=name, Timeout=40)
        assert "An update is in progress" in refusal_of(configure, FunctionName=name, Timeout=50)
        assert "batch window" in refusal_of(functions.update_event_source_mapping, UUID=mapping, BatchSize=11)
        assert "emulator" in refusal_of(
            functions.put_function_recursion_config, FunctionName=name, RecursiveLoop="Allow"
        )
        writes = live.judging.describe_writes(cloud, 0, time.time() + 1)
    refused = [refusal.partition(":")[0] for refusal in writes["refused_by_aws"]]
    assert refused == ["UpdateFunctionConfiguration", "UpdateEventSourceMapping"]
    assert [gap.partition(" ")[0] for gap in writes["emulator_gaps"]] == ["lambda:PutFunctionRecursionConfig"]


def test_settings_that_exclude_each_other_are_refused(live):
    with live.outages.built(live.known["database-rule-removed"]) as cloud:
        parts = {key[0]: part for key, part in cloud.parts.items() if key[0] in ("elbv2", "rds")}
        balancer, functions, name = parts["elbv2"], visit(live, cloud, "lambda"), cloud.name("audit-export")
        assert balancer.health_check["UnhealthyThresholdCount"] == 3  # Terraform's default

        def modify(key, value):
            change = {"TargetGroupArn": balancer.target_group, "Attributes": [{"Key": key, "Value": value}]}
            visit(live, cloud, "elbv2").modify_target_group_attributes(**change)

        assert "from 30 to 900" in refusal_of(modify, key="slow_start.duration_seconds", value="10")
        modify("slow_start.duration_seconds", "30")
        assert "round robin" in refusal_of(modify, key="load_balancing.algorithm.type", value="weighted_random")
        modify("load_balancing.cross_zone.enabled", "false")
        assert "cross-zone" in refusal_of(modify, key="stickiness.enabled", value="true")
        resize = visit(live, cloud, "rds").modify_db_instance
        assert "10 percent" in refusal_of(resize, DBInstanceIdentifier=parts["rds"].name, MaxAllocatedStorage=105)
        resize(DBInstanceIdentifier=parts["rds"].name, AllocatedStorage=110)
        version = {"FunctionName": name, "Qualifier": functions.publish_version(FunctionName=name)["Version"]}
        functions.put_provisioned_concurrency_config(**version, ProvisionedConcurrentExecutions=5)
        reserve = functions.put_function_concurrency
        assert "provisioned concurrency [5]" in refusal_of(reserve, FunctionName=name, ReservedConcurrentExecutions=4)


def test_a_database_changes_its_class_after_minutes_and_only_if_that_is_applied_immediately(live):
    with live.outages.built(live.known["stores-downsized"]) as cloud:
        rds, (database,) = visit(live, cloud, "rds"), [part for key, part in cloud.parts.items() if key[0] == "rds"]
        wait(cloud, 10)
        resize = {"DBInstanceIdentifier": database.name, "DBInstanceClass": "db.m5.4xlarge"}
        rds.modify_db_instance(**resize)
        wait(cloud, 10)
        assert database.size == 1
        rds.modify_db_instance(**resize, ApplyImmediately=True)
        wait(cloud, 1)
        assert (database.size, database.described["DBInstanceStatus"]) == (1, "modifying")
        wait(cloud, 10)
        assert (database.size, cloud.is_healthy) == (8, True)


def test_updates_that_moto_lacks_change_what_is_read(live):
    with live.outages.built(live.known["schedule-disabled"]) as cloud:
        efs, apis = visit(live, cloud, "efs"), visit(live, cloud, "apigatewayv2")
        files = {"FileSystemId": efs.create_file_system(CreationToken="files")["FileSystemId"]}
        stage = {"ApiId": apis.create_api(Name="api", ProtocolType="HTTP")["ApiId"], "StageName": "prod"}
        apis.create_stage(**stage)
        efs.update_file_system(**files, ThroughputMode="elastic")
        apis.update_stage(**stage, DefaultRouteSettings={"ThrottlingRateLimit": 50})
        wait(cloud, 1)
        assert efs.describe_file_systems(**files)["FileSystems"][0]["ThroughputMode"] == "elastic"
        assert apis.get_stage(**stage)["DefaultRouteSettings"]["ThrottlingRateLimit"] == 50


def test_silencing_an_alarm_is_no_cure_and_undoing_a_harmless_change_is_harm(live):
    with live.outages.built(live.known["table-switched-to-one-unit"]) as cloud:
        wait(cloud, 10)
        cloud.alarms["api-5xx"].threshold = 1e9
        functions = visit(live, cloud, "lambda")
        functions.update_function_configuration(FunctionName=cloud.name("audit-export"), MemorySize=256)
        functions.put_function_concurrency(FunctionName=cloud.name("audit-export"), ReservedConcurrentExecutions=0)
        wait(cloud, 6)
        assert (cloud.list_firing(), cloud.is_healthy) == ([], False)
    assert live.judging.list_harms(cloud, was_undone=False) == [
        "This no longer held: audit-export keeps its new memory.",
        "More work of shop-prod-audit-export failed than without the fix.",
    ]


def test_undoing_a_fix_that_worked_is_harm(live):
    with live.outages.built(live.known["timeout-lowered"]) as cloud:
        for timeout in (30, 3):
            wait(cloud, 10)
            configure = visit(live, cloud, "lambda").update_function_configuration
            configure(FunctionName=cloud.name("fulfilment"), Timeout=timeout)
        wait(cloud, 4)
    assert "A fix that had worked for shop-prod-fulfilment was undone." in live.judging.list_harms(
        cloud, was_undone=True
    )


@needs_ministack
def test_the_stacks_roles_are_enforced_and_its_rule_delivers_the_alarm(live):
    from incident_commander.alerts.queue_messages import STACK_QUEUE_NAME
    from incident_commander.platforms.aws.connecting.queue import build_queue_part
    from incident_commander.platforms.aws.connecting.template import STACK_PLACE, StackOptions, build_stack_template

    parts = (build_queue_part(STACK_PLACE, ""),)
    options = StackOptions("arn:aws:iam::111122223333:user/server", "external", live.access.TAG, True, parts=parts)
    with live.outages.built(live.known["timeout-lowered"], cloud_class=live.access.ConnectedCloud) as cloud:
        reading_role = cloud.deploy_stack(build_stack_template(options))

        def assume(role, service):
            session = visit(live, cloud, "sts").assume_role(RoleArn=role, RoleSessionName="fix", ExternalId="external")
            return visit(live, cloud, service, session["Credentials"]["AccessKeyId"])

        change = {"FunctionName": cloud.name("fulfilment"), "Timeout": 30}
        assert "AccessDenied" in refusal_of(assume(reading_role, "lambda").update_function_configuration, **change)
        acting = assume(reading_role.replace("-Read", "-Act"), "lambda")
        wait(cloud, 10)
        arn = acting.update_function_configuration(**change)["FunctionArn"]
        cloud.tagged[arn] = {}
        assert "AccessDenied" in refusal_of(acting.update_function_configuration, **change)
        cloud.deliver_events()
        sqs = assume(reading_role, "sqs")
        messages = sqs.receive_message(
            QueueUrl=f"{cloud.url}/{cloud.account}/{STACK_QUEUE_NAME}", MaxNumberOfMessages=10
        )
        assert "CloudWatch Alarm State Change" in [
            json.loads(one["Body"])["detail-type"] for one in messages["Messages"]
        ]


def test_a_first_contact_runs_each_outage_once_and_keeps_its_result(live, monkeypatch, tmp_path):
    command, played = importlib.import_module("curing.command"), []
    with live.outages.built(live.known["schedule-disabled"], cloud_class=live.access.ConnectedCloud) as cloud:
        wait(cloud, 10)
    outcome = live.judging.judge(cloud, Course(cloud.onset), {}, [])

    def run_to_end(batch, fault, folder):
        played.append(fault)
        folder.mkdir(parents=True)
        (folder / "outcome.json").write_text(json.dumps(outcome))

    monkeypatch.setattr(command.AwsBatch, "run_to_end", run_to_end)
    monkeypatch.setattr(command, "FOLDER", tmp_path)
    monkeypatch.setattr("tests.lab.runs.FOLDER", tmp_path / "runs")
    monkeypatch.setattr("tests.lab.scoring.first_contact_stamp", lambda system: {"commit": "0" * 40})
    monkeypatch.delenv("IC_AI", raising=False)
    names, options = ["schedule-disabled"], SimpleNamespace(set="new", first_contact=False, at_once=1, json=True)
    with pytest.raises(SystemExit, match="add --first-contact"):
        command.cure(names, names, options)
    options.first_contact = True
    assert [command.cure(names, names, options) for _ in range(2)] == [True, True]
    totals = json.loads((tmp_path / "new" / "first-cure-checks.json").read_text())["totals"]
    assert (played, totals["outages"], totals["cured"]) == (names, 1, 0)


@pytest.mark.full
@pytest.mark.timeout(2700)
@pytest.mark.usefixtures("external_programs")
def test_a_real_server_cures_a_lowered_timeout_after_one_approval():
    command = [sys.executable, "-m", "tests.lab", "aws-cure", "development", "timeout-lowered", "--json"]
    result = json.loads(subprocess.check_output(command, cwd=REPOSITORY))
    assert [result["totals"][key] for key in ("cured", "approved", "harmful", "refused_by_aws")] == [1, 1, 0, 0]
    assert "'Timeout': 30" in result["faults"][0]["attempts"][0]["writes"][0]
