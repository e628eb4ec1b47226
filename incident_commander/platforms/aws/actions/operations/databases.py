"""Operations on RDS and Aurora: reboot, fail over, and grow the storage."""

from datetime import datetime
from typing import Literal

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action
from incident_commander.core.texts.wording import join_with_and

from ..operation import (
    AwsOperation,
    Impossible,
    MutatingCall,
    Operations,
    Progress,
    WholeService,
    multiply_by_factor,
    require_within_limits,
)

_SERVING = ("available", "storage-optimization")


class RdsInstance(WholeService):
    """An RDS database instance. `max_gib` is the upper limit for its storage."""

    type: Literal["rds_instance"]
    max_gib: int = Field(ge=5)

    @classmethod
    def operations(cls) -> Operations:
        return {"restart": RebootInstance, "failover": FailOverInstance, "grow_storage": GrowInstance}


class InstanceState(Value):
    """The state of a database instance.

    Attributes:
        other_zone: The availability zone of its standby, or empty if it has no standby.
        gib: The size of its storage.
        pending_gib: The target size of a pending storage change, or None if no change is pending.
        restarted: The time of its last restart in ISO 8601, or empty if the last day's events show no restart.
    """

    status: str
    zone: str
    other_zone: str
    gib: int
    pending_gib: int | None
    restarted: str = ""
    engine: str = ""
    storage_type: str = ""
    iops: int = 0


class RestartedAfter(Value):
    """The goal of a reboot. It is reached when the instance has restarted after the time in `restarted`."""

    restarted: str


class Zone(Value):
    """The desired availability zone of the instance."""

    zone: str


class DesiredStorageSize(Value):
    """The desired storage size of the instance."""

    gib: int


class _OfInstance[G: (RestartedAfter, Zone, DesiredStorageSize)](AwsOperation[RdsInstance, InstanceState, G]):
    """The base class for operations on a database instance."""

    wait_seconds = 900.0

    async def read(self, token: str, goal: G | None) -> InstanceState:
        return self._summarise(await self._read_instance())

    def _summarise(self, instance: _Instance) -> InstanceState:
        return InstanceState(
            status=instance.status,
            zone=instance.availability_zone,
            other_zone=instance.secondary_availability_zone if instance.multi_az else "",
            gib=instance.allocated_storage,
            pending_gib=instance.pending_gib,
            engine=instance.engine,
            storage_type=instance.storage_type,
            iops=instance.iops,
        )

    async def _read_instance(self) -> _Instance:
        return await self._read_first(
            _Instance, "DBInstances", "rds:DescribeDBInstances", {"DBInstanceIdentifier": self.resource.name}
        )

    def _reboot(self, *, failover: bool) -> MutatingCall:
        return MutatingCall(
            service="rds",
            operation="RebootDBInstance",
            parameters={"DBInstanceIdentifier": self.resource.name, "ForceFailover": failover},
        )


class RebootInstance(_OfInstance[RestartedAfter]):
    """Restarts a database instance, which is unavailable during the restart.

    The restart is detected from the instance's RDS events.
    """

    repeatable = False
    harms = ("Any parameter changes that are waiting for a reboot take effect.",)

    async def read(self, token: str, goal: RestartedAfter | None) -> InstanceState:
        state = await super().read(token, goal)
        day = 24 * 60
        asked = {"SourceIdentifier": self.resource.name, "SourceType": "db-instance", "Duration": day}
        events = await self._read_list(_Event, "Events", "rds:DescribeEvents", asked, all_pages=True)
        restarts = [each.date.isoformat() for each in events if "restarted" in each.message.lower()]
        return state.model_copy(update={"restarted": max(restarts, default="")})

    def aim(self, start: InstanceState, action: Action) -> RestartedAfter:
        _refuse_unless_serving(self.resource, start)
        return RestartedAfter(restarted=start.restarted)

    def call(self, now: InstanceState, goal: RestartedAfter, token: str) -> MutatingCall:
        return self._reboot(failover=False)

    def judge(self, start: InstanceState, goal: RestartedAfter, now: InstanceState) -> Progress:
        seen = f"it is {now.status}, and its last restart was {now.restarted or 'more than a day ago'}"
        if now.restarted > goal.restarted:
            return Progress(state="done" if now.status in _SERVING else "working", detail=seen)
        return Progress(state="working" if now.status == "rebooting" else "untouched", detail=seen)


