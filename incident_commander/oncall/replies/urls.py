"""Defines the URLs to which Twilio sends text messages, key presses and delivery reports."""

from ipaddress import ip_address
from urllib.parse import urlsplit

from incident_commander.core.settings import Settings

TEXTS_PATH = "/api/twilio/texts"
KEYS_PATH = "/api/twilio/keys"
REPORTS_PATH = "/api/twilio/reports"
_PRIVATE_SUFFIXES = (".localhost", ".local", ".localdomain", ".internal", ".lan", ".home.arpa")


def build_incoming_texts_url(settings: Settings) -> str:
    """Return the webhook URL to enter in Twilio for a number's incoming messages.

    The result is empty if the server has no public URL. Replies are then turned off.
    """
    base = find_public_api_url(settings.backend_url or settings.public_url)
    return base and base + TEXTS_PATH


def find_public_api_url(api: str) -> str:
    """Return the URL of the API without a trailing slash, or an empty string if Twilio cannot call it.

    Twilio refuses to send a message whose callback URL has an invalid host name, such as one with an underscore.
    """
    host = urlsplit(api).hostname or ""
    try:
        is_public = ip_address(host).is_global
    except ValueError:
        is_public = "." in host and "_" not in host and not host.endswith(_PRIVATE_SUFFIXES)
    return api.rstrip("/") if is_public else ""
