"""Sends a test notification, and reports what became of it on each channel."""

import asyncio
from collections.abc import Iterable, MutableMapping
from datetime import datetime, timedelta
from math import ceil
from weakref import WeakKeyDictionary

from incident_commander.core.files.toml_text import suggest_similar_word

from .channels import Channel, Message
from .confirmed_sending import Tested as Tested
from .confirmed_sending import send_and_confirm
from .phone_health import PhoneHealth
from .replies.sent_pages import SentPages
from .routes.routing import Recipient, Routing
from .routes.unconnected import NOT_CONNECTED

SUBJECT = "TEST: This is a test page"
MAX_TEST_PAGES = 3
"""The maximum number of test pages that one worker sends to a channel within `TEST_WINDOW`."""
TEST_WINDOW = timedelta(minutes=5)

_tested_at: WeakKeyDictionary[Channel, list[datetime]] = WeakKeyDictionary()


class UnknownRecipient(ValueError):
    """The name does not match anybody who can be notified. The message says why."""


class TooManyTests(ValueError):
    """A recipient has had too many test pages. Another one is allowed after `retry_after_seconds`."""

    def __init__(self, name: str, wait: timedelta) -> None:
        self.retry_after_seconds = ceil(wait.total_seconds())
        super().__init__(
            f"{name} has had {MAX_TEST_PAGES} test pages within {TEST_WINDOW.seconds // 60} minutes; "
            f"the next one can be sent in {self.retry_after_seconds} seconds"
        )


async def send_test(
    routing: Routing,
    name: str,
    by: str,
    now: datetime,
    sent_pages: SentPages | None = None,
    health: PhoneHealth | None = None,
) -> tuple[Tested, ...]:
    """Send a critical-priority test notification to every channel of a person, a shared channel or a schedule.

    An address whose service is not connected is reported as a failure.

    Args:
        sent_pages: If given, a person can try answering the page that they get through Twilio.
        health: If given, it receives the results of the pages through Twilio.

    Raises:
        UnknownRecipient: The name is not in the routes file, or nobody is on call for that schedule.
        TooManyTests: One of the channels has had too many test pages.
    """
    names, skipped = _channels(routing, name, now)
    count_test(_tested_at, [routing.channels[each] for each in names], name, now)
    body = f"{by} sent this page to test that Incident Commander can reach {name}. You do not need to do anything."
    message = Message(SUBJECT, body, "critical")

    async def send(channel: Channel) -> Tested:
        answerable = await sent_pages.make_test_answerable(channel, message) if sent_pages else message
        return await send_and_confirm(channel, answerable, health)

    return (*await asyncio.gather(*(send(routing.channels[name]) for name in names)), *skipped)


def count_test[T](
    tested_at: MutableMapping[T, list[datetime]], channels: Iterable[T], name: str, now: datetime
) -> None:
    """Add a test page on each channel to `tested_at`. Raises TooManyTests if one of them has reached the limit."""
    recent = {each: [at for at in tested_at.get(each, ()) if now - TEST_WINDOW < at <= now] for each in channels}
    if full := [times[0] for times in recent.values() if len(times) >= MAX_TEST_PAGES]:
        raise TooManyTests(name, max(full) + TEST_WINDOW - now)
    tested_at.update({each: [*times, now] for each, times in recent.items()})


def _channels(routing: Routing, name: str, now: datetime) -> tuple[list[str], list[Tested]]:
    """Return the channels to test, and a failure for each address that is skipped."""
    known = [
        *routing.by_name,
        *((*routing.file.schedules, *routing.file.teams) if routing.file else ()),
        *routing.always,
    ]
    if not known:
        raise UnknownRecipient(
            "no channel is configured; add one on the Setup page, or set IC_NOTIFY_FILE or IC_NOTIFY_URLS"
        )
    found = name if name in known else next((each for each in known if each.lower() == name.lower()), None)
    if found is None:
        raise UnknownRecipient(
            f"there is no person, channel or schedule {name[:80]!r}{suggest_similar_word(name[:80], known)}"
        )
    if found in routing.always:
        return [found], []
    named = (routing.by_name[each] for each in routing.resolve_chosen_name(found, now))
    if not (recipients := [each for each in named if each.is_reachable or each.unconnected]):
        if found in routing.by_name:
            raise UnknownRecipient(f"{found} has no channel; add one on the On call page")
        if routing.file and found in routing.file.teams:
            raise UnknownRecipient(f"no member of the team {found!r} has a channel or is currently on call")
        raise UnknownRecipient(f"nobody is currently on call for the schedule {found!r}")
    return [channel for each in recipients for channel in _distinct_channels(each)], _list_skipped_channels(recipients)


def _distinct_channels(recipient: Recipient) -> list[str]:
    """Return one channel for each address, because a second call at the same time would find the line busy."""
    repeated = {each.channel for each in recipient.addresses if each not in recipient.distinct_addresses}
    return [each for each in recipient.channels if each not in repeated]


def _list_skipped_channels(recipients: Iterable[Recipient]) -> list[Tested]:
    addresses = (each for recipient in recipients for each in recipient.distinct_addresses if not each.is_connected)
    return [Tested(channel=each.channel, failure=NOT_CONNECTED[each.address.method]) for each in addresses]
