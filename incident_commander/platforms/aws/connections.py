"""Creates the telemetry sources of the configured AWS accounts and regions."""

from incident_commander.core.aws.sdk import Aws, Handlers
from incident_commander.core.settings import Settings
from incident_commander.telemetry.connected import get_file_topology
from incident_commander.telemetry.sources import Sources

from .actions import ResourcesFile, load_resources
from .sources import add_aws_sources
from .telemetry import AwsAt, AwsSource, create_aws_sources


def add_configured_accounts(sources: Sources, settings: Settings) -> Sources:
    """Add the configured AWS accounts and regions to the telemetry sources."""
    stated = frozenset(service.name for service in get_file_topology(sources).services)
    return add_aws_sources(sources, _create_sources(settings, stated=stated))


async def choose_aws_sources(settings: Settings, handlers: Handlers | None = None) -> tuple[AwsSource, ...]:
    """Return the sources of the configured accounts or, if there are none, the source of the default region.

    Raises:
        AwsError: No region is set.
    """
    is_configured = settings.resources_file is not None or settings.aws_regions
    if is_configured and (places := _create_sources(settings, handlers)):
        return places
    aws = Aws(settings.ai_region or None)
    try:
        region = (await aws.place("cloudwatch")).region
    finally:
        aws.close()
    return _create_sources(settings.model_copy(update={"aws_regions": [region]}), handlers)


def _create_sources(
    settings: Settings, handlers: Handlers | None = None, stated: frozenset[str] = frozenset()
) -> tuple[AwsSource, ...]:
    """Return the AWS accounts and regions to read, as listed in the resources file and IC_AWS_REGIONS.

    Args:
        stated: The services in the topology file.
    """
    named = ResourcesFile() if settings.resources_file is None else load_resources(settings.resources_file)
    return create_aws_sources(
        AwsAt(
            accounts=tuple(account for account in named.accounts.values() if account.read),
            regions=tuple(settings.aws_regions),
            services=named.services,
            metrics=settings.cloudwatch_metrics,
            handlers=handlers,
            listed=named.listed,
            stated=stated | {resource.service for resource in named.resources},
            labels={account.id: label for label, account in reversed(named.accounts.items())},
        )
    )
