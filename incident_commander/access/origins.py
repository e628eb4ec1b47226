"""Checks that a browser's request comes from this installation's pages, not from another site."""

import ipaddress
from urllib.parse import urlsplit

from ..domain.settings import Settings
from .bind import is_loopback


class Origins:
    """The names under which browsers may reach this server."""

    def __init__(self, settings: Settings) -> None:
        self._listed = frozenset(settings.origins())
        self._names = frozenset(map(_host_name, self._listed))
        # A server that others reach, and whose address is not set, cannot know its names.
        self._any_name = not settings.public_url and not is_loopback(settings.host)

    def is_our_host(self, host: str) -> bool:
        """Whether a Host header is none that a stranger's DNS could point here (DNS rebinding)."""
        name = _host_name(f"//{host}")
        if self._any_name or name in self._names or (name and "." not in name) or name.endswith(".localhost"):
            return True
        try:
            ipaddress.ip_address(name)
        except ValueError:
            return False
        return True

    def is_our_page(self, origin: str, host: str) -> bool:
        """Whether an Origin header is a listed one, or this server's own."""
        return origin in self._listed or (origin.partition("://")[2] == host and self.is_our_host(host))


def _host_name(url: str) -> str:
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""
