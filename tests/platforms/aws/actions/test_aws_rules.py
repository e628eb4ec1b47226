"""Rules of AWS that its stand-ins do not have. Every request and answer here is checked against botocore's model."""

import botocore.session
import pytest
from botocore.validate import validate_parameters

from incident_commander.core.aws.permission import Where
from incident_commander.platforms.aws.actions import load_resources
from incident_commander.platforms.aws.actions.operations.auto_scaling import AutoScalingGroup
from incident_commander.platforms.aws.actions.operations.databases import RdsInstance
from incident_commander.platforms.aws.actions.operations.ecs import EcsService
from incident_commander.platforms.aws.actions.permissions import build_action_statements
from tests.loopback.aws.cases import CATALOGUE

SESSION = botocore.session.get_session()
CART = EcsService(type="ecs_service", service="cart", cluster="prod", name="cart", max_count=9)


def model(service, operation):
    return SESSION.get_service_model(service).operation_model(operation)


class Answers(list):
    async def read(self, kind, service, operation, parameters):
        answer = self.pop(0)
        validate_parameters(answer, model(service, operation).output_shape)
        return kind.model_validate(answer)


async def tried(resource, action, before, after, **arguments):
    """The parameters of an action's call, and its progress when AWS answers with `after`."""
    operation = resource.operations()[action](Answers([before, after]), resource, CATALOGUE[action].on[resource.type])
    start = await operation.read("", None)
    goal = operation.aim(start, CATALOGUE.action(action, resource.service, arguments))
    call = operation.call(start, goal, "")
    validate_parameters(call.parameters, model(call.service, call.operation).input_shape)
    return call.parameters, operation.judge(start, goal, await operation.read("", goal))


@pytest.mark.parametrize(
    ("engine", "storage", "gib", "iops", "sent"),
    [
        ("postgres", "gp2", 500, 0, None),
        ("postgres", "gp3", 100, 3000, None),
        ("postgres", "gp3", 200, 3000, 12000),
        ("mysql", "gp3", 500, 20000, 20000),
        ("oracle-ee", "gp3", 100, 3000, 12000),
        ("sqlserver-se", "gp3", 50, 3000, 3000),
        ("postgres", "io2", 100, 1000, 1000),
    ],
)
async def test_a_full_database_grows_with_the_iops_that_its_storage_requires(engine, storage, gib, iops, sent):
    full = {"DBInstanceIdentifier": "orders", "DBInstanceStatus": "storage-full", "AllocatedStorage": gib}
    answer = {"DBInstances": [full | {"Engine": engine, "StorageType": storage, "Iops": iops}]}
    database = RdsInstance(type="rds_instance", service="orders", name="orders", max_gib=1000)
    parameters, _ = await tried(database, "grow_storage", answer, answer, factor=2)
    assert (parameters["AllocatedStorage"], parameters.get("Iops")) == (2 * gib, sent)


def deployed(primary, draining=(), gone=()):
    states = [(primary, "PRIMARY", "COMPLETED"), *((each, "ACTIVE", "FAILED") for each in draining)]
    service = {"status": "ACTIVE", "desiredCount": 2, "runningCount": 2, "taskDefinition": "cart:1"}
    service["deployments"] = [
        {"id": f"ecs-svc/{number}", "status": status, "rolloutState": state, "taskDefinition": "cart:1"}
        for number, status, state in states
    ]
    service["events"] = [
        {"message": f"(service cart) (deployment ecs-svc/{number}) deployment failed: tasks failed to start."}
        for number in (0, *gone)
    ]
    return {"services": [service]}


@pytest.mark.parametrize(
    ("after", "state"),
    [
        (deployed(2), "done"),
        (deployed(3, draining=[2]), "failed"),
        (deployed(3, gone=[2]), "failed"),
        (deployed(1, gone=[2]), "failed"),
    ],
)
async def test_a_restart_that_the_circuit_breaker_rolled_back_has_failed(after, state):
    assert (await tried(CART, "restart", deployed(1), after))[1].state == state


