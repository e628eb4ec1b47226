"""Defines the connection settings of a trace server, and creates an HTTP client from them."""

from dataclasses import dataclass, field
from typing import Literal
from urllib.parse import urlsplit

import httpx

from incident_commander.core.utilities.breaker import Breaker
from incident_commander.core.utilities.http import create_http_client

from ..json_api import parse_basic_auth
from ..source import SourceMisconfigured
from .client import TracesClient

_EXAMPLES = {"Tempo": "http://127.0.0.1:3200", "Jaeger": "http://127.0.0.1:16686"}


@dataclass(frozen=True, slots=True)
class ServerAt:
    """The settings for connecting to a trace server.

    Attributes:
        url: The base URL, including any path prefix but without credentials.
        token: A bearer token. As an alternative, `basic_auth` takes `user:password`. `headers` adds other headers, such
            as a tenant ID.
        match: A TraceQL condition for every search, such as `resource.deployment.environment = "prod"`. Only Tempo
            supports it.
    """

    url: str
    token: str = field(default="", repr=False)
    basic_auth: str = field(default="", repr=False)
    headers: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    match: str = ""


def create_traces_client(
    product: Literal["Tempo", "Jaeger"], at: ServerAt, seconds: float, breaker: Breaker | None = None
) -> TracesClient:
    """Create a client for a trace server, without making a network call.

    Raises:
        SourceMisconfigured: A setting is not valid.
    """
    settings = f"IC_{product.upper()}"
    try:
        place = urlsplit(at.url)
        valid = place.scheme in ("http", "https") and place.hostname and not place.query and not place.fragment
        valid = valid and (place.port is None or place.port > 0)
        httpx.URL(at.url)
    except ValueError, httpx.InvalidURL:  # such as a port that is not a number, or half an IPv6 address
        raise SourceMisconfigured(f"{settings}_URL has no valid host and port; {_such_as(product)}") from None
    if place.username is not None:
        raise SourceMisconfigured(f"{settings}_URL contains credentials; move them to {settings}_BASIC_AUTH")
    if not valid:
        raise SourceMisconfigured(f"{settings}_URL is {at.url!r}; {_such_as(product)}")
    user = parse_basic_auth(settings, at.basic_auth, at.token)
    # httpx would name an invalid value, which may be a secret, in its error.
    if not _sendable(at.token):
        raise SourceMisconfigured(f"{settings}_TOKEN contains a character that is not valid in a header; copy it again")
    for name, value in at.headers:
        if not name or not _sendable(name) or " " in name or ":" in name or not _sendable(value):
            raise SourceMisconfigured(f"{settings}_HEADERS has an invalid name or value for {name!r}; correct it")
    headers = {"Accept": "application/json", **dict(at.headers)}
    if at.token:
        headers["Authorization"] = f"Bearer {at.token}"
    return TracesClient(product, at.url, create_http_client(headers=headers, auth=user), seconds, breaker)


def _such_as(product: str) -> str:
    return f"use the URL of your {product} server, such as {_EXAMPLES[product]}"


def _sendable(text: str) -> bool:
    return text.isascii() and (not text or text.isprintable()) and text == text.strip()
