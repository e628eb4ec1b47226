"""Validates what an admin enters, without using the network. Error messages never repeat a URL or a secret."""

import re
from collections.abc import Collection
from difflib import get_close_matches
from itertools import count
from urllib.parse import unquote, urlsplit

import httpx
from apprise import Apprise
from apprise.plugins import url_to_dict
from apprise.utils.parse import parse_urls

from incident_commander.core.telemetry import Topology
from incident_commander.oncall.channels.channel import silence_apprise
from incident_commander.oncall.channels.webhook_address import convert_webhook_address
from incident_commander.telemetry.prometheus.sigv4 import Signing

from .corrections import KINDS, TopologyClaim, list_topology_claims
from .coverage import Coverage
from .saved import SavedChannel, SavedPrometheus

MAX_URL_LENGTH = 2048
MAX_SECRET_LENGTH = 8192
MAX_NAME_LENGTH = 40
MAX_SERVICE_NAME_LENGTH = 200

_LOCAL_SCHEMES = frozenset({"blink1", "dbus", "gio", "glib", "gnome", "kde", "macosx", "qt", "syslog", "windows"})
"""The URL schemes for which Apprise uses a program, a device or a system service on the server itself."""
_FILE_PARAMETER = re.compile(r"template$|pgp|.*file$")
"""Matches the URL parameters that make Apprise read a file on the server."""
_UNSUPPORTED = "This is not a supported notification URL. Compare it with the examples."
_SERVICES = {"Power Automate / Workflows (for MSTeams)": "Microsoft Teams", "JSON": "Webhook", "E-Mail": "Email"}
"""Display names for the services whose names in Apprise are unfamiliar."""


class NotSaved(ValueError):
    """An entry is invalid, fails its test or cannot be changed by guided setup. The message says what to do."""


def validate_prometheus_entry(url: str, token: str = "", user: str = "", password: str = "") -> SavedPrometheus:
    """Validate and return a Prometheus connection. A user and password in the URL become its credentials.

    Raises:
        NotSaved: the URL or the credentials are invalid.
    """
    url, token, user = _one_url(url), token.strip(), user.strip()
    try:
        parts = urlsplit(url if "://" in url else f"http://{url}")
        address = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl().rstrip("/")
        is_valid = parts.scheme in ("http", "https") and parts.port != 0 and bool(httpx.URL(address).host)
    except (ValueError, httpx.InvalidURL):
        is_valid = False
    # An @ after the host means that a password contains a slash, which would put a part of it into the address.
    if not is_valid or parts.query or parts.fragment or "@" in address:
        raise NotSaved("Enter the HTTP or HTTPS address of Prometheus, such as http://prometheus:9090.")
    if parts.username is not None:
        if user or password:
            raise NotSaved("The URL already contains a user. Enter the user and the password only once.")
        user, password = unquote(parts.username), unquote(parts.password or "")
    if token and (user or password):
        raise NotSaved("Enter either a bearer token or a user with a password, not both.")
    if (token or user) and Signing.of(address, ""):
        raise NotSaved("Queries to AWS are signed with the server's AWS credentials. Leave the credentials empty.")
    if ":" in user or (password and not user):
        raise NotSaved("Enter the user and the password in their own fields.")
    if len(token + user + password) > MAX_SECRET_LENGTH:
        raise NotSaved(f"The credentials can have at most {MAX_SECRET_LENGTH:,} characters.")
    if not (token.isascii() and (token + user + password).isprintable()):
        raise NotSaved("The credentials contain a line break or another invalid character. Copy them again.")
    return SavedPrometheus(address, token, f"{user}:{password}" if user else "")


