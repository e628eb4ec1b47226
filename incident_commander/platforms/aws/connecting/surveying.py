"""Reads an account once, and says what is tagged in it."""

import asyncio
from contextlib import closing
from dataclasses import dataclass

from incident_commander.core.aws.sdk import Aws, AwsAccount, AwsError, Pascal
from incident_commander.core.base import get_utc_now
from incident_commander.core.entries import NotSaved
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.texts.wording import format_count, join_with_and

from ..actions import ResourcesFile
from ..actions.tagged.listing import add_discovered_resources
from ..actions.tagged.stored import AccountDiscovery
from ..discovery import discover_resources
from ..sources import create_account_sources
from ..telemetry.estate import AwsInventory
from .roles import LIMITS

MAX_SHOWN = 5
"""How many services and how many problems of each kind a result names."""
MAX_COUNTED_INSTANCES = 1000
"""One page of EC2's answer."""


@dataclass(frozen=True, slots=True)
class SurveyedAccount:
    """What was found in an account. `result` says so in sentences, and `problems` has a row for what is missing."""

    discovery: AccountDiscovery
    result: str
    problems: tuple[HealthRow, ...]


class _Reservation(Pascal):
    instances: tuple[object, ...] = ()


class _Instances(Pascal):
    reservations: tuple[_Reservation, ...] = ()


async def survey_account(settings: Settings, file: ResourcesFile, name: str) -> SurveyedAccount:
    """Discover the tagged resources of one of the file's accounts. Raises NotSaved if its tags cannot be read."""
    account, label = file.accounts[name], f"aws {name}"
    inventory = await _read_inventory(settings, account)
    discovery = await asyncio.to_thread(discover_resources, account, inventory, AccountDiscovery(), get_utc_now())
    gaps = [
        f"A read has failed: {gap.reason}. To fix this, {gap.remedy}."
        for gap in (*inventory.gaps, *inventory.state_gaps)
    ]
    if discovery is None:
        gap = inventory.tags_gap or inventory.gaps[0]
        raise NotSaved(f"A read that discovery needs has failed: {gap.reason}. To fix this, {gap.remedy}.")
    combined, skipped = add_discovered_resources(file, {name: discovery})
    tagged = {entry.tagged.arn: entry.service for entry in combined.resources if entry.tagged}
    details = [*gaps[:MAX_SHOWN], *(resource.reason for resource in skipped[:MAX_SHOWN])]
    problems = tuple(HealthRow(name=label, state="degraded", detail=detail) for detail in details)
    return SurveyedAccount(discovery, _describe_resources(account, sorted(set(tagged.values())), len(tagged)), problems)


async def count_instances(account: AwsAccount) -> int:
    """Return the number of running instances that have the tag. Raises NotSaved."""
    filters = [{"Name": f"tag:{key}", "Values": [value]} for key, value in account.tags.items()]
    filters.append({"Name": "instance-state-name", "Values": ["running"]})
    with closing(Aws(account.region, LIMITS, account)) as aws:
        try:
            parameters = {"Filters": filters, "MaxResults": MAX_COUNTED_INSTANCES}
            answer = await aws.read(_Instances, "ec2", "DescribeInstances", parameters)
        except AwsError as error:
            raise NotSaved(f"The role cannot list EC2 instances: {error}.") from error
    return sum(len(reservation.instances) for reservation in answer.reservations)


async def _read_inventory(settings: Settings, account: AwsAccount) -> AwsInventory:
    """Read one account. The others that are connected are read too, because the names of services depend on them."""
    sources = await asyncio.to_thread(create_account_sources, settings)
    try:
        place = account.id, account.region
        return await next(source for source in sources if (source.account, source.region) == place).inventory()
    finally:
        for source in sources:
            await source.close()


def _describe_resources(account: AwsAccount, services: list[str], count: int) -> str:
    if not count:
        return (
            f"No resource that can be fixed has the tag {account.tag} in {account.region} yet. Give it to an ECS "
            "service or a Lambda function, for example, and select Test."
        )
    if len(services) > MAX_SHOWN + 1:
        services[MAX_SHOWN:] = [f"{len(services) - MAX_SHOWN} more"]
    return (
        f"The tag {account.tag} is on {format_count(count, 'resource')} that can be fixed: {join_with_and(services)}."
    )
