"""Remembers whether each phone number and email address accepted its last test page. Only digests are stored."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from ..domain.base import JsonObject
from ..store import Database, Unit
from .channels.addresses import ContactAddress
from .routes.directory import Directory
from .trial import Tested

LastTest = Literal["accepted", "failed", "never"]
_NAME = "tested addresses"
_DIGEST_CHARACTERS = 16


@dataclass(frozen=True, slots=True)
class TestedAddresses:
    """The results of test pages, as they were stored at one time."""

    _database: Database
    _accepted: JsonObject

    def last_test(self, address: ContactAddress) -> LastTest:
        """Return the result of the last test page to an address."""
        accepted = self._accepted.get(_digest(self._database, address))
        if accepted is None:
            return "never"
        return "accepted" if accepted else "failed"


async def read_tested(database: Database, unit: Unit) -> TestedAddresses:
    """Return the results of all test pages to addresses."""
    return TestedAddresses(database, await unit.values.get(_NAME) or {})


async def record_tests(database: Database, unit: Unit, directory: Directory, results: Iterable[Tested]) -> None:
    """Store the results for those of the channels that belong to an address."""
    accepted = {each.channel: not each.failure for each in results}
    addresses = (each for recipient in directory.named.values() for each in recipient.addresses)
    for each in addresses:
        if each.is_connected and each.channel in accepted:
            await record_test(database, unit, each.address, accepted=accepted[each.channel])


async def record_test(database: Database, unit: Unit, address: ContactAddress, *, accepted: bool) -> None:
    """Store the result of a test page to one address."""
    await unit.values.put(_NAME, {**(await unit.values.get(_NAME) or {}), _digest(database, address): accepted})


def _digest(database: Database, address: ContactAddress) -> str:
    return database.seal(f"address {address.written}".encode())[:_DIGEST_CHARACTERS]
