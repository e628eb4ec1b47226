"""A rollback finds what really ran when it is planned, and deploys exactly that, or says why it cannot."""

import json
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.aws.account import AccountSnapshot, ApiCall, Edit, Resource
from incident_commander.core.aws.sdk import Aws
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.ports import ActionFailed, OutcomeUnknown
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Change, Observations, Window
from incident_commander.core.texts.wording import describe_plan
from incident_commander.fixes.completion import complete_plan
from incident_commander.platforms.aws.actions import UNDO, ResourcesFile
from incident_commander.platforms.aws.actions.operations.task_definitions import SET_BY_ECS
from incident_commander.platforms.aws.permissions import build_aws_statements
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.fixes.sites import says

from .cases import ACCOUNT, CATALOGUE, SERVICE, alias, pack_code, refreshed_group
from .client import REGION
from .conftest import LIMITS
from .protocol import Refusal, service_model
from .test_sessions import CREDENTIALS

pytestmark = pytest.mark.loopback
KEY = "inc-1/1/0123456789abcdef"
BEGAN = datetime(2026, 11, 24, 12, tzinfo=UTC)
REGISTER = "ecs:RegisterTaskDefinition"
COPIES = {"stack_options": ["task_definition_copies"]}
TASK_ROLE = f"arn:aws:iam::{ACCOUNT}:role/task"


class Service:
    """The ECS service prod/checkout. Its task definitions and images are moto's, and it refuses what ECS refuses."""

    def __init__(self, world):
        self.world, self.ecs, self.ecr = world, world.client("ecs"), world.client("ecr")
        self.ecr.create_repository(repositoryName=world.name)
        self.repository = f"{ACCOUNT}.dkr.ecr.{REGION}.amazonaws.com/{world.name}"
        self.deployments, self.pushed, self.has_history = [], 0, True
        operations = {
            "DescribeServices": lambda asked: {"services": [self.describe()]},
            "UpdateService": lambda asked: self.deploy(asked["taskDefinition"]) or {},
            "ListServiceDeployments": self.list_deployments,
            "DescribeServiceRevisions": self.describe_revisions,
            "ListTasks": lambda asked: {"taskArns": ["task"] if asked["desiredStatus"] == "STOPPED" else []},
            "DescribeTasks": self.describe_tasks,
        }
        world.front.serve("ecs", operations)

    def push(self, tag):
        self.pushed += 1
        layers = [{"size": 1, "digest": f"sha256:{self.pushed:064x}"}]
        manifest = {"mediaType": "application/vnd.docker.distribution.manifest.v2+json", "layers": layers}
        for name in (f"build-{self.pushed}", tag):  # Unlike ECR, moto deletes an image that loses its only tag.
            image = self.ecr.put_image(
                repositoryName=self.world.name, imageTag=name, imageManifest=json.dumps(manifest)
            )
        return image["image"]["imageId"]["imageDigest"]

    def register(self, tag, sidecar="", **variables):
        environment = [{"name": name, "value": value} for name, value in {"POOL": "5", **variables}.items()]
        containers = [{"name": "app", "image": f"{self.repository}:{tag}", "memory": 64, "environment": environment}]
        containers += [{"name": "logs", "image": f"{self.repository}:{sidecar}", "memory": 8}] if sidecar else []
        registered = self.ecs.register_task_definition(
            family=self.world.name,
            containerDefinitions=containers,
            taskRoleArn=TASK_ROLE,
            tags=[{"key": "team", "value": "shop"}],
        )
        return registered["taskDefinition"]["taskDefinitionArn"]

    def release(self, tag, **settings):
        digest = self.push(tag)
        self.deploy(self.register(tag, **settings))
        return self.definition, digest

    def deploy(self, arn, status="SUCCESSFUL"):
        definition = self.read(arn)
        if definition["status"] != "ACTIVE":
            raise Refusal("ClientException", "TaskDefinition is inactive", 400)
        digests = {own["name"]: self.resolve(own["image"]) for own in definition["containerDefinitions"]}
        self.deployments.append({"definition": arn, "digests": digests, "status": status})

    def resolve(self, image):
        if "@" in image:
            return image.partition("@")[2]
        asked = {"repositoryName": self.world.name, "imageIds": [{"imageTag": image.rpartition(":")[2]}]}
        return self.ecr.describe_images(**asked)["imageDetails"][0]["imageDigest"]

    def read(self, arn):
        return self.ecs.describe_task_definition(taskDefinition=arn)["taskDefinition"]

    def read_content(self, arn):
        return {key: value for key, value in self.read(arn).items() if key not in SET_BY_ECS}

    @property
    def definition(self):
        return self.deployments[-1]["definition"]

    @property
    def digest(self):
        return self.deployments[-1]["digests"]["app"]

    @property
    def reference(self):
        return f"ecs-svc/{len(self.deployments) - 1}"

    def describe(self):
        primary = {"id": self.reference, "status": "PRIMARY", "taskDefinition": self.definition}
        primary |= {"rolloutState": "COMPLETED", "createdAt": BEGAN + timedelta(hours=len(self.deployments) - 1)}
        counts = {"desiredCount": 2, "runningCount": 2}
        return {"status": "ACTIVE", "taskDefinition": self.definition, "deployments": [primary], **counts}

    def list_deployments(self, asked):
        listed = [
            {
                "targetServiceRevisionArn": f"revision/{n}",
                "createdAt": BEGAN + timedelta(hours=n),
                "status": d["status"],
            }
            for n, d in enumerate(self.deployments if self.has_history else ())
        ]
        return {"serviceDeployments": listed[::-1]}

    def describe_revisions(self, asked):
        revisions = []
        for arn in asked["serviceRevisionArns"]:
            ran = self.deployments[int(arn.rpartition("/")[2])]
            images = [{"containerName": name, "imageDigest": digest} for name, digest in ran["digests"].items()]
            revisions.append(
                {"serviceRevisionArn": arn, "taskDefinition": ran["definition"], "containerImages": images}
            )
        return {"serviceRevisions": revisions}

    def describe_tasks(self, asked):
        number = max(0, len(self.deployments) - 2)
        ran = self.deployments[number]
        task = {
            "taskDefinitionArn": ran["definition"],
            "startedBy": f"ecs-svc/{number}",
            "createdAt": BEGAN + timedelta(hours=number),
            "stoppedReason": f"Scaling activity initiated by (deployment {self.reference})",
            "containers": [{"name": name, "imageDigest": digest} for name, digest in ran["digests"].items()],
        }
        return {"tasks": [task]}


