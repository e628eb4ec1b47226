"""What the storm benchmark sends and counts, against a small server of its own."""

import asyncio
import json
from itertools import islice

import pytest

from incident_commander.bench.performance.http_load import RequestRejected, post_at_full_speed, post_at_rate
from incident_commander.bench.performance.storms import generate_alert_bodies


class _Server:
    """Answers each request with the next status of a list, then with 200, and keeps the bodies it accepted."""

    def __init__(self, *statuses: str) -> None:
        self._statuses = list(statuses)
        self.accepted: list[str] = []

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while head := await _head(reader):
            size = int(head.lower().split("content-length: ")[1].split("\r\n")[0])
            body = (await reader.readexactly(size)).decode()
            status = self._statuses.pop(0) if self._statuses else "200 OK"
            if status.startswith("200"):
                self.accepted.append(body)
            writer.write(f"HTTP/1.1 {status}\r\nRetry-After: 0\r\nContent-Length: 2\r\n\r\nno".encode())
        writer.close()


async def _head(reader: asyncio.StreamReader) -> str:
    try:
        return (await reader.readuntil(b"\r\n\r\n")).decode()
    except asyncio.IncompleteReadError:
        return ""


async def _url(server: _Server) -> tuple[str, asyncio.Server]:
    listening = await asyncio.start_server(server.answer, "127.0.0.1", 0)
    return f"http://127.0.0.1:{listening.sockets[0].getsockname()[1]}/api/v2/alerts", listening


async def test_a_request_that_is_put_off_is_sent_again_and_counted() -> None:
    server = _Server("503 Service Unavailable")
    url, listening = await _url(server)
    async with listening:
        load = await post_at_full_speed([url], islice(generate_alert_bodies(2), 5), connections=2)
        paced = await post_at_rate([url], islice(generate_alert_bodies(1), 3), connections=1, per_second=1000)
    assert (len(load.answers_ms), load.overloaded, len(paced.answers_ms)) == (5, 1, 3)
    alerts = [alert["labels"]["instance"] for body in server.accepted[:5] for alert in json.loads(body)]
    assert sorted(alerts) == [f"instance-{number}" for number in range(10)]


async def test_the_connections_are_divided_among_the_workers() -> None:
    workers = (_Server(), _Server())
    (first, listening), (second, also_listening) = [await _url(each) for each in workers]
    async with listening, also_listening:
        await post_at_rate([first, second], islice(generate_alert_bodies(1), 200), connections=4, per_second=2000)
    assert all(each.accepted for each in workers)
    assert sum(len(each.accepted) for each in workers) == 200


def test_the_services_take_turns_and_every_alert_is_distinct() -> None:
    labels = [json.loads(body)[0]["labels"] for body in islice(generate_alert_bodies(1, ["a", "b", "c"]), 7)]
    assert "".join(each["service"] for each in labels) == "abcabca"
    assert len({each["instance"] for each in labels}) == 7


async def test_a_refusal_ends_the_measurement() -> None:
    url, listening = await _url(_Server("422 Unprocessable Entity"))
    async with listening:
        with pytest.raises(RequestRejected, match="HTTP 422: no"):
            await post_at_full_speed([url], islice(generate_alert_bodies(1), 1), connections=1)
