"""Converts the webhook address that a service shows its users to a notification URL."""

from urllib.parse import parse_qsl, quote, urlencode, urlsplit

from apprise.plugins import url_to_dict

from .channel import silence_apprise

_JSON_SCHEMES = {"http": "json", "https": "jsons"}


def convert_webhook_address(address: str) -> str:
    """Return the Apprise URL for a webhook address. Any other text is returned unchanged.

    Apprise itself recognises the addresses of Slack, Microsoft Teams, Discord, Google Chat and other services. Any
    other HTTP address receives JSON, with its query parameters intact.

    Raises:
        ValueError: The address is malformed.
    """
    silence_apprise()
    parts = urlsplit(address)
    if parts.scheme not in _JSON_SCHEMES or url_to_dict(address) is not None:  # type: ignore[no-untyped-call]
        return address
    # Apprise sends on the parameters that start with a hyphen, and reads the others as its own options.
    passed_on = [(f"-{name}", value) for name, value in parse_qsl(parts.query, keep_blank_values=True)]
    query = urlencode(passed_on, quote_via=quote)
    return parts._replace(scheme=_JSON_SCHEMES[parts.scheme], query=query, fragment="").geturl()