def list_resource(resource, **account):
    accounts = {"shop": {"id": ACCOUNT, "region": REGION, **account}}
    return ResourcesFile.model_validate({"accounts": accounts, "resources": [{"service": SERVICE, **resource}]})


def list_service(**account):
    return list_resource({"type": "ecs_service", "cluster": "prod", "name": "checkout", "max_count": 4}, **account)


async def plan_fix(executor, reference, changes=(), resources=(), name="rollback"):
    """Return the completed plan, as it is read back from the ledger."""
    action = CATALOGUE.action(name, SERVICE, {"reference": reference} if reference else {})
    state = AccountSnapshot(ACCOUNT, REGION, BEGAN, resources)
    seen = Observations(Window(start=BEGAN, end=BEGAN + timedelta(days=1)), BEGAN, changes=changes, accounts=(state,))
    environment = replace(build_live_environment(says("allow")), executor=executor, offers=executor.offers)
    plan = await complete_plan(CATALOGUE.build_plan(action, "as told"), seen, environment)
    stored = Plan.model_validate_json(plan.model_dump_json())
    assert (stored, stored.digest) == (plan, plan.digest)
    return stored


@pytest.fixture
def service(world):
    return Service(world)


async def test_an_active_definition_is_deployed_itself_and_a_failed_deployment_is_skipped(service, executor_for):
    good, digest = service.release("1.0")
    service.push("1.1")
    service.deploy(service.register("1.1"), "STOPPED")
    service.release("1.2")
    executor = executor_for(list_service())
    plan = await plan_fix(executor, service.reference)
    name = service.world.name
    assert describe_plan(plan) == f"Roll back checkout to task definition {name}:1"
    assert plan.warnings == (f"The container app returns to the image {name}@{digest[:19]}, which ran as {name}:1.0.",)
    assert (await executor.execute(plan.action, KEY)).applied
    assert (service.definition, REGISTER in service.world.front.calls) == (good, False)


