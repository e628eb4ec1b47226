"""Remembers the phones that Twilio cannot reach, although it may accept messages for them.

A message that is refused at once stays in the outbox, where its failure can be seen. A late refusal and an opt-out
leave no such trace, so they are stored here until a later message arrives. Only digests of the numbers are stored.
"""

from collections.abc import Mapping
from datetime import datetime
from types import MappingProxyType

from pydantic import OnErrorOmit

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey
from incident_commander.core.texts.wording import join_with_and
from incident_commander.core.utilities.grouping import group_pairs

from .channels import Channel, Message
from .channels.answers import OptedOut
from .channels.twilio import TwilioLine, compute_address_key, find_number
from .channels.twilio_errors import OPTED_OUT, DeliveryReport, explain_error
from .delivery.publishing import build_installation_notice
from .routes.routing import Routing

_DIGEST_CHARACTERS = 24


class PhoneFailure(Value):
    """Why messages do not reach a phone. `at` is when the refused message was sent, or when the person opted out."""

    reason: str
    at: UtcDatetime
    is_opt_out: bool = False


class _Recovery(Value):
    """The last proof that a phone works. It outdates late reports about earlier messages."""

    at: UtcDatetime


# A damaged entry is left out, so that it cannot affect the pages to other phones.
_FAILURES = ValueKey("phone failures", dict[str, OnErrorOmit[PhoneFailure]])
_RECOVERIES = KeyFamily("phone recoveries/{}", _Recovery)


PhoneFailures = Mapping[str, PhoneFailure]
"""The failure of each channel, by its name."""
NO_FAILURES: PhoneFailures = MappingProxyType({})


