"""Maps an AWS resource to its service, using the resources file, tags, CloudFormation or the resource's name.

A resource's "own name" is the name that AWS displays, such as `cart` for
`arn:aws:ecs:eu-west-1:111122223333:service/prod/cart`.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from incident_commander.core.aws.arn import get_arn_name, parse_arn
from incident_commander.core.base import ServiceName
from incident_commander.core.privacy.resource_names import shorten_generated_name

from ..resource_types import RESOURCE_TYPES
from ..resource_types.account import OTHER_LOG_GROUP_PREFIXES

TAGS = ("service", "service_name", "app", "application", "app.kubernetes.io/name")
"""The tags that identify a service. They are matched case-insensitively, and the first match is used."""
LOGICAL_ID = "aws:cloudformation:logical-id"
STACK_NAME = "aws:cloudformation:stack-name"

_GENERATED = re.compile(r"-[A-Za-z0-9]{8,14}$")
"""The suffix of a name that CloudFormation generated."""
_MADE_UP = re.compile(r"(?=.*\d)(?=.*[A-Za-z])")
_GENERATED_PARTS = re.compile(r"(?P<stack>.+)-(?P<logical_id>[A-Za-z0-9]+)-[A-Za-z0-9]{12,13}(?:\.fifo)?")
_HASH = re.compile(r"(?<=.)[0-9A-F]{8}$")
"""The hash of a construct's path, with which the CDK ends a logical ID."""
_NAME_PATTERNS = [kind.name_pattern for kind in RESOURCE_TYPES.values() if kind.name_pattern]
_LOG_GROUP_PREFIXES = (
    *(prefix for kind in RESOURCE_TYPES.values() for prefix in kind.log_group_prefixes),
    *OTHER_LOG_GROUP_PREFIXES,
)
_ECS_SERVICE = re.compile(r"(?:arn:[^:]*:ecs:[^:]*:[^:]*:)?service/([^/]+)/[^/]+")
_ADDRESS = re.compile(
    r"arn:[^:]*:[^:]*:(?P<region>[^:]*):(?P<account>[^:]*):.*"
    r"|https://sqs\.(?P<queue_region>[a-z0-9-]+)\.amazonaws\.[a-z.]+/(?P<queue_account>\d{12})/.+"
)


@dataclass(frozen=True, slots=True)
class StackOrigin:
    """Where CloudFormation defines a resource. `stack` is empty if it is unknown."""

    stack: str
    logical_id: str

    @property
    def has_hash(self) -> bool:
        return _HASH.search(self.logical_id) is not None

    @property
    def readable_name(self) -> str:
        """The stack's name and the construct's name, without hashes."""
        return f"{shorten_generated_name(self.stack)}-{_HASH.sub('', self.logical_id)}".lstrip("-")

    def has_generated(self, own: str) -> bool:
        """Return whether CloudFormation made up a resource's name, whose suffix may have no digit.

        It shortens both parts of such a name to fit a limit, and writes some names in lower case.
        """
        if _has_mixed_suffix(own):
            return True
        if (parts := _GENERATED_PARTS.fullmatch(own)) is None:
            return False
        spell = str.lower if self.has_hash and own.islower() else str
        return spell(self.stack).startswith(parts["stack"]) and spell(self.logical_id).startswith(parts["logical_id"])


@dataclass(frozen=True, slots=True)
class AwsServiceNames:
    """The known service names.

    Attributes:
        given: The service names from the resources file.
        tagged: The service names from tags, keyed by resource name.
        origins: Where CloudFormation defines each resource, keyed by resource name.
        readable: The service of each resource with a generated name, if version 0.6 called it otherwise.
        earlier: The name that version 0.6 gave each of those services.
        stand_for: Maps a resource to the resource that it is part of. For example, it maps a target group to its ECS
            service.
        services: The resources that are services, keyed by own name. An ECS service is keyed by `cluster/name` if
            several clusters have that name.
        renamed: The name with a suffix for each service that has a namesake in another account or environment.
        groups: The name that each service shares with others, if any.
        place: The account and the region.
        elsewhere: A function that returns the names in an account and region, or None if it is not read.
    """

    given: Mapping[str, ServiceName] = field(default_factory=dict)
    tagged: Mapping[str, ServiceName] = field(default_factory=dict)
    origins: Mapping[str, StackOrigin] = field(default_factory=dict)
    stand_for: Mapping[str, str] = field(default_factory=dict)
    services: Mapping[str, ServiceName] = field(default_factory=dict)
    renamed: Mapping[str, ServiceName] = field(default_factory=dict)
    groups: Mapping[ServiceName, str] = field(default_factory=dict)
    readable: Mapping[str, ServiceName] = field(default_factory=dict)
    earlier: Mapping[ServiceName, ServiceName] = field(default_factory=dict)
    place: tuple[str, str] | None = None
    elsewhere: Callable[[str, str], AwsServiceNames | None] = field(default=lambda account, region: None, compare=False)

    def of(self, own: str, cluster: str = "") -> ServiceName:
        """Return the name of the service that a resource belongs to.

        Args:
            own: The resource's own name, its ARN, or the URL of a queue. The last two may be in another account.
            cluster: The name or ARN of its cluster, if it is an ECS service that is given by its own name.
        """
        if own not in self.given and (address := _ADDRESS.fullmatch(own)):
            place = address["account"] or address["queue_account"], address["region"] or address["queue_region"]
            names = (self.elsewhere(*place) if place != self.place else None) or self
            return names.of(parse_resource_name(own), parse_ecs_cluster(own))
        in_cluster = f"{parse_resource_name(cluster)}/{own}"
        key = in_cluster if in_cluster in self.services else self.stand_for.get(own, own)
        if key in self.services:
            return self.services[key]
        name = self._without_suffix(key)
        return self.readable.get(key) or self.renamed.get(name, name)

    def _without_suffix(self, own: str) -> ServiceName:
        if own in self.given:
            return self.given[own]
        if own in self.tagged:
            return self.tagged[own]
        if own in self.origins and _has_mixed_suffix(own):
            return ServiceName(self.origins[own].logical_id)
        return ServiceName(own)


def parse_resource_name(arn: str) -> str:
    """Return the name that AWS displays for an ARN, a URL or a dimension. Other text is returned unchanged."""
    if arn.startswith(("http://", "https://")):
        return arn.rstrip("/").rpartition("/")[2]
    for pattern in _NAME_PATTERNS:
        if match := pattern.search(arn):
            return match[1]
    return get_arn_name(arn) if parse_arn(arn).is_valid else arn


def parse_ecs_cluster(arn: str) -> str:
    """Return the cluster in the ARN of an ECS service, or an empty string for any other text."""
    found = _ECS_SERVICE.fullmatch(arn)
    return found[1] if found else ""


def parse_log_group_owner(log_group: str) -> str:
    """Return the name of the resource for which AWS created a log group, or an empty string for any other group."""
    for prefix in _LOG_GROUP_PREFIXES:
        if log_group.startswith(prefix):
            return log_group.removeprefix(prefix).partition("/")[0]
    return ""


def find_service_in_tags(tags: Mapping[str, str]) -> ServiceName | None:
    """Return the service name in a resource's tags, or None if there is none."""
    lowered = {key.lower(): value.strip() for key, value in tags.items()}
    return next((ServiceName(lowered[key]) for key in TAGS if lowered.get(key)), None)


def _has_mixed_suffix(own: str) -> bool:
    suffix = _GENERATED.search(own)
    return suffix is not None and _MADE_UP.search(suffix[0]) is not None
