"""Operations on ECS services: force a new deployment, restore the last stable task definition, and scale tasks."""

import re
from datetime import datetime
from typing import Generic, Literal, TypeVar

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Camel
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.journal import refuse_forward

from ..operation import (
    ActionResource,
    AwsOperation,
    Impossible,
    MutatingCall,
    Name,
    Operations,
    Progress,
    build_not_found_error,
    multiply_by_factor,
    require_within_limits,
)


class EcsService(ActionResource):
    """An ECS service with rolling deployments."""

    type: Literal["ecs_service"]
    cluster: Name
    name: Name
    min_count: int = Field(default=1, ge=0)
    max_count: int = Field(ge=1)

    id_format = "{cluster}/{name}"

    @property
    def aws_name(self) -> str:
        return self.name

    @property
    def names(self) -> dict[str, str]:
        own = super().names
        target = f"service/{own['cluster']}/{own['name']}"
        return own | {"namespace": "ecs", "resource_id": target, "dimension": "ecs:service:DesiredCount"}

    @classmethod
    def operations(cls) -> Operations:
        return {"rollback": PreviousDefinition, "restart": ForceNewDeployment, "scale_out": ScaleTasks}


class EcsState(Value):
    """The state of an ECS service: its tasks, its task definition, and its newest deployment.

    Attributes:
        stable: The task definition of the most recent successful deployment that used a different definition. It is
            empty if that definition is unknown or was not read.
        failed: The deployments that failed recently. It is None if an earlier version of Incident Commander stored the
            state.
    """

    desired: int
    running: int
    task_definition: str
    deployment: str
    rollout: str
    stable: str = ""
    failed: tuple[str, ...] | None = None


class DesiredTaskCount(Value):
    """The desired number of tasks for the service."""

    desired: int


class Replaced(Value):
    """The goal of a forced deployment. Any deployment that is newer than `deployment` meets the goal."""

    deployment: str


class EcsTaskDefinition(Value):
    """A task definition, identified by its ARN."""

    arn: str


G = TypeVar("G", DesiredTaskCount, Replaced, EcsTaskDefinition)


class _OfService(AwsOperation[EcsService, EcsState, G], Generic[G]):
    """The base class for operations on an ECS service."""

    async def read(self, token: str, goal: G | None) -> EcsState:
        return (await self._service()).state()

    async def _service(self) -> "_Service":
        asked = {"cluster": self.resource.cluster, "services": [self.resource.name]}
        service = await self._read_first(_Service, "services", "ecs:DescribeServices", asked)
        if service.status == "INACTIVE":
            raise build_not_found_error("ecs:DescribeServices", self.resource)
        if service.controller != "ECS":
            raise Impossible(
                f"{self.resource.id} is deployed by {service.controller}; name its deployment group "
                "in the resources file instead"
            )
        return service

    def _update(self, **changed: str | int | bool) -> MutatingCall:
        named = {"cluster": self.resource.cluster, "service": self.resource.name}
        return MutatingCall(service="ecs", operation="UpdateService", parameters={**named, **changed})


class ScaleTasks(_OfService[DesiredTaskCount]):
    """Multiplies the desired number of tasks."""

    def aim(self, start: EcsState, action: Action) -> DesiredTaskCount:
        wanted = multiply_by_factor(start.desired, action)
        what = f"the number of tasks of {self.resource.id}"
        return DesiredTaskCount(
            desired=require_within_limits(what, wanted, start.desired, self.resource.min_count, self.resource.max_count)
        )

    def way_back(self, start: EcsState) -> DesiredTaskCount:
        return DesiredTaskCount(desired=start.desired)

    def call(self, now: EcsState, goal: DesiredTaskCount, token: str) -> MutatingCall:
        return self._update(desiredCount=goal.desired)

    def judge(self, start: EcsState, goal: DesiredTaskCount, now: EcsState) -> Progress:
        seen = f"{now.running} of {now.desired} tasks are running; there were {start.desired} before"
        if now.desired == goal.desired:
            return Progress(state="done" if now.running == now.desired else "working", detail=seen)
        return Progress(state="untouched" if now.desired == start.desired else "drifted", detail=seen)


class ForceNewDeployment(_OfService[Replaced]):
    """Replaces every task with a new task that uses the same task definition."""

    repeatable = False
    wait_seconds = 600.0

    def aim(self, start: EcsState, action: Action) -> Replaced:
        if start.rollout == "IN_PROGRESS":
            raise Impossible(f"{self.resource.id} is already being deployed; wait until {start.deployment} is done")
        return Replaced(deployment=start.deployment)

    def call(self, now: EcsState, goal: Replaced, token: str) -> MutatingCall:
        return self._update(forceNewDeployment=True)

    def judge(self, start: EcsState, goal: Replaced, now: EcsState) -> Progress:
        if failure := _failure(start, now):
            return failure
        if now.deployment == goal.deployment:
            return Progress(state="untouched", detail=f"{now.deployment} is still the newest deployment")
        return _rolled_out(now)


