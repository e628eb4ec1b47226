"""Reads an on-call tool's API. It sends only GET requests, and only to the origin that the admin entered."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from typing import NamedTuple

import httpx
from pydantic import BaseModel, ValidationError

from incident_commander.core.utilities.http import (
    AnswerTooLarge,
    HttpFailed,
    create_http_client,
    guard_http_call,
    read_limited_body,
)
from incident_commander.core.utilities.retry_after import parse_retry_delay

TIMEOUT_SECONDS = 60.0
MAX_CONCURRENT_REQUESTS = 4
MAX_REDIRECTS = 5
MAX_RESPONSE_BYTES = 50_000_000
RETRY_WAITS_SECONDS = (0.5, 2.0)
"""The waits before a request is repeated after a broken connection or a server error."""
MAX_RATE_LIMIT_WAIT_SECONDS = 330.0
"""How long one request may wait for a rate limit in total. Grafana OnCall counts requests over five minutes."""
RATE_LIMIT_WAIT_SECONDS = 5.0
"""The wait after a rate limit whose response does not say how long to wait."""
_WAIT_HEADERS = ("Retry-After", "RateLimit-Reset", "X-RateLimit-Period-In-Sec")

Parameters = Mapping[str, str | int | Sequence[str]]
Waiting = Callable[[], AbstractContextManager[None]]
"""Returns a context in which a request waits for a rate limit."""


class _Request(NamedTuple):
    url: httpx.URL
    headers: Mapping[str, str] | None


class ImportFailed(ValueError):
    """The old tool could not be read. The message says why and what to do, and never contains the key.

    Attributes:
        reason: A clause that can follow "because". It has no path, so that the report can group equal reasons.
    """

    def __init__(self, message: str, reason: str = "the answer was not in the expected form") -> None:
        super().__init__(message)
        self.reason = reason


class PartUnreadable(ImportFailed):
    """One resource could not be read, while the key and the tool work. An import can go on without an optional one."""


class ImportRefused(PartUnreadable):
    """The tool refused one request, for example because the account's plan lacks a feature."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(message, f"the request was refused with status {status}")
        self.status = status


class _UnclearFailure(ImportFailed):
    """A request failed in a way that may concern the key, the network or the whole tool, or only that request."""


