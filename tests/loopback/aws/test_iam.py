"""An independent simulator judges the template's roles. test_operations.py checks that the catalogue has every call."""

import json
from dataclasses import replace

import pytest
from pydantic import TypeAdapter

from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.settings import AwsSetting, load_setting_groups
from incident_commander.platforms.aws.actions.permissions import build_session_policy
from incident_commander.platforms.aws.actions.resources import AnyResource
from incident_commander.platforms.aws.actions.tagged.scope import TAGGED_ACTIONS
from incident_commander.platforms.aws.connecting.options import OPTIONAL_PARTS
from incident_commander.platforms.aws.connecting.template import build_stack_template
from incident_commander.platforms.aws.telemetry.permissions import READING
from tests.loopback.iam_simulator import Request, simulate
from tests.platforms.aws.templates import ACCOUNT, REGION, list_policies, resolve
from tests.platforms.aws.test_template import TASK_ROLE, build_options

from .cases import CATALOGUE

pytestmark = pytest.mark.loopback
TAGGED = {"aws:ResourceTag/incident-commander": "allowed"}
TO_ECS = {"iam:PassedToService": "ecs-tasks.amazonaws.com"}
MAX_SESSION_POLICY_CHARACTERS = 2048
EVERYTHING = build_options(task_roles=(TASK_ROLE,))
LEAST = replace(EVERYTHING, instances=None, parts=(), task_roles=())


def arn(service, path, account=ACCOUNT):
    return f"arn:aws:{service}:{REGION}:{account}:{path}"


FUNCTION, TARGETS = arn("lambda", "function:cart"), arn("elasticloadbalancing", "targetgroup/cart/73e2d6bc24d8a067")
GROUP = "autoScalingGroup:930d940e-891e-4781-a11a-7b0acd480f03:autoScalingGroupName/cart"
RESOURCES = {
    "ecs_service": (arn("ecs", "service/prod/cart"), {"cluster": "prod", "max_count": 9}),
    "auto_scaling_group": (arn("autoscaling", GROUP), {"max_count": 9}),
    "lambda_function": (FUNCTION, {"usual_concurrency": 4, "max_concurrency": 8}),
    "lambda_alias": (FUNCTION, {"function": "cart", "name": "live"}),
    "rds_instance": (arn("rds", "db:cart"), {"max_gib": 50}),
    "aurora_cluster": (arn("rds", "cluster:cart"), {}),
    "elasticache_group": (arn("elasticache", "replicationgroup:cart"), {}),
    "event_rule": (arn("events", "rule/cart"), {}),
    "dynamodb_table": (arn("dynamodb", "table/cart"), {"max_count": 9}),
    "load_balancer": (arn("elasticloadbalancing", "loadbalancer/app/cart/50dc6c495c0c9188"), {}),
    "target_group": (TARGETS, {}),
    "sqs_queue": (arn("sqs", "cart"), {}),
    "kinesis_stream": (arn("kinesis", "stream/cart"), {}),
    "rest_api": (arn("apigateway", "/restapis/a1b2c3d4e5/stages/prod", ""), {"api_id": "a1b2c3d4e5"}),
    "http_api": (arn("apigateway", "/apis/f6g7h8i9j0/stages/prod", ""), {"name": "f6g7h8i9j0"}),
    "rds_proxy": (arn("rds", "db-proxy:prx-0123abcd"), {}),
    "opensearch_domain": (arn("es", "domain/cart"), {}),
    "efs_file_system": (arn("elasticfilesystem", "file-system/fs-0123abcd"), {"name": "fs-0123abcd"}),
    "ec2_instance": (arn("ec2", "instance/i-0123abcd"), {"name": "i-0123abcd"}),
}
"""The ARN on which AWS authorises a change of each type of resource, and the fields of its entry."""
PARTS = {
    "application-autoscaling:": arn("application-autoscaling", "scalable-target/0ec5a1b2c3d4"),
    "elasticloadbalancing:ModifyTargetGroup": TARGETS,
    "lambda:UpdateEventSourceMapping": arn("lambda", "event-source-mapping:14e0db71-5d35-4eb5-b481-8945cf9d10c2"),
    "lambda:PutProvisionedConcurrencyConfig": f"{FUNCTION}:live",
    "rds:ModifyDBParameterGroup": arn("rds", "pg:cart"),
    "rds:ModifyDBProxyTargetGroup": arn("rds", "target-group:prx-tg-0123abcd"),
    "network_load_balancer": arn("elasticloadbalancing", "loadbalancer/net/cart/50dc6c495c0c9188"),
    "usage_plan": arn("apigateway", "/usageplans/k1l2m3", ""),
}
"""The other ARNs that settings are changed on, by the start of the call or by the group of settings."""
NOT_JUDGED = {
    # The simulator cannot tell an alias from a version, and does not recognise the stage of an HTTP API.
    ("lambda:PutProvisionedConcurrencyConfig", f"{FUNCTION}:live", "multiple.resource.types"),
    ("lambda:DeleteProvisionedConcurrencyConfig", f"{FUNCTION}:live", "multiple.resource.types"),
    ("apigateway:PATCH", RESOURCES["http_api"][0], "no.resource.types"),
    # AWS's reference has no resource type for these calls. If that is right, AWS refuses them to the role.
    ("kinesis:UpdateShardCount", RESOURCES["kinesis_stream"][0], "must.use.wildcard"),
    ("kinesis:UpdateStreamMode", RESOURCES["kinesis_stream"][0], "must.use.wildcard"),
}
"""The writes for which the simulator gives an error instead of a decision."""