def validate_correction_entry(name: str, about: str, value: str, coverage: Coverage, file: Topology) -> TopologyClaim:
    """Check a correction against the services and the topology file. For an alias, `value` is the service."""
    name, value = map(str.strip, (value, name) if about == "alias" else (name, "" if about == "tool" else value))
    listed = (*coverage.ignored, *(each.service for each in coverage.services))
    known = coverage.topology.main_names() | {each.lower(): each for each in listed}
    claim = TopologyClaim(
        known.get(name.lower(), name), about, known.get(value.lower(), value) if "call" in about else value
    )
    names, is_in_file = (
        {claim.service, claim.value},
        claim.subject in {each.subject for each in list_topology_claims(file)},
    )
    similar = get_close_matches(value.lower(), known, 1, 0.85) if about == "call" and value.lower() not in known else []
    mistakes = {
        "Choose one of the listed corrections.": about not in ("call", "not_call", "kind", "machine", "alias", "tool"),
        f"Enter one of these kinds: {', '.join(KINDS)}.": about == "kind" and value not in KINDS,
        "Fill in every field.": not name or not (value or about == "tool"),
        f"A name can have at most {MAX_SERVICE_NAME_LENGTH} characters.": max(len(name), len(value))
        > MAX_SERVICE_NAME_LENGTH,
        "A name cannot contain control characters, or a comma or an arrow in a call.": not claim.can_be_stated,
        f"There is no service named {name}. Check the spelling.": about != "tool" and name.lower() not in known,
        f"Did you mean {''.join(similar)}? To add a service with a similar name, use the topology file.": similar,
        "Both names mean the same service.": about in ("call", "alias") and len({*map(str.lower, names)}) == 1,
        "This is set by the topology file, which takes precedence.": is_in_file or names & {*file.not_services},
        "That name is ignored. To make it a service, give it a kind.": "call" in about and names & {*coverage.ignored},
        f"There is no call from {name} to {value}.": about == "not_call" and claim[::2] not in coverage.topology.calls,
    }
    if message := next((message for message, applies in mistakes.items() if applies), ""):
        raise NotSaved(message)
    return claim


def validate_channel_entry(url: str, name: str, taken: Collection[str]) -> SavedChannel:
    """Validate and return a notification channel. If no name is given, the channel is named after its service.

    Args:
        taken: The names that are already in use.

    Raises:
        NotSaved: The name is invalid, or the URL is unsupported or would use the server's files or programs.
    """
    url, name, used = _one_url(url), name.strip(), {each.lower() for each in taken}
    try:
        url = convert_webhook_address(url)
    except (ValueError, TypeError):
        raise NotSaved(_UNSUPPORTED) from None
    service = _service(url)
    if len(name) > MAX_NAME_LENGTH or not name.isprintable() or ":" in name or "/" in name:
        raise NotSaved(f"The name can have at most {MAX_NAME_LENGTH} characters, and no colon or slash.")
    if name.lower() in used:
        raise NotSaved(f"The name {name} is already in use. Choose another one.")
    numbered = (service if number == 1 else f"{service} {number}" for number in count(1))
    return SavedChannel(name or next(each for each in numbered if each.lower() not in used), service, url)


def _one_url(written: str) -> str:
    if not (url := written.strip()):
        raise NotSaved("Enter a URL.")
    if len(url) > MAX_URL_LENGTH:
        raise NotSaved(f"The URL can have at most {MAX_URL_LENGTH:,} characters.")
    if " " in url or not url.isprintable():
        raise NotSaved("Enter one URL, without spaces. Write a space in a password as %20.")
    return url


def _service(url: str) -> str:
    """Return the name of the service that a notification URL sends to.

    The URL is validated before Apprise parses it, because some URLs make Apprise open a file.
    """
    unknown = NotSaved(_UNSUPPORTED)
    silence_apprise()
    try:
        scheme = urlsplit(url).scheme
        parsed = None if scheme in _LOCAL_SCHEMES else url_to_dict(url)  # type: ignore[no-untyped-call]
    except (ValueError, TypeError):
        raise unknown from None
    if scheme in _LOCAL_SCHEMES or any(_FILE_PARAMETER.match(key.lower()) for key in (parsed or {}).get("qsd", ())):
        raise NotSaved("This URL would use files or programs of the server, so it can only be set in IC_NOTIFY_URLS.")
    if len(parse_urls(url)) > 1:  # type: ignore[no-untyped-call]
        raise NotSaved("Enter one URL at a time.")
    if parsed is None or not (plugin := Apprise.instantiate(url)):
        raise unknown
    return _SERVICES.get(str(plugin.service_name), str(plugin.service_name))
