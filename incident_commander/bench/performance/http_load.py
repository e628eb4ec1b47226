"""Generates HTTP load with little overhead, by sending and timing prepared requests over persistent connections."""

import asyncio
import math
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import takewhile
from urllib.parse import urlsplit

OVERLOADED = 503


class RequestRejected(Exception):
    """The server rejected a request for a reason other than overload. The message contains the response."""


@dataclass(slots=True)
class LoadResult:
    """The results of many requests.

    Attributes:
        answers_ms: The duration of each accepted request. If requests are sent at a fixed rate, the duration is
            measured from the time at which the request was due.
        overloaded: The number of requests that got status 503 and were retried after the delay that the server
            specified.
    """

    seconds: float = 0.0
    answers_ms: list[float] = field(default_factory=list)
    overloaded: int = 0

    @property
    def per_second(self) -> float:
        """The number of accepted requests per second."""
        return len(self.answers_ms) / self.seconds


async def post_at_full_speed(
    urls: Sequence[str], bodies: Iterator[bytes], *, connections: int, seconds: float = math.inf
) -> LoadResult:
    """Post request bodies as fast as the server responds, until all are sent or the time limit is reached.

    The connections are divided evenly among the URLs, as a load balancer would divide them.

    Raises:
        Refusal: the server rejected a request.
        OSError: the server does not answer.
    """
    begun = time.perf_counter()
    at_once = ((time.perf_counter(), body) for body in bodies)
    return await _post(urls, takewhile(lambda due: due[0] - begun <= seconds, at_once), connections)


async def post_at_rate(
    urls: Sequence[str], bodies: Iterator[bytes], *, connections: int, per_second: float
) -> LoadResult:
    """Post request bodies at a fixed rate.

    Time spent waiting for a free connection counts as latency, because a real sender would experience that delay too.

    Raises:
        Refusal: the server rejected a request.
        OSError: the server does not answer.
    """
    begun = time.perf_counter()
    return await _post(urls, ((begun + number / per_second, body) for number, body in enumerate(bodies)), connections)


async def _post(urls: Sequence[str], due: Iterator[tuple[float, bytes]], connections: int) -> LoadResult:
    """Post each body at its due time (a `time.perf_counter` value), or as soon afterwards as a connection is free."""
    load, begun = LoadResult(), time.perf_counter()

    async def send(url: str) -> None:
        async with _Connection(url) as connection:
            for at, body in due:
                if (early := at - time.perf_counter()) > 0:
                    await asyncio.sleep(early)
                await connection.post(body, load)
                load.answers_ms.append((time.perf_counter() - at) * 1000)

    await asyncio.gather(*(send(urls[number % len(urls)]) for number in range(connections)))
    load.seconds = time.perf_counter() - begun
    return load


class _Connection:
    def __init__(self, url: str) -> None:
        parts = urlsplit(url)
        self._host, self._port = parts.hostname or "127.0.0.1", parts.port or 80
        self._head = (
            f"POST {parts.path} HTTP/1.1\r\nHost: {parts.netloc}\r\nContent-Type: application/json\r\nContent-Length: "
        ).encode()

    async def __aenter__(self) -> "_Connection":
        self._reader, self._writer = await asyncio.open_connection(self._host, self._port)
        return self

    async def __aexit__(self, *_: object) -> None:
        self._writer.close()

    async def post(self, body: bytes, load: LoadResult) -> None:
        """Post a body, and retry until the server accepts it."""
        while True:
            self._writer.write(self._head + str(len(body)).encode() + b"\r\n\r\n" + body)
            head = (await self._reader.readuntil(b"\r\n\r\n")).decode("latin-1").lower()
            headers = dict(line.split(": ", 1) for line in head.split("\r\n")[1:] if ": " in line)
            answer = await self._reader.readexactly(int(headers.get("content-length", 0)))
            status = int(head.split(" ", 2)[1])
            if status // 100 == 2:
                return
            if status != OVERLOADED:
                raise RequestRejected(f"HTTP {status}: {answer[:300].decode(errors='replace')}")
            load.overloaded += 1
            await asyncio.sleep(float(headers.get("retry-after", 1)))
