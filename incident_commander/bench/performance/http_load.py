"""Generates HTTP load with little overhead, by sending and timing prepared requests over persistent connections."""

import asyncio
import base64
import math
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from itertools import takewhile
from urllib.parse import unquote_to_bytes, urlsplit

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
        RequestRejected: the server rejected a request.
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
        RequestRejected: the server rejected a request.
        OSError: the server does not answer.
    """
    begun = time.perf_counter()
    return await _post(urls, ((begun + number / per_second, body) for number, body in enumerate(bodies)), connections)


async def _post(urls: Sequence[str], due: Iterator[tuple[float, bytes]], connections: int) -> LoadResult:
    """Post each body at its due time (a `time.perf_counter` value), or as soon afterwards as a connection is free."""
    load, begun = LoadResult(), time.perf_counter()
    await asyncio.gather(*(_post_over_connection(urls[number % len(urls)], due, load) for number in range(connections)))
    load.seconds = time.perf_counter() - begun
    return load


async def _post_over_connection(url: str, due: Iterator[tuple[float, bytes]], load: LoadResult) -> None:
    parts = urlsplit(url)
    credentials, _, host = parts.netloc.rpartition("@")
    head = f"POST {parts.path} HTTP/1.1\r\nHost: {host}\r\nContent-Type: application/json\r\n".encode()
    if credentials:
        head += b"Authorization: Basic %s\r\n" % base64.b64encode(unquote_to_bytes(credentials))
    reader, writer = await asyncio.open_connection(parts.hostname or "127.0.0.1", parts.port or 80)
    with closing(writer):
        for at, body in due:
            if (early := at - time.perf_counter()) > 0:
                await asyncio.sleep(early)
            await _send_until_accepted(reader, writer, head + b"Content-Length: %d\r\n\r\n" % len(body) + body, load)
            load.answers_ms.append((time.perf_counter() - at) * 1000)


async def _send_until_accepted(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, request: bytes, load: LoadResult
) -> None:
    while True:
        writer.write(request)
        head = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").lower()
        headers = dict(line.split(": ", 1) for line in head.split("\r\n")[1:] if ": " in line)
        answer = await reader.readexactly(int(headers.get("content-length", 0)))
        status = int(head.split(" ", 2)[1])
        if status // 100 == 2:
            return
        if status != OVERLOADED:
            raise RequestRejected(f"HTTP {status}: {answer[:300].decode(errors='replace')}")
        load.overloaded += 1
        await asyncio.sleep(float(headers.get("retry-after", 1)))
