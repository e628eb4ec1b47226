"""Sends a test message, and waits until Twilio says whether it has arrived."""

import asyncio
from datetime import datetime
from typing import Literal

from pydantic import Field

from incident_commander.core.base import Value, get_utc_now

from .channels import Channel, Message
from .channels.answers import Accepted
from .channels.twilio import TwilioLine
from .channels.twilio_api import fetch_report
from .channels.twilio_errors import DeliveryReport
from .phone_health import PhoneHealth

MAX_WAIT_SECONDS = 20.0
"""Most texts arrive within a few seconds. HTTP clients and proxies often give up after 30."""
POLL_SECONDS = 1.0
_NOTICES = {
    "": "The test page was sent. Check that it has arrived.",
    "delivered": "The test page was delivered.",
    "missing": "Twilio accepted the test page, but no report of its delivery came. Check that it has arrived.",
}


class Tested(Value):
    """The result of a test notification on one channel.

    Attributes:
        failure: Why the message was refused or was not delivered. It is empty if no failure is known.
        report: Whether Twilio reported the delivery of a message that did not fail. Other services send no report.
    """

    channel: str
    failure: str = ""
    report: Literal["", "delivered", "missing"] = Field(default="", exclude_if=lambda report: not report)

    @property
    def notice(self) -> str:
        """What to tell the sender of a test page that did not fail."""
        return _NOTICES[self.report]


async def send_and_confirm(channel: Channel, message: Message, health: PhoneHealth | None) -> Tested:
    """Send a message, and return what became of it.

    Twilio is asked for the status, because its callback cannot reach a private server, and cannot be verified for an
    account that is not saved yet.

    Args:
        health: Receives the result. It is None if there is no database.
    """
    sent_at = health.database.now() if health else get_utc_now()
    result = await channel.send(message)
    if channel.twilio is None:
        return Tested(channel=channel.name, failure=result)
    if health:
        async with health.database.write(urgent=True) as unit:
            await health.note_attempt(unit, channel, message, result, sent_at)
    if result:
        return Tested(channel=channel.name, failure=result)
    sids = result.sids if isinstance(result, Accepted) else {}
    waits = (_wait_for_result(channel.twilio, number, sid, sent_at, health) for number, sid in sids.items())
    results = await asyncio.gather(*waits)
    if failure := next(filter(None, results), ""):
        return Tested(channel=channel.name, failure=failure)
    return Tested(channel=channel.name, report="delivered" if results and None not in results else "missing")


async def _wait_for_result(
    line: TwilioLine, number: str, sid: str, sent_at: datetime, health: PhoneHealth | None
) -> str | None:
    """Return why a message failed, an empty string if it has arrived, or None if neither is known in time."""
    clock = asyncio.get_running_loop().time
    deadline = clock() + MAX_WAIT_SECONDS
    while True:
        if report := await _fetch_final_report(line, sid, deadline):
            if health:
                async with health.database.write(urgent=True) as unit:
                    await health.note_report(unit, line, number, report, sent_at)
            return "" if report.has_arrived else report.reason
        # Any worker may have received a callback or the person's answer.
        known = await health.read_result(line, number, sent_at) if health else None
        if known is not None or clock() + POLL_SECONDS >= deadline:
            return known
        await asyncio.sleep(POLL_SECONDS)


async def _fetch_final_report(line: TwilioLine, sid: str, deadline: float) -> DeliveryReport | None:
    """Return a message's status if it is final, and if Twilio gives it before a deadline on the event loop's clock."""
    try:
        async with asyncio.timeout_at(deadline):
            report = await asyncio.to_thread(fetch_report, line, sid)
    except TimeoutError:
        return None
    return report if report and (report.has_arrived or report.outcome) else None
