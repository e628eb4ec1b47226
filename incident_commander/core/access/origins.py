"""Validates the Host and Origin headers of requests, to protect against DNS rebinding and cross-site requests."""

import ipaddress
import os
import socket
from urllib.parse import urlsplit

from starlette.requests import HTTPConnection

from ..settings import Settings
from .bind import is_loopback

_PRIVATE_DOMAINS = (".internal", ".svc", ".cluster.local", ".home.arpa")
"""Domain suffixes under which nobody can register a name in the public DNS."""


class Origins:
    """The host names and origins through which browsers may reach this server."""

    def __init__(self, settings: Settings) -> None:
        self._listed = frozenset(settings.origins())
        own = (*self._listed, *public_addresses(settings), f"//{socket.gethostname()}")
        self._names = frozenset(map(parse_url_host, own)) - {""}
        self._trusts_proxy = settings.trusts_proxy
        self.on_network = not is_loopback(settings.host)
        # A server that others reach, and whose address is not set, cannot know its names.
        self._any_name = not settings.public_url and self.on_network

    def is_our_host(self, host: str) -> bool:
        """Return whether a Host header is accepted. Names that an attacker could use for DNS rebinding are rejected."""
        name = parse_url_host(f"//{host}")
        if self._any_name or name in self._names or (name and "." not in name) or name.endswith(".localhost"):
            return True
        try:
            ipaddress.ip_address(name)
        except ValueError:
            return False
        return True

    def is_our_page(self, origin: str, host: str) -> bool:
        """Return whether an Origin header is this server's own origin or one of the allowed origins."""
        return origin in self._listed or (origin.partition("://")[2] == host and self.is_our_host(host))

    def admits_read(self, request: HTTPConnection) -> bool:
        """Return whether a read request is safe from DNS rebinding and may therefore proceed without credentials."""
        host, peer = request.headers.get("host"), request.scope.get("peer", "")
        if not host or self.is_our_host(host) or parse_url_host(f"//{host}").endswith(_PRIVATE_DOMAINS):
            return True
        # A script can put neither another site's Origin nor its Referer on a request. Links send only the latter.
        page = request.headers.get("origin") or request.headers.get("referer", "")
        if "/".join(page.split("/")[:3]) in self._listed:
            return True
        # A proxy elsewhere decides which names it serves. On this machine, a browser looks the same as a proxy.
        return self._trusts_proxy(peer) and not is_loopback(peer.removeprefix("::ffff:"))


def public_addresses(settings: Settings) -> tuple[str, ...]:
    """Return the public URLs of the pages and the backend, omitting those that are not configured."""
    return tuple(filter(None, (settings.public_url, settings.backend_url, os.environ.get("REFLEX_API_URL"))))


def find_network_host(settings: Settings) -> str:
    """Return a name or an address at which other machines can reach the server, or "" if the settings have none."""
    addresses = (*public_addresses(settings), *settings.allowed_origins)
    hosts = (*filter(None, map(parse_url_host, addresses)), settings.host)
    return next((host for host in hosts if not is_loopback(host)), "")


def is_private_host(host: str) -> bool:
    """Return whether a host's name or address shows that it cannot be reached from the internet."""
    try:
        return not ipaddress.ip_address(host).is_global
    except ValueError:
        return "." not in host or host.endswith((*_PRIVATE_DOMAINS, ".local", ".localhost"))


def explain_how_to_allow_host(host: str) -> str:
    """Return instructions for changing the settings to allow a rejected Host header."""
    name = ascii(parse_url_host(f"//{host}")[:100])[1:-1] or "NAME"
    return f'add "http://{name}" to IC_ALLOWED_ORIGINS, or set IC_PUBLIC_URL if this is the address of the pages'


def parse_url_host(url: str) -> str:
    """Return the host of a URL in lower case, without a port or trailing dot.

    Return an empty string if the URL has no host.
    """
    try:
        return (urlsplit(url).hostname or "").removesuffix(".")
    except ValueError:
        return ""
