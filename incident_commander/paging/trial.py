"""Sends a test notification, and reports which channels accepted it."""

import asyncio
from datetime import datetime

from ..domain.base import Value
from ..domain.texts.toml_text import nearest
from .channels.message import Message
from .routes.routing import Routing

SUBJECT = "TEST: This is a test page"


class UnknownRecipient(ValueError):
    """The name does not match anybody who can be notified. The message says why."""


class Tested(Value):
    """The result of a test notification on one channel. `failure` is empty if the channel accepted the message."""

    channel: str
    failure: str = ""


async def send_test(routing: Routing, name: str, by: str, now: datetime) -> tuple[Tested, ...]:
    """Send a critical-priority test notification to every channel of a person, a shared channel or a schedule.

    Raises:
        UnknownRecipient: The name is not in the routes file, or nobody is on call for that schedule.
    """
    names = _channels(routing, name, now)
    body = f"{by} sent this page to test that Incident Commander can reach {name}. You do not need to do anything."
    message = Message(SUBJECT, body, "critical")
    failures = await asyncio.gather(*(routing.channels[each].send(message) for each in names))
    return tuple(Tested(channel=each, failure=failure) for each, failure in zip(names, failures, strict=True))


def _channels(routing: Routing, name: str, now: datetime) -> list[str]:
    known = [*routing.named, *(routing.file.schedules if routing.file else ()), *routing.always]
    if not known:
        raise UnknownRecipient(
            "no channel is configured; add one on the Setup page, or set IC_NOTIFY_FILE or IC_NOTIFY_URLS"
        )
    found = name if name in known else next((each for each in known if each.lower() == name.lower()), None)
    if found is None:
        raise UnknownRecipient(f"there is no person, channel or schedule {name[:80]!r}{nearest(name[:80], known)}")
    if found in routing.always:
        return [found]
    if not (recipients := routing.recipients_of(found, now)):
        raise UnknownRecipient(f"nobody is currently on call for the schedule {found!r}")
    return [channel for each in recipients for contact in each.contacts for channel in contact.channels]
