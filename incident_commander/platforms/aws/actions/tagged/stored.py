"""Stores what was discovered in each account and region, so that all workers share it and it outlasts a restart."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from pydantic import BaseModel

from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.base import ServiceName, UtcDatetime, Value
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily, NoneIfDamaged, ValueKey

from ..resources import AnyResource
from .scope import TaggedResource

MAX_DISCOVERED_RESOURCES = 500
"""How many resources are discovered in one account and region. Every worker keeps all of them in memory."""
MAX_FORMER_AGE = timedelta(days=30)
"""How long an action on a resource can still be finished and undone after the resource has lost its tag."""


class DiscoveredResource(Value):
    """A resource that has the tag.

    Attributes:
        size, sized_at: The capacity from which its bounds were derived, and when that was read.
        lost_at: When it was first missed, if it is no longer discovered.
    """

    entry: AnyResource
    tagged: TaggedResource
    size: int = 0
    sized_at: UtcDatetime | None = None
    lost_at: UtcDatetime | None = None

    @property
    def key(self) -> tuple[str, ServiceName]:
        return self.entry.id, self.entry.service


class SkippedResource(Value):
    """A service whose tagged resources get no fix. `reason` is a sentence with the remedy."""

    service: ServiceName | None = None
    reason: str


class AccountDiscovery(Value):
    """What was discovered in one account and region.

    Attributes:
        former: The resources that were discovered earlier. No new action runs on them.
    """

    tag: str = ""
    resources: tuple[DiscoveredResource, ...] = ()
    former: tuple[DiscoveredResource, ...] = ()
    skipped: tuple[SkippedResource, ...] = ()

    def succeed(self, earlier: AccountDiscovery, now: datetime) -> AccountDiscovery:
        """Return this discovery with the resources of an earlier one that it lacks as former ones."""
        present = {resource.key for resource in self.resources}
        lost = [resource.updated({"lost_at": now}) for resource in earlier.resources]
        recent = (old for old in (*lost, *earlier.former) if now - (old.lost_at or now) < MAX_FORMER_AGE)
        former = [resource for resource in recent if resource.key not in present]
        return self.updated({"former": tuple(former[:MAX_DISCOVERED_RESOURCES])})


class _Stored(BaseModel):
    discovery: NoneIfDamaged[AccountDiscovery] = None


class _Revision(BaseModel):
    number: int = 0


_DISCOVERIES = KeyFamily("aws-discovery/{}/{}", _Stored, exclude_defaults=True)
_REVISION = ValueKey("aws-discovery revision", _Revision)


async def read_discovery_revision(unit: Unit) -> int:
    """Return a number that changes whenever a discovery does."""
    return (await unit.values.get(_REVISION) or _Revision()).number


async def read_discoveries(unit: Unit, accounts: Sequence[AwsAccount]) -> list[AccountDiscovery]:
    """Return the last discovery in each account. It is empty if there was none."""
    stored = [await unit.values.get(_DISCOVERIES.of(account.id, account.region)) for account in accounts]
    return [(value and value.discovery) or AccountDiscovery() for value in stored]


async def store_discovery(unit: Unit, account: AwsAccount, discovery: AccountDiscovery, now: datetime) -> None:
    """Replace the discovery in an account, and remember the resources that it no longer has."""
    (earlier,) = await read_discoveries(unit, [account])
    if (merged := discovery.succeed(earlier, now)).canonical() != earlier.canonical():
        await unit.values.put(_DISCOVERIES.of(account.id, account.region), _Stored(discovery=merged))
        await unit.values.put(_REVISION, _Revision(number=await read_discovery_revision(unit) + 1))
