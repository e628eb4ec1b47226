"""Prevents the server from listening on a non-loopback address unless an operator token exists."""

import ipaddress

from .token import TokenSource


class ExposedBind(Exception):
    """Raised when the server would be reachable from other machines without an operator token."""


def is_loopback(host: str) -> bool:
    """Return whether an address can be reached only from this machine."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def require_safe_bind(host: str, token: TokenSource) -> None:
    """Require an operator token before listening on an address that other machines can reach.

    A server creates a token only at a terminal, because a service's output is a log that many people can read. A
    service therefore needs its token before it starts.

    Raises:
        ExposedBind: Other machines can reach `host`, and there is no token.
        TokenUnusable: The stored token cannot be read.
    """
    if is_loopback(host) or token.digest() is not None:
        return
    raise ExposedBind(
        f"other machines can reach {host}, and there is no operator token yet: run "
        "`incident-commander operator-token --new` and save the token, or set IC_OPERATOR_TOKEN, then start again;"
        " alternatively, listen only on 127.0.0.1"
    )
