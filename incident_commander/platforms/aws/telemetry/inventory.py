"""Reads the resources of an account and region, and caches them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import chain

from pydantic import BaseModel, Field, ValidationError

from incident_commander.core.aws.account import AccountSnapshot
from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import AwsError, AwsTag, Pascal
from incident_commander.core.aws.sdk.listed import ExtraRead
from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.privacy.redaction import keep_names_readable
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Gap
from incident_commander.telemetry.ttl_cache import TtlCache

from ..resource_types import RESOURCE_TYPES
from ..resource_types.document import UnexpectedAnswer
from .directory import AwsServiceDirectory
from .earlier.from_survey import list_inventory_readings
from .earlier.readings import EarlierReadings
from .estate import (
    AwsInventory,
    CacheCluster,
    DbInstance,
    DescribedEcsService,
    DescribedFunction,
    DescribedLoadBalancer,
    DescribedTargetGroup,
)
from .managers import StackResource, find_resource_managers
from .names import AwsServiceNames, find_service_in_tags
from .naming import StatedNames
from .place import AccountRegion
from .state.calls import LISTING_SECONDS, MAX_LISTED, CallRound
from .state.conversion import convert_survey_resources
from .state.documents import ResourceEntry
from .state.listing import survey_resources
from .state.survey import AccountSurvey

KNOWN_SECONDS = 300.0
"""How long the inventory is cached."""
MAX_DETAIL_CALLS = 300
"""The maximum number of calls that describe single resources in one refresh. The next refresh continues with others."""
_MAX_TAGGED_RESOURCES = 10_000
_STACKS = 25
_TAGS = "the tags"


class InventoryCache:
    """Reads the inventory of an account and region, and caches it.

    Args:
        given: Service names, keyed by AWS resource name. They take precedence over all other names.
        directory: The directory that all accounts and regions share, or None if this is the only one.
        max_details: The maximum number of calls that describe single resources in one refresh.

    Attributes:
        earlier: What the inventories so far have shown.
        record: Stores what it needs of each new inventory, if there is a database. It returns the tagged resources
            that the next inventory should read too.
    """

    def __init__(
        self,
        place: AccountRegion,
        given: Mapping[str, ServiceName],
        directory: AwsServiceDirectory | None = None,
        max_details: int | None = None,
    ) -> None:
        self._max_details = MAX_DETAIL_CALLS if max_details is None else max_details
        self._place = place
        self._given = given
        self.earlier = EarlierReadings()
        self.record: Callable[[Database, AwsInventory], Awaitable[Sequence[ExtraRead]]] | None = None
        self._tagged_reads: Sequence[ExtraRead] = ()
        self._survey: AccountSurvey | None = None
        self.directory = directory or AwsServiceDirectory(StatedNames(given))
        self.directory.join(place, self.inventory)
        self._cache = place.attach_cache(
            TtlCache[None, AwsInventory](KNOWN_SECONDS, lacking=lambda found: bool(found.gaps))
        )

    async def inventory(self) -> AwsInventory:
        """Return the resources. Anything that cannot be read is reported as a gap instead of raising an error."""
        return await self._cache.get(None, self._read)

    async def refresh(self) -> None:
        """Read the resources again. Until that is done, `inventory` returns the earlier ones."""
        await self._cache.refresh(None, self._read)

    async def _read(self) -> AwsInventory:
        place = self._place
        try:
            where = Where(account=await place.account(), region=place.region)
        except AwsError as error:  # then nothing else can be read either
            return AwsInventory(names=AwsServiceNames(given=self._given), gaps=(place.gap("topology", error),))
        gaps: list[Gap] = []
        unread: dict[str, Gap] = {}

        async def part[T](read: Callable[[], Awaitable[tuple[T, ...]]], what: str) -> tuple[T, ...]:
            try:
                return await read()
            except AwsError as error:
                gaps.append(place.gap("topology", error, what))
                unread[what] = gaps[-1]
                return ()

        began_at = get_utc_now()
        calls = CallRound(place, where, self._max_details)
        reading_tags = asyncio.ensure_future(part(self._tags, _TAGS))

        async def arns_of_services() -> list[str]:
            return [each.resource_arn for each in await reading_tags if find_service_in_tags(each.by_key)]

        tagged_arns = asyncio.ensure_future(arns_of_services())
        survey, tagged, stacked, _ = await asyncio.gather(
            survey_resources(
                self._survey or AccountSurvey(where),
                calls,
                tagged_arns,
                [*self._tagged_reads, *self.directory.list_extra_reads(where)],
            ),
            reading_tags,
            part(self._stacked, "the CloudFormation stacks"),
            tagged_arns,
        )
        self._survey = survey
        await asyncio.to_thread(keep_names_readable, _list_identifiers(survey, tagged, stacked))
        gaps += _topology_gaps(calls, place)
        tags = {each.resource_arn: each.by_key for each in tagged}
        found = replace(await asyncio.to_thread(_build_inventory, survey), tagged=tags, gaps=tuple(gaps))
        apis = {str(each.item.get("id")): each.name for each in survey.of("rest_api")}
        other_services = [id for id, entry in survey.entries.items() if _is_named_by_arn(entry)]
        names = await self.directory.names(place, found, stacked, apis, other_services)
        state = await asyncio.to_thread(_state, survey, names)
        listed_at = {kind.key: began_at for kind in RESOURCE_TYPES.values() if kind.listing in calls.complete}
        readings = await asyncio.to_thread(list_inventory_readings, state, survey)
        await self.earlier.remember(f"{where.account}/{where.region}", readings, listed_at, get_utc_now())
        names = _with_joined_parts(names, state)
        managers = await asyncio.to_thread(find_resource_managers, state, tags, stacked)
        calls.note_errors(survey.entries.values())
        state_gaps = tuple(calls.gaps("account"))
        found = replace(found, unexpected_answers=tuple(calls.unexpected_answers.values()), tags_gap=unread.get(_TAGS))
        found = replace(found, names=names, state=state, survey=survey, state_gaps=state_gaps, managers=managers)
        if self.record is not None and self.earlier.database is not None:
            self._tagged_reads = await self.record(self.earlier.database, found)
        return found

    async def _all[A: BaseModel](self, answer: type[A], service: str, operation: str, page: int = 0) -> A:
        sizes: dict[str, object] = {"MaxItems": _MAX_TAGGED_RESOURCES, **({"PageSize": page} if page else {})}
        return await self._place.read_all(answer, service, operation, {"PaginationConfig": sizes}, LISTING_SECONDS)

    async def _tags(self) -> tuple[_TaggedResource, ...]:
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


def _topology_gaps(calls: CallRound, place: AccountRegion) -> list[Gap]:
    """Return the gaps for the listings without which the topology is incomplete, and remove their failures."""
    gaps = []
    for kind in RESOURCE_TYPES.values():
        errors = [calls.failed.pop(read.call, None) for read in kind.listing if kind.essential_as]
        gaps += [place.gap("topology", error, kind.essential_as) for error in errors if error]
    for noun in dict.fromkeys(calls.truncated):
        reason = f"{place.name}: only {MAX_LISTED:,} resources of the type {noun} were listed"
        gaps.append(Gap(signal="topology", reason=reason, remedy="spread them over accounts and regions"))
    return gaps


def _list_identifiers(
    survey: AccountSurvey, tagged: Iterable[_TaggedResource], stacked: Iterable[StackResource]
) -> list[str]:
    """Return the names and ARNs of the resources that AWS has listed, unlike those that a configuration mentions."""
    listed = (name for id, entry in survey.entries.items() if entry.is_listed for name in (id, entry.name))
    # The physical ID of a custom resource is whatever its function returns, which may be a secret.
    of_stacks = (part.physical_resource_id for part in stacked if _is_aws_type(part.resource_type))
    return [*listed, *(resource.resource_arn for resource in tagged), *of_stacks]


def _is_aws_type(resource_type: str) -> bool:
    return resource_type.startswith("AWS::") and resource_type != "AWS::CloudFormation::CustomResource"


def _is_named_by_arn(entry: ResourceEntry) -> bool:
    """Return whether a resource is a service that `_build_inventory` does not return, as it does the essential ones."""
    return entry.is_listed and entry.kind.tag_class is not None and not entry.kind.essential_as


def _state(survey: AccountSurvey, names: AwsServiceNames) -> AccountSnapshot:
    links = {id: survey.links(id) for id in list(survey.entries)}
    links |= {id: () for id in survey.entries if id not in links}
    return AccountSnapshot(
        survey.where.account, survey.where.region, get_utc_now(), convert_survey_resources(survey, links, names)
    )


def _with_joined_parts(names: AwsServiceNames, state: AccountSnapshot) -> AwsServiceNames:
    """Return names that also know the service that each instance or similar part has from its owner."""
    parts = (resource for resource in state.resources if RESOURCE_TYPES[resource.kind].joins_service)
    joined = {part.name: part.service for part in parts if part.service and part.service != part.name}
    return replace(names, tagged={**names.tagged, **joined})


def _build_inventory(survey: AccountSurvey) -> AwsInventory:
    """Return the resources that the readers of metrics, logs and changes need."""

    def of[A: BaseModel](key: str, model: type[A]) -> tuple[A, ...]:
        return tuple(item for entry in survey.of(key) if (item := _validate_entry(entry, model)) is not None)

    return AwsInventory(
        services=of("ecs_service", DescribedEcsService),
        functions=of("lambda_function", DescribedFunction),
        load_balancers=of("load_balancer", DescribedLoadBalancer),
        target_groups=of("target_group", DescribedTargetGroup),
        databases=of("db_instance", DbInstance),
        caches=of("cache", CacheCluster),
    )


def _validate_entry[A: BaseModel](entry: ResourceEntry, model: type[A]) -> A | None:
    """Return a listed resource as a model. If it does not fit, note the field in the entry and return None."""
    try:
        return model.model_validate(entry.item)
    except ValidationError as error:
        mistake = error.errors()[0]
        path = ".".join(name for name in mistake["loc"] if isinstance(name, str))
        problem = "is missing" if mistake["type"] == "missing" else "has an unexpected type"
        entry.errors.append(UnexpectedAnswer(entry.call, path, problem))
        return None


class _TaggedResource(BaseModel):
    resource_arn: str = Field(alias="ResourceARN")
    tags: tuple[AwsTag, ...] = Field(default=(), alias="Tags")

    @property
    def by_key(self) -> dict[str, str]:
        return {tag.key: tag.value for tag in self.tags}


class _Tagged(Pascal):
    resource_tag_mapping_list: tuple[_TaggedResource, ...] = ()


class _Stack(Pascal):
    stack_name: str


class _Stacks(Pascal):
    stacks: tuple[_Stack, ...] = ()


class _StackResources(Pascal):
    stack_resources: tuple[StackResource, ...] = ()
