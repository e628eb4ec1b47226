"""Reports whether people can answer the pages that they get through Twilio."""

from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.texts.messages import format_shortened_list

from ..routes.routing import Routing
from .urls import build_incoming_texts_url

NAME = "replies"
_MAX_NAMES = 3


def check_twilio_replies(settings: Settings, routing: Routing) -> HealthRow | None:
    """Return the row for `doctor`, or None if nobody is paged through Twilio."""
    lines = [(each.person, each.twilio) for each in routing.channels.values() if each.person and each.twilio]
    if not lines:
        return None
    if not (url := build_incoming_texts_url(settings)):
        detail = (
            "Replies, key presses and delivery reports are off, because Twilio cannot reach this server. "
            "Pages are still sent. Set IC_PUBLIC_URL or IC_BACKEND_URL to a public address."
        )
        return HealthRow(name=NAME, state="degraded", detail=detail)
    if people := sorted({person for person, line in lines if line.account is None}):
        detail = (
            f"Replies, key presses and delivery reports are off for {format_shortened_list(people, _MAX_NAMES)}, "
            "because their Twilio URL uses an API key. Use the account's auth token instead, because Twilio signs "
            "requests with it."
        )
        return HealthRow(name=NAME, state="degraded", detail=detail)
    return HealthRow.untested(
        NAME, f"In Twilio, send your number's incoming messages to {url}. Then answer a test page."
    )
