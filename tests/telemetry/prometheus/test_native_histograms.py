"""Native histograms, which have no `_count` and no `_bucket`, give the same metrics as classic ones."""

import struct
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Window
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from tests import http_client
from tests.http_server import QuietHandler, http_server
from tests.loopback.monitoring import prometheus
from tests.running import wait_until

pytestmark = pytest.mark.usefixtures("external_programs")

RATES = {"200": 9, "500": 1}
"""Requests a second by status; each takes 100 ms."""
PROTOBUF = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
HISTOGRAM = 4
SAMPLES = 12


def number(value: int) -> bytes:
    """A protobuf varint."""
    written = bytearray()
    while value > 127:
        written.append(value & 127 | 128)
        value >>= 7
    return bytes((*written, value))


def signed(value: int) -> bytes:
    return number(value << 1 ^ value >> 63)


def field(tag: int, content: bytes) -> bytes:
    """A string, a message or packed numbers."""
    return number(tag << 3 | 2) + number(len(content)) + content


def exported(seconds: float) -> bytes:
    """Prometheus' MetricFamily (client_model 0.6) with a native histogram for each status."""
    family = field(1, b"http_request_duration_seconds") + number(3 << 3) + number(HISTOGRAM)
    for code, rate in RATES.items():
        count = int(seconds * rate)
        histogram = number(1 << 3) + number(count) + number(2 << 3 | 1) + struct.pack("<d", count * 0.1)
        histogram += number(5 << 3) + signed(0)  # each bound is twice the one before it
        histogram += number(6 << 3 | 1) + struct.pack("<d", 1e-9) + number(7 << 3) + number(0)
        in_one_bucket = number(1 << 3) + signed(-3) + number(2 << 3) + number(1)  # from 62.5 to 125 ms
        histogram += field(12, in_one_bucket) + field(13, signed(count))
        label = field(1, field(1, b"code") + field(2, code.encode()))
        family += field(4, label + field(7, histogram))
    return number(len(family)) + family


@pytest.fixture
def application() -> Iterator[str]:
    """Host and port of an application that exports native histograms."""
    began = time.monotonic()

    class Metrics(QuietHandler):
        def do_GET(self) -> None:
            body = exported(time.monotonic() - began + 60)
            self.send_response(200)
            self.send_header("Content-Type", PROTOBUF)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http_server(Metrics) as url:
        yield url.removeprefix("http://")


async def test_a_native_histogram_gives_rate_errors_and_latency(application: str, tmp_path: Path) -> None:
    with prometheus(tmp_path / "prometheus", jobs={"shop": application}, features="native-histograms") as server:

        def enough() -> bool:
            query = "count_over_time(http_request_duration_seconds[1m])"
            result = http_client.get(f"{server.url}/api/v1/query", params={"query": query}).json()["data"]["result"]
            return bool(result) and float(result[0]["value"][1]) >= SAMPLES

        wait_until(enough, 60, "enough scrapes")
        source = PrometheusSource(PrometheusAt(server.url))
        now = datetime.now(UTC)
        found = {each.metric: each for each in await source.metrics(Window(start=now - timedelta(minutes=1), end=now))}
        await source.close()

    assert {str(each.service) for each in found.values()} == {"shop"}
    assert found["request_rate"].values[-1] == pytest.approx(10, rel=0.3)
    assert found["error_ratio"].values[-1] == pytest.approx(0.1, abs=0.05)
    assert 62.5 <= found["latency_p50_ms"].values[-1] <= found["latency_p99_ms"].values[-1] <= 125
    assert "latency_mean_ms" not in found
