"""Discovers the resources that have an account's tag. It uses the telemetry's inventory, and so its service names."""

import asyncio
import logging
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta

from pydantic import TypeAdapter, ValidationError

from incident_commander.core.aws.account import Resource
from incident_commander.core.aws.arn import get_last_arn_part
from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.store import Database
from incident_commander.fixes.catalogue import ResourceType

from .actions.operation import CHANGE_RESOURCE, RESTORE_SETTING
from .actions.resources import AnyResource
from .actions.tagged.scope import TAGGED_ACTIONS, TaggedResource
from .actions.tagged.stored import (
    MAX_DISCOVERED_RESOURCES,
    AccountDiscovery,
    DiscoveredResource,
    SkippedResource,
    read_discoveries,
    store_discovery,
)
from .resource_types.document import Document, UnexpectedAnswer
from .telemetry.estate import AwsInventory

MAX_GROWTH_FACTOR = 2
"""How far a fix may raise a capacity for which AWS has no maximum."""
MIN_SIZE_AGE = timedelta(days=7)
"""How long the capacity that bounds a resource is kept, so that one fix does not raise the bound for the next."""
MAX_STORING_SECONDS = 10.0
"""How long an inventory waits for the database."""
_SETTING_ACTIONS = (RESTORE_SETTING, CHANGE_RESOURCE)
_ENTRY: TypeAdapter[AnyResource] = TypeAdapter(AnyResource)
_log = logging.getLogger(__name__)


class _NoFixError(Exception):
    """A tagged resource gets no fix. The message is a clause that follows "because"."""


@dataclass(frozen=True, slots=True)
class _Candidate:
    """A tagged resource. `size` is its usual capacity, or 0 if it has none."""

    resource: Resource
    document: Document
    linked: list[Resource]
    size: int

    def build_entry(self, type: ResourceType, *without: ActionName, **fields: object) -> AnyResource:
        actions = [action for action in TAGGED_ACTIONS[type] if action not in without]
        common = {"type": type, "service": self.resource.service, "name": self.resource.name, "actions": actions}
        return _ENTRY.validate_python(common | fields)


def _describe_ecs_service(service: _Candidate) -> Iterator[AnyResource]:
    if (controller := service.document.text("deploymentController.type") or "ECS") != "ECS":
        raise _NoFixError(f"{controller} deploys it. List its deployment group in the configuration file")
    stated = [int(part.value("MaxCapacity") or 0) for part in service.linked if part.kind == "scalable_target"]
    most = min(stated, default=service.size * MAX_GROWTH_FACTOR)
    can_scale = most > 0 and service.document.text("schedulingStrategy") != "DAEMON"
    without: tuple[ActionName, ...] = () if can_scale else ("scale_out", *_SETTING_ACTIONS)
    cluster = get_last_arn_part(service.document.required("clusterArn"))
    yield service.build_entry("ecs_service", *without, cluster=cluster, max_count=max(most, 1))


def _describe_group(group: _Candidate) -> Iterator[AnyResource]:
    most = int(group.document.number("MaxSize") or 0)
    without: tuple[ActionName, ...] = () if most else ("scale_out", *_SETTING_ACTIONS)
    yield group.build_entry("auto_scaling_group", *without, max_count=max(most, 1))


def _describe_function(function: _Candidate) -> Iterator[AnyResource]:
    if size := function.size:
        yield function.build_entry("lambda_function", usual_concurrency=size, max_concurrency=size * MAX_GROWTH_FACTOR)
    else:  # Any limit of its concurrency would be a guess.
        unused = {"usual_concurrency": 1, "max_concurrency": 1, "bounds": {"ReservedConcurrentExecutions": ()}}
        yield function.build_entry("lambda_function", "rate_limit", "scale_out", **unused)
    if len(aliases := function.document.texts("aliases.Name")) == 1:
        yield function.build_entry("lambda_alias", function=function.resource.name, name=aliases[0])


def _describe_database(database: _Candidate) -> Iterator[AnyResource]:
    if not database.document.text("DBClusterIdentifier"):  # Otherwise, its cluster stands for it.
        without: tuple[ActionName, ...] = () if database.document.flag("MultiAZ") else ("failover",)
        gib = int(database.document.number("AllocatedStorage") or 0)
        yield database.build_entry("rds_instance", *without, max_gib=max(gib, 5))


def _describe_cluster(cluster: _Candidate) -> Iterator[AnyResource]:
    if not cluster.document.text("Engine").startswith("aurora"):
        raise _NoFixError("only Aurora clusters can be failed over")
    yield cluster.build_entry("aurora_cluster")


def _describe_cache(node: _Candidate) -> Iterator[AnyResource]:
    yield node.build_entry("elasticache_group", name=node.document.required("ReplicationGroupId"))


def _describe_table(table: _Candidate) -> Iterator[AnyResource]:
    if not table.size:
        raise _NoFixError("it has no provisioned capacity from which a bound could be derived")
    yield table.build_entry("dynamodb_table", max_count=table.size * MAX_GROWTH_FACTOR)


def _describe_load_balancer(balancer: _Candidate) -> Iterator[AnyResource]:
    if ":loadbalancer/app/" not in balancer.resource.id:
        raise _NoFixError("only Application Load Balancers can be changed")
    yield balancer.build_entry("load_balancer")


def _describe_rule(rule: _Candidate) -> Iterator[AnyResource]:
    yield rule.build_entry("event_rule", bus=rule.resource.value("bus"))