async def test_an_inactive_definition_is_copied_and_so_is_the_one_of_the_undo(service, executor_for):
    good, digest = service.release("1.0", FLAG="off")
    bad, bad_digest = service.release("1.1")
    service.ecs.deregister_task_definition(taskDefinition=good)
    executor = executor_for(list_service(**COPIES))
    plan = await plan_fix(executor, service.reference)
    assert "is deregistered, so a copy of it is registered and deployed." in plan.warnings[1]
    assert (await executor.execute(plan.action, KEY)).applied
    expected = service.read_content(good)
    expected["containerDefinitions"][0]["image"] = f"{service.repository}@{digest}"
    assert service.read_content(service.definition) == expected
    tags = service.ecs.describe_task_definition(taskDefinition=service.definition, include=["TAGS"])["tags"]
    assert tags == [{"key": "team", "value": "shop"}]
    assert await executor.find_outside_change(KEY) is None

    service.ecs.deregister_task_definition(taskDefinition=bad)
    assert (await executor.execute(plan.undo, KEY + UNDO)).applied
    assert (service.read_content(service.definition), service.digest) == (service.read_content(bad), bad_digest)


@pytest.mark.parametrize("has_history", [True, False])
@pytest.mark.parametrize("is_forced", [True, False])
async def test_an_overwritten_tag_is_pinned_to_the_image_that_ran(service, executor_for, is_forced, has_history):
    service.release("latest", POOL="1")
    good, digest = service.release("latest")
    service.push("latest")
    service.deploy(good if is_forced else service.register("latest"))
    service.has_history = has_history
    executor = executor_for(list_service(**COPIES))
    plan = await plan_fix(executor, service.reference)
    assert plan.action.earlier_release.id == good, plan.action.obstacle
    assert "has an image tag that was overwritten" in plan.warnings[1]
    assert (await executor.execute(plan.action, KEY)).applied
    assert service.digest == digest


def record_deployment(service, seconds_late):
    """Return CloudTrail's record of the newest deployment, whose time is not exactly that of the deployment."""
    at = BEGAN + timedelta(hours=len(service.deployments) - 1, seconds=seconds_late)
    call = ApiCall(name="UpdateService")
    return Change(at=at, service=SERVICE, kind="deploy", reference="event-1", summary="", call=call)


@pytest.mark.parametrize("seconds_late", [-1, 1])
@pytest.mark.parametrize("is_restarted", [False, True])
async def test_a_fault_that_is_deployed_again_is_rolled_back_to_the_copy(
    service, executor_for, is_restarted, seconds_late
):
    good, digest = service.release("1.0")
    service.release("1.1")
    service.ecs.deregister_task_definition(taskDefinition=good)
    executor = executor_for(list_service(**COPIES))
    assert (await executor.execute((await plan_fix(executor, service.reference)).action, KEY)).applied
    copy = service.definition
    service.deploy(service.register("1.1"))
    change = record_deployment(service, seconds_late)
    if is_restarted:
        service.deploy(service.definition)
    plan = await plan_fix(executor, change.reference, (change,))
    assert plan.action.earlier_release.id == copy, plan.action.obstacle
    assert (await executor.execute(plan.action, "inc-1/2/0123456789abcdef")).applied
    assert (service.definition, service.digest) == (copy, digest)


async def test_a_deployment_that_is_listed_under_two_numbers_is_not_its_own_earlier_release(service, executor_for):
    good, _ = service.release("1.0")
    service.release("1.1")
    described = service.describe()
    described["deployments"][0]["id"] = "ecs-svc/another-number"
    service.describe = lambda: described
    plan = await plan_fix(executor_for(list_service()), "event-1", (record_deployment(service, 1),))
    assert plan.action.earlier_release.id == good, plan.action.obstacle