class PreviousDefinition(_OfService[EcsTaskDefinition]):
    """Restores the last stable task definition."""

    wait_seconds = 600.0

    async def read(self, token: str, goal: EcsTaskDefinition | None) -> EcsState:
        service = await self._service()
        return service.state(await self._stable(service) if goal is None else "")

    def aim(self, start: EcsState, action: Action) -> EcsTaskDefinition:
        refuse_forward(action)
        if not start.stable:
            raise Impossible(
                f"{self.resource.id} has no successful deployment of another task definition than "
                f"{start.task_definition}, so it cannot be rolled back"
            )
        return EcsTaskDefinition(arn=start.stable)

    def way_back(self, start: EcsState) -> EcsTaskDefinition:
        return EcsTaskDefinition(arn=start.task_definition)

    def call(self, now: EcsState, goal: EcsTaskDefinition, token: str) -> MutatingCall:
        return self._update(taskDefinition=goal.arn)

    def judge(self, start: EcsState, goal: EcsTaskDefinition, now: EcsState) -> Progress:
        if failure := _failure(start, now):
            return failure
        if now.task_definition == goal.arn:
            return _rolled_out(now)
        seen = f"{now.task_definition} is deployed"
        return Progress(state="untouched" if now.task_definition == start.task_definition else "drifted", detail=seen)

    async def _stable(self, service: "_Service") -> str:
        """Return the task definition to roll back to, or an empty string if there is none.

        During a deployment, this is the definition that is being replaced. Otherwise it is the most recent successfully
        deployed definition that differs from the current one.
        """
        for each in service.deployments:
            if each.status == "ACTIVE" and each.task_definition != service.task_definition:
                return each.task_definition
        asked = {"cluster": self.resource.cluster, "service": self.resource.name, "status": ["SUCCESSFUL"]}
        found = await self._read_list(_ServiceDeployment, "serviceDeployments", "ecs:ListServiceDeployments", asked)
        newest_first = sorted(found, key=lambda each: each.created_at, reverse=True)
        revisions = [each.target_service_revision_arn for each in newest_first][:20]
        if not revisions:
            return ""
        described = await self._read_list(
            _Revision, "serviceRevisions", "ecs:DescribeServiceRevisions", {"serviceRevisionArns": revisions}
        )
        by_arn = {each.service_revision_arn: each.task_definition for each in described}
        ran = (by_arn.get(revision, "") for revision in revisions)
        return next((arn for arn in ran if arn and arn != service.task_definition), "")


def _failure(start: EcsState, now: EcsState) -> Progress | None:
    """Detect a deployment that has failed since the state `start` was read.

    Checking only the newest deployment is not enough. After ECS rolls back a failed deployment, the newest deployment
    looks healthy.
    """
    if start.failed is not None:
        for each in now.failed or ():
            if each not in (*start.failed, start.deployment, now.deployment):
                return Progress(state="failed", detail=f"deployment {each} failed, and {now.deployment} replaced it")
    return None


def _rolled_out(now: EcsState) -> Progress:
    seen = f"deployment {now.deployment} of {now.task_definition}: {now.rollout or 'no state'}, "
    seen += f"{now.running} of {now.desired} tasks are running"
    if now.rollout == "FAILED":
        return Progress(state="failed", detail=seen)
    finished = now.rollout == "COMPLETED" and now.running == now.desired
    return Progress(state="done" if finished else "working", detail=seen)


class _Deployment(Camel):
    id: str
    status: str
    task_definition: str
    rollout_state: str = ""


class _Event(Camel):
    message: str = ""


class _Service(Camel):
    status: str
    desired_count: int
    running_count: int
    task_definition: str
    deployments: tuple[_Deployment, ...] = ()
    events: tuple[_Event, ...] = ()
    controller: str = Field(default="ECS", validation_alias=AliasPath("deploymentController", "type"))

    def state(self, stable: str = "") -> EcsState:
        primary = next((each for each in self.deployments if each.status == "PRIMARY"), None)
        failed = {each.id for each in self.deployments if each.rollout_state == "FAILED"}
        # Once its tasks have stopped, a failed deployment is named only in the events.
        for event in self.events:
            failed.update(re.findall(r"\(deployment (\S+)\) deployment failed", event.message))
        return EcsState(
            desired=self.desired_count,
            running=self.running_count,
            task_definition=self.task_definition,
            deployment="" if primary is None else primary.id,
            rollout="" if primary is None else primary.rollout_state,
            stable=stable,
            failed=tuple(sorted(failed)),
        )


class _ServiceDeployment(Camel):
    target_service_revision_arn: str
    created_at: datetime


class _Revision(Camel):
    service_revision_arn: str
    task_definition: str
