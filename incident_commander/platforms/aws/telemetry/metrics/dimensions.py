"""Finds the resource that a CloudWatch metric is about, and the metrics of a resource, in any namespace."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from incident_commander.core.aws.arn import parse_arn
from incident_commander.core.base import ServiceName
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.meaning.lexicon import split_metric_name

from ..estate import AwsInventory
from ..names import parse_resource_name
from .metric_identity import Dimension, MetricIdentity, WatchedStatistic

_ENVIRONMENT_WORDS = split_metric_name("environment env stage")
_ATTRIBUTE_WORDS = _ENVIRONMENT_WORDS + split_metric_name(
    "type class version operation method verb zone region role engine path device fstype status code reason rule "
    "image client account api action currency"
)
"""A dimension whose name ends in one of these words describes a resource or a request, and does not identify one."""
_PART_WORDS = split_metric_name("node shard broker partition topic queue group task container pod process index")
"""The words for things that may be a part of a larger resource. They identify one only if nothing else does."""
_IDENTIFIER_WORDS = ("arn", "name", "identifier", "id")
"""The words that end the name of an identifying dimension, the most readable kind of identifier first."""
_NAMED_THINGS = frozenset(("rule", "api"))
"""The attributes that are resources too, if a dimension has their name or their ID."""

_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}(?:-\w{1,3})?")
_GENERATED_ID = re.compile(r"[a-z]{1,12}-[0-9a-f]{8,17}")
_AWS_HOST_ENDINGS = (".amazonaws.com", ".amazonaws.com.cn", ".on.aws")
_MAX_NAMING_LABELS = 2
"""How many labels at the start of a host name may name its resource, as in `b-1.orders.a1b2c3.kafka...`."""


@dataclass(frozen=True, slots=True)
class MetricScope:
    """The metrics of one resource: all that have a dimension or, for a resource without one, those of a namespace.

    Attributes:
        environment: The dimensions that tell the resource from its namesakes in other environments.
        is_own: Whether the resource is the service or a part of it. If not, the service only uses it.
    """

    dimension: Dimension | None = None
    namespace: str = ""
    environment: tuple[Dimension, ...] = ()
    is_own: bool = True

    @classmethod
    def of(cls, metric: MetricIdentity) -> MetricScope:
        """Return the scope of the resource that a metric is about."""
        environment = tuple(each for each in metric.dimensions if _last_word(each.name) in _ENVIRONMENT_WORDS)
        dimension = identifying_dimension(metric)
        return cls(dimension, "" if dimension else metric.namespace, environment)

    def includes(self, metric: MetricIdentity) -> bool:
        """Return whether a metric is about the resource."""
        if any(metric.of.get(each.name, each.value) != each.value for each in self.environment):
            return False
        if self.dimension:
            return metric.of.get(self.dimension.name) == self.dimension.value
        # A namespace of AWS also has the metrics of unrelated resources, whereas a custom one is a single application.
        is_about_resource = metric.namespace.startswith("AWS/") and identifying_dimension(metric) is not None
        return metric.namespace == self.namespace and not is_about_resource


class MetricIndex:
    """Some of an account's metrics, by the values of their dimensions. CloudWatch cannot search for a value alone.

    Args:
        is_complete: Whether these are all active metrics of the account.
    """

    def __init__(self, metrics: Iterable[MetricIdentity], *, is_complete: bool) -> None:
        self.is_complete = is_complete
        self._by_dimension: dict[Dimension, list[MetricIdentity]] = {}
        self._by_namespace: dict[str, list[MetricIdentity]] = {}
        for metric in metrics:
            self._by_namespace.setdefault(metric.namespace, []).append(metric)
            for dimension in metric.dimensions:
                self._by_dimension.setdefault(dimension, []).append(metric)
        self._by_value = group_by(
            filter(_can_identify, self._by_dimension), lambda dimension: _comparable(resource_name(dimension.value))
        )

    def dimensions_for(self, identifier: str) -> list[Dimension]:
        """Return the dimensions whose value is the resource with some name, ID, ARN or host name."""
        for name in _names_in(identifier):
            if dimensions := self._by_value.get(_comparable(name)):
                return dimensions
        return [] if self.is_complete else _usual_dimensions(identifier)

    def metrics_in(self, scope: MetricScope) -> list[MetricIdentity]:
        """Return the metrics that have a scope's dimension or namespace."""
        if scope.dimension:
            return self._by_dimension.get(scope.dimension, [])
        return self._by_namespace.get(scope.namespace, [])