class PhoneHealth:
    """Reads and changes the failures. Reports can arrive in any order, at any worker.

    A failure belongs to a pair of a sending and a receiving number, so it ends when either is replaced.
    """

    def __init__(self, database: Database, routing: Routing) -> None:
        self.database, self._routing = database, routing

    async def read_failures(self, unit: Unit) -> PhoneFailures:
        """Return the failure of each channel that has one."""
        stored = await unit.values.get(_FAILURES)
        if not stored:
            return {}
        failures = {}
        for name, channel in self._routing.channels.items():
            if channel.twilio is None:
                continue
            for number in channel.twilio.numbers:
                if failure := self._find_failure(stored, channel.twilio, number):
                    failures[name] = failure
        return failures

    async def read_result(self, line: TwilioLine, number: str, since: datetime) -> str | None:
        """Return why a message that was sent from `since` on has failed.

        The result is empty if the message has arrived, and None if there is no report yet.
        """
        async with self.database.read() as unit:
            failure = self._find_failure(await unit.values.get(_FAILURES) or {}, line, number)
            arrived_at = await _read_recovery(unit, self._key(line, number))
        if failure and failure.at >= since:
            return failure.reason
        return "" if arrived_at and arrived_at >= since else None

    async def note_report(
        self, unit: Unit, line: TwilioLine, number: str, report: DeliveryReport, sent_at: datetime
    ) -> None:
        """Apply a delivery report. A call that rings without an answer is no failure of its channel."""
        if report.has_arrived:
            await self.note_arrival(unit, line, number, sent_at)
        elif report.outcome == "undelivered" and report.error_code == OPTED_OUT:
            await self.note_opt_out(unit, line, number, sent_at)
        elif report.outcome == "undelivered":
            await self._put_failure(unit, self._key(line, number), PhoneFailure(reason=report.reason, at=sent_at))

    async def note_arrival(self, unit: Unit, line: TwilioLine, number: str, sent_at: datetime) -> None:
        """End the failures that began before a message which has arrived was sent."""
        await self._end_failure(unit, self._key(line, number), sent_at)
        await self.note_opt_in(unit, line, number, sent_at)

    async def note_attempt(self, unit: Unit, channel: Channel, message: Message, failure: str, at: datetime) -> None:
        """Learn from Twilio's immediate answer whether a person has opted out, in case their own text was missed."""
        if channel.twilio is None:
            return
        if isinstance(failure, OptedOut):
            await self.note_opt_out(unit, channel.twilio, failure.number, at)
        elif not failure and not message.report_url:  # no report will come, and Twilio refuses texts after an opt-out
            for number in channel.twilio.numbers:
                await self.note_opt_in(unit, channel.twilio, number, at)

    async def note_opt_out(self, unit: Unit, line: TwilioLine, number: str, at: datetime) -> None:
        """Store that a person has blocked texts, and notify them once on their other channels."""
        failure = PhoneFailure(reason=explain_error(OPTED_OUT), at=at, is_opt_out=True)
        if await self._put_failure(unit, self._key(line, number, of_opt_out=True), failure):
            await self._announce_opt_out(unit, line, number)

    async def note_opt_in(self, unit: Unit, line: TwilioLine, number: str, at: datetime) -> bool:
        """End an opt-out, and return whether there was one. Any other failure remains."""
        return await self._end_failure(unit, self._key(line, number, of_opt_out=True), at)

    def _find_failure(self, stored: Mapping[str, PhoneFailure], line: TwilioLine, number: str) -> PhoneFailure | None:
        return stored.get(self._key(line, number, of_opt_out=True)) or stored.get(self._key(line, number))

    async def _put_failure(self, unit: Unit, key: str, failure: PhoneFailure) -> bool:
        """Store a failure unless something later is known. Return whether the phone had no such failure before."""
        stored = await unit.values.get(_FAILURES) or {}
        if await self._is_outdated(unit, stored, key, failure.at):
            return False
        await unit.values.put(_FAILURES, {**stored, key: failure})
        return key not in stored

    async def _end_failure(self, unit: Unit, key: str, at: datetime) -> bool:
        """Store that a phone worked at a time, unless something later is known. Return whether a failure ended."""
        stored = await unit.values.get(_FAILURES) or {}
        if await self._is_outdated(unit, stored, key, at):
            return False
        await unit.values.put(_RECOVERIES.of(key), _Recovery(at=at))
        if stored.pop(key, None) is None:
            return False
        await unit.values.put(_FAILURES, stored)
        return True

    async def _is_outdated(self, unit: Unit, stored: Mapping[str, PhoneFailure], key: str, at: datetime) -> bool:
        known_at = stored[key].at if key in stored else await _read_recovery(unit, key)
        # A time in the future was stored before the clock was set back.
        return known_at is not None and at < known_at <= self.database.now()

    async def _announce_opt_out(self, unit: Unit, line: TwilioLine, number: str) -> None:
        channels, failing = self._routing.channels, await self.read_failures(unit)
        blocked = (channels[name] for name, failure in failing.items() if failure.is_opt_out)
        people = {
            channel.person for channel in blocked if channel.twilio and find_number(channel.twilio.numbers, number)
        }
        # A call reads out only the subject.
        subject = f"Your text pages are blocked until you send START to {line.sender}"
        body = "Your phone sent a word such as STOP, so Twilio no longer delivers text messages to it."
        for person in sorted(people - {""}):
            if others := self._find_other_channels(person, failing):
                await unit.outbox.add(build_installation_notice(subject, body, "medium", others, self.database.now()))

    def _find_other_channels(self, person: str, failing: PhoneFailures) -> list[str]:
        """Return the working channels of a person's first contact that has any. A pager would open an incident."""
        recipient, channels = self._routing.directory.anybody(person), self._routing.channels
        for contact in (*recipient.contacts, *recipient.urgent_contacts) if recipient else ():
            if names := [name for name in contact.channels if not (name in failing or channels[name].keeps_incidents)]:
                return names
        return []

    def _key(self, line: TwilioLine, number: str, *, of_opt_out: bool = False) -> str:
        pair = f"phone {line.sender} {compute_address_key(number)} {line.is_call} {of_opt_out}"
        return self.database.seal(pair.encode())[:_DIGEST_CHARACTERS]


def describe_failures(failures: PhoneFailures) -> list[str]:
    """Return each reason why Twilio does not deliver messages, with the channels to which it applies."""
    channels = group_pairs((failure.reason, name) for name, failure in failures.items())
    return [f"pages do not reach {join_with_and(names)}, because {reason}" for reason, names in channels.items()]


async def _read_recovery(unit: Unit, key: str) -> datetime | None:
    recovery = await unit.values.get(_RECOVERIES.of(key))
    return recovery.at if recovery else None
