"""Asks a JSON API over HTTP, with limits on time, size and concurrency, and validates the answers.

After status 429 a request is repeated when the server allows it (RFC 9110, Retry-After; Datadog's X-RateLimit-Reset).
"""

import asyncio
import time
from collections.abc import Callable, Mapping
from typing import Literal, NoReturn, TypeVar
from urllib.parse import urlsplit

import httpx
from pydantic import BaseModel, JsonValue, ValidationError

from ..domain.breaker import Breaker, BreakerOpen
from ..domain.texts.messages import first_mistake
from .http_answers import Answer, TooLarge, answer_to, asked_pause, no_answer
from .source import SourceMisconfigured

A = TypeVar("A", bound=BaseModel)

REQUEST_SECONDS = 10.0
"""How long one request may take."""
MOST_BYTES = 16 * 1024 * 1024
"""The largest answer, after decompression."""
AT_ONCE = 4
TRIES = 3
LONGEST_PAUSE = 8.0
"""The longest pause in seconds that a server may ask for before a request fails."""


class ApiError(Exception):
    """A failed request.

    Attributes:
        reason: What happened. remedy: What to do.
        status: The status with which the server refused it; 0 if it failed in another way.
    """

    def __init__(self, reason: str, remedy: str, status: int = 0) -> None:
        super().__init__(f"{reason}; {remedy}")
        self.reason = reason
        self.remedy = remedy
        self.status = status


class JsonApi:
    """The JSON API of one server. Creating it makes no network call.

    Args:
        name: The server's name in messages.
        headers: Sent with every request, including the credentials.
        reach: What to do if the server cannot be reached, or does not answer like this API.
        refusal: Explains a status other than 200 and 429 from its body, as (reason, remedy).
        smaller: What to do if an answer is too large.
    """

    def __init__(
        self,
        name: str,
        url: str,
        headers: Mapping[str, str],
        *,
        reach: str,
        refusal: Callable[[int, bytes], tuple[str, str]],
        smaller: str,
        seconds: float = REQUEST_SECONDS,
        breaker: Breaker | None = None,
    ) -> None:
        self.name = name
        self._url = url.rstrip("/")
        self._http = httpx.AsyncClient(headers=dict(headers), timeout=None)
        self._reach = reach
        self._refusal = refusal
        self._smaller = smaller
        self._seconds = seconds
        self._breaker = breaker or Breaker()
        self._places = asyncio.Semaphore(AT_ONCE)
        self._allowed_at = 0.0

    async def ask(
        self,
        kind: type[A],
        method: Literal["GET", "POST"],
        path: str,
        *,
        query: Mapping[str, str] | None = None,
        body: Mapping[str, JsonValue] | None = None,
    ) -> A:
        """The answer to one request.

        Raises:
            ApiError: the request failed, or the answer does not have that form.
        """
        request = self._http.build_request(method, f"{self._url}{path}", params=query, json=body)
        async with self._places:
            for attempt in range(TRIES):
                await self._pause()
                answer = await self._send(request)
                if answer.status != 429:
                    break
                self._allowed_at = time.monotonic() + _pause_seconds(answer.headers, 2.0**attempt)
        if answer.status == 429:
            self._limited()
        if answer.status != 200:
            raise ApiError(*self._refusal(answer.status, answer.body), answer.status)
        return await asyncio.to_thread(self._read, kind, answer.body)

    async def close(self) -> None:
        """Close the connections."""
        await self._http.aclose()

    async def _pause(self) -> None:
        """Wait until the server accepts requests again."""
        pause = self._allowed_at - time.monotonic()
        if pause > LONGEST_PAUSE:
            self._limited()
        if pause > 0:
            await asyncio.sleep(pause)

    def _limited(self) -> NoReturn:
        pause = max(1.0, self._allowed_at - time.monotonic())
        raise ApiError(
            f"{self.name} limits the number of requests (status 429) and accepts new ones in {pause:.0f} s",
            "raise its rate limit, or send it fewer requests",
        )

    async def _send(self, request: httpx.Request) -> Answer:
        try:
            self._breaker.enter()
            async with asyncio.timeout(self._seconds):
                answer = await answer_to(self._http, request, MOST_BYTES)
        except BreakerOpen as rest:
            raise ApiError(str(rest), self._reach) from rest
        except TooLarge as size:
            raise ApiError(f"an answer of {self.name} is {size}", self._smaller) from size
        except (httpx.HTTPError, TimeoutError) as error:
            reason = no_answer(self.name, error, self._seconds)
            self._breaker.failed(reason)
            raise ApiError(reason, self._reach) from error
        self._breaker.worked()
        return answer

    def _read(self, kind: type[A], document: bytes) -> A:
        try:
            return kind.model_validate_json(document)
        except ValidationError as error:
            mistake = first_mistake(error, "the answer")
            raise ApiError(
                f"{self.name} gave an answer that does not match its API: {mistake[:300]}", self._reach
            ) from None


def checked_url(setting: str, url: str, example: str) -> str:
    """The address in a setting.

    Raises:
        SourceMisconfigured: it is not the address of an HTTP API, or it contains a user.
    """
    try:
        place = urlsplit(url)
        named = place.scheme in ("http", "https") and place.hostname and not place.query and not place.fragment
        secret = "@" in place.netloc
        _ = place.port
    except ValueError:
        named, secret = False, "@" in url
    if secret:
        raise SourceMisconfigured(f"{setting} holds a user; put the credentials into their own settings")
    if not named:
        raise SourceMisconfigured(f"{setting} is {url!r}; give an address such as {example}")
    return url


def checked_secret(setting: str, secret: str) -> str:
    """A credential without surrounding space, as it is sent in a header.

    Raises:
        SourceMisconfigured: it has a character that a header cannot have. The message does not contain the credential.
    """
    secret = secret.strip()
    if not secret.isascii() or not secret.isprintable():
        raise SourceMisconfigured(f"{setting} has a line break or another character that no key has; copy it again")
    return secret


def _pause_seconds(headers: httpx.Headers, otherwise: float) -> float:
    """How long the server asks to wait, in seconds; `otherwise` if it does not say."""
    asked = (asked_pause(headers, name) for name in ("retry-after", "x-ratelimit-reset"))
    return next((pause for pause in asked if pause is not None), otherwise)