async def test_a_sidecar_whose_tag_has_moved_does_not_require_a_copy(service, executor_for):
    service.push("stable")
    good, _ = service.release("1.0", sidecar="stable")
    service.push("stable")
    service.release("1.1", sidecar="stable")
    executor = executor_for(list_service())
    plan = await plan_fix(executor, service.reference)
    assert plan.warnings[1] == f"The container logs gets whichever image has the tag {service.world.name}:stable now."
    assert (await executor.execute(plan.action, KEY)).applied
    assert service.definition == good


@pytest.mark.parametrize(("call", "trouble"), [(REGISTER, "drop_after"), ("ecs:UpdateService", "drop_before")])
async def test_an_interrupted_rollback_registers_only_one_copy(service, executor_for, call, trouble):
    good, digest = service.release("1.0")
    service.release("1.1")
    service.ecs.deregister_task_definition(taskDefinition=good)
    plan = await plan_fix(executor_for(list_service(**COPIES)), service.reference)
    service.world.front.trouble(call, trouble)
    with pytest.raises(OutcomeUnknown):
        await executor_for(list_service(**COPIES)).execute(plan.action, KEY)
    assert (await executor_for(list_service(**COPIES)).execute(plan.action, KEY)).applied
    assert (service.digest, service.world.front.carried_out.count(REGISTER)) == (digest, 1)


async def test_a_tag_that_moves_after_the_approval_does_not_change_what_is_deployed(service, executor_for):
    _, digest = service.release("1.0")
    service.release("1.1")
    executor = executor_for(list_service(**COPIES))
    plan = await plan_fix(executor, service.reference)
    service.push("1.0")
    assert (await executor.execute(plan.action, KEY)).applied
    assert service.digest == digest


async def test_a_release_after_the_approval_is_not_overwritten(service, executor_for):
    service.release("1.0")
    service.release("1.1")
    executor = executor_for(list_service())
    plan = await plan_fix(executor, service.reference)
    corrected, _ = service.release("1.2")
    with pytest.raises(ActionFailed, match="was deployed again after this rollback was planned"):
        await executor.execute(plan.action, KEY)
    assert service.definition == corrected


@pytest.mark.parametrize(
    ("history", "reason"),
    [
        ("deleted", ":1 was deleted. Deploy the earlier code again from your pipeline."),
        ("expired", "is no longer in ECR. Deploy the earlier code again from your pipeline."),
        ("deregistered", 'Add `stack_options = ["task_definition_copies"]` to the account'),
        ("restarted", "already runs the same settings as the earlier task definition"),
        ("unreadable", "its earlier release could not be read: ecs:ListServiceDeployments"),
    ],
)
async def test_an_impossible_rollback_says_why_and_never_runs(service, executor_for, history, reason):
    good, digest = service.release("1.0")
    bad, _ = service.release("1.1")
    if history in ("deleted", "deregistered"):
        service.ecs.deregister_task_definition(taskDefinition=good)
    if history == "deleted":
        service.ecs.delete_task_definitions(taskDefinitions=[good])
    elif history == "expired":
        service.ecr.batch_delete_image(repositoryName=service.world.name, imageIds=[{"imageDigest": digest}])
    elif history == "restarted":
        service.deploy(bad)
    elif history == "unreadable":
        service.world.front.trouble("ecs:ListServiceDeployments", "deny")
    executor = executor_for(list_service())
    plan = await plan_fix(executor, service.reference)
    assert plan.action.obstacle.startswith("checkout cannot be rolled back, because ")
    assert reason in plan.action.obstacle
    with pytest.raises(ActionFailed, match="cannot be rolled back"):
        await executor.execute(plan.action, KEY)
    assert service.definition == bad