def identifying_dimension(metric: MetricIdentity) -> Dimension | None:
    """Return the dimension that identifies a metric's resource, or None if the metric has no such dimension."""
    owner = WatchedStatistic(metric, "").owner
    of_owner = (dimension for dimension in metric.dimensions if owner and parse_resource_name(dimension.value) == owner)
    return next(of_owner, None) or min(filter(_can_identify, metric.dimensions), key=_preference, default=None)


def find_metric_service(metric: MetricIdentity, inventory: AwsInventory) -> ServiceName:
    """Return the service of a metric's resource. A metric without a resource is named after its namespace."""
    names, dimension = inventory.names, identifying_dimension(metric)
    if dimension is None:
        return names.of(metric.namespace.rstrip("/").rpartition("/")[2].lower())
    name = resource_name(dimension.value)
    # The ARN of some resources ends in a generated ID, under which their tags are known.
    arns = (arn for arn in inventory.tagged if f"/{name}/" in arn and resource_name(arn) == name)
    tagged = (names.of(arn) for arn in arns if names.of(arn) != parse_resource_name(arn))
    return next(tagged, None) or names.of(name, metric.cluster)


def find_alarm_service(metric: MetricIdentity, stated: ServiceName | None, inventory: AwsInventory) -> ServiceName:
    """Return the service that an alarm on a metric is about, given the one that its tags or its dimensions state.

    A stated service is kept, unless the resource belongs to a known one, or it is only a part, such as a Kafka topic.
    """
    service, dimension = find_metric_service(metric, inventory), identifying_dimension(metric)
    if stated is None:
        return service
    if dimension is None:
        return stated
    has_service = service != resource_name(dimension.value) or service in inventory.names.services.values()
    is_part = any(
        each.value == stated and _subject(split_metric_name(each.name)) in _PART_WORDS for each in metric.dimensions
    )
    return service if (has_service or is_part) and not _GENERATED_ID.fullmatch(service) else stated


def resource_name(identifier: str) -> str:
    """Return the name of a resource, given its name or its ARN, which may end in a generated ID."""
    name = parse_resource_name(identifier)
    if identifier.count("/") > 1 and _UUID.fullmatch(name):
        return identifier.split("/")[-2]
    return name


def _can_identify(dimension: Dimension) -> bool:
    """Return whether a dimension may identify a resource. A number is an account, or the position of a part."""
    words = split_metric_name(dimension.name)
    subject = _subject(words)
    is_named_thing = subject in _NAMED_THINGS and subject != words[-1]
    return not dimension.value.isdigit() and (is_named_thing or subject not in _ATTRIBUTE_WORDS)


def _preference(dimension: Dimension) -> tuple[bool, int, str]:
    words = split_metric_name(dimension.name)
    last_word = _last_word(dimension.name)
    rank = _IDENTIFIER_WORDS.index(last_word) if last_word in _IDENTIFIER_WORDS else len(_IDENTIFIER_WORDS)
    return _subject(words) in _PART_WORDS, rank, dimension.name


def _subject(words: tuple[str, ...]) -> str:
    """Return the word for what a dimension is about, such as `node` for `NodeId`."""
    return next((word for word in reversed(words) if word not in _IDENTIFIER_WORDS), "")


def _last_word(name: str) -> str:
    return "".join(split_metric_name(name)[-1:])


def _names_in(identifier: str) -> Iterator[str]:
    """Yield the names that an identifier may stand for, the most likely first.

    AWS adds a prefix and a suffix to the name in a host name, as in `search-orders-a1b2c3.eu-west-1.es.amazonaws.com`.
    """
    if not identifier.endswith(_AWS_HOST_ENDINGS) or identifier.startswith("arn:"):
        yield resource_name(identifier)
        return
    labels = identifier.split(".")
    for label in labels[: min(_MAX_NAMING_LABELS, len(labels) - 4)]:  # the rest are the API, the region and the domain
        parts = label.split("-")
        yield from filter(None, (label, "-".join(parts[1:-1])))


def _usual_dimensions(arn: str) -> list[Dimension]:
    """Return the dimension that AWS usually has for an ARN, such as `FileSystemId` for `file-system/fs-0a1b2c3d`."""
    parts = parse_arn(arn)
    if not parts.is_valid:
        return []
    resource_type, *rest = re.split(r"[:/]", parts.resource)
    name = resource_name(arn)
    suffix = "Id" if _GENERATED_ID.fullmatch(name) else "Name"
    prefix = "".join(word.title() for word in split_metric_name(resource_type))
    return [Dimension.model_construct(name=prefix + suffix, value=name)] if rest and prefix else []


def _comparable(name: str) -> str:
    """Return a name as it is written in any host name, which has no capitals and may have no hyphens."""
    return name.lower().replace("-", "")