def caller(options, role):
    """Return a function that builds a request of one of a template's roles."""
    template = build_stack_template(options)
    template = resolve(template, template)
    session = f"arn:aws:sts::{ACCOUNT}:assumed-role/{template['Resources'][role]['Properties']['RoleName']}/session"
    policies = list_policies(template, role)
    return lambda action, resource, context=(), **more: Request(
        action, resource, session, policies, dict(context), **more
    )


def find_wrong(allowed=(), refused=()):
    """Return the requests on which the simulator decides otherwise, with its decisions."""
    expected = ["Allowed"] * len(allowed) + ["ImplicitlyDenied"] * len(refused)
    decided = zip([*allowed, *refused], simulate([*allowed, *refused], ACCOUNT), expected, strict=True)
    return [(request, decision) for request, decision, wanted in decided if decision != wanted]


def fit_resources(requests):
    """Return the requests, with `*` as the resource of each call that is not made on that type of resource."""
    decided = zip(requests, simulate(requests, ACCOUNT), strict=True)
    return [
        replace(request, resource="*") if decision.startswith("Error") else request for request, decision in decided
    ]


def list_fixes():
    """Yield the calls of each fix of a tagged resource, with the ARN that they change and the session's policy."""
    account = AwsAccount(id=ACCOUNT, region=REGION)
    for kind, names in TAGGED_ACTIONS.items():
        own, fields = RESOURCES[kind]
        resource = TypeAdapter(AnyResource).validate_python(
            {"service": "cart", "type": kind, "name": "cart", "actions": names, **fields}
        )
        fixes = [(CATALOGUE[name].on[kind], own, name, {}) for name in names if kind in CATALOGUE[name].on]
        for name, group in load_setting_groups().items():
            if kind in group.listed:
                target = next((PARTS[key] for key in PARTS if key == name or group.means.call.startswith(key)), own)
                setting = AwsSetting(group, "live" if group.of_part else "", next(iter(group.changes)))
                fixes.append((group.means, target, "change_resource", {"resource": target, "setting": setting.written}))
        for means, target, name, arguments in fixes:
            policy = build_session_policy(
                Action(name=name, target="cart", arguments=arguments), resource, account, CATALOGUE
            )
            assert len(policy) <= MAX_SESSION_POLICY_CHARACTERS
            yield means, target, json.loads(policy)


def test_every_fix_is_allowed_in_its_session_and_only_with_the_tag():
    act, read = caller(LEAST, "ActingRole"), caller(EVERYTHING, "ReadingRole")
    reads, allowed, refused = [], [], []
    of_trigger = {"lambda:FunctionArn": FUNCTION}
    for means, target, policy in list_fixes():
        reads += (act(call, target, session_policy=policy) for call in means.reads)
        for call in dict.fromkeys((means.call, *means.back)):
            allowed.append(act(call, target, TAGGED | of_trigger, session_policy=policy))
            other_value = dict.fromkeys(TAGGED, "no")
            refused += [act(call, target, of_trigger), act(call, target, other_value), read(call, target, TAGGED)]
    assert {"ecs:UpdateService", "lambda:UpdateAlias"} <= {request.action for request in allowed}
    refused = list({(request.principal, repr(request)): request for request in refused}.values())
    wrong = find_wrong(allowed + fit_resources(reads), refused)
    assert {(request.action, request.resource, decision) for request, decision in wrong} == {
        (call, target, f'Error: {{"message":"{error}"}}') for call, target, error in NOT_JUDGED
    }


def test_the_session_of_a_fix_cannot_change_another_tagged_resource():
    act = caller(EVERYTHING, "ActingRole")
    policy = next(policy for means, _, policy in list_fixes() if means.call == "ecs:UpdateService")
    others = [("ecs:UpdateService", arn("ecs", "service/prod/search")), ("lambda:PutFunctionConcurrency", FUNCTION)]
    in_session = [act(*call, TAGGED, session_policy=policy) for call in others]
    assert find_wrong([act(*call, TAGGED) for call in others], in_session) == []


