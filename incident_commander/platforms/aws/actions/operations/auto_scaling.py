"""Operations on EC2 Auto Scaling groups and Application Auto Scaling targets: raise capacity, replace instances."""

import re
from typing import Literal

from pydantic import Field

from incident_commander.core.aws.arn import get_arn_name
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.journal import Headway

from ..operation import (
    ActionResource,
    AwsOperation,
    Impossible,
    MutatingCall,
    Name,
    Operations,
    Progress,
    WholeService,
    build_not_found_error,
    multiply_by_factor,
    require_within_limits,
)


class AutoScalingGroup(WholeService):
    """An EC2 Auto Scaling group. Scaling raises the group's maximum size if needed, but never above `max_count`."""

    type: Literal["auto_scaling_group"]
    min_count: int = Field(default=1, ge=0)
    max_count: int = Field(ge=1)
    min_healthy_percent: int = Field(default=90, ge=0, le=100)

    @classmethod
    def operations(cls) -> Operations:
        return {"restart": RefreshInstances, "scale_out": ScaleGroup}


class GroupCapacity(Value):
    """The desired, maximum and healthy capacity of an Auto Scaling group, in capacity units.

    Each instance provides between 1 and `weight` units.
    """

    desired: int
    maximum: int
    in_service: int = 0
    weight: int = 1


class ScaleGroup(AwsOperation[AutoScalingGroup, GroupCapacity, GroupCapacity]):
    """Multiplies the desired capacity, and raises the group's maximum size if the new capacity exceeds it."""

    wait_seconds = 600.0

    async def read(self, token: str, goal: GroupCapacity | None) -> GroupCapacity:
        asked = {"AutoScalingGroupNames": [self.resource.name]}
        answer = await self.aws.read(_Groups, "autoscaling", "DescribeAutoScalingGroups", asked)
        if not answer.groups:
            raise build_not_found_error("autoscaling:DescribeAutoScalingGroups", self.resource)
        group = answer.groups[0]
        serving = [each for each in group.instances if each.lifecycle_state == "InService"]
        healthy = [each.weighted_capacity for each in serving if each.health_status.lower() == "healthy"]
        return GroupCapacity(
            desired=group.desired_capacity,
            maximum=group.max_size,
            in_service=sum(healthy),
            weight=max(healthy, default=1),
        )

    def aim(self, start: GroupCapacity, action: Action) -> GroupCapacity:
        wanted = multiply_by_factor(start.desired, action)
        bounds = self.resource
        wanted = require_within_limits(
            f"the capacity of {bounds.id}", wanted, start.desired, bounds.min_count, bounds.max_count
        )
        return GroupCapacity(desired=wanted, maximum=max(wanted, start.maximum))

    def way_back(self, start: GroupCapacity) -> GroupCapacity:
        return start

    def call(self, now: GroupCapacity, goal: GroupCapacity, token: str) -> MutatingCall:
        sizes = {"DesiredCapacity": goal.desired, "MaxSize": goal.maximum}
        return MutatingCall(
            service="autoscaling",
            operation="UpdateAutoScalingGroup",
            parameters={"AutoScalingGroupName": self.resource.name, **sizes},
        )

    def judge(self, start: GroupCapacity, goal: GroupCapacity, now: GroupCapacity) -> Progress:
        unit = "instances" if now.weight == 1 else "capacity units"
        seen = f"{now.in_service} healthy {unit}, {now.desired} desired, at most {now.maximum}"
        if (now.desired, now.maximum) == (goal.desired, goal.maximum):
            reached = now.desired <= now.in_service < now.desired + now.weight  # the last instance may overshoot
            headway = Headway(completed=abs(now.in_service - start.in_service))
            return Progress(state="done" if reached else "working", detail=seen, headway=headway)
        untouched = (now.desired, now.maximum) == (start.desired, start.maximum)
        return Progress(state="untouched" if untouched else "drifted", detail=seen)


class Refresh(Value):
    """The newest instance refresh of a group. Its fields are empty if the group was never refreshed."""

    id: str
    status: str
    percent: int


class RefreshedAfter(Value):
    """The goal of an instance refresh. Any refresh that is newer than the refresh with ID `id` meets the goal."""

    id: str


