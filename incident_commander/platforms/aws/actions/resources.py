"""Lists all types of resources that actions can change. Each type is defined next to its operations."""

from typing import Annotated

from pydantic import Field

from .operations.auto_scaling import AutoScalingGroup, ScalableTarget
from .operations.caches import CacheGroup
from .operations.databases import AuroraCluster, RdsInstance
from .operations.deployments import DeploymentGroup
from .operations.ecs import EcsService
from .operations.firewall import WafRule
from .operations.functions import LambdaAlias, LambdaFunction
from .operations.messages import DeadLetterQueue, EventRule
from .operations.secrets import Secret
from .operations.settings import LoadBalancer, Queue, Table
from .operations.systems import Automation, Parameter
from .operations.volumes import Volume
from .webhook import Webhook

AnyResource = Annotated[
    EcsService
    | AutoScalingGroup
    | ScalableTarget
    | LambdaAlias
    | LambdaFunction
    | RdsInstance
    | AuroraCluster
    | CacheGroup
    | DeadLetterQueue
    | EventRule
    | WafRule
    | Parameter
    | Automation
    | DeploymentGroup
    | Volume
    | Secret
    | LoadBalancer
    | Queue
    | Table
    | Webhook,
    Field(discriminator="type"),
]