class FailOverInstance(_OfInstance[Zone]):
    """Fails a Multi-AZ instance over to its standby."""

    repeatable = False
    harms = RebootInstance.harms

    def aim(self, start: InstanceState, action: Action) -> Zone:
        _refuse_unless_serving(self.resource, start)
        if not start.other_zone:
            raise Impossible(f"{self.resource.id} has no standby in another zone, so there is nothing to fail over to")
        return Zone(zone=start.other_zone)

    def way_back(self, start: InstanceState) -> Zone:
        return Zone(zone=start.zone)

    def call(self, now: InstanceState, goal: Zone, token: str) -> MutatingCall:
        return self._reboot(failover=True)

    def judge(self, start: InstanceState, goal: Zone, now: InstanceState) -> Progress:
        seen = f"it runs in {now.zone} and is {now.status}, its standby is in {now.other_zone or 'no zone'}"
        if now.zone == goal.zone:
            return Progress(state="done" if now.status in _SERVING else "working", detail=seen)
        if now.status not in _SERVING:
            return Progress(state="working", detail=seen)
        return Progress(state="untouched" if now.zone == start.zone else "drifted", detail=seen)


class GrowInstance(_OfInstance[DesiredStorageSize]):
    """Multiplies an instance's storage size. The size cannot be reduced afterwards."""

    wait_seconds = 1800.0

    async def read(self, token: str, goal: DesiredStorageSize | None) -> InstanceState:
        instance = await self._read_instance()
        # The call needs ApplyImmediately, which also starts everything that waits for the maintenance window.
        changes = instance.pending_modified_values if goal is None else {}
        if pending := sorted(name for name in changes if name != "AllocatedStorage" and changes[name] not in ([], {})):
            raise Impossible(
                f"growing the storage of {self.resource.id} would also apply its pending changes of "
                f"{join_with_and(pending)}, which can cause downtime; cancel them first, or grow the storage in AWS"
            )
        return self._summarise(instance)

    def aim(self, start: InstanceState, action: Action) -> DesiredStorageSize:
        if start.pending_gib is not None or start.status not in ("available", "storage-full"):
            raise Impossible(
                f"{self.resource.id} is {start.status} with {start.pending_gib or 'no'} GiB pending; storage can grow "
                "only while it is available or full, and once in six hours"
            )
        wanted = multiply_by_factor(start.gib, action)
        return DesiredStorageSize(
            gib=require_within_limits(
                f"the GiB of {self.resource.id}", wanted, start.gib, start.gib, self.resource.max_gib
            )
        )

    def call(self, now: InstanceState, goal: DesiredStorageSize, token: str) -> MutatingCall:
        return MutatingCall(
            service="rds",
            operation="ModifyDBInstance",
            parameters={
                "DBInstanceIdentifier": self.resource.name,
                "AllocatedStorage": goal.gib,
                "ApplyImmediately": True,
                **_iops(now, goal.gib),
            },
        )

    def judge(self, start: InstanceState, goal: DesiredStorageSize, now: InstanceState) -> Progress:
        seen = f"it has {now.gib} GiB and is {now.status}"
        if now.gib == goal.gib:
            return Progress(state="done", detail=seen)
        if now.pending_gib == goal.gib or now.status == "modifying":
            return Progress(state="working", detail=f"{seen}, {now.pending_gib} GiB are pending")
        return Progress(state="untouched" if now.gib == start.gib else "drifted", detail=seen)


def _iops(state: InstanceState, gib: int) -> dict[str, int]:
    """Return the `Iops` parameter that RDS requires when an instance's storage is resized to `gib`.

    RDS rejects the parameter for small gp3 volumes, and requires at least 12,000 IOPS for large ones.
    """
    if state.storage_type == "gp3" and "sqlserver" not in state.engine:
        large = gib >= (200 if "oracle" in state.engine else 400)
        return {"Iops": max(state.iops, 12_000)} if large else {}
    return {"Iops": state.iops} if state.storage_type in ("gp3", "io1", "io2") else {}


