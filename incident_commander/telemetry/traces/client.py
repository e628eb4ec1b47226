"""Sends GET requests to a trace server, with limits on concurrency, time and size, and validates the JSON answers."""

import asyncio
import time
from collections.abc import Mapping
from typing import NoReturn, TypeVar
from urllib.parse import urlsplit

import httpx
from pydantic import BaseModel, ValidationError

from ...domain.breaker import Breaker, BreakerOpen
from ...domain.texts.messages import first_mistake
from ..http_answers import Answer, TooLarge, answer_to, asked_pause, is_late, no_answer

A = TypeVar("A", bound=BaseModel)

MOST_BYTES = 16 * 1024 * 1024
"""The largest answer: one trace of 15,000 spans."""
AT_ONCE = 6
"""The most concurrent requests."""
TRIES = 3
"""How often a request is sent if the server answers that it is busy."""
LONGEST_PAUSE_SECONDS = 5.0
"""The longest `Retry-After` that is waited for; after a longer one the request is given up."""

_BUSY = (429, 503)
_UNSTATED_PAUSE_SECONDS = 1.0


class TracesError(Exception):
    """A failed request.

    Attributes:
        reason: What happened. remedy: What to do.
        status: The status of the answer; 0 if there was none.
        down: Whether all other requests would fail too.
    """

    def __init__(self, reason: str, remedy: str, *, status: int = 0, down: bool = False) -> None:
        super().__init__(f"{reason}; {remedy}")
        self.reason = reason
        self.remedy = remedy
        self.status = status
        self.down = down


class TracesClient:
    """A Tempo or a Jaeger.

    Args:
        product: Its name, which is also that of its settings.
        url: With its path prefix, without user and password.
        http: The client with the credentials for every request.
        seconds: How long one request may take.
    """

    def __init__(
        self, product: str, url: str, http: httpx.AsyncClient, seconds: float, breaker: Breaker | None = None
    ) -> None:
        self._product = product
        self._settings = f"IC_{product.upper()}"
        self._url = url.rstrip("/")
        self._http = http
        self._seconds = seconds
        self._breaker = breaker or Breaker()
        self._places = asyncio.Semaphore(AT_ONCE)
        self._answered_at = 0.0
        self._reach = f"check the server, the network and {self._settings}_URL"
        self.name = f"{product} {urlsplit(url).netloc}{urlsplit(url).path.rstrip('/')}"

    async def get(self, kind: type[A], path: str, parameters: Mapping[str, str] | None = None) -> A:
        """The answer to a request, as a value of the given model.

        Raises:
            TracesError: the request failed, or the answer does not match the model.
        """
        async with self._places:
            answer = await self._ask(self._http.build_request("GET", f"{self._url}{path}", params=parameters))
        if answer.status != 200:
            self._refuse(answer.status, answer.body)
        return await asyncio.to_thread(self._read, kind, answer.body)

    async def close(self) -> None:
        """Close the connections."""
        await self._http.aclose()

    async def _ask(self, request: httpx.Request) -> Answer:
        for left in reversed(range(TRIES)):
            answer = await self._send(request)
            pause = asked_pause(answer.headers)
            if answer.status not in _BUSY or not left or (pause or 0.0) > LONGEST_PAUSE_SECONDS:
                break
            await asyncio.sleep(_UNSTATED_PAUSE_SECONDS if pause is None else pause)
        return answer

    async def _send(self, request: httpx.Request) -> Answer:
        begun_at = time.monotonic()
        try:
            self._breaker.enter()
            async with asyncio.timeout(self._seconds):
                answer = await answer_to(self._http, request, MOST_BYTES)
        except BreakerOpen as rest:
            raise TracesError(str(rest), self._reach, down=True) from rest
        except TooLarge as size:
            self._worked()
            remedy = "look at the largest traces there: an application may record too many spans"
            raise TracesError(f"an answer of {self.name} is {size}", remedy, status=200) from size
        except (httpx.HTTPError, TimeoutError) as error:
            self._failed(error, begun_at)
        self._worked()
        return answer

    def _worked(self) -> None:
        self._answered_at = time.monotonic()
        self._breaker.worked()

    def _failed(self, error: Exception, begun_at: float) -> NoReturn:
        reason = no_answer(self.name, error, self._seconds)
        if is_late(error) and self._answered_at > begun_at:  # a search may take long on a server that answers others
            raise TracesError(reason, "check its load, or how much it searches at once") from error
        self._breaker.failed(reason)
        raise TracesError(reason, self._reach, down=True) from error

    def _refuse(self, status: int, body: bytes) -> NoReturn:
        if status in (401, 403):
            raise TracesError(
                f"{self.name} refused the credentials with {status}",
                f"set {self._settings}_TOKEN, {self._settings}_BASIC_AUTH or, for a tenant, {self._settings}_HEADERS",
                status=status,
                down=True,
            )
        if status == 429:
            raise TracesError(
                f"{self.name} has too many requests (429)",
                "raise its limits for this tenant, or wait until others have finished",
                status=status,
                down=True,
            )
        if status >= 500:
            remedy = self._reach
        elif status == 400 and self._product == "Tempo":
            remedy = "correct the condition in IC_TEMPO_MATCH"
        else:
            remedy = f"set {self._settings}_URL to the HTTP API of a {self._product}"
        said = _message(body)
        raise TracesError(
            f"{self.name} answered with status {status}{f': {said}' if said else ''}", remedy, status=status
        )

    def _read(self, kind: type[A], body: bytes) -> A:
        try:
            return kind.model_validate_json(body)
        except ValidationError as error:
            raise TracesError(
                f"{self.name} gave an answer that does not match its API: {first_mistake(error, 'the answer')}",
                f"set {self._settings}_URL to the HTTP API of a {self._product}",
                status=200,
            ) from error


def _message(body: bytes) -> str:
    """The first line of an error answer; empty if it is a web page."""
    text = body[:2000].decode(errors="replace").strip()
    return "" if text.startswith("<") else " ".join(text[:300].split())
