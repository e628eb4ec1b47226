"""`bench sources`: measures what it costs to read telemetry in three difficult cases."""

import asyncio
import tempfile
import time
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

from incident_commander.core.base import get_utc_now
from incident_commander.core.diagnosis.risk import Capacities
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window, convert_epoch_to_utc
from incident_commander.telemetry.log_parsing.records import parse_line_fields
from incident_commander.telemetry.loki import LokiAt, LokiSource
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource

from ..chaos.servers import NotInstalled
from ..figures import BenchmarkFigure, build_figure
from .prometheus import open_preloaded_prometheus

FLEET_SERVICES = 1000
MAX_SCAN_CPU_SECONDS = 15
MAX_LINE_CPU_SECONDS = 0.5
MAX_REFUSAL_SECONDS = 5

LONG_LINES = ('msg="' + "a" * 250_000, 'msg="' + "\\" * 250_000, "msg=v " * 40_000, "a" * 250_000)
"""Log lines that look like logfmt but are not. A parser that backtracks needs minutes for them."""

_HISTORY_SECONDS = 74 * 60
"""Prometheus returns about 300 points for this period, as many as for two weeks, but loads it much faster."""
_SCRAPE_SECONDS = 15
_SCAN_WINDOW = timedelta(days=14)
_MAX_QUERIES = 100
_CERTIFICATE_LIFETIME = timedelta(days=60)
_RESOURCES = (
    ("process_open_fds", "process_max_fds", 20_000, ""),
    ("go_sql_in_use_connections", "go_sql_max_open_connections", 500, ""),
    ("app_memory_used_bytes", "app_memory_limit_bytes", 2**32, ""),
    ("disk_free_bytes", "disk_total_bytes", 2**37, ',path="/"'),
    ("disk_free_bytes", "disk_total_bytes", 2**37, ',path="/data"'),
)
"""The resources of each service: the metric of its use, the metric of its limit, the limit, and further labels."""
_BUSY_RESPONSE = b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 3600\r\nConnection: close\r\n\r\n"


def measure_telemetry_sources() -> tuple[BenchmarkFigure, ...]:
    """Measure the parsing of long log lines, the refusal of a busy Loki, and the risk scan of many services."""
    return _long_line_figure(), asyncio.run(_busy_loki_figure()), _scan_figure()


def scan_fleet(folder: Path) -> tuple[Capacities, float]:
    """Read the resources of `FLEET_SERVICES` healthy services from a real Prometheus, as a risk scan does.

    Returns:
        What was read, and the CPU seconds that reading it took in this process.

    Raises:
        NotInstalled: Prometheus is not installed.
    """
    end = int(time.time()) // 120 * 120
    window = Window(start=convert_epoch_to_utc(end) - _SCAN_WINDOW, end=convert_epoch_to_utc(end))

    async def scan(url: str) -> tuple[Capacities, float]:
        source = PrometheusSource(PrometheusAt(url))
        try:
            began = time.process_time()
            return await source.capacities(window, _MAX_QUERIES), time.process_time() - began
        finally:
            await source.close()

    with open_preloaded_prometheus(folder, _fleet_samples(end)) as url:
        return asyncio.run(scan(url))


def _scan_figure() -> BenchmarkFigure:
    name = f"CPU time to read {FLEET_SERVICES:,} services for a risk scan"
    try:
        with tempfile.TemporaryDirectory(prefix="incident-commander-scan-") as folder:
            capacities, seconds = scan_fleet(Path(folder))
    except NotInstalled as error:
        return build_figure(name, "value", [], "s", MAX_SCAN_CPU_SECONDS, str(error))
    detail = f"{len(capacities.found):,} resources in {capacities.queries} queries"
    return build_figure(name, "value", [seconds], "s", MAX_SCAN_CPU_SECONDS, detail)


def _long_line_figure() -> BenchmarkFigure:
    seconds = []
    for line in LONG_LINES:
        began = time.process_time()
        parse_line_fields(line)
        seconds.append(time.process_time() - began)
    detail = f"the slowest of {len(LONG_LINES)} malformed lines"
    return build_figure(
        "CPU time to parse a log line of 250 kB", "value", [max(seconds)], "s", MAX_LINE_CPU_SECONDS, detail
    )


async def _busy_loki_figure() -> BenchmarkFigure:
    async def refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(_BUSY_RESPONSE)
        writer.close()

    async with await asyncio.start_server(refuse, "127.0.0.1", 0) as server:
        source = LokiSource(LokiAt(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"))
        now, began = get_utc_now(), time.monotonic()
        seconds, detail = [], "the refusal was not reported"
        try:
            await source.logs(Window(start=now - timedelta(hours=1), end=now))
        except SourceUnavailable:
            seconds, detail = [time.monotonic() - began], "a server in this process answers"
        finally:
            await source.close()
    name = "time to report a Loki that asks to wait an hour"
    return build_figure(name, "value", seconds, "s", MAX_REFUSAL_SECONDS, detail)


def _fleet_samples(end: int) -> Iterator[str]:
    """Yield OpenMetrics lines in which about a third of each resource is used."""
    every_minute = range(end - _HISTORY_SECONDS, end, 60)
    every_four_minutes = every_minute[::4]  # enough for constant values, because Prometheus looks back five minutes
    expires_at = end + _CERTIFICATE_LIFETIME.total_seconds()
    # The scan takes its step from the scrape interval of the last two minutes. One target is enough to show that.
    scrapes = range(end - _HISTORY_SECONDS, end + _HISTORY_SECONDS, _SCRAPE_SECONDS)
    yield from (f'up{{job="prometheus",instance="localhost:9090"}} 1 {at}\n' for at in scrapes)
    for number in range(FLEET_SERVICES):
        target = f'job="service{number}",instance="10.0.{number // 250}.{number % 250}:8080"'
        yield from (f"up{{{target}}} 1 {at}\n" for at in every_four_minutes)
        yield from (f"tls_cert_not_after{{{target}}} {expires_at} {at}\n" for at in every_four_minutes)
        for use_metric, limit_metric, limit, labels in _RESOURCES:
            yield from (f"{use_metric}{{{target}{labels}}} {_use(limit, at - end)} {at}\n" for at in every_minute)
            yield from (f"{limit_metric}{{{target}{labels}}} {limit} {at}\n" for at in every_four_minutes)


def _use(limit: int, second: int) -> int:
    """Return a third of the limit, with repeatable noise of up to 1%."""
    noise = second * 7919 % 1013 / 100_000
    return int(limit / 3 * (1 + noise))
