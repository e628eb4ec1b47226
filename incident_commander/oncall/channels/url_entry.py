"""Validates a notification URL that an admin enters, without using the network."""

import re
from urllib.parse import urlsplit

from apprise import Apprise
from apprise.plugins import url_to_dict
from apprise.utils.parse import parse_urls

from incident_commander.core.entries import NotSaved, require_one_url

from .channel import silence_apprise
from .webhook_address import convert_webhook_address

_LOCAL_SCHEMES = frozenset({"blink1", "dbus", "gio", "glib", "gnome", "kde", "macosx", "qt", "syslog", "windows"})
"""The URL schemes for which Apprise uses a program, a device or a system service on the server itself."""
_FILE_PARAMETER = re.compile(r"template$|pgp|.*file$")
"""Matches the URL parameters that make Apprise read a file on the server."""
_UNSUPPORTED = "This is not a supported notification URL. Compare it with the examples."
_SERVICES = {"Power Automate / Workflows (for MSTeams)": "Microsoft Teams", "JSON": "Webhook", "E-Mail": "Email"}
"""Display names for the services whose names in Apprise are unfamiliar."""


def validate_channel_url(written: str) -> tuple[str, str]:
    """Return the Apprise URL for an entry, and the name of the service that it sends to.

    Raises:
        NotSaved: The URL is unsupported, or would use the server's files or programs.
    """
    url = require_one_url(written)
    silence_apprise()
    # The URL is validated before Apprise instantiates it, because some URLs make Apprise open a file.
    try:
        url = convert_webhook_address(url)
        scheme = urlsplit(url).scheme
        parsed = None if scheme in _LOCAL_SCHEMES else url_to_dict(url)  # type: ignore[no-untyped-call]
    except ValueError, TypeError:
        raise NotSaved(_UNSUPPORTED) from None
    if scheme in _LOCAL_SCHEMES or any(_FILE_PARAMETER.match(key.lower()) for key in (parsed or {}).get("qsd", ())):
        raise NotSaved("This URL would use files or programs of the server, so it can only be set in IC_NOTIFY_URLS.")
    if len(parse_urls(url)) > 1:  # type: ignore[no-untyped-call]
        raise NotSaved("Enter one URL at a time.")
    if parsed is None or not (plugin := Apprise.instantiate(url)):
        raise NotSaved(_UNSUPPORTED)
    return url, _SERVICES.get(str(plugin.service_name), str(plugin.service_name))
