"""Every operation says whether it leaves a setting that a tool would undo, and what a template says about it."""

import json
import re
import shlex
import tomllib
from datetime import timedelta
from pathlib import Path

import pytest
from botocore import xform_name
from cfnlint.schema import PROVIDER_SCHEMA_MANAGER

from incident_commander.core.aws.account import AccountSnapshot, ApiCall, ManagedBy, Resource
from incident_commander.core.telemetry import Change, Observations, Window
from incident_commander.fixes.settings import load_setting_groups
from incident_commander.incidents.lasting.brief import write_brief
from incident_commander.platforms.aws.actions import UNDO, lasting
from incident_commander.platforms.aws.actions.stack_templates import STACK_TYPES

from .cases import ACCOUNT, CASES, CATALOGUE, SERVICE, alias, concurrency, parameter
from .client import REGION
from .cloud import NOON, arn
from .protocol import service_model
from .setting_cases import SETTING_CASES, listing
from .test_rollbacks import COPIES, Service, list_service, plan_fix

pytestmark = pytest.mark.loopback
KEY = "inc-1/1/0123456789abcdef"
TERRAFORM, STACK = ManagedBy(tool="Terraform"), ManagedBy(tool="CloudFormation", through="stack shop")
KINDS = {
    "lambda_alias": "lambda_function", "rds_instance": "db_instance", "ebs_volume": "volume", "waf_rule": "web_acl",
    "ssm_parameter": "parameter",
}  # fmt: skip
LASTING = {
    ("ecs_service", "scale_out"), ("ecs_service", "rollback"), ("auto_scaling_group", "scale_out"),
    ("scalable_target", "scale_out"), ("lambda_alias", "rollback"), ("lambda_function", "scale_out"),
    ("lambda_function", "rate_limit"), ("rds_instance", "grow_storage"), ("ebs_volume", "grow_storage"),
    ("waf_rule", "rate_limit"), ("waf_rule", "block_sources"), ("ssm_parameter", "raise_pool"),
    ("ssm_parameter", "rollback"), ("event_rule", "pause"),
}  # fmt: skip
RELEASE_SETTINGS = {
    "ecs_service": ["taskDefinition"],
    "lambda_alias": ["live.FunctionVersion", "live.AdditionalVersionWeights"],
}


def describe_resource(resources, owner, identifier=""):
    """Return the listed resource as a diagnosis reads it."""
    listed = resources.resources[0]
    names = listed.names
    name = names.get("function") or names.get("web_acl") or names.get("name", "")
    identifier = identifier or names.get("volume_id") or names.get("resource_id") or name
    return Resource(kind=KINDS.get(listed.type, listed.type), id=identifier, name=name, managed_by=owner)


async def fix(executor, action, resource, changes=()):
    state = AccountSnapshot(ACCOUNT, REGION, NOON, (resource,))
    seen = Observations(Window(start=NOON, end=NOON + timedelta(hours=1)), NOON, accounts=(state,), changes=changes)
    await executor.complete_plan(CATALOGUE.build_plan(action, "as told"), seen)
    receipt = await executor.execute(action, KEY)
    assert receipt.applied, receipt.detail
    return await executor.read_lasting_change(KEY)


def require_read_command(command):
    """Check a command against botocore's model, from which the AWS CLI derives its operations and options."""
    program, service, verb, *words = shlex.split(command)
    model = service_model(service)
    (operation,) = (name for name in model.operation_names if xform_name(name, "-") == verb)
    shape = model.operation_model(operation).input_shape
    options = {word.removeprefix("--") for word in words if word.startswith("--")} - {"query", "region"}
    assert (program, operation.startswith(("Describe", "Get", "List"))) == ("aws", True)
    assert {xform_name(name, "-") for name in shape.required_members} <= options
    assert options <= {xform_name(name, "-") for name in shape.members}


