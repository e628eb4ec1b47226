"""Limits failed attempts to sign in, for each client and for all clients together."""

import ipaddress
import math
import time
from collections.abc import Callable

from cachetools import FIFOCache

CLIENT_BURST = 10
CLIENT_SECONDS = 6.0
"""A client may fail ten times at once, and then once every six seconds."""
OVERALL_BURST = 100
OVERALL_SECONDS = 0.6
KNOWN_CLIENTS = 4096
"""How many clients are remembered. A client that was dropped starts again."""


class TooManyAttempts(Exception):
    """This client, or all clients together, failed too often; try again in `retry_after_seconds`."""

    def __init__(self, retry_after_seconds: int) -> None:
        self.retry_after_seconds = retry_after_seconds
        super().__init__(f"too many attempts with a wrong token or password; try again in {retry_after_seconds} s")


class Attempts:
    """Counts failed attempts in token buckets. Refused attempts do not count.

    When the overall limit is reached, clients that have failed and never succeeded are refused. So strangers cannot
    lock out an operator at another address.
    """

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._overall = _Allowance(OVERALL_BURST, OVERALL_SECONDS, now())
        self._clients: FIFOCache[str, _Allowance] = FIFOCache(KNOWN_CLIENTS)
        self._trusted: FIFOCache[str, None] = FIFOCache(KNOWN_CLIENTS)

    def admit(self, client: str) -> None:
        """Return if this client may try a token now.

        Args:
            client: Its address. All addresses of an IPv6 /64 network, which belongs to one subscriber, are one client.

        Raises:
            TooManyAttempts: it must wait.
        """
        now, key = self._now(), _network(client)
        wait = self._clients[key].wait(now) if key in self._clients else 0.0
        if key in self._clients and key not in self._trusted:
            wait = max(wait, self._overall.wait(now))
        if wait > 0:
            raise TooManyAttempts(math.ceil(wait))

    def failed(self, client: str) -> None:
        """Count a wrong token."""
        now, key = self._now(), _network(client)
        allowance = self._clients.get(key) or _Allowance(CLIENT_BURST, CLIENT_SECONDS, now)
        allowance.take(now)
        self._clients[key] = allowance  # now the newest
        self._overall.take(now)

    def succeeded(self, client: str) -> None:
        """Remember a client that had the right token."""
        self._trusted[_network(client)] = None


class ClientLimit:
    """Allows each client something `burst` times at once, and then once every `seconds`."""

    def __init__(self, burst: int, seconds: float) -> None:
        self._rate = burst, seconds
        self._clients: FIFOCache[str, _Allowance] = FIFOCache(KNOWN_CLIENTS)

    def take(self, client: str) -> int:
        """Count one use and return 0, or return the seconds until the next is allowed."""
        now = time.monotonic()
        allowance = self._clients.setdefault(_network(client), _Allowance(*self._rate, now))
        if not (wait := allowance.wait(now)):
            allowance.take(now)
        return math.ceil(wait)

    def give_back(self, client: str) -> None:
        """Do not count the client's last use."""
        if allowance := self._clients.get(_network(client)):
            allowance.take(time.monotonic(), -1)


class _Allowance:
    """A token bucket for `burst` attempts that gains one every `seconds`."""

    def __init__(self, burst: int, seconds: float, now: float) -> None:
        self._burst = burst
        self._seconds = seconds
        self._left = float(burst)
        self._at = now

    def wait(self, now: float) -> float:
        """Seconds until the next attempt is allowed; 0 if it is allowed now."""
        self._fill(now)
        return max(0.0, (1.0 - self._left) * self._seconds)

    def take(self, now: float, uses: int = 1) -> None:
        self._fill(now)
        self._left = max(0.0, self._left - uses)

    def _fill(self, now: float) -> None:
        self._left = min(float(self._burst), self._left + (now - self._at) / self._seconds)
        self._at = now


def _network(client: str) -> str:
    try:
        address = ipaddress.ip_address(client.partition("%")[0])
    except ValueError:
        return client[:64]
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    if address.ipv4_mapped is not None:
        return str(address.ipv4_mapped)
    return str(ipaddress.ip_network((address, 64), strict=False))