class Client:
    """A connection to the API of the tool that is called `title`."""

    def __init__(self, http: httpx.AsyncClient, title: str, base: httpx.URL, waiting: Waiting = nullcontext) -> None:
        self._http, self._title, self._base = http, title, base
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_REQUESTS)
        self._waiting = waiting
        self._has_answered = False
        self._first_success: _Request | None = None

    def key_begins_with(self, prefix: str) -> bool:
        """Return whether the Authorization header begins with a prefix, which identifies the kind of key."""
        return str(self._http.headers.get("Authorization", "")).startswith(prefix)

    async def get[M: BaseModel](
        self,
        shape: type[M],
        address: str,
        parameters: Parameters | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> M:
        """Read a path below the API's address, or a link from an earlier response.

        Raises:
            PartUnreadable: This resource cannot be read.
            ImportFailed: The key is wrong, the tool cannot be reached, or its rate limit was reached.
        """
        url = self._checked(self._base, address if "://" in address else address.lstrip("/"))
        if parameters:
            url = url.copy_merge_params(parameters)
        async with self._slots:
            body = await self._read(_Request(url, headers))
        try:
            return shape.model_validate(json.loads(body))
        except ValidationError as error:
            field = ".".join(map(str, error.errors()[0]["loc"]))
            problem = f"an unexpected value for {field or 'its content'}"
        except ValueError, RecursionError:
            problem = "something other than JSON"
        advice = f"check that this is the address of the {self._title} API"
        raise PartUnreadable(f"{url.path} returned {problem}; {advice}", f"the answer had {problem}")

    async def _read(self, request: _Request) -> bytes:
        try:
            body = await self._follow(request)
        except _UnclearFailure as failure:
            if self._first_success is None:
                raise
            # If a request that worked still works, the fault is limited to this resource.
            try:
                await self._follow(self._first_success)
            except PartUnreadable:
                raise failure from None
            raise PartUnreadable(str(failure), failure.reason) from None
        self._first_success = self._first_success or request
        return body

    def _checked(self, current: httpx.URL, link: str) -> httpx.URL:
        try:
            url = current.join(link)
        except httpx.InvalidURL:
            raise PartUnreadable(f"{self._title} returned a link that is not a URL") from None
        if (url.scheme, url.host, url.port) != (self._base.scheme, self._base.host, self._base.port) or url.userinfo:
            raise PartUnreadable(
                f"{self._title} linked to {url.scheme}://{url.netloc.decode()}, and the key was not sent there; "
                "if that is the right address of its API, enter it instead",
                "the answer linked to another server",
            )
        return url

    async def _follow(self, request: _Request) -> bytes:
        url = request.url
        for _ in range(MAX_REDIRECTS + 1):
            response, body = await self._patiently(request._replace(url=url))
            if not response.has_redirect_location:
                self._require_success(response, url)
                return body
            url = self._checked(url, response.headers["Location"])
        raise PartUnreadable(f"{self._title} redirected more than {MAX_REDIRECTS} times; check the address of its API")

    async def _patiently(self, request: _Request) -> tuple[httpx.Response, bytes]:
        """Send a request, and repeat it for as long as the rate limit allows waiting."""
        waited_seconds = 0.0
        response, body = await self._with_retries(request)
        if response.status_code != httpx.codes.TOO_MANY_REQUESTS:
            return response, body
        with self._waiting():
            while response.status_code == httpx.codes.TOO_MANY_REQUESTS:
                wait_seconds = _wait_seconds(response)
                waited_seconds += wait_seconds
                if waited_seconds > MAX_RATE_LIMIT_WAIT_SECONDS:
                    raise ImportFailed(f"the rate limit of {self._title} was reached; try again in a few minutes")
                await asyncio.sleep(wait_seconds)
                response, body = await self._with_retries(request)
        return response, body

    async def _with_retries(self, request: _Request) -> tuple[httpx.Response, bytes]:
        url = request.url
        for wait_seconds in (0.0, *RETRY_WAITS_SECONDS):
            await asyncio.sleep(wait_seconds)
            try:
                response, body = await self._send(request)
            except HttpFailed as failure:
                problem = (
                    f"the connection to {self._title} broke during the import; check your network"
                    if self._has_answered
                    else f"the connection to {url.host} failed ({failure}); check the address"
                )
                reason = "no complete answer arrived"
                continue
            self._has_answered = True
            if not response.is_server_error:
                return response, body
            problem = f"{self._title} answered {url.path} with status {response.status_code}; check that it is up"
            reason = f"the request failed with status {response.status_code}"
        raise _UnclearFailure(f"{problem}, and try again", reason)

    async def _send(self, request: _Request) -> tuple[httpx.Response, bytes]:
        url = request.url
        try:
            async with guard_http_call(), self._http.stream("GET", url, headers=request.headers) as response:
                return response, await read_limited_body(response, MAX_RESPONSE_BYTES)
        except AnswerTooLarge:
            message = f"{url.path} returned more than the limit of {MAX_RESPONSE_BYTES:,} bytes"
            raise PartUnreadable(message, "the answer was too large") from None

    def _require_success(self, response: httpx.Response, url: httpx.URL) -> None:
        status = response.status_code
        if status == httpx.codes.UNAUTHORIZED:
            message = f"{self._title} did not accept the API key; check the key and the region"
            raise _UnclearFailure(message, f"the request was refused with status {status}")
        if not response.is_success:
            advice = "check the address of the API, and that the key has permission to read the configuration"
            raise ImportRefused(f"{self._title} refused to return {url.path} (status {status}); {advice}", status)


@asynccontextmanager
async def open_import_client(
    title: str, address: str, headers: Mapping[str, str], waiting: Waiting = nullcontext
) -> AsyncIterator[Client]:
    """Open a client for the API at an address. `headers` contain the key. Raises ImportFailed for invalid arguments."""
    try:
        base = httpx.URL(address.strip().rstrip("/") + "/")
    except httpx.InvalidURL:
        base = httpx.URL()
    if base.scheme not in ("http", "https") or not base.host or base.userinfo or base.query:
        raise ImportFailed("the address of the API must begin with https:// or http://, and contain no password")
    if not all(each.isascii() and each.isprintable() for each in headers.values()):
        raise ImportFailed("the API key contains an invalid character; copy it again")
    async with create_http_client(TIMEOUT_SECONDS, headers=headers) as http:
        yield Client(http, title, base, waiting)


def _wait_seconds(response: httpx.Response) -> float:
    stated = (parse_retry_delay(response.headers, name) for name in _WAIT_HEADERS)
    return next((max(1.0, seconds) for seconds in stated if seconds is not None), RATE_LIMIT_WAIT_SECONDS)
