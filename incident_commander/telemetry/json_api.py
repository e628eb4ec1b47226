"""Provides the base class for clients of JSON APIs, and functions that validate their settings.

The base class limits time, response size and concurrency, stops querying a server that is down, and validates
responses.
"""

import asyncio
import math
import time
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import ClassVar, Literal, NamedTuple
from urllib.parse import urlsplit

import httpx
from pydantic import BaseModel, JsonValue, ValidationError

from incident_commander.core.texts.messages import format_validation_error
from incident_commander.core.utilities.breaker import Breaker, BreakerOpen
from incident_commander.core.utilities.http import AnswerTooLarge, HttpFailed, guard_http_call
from incident_commander.core.utilities.retry_after import parse_retry_delay

from .http_answers import HttpResponse, describe_no_response, send_http_query
from .source import SourceMisconfigured
from .ttl_cache import CachedClient

Parameters = Mapping[str, str | Sequence[str]]

REQUEST_SECONDS = 10.0
"""How long one request may take."""
MAX_RESPONSE_BYTES = 16 * 1024 * 1024
"""The maximum size of a decompressed response: enough for 2,000 series of 240 points or a trace of 15,000 spans."""
MAX_CONCURRENT_REQUESTS = 4
"""The maximum number of concurrent requests to one server. Prometheus runs only 20 queries at a time across all users.
"""
MAX_ATTEMPTS = 3
"""The maximum number of attempts for a request while the server reports that it is busy."""

_UNSTATED_PAUSE_SECONDS = 1.0


class ApiError(Exception):
    """A request to a JSON API failed.

    Attributes:
        reason: What went wrong.
        remedy: What the user should do about it.
        status: The HTTP status, or 0 if there is no status.
        down: Whether all other requests to the server would fail too.
    """

    def __init__(self, reason: str, remedy: str, status: int = 0, *, down: bool = False) -> None:
        super().__init__(f"{reason}; {remedy}")
        self.reason = reason
        self.remedy = remedy
        self.status = status
        self.down = down


class ResponseTooLarge(ApiError):
    """A response exceeded the client's `max_bytes`."""


class Remedies(NamedTuple):
    """The advice to show if the server is unreachable, is the wrong kind of server, or returns too much data."""

    reach: str
    url: str
    smaller: str


class JsonApi(CachedClient, ABC):
    """A client for the JSON API of one server. Creating it makes no network call.

    Args:
        name: The server's name in messages.
        url: The base URL, including any path prefix but without credentials.
        http: The HTTP client, which adds the credentials to every request. Calling `close` also closes this client.
        seconds: How long one request may take in total. The HTTP client needs no timeout of its own.
    """

    at_once: ClassVar[int] = MAX_CONCURRENT_REQUESTS
    max_bytes: ClassVar[int] = MAX_RESPONSE_BYTES
    busy: ClassVar[tuple[int, ...]] = ()
    """The HTTP statuses that trigger a retry."""
    longest_pause_seconds: ClassVar[float] = math.inf
    """The longest retry delay that is accepted. A request fails if the server asks for a longer delay."""

    def __init__(
        self, name: str, url: str, http: httpx.AsyncClient, remedies: Remedies, seconds: float, breaker: Breaker | None
    ) -> None:
        super().__init__()
        self.name = name
        self._url = url.rstrip("/")
        self._http = http
        self._remedies = remedies
        self._seconds = seconds
        self._breaker = breaker or Breaker()
        self._places = asyncio.Semaphore(self.at_once)
        self._answered_at = 0.0

    @property
    def url(self) -> str:
        """The base URL, which has no credentials."""
        return self._url

    async def ask[A: BaseModel](
        self,
        kind: type[A],
        method: Literal["GET", "POST"],
        path: str,
        *,
        query: Parameters | None = None,
        form: Parameters | None = None,
        body: Mapping[str, JsonValue] | None = None,
    ) -> A:
        """Send a request, and parse the response as the given model.

        Raises:
            ApiError: The request failed, or the response does not match the model.
        """
        request = self._http.build_request(method, f"{self._url}{path}", params=query, data=form, json=body)
        async with self._places:
            answer = await self._repeat_while_busy(request)
        if answer.status != 200:
            error = self._refusal(answer.status, answer.body)
            error.status = answer.status
            raise error
        try:
            return await asyncio.to_thread(kind.model_validate_json, answer.body)
        except ValidationError as mismatch:
            reason = f"{self.name} gave an answer that does not match its API{self._mistake(mismatch)}"
            raise ApiError(reason, self._remedies.url, answer.status) from None

    async def close(self) -> None:
        self._close_caches()
        await self._http.aclose()

    @abstractmethod
    def _refusal(self, status: int, body: bytes) -> ApiError:
        """Return the error for a response whose status is not 200."""

    def _unanswered(self, request: httpx.Request, error: HttpFailed, begun_at: float) -> ApiError:
        """Return the error for a request that got no response.

        The circuit breaker counts the error as a failure only if its `down` attribute is true.
        """
        return ApiError(describe_no_response(self.name, error, self._seconds), self._remedies.reach, down=True)

    def _mistake(self, mismatch: ValidationError) -> str:
        return f": {format_validation_error(mismatch, 'the answer')[:300]}"

    def _answered(self, status: int, said: str) -> str:
        return f"{self.name} answered with status {status}" + (f": {said[:300]}" if said else "")

    async def _repeat_while_busy(self, request: httpx.Request) -> HttpResponse:
        deadline = time.monotonic() + self._seconds
        for _ in range(MAX_ATTEMPTS - 1):
            answer = await self._send(request)
            asked = parse_retry_delay(answer.headers)
            pause = _UNSTATED_PAUSE_SECONDS if asked is None else asked
            if answer.status not in self.busy or pause > min(self.longest_pause_seconds, deadline - time.monotonic()):
                return answer
            await asyncio.sleep(pause)
        return await self._send(request)

    async def _send(self, request: httpx.Request) -> HttpResponse:
        begun_at = time.monotonic()
        try:
            self._breaker.enter()
            async with guard_http_call(self._seconds):
                answer = await send_http_query(self._http, request, self.max_bytes)
        except BreakerOpen as rest:
            raise ApiError(str(rest), self._remedies.reach, down=True) from rest
        except AnswerTooLarge as size:
            self._worked()
            reason = f"an answer of {self.name} is larger than {self.max_bytes // 2**20} MiB"
            raise ResponseTooLarge(reason, self._remedies.smaller, 200) from size
        except HttpFailed as error:
            failure = self._unanswered(request, error, begun_at)
            if failure.down:
                self._breaker.record_failure(failure.reason)
            raise failure from error
        self._worked()
        return answer

    def _worked(self) -> None:
        self._answered_at = time.monotonic()
        self._breaker.record_success()


