"""Defines what may be done to a resource because it has a tag. Discovery and the acting role both follow it."""

from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import ActionName
from incident_commander.fixes.catalogue import Means, ResourceType

TAGGED_ACTIONS: dict[ResourceType, tuple[ActionName, ...]] = {
    "ecs_service": ("rollback", "restart", "scale_out", "restore_setting", "change_resource"),
    "auto_scaling_group": ("restart", "scale_out", "restore_setting", "change_resource"),
    "lambda_function": ("rate_limit", "scale_out", "restore_setting", "change_resource"),
    "lambda_alias": ("rollback",),
    "rds_instance": ("restart", "failover"),
    "aurora_cluster": ("failover",),
    "elasticache_group": ("failover",),
    "dynamodb_table": ("restore_setting", "change_resource"),
    "load_balancer": ("restore_setting", "change_resource"),
    "event_rule": ("pause", "restore_setting", "change_resource"),
}
"""The most that each type of discovered resource gets.

IAM can limit each of their writes with `aws:ResourceTag`. The calls that modify a queue, a database or a cache are left
out, because they can also set its access policy or its password.
"""
CALLS_ON_PARTS = frozenset({"elasticloadbalancing:ModifyTargetGroup"})
"""The writes to a part of a resource, which must have the tag too."""
_CALLS_LEFT_OUT = frozenset({"application-autoscaling:RegisterScalableTarget", "lambda:UpdateEventSourceMapping"})
"""The writes that the resource's tag cannot limit. The first also needs the right to delete any alarm."""


class TaggedResource(Value):
    """What is known about a discovered resource, besides its entry.

    Attributes:
        arn: The ARN that has the tag.
        parts: The ARNs of its target groups that have the tag too.
        roles: The ARNs of the roles that a rollback passes to ECS.
    """

    arn: str
    parts: tuple[str, ...] = ()
    roles: tuple[str, ...] = ()


def is_limited_by_tag(means: Means) -> bool:
    """Return whether a group of settings may be changed on a resource because of its tag."""
    return means.call not in _CALLS_LEFT_OUT
