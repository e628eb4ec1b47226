"""Rate-limits failed sign-in attempts, both per client and across all clients."""

import ipaddress
import math
import time
from collections.abc import Callable

from cachetools import FIFOCache

CLIENT_BURST = 10
CLIENT_SECONDS = 6.0
"""How long a client must wait between attempts after it has failed `CLIENT_BURST` times in quick succession."""
OVERALL_BURST = 100
OVERALL_SECONDS = 0.6
MAX_TRACKED_CLIENTS = 4096
"""The maximum number of clients that are tracked. When a client is evicted, its failed attempts are forgotten."""


class TooManyAttempts(Exception):
    """Raised when there have been too many failed attempts. The client can retry after `retry_after_seconds`."""

    def __init__(self, retry_after_seconds: int) -> None:
        self.retry_after_seconds = retry_after_seconds
        super().__init__(f"too many attempts with a wrong token or password; try again in {retry_after_seconds} s")


class Attempts:
    """Counts failed sign-in attempts in token buckets. Attempts that the rate limit rejects are not counted.

    There is a limit for each client and an overall limit for all clients together. The overall limit rejects only
    clients that have failed before and have never succeeded. An attacker therefore cannot lock out an operator who uses
    another address.
    """

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._overall = _Allowance(OVERALL_BURST, OVERALL_SECONDS, now())
        self._clients: FIFOCache[str, _Allowance] = FIFOCache(MAX_TRACKED_CLIENTS)
        self._trusted: FIFOCache[str, None] = FIFOCache(MAX_TRACKED_CLIENTS)

    def admit(self, client: str) -> None:
        """Check that a client is allowed to make a sign-in attempt now.

        Args:
            client: The client's IP address. An IPv6 /64 network counts as one client, because it belongs to one
                subscriber.

        Raises:
            TooManyAttempts: The client must wait before it tries again.
        """
        now, key = self._now(), _network(client)
        wait = self._clients[key].wait(now) if key in self._clients else 0.0
        if key in self._clients and key not in self._trusted:
            wait = max(wait, self._overall.wait(now))
        if wait > 0:
            raise TooManyAttempts(math.ceil(wait))

    def failed(self, client: str) -> None:
        """Count a failed sign-in attempt by a client."""
        now, key = self._now(), _network(client)
        allowance = self._clients.get(key) or _Allowance(CLIENT_BURST, CLIENT_SECONDS, now)
        allowance.take(now)
        self._clients[key] = allowance  # now the newest
        self._overall.take(now)

    def succeeded(self, client: str) -> None:
        """Record that a client sent the correct token, which exempts it from the overall limit."""
        self._trusted[_network(client)] = None


class ClientLimit:
    """A rate limit that allows each client a burst of `burst` uses, and then one use every `seconds` seconds."""

    def __init__(self, burst: int, seconds: float) -> None:
        self._rate = burst, seconds
        self._clients: FIFOCache[str, _Allowance] = FIFOCache(MAX_TRACKED_CLIENTS)

    def take(self, client: str) -> int:
        """Count one use by the client, and return 0 if the use is allowed.

        If the client is over its limit, return the number of seconds that the client must wait.
        """
        now = time.monotonic()
        allowance = self._clients.setdefault(_network(client), _Allowance(*self._rate, now))
        if not (wait := allowance.wait(now)):
            allowance.take(now)
        return math.ceil(wait)

    def give_back(self, client: str) -> None:
        """Refund the client's last use, so that it does not count towards the limit."""
        if allowance := self._clients.get(_network(client)):
            allowance.take(time.monotonic(), -1)


class _Allowance:
    """A token bucket with a capacity of `burst` attempts and a refill rate of one every `seconds` seconds."""

    def __init__(self, burst: int, seconds: float, now: float) -> None:
        self._burst = burst
        self._seconds = seconds
        self._left = float(burst)
        self._at = now

    def wait(self, now: float) -> float:
        """Return the number of seconds until the next attempt is allowed, or 0 if it is allowed now."""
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
