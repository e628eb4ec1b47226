"""Decides which resources of an account and region are services, and which of them a tag may name.

A tag that several resources share puts them in a group. It names at most one of them in each environment.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ...aws.listed import Listed
from ...domain.base import ServiceName
from ...domain.telemetry import PRODUCTION
from .estate import Inventory
from .names import LOGICAL_ID, TAGS, Names, cache_group, cluster_of, named_by_tags, own_name

ENVIRONMENT_TAGS = ("environment", "env", "stage", "deployment_environment", "deployment.environment")
PRODUCTION_WORDS = ("production", "prod", "prd", "live")

_TYPES = {
    "code": r"ecs:service/.*|lambda:function:.*",
    "entry": r"elasticloadbalancing:loadbalancer/.*|apigateway:/(?:rest)?apis/[^/]+",
    "store": r"rds:(?:db|cluster):.*|elasticache:(?:cluster|replicationgroup|serverlesscache):.*|sqs:.*"
    r"|dynamodb:table/[^/]+",
    "other": r"kinesis:stream/[^/]+|sns:[^:]+|s3:[^/]+|states:stateMachine:.*|cloudfront:distribution/.*",
    "targets": r"elasticloadbalancing:targetgroup/.*",
}
"""The resources that are services, as patterns for the first and last parts of an ARN. Others only support one."""
_RANKS = {"code": 0, "entry": 1, "store": 1, "other": 2, "targets": 3}
"""Of the resources that share a tag, only one with the lowest rank can be named after it."""
_LOGS_OF = re.compile(r"/aws/(?:lambda|rds/(?:instance|cluster)|elasticache)/([^/]+)")


@dataclass(frozen=True, slots=True)
class Member:
    """A resource that is a service.

    Attributes:
        name: The name of the service, before it is compared with those in other accounts and environments.
        cluster: Its ECS cluster, if another cluster has a service with the same own name.
        group: The value of its tag, if other resources share it.
        is_listed: Whether the resources file allows actions on it.
    """

    name: ServiceName
    account: str
    environment: str = ""
    cluster: str = ""
    group: str = ""
    is_listed: bool = False


@dataclass(frozen=True, slots=True)
class Draft:
    """The names within one account and region.

    Attributes:
        members: The services, keyed by own name, or by `cluster/name` if several clusters have that name.
        supporting: The key of the member that each tagged supporting resource belongs to.
    """

    names: Names
    members: Mapping[str, Member]
    supporting: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Stated:
    """The names that people have written down.

    Attributes:
        given: Service names, keyed by AWS resource name.
        services: The names of all services in the resources file and the topology file.
        labels: The name of each account in the resources file, keyed by its ID.
    """

    given: Mapping[str, ServiceName] = field(default_factory=dict)
    listed: Sequence[Listed] = ()
    services: frozenset[str] = frozenset()
    labels: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class _Found:
    own: str
    cluster: str
    type: str
    tags: Mapping[str, str]
    is_rest_api: bool = False

    @property
    def tag(self) -> str:
        return named_by_tags(self.tags) or ""

    @property
    def environment(self) -> str:
        value = next((self.tags[key].lower() for key in ENVIRONMENT_TAGS if self.tags.get(key)), "")
        return PRODUCTION if value in PRODUCTION_WORDS else value


def draft_of(
    account: str,
    inventory: Inventory,
    stated: Stated,
    logical_ids: Mapping[str, str],
    rest_apis: Mapping[str, str],
    arns: Iterable[str],
) -> Draft:
    """Name the resources of an inventory. See `Directory.names` for the arguments."""
    counts = Counter(each.service_name for each in inventory.services)
    shared = {name for name, count in counts.items() if count > 1}
    stand_for = _parts(inventory, shared) | dict(rest_apis)
    found, others = _found(inventory, arns, shared, stand_for, rest_apis)
    logical = {own_name(physical): name for physical, name in logical_ids.items()}
    logical |= {own_name(arn): tags[LOGICAL_ID] for arn, tags in inventory.tagged.items() if LOGICAL_ID in tags}
    given, listed = _given(account, stated, found)
    untagged = Names(logical=logical)
    plain = {key: untagged.of(each.own) for key, each in found.items()}
    sharing: dict[str, dict[str, _Found]] = {}
    for key, each in found.items():
        for value in filter(None, map(each.tags.get, TAGS)):
            sharing.setdefault(value, {})[key] = each
    # A tag does not give a resource the name that another one already has, unless that one is named after it too.
    holders = {tag: _holders(tag, several) for tag, several in sharing.items()}
    for key, name in plain.items():
        if key not in given and key not in holders.get(found[key].tag, ()) and found[key].type != "targets":
            holders.pop(name, None)
    repeated = Counter((name, found[key].environment) for key, name in plain.items())

    def member(key: str, each: _Found) -> Member:
        several, named = sharing.get(each.tag, {}), holders.get(each.tag, [])
        if each.type == "targets" and named and _serves(several, named[0]):
            key = next((other for other in named if found[other].environment == each.environment), named[0])
        is_new = each.is_rest_api and each.own in stated.services  # earlier versions never applied its tag
        name = each.own if each.tag and repeated[plain[key], each.environment] > 1 else plain[key]
        name = given.get(key) or (each.tag if key in named and not is_new else name)
        is_grouped = name != each.tag or sum(other.type != "targets" for other in several.values()) > 1
        group = each.tag if is_grouped and key not in given else ""
        return Member(ServiceName(name), account, each.environment, each.cluster, group, key in listed)

    tagged, supporting = dict[str, ServiceName](), dict[str, str]()
    for each in others:
        writer = _LOGS_OF.match(each.own)
        if not each.tag or each.own in found or (writer and writer[1] in sharing.get(each.tag, ())):
            continue
        if named := holders.get(each.tag):
            supporting[each.own] = next((key for key in named if found[key].environment == each.environment), named[0])
        elif each.tag not in sharing:
            tagged[each.own] = ServiceName(each.tag)
    members = {key: member(key, each) for key, each in found.items()}
    return Draft(Names(given, tagged, logical, stand_for), members, supporting)


def _parts(inventory: Inventory, shared: set[str]) -> dict[str, str]:
    """Return the resource that each cache node, Aurora instance and target group is part of."""
    parts = {
        each.cache_cluster_id: each.replication_group_id or cache_group(each.cache_cluster_id)
        for each in inventory.caches
    }
    parts |= {each.id: each.cluster for each in inventory.databases if each.cluster}
    for service in inventory.services:
        name = service.service_name
        key = f"{own_name(service.cluster_arn)}/{name}" if name in shared else name
        parts |= {own_name(each.target_group_arn): key for each in service.load_balancers if each.target_group_arn}
    return parts


def _found(
    inventory: Inventory, arns: Iterable[str], shared: set[str], parts: Mapping[str, str], rest_apis: Mapping[str, str]
) -> tuple[dict[str, _Found], list[_Found]]:
    """Return the resources that are services by their keys, and the supporting resources that have tags."""
    found: dict[str, _Found] = {}
    others: list[_Found] = []
    described = (_described(arn, inventory.tagged.get(arn, {})) for arn in (*inventory.tagged, *arns))
    for each in (*described, *_listed(inventory, parts, rest_apis)):
        if each.own in rest_apis:
            each = replace(each, own=rest_apis[each.own], is_rest_api=True)
        elif not each.type:
            others.append(each)
            continue
        elif each.type != "code" and parts.get(each.own, each.own) != each.own:
            continue
        each = each if each.own in shared else replace(each, cluster="")
        key = f"{each.cluster}/{each.own}" if each.cluster else each.own
        first = found.setdefault(key, each)
        if each.tag and (not first.tag or _RANKS[each.type] < _RANKS[first.type]):
            found[key] = each
    return {key: each for key, each in found.items() if each.type != "targets" or key not in shared}, others


def _described(arn: str, tags: Mapping[str, str]) -> _Found:
    parts = arn.split(":", 5)
    path = f"{parts[2]}:{parts[5]}" if len(parts) == 6 else ""
    type = next((name for name, pattern in _TYPES.items() if re.fullmatch(pattern, path)), "")
    return _Found(own_name(arn), cluster_of(arn), type, {key.lower(): text.strip() for key, text in tags.items()})


def _listed(inventory: Inventory, parts: Mapping[str, str], rest_apis: Mapping[str, str]) -> Iterator[_Found]:
    """Yield the resources of the inventory, because the list of tags omits those that have none."""
    yield from (_Found(each.service_name, own_name(each.cluster_arn), "code", {}) for each in inventory.services)
    for type, names in (
        ("code", [each.function_name for each in inventory.functions]),
        ("entry", [*(each.load_balancer_name for each in inventory.load_balancers), *rest_apis]),
        ("store", [each.cluster or each.id for each in inventory.databases]),
        ("store", [parts[each.cache_cluster_id] for each in inventory.caches]),
        ("targets", [each.target_group_name for each in inventory.target_groups]),
    ):
        yield from (_Found(name, "", type, {}) for name in names)


def _given(account: str, stated: Stated, found: Mapping[str, _Found]) -> tuple[dict[str, ServiceName], set[str]]:
    """Return the names that the resources file gives in this account, and the keys of the resources that it lists."""
    entries = {(each.name, each.service) for each in stated.listed if not each.is_part}
    given = {name: service for name, service in stated.given.items() if (name, service) not in entries}
    given = {key: given[each.own] for key, each in found.items() if each.own in given} | given
    listed = set()
    for entry in (each for each in stated.listed if each.account == account):
        in_cluster = f"{own_name(entry.cluster)}/{entry.name}"
        key = in_cluster if in_cluster in found else entry.name
        # An entry for a part, such as a table's capacity, has effect only while the resource keeps the name of its tag.
        if not entry.is_part or (key not in given and key in found and found[key].tag == entry.service):
            given[key] = entry.service
            listed.add(key)
    return given, listed


def _holders(tag: str, several: Mapping[str, _Found]) -> list[str]:
    """Return the keys of the resources that are named after a tag: one in each environment, or none."""
    best = min(_RANKS[each.type] for each in several.values())
    first = {key: each for key, each in several.items() if _RANKS[each.type] == best}
    environments = {each.environment for each in first.values()}
    is_one = len({each.own for each in first.values()}) == 1
    is_clear = is_one or (len(environments) == len(first) and "" not in environments)
    return [key for key, each in first.items() if each.tag == tag] if is_clear else []


def _serves(several: Mapping[str, _Found], holder: str) -> bool:
    """Return whether a target group without an ECS service belongs to the resource that is named after its tag."""
    is_alone = sum(each.type == "targets" for each in several.values()) == 1
    return several[holder].type == "code" or (is_alone and several[holder].type == "entry")
