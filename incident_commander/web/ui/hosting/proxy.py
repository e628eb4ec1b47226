"""The outermost middleware: finds the real client of a request, removes the sub-path and guards the websocket."""

import functools
import ipaddress
import logging
import re

from starlette.datastructures import Headers
from starlette.requests import HTTPConnection
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Receive, Scope, Send
from starlette.websockets import WebSocketClose

from incident_commander.core.access.origins import Origins, explain_how_to_allow_host
from incident_commander.core.settings import Settings

log = logging.getLogger(__name__)

_API_REFERENCE = ("/docs", "/openapi.json")
"""The routes that need `root_path` to build their links.

Other paths do not get a `root_path`, because it would prevent mounted apps from finding their files.
"""


class BehindProxy:
    """Makes a request look the same with and without a proxy.

    `scope["peer"]` is the address of the directly connected peer. If that peer is a trusted proxy, `client` and
    `scheme` are taken from `X-Forwarded-For` and `X-Forwarded-Proto`. `path` never includes the sub-path, whether or
    not the proxy removed it.
    """

    def __init__(self, app: ASGIApp, settings: Settings) -> None:
        self._app = app
        self._base = settings.base_path
        self._origins = frozenset(settings.origins())
        self._names = Origins(settings)
        self._trusts = functools.lru_cache(1024)(settings.trusts_proxy)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Forward the request. Reject websocket connections from other origins with status 403."""
        if scope["type"] != "lifespan":
            scope = {**scope, "peer": scope["client"][0] if scope.get("client") else ""}
            if self._trusts(scope["peer"]):
                self._read_forwarded(scope)
            if self._base:
                self._remove_base(scope)
        if scope["type"] == "websocket" and not self._allows_origin(scope):
            await WebSocketClose(1008)(scope, receive, send)
        else:
            await self._app(scope, receive, send)

    def _read_forwarded(self, scope: Scope) -> None:
        # Each proxy appends its own client, so what precedes the last untrusted address may be made up.
        for hop in reversed(_values(scope, b"x-forwarded-for")):
            if (address := _address(hop)) is None:
                break
            scope["client"] = (address, 0)
            if not self._trusts(address):
                break
        if protocols := _values(scope, b"x-forwarded-proto"):
            plain = "http" if scope["type"] == "http" else "ws"
            scope["scheme"] = f"{plain}s" if protocols[0] in ("https", "wss") else plain

    def _remove_base(self, scope: Scope) -> None:
        if f"{scope['path']}/".startswith(f"{self._base}/"):
            scope["path"] = scope["path"].removeprefix(self._base) or "/"
            scope["raw_path"] = scope["raw_path"].removeprefix(self._base.encode()) or b"/"
        if scope["path"] in _API_REFERENCE:
            scope["root_path"] = self._base

    def _allows_origin(self, scope: Scope) -> bool:
        origin = Headers(scope=scope).get("origin")
        if origin is None:
            return self._names.on_network or _admits_host(self._names, scope)
        if origin in self._origins:
            return True
        hosts = _values(scope, b"host")
        if self._trusts(scope["peer"]):
            hosts += _values(scope, b"x-forwarded-host")
        scheme, _, host = origin.partition("://")
        secure_enough = scheme == "https" or scope["scheme"] not in ("https", "wss")
        if host in hosts and self._names.is_our_host(host) and secure_enough:
            return True
        log.warning("origin=<%.200r> | websocket refused; set IC_PUBLIC_URL or IC_ALLOWED_ORIGINS to allow it", origin)
        return False


class KnownHosts:
    """Serves the pages only under known host names when the server listens on loopback.

    A server that listens on a network address serves the pages under any host name, because a proxy may replace the
    Host header. This is safe because the page files contain no data of this installation.
    """

    def __init__(self, app: ASGIApp, settings: Settings) -> None:
        self._app, self._names = app, Origins(settings)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Forward the request. If its host is not allowed, return a 403 response that names the setting to change."""
        if scope["type"] != "http" or self._names.on_network or _admits_host(self._names, scope):
            await self._app(scope, receive, send)
        else:
            remedy = explain_how_to_allow_host(Headers(scope=scope)["host"])
            await PlainTextResponse(f"This is not a name of this server; {remedy}.\n", 403)(scope, receive, send)


def _admits_host(names: Origins, scope: Scope) -> bool:
    if names.admits_read(HTTPConnection(scope)):
        return True
    host = Headers(scope=scope)["host"]
    log.warning("host=<%.200r> | this is not a name of this server; %s", host, explain_how_to_allow_host(host))
    return False


def _values(scope: Scope, header: bytes) -> list[str]:
    """Split every occurrence of a header at commas, and return the values in lower case."""
    lines = (value.decode("latin-1") for name, value in scope["headers"] if name == header)
    return [value.strip().lower() for line in lines for value in line.split(",")]


def _address(hop: str) -> str | None:
    """Return the IP address in an entry of `X-Forwarded-For`, or None if the entry has none.

    Some proxies add a port to the address. The port is removed.
    """
    with_port = re.fullmatch(r"\[(.+)\](?::\d+)?|([\d.]+):\d+", hop)
    try:
        return str(ipaddress.ip_address(with_port[1] or with_port[2] if with_port else hop))
    except ValueError:
        return None