def test_a_rollback_passes_only_the_named_task_roles_and_only_to_ecs():
    act = caller(EVERYTHING, "ActingRole")
    policy = next(policy for means, _, policy in list_fixes() if "iam:PassRole" in means.also)
    refused = [
        act("iam:PassRole", f"arn:aws:iam::{ACCOUNT}:role/Admin", TO_ECS),
        act("iam:PassRole", TASK_ROLE, {"iam:PassedToService": "lambda.amazonaws.com"}),
        caller(LEAST, "ActingRole")("iam:PassRole", TASK_ROLE, TO_ECS),
        act("ecs:TagResource", RESOURCES["ecs_service"][0]),
        act("lambda:UpdateFunctionCode", FUNCTION, TAGGED),
    ]
    assert find_wrong([act("iam:PassRole", TASK_ROLE, TO_ECS, session_policy=policy)], refused) == []


def test_the_reading_role_reads_telemetry_and_only_its_own_queue():
    read, queue = caller(EVERYTHING, "ReadingRole"), arn("sqs", "IncidentCommander-Alerts")
    receiving = ("sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:ChangeMessageVisibility")
    allowed = [
        *(read(call, "*") for call in READING.actions),
        *(read(call, queue) for call in (*receiving, "sqs:GetQueueAttributes")),
        read("apigateway:GET", RESOURCES["rest_api"][0]),
        read("iam:SimulatePrincipalPolicy", f"arn:aws:iam::{ACCOUNT}:role/IncidentCommander-{REGION}-Act"),
    ]
    refused = [
        *(read(call, arn("sqs", "orders")) for call in receiving),
        *(caller(LEAST, "ReadingRole")(call, queue) for call in receiving),
        read("sqs:SendMessage", queue),
        read("apigateway:GET", arn("apigateway", "/apikeys", "")),
    ]
    assert find_wrong(allowed, refused) == []


def test_an_option_that_is_off_grants_none_of_its_writes():
    assert len(EVERYTHING.parts) == 1 + len(OPTIONAL_PARTS)
    allowed, refused = [], []
    for part in EVERYTHING.all_parts:
        others = tuple(other for other in EVERYTHING.parts if other is not part)
        off = replace(
            EVERYTHING, parts=others, instances=None if part is EVERYTHING.instances else EVERYTHING.instances
        )
        for role, statements in (("ReadingRole", part.reading), ("ActingRole", part.acting)):
            writes = [write for statement in statements for write in list_example_writes(statement)]
            allowed += (caller(EVERYTHING, role)(*write) for write in writes)
            refused += (caller(off, role)(*write) for write in writes)
    assert {"ecs:RegisterTaskDefinition", "ssm:SendCommand"} <= {request.action for request in allowed}
    assert find_wrong(allowed, refused) == []


def list_example_writes(statement):
    """Yield a call, an ARN and a context that meet a statement, for each of its writes."""
    context = {key: values[0] for keys in statement.condition.values() for key, values in keys.items()}
    for call in statement.actions:
        if not call.partition(":")[2].startswith(("Describe", "Get", "List")):
            example = resolve({"Fn::Sub": statement.resources[0]}, {})
            resource = example.replace("task-definition/*", "task-definition/cart:7").replace("*", "example")
            yield call, "*" if example == "*" else resource, context


@pytest.mark.parametrize("role", ["ReadingRole", "ActingRole"])
def test_a_role_trusts_only_the_server_with_the_external_id_and_the_tags_of_pod_identity(role):
    template = build_stack_template(LEAST)
    properties = resolve(template["Resources"][role]["Properties"], template)
    own = f"arn:aws:iam::{ACCOUNT}:role/{properties['RoleName']}"

    def ask(action, context, principal=LEAST.identity):
        return Request(action, own, principal, [], context, resource_policy=properties["AssumeRolePolicyDocument"])

    allowed = [
        ask("sts:AssumeRole", {"sts:ExternalId": "an-id"}),
        ask("sts:TagSession", {"aws:TagKeys": ["eks-cluster-arn", "kubernetes-pod-uid"]}),
    ]
    refused = [
        ask("sts:AssumeRole", {}),
        ask("sts:AssumeRole", {"sts:ExternalId": "another"}),
        ask("sts:AssumeRole", {"sts:ExternalId": "an-id"}, f"arn:aws:iam::{ACCOUNT}:role/stranger"),
        ask("sts:TagSession", {"aws:TagKeys": ["admin"]}),
    ]
    assert find_wrong(allowed, refused) == []
