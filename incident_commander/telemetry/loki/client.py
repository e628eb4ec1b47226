"""Queries the HTTP API of Grafana Loki (`/loki/api/v1`, Loki 2 and 3), with limits, and validates the answers.

https://grafana.com/docs/loki/latest/reference/loki-http-api/
"""

import asyncio
import time
from collections.abc import Mapping, Sequence
from typing import Literal, NoReturn, TypeVar
from urllib.parse import quote, urlsplit

import httpx
from pydantic import BaseModel, Field, ValidationError

from ...domain.breaker import Breaker, BreakerOpen
from ...domain.texts.messages import first_mistake
from ..http_answers import Answer, TooLarge, answer_to, asked_pause, is_late, no_answer

A = TypeVar("A", bound=BaseModel)

MOST_BYTES = 16 * 1024 * 1024
"""The largest answer."""
AT_ONCE = 4
"""The most concurrent requests."""
MOST_RETRIES = 2
"""How often a request is repeated after status 429."""

_NANOSECONDS = 1_000_000_000
_RETRY_SECONDS = 1.0
_REACH = "check the server, the network and IC_LOKI_URL"
_NARROW = "restrict what is read with IC_LOKI_MATCH"


class LokiError(Exception):
    """A failed request.

    Attributes:
        reason: What happened. remedy: What to do.
    """

    def __init__(self, reason: str, remedy: str) -> None:
        super().__init__(f"{reason}; {remedy}")
        self.reason = reason
        self.remedy = remedy


class Stream(BaseModel):
    """Log lines with the same labels and structured metadata.

    Attributes:
        values: The time and text of each line.
    """

    labels: dict[str, str] = Field(alias="stream")
    values: list[tuple[str | int | float, str]]


class LokiClient:
    """A Loki.

    Args:
        url: With its path prefix, without user and password.
        http: The client with the credentials for every request; the caller closes it.
        seconds: How long one request may take, with its retries.
    """

    def __init__(
        self, url: str, http: httpx.AsyncClient, seconds: float = 10.0, breaker: Breaker | None = None
    ) -> None:
        self._url = url.rstrip("/")
        self._http = http
        self._seconds = seconds
        self._breaker = breaker or Breaker()
        self._places = asyncio.Semaphore(AT_ONCE)
        self.name = f"Loki {urlsplit(url).netloc}{urlsplit(url).path.rstrip('/')}"

    async def label_names(self, start: int, end: int) -> frozenset[str]:
        """The names of the labels between two times, in seconds since the epoch.

        Raises:
            LokiError: the request failed.
        """
        return frozenset(await self._names("labels", _span(start, end)))

    async def label_values(self, label: str, selector: str, start: int, end: int) -> Sequence[str]:
        """The values of a label in the selected streams.

        Raises:
            LokiError: the request failed.
        """
        return await self._names(f"label/{quote(label, safe='')}/values", {"query": selector, **_span(start, end)})

    async def lines(self, query: str, start: int, end: int, most: int, warnings: set[str]) -> Sequence[Stream]:
        """The first lines of `start <= t < end` that match a LogQL query, `most` of them.

        Args:
            warnings: What Loki says about a partial answer is added to these.

        Raises:
            LokiError: the request failed.
        """
        asked = {"query": query, **_span(start, end), "limit": str(most), "direction": "forward"}
        document = await self._ask("query_range", asked, heavy=True)
        answer = await asyncio.to_thread(self._read, _LinesAnswer, document)
        warnings.update(answer.warnings or ())
        return answer.data.result

    async def _names(self, path: str, parameters: Mapping[str, str]) -> Sequence[str]:
        answer = self._read(_NamesAnswer, await self._ask(path, parameters))
        return answer.data or ()

    async def _ask(self, path: str, parameters: Mapping[str, str], *, heavy: bool = False) -> bytes:
        """The body of an answer. A heavy query that takes too long does not mean that the server is down."""
        request = self._http.build_request("GET", f"{self._url}/loki/api/v1/{path}", params=parameters)
        async with self._places:
            try:
                self._breaker.enter()
                async with asyncio.timeout(self._seconds):
                    answer = await self._patiently(request)
            except BreakerOpen as pause:
                raise LokiError(str(pause), _REACH) from pause
            except TooLarge as size:
                raise LokiError(f"an answer of {self.name} is {size}", _NARROW) from size
            except (httpx.HTTPError, TimeoutError) as error:
                reason = no_answer(self.name, error, self._seconds)
                if heavy and is_late(error):
                    raise LokiError(reason, _NARROW) from error
                self._breaker.failed(reason)
                raise LokiError(reason, _REACH) from error
        self._breaker.worked()
        if answer.status != 200:
            self._refuse(answer.status, answer.body)
        return answer.body

    async def _patiently(self, request: httpx.Request) -> Answer:
        """The answer to a request, which is repeated after status 429 as long as there is time for it."""
        deadline = time.monotonic() + self._seconds
        for retry in range(MOST_RETRIES + 1):
            answer = await answer_to(self._http, request, MOST_BYTES)
            asked = asked_pause(answer.headers)
            pause = _RETRY_SECONDS if asked is None else asked
            if answer.status != 429 or retry == MOST_RETRIES or time.monotonic() + pause >= deadline:
                break
            await asyncio.sleep(pause)
        return answer

    def _refuse(self, status: int, body: bytes) -> NoReturn:
        """Raise the error of a status. Loki explains most of them in a line of plain text."""
        said = " ".join(body[:1000].decode("utf-8", "replace").split())
        said = "" if said.startswith("<") else said[:300]
        reason = f"{self.name} answered with status {status}" + (f": {said}" if said else "")
        if status == 401 and "org id" in said:
            raise LokiError(reason, "set IC_LOKI_TENANT")
        if status in (401, 403):
            raise LokiError(reason, "correct IC_LOKI_TOKEN, IC_LOKI_BASIC_AUTH or IC_LOKI_TENANT")
        if status == 429:
            raise LokiError(reason, f"raise its limits for queries, or {_NARROW}")
        if status == 400:
            raise LokiError(reason, "correct IC_LOKI_MATCH, or raise its limits for queries")
        if status < 500:
            raise LokiError(reason, "set IC_LOKI_URL to the HTTP API of a Loki")
        raise LokiError(reason, _REACH)

    def _read(self, kind: type[A], document: bytes) -> A:
        try:
            return kind.model_validate_json(document)
        except ValidationError as error:
            raise LokiError(
                f"{self.name} gave an answer that does not match its API: {first_mistake(error, 'the answer')}",
                "set IC_LOKI_URL to the HTTP API of a Loki",
            ) from error


class _Lines(BaseModel):
    kind: Literal["streams"] = Field(alias="resultType")
    result: list[Stream]


class _LinesAnswer(BaseModel):
    status: Literal["success"]
    data: _Lines
    warnings: list[str] | None = None


class _NamesAnswer(BaseModel):
    """Without `data` if there is none."""

    status: Literal["success"]
    data: list[str] | None = None


def _span(start: int, end: int) -> dict[str, str]:
    return {"start": str(start * _NANOSECONDS), "end": str(end * _NANOSECONDS)}