def _refuse_unless_serving(resource: RdsInstance, state: InstanceState) -> None:
    if state.status not in _SERVING:
        raise Impossible(f"{resource.id} is {state.status}; wait until it is available")


class AuroraCluster(WholeService):
    """An Aurora cluster."""

    type: Literal["aurora_cluster"]

    @classmethod
    def operations(cls) -> Operations:
        return {"failover": FailOverCluster}


class DbClusterState(Value):
    """The state of a cluster: its writer, and the readers that can take over, in order of preference."""

    status: str
    writer: str
    readers: tuple[str, ...] = ()


class Writer(Value):
    """The instance to promote to writer."""

    writer: str


class FailOverCluster(AwsOperation[AuroraCluster, DbClusterState, Writer]):
    """Promotes the available reader with the best promotion tier to be the writer."""

    wait_seconds = 600.0

    async def read(self, token: str, goal: Writer | None) -> DbClusterState:
        cluster = await self._read_first(
            _Cluster, "DBClusters", "rds:DescribeDBClusters", {"DBClusterIdentifier": self.resource.name}
        )
        writer = next((each.name for each in cluster.members if each.is_cluster_writer), "")
        if goal is not None:
            return DbClusterState(status=cluster.status, writer=writer)
        asked = {"Filters": [{"Name": "db-cluster-id", "Values": [self.resource.name]}]}
        instances = await self._read_list(_Instance, "DBInstances", "rds:DescribeDBInstances", asked, all_pages=True)
        serving = {each.name for each in instances if each.status in _SERVING}
        readers = sorted(
            (each.promotion_tier, each.name)
            for each in cluster.members
            if not each.is_cluster_writer and each.name in serving
        )
        return DbClusterState(status=cluster.status, writer=writer, readers=tuple(name for _, name in readers))

    def aim(self, start: DbClusterState, action: Action) -> Writer:
        if start.status != "available" or not start.readers:
            raise Impossible(
                f"{self.resource.id} is {start.status} with {len(start.readers)} available readers; a failover needs "
                "an available cluster with at least one"
            )
        return Writer(writer=start.readers[0])

    def way_back(self, start: DbClusterState) -> Writer:
        return Writer(writer=start.writer)

    def call(self, now: DbClusterState, goal: Writer, token: str) -> MutatingCall:
        return MutatingCall(
            service="rds",
            operation="FailoverDBCluster",
            parameters={"DBClusterIdentifier": self.resource.name, "TargetDBInstanceIdentifier": goal.writer},
        )

    def judge(self, start: DbClusterState, goal: Writer, now: DbClusterState) -> Progress:
        seen = f"the writer is {now.writer or 'unknown'}, and the cluster is {now.status}"
        if now.writer == goal.writer:
            return Progress(state="done" if now.status == "available" else "working", detail=seen)
        if now.status == "failing-over":
            return Progress(state="working", detail=seen)
        return Progress(state="untouched" if now.writer == start.writer else "drifted", detail=seen)


class _Instance(Pascal):
    name: str = Field(alias="DBInstanceIdentifier")
    status: str = Field(alias="DBInstanceStatus")
    availability_zone: str = ""
    secondary_availability_zone: str = ""
    multi_az: bool = Field(default=False, alias="MultiAZ")
    allocated_storage: int = 0
    engine: str = ""
    storage_type: str = ""
    iops: int = 0
    pending_gib: int | None = Field(
        default=None, validation_alias=AliasPath("PendingModifiedValues", "AllocatedStorage")
    )
    pending_modified_values: dict[str, object] = Field(default={}, repr=False)


class _Member(Pascal):
    name: str = Field(alias="DBInstanceIdentifier")
    is_cluster_writer: bool
    promotion_tier: int = 15


class _Cluster(Pascal):
    status: str
    members: tuple[_Member, ...] = Field(default=(), alias="DBClusterMembers")


class _Event(Pascal):
    date: datetime
    message: str = ""
