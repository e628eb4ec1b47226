"""Debian's exporters of real servers are read with the right values, and still write what the recording has."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.telemetry import MetricSeries, Window
from tests.telemetry.prometheus.exporters import READS, RECORDING, exporters_in, steady_values
from tests.telemetry.prometheus.past import Past, read, remembering, source_at

from ..monitoring import prometheus
from .record import record
from .servers import WAIT_SECONDS, Servers, running_servers

pytestmark = [pytest.mark.loopback, pytest.mark.full]

WITH_UP_METRIC = ("orders-db", "accounts-db", "cache", "managed-cache", "nginx")
BACKENDS = ("slow", "stuck", "down")
"""HAProxy's backends, which are discovered as services."""


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    with running_servers(tmp_path_factory.mktemp("servers")) as running:
        yield running


async def test_a_new_recording_has_the_same_series_and_gives_the_right_values(servers: Servers, tmp_path: Path) -> None:
    exporters = exporters_in(await asyncio.to_thread(record, servers))
    stored = {each.name: each.shape for each in exporters_in(RECORDING.read_text())}
    assert {each.name: each.shape for each in exporters} == stored, "run python -m tests.loopback.exporters.record"

    def write(past: Past) -> None:
        for exporter in exporters:
            exporter.model_copy(update={"name": "recorded"}).write(past)

    with remembering(tmp_path, write) as (past, url):
        assert steady_values(await read(url, past.window, "recorded")) == READS


async def test_a_prometheus_that_scrapes_them_has_every_metric_and_shows_a_server_that_is_down(
    servers: Servers, tmp_path: Path
) -> None:
    def is_right(service: str, metric: str, value: float) -> bool:
        # How many bursts fit into a second depends on the machine; the other test checks rates exactly.
        return value > 0 if metric.endswith("_rate") else READS[service][metric] == round(value, 6)

    with prometheus(tmp_path / "prometheus", jobs=servers.jobs) as scraper:
        expected = {(service, metric) for service, metrics in READS.items() for metric in metrics}
        await until_read(scraper.url, expected, is_right, servers.burst)
        async with source_at(scraper.url) as source:
            state = await source.check()
        assert state.state == "ok", state.detail
        for stop in servers.stops:
            stop()
        down = {(service, "instances") for service in WITH_UP_METRIC}
        await until_read(scraper.url, down, lambda service, metric, value: value == 0, lambda: None)


async def test_this_machine_is_read_from_the_node_exporter(tmp_path: Path) -> None:
    collectors = [f"--collector.{name}" for name in ("disable-defaults", "cpu", "meminfo")]
    missing = {"node_cpu_utilization", "node_memory_utilization"}
    with ExitStack() as stack:
        machine = Servers(tmp_path, stack)
        machine.export("node", "node", *collectors)
        url = stack.enter_context(prometheus(tmp_path / "prometheus", jobs=machine.jobs)).url
        async with asyncio.timeout(WAIT_SECONDS):
            while missing:
                found = await recent(url)
                missing -= {each.metric for each in found if each.service == "127.0.0.1" and 0 < each.values[-1] <= 100}


async def recent(url: str) -> tuple[MetricSeries, ...]:
    """The last seconds after some more scrapes, from a new source, which has no cached names."""
    await asyncio.sleep(2)
    now = datetime.now(UTC)
    return await read(url, Window(start=now - timedelta(seconds=20), end=now), "")


async def until_read(
    url: str, expected: set[tuple[str, str]], is_right: Callable[[str, str, float], bool], load: Callable[[], None]
) -> None:
    """Apply the load until each metric has had a right value. No other metric may appear."""
    missing, deadline = set(expected), asyncio.get_running_loop().time() + WAIT_SECONDS
    while missing:
        assert asyncio.get_running_loop().time() < deadline, missing
        await asyncio.to_thread(load)
        for each in await recent(url):
            if each.service in BACKENDS:
                assert each.metric in ("request_rate", "error_ratio", "client_error_ratio")
                continue
            assert each.metric in READS[each.service]
            if any(is_right(each.service, each.metric, value) for value in each.values.tolist()):
                missing.discard((each.service, each.metric))