@pytest.mark.parametrize(("strategy", "minutes"), [("ROLLING", 10), ("BLUE_GREEN", 120), ("LINEAR", 120)])
async def test_a_deployment_whose_new_tasks_run_has_time_for_draining_or_baking(strategy, minutes):
    after = deployed(2)
    after["services"][0]["deploymentConfiguration"] = {"strategy": strategy}
    after["services"][0]["deployments"][0] |= {"rolloutState": "IN_PROGRESS", "runningCount": 2}
    _, progress = await tried(CART, "restart", deployed(1), after)
    assert (progress.state, progress.headway.planned_seconds) == ("working", 60 * minutes)


@pytest.mark.parametrize(("draining", "state"), [([], "done"), ([1], "working")])
async def test_a_deployment_behind_a_classic_load_balancer_ends_when_it_is_the_only_one(draining, state):
    after = deployed(2, draining)
    for deployment in after["services"][0]["deployments"]:
        del deployment["rolloutState"]
    assert (await tried(CART, "restart", deployed(1), after))[1].state == state


def weighted(desired, *weights):
    instance = {"InstanceId": "i-1", "AvailabilityZone": "a", "ProtectedFromScaleIn": False}
    instance |= {"LifecycleState": "InService", "HealthStatus": "Healthy"}
    group = {"AutoScalingGroupName": "workers", "MinSize": 1, "MaxSize": 20, "DesiredCapacity": desired}
    group |= {"DefaultCooldown": 1, "AvailabilityZones": ["a"], "HealthCheckType": "EC2", "CreatedTime": "2026-01-01"}
    group["Instances"] = [instance | {"WeightedCapacity": str(each)} for each in weights]
    return {"AutoScalingGroups": [group]}


@pytest.mark.parametrize(("weights", "state"), [((4, 2), "working"), ((4, 4), "done"), ((4, 2, 4), "done")])
async def test_a_weighted_group_counts_units(weights, state):
    group = AutoScalingGroup(type="auto_scaling_group", service="workers", name="workers", max_count=20)
    assert (await tried(group, "scale_out", weighted(4, 4), weighted(8, *weights), factor=2))[1].state == state


@pytest.mark.parametrize(
    ("namespace", "target", "needed"),
    [
        ("ecs", "service/prod/cart", "UpdateService"),
        ("dynamodb", "table/carts", "UpdateTable"),
        ("lambda", "function:cart:live", "PutProvisionedConcurrencyConfig"),
    ],
)
def test_a_live_scalable_target_needs_permissions_on_the_target_and_on_alarms(tmp_path, namespace, target, needed):
    def allowed(live):
        (file := tmp_path / "resources.toml").write_text(
            f'live = {live}\naccounts.shop = {{ id = "111122223333", region = "eu-west-1" }}\n[[resources]]\n'
            f'service = "cart"\ntype = "scalable_target"\nnamespace = "{namespace}"\nresource_id = "{target}"\n'
            'dimension = "any"\nmax_count = 9\nactions = ["scale_out"]'
        )
        statements = build_action_statements(load_resources(file), "shop", CATALOGUE)
        return {action: each.resources for each in statements for action in each.actions}

    assert list(allowed([])) == ["application-autoscaling:DescribeScalableTargets"]
    live = allowed(["scale_out"])
    assert live[f"{namespace}:{needed}"] == (f"arn:aws:{namespace}:eu-west-1:111122223333:{target}",)
    assert "cloudwatch:PutMetricAlarm" in live
    assert all(model(*action.split(":")) for action in live)


def test_every_region_has_the_partition_that_botocore_gives_it():
    for partition in SESSION.get_available_partitions():
        assert {Where(region=each).partition for each in SESSION.get_available_regions("sts", partition)} == {partition}
