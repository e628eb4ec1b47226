"""Reads the resources of an account and region, and caches them."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from itertools import chain
from typing import TypeVar

from pydantic import BaseModel, Field

from ...aws import AwsError, Camel, Pascal
from ...domain.account import AccountState
from ...domain.base import ServiceName, utc_now
from ...domain.telemetry import Gap
from ..ttl_cache import TtlCache
from .directory import Directory
from .estate import (
    CacheCluster,
    Container,
    DbInstance,
    EcsService,
    Function,
    Inventory,
    LoadBalancer,
    TargetGroup,
)
from .managers import StackResource, managers_in
from .names import Names
from .naming import Stated
from .place import Place
from .state.documents import LISTING_SECONDS, MOST, Calls
from .state.expressions import Expressions
from .state.kinds import kinds
from .state.listing import surveyed
from .state.survey import Survey

KNOWN_SECONDS = 300.0
"""How long the inventory is cached."""
MOST_DETAILS = 300
"""The maximum number of calls that describe single resources in one refresh. The next refresh continues with others."""
_MOST_TAGGED = 10_000
_OF_TOPOLOGY = {
    "ecs_service": "the ECS services",
    "lambda_function": "the Lambda functions",
    "event_source_mapping": "the Lambda event sources",
    "load_balancer": "the load balancers",
    "target_group": "the target groups",
    "db_instance": "the RDS databases",
    "cache": "the ElastiCache clusters",
}
"""The types of resources without which the topology counts as incomplete."""
_NAMED_BY_ARN = ("queue", "table", "topic", "stream", "db_cluster", "http_api")
_STACKS = 25

T = TypeVar("T")
A = TypeVar("A", bound=BaseModel)


class InventoryCache:
    """Reads the inventory of an account and region, and caches it.

    Args:
        given: Service names, keyed by AWS resource name. They take precedence over all other names.
        directory: The directory that all accounts and regions share, or None if this is the only one.
    """

    def __init__(self, place: Place, given: Mapping[str, ServiceName], directory: Directory | None = None) -> None:
        self._place = place
        self._given = given
        self._survey: Survey | None = None
        self._directory = directory or Directory(Stated(given))
        self._directory.join(place, self.inventory)
        self._cache = TtlCache[None, Inventory](KNOWN_SECONDS, lacking=lambda found: bool(found.gaps))

    async def inventory(self) -> Inventory:
        """Return the resources. Anything that cannot be read is reported as a gap instead of raising an error."""
        return await self._cache.get(None, self._read)

    async def refresh(self) -> None:
        """Read the resources again. Until that is done, `inventory` returns the earlier ones."""
        await self._cache.refresh(None, self._read)

    def close(self) -> None:
        """Cancel running reads."""
        self._cache.close()

    async def _read(self) -> Inventory:
        place = self._place
        try:
            expressions = Expressions(await place.account(), place.region)
        except AwsError as error:  # then nothing else can be read either
            return Inventory(names=Names(given=self._given), gaps=(place.gap("topology", error),))
        gaps: list[Gap] = []

        async def part(read: Callable[[], Awaitable[tuple[T, ...]]], what: str) -> tuple[T, ...]:
            try:
                return await read()
            except AwsError as error:
                gaps.append(place.gap("topology", error, what))
                return ()

        calls = Calls(place, expressions, MOST_DETAILS)
        survey, tagged, stacked = await asyncio.gather(
            surveyed(self._survey or Survey(expressions), calls),
            part(self._tags, "the tags"),
            part(self._stacked, "the CloudFormation stacks"),
        )
        self._survey = survey
        for key, what in _OF_TOPOLOGY.items():
            failed = (calls.failed.pop(read.call, None) for read in kinds()[key].listing)
            gaps += [place.gap("topology", error, what) for error in failed if error]
        for noun in dict.fromkeys(calls.truncated):
            reason = f"{place.name}: only {MOST:,} resources of the type {noun} were listed"
            gaps.append(Gap(signal="topology", reason=reason, remedy="spread them over accounts and regions"))
        tags = {each.resource_arn: {tag.key: tag.value for tag in each.tags} for each in tagged}
        found = replace(await asyncio.to_thread(_typed, survey), tagged=tags, gaps=tuple(gaps))
        logical_ids = {each.physical_resource_id: each.logical_resource_id for each in stacked}
        apis = {str(each.item.get("id")): str(each.item.get("name")) for each in survey.of("rest_api")}
        stores = [id for id, each in survey.entries.items() if each.kind.key in _NAMED_BY_ARN and each.is_listed]
        names = await self._directory.names(place, found, logical_ids, apis, stores)
        state = await asyncio.to_thread(_state, survey, names)
        managers = await asyncio.to_thread(managers_in, state, tags, stacked)
        state_gaps = tuple(calls.gaps("account"))
        return replace(found, names=names, state=state, survey=survey, state_gaps=state_gaps, managers=managers)

    async def _all(self, answer: type[A], service: str, operation: str, page: int = 0) -> A:
        sizes: dict[str, object] = {"MaxItems": _MOST_TAGGED, **({"PageSize": page} if page else {})}
        return await self._place.read_all(answer, service, operation, {"PaginationConfig": sizes}, LISTING_SECONDS)

    async def _tags(self) -> tuple["_TaggedResource", ...]:
        found = await self._all(_Tagged, "resourcegroupstaggingapi", "GetResources", page=100)
        return found.resource_tag_mapping_list

    async def _stacked(self) -> tuple[StackResource, ...]:
        """Return the resources of CloudFormation stacks, with their logical IDs."""
        stacks = (await self._all(_Stacks, "cloudformation", "DescribeStacks")).stacks[:_STACKS]
        found = await asyncio.gather(
            *(
                self._place.read(
                    _StackResources, "cloudformation", "DescribeStackResources", {"StackName": stack.stack_name}
                )
                for stack in stacks
            )
        )
        return tuple(chain.from_iterable(each.stack_resources for each in found))


def _state(survey: Survey, names: Names) -> AccountState:
    links = {id: survey.links(id) for id in list(survey.entries)}
    links |= {id: () for id in survey.entries if id not in links}
    return AccountState(survey.read.account, survey.read.region, utc_now(), survey.resources(links, names))


def _typed(survey: Survey) -> Inventory:
    """Return the resources that the readers of metrics, logs and changes need."""

    def of(key: str, model: type[A]) -> tuple[A, ...]:
        return tuple(model.model_validate(each.item) for each in survey.of(key))

    defined = (each.document for each in survey.of("ecs_service"))
    return Inventory(
        services=of("ecs_service", EcsService),
        containers={
            str(each.get("taskDefinition")): _Definition.model_validate(each["definition"]).container_definitions
            for each in defined
            if each.get("definition")
        },
        functions=of("lambda_function", Function),
        load_balancers=of("load_balancer", LoadBalancer),
        target_groups=of("target_group", TargetGroup),
        databases=of("db_instance", DbInstance),
        caches=of("cache", CacheCluster),
    )


class _Definition(Camel):
    container_definitions: tuple[Container, ...] = ()


class _Tag(Pascal):
    key: str
    value: str = ""


class _TaggedResource(BaseModel):
    resource_arn: str = Field(alias="ResourceARN")
    tags: tuple[_Tag, ...] = Field(default=(), alias="Tags")


class _Tagged(Pascal):
    resource_tag_mapping_list: tuple[_TaggedResource, ...] = ()


class _Stack(Pascal):
    stack_name: str


class _Stacks(Pascal):
    stacks: tuple[_Stack, ...] = ()


class _StackResources(Pascal):
    stack_resources: tuple[StackResource, ...] = ()