def serve_stack(world, type, physical_id, properties, parameters=(), others=()):
    resources = [
        {"LogicalResourceId": logical_id, "PhysicalResourceId": physical, "ResourceType": own_type}
        for logical_id, physical, own_type in (*others, ("Fixed", physical_id, type))
    ]
    stack = {"StackName": "shop", "StackStatus": "UPDATE_COMPLETE", "CreationTime": NOON, "Parameters": [*parameters]}
    stack["LastUpdatedTime"] = NOON + timedelta(seconds=len(world.front.calls))
    entry = {"Type": type, "Properties": properties}
    operations = {
        "DescribeStacks": lambda asked: {"Stacks": [stack]},
        "DescribeStackResources": lambda asked: {
            "StackResources": [
                own | {"Timestamp": NOON, "ResourceStatus": "CREATE_COMPLETE"} for own in resources[:100]
            ]
        },
        "ListStackResources": lambda asked: {
            "StackResourceSummaries": [
                own | {"LastUpdatedTimestamp": NOON, "ResourceStatus": "CREATE_COMPLETE"} for own in resources
            ]
        },
        "GetTemplate": lambda asked: {"TemplateBody": json.dumps({"Resources": {"Fixed": entry}})},
    }
    world.front.serve("cloudformation", operations)
    return stack


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
async def test_only_an_action_that_leaves_a_setting_is_followed(case, world, executor_for):
    resources = case.prepare(world).resources
    executor, action = executor_for(resources), CATALOGUE.action(case.action, SERVICE, case.arguments)
    change = await fix(executor, action, describe_resource(resources, TERRAFORM))
    assert (change is not None) == ((case.type, case.action) in LASTING)
    if change is None:
        return
    assert (change.owner, change.standing, change.needs_person) == (TERRAFORM, "live_only", True)
    assert all(value.before != value.after for value in change.values)
    # The values of a release are not the settings that are looked up in a template.
    settings = RELEASE_SETTINGS[case.type] if change.release_advice else [value.setting for value in change.values]
    assert any(all(map(known.find_path, settings)) for known in STACK_TYPES.values())
    require_read_command(change.check)
    if case.reversible:
        assert (await executor.execute(CATALOGUE.undo(action), KEY + UNDO)).applied
        assert (await executor.read_lasting_change(KEY)).standing == "overwritten"
        assert await executor.read_lasting_change(KEY + UNDO) is None


@pytest.mark.parametrize("case", {case.prepare: case for case in SETTING_CASES}.values(), ids=lambda case: case.name)
async def test_a_restored_setting_has_its_name_and_a_command_that_reads_it(case, world, executor_for):
    changed = case.made(world)
    resources = listing(changed.listed)
    resource = describe_resource(resources, TERRAFORM, changed.resource)
    change = await fix(executor_for(resources), case.action(changed.resource), resource)
    (value,) = change.values
    assert (value.setting, value.before, value.after) == (case.setting, case.current, case.previous or "unset")
    require_read_command(change.check)


@pytest.mark.parametrize("tool", ["", "Terraform", "CloudFormation"])
async def test_without_tags_the_owner_is_the_tool_that_cloudtrail_shows(tool, world, executor_for):
    resources = concurrency(world, 40, 80).resources
    resource = describe_resource(resources, None)
    call = ApiCall(name="PutFunctionConcurrency", resource=resource.id, tool=tool)
    written = Change(at=NOON, service=SERVICE, kind="config", reference="1", summary="changed", call=call)
    action = CATALOGUE.action("scale_out", SERVICE, {"factor": 2})
    change = await fix(executor_for(resources), action, resource, (written,))
    assert (change and (change.owner.tool, change.needs_person)) == ((tool, True) if tool else None)


async def test_a_secret_in_a_parameter_is_hidden(world, executor_for):
    resources = parameter(world).resources
    for password in ("hunter2hunter2", "correct-horse-9"):
        value = f"postgres://shop:{password}@db/shop"
        world.client("ssm").put_parameter(Name=resources.resources[0].name, Value=value, Type="String", Overwrite=True)
    action = CATALOGUE.action("rollback", SERVICE, {"reference": "3"})
    change = await fix(executor_for(resources), action, describe_resource(resources, TERRAFORM))
    assert "@db/shop" in change.values[0].after
    assert not any(password in change.model_dump_json() for password in ("hunter2", "horse"))


async def test_only_a_value_that_the_template_states_counts_as_in_the_code(world, executor_for):
    resources = concurrency(world, 40, 80).resources
    executor, action = executor_for(resources), CATALOGUE.action("scale_out", SERVICE, {"factor": 2})
    function = "AWS::Lambda::Function", world.name

    async def read(value, **more):
        serve_stack(world, *function, {"ReservedConcurrentExecutions": value}, **more)
        change = await executor.read_lasting_change(KEY)
        return change.standing, change.needs_person

    serve_stack(world, *function, {})
    change = await fix(executor, action, describe_resource(resources, STACK))
    assert (change.needs_person, change.location) == (True, "logical ID Fixed")
    assert "leaves out or computes ReservedConcurrentExecutions" in change.evidence
    assert await read(40) == ("live_only", False)
    assert await read(80) == ("in_code", False)
    assert await read({"Fn::If": ["IsLarge", 80, 40]}) == ("live_only", True)
    assert await read("{{resolve:ssm:concurrency}}") == ("live_only", True)
    from_ssm = {"ParameterKey": "Limit", "ParameterValue": "/limit", "ResolvedValue": "80"}
    assert await read({"Ref": "Limit"}, parameters=[from_ssm]) == ("in_code", False)
    no_echo = {"ParameterKey": "Limit", "ParameterValue": "****"}
    assert await read({"Ref": "Limit"}, parameters=[no_echo]) == ("live_only", True)
    others = [(f"Other{number}", f"{world.name}-{number}", function[0]) for number in range(100)]
    assert await read(80, others=others) == ("in_code", False)

    serve_stack(world, *function, {"ReservedConcurrentExecutions": 80})["StackStatus"] = "UPDATE_IN_PROGRESS"
    assert (await executor.read_lasting_change(KEY)).standing == "live_only"
    serve_stack(world, function[0], "another-function", {"ReservedConcurrentExecutions": 80})
    change = await executor.read_lasting_change(KEY)
    assert (change.standing, change.needs_person, change.location) == ("live_only", True, "")


