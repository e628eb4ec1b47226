"""Defines the resources of an AWS account and region: services, load balancers, databases and caches."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime

from pydantic import BaseModel, Field

from incident_commander.core.aws.account import AccountSnapshot, ManagedBy
from incident_commander.core.aws.sdk import Camel, Pascal
from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Gap

from ..resource_types.document import UnexpectedAnswer
from .names import AwsServiceNames
from .state.survey import AccountSurvey


class EcsDeployment(Camel):
    """A deployment or task set of an ECS service. If CodeDeploy started it, `external_id` is the CodeDeploy ID."""

    id: str = ""
    status: str = ""
    task_definition: str = ""
    created_at: datetime | None = None
    rollout_state: str = ""
    rollout_state_reason: str = ""
    running_count: int = 0
    started_by: str = ""
    external_id: str = ""


class _Balancer(Camel):
    target_group_arn: str = ""


class DescribedEcsService(Camel):
    """An ECS service."""

    service_name: str
    cluster_arn: str = ""
    load_balancers: tuple[_Balancer, ...] = ()
    deployments: tuple[EcsDeployment, ...] = ()
    task_sets: tuple[EcsDeployment, ...] = ()


class DescribedFunction(Pascal):
    """A Lambda function. AWS returns its `LastModified` time as a string with a UTC offset."""

    function_name: str
    last_modified: datetime | None = None


class DescribedLoadBalancer(Pascal):
    """A load balancer."""

    load_balancer_arn: str
    load_balancer_name: str


class DescribedTargetGroup(Pascal):
    """A target group."""

    target_group_name: str


class DbInstance(BaseModel):
    """An RDS database instance. AWS reports its storage size as 0 or 1 GiB if the storage belongs to a cluster."""

    id: str = Field(alias="DBInstanceIdentifier")
    cluster: str = Field(default="", alias="DBClusterIdentifier")
    gib: int = Field(default=0, alias="AllocatedStorage")
    max_gib: int = Field(default=0, alias="MaxAllocatedStorage")
    engine: str = Field(default="", alias="Engine")
    resource_id: str = Field(default="", alias="DbiResourceId")
    insights: bool = Field(default=False, alias="PerformanceInsightsEnabled")
    insights_mode: str = Field(default="", alias="DatabaseInsightsMode")


class CacheCluster(Pascal):
    """A cache node."""

    cache_cluster_id: str
    replication_group_id: str = ""


@dataclass(frozen=True, slots=True)
class AwsInventory:
    """The resources that could be read.

    Attributes:
        tagged: The tags of every tagged resource, keyed by ARN.
        tags_gap: Why the tags could not be read, which `gaps` has too.
        gaps: What could not be read. These gaps are reported with the topology.
        state: All resources as typed objects, with the references between them.
        survey: The documents that `state` was made from, or None if the account could not be read.
        state_gaps: What could not be read and matters only to the checks of resources.
        unexpected_answers: The answers that did not have the expected fields. `state_gaps` describes them.
        managers: The tool that manages each resource, keyed by the resource's ID.
    """

    names: AwsServiceNames = field(default_factory=AwsServiceNames)
    services: tuple[DescribedEcsService, ...] = ()
    functions: tuple[DescribedFunction, ...] = ()
    load_balancers: tuple[DescribedLoadBalancer, ...] = ()
    target_groups: tuple[DescribedTargetGroup, ...] = ()
    databases: tuple[DbInstance, ...] = ()
    caches: tuple[CacheCluster, ...] = ()
    tagged: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    tags_gap: Gap | None = None
    gaps: tuple[Gap, ...] = ()
    state: AccountSnapshot = field(default_factory=lambda: AccountSnapshot("", "", get_utc_now()))
    survey: AccountSurvey | None = None
    state_gaps: tuple[Gap, ...] = ()
    unexpected_answers: tuple[UnexpectedAnswer, ...] = ()
    managers: Mapping[str, ManagedBy] = field(default_factory=dict)

    @property
    def allocated_bytes(self) -> dict[str, float]:
        """The allocated storage in bytes of each database instance that does not use a cluster's storage."""
        return {each.id: each.gib * 2.0**30 for each in self.databases if each.gib > 1}
