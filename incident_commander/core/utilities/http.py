"""Sends HTTP requests to other systems, with limits on time and size, and with one error for all failures."""

import asyncio
import os
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from functools import lru_cache

import httpx

_NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.UnsupportedProtocol, httpx.InvalidURL)


class HttpFailed(Exception):
    """A request got no complete response. The message names only the kind of failure, such as `ConnectError`.

    Attributes:
        error: The original error. Its text may contain the URL or a header, which can be secrets.
        is_timeout: Whether the server was too slow.
        may_have_arrived: Whether the server may have received the request, and acted on it.
    """

    def __init__(self, error: Exception) -> None:
        super().__init__(type(error).__name__)
        self.error = error
        self.is_timeout = isinstance(error, TimeoutError | httpx.TimeoutException)
        self.may_have_arrived = not isinstance(error, _NOT_SENT)


class AnswerTooLarge(Exception):
    """The body of a response is longer than its limit."""


async def send_http_request(
    method: str,
    url: str,
    timeout_seconds: float,
    *,
    headers: Mapping[str, str] | None = None,
    query: Mapping[str, str] | None = None,
    json: object = None,
    follow_redirects: bool = False,
) -> httpx.Response:
    """Send one request on a connection of its own, and return the response, whatever its status. Raises HttpFailed."""
    async with guard_http_call(), create_http_client(timeout_seconds, headers=headers) as client:
        return await client.request(method, url, params=query, json=json, follow_redirects=follow_redirects)


def create_http_client(
    timeout: float | httpx.Timeout | None = None,
    *,
    headers: Mapping[str, str] | None = None,
    auth: httpx.Auth | tuple[str, str] | None = None,
    before_request: Callable[[httpx.Request], Awaitable[None]] | None = None,
) -> httpx.AsyncClient:
    """Return a client that verifies certificates and does not follow redirects.

    Args:
        timeout: The seconds for each phase of a request, such as connecting. `guard_http_call` limits the total.
    """
    hooks = {"request": [before_request] if before_request else []}
    return httpx.AsyncClient(
        verify=load_trusted_certificates(), timeout=timeout, headers=headers, auth=auth, event_hooks=hooks
    )


@asynccontextmanager
async def guard_http_call(total_seconds: float | None = None) -> AsyncIterator[None]:
    """Limit the time of a block that sends requests, and raise HttpFailed if one of them gets no response."""
    try:
        async with asyncio.timeout(total_seconds):
            yield
    except (httpx.HTTPError, httpx.InvalidURL, UnicodeError, TimeoutError) as error:
        raise HttpFailed(error) from None  # A logged traceback must not show the original text.


async def read_limited_body(response: httpx.Response, max_bytes: int, *, truncate: bool = False) -> bytes:
    """Read and decompress a streamed body. If it is too long, raise AnswerTooLarge, or with `truncate` cut it."""
    body = bytearray()
    async for chunk in response.aiter_bytes():
        body += chunk
        if len(body) > max_bytes:
            if truncate:
                return bytes(body[:max_bytes])
            raise AnswerTooLarge
    return bytes(body)


def load_trusted_certificates() -> ssl.SSLContext:
    """Return an SSL context with the default trusted certificates, or with those in SSL_CERT_FILE or SSL_CERT_DIR.

    Loading the certificates blocks, so the context is reused until the file or the folder changes.
    """
    path = os.environ.get("SSL_CERT_FILE") or os.environ.get("SSL_CERT_DIR", "")
    return _create_ssl_context(path, os.path.getmtime(path) if os.path.exists(path) else None)


@lru_cache(maxsize=1)
def _create_ssl_context(_path: str, _changed_at: float | None) -> ssl.SSLContext:
    """The arguments are only the key of the cache, because httpx reads the variables itself."""
    return httpx.create_ssl_context()
