"""Gets the answer to a query over HTTP, for all sources: up to a size, and again after a dropped connection."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

import httpx

CONNECTION_TRIES = 3
"""How often a query is sent if its connection is dropped before an answer begins."""

_DROPPED = (httpx.ReadError, httpx.WriteError, httpx.RemoteProtocolError)
_LONGEST_PAUSE_SECONDS = 86400.0


class TooLarge(Exception):
    """An answer has more bytes than allowed. The message can follow `an answer of X is`."""


@dataclass(frozen=True, slots=True)
class Answer:
    """A complete answer, with its body decompressed."""

    status: int
    headers: httpx.Headers
    body: bytes


async def answer_to(http: httpx.AsyncClient, query: httpx.Request, most_bytes: int) -> Answer:
    """Send a request that changes nothing, and read its answer.

    Load balancers, servers and the connection pool all close idle connections, sometimes just as a request begins.
    That says nothing about the server, so the request is sent again.

    Raises:
        TooLarge: the body is longer than `most_bytes`.
        httpx.HTTPError: there is no complete answer.
    """
    response = await _send(http, query)
    try:
        body = bytearray()
        async for part in response.aiter_bytes():
            body += part
            if len(body) > most_bytes:
                raise TooLarge(f"larger than {most_bytes // 2**20} MiB")
    finally:
        await response.aclose()
    return Answer(response.status_code, response.headers, bytes(body))


def is_late(error: Exception) -> bool:
    """Whether a request failed because its time was over."""
    return isinstance(error, TimeoutError | httpx.TimeoutException)


def no_answer(server: str, error: Exception, seconds: float) -> str:
    """Why a server gave no answer to a request that could take `seconds`, as a sentence."""
    if is_late(error):
        return f"{server} gave no answer in time ({seconds:g} s)"
    return f"{server} did not answer: {str(error) or type(error).__name__}"


def asked_pause(headers: Mapping[str, str], name: str = "retry-after") -> float | None:
    """The seconds that a header asks to wait, as a number or until a date; at most a day. None if it has neither."""
    given = headers.get(name, "").strip()
    if given.isascii() and given.replace(".", "", 1).isdigit():
        return min(float(given), _LONGEST_PAUSE_SECONDS)
    try:
        until = parsedate_to_datetime(given)
    except (ValueError, OverflowError):
        return None
    left = until.replace(tzinfo=until.tzinfo or UTC) - datetime.now(UTC)
    return min(max(0.0, left.total_seconds()), _LONGEST_PAUSE_SECONDS)


async def _send(http: httpx.AsyncClient, query: httpx.Request) -> httpx.Response:
    for _ in range(CONNECTION_TRIES - 1):
        try:
            return await http.send(query, stream=True)
        except _DROPPED:
            continue
    return await http.send(query, stream=True)