class RefreshInstances(AwsOperation[AutoScalingGroup, Refresh, RefreshedAfter]):
    """Performs a rolling replacement of a group's instances. AWS rejects a refresh while another is running."""

    repeatable = False
    wait_seconds = 1800.0
    harms = (
        "Every instance is terminated and replaced. Data on its instance store and its root volume is normally lost.",
        "The new instances use the group's current launch template, which may be newer than that of the old ones.",
    )

    async def read(self, token: str, goal: RefreshedAfter | None) -> Refresh:
        asked = {"AutoScalingGroupName": self.resource.name}
        refreshes = await self._read_list(_Refresh, "InstanceRefreshes", "autoscaling:DescribeInstanceRefreshes", asked)
        newest = next(iter(refreshes), None)  # AWS lists the newest first. One that never began has no start time.
        if newest is None:
            return Refresh(id="", status="", percent=0)
        return Refresh(id=newest.instance_refresh_id, status=newest.status, percent=newest.percentage_complete)

    def aim(self, start: Refresh, action: Action) -> RefreshedAfter:
        if start.status in ("Pending", "InProgress", "Cancelling", "RollbackInProgress", "Baking"):
            raise Impossible(f"the instances of {self.resource.id} are already being refreshed by {start.id}")
        return RefreshedAfter(id=start.id)

    def call(self, now: Refresh, goal: RefreshedAfter, token: str) -> MutatingCall:
        return MutatingCall(
            service="autoscaling",
            operation="StartInstanceRefresh",
            parameters={
                "AutoScalingGroupName": self.resource.name,
                "Strategy": "Rolling",
                # Without a maximum, AWS terminates an instance while it launches the next, even in a group of one.
                "Preferences": {"MinHealthyPercentage": self.resource.min_healthy_percent, "MaxHealthyPercentage": 100},
            },
        )

    def judge(self, start: Refresh, goal: RefreshedAfter, now: Refresh) -> Progress:
        if now.id == goal.id:
            return Progress(state="untouched", detail="no new refresh has started")
        seen = f"refresh {now.id} is {now.status}, {now.percent}% done"
        if now.status == "Successful":
            return Progress(state="done", detail=seen)
        ended = now.status in ("Failed", "Cancelled", "RollbackFailed", "RollbackSuccessful")
        return Progress(state="failed" if ended else "working", detail=seen, headway=Headway(completed=now.percent))


class ScalableTarget(ActionResource):
    """An Application Auto Scaling target.

    The scale action multiplies the target's minimum and maximum capacity. The target's own scaling policies then choose
    a capacity between these limits.
    """

    type: Literal["scalable_target"]
    namespace: Name
    resource_id: Name
    dimension: Name
    min_count: int = Field(default=1, ge=0)
    max_count: int = Field(ge=1)

    id_format = "{namespace}/{resource_id}/{dimension}"

    @property
    def names(self) -> dict[str, str]:
        """Also has the `name` of what is scaled and, for DynamoDB, the setting that holds its `capacity`."""
        scaled, _, index = self.resource_id.partition("/index/")
        name = scaled.split(":")[1] if scaled.startswith("function:") else get_arn_name(scaled)
        capacity = f"{index}.{self.dimension.rpartition(':')[2]}".removeprefix(".")
        return super().names | {"name": name, "capacity": capacity if self.namespace == "dynamodb" else ""}

    def may_be(self, cure: DefectFix) -> bool:
        is_other_capacity = cure.setting.endswith("CapacityUnits") and cure.setting != self.names["capacity"]
        return self.names["name"] in re.split("[:/]", cure.resource) and not is_other_capacity

    @classmethod
    def operations(cls) -> Operations:
        return {"scale_out": RaiseLimits}


class ScalingRange(Value):
    """The lower and upper limit of a scalable target."""

    least: int
    most: int


class RaiseLimits(AwsOperation[ScalableTarget, ScalingRange, ScalingRange]):
    """Multiplies both limits of a scalable target."""

    wait_seconds = 60.0

    async def read(self, token: str, goal: ScalingRange | None) -> ScalingRange:
        asked = {**self._identify(), "ResourceIds": [self.resource.resource_id]}
        del asked["ResourceId"]
        target = await self._read_first(
            _Target, "ScalableTargets", "application-autoscaling:DescribeScalableTargets", asked
        )
        return ScalingRange(least=target.min_capacity, most=target.max_capacity)

    def aim(self, start: ScalingRange, action: Action) -> ScalingRange:
        bounds = self.resource
        most = multiply_by_factor(start.most, action)
        most = require_within_limits(
            f"the upper limit of {bounds.id}", most, start.most, bounds.min_count, bounds.max_count
        )
        return ScalingRange(least=min(most, max(bounds.min_count, multiply_by_factor(start.least, action))), most=most)

    def way_back(self, start: ScalingRange) -> ScalingRange:
        return start

    def call(self, now: ScalingRange, goal: ScalingRange, token: str) -> MutatingCall:
        limits = {"MinCapacity": goal.least, "MaxCapacity": goal.most}
        return MutatingCall(
            service="application-autoscaling",
            operation="RegisterScalableTarget",
            parameters={**self._identify(), **limits},
        )

    def judge(self, start: ScalingRange, goal: ScalingRange, now: ScalingRange) -> Progress:
        return Progress.of(start, goal, now, f"the limits are {now.least} to {now.most}")

    def _identify(self) -> dict[str, str]:
        return {
            "ServiceNamespace": self.resource.namespace,
            "ResourceId": self.resource.resource_id,
            "ScalableDimension": self.resource.dimension,
        }


class _Instance(Pascal):
    lifecycle_state: str
    health_status: str
    weighted_capacity: int = 1


class _Group(Pascal):
    desired_capacity: int
    max_size: int
    instances: tuple[_Instance, ...] = ()


class _Groups(Pascal):
    groups: tuple[_Group, ...] = Field(alias="AutoScalingGroups")


class _Refresh(Pascal):
    instance_refresh_id: str
    status: str
    percentage_complete: int = 0


class _Target(Pascal):
    min_capacity: int
    max_capacity: int
