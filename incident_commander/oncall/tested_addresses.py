"""Remembers what became of the last test page to each phone number and email address. Only digests are stored."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from typing import Literal, Self

from pydantic import OnErrorOmit

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey

from .channels.addresses import ContactAddress
from .pager_testing import Tested
from .routes.routing import Routing
from .template_failures import note_result

_DIGEST_CHARACTERS = 16
_DELIVERED = "Twilio reported the delivery"


class LastTest(Value):
    """What is known about a test page.

    Attributes:
        state: `sent` means only that the provider took it. `confirmed` means that the person answered it.
        at: When the page was sent.
        reason: Why it failed, or how it is known that it arrived.
    """

    state: Literal["sent", "failed", "confirmed"]
    at: UtcDatetime
    reason: str = ""

    @classmethod
    def of_attempt(cls, failure: str, at: datetime) -> Self:
        """Return the result of handing a page to its provider."""
        return cls(state="failed" if failure else "sent", at=at, reason=failure)

    @classmethod
    def of_result(cls, result: Tested, at: datetime) -> Self:
        """Return the result of a test that has waited for a delivery report."""
        return cls.of_delivery(at) if result.report == "delivered" else cls.of_attempt(result.failure, at)

    @classmethod
    def of_delivery(cls, at: datetime) -> Self:
        """Return the result of a page that has arrived. Workers of earlier versions know no state for that."""
        return cls(state="sent", at=at, reason=_DELIVERED)

    @property
    def is_delivered(self) -> bool:
        """Whether the provider has reported that the page arrived."""
        return self.reason == _DELIVERED


# A damaged entry is left out, so that it cannot affect other addresses.
_TESTS = ValueKey("address tests", dict[str, OnErrorOmit[LastTest]])


@dataclass(frozen=True, slots=True)
class TestedAddresses:
    """The results of test pages, as they were stored at one time."""

    _database: Database
    _results: dict[str, LastTest]

    def last_test(self, address: ContactAddress) -> LastTest | None:
        """Return the result of the last test page to an address, or None if it has never had one."""
        return self._results.get(_digest(self._database, address))


async def read_tested(database: Database, unit: Unit) -> TestedAddresses:
    """Return the results of all test pages to addresses."""
    return TestedAddresses(database, await unit.values.get(_TESTS) or {})


async def record_tests(
    database: Database, unit: Unit, routing: Routing, results: Iterable[Tested], began_at: datetime
) -> None:
    """Store the results of the test pages that were sent from `began_at` on."""
    for each in results:
        if channel := routing.channels.get(each.channel):
            await note_result(unit, channel, each.failure, began_at)
            await record_channel_test(database, unit, routing, each.channel, LastTest.of_result(each, began_at))


async def record_channel_test(database: Database, unit: Unit, routing: Routing, channel: str, test: LastTest) -> None:
    """Store the result of a test page on a channel, if that channel belongs to an address."""
    addresses = (each for recipient in routing.directory.by_name.values() for each in recipient.addresses)
    if paged := next((each for each in addresses if each.channel == channel), None):
        await record_test(database, unit, paged.address, test)


async def record_test(database: Database, unit: Unit, address: ContactAddress, test: LastTest) -> None:
    """Store the result of a test page, unless a later one is known. Twilio's reports can arrive in any order."""
    results = await unit.values.get(_TESTS) or {}
    known = TestedAddresses(database, results).last_test(address)
    if known is None or not test.at < known.at <= database.now():
        await unit.values.put(_TESTS, {**results, _digest(database, address): test})


def _digest(database: Database, address: ContactAddress) -> str:
    return database.seal(f"address {address.written}".encode())[:_DIGEST_CHARACTERS]
