"""Sends HTTP requests to other systems, with limits on time and size, and with one error for all failures."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from typing import Any

import httpx
import requests
from requests.adapters import HTTPAdapter

from .network import explain_connection_failure, find_proxy, find_trusted_bundle, load_trusted_certificates, walk_causes

_NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.UnsupportedProtocol, httpx.InvalidURL)


class HttpFailed(Exception):
    """A request got no complete response. The message has no secret, and is usually a name such as `ConnectError`.

    Attributes:
        error: The original error. Its text may contain the URL or a header, which can be secrets.
        is_explained: Whether the message explains a problem with a proxy or a certificate.
        is_timeout: Whether the server was too slow.
        may_have_arrived: Whether the server may have received the request, and acted on it.
    """

    def __init__(self, error: Exception) -> None:
        super().__init__(describe_http_failure(error))
        self.error = error
        self.is_explained = str(self) != type(error).__name__
        self.is_timeout = isinstance(error, TimeoutError | httpx.TimeoutException)
        is_refused = isinstance(error, httpx.ProxyError) and str(error).startswith("4")
        self.may_have_arrived = not (is_refused or isinstance(error, _NOT_SENT))


class _Explanation(str):
    """A note that this module has added to an error. Python and libraries add notes too."""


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
) -> httpx.AsyncClient:
    """Return a client that verifies certificates and does not follow redirects.

    Args:
        timeout: The seconds for each phase of a request, such as connecting. `guard_http_call` limits the total.
    """
    return httpx.AsyncClient(transport=RoutingTransport(), timeout=timeout, headers=headers, auth=auth)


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


def describe_http_failure(error: BaseException, default: str = "") -> str:
    """Explain a failure that involves a proxy or a certificate. For any other, return `default` or the error's type."""
    notes = (note for cause in walk_causes(error) for note in getattr(cause, "__notes__", ()))
    return next((note for note in notes if isinstance(note, _Explanation)), default or type(error).__name__)


class RoutingTransport(httpx.AsyncBaseTransport):
    """Sends each request directly or through its proxy, with the trusted authorities. `library` is httpx or httpx2."""

    def __init__(self, library: Any = httpx) -> None:  # noqa: ANN401 - a module
        self._library = library
        self._context = load_trusted_certificates(library)
        self._routes: dict[str | None, httpx.AsyncBaseTransport] = {}

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        proxy = find_proxy(str(request.url))
        if proxy not in self._routes:
            via = proxy and self._library.Proxy(proxy, ssl_context=self._context if proxy.startswith("https") else None)
            self._routes[proxy] = self._library.AsyncHTTPTransport(verify=self._context, proxy=via)
        with _explain_failures(proxy):
            response = await self._routes[proxy].handle_async_request(request)
            if proxy and _may_be_from_proxy(str(request.url), response):
                await response.aclose()
                raise self._library.ProxyError(str(response.status_code))
        return response

    async def aclose(self) -> None:
        for transport in self._routes.values():
            await transport.aclose()


class _PrivateAuthorityAdapter(HTTPAdapter):
    """Verifies the chain and the host name, but does not require the extensions that many private authorities lack."""

    def cert_verify(self, conn: Any, url: str, verify: bool | str, cert: Any) -> None:  # noqa: ANN401
        super().cert_verify(conn, url, verify, cert)
        if verify:  # urllib3 loads the authorities into the context.
            conn.conn_kw["ssl_context"] = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


class RoutingSession(requests.Session):
    """The same for `requests`. If `verify` is set to a file, the session trusts only the authorities in that file."""

    def __init__(self) -> None:
        super().__init__()
        self.mount("https://", _PrivateAuthorityAdapter())

    def send(self, request: requests.PreparedRequest, **options: Any) -> requests.Response:  # noqa: ANN401
        proxy = find_proxy(str(request.url))
        authorities = self.verify if isinstance(self.verify, str) else find_trusted_bundle()
        options |= {"proxies": {"all": proxy} if proxy else {}, "verify": options.get("verify", True) and authorities}
        with _explain_failures(proxy):
            response = super().send(request, **options)
            if proxy and not response.history and _may_be_from_proxy(response.url, response):
                raise requests.exceptions.ProxyError(str(response.status_code))
        return response

    def rebuild_proxies(self, *_: object) -> dict[str, str]:
        return {}  # After a redirect, `send` chooses the proxy again.


@contextmanager
def _explain_failures(proxy: str | None) -> Iterator[None]:
    """Add the note that `describe_http_failure` returns. A request that is out of time ends with a cancellation."""
    try:
        yield
    except BaseException as error:
        if not hasattr(error, "__notes__") and (explanation := explain_connection_failure(error, proxy)):
            error.add_note(_Explanation(explanation))
        raise


def _may_be_from_proxy(url: str, response: httpx.Response | requests.Response) -> bool:
    """Return whether a response looks like a proxy's error page. Without TLS, a proxy answers in the server's place."""
    status, kind = response.status_code, response.headers.get("content-type", "")
    is_refusal = status == 407 or (status == 403 and "json" not in kind)
    return url.startswith("http:") and (is_refusal or (status in (401, 500, 502, 503, 504) and "html" in kind))