async def test_a_role_without_the_new_reads_still_rolls_back(service, executor_for):
    good, _ = service.release("1.0")
    bad, _ = service.release("1.1")
    for call in CATALOGUE["rollback"].on["ecs_service"].optional:
        service.world.front.trouble(call, "deny", times=99)
    executor = executor_for(list_service(read=False))
    plan = await plan_fix(executor, service.reference)
    assert "were not checked" in plan.warnings[0]
    assert ((await executor.execute(plan.action, KEY)).applied, service.definition) == (True, good)
    assert ((await executor.execute(plan.undo, KEY + UNDO)).applied, service.definition) == (True, bad)


@pytest.mark.parametrize(
    ("denied", "options", "reason"),
    [
        ("", {}, ""),
        (REGISTER, {}, "the role is not allowed to register one"),
        (REGISTER, COPIES, f"IAM does not allow {REGISTER}"),
        ("iam:PassRole", COPIES, "IAM does not allow iam:PassRole"),
    ],
)
async def test_iam_is_asked_before_a_person_is(service, executor_for, denied, options, reason):
    good, _ = service.release("1.0")
    service.release("1.1")
    service.ecs.deregister_task_definition(taskDefinition=good)
    policies = []

    def assume_role(asked):
        policies.append(asked.get("Policy", ""))
        return {"Credentials": CREDENTIALS | {"Expiration": datetime(2100, 1, 1, tzinfo=UTC)}}

    def simulate(asked):
        (call,) = asked["ActionNames"]
        decision = "implicitDeny" if call == denied else "allowed"
        return {"EvaluationResults": [{"EvalActionName": call, "EvalDecision": decision}]}

    service.world.front.serve("sts", {"AssumeRole": assume_role})
    service.world.front.serve("iam", {"SimulatePrincipalPolicy": simulate})
    resources = list_service(role=f"arn:aws:iam::{ACCOUNT}:role/fixer", **options)
    with closing(Aws(REGION, LIMITS, resources.accounts["shop"])) as aws:
        plan = await plan_fix(executor_for(resources, by=aws), service.reference)
    assert reason in plan.action.obstacle if reason else plan.action.earlier_release.is_copy
    (session,) = filter(None, policies)
    allowed = {call for statement in json.loads(session)["Statement"] for call in statement["Action"]}
    assert allowed >= {REGISTER, "ecs:TagResource", "ecr:DescribeImages"}
    assert len(session) < 2048  # the limit of STS


@pytest.mark.parametrize("follows_remedy", [False, True])
def test_the_printed_policy_allows_copies_only_with_the_option(follows_remedy):
    resources = list_service(**(COPIES if follows_remedy else {})).updated({"live": ("rollback",)})
    statements = build_aws_statements(Settings(), resources, {None}, "shop")
    assert any(REGISTER in statement.actions for statement in statements) is follows_remedy


def test_a_copy_has_every_field_that_ecs_accepts():
    model = service_model("ecs")
    accepted = model.operation_model("RegisterTaskDefinition").input_shape.members.keys() - {"tags"}
    assert model.shape_for("TaskDefinition").members.keys() - SET_BY_ECS == accepted


@pytest.fixture
def function(world):
    """A function whose alias went from version 2 to version 4. Version 3 has never been live."""
    prepared, client = alias(world), world.client("lambda")
    for version in (3, 4):
        client.update_function_code(FunctionName=world.name, ZipFile=pack_code(version))
        client.publish_version(FunctionName=world.name)
    client.update_alias(FunctionName=world.name, Name="live", FunctionVersion="4")
    return prepared


def record_alias(world, source):
    """Return the changes and the resources of the telemetry, which knows the earlier version from one source."""
    edit = Edit(setting="live.FunctionVersion", before="2" if source == "change" else None, after="4")
    reading = edit.updated({"before": "2", "at": BEGAN, "seen_at": BEGAN + timedelta(minutes=2), "is_exact": False})
    call = ApiCall(name="UpdateAlias", edits=(edit,))
    at = BEGAN + timedelta(minutes=1)
    change = Change(at=at, service=SERVICE, kind="deploy", reference="event-1", summary="", call=call)
    earlier = (reading,) if source == "reading" else ()
    named = {"kind": "lambda_function", "id": world.name, "name": world.name}
    return (change,), (Resource(**named, settings={edit.setting: "4"}, earlier=earlier),)


