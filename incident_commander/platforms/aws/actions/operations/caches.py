"""Defines the operation that fails an ElastiCache shard over to a replica."""

from typing import Literal

from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action

from ..operation import (
    AwsOperation,
    Impossible,
    MutatingCall,
    Name,
    Operations,
    Progress,
    WholeService,
)


class CacheGroup(WholeService):
    """An ElastiCache replication group that has cluster mode disabled and whose shard can be failed over."""

    type: Literal["elasticache_group"]
    node_group: Name = "0001"

    id_format = "{name}/{node_group}"

    @classmethod
    def operations(cls) -> Operations:
        return {"failover": FailOverShard}


class ShardState(Value):
    """A shard of a replication group: its primary node and number of replicas."""

    status: str
    primary: str
    replicas: int
    automatic_failover: str


class AnyOtherPrimary(Value):
    """The goal of a failover. It is reached when a node other than `primary` has become the primary."""

    primary: str


class FailOverShard(AwsOperation[CacheGroup, ShardState, AnyOtherPrimary]):
    """Replaces a shard's primary node by calling ElastiCache's TestFailover. AWS chooses the new primary."""

    repeatable = False
    wait_seconds = 900.0

    async def read(self, token: str, goal: AnyOtherPrimary | None) -> ShardState:
        asked = {"ReplicationGroupId": self.resource.name}
        group = await self._read_first(_Group, "ReplicationGroups", "elasticache:DescribeReplicationGroups", asked)
        shard = next((each for each in group.node_groups if each.node_group_id == self.resource.node_group), None)
        if shard is None:
            shards = ", ".join(each.node_group_id for each in group.node_groups) or "none"
            raise Impossible(f"{self.resource.name} has no shard {self.resource.node_group!r}; its shards are {shards}")
        roles = [(each.current_role, each.cache_cluster_id) for each in shard.node_group_members]
        return ShardState(
            status=group.status if group.status != "available" else shard.status,
            primary=next((name for role, name in roles if role == "primary"), ""),
            replicas=sum(role == "replica" for role, _ in roles),
            automatic_failover=group.automatic_failover,
        )

    def aim(self, start: ShardState, action: Action) -> AnyOtherPrimary:
        if not start.primary:
            raise Impossible(
                f"AWS does not name the primary of {self.resource.id} (as with cluster mode on), so a failover could "
                "not be verified; use a runbook instead"
            )
        if start.automatic_failover != "enabled" or start.status != "available" or start.replicas == 0:
            raise Impossible(
                f"{self.resource.id} is {start.status}, has {start.replicas} replicas, and automatic failover is "
                f"{start.automatic_failover}; it must be available, with a replica and automatic failover"
            )
        return AnyOtherPrimary(primary=start.primary)

    def call(self, now: ShardState, goal: AnyOtherPrimary, token: str) -> MutatingCall:
        return MutatingCall(
            service="elasticache",
            operation="TestFailover",
            parameters={"ReplicationGroupId": self.resource.name, "NodeGroupId": self.resource.node_group},
        )

    def judge(self, start: ShardState, goal: AnyOtherPrimary, now: ShardState) -> Progress:
        seen = f"{now.primary or 'no node'} is the primary, and the shard is {now.status}"
        if now.status != "available" or not now.primary:
            return Progress(state="working", detail=seen)
        return Progress(state="untouched" if now.primary == goal.primary else "done", detail=seen)


class _Member(Pascal):
    cache_cluster_id: str
    current_role: str = ""


class _Shard(Pascal):
    node_group_id: str
    status: str = "available"
    node_group_members: tuple[_Member, ...] = ()


class _Group(Pascal):
    status: str
    automatic_failover: str = "disabled"
    node_groups: tuple[_Shard, ...] = ()