async def test_a_task_definition_is_recognised_by_its_content(world, executor_for):
    service = Service(world)
    service.release("1")
    faulty, _ = service.release("2")
    executor, service_arn = executor_for(list_service()), arn("ecs", "service/prod/checkout")
    resource = Resource(kind="ecs_service", id=service_arn, name="checkout", managed_by=STACK)
    plan = await plan_fix(executor, service.reference, resources=(resource,))
    assert (await executor.execute(plan.action, KEY)).applied

    async def read(definition):
        deployed = [("Definition", definition, "AWS::ECS::TaskDefinition")]
        serve_stack(world, "AWS::ECS::Service", service_arn, {"TaskDefinition": {"Ref": "Definition"}}, others=deployed)
        return (await executor.read_lasting_change(KEY)).standing

    assert await read(faulty) == "live_only"
    for tag, standing in (("1", "in_code"), ("2", "overwritten")):
        service.deploy(service.register(tag))
        assert await read(service.definition) == standing
    assert await read(service.release("3")[0]) == "replaced"


async def roll_back_copy(service, executor_for, good):
    """Roll back to a definition that Terraform has deregistered, and return the executor."""
    service.ecs.deregister_task_definition(taskDefinition=good)
    executor, service_arn = executor_for(list_service(**COPIES)), arn("ecs", "service/prod/checkout")
    resource = Resource(kind="ecs_service", id=service_arn, name="checkout", managed_by=TERRAFORM)
    plan = await plan_fix(executor, service.reference, resources=(resource,))
    assert (await executor.execute(plan.action, KEY)).applied
    return executor


async def test_the_brief_of_an_ecs_rollback_has_what_differs_between_the_definitions(world, executor_for):
    service = Service(world)
    good, digest = service.release("1.0")
    service.release("1.1", PASSWORD="hunter2hunter2")
    executor = await roll_back_copy(service, executor_for, good)
    change = await executor.read_lasting_change(KEY)
    revisions = f"as in task definition {world.name}:2", f"as in task definition {world.name}:1"
    assert [(value.setting, value.before, value.after) for value in change.values] == [
        ("image of container app", f"{service.repository}:1.1", f"{service.repository}:1.0"),
        ("container and task settings", *revisions),
    ]
    brief = write_brief(SERVICE, [change], "", None)
    assert ("Do not pin the service" in brief, digest in brief, "hunter2" in brief) == (True, True, False)
    assert "The release can have a new number." in brief

    world.front.trouble("ecs:DescribeTaskDefinition", "deny", times=99)
    (value,) = (await executor.read_lasting_change(KEY)).values
    assert (value.setting, value.before, value.after) == ("images and settings", *revisions)


async def test_the_brief_has_the_digests_of_an_overwritten_tag(world, executor_for):
    service = Service(world)
    good, digest = service.release("latest")
    service.release("latest")
    executor = await roll_back_copy(service, executor_for, good)
    (value,) = (await executor.read_lasting_change(KEY)).values
    assert (value.before, value.after) == (f"{service.repository}:latest", f"{service.repository}@{digest}")


async def test_the_brief_of_an_alias_asks_for_the_earlier_code_and_not_for_a_pinned_version(world, executor_for):
    resources = alias(world).resources
    action = CATALOGUE.action("rollback", SERVICE, {"reference": "2"})
    change = await fix(executor_for(resources), action, describe_resource(resources, TERRAFORM))
    (value,) = change.values
    assert (value.setting, value.before, value.after) == ("code and settings", "as in version 2", "as in version 1")
    assert "Do not pin the alias live" in write_brief(SERVICE, [change], "", None)


def test_every_setting_has_a_command_that_reads_it():
    checks = tomllib.loads(Path(lasting.__file__).with_suffix(".toml").read_text())["checks"]
    assert all(checks.keys() & dict(group.reads) for group in load_setting_groups().values())
    for call, check in checks.items():
        require_read_command(f"aws {check}")
        assert check.startswith(f"{call.partition(':')[0]} ")


@pytest.mark.usefixtures("long_computation")
def test_each_listed_property_is_in_the_schema_of_its_type():
    for name, known in STACK_TYPES.items():
        schema = PROVIDER_SCHEMA_MANAGER.get_resource_schema("us-east-1", name).schema
        for setting in (*known.same, *known.paths):
            path = known.find_path(setting.replace("*", "part"))
            first, *nested = re.sub(r"\[.*\]", "", path).split(".")
            assert first in schema["properties"], (name, path)
            assert all(f'"{word}"' in json.dumps(schema) for word in nested), (name, path)