@pytest.mark.parametrize(("source", "reference"), [("change", "event-1"), ("reading", "event-1"), ("reading", "typed")])
async def test_an_alias_returns_to_the_version_that_it_had(world, function, executor_for, source, reference):
    executor = executor_for(function.resources)
    plan = await plan_fix(executor, reference, *record_alias(world, source))
    assert describe_plan(plan) == "Roll back checkout to version 2"
    assert plan.warnings == ("The alias live moves from version 4 to version 2.",)
    assert ((await executor.execute(plan.action, KEY)).applied, function.look()) == (True, "2")
    assert ((await executor.execute(plan.undo, KEY + UNDO)).applied, function.look()) == (True, "4")


async def test_a_fault_that_is_published_again_is_rolled_back_to_the_version_of_the_first_fix(
    world, function, executor_for
):
    executor, client = executor_for(function.resources), world.client("lambda")
    (first,), (resource,) = record_alias(world, "reading")
    assert (await executor.execute((await plan_fix(executor, "event-1", (first,), (resource,))).action, KEY)).applied
    client.update_alias(FunctionName=world.name, Name="live", FunctionVersion="3")
    (edit,), at = first.call.edits, BEGAN + timedelta(minutes=10)
    second = first.updated({"at": at, "reference": "event-2", "call": first.call.updated({"edits": ()})})
    fixed = edit.updated({"before": "4", "after": "2", "seen_at": at - timedelta(minutes=5)})
    broken = edit.updated({"before": "2", "after": "3", "seen_at": at + timedelta(minutes=1)})
    resource = resource.updated({"settings": {edit.setting: "3"}, "earlier": (*resource.earlier, fixed, broken)})
    plan = await plan_fix(executor, "event-2", (first, second), (resource,))
    assert plan.warnings == ("The alias live moves from version 3 to version 2.",)


async def test_a_version_is_never_guessed_or_replaced_by_another(world, function, executor_for):
    executor = executor_for(function.resources)
    unknown = await plan_fix(executor, "event-1", *record_alias(world, ""))
    assert f"aws lambda update-alias --function-name {world.name} --name live" in unknown.action.obstacle
    approved = await plan_fix(executor, "event-1", *record_alias(world, "change"))
    world.client("lambda").delete_function(FunctionName=world.name, Qualifier="2")
    gone = await plan_fix(executor, "event-1", *record_alias(world, "change"))
    assert "pointed to version 2 before, but that is no longer a published version" in gone.action.obstacle
    with pytest.raises(ActionFailed, match="no longer a published version"):
        await executor.execute(approved.action, KEY)
    assert function.look() == "4"


async def test_in_an_account_that_is_not_read_the_approver_is_told_of_the_guess(function, executor_for):
    plan = await plan_fix(executor_for(list_resource(function.resource, read=False)), "typed")
    assert describe_plan(plan) == "Roll back checkout to version 3"
    assert "the alias's earlier versions cannot be checked" in plan.warnings[1]


async def test_a_function_without_an_alias_gets_a_reason_and_a_command(world, executor_for):
    arn = f"arn:aws:lambda:{REGION}:{ACCOUNT}:function:checkout"
    read = Resource(kind="lambda_function", id=arn, name="checkout", service=SERVICE, is_current=True)
    listed = {"type": "lambda_function", "name": "checkout", "usual_concurrency": 1, "max_concurrency": 2}
    plan = await plan_fix(executor_for(list_resource(listed)), "event-1", resources=(read,))
    assert "because the function has no alias" in plan.action.obstacle
    assert f"aws lambda update-function-code --function-name {arn} " in plan.action.obstacle


async def test_a_restart_of_a_group_launches_before_it_terminates_and_warns_of_the_disks(world, executor_for):
    executor = executor_for(refreshed_group(world).resources, live=False)
    plan = await plan_fix(executor, "", name="restart")
    assert "Every instance is terminated and replaced." in plan.warnings[0]
    assert '"MaxHealthyPercentage": 100' in (await executor.execute(plan.action, KEY)).detail