class RateLimitedApi(JsonApi):
    """An API client that pauses all requests after a 429 response, according to Retry-After or X-RateLimit-Reset."""

    longest_pause_seconds = 8.0
    _allowed_at = 0.0

    async def _repeat_while_busy(self, request: httpx.Request) -> HttpResponse:
        for attempt in range(MAX_ATTEMPTS):
            pause = self._allowed_at - time.monotonic()
            if pause > self.longest_pause_seconds:
                break
            if pause > 0:
                await asyncio.sleep(pause)
            answer = await self._send(request)
            if (asked := self._pause_after(answer, attempt)) is None:
                return answer
            self._allowed_at = time.monotonic() + asked
        raise self._limited(max(1.0, self._allowed_at - time.monotonic()))

    def _pause_after(self, answer: HttpResponse, attempt: int) -> float | None:
        """Return how many seconds to wait, or None if the response is not about a rate limit."""
        if answer.status != 429:
            return None
        asked = (parse_retry_delay(answer.headers, name) for name in ("retry-after", "x-ratelimit-reset"))
        return next((each for each in asked if each is not None), 2.0**attempt)

    def _limited(self, pause: float) -> ApiError:
        return ApiError(
            f"{self.name} limits the number of requests (status 429) and accepts new ones in {pause:.0f} s",
            "raise its rate limit, or send it fewer requests",
        )


def format_server_name(product: str, url: str) -> str:
    """Return a server's display name for messages, such as `Loki logs.example:3100`."""
    return f"{product} {urlsplit(url).netloc}{urlsplit(url).path.rstrip('/')}"


def summarise_error_body(body: bytes) -> str:
    """Return the beginning of an error response on one line, or an empty string if it is a web page."""
    text = " ".join(body[:2000].decode(errors="replace").split())
    return "" if text.startswith("<") else text


def parse_basic_auth(prefix: str, basic_auth: str, token: str) -> tuple[str, str] | None:
    """Return the user name and password from the `<prefix>_BASIC_AUTH` setting, or None if it is empty.

    Raises:
        SourceMisconfigured: The value has no colon, or `<prefix>_TOKEN` is also set.
    """
    if token and basic_auth:
        raise SourceMisconfigured(f"{prefix}_TOKEN and {prefix}_BASIC_AUTH are both set; keep one")
    user, colon, password = basic_auth.partition(":")
    if basic_auth and not colon:
        raise SourceMisconfigured(f"{prefix}_BASIC_AUTH must have the form user:password")
    return (user, password) if basic_auth else None


def validate_url_setting(setting: str, url: str, example: str) -> str:
    """Validate and return the URL in a setting.

    Raises:
        SourceMisconfigured: The value is not the URL of an HTTP API, or it contains credentials.
    """
    try:
        place = urlsplit(url)
        named = place.scheme in ("http", "https") and place.hostname and not place.query and not place.fragment
        secret = "@" in place.netloc
        _ = place.port
    except ValueError:
        named, secret = False, "@" in url
    if secret:
        raise SourceMisconfigured(f"{setting} contains credentials; move them to the authentication settings")
    if not named:
        raise SourceMisconfigured(f"{setting} is {url!r}; give an address such as {example}")
    return url


def validate_secret_setting(setting: str, secret: str) -> str:
    """Strip the whitespace around a credential, and check that it can be sent in a header.

    Raises:
        SourceMisconfigured: The credential has a character that headers do not allow. The error message does not
            include the credential.
    """
    secret = secret.strip()
    if not secret.isascii() or not secret.isprintable():
        raise SourceMisconfigured(f"{setting} contains a line break or another invalid character; copy it again")
    return secret
