"""Finds the pages that somebody has acknowledged elsewhere while they waited to be sent."""

from collections.abc import Mapping
from datetime import datetime, timedelta

from incident_commander.core.event import Event
from incident_commander.core.oncall.notification import Delivery, Notification
from incident_commander.core.store import Unit

from .attempts import is_dealt_with, note_pages, withdraw_failed_pages

MIN_NOTICED_WAIT = timedelta(seconds=3)
"""A page that has waited less than this is sent without a check, so that a first page is not delayed."""


async def find_answered_pages(unit: Unit, waiting: Mapping[int, Notification], channel: str) -> dict[int, Notification]:
    """Return a channel's pages whose incidents were acknowledged after the pages had been queued.

    A page about an incident that has ended is not among them, because nobody may have heard of that incident.
    """
    answered: dict[int, Notification] = {}
    for incident, known in await unit.paging.states({page.incident_id for page in waiting.values()}):
        if not incident.taken_by or incident.ended_at is not None:
            continue
        events = await unit.ledger.newest_of(incident.id, ("incident.taken",), 1)
        for number, page in waiting.items():
            own = _find_delivery(page, channel)
            is_seen = page.incident_id == incident.id and any(_has_seen(event, page) for event in events)
            if is_seen and own.pages and is_dealt_with(own, incident, known):
                answered[number] = page
    return answered


async def withdraw_answered_pages(unit: Unit, pages: Mapping[int, Notification], channel: str, now: datetime) -> None:
    """Drop these pages. They count as failed, so that the escalation moves on if the acknowledgement is withdrawn."""
    for page in pages.values():
        await note_pages(unit, page.incident_id, _find_delivery(page, channel), now, delivered=False)
    await withdraw_failed_pages(unit, [(number, channel) for number in pages], now)


def _has_seen(acknowledgement: Event, page: Notification) -> bool:
    """Return whether an acknowledgement came after a page, and covers all events that the page knew of."""
    seen = acknowledgement.payload.get("seen", acknowledgement.sequence)
    if not page.seen or not isinstance(seen, int):
        return False
    return page.seen <= seen and page.seen < acknowledgement.sequence


def _find_delivery(page: Notification, channel: str) -> Delivery:
    return next(delivery for delivery in page.deliveries if delivery.channel == channel)
