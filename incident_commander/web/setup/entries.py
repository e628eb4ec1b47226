"""Validates what an admin enters, without using the network. Error messages never repeat a URL or a secret."""

from collections.abc import Collection
from difflib import get_close_matches
from itertools import count
from urllib.parse import unquote, urlsplit

import httpx

from incident_commander.core.entries import NotSaved, require_no_placeholder, require_one_url
from incident_commander.core.telemetry import Topology
from incident_commander.oncall.channels.url_entry import validate_channel_url
from incident_commander.telemetry.prometheus.sigv4 import Signing

from .corrections import KINDS, TopologyClaim, list_topology_claims
from .coverage import Coverage
from .saved import SavedChannel, SavedPrometheus

MAX_SECRET_LENGTH = 8192
MAX_NAME_LENGTH = 40
MAX_SERVICE_NAME_LENGTH = 200


def validate_prometheus_entry(url: str, token: str = "", user: str = "", password: str = "") -> SavedPrometheus:
    """Validate and return a Prometheus connection. A user and password in the URL become its credentials.

    Raises:
        NotSaved: the URL or the credentials are invalid.
    """
    url, token, user = require_one_url(url), token.strip(), user.strip()
    require_no_placeholder(token, user)
    try:
        parts = urlsplit(url if "://" in url else f"http://{url}")
        address = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl().rstrip("/")
        is_valid = parts.scheme in ("http", "https") and parts.port != 0 and bool(httpx.URL(address).host)
    except ValueError, httpx.InvalidURL:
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
    url, service = validate_channel_url(url)
    name, used = name.strip(), set(map(str.lower, taken))
    if len(name) > MAX_NAME_LENGTH or not name.isprintable() or ":" in name or "/" in name:
        raise NotSaved(f"The name can have at most {MAX_NAME_LENGTH} characters, and no colon or slash.")
    if name.lower() in used:
        raise NotSaved(f"The name {name} is already in use. Choose another one.")
    numbered = (service if number == 1 else f"{service} {number}" for number in count(1))
    return SavedChannel(name or next(each for each in numbered if each.lower() not in used), service, url)