_DESCRIBERS: dict[str, Callable[[_Candidate], Iterator[AnyResource]]] = {
    "ecs_service": _describe_ecs_service,
    "auto_scaling_group": _describe_group,
    "lambda_function": _describe_function,
    "db_instance": _describe_database,
    "db_cluster": _describe_cluster,
    "cache": _describe_cache,
    "table": _describe_table,
    "load_balancer": _describe_load_balancer,
    "event_rule": _describe_rule,
}
"""The function that returns the entries for each kind of resource in the inventory."""
_SIZE_SETTINGS = ("desiredCount", "ReservedConcurrentExecutions", "ReadCapacityUnits", "WriteCapacityUnits")


@dataclass(frozen=True, slots=True)
class _Finder:
    account: AwsAccount
    inventory: AwsInventory
    earlier: dict[str, DiscoveredResource]
    now: datetime

    def describe(self, resource: Resource, document: Document) -> Iterator[DiscoveredResource]:
        """Yield the entries of a resource if it has the tag."""
        arn = resource.id
        if resource.kind == "cache":
            arn = document.arn("elasticache", f"replicationgroup:{document.text('ReplicationGroupId')}")
        # The tagging API does not list Auto Scaling groups.
        own = document.children("Tags") if resource.kind == "auto_scaling_group" else []
        if not (self.has_tag(arn) or self.account.has_tag({tag.text("Key"): tag.text("Value") for tag in own})):
            return
        linked = self.inventory.state.list_linked(resource, "scalable_target", "target_group")
        parts = tuple(part.id for part in linked if part.kind == "target_group" and self.has_tag(part.id))
        roles = dict.fromkeys(document.texts("definition.taskRoleArn") + document.texts("definition.executionRoleArn"))
        size, sized_at = self._measure(resource, arn)
        tagged = TaggedResource(arn=arn, parts=parts, roles=tuple(roles))
        for entry in _DESCRIBERS[resource.kind](_Candidate(resource, document, linked, size)):
            yield DiscoveredResource(entry=entry, tagged=tagged, size=size, sized_at=sized_at)

    def has_tag(self, arn: str) -> bool:
        return self.account.has_tag(self.inventory.tagged.get(arn, {}))

    def _measure(self, resource: Resource, arn: str) -> tuple[int, datetime | None]:
        values = (resource.settings.get(name, "") for name in _SIZE_SETTINGS)
        size = max((int(value) for value in values if value.isdecimal()), default=0)
        old = self.earlier.get(arn)
        if old and old.sized_at and (not size or self.now - old.sized_at < MIN_SIZE_AGE):
            return old.size, old.sized_at
        return size, self.now if size else None


def discover_resources(
    account: AwsAccount, inventory: AwsInventory, earlier: AccountDiscovery, now: datetime
) -> AccountDiscovery | None:
    """Return the tagged resources of an inventory, or None if their tags could not be read."""
    if inventory.survey is None or inventory.tags_gap is not None:
        return None
    finder = _Finder(account, inventory, {old.tagged.arn: old for old in (*earlier.former, *earlier.resources)}, now)
    discovered: list[DiscoveredResource] = []
    skipped: list[SkippedResource] = []
    for resource in inventory.state.of(*_DESCRIBERS):
        entry = inventory.survey.entries[resource.id]
        if not entry.is_listed or resource.is_missing or resource.service is None:
            continue
        try:
            discovered += finder.describe(resource, entry.document)
        except (_NoFixError, UnexpectedAnswer, ValidationError) as error:
            cause = error if isinstance(error, _NoFixError) else "AWS's description of it is incomplete"
            reason = f"The {resource.label} gets no fix, because {cause}."
            skipped.append(SkippedResource(service=resource.service, reason=reason))
    if inventory.gaps or inventory.state_gaps:  # A failed call must not take a fix away.
        unread = (old for old in earlier.resources if inventory.state.find(old.tagged.arn) is None)
        discovered[:0] = [old for old in unread if finder.has_tag(old.tagged.arn)]
    return _limit(account, list({resource.entry.id: resource for resource in discovered}.values()), skipped)


def _limit(
    account: AwsAccount, resources: list[DiscoveredResource], skipped: list[SkippedResource]
) -> AccountDiscovery:
    """Return a discovery of bounded size. A service is left out whole, so that it cannot seem to be unambiguous."""
    resources.sort(key=lambda resource: (resource.entry.service, resource.entry.id))
    left_out = {resource.entry.service for resource in resources[MAX_DISCOVERED_RESOURCES:]}
    skipped = sorted(skipped, key=lambda resource: resource.reason)[:MAX_DISCOVERED_RESOURCES]
    if left_out:
        reason = f"Only {MAX_DISCOVERED_RESOURCES} resources are discovered in one region. Tag fewer, or list the rest."
        skipped.insert(0, SkippedResource(reason=reason))
    kept = tuple(resource for resource in resources if resource.entry.service not in left_out)
    return AccountDiscovery(tag=account.tag or "", resources=kept, skipped=tuple(skipped))


async def record_discovery(account: AwsAccount, database: Database, inventory: AwsInventory) -> None:
    """Store the tagged resources of an inventory. After a failure, which is logged, the last discovery stays."""
    try:
        async with asyncio.timeout(MAX_STORING_SECONDS):
            async with database.read() as unit:
                (earlier,) = await read_discoveries(unit, [account])
            now = database.now()
            if discovery := await asyncio.to_thread(discover_resources, account, inventory, earlier, now):
                async with database.write() as unit:
                    await store_discovery(unit, account, discovery, now)
    except Exception:  # noqa: BLE001 - whatever is wrong with the database, the diagnosis must go on
        _log.warning("account=<%s> | the tagged resources could not be stored", account.id, exc_info=True)
