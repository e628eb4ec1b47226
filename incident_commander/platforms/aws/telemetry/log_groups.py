"""Chooses the log groups to read, and determines which service owns each group."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from incident_commander.core.base import ServiceName

from .estate import AwsInventory
from .names import parse_log_group_owner

_NOT_READ = re.compile(
    r"^/aws/(?:ecs/containerinsights|containerinsights|codebuild|vpc|vpc-flow|cloudtrail|ssm|events|sagemaker/labeling)"
    r"|^(?:aws-cloudtrail-logs|RDSOSMetrics|aws-waf-logs|API-Gateway-Execution-Logs|sns/|/aws-glue/)|cloudtrail|flow-?logs",
    re.IGNORECASE,
)
_MADE_UP = re.compile(r"[^/]+$")


@dataclass(frozen=True, slots=True)
class CloudWatchLogGroup:
    """A log group that is read.

    Attributes:
        service: The service that owns the group. It is used for streams that have no entry in `writers`.
        writers: The service that writes each stream, keyed by the first part of the stream's name.
    """

    name: str
    service: ServiceName
    writers: Mapping[str, ServiceName]

    def writer(self, stream: str) -> ServiceName:
        """Return the service that writes to a log stream."""
        return self.writers.get(stream.partition("/")[0], self.service)


def choose_log_groups(names: Iterable[str], inventory: AwsInventory) -> tuple[CloudWatchLogGroup, ...]:
    """Return the log groups to read, starting with those of known services."""
    streams = _streams(inventory)
    known: list[CloudWatchLogGroup] = []
    others: list[CloudWatchLogGroup] = []
    for name in names:
        writers = streams.get(name, {})
        owner = parse_log_group_owner(name)
        if name in inventory.names.given or name in inventory.names.tagged:
            known.append(CloudWatchLogGroup(name, inventory.names.of(name), {}))
        elif writers:
            services = list(dict.fromkeys(writers.values()))
            known.append(CloudWatchLogGroup(name, services[0], writers if len(services) > 1 else {}))
        elif owner:
            known.append(CloudWatchLogGroup(name, inventory.names.of(owner), {}))
        elif not _NOT_READ.search(name):
            last = _MADE_UP.search(name.rstrip("/"))
            others.append(CloudWatchLogGroup(name, inventory.names.of(last[0] if last else name), {}))
    return (*known, *others)


def _streams(inventory: AwsInventory) -> dict[str, dict[str, ServiceName]]:
    """Return the service that writes each stream, keyed by log group and stream prefix."""
    found: dict[str, dict[str, ServiceName]] = {}
    for group, prefix, service in _list_configured_streams(inventory):
        found.setdefault(group, {}).setdefault(prefix, service)
    return found


def _list_configured_streams(inventory: AwsInventory) -> Iterator[tuple[str, str, ServiceName]]:
    for entry in inventory.survey.entries.values() if inventory.survey else ():
        for group, prefix in entry.all(entry.kind.log_streams):
            yield group, prefix, inventory.names.of(entry.text(entry.kind.service) or entry.name)
