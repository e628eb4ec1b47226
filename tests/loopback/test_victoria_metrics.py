"""A real VictoriaMetrics gives the same results as a real Prometheus with the same samples."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import httpx
import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Incomplete, Suspect

from ..running import ProcessGroup, free_port, require_program
from ..telemetry.prometheus import test_discovery, test_metrics, test_model_queries, test_naming
from ..telemetry.prometheus.exporters import Exporter, all_exporters, expected_of, steady_values
from ..telemetry.prometheus.past import EVERY, Past, read, remembering, source_at
from .monitoring import READY_SECONDS

pytestmark = [pytest.mark.loopback, pytest.mark.full]


@dataclass(frozen=True)
class Both:
    """The samples, and the addresses of the two servers that have them."""

    past: Past
    prometheus: str
    victoria: str


def write(past: Past) -> None:
    for module in (test_discovery, test_metrics, test_naming):
        module.write(past)
    test_model_queries.write(past, "queried")


def keep_scraping(past: Past) -> None:
    """Continue each target's `up` for half an hour.

    If targets stop, the scrape interval that is estimated from VictoriaMetrics changes with the time of the test.
    """
    targets = {line.rsplit(" ", 2)[0] for line in past.lines if line.startswith("up{") and "heartbeat" not in line}
    times = [past.end + number * EVERY for number in range(int(30 * 60 / EVERY))]
    past.lines += [f"{target} 1 {at:.3f}" for target in sorted(targets) for at in times]


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Both]:
    folder, address = tmp_path_factory.mktemp("victoria"), f"127.0.0.1:{free_port()}"
    command = [require_program("victoria-metrics"), f"-httpListenAddr={address}", f"-storageDataPath={folder / 'data'}"]
    with (
        ProcessGroup([*command, "-memory.allowedBytes=200MB"], log=folder / "log", cwd=folder) as group,
        remembering(folder, write) as (past, prometheus),
        httpx.Client(base_url=f"http://{address}", timeout=READY_SECONDS) as http,
    ):
        for exporter in all_exporters():
            exporter.write(past)
        keep_scraping(past)
        samples = [line.rpartition(" ") for line in past.lines]
        text = "".join(f"{sample} {float(at) * 1000:.0f}\n" for sample, _, at in samples)
        count = len({sample.rpartition(" ")[0] for sample, _, _ in samples})

        def has_all_series() -> bool:
            http.get("/internal/force_flush")
            return (
                len(http.get("/api/v1/series", params={"match[]": '{__name__!=""}', "start": 0}).json()["data"])
                == count
            )

        group.wait_until(lambda: http.get("/health").is_success, READY_SECONDS, "VictoriaMetrics")
        http.post("/api/v1/import/prometheus", content=text).raise_for_status()
        group.wait_until(has_all_series, READY_SECONDS, "the imported samples")
        yield Both(past, prometheus, f"http://{address}")


@pytest.mark.parametrize("exporter", all_exporters(), ids=lambda exporter: exporter.name)
async def test_an_exporter_is_read_with_its_values(both: Both, exporter: Exporter) -> None:
    found = await read(both.victoria, both.past.window, exporter.name)
    assert not isinstance(found, Incomplete), found.gaps
    assert steady_values(found) == expected_of(exporter)


@pytest.mark.parametrize(
    "world",
    ["named", "otel", "resets", "nan", "recorded", "holes", "practice", "exporters", "starts", "shop", "version"],
)
async def test_metrics_have_the_same_services_and_values(both: Both, world: str) -> None:
    expected, found = [
        test_discovery.ends([replace(each, instance=each.service) for each in await read(url, both.past.window, world)])
        for url in (both.prometheus, both.victoria)
    ]
    assert expected
    assert found == expected


@pytest.mark.parametrize(("world", "service"), [("shop", "cart"), ("shop", "ledger"), ("version", "offers")])
async def test_the_same_series_of_a_suspect_are_discovered(both: Both, world: str, service: str) -> None:
    results = []
    for url in (both.prometheus, both.victoria):
        async with source_at(url, world) as source:
            details = await source.details([Suspect(ServiceName(service), (("proxy", service),))], both.past.window)
        # The two servers estimate the first rate of a new pod differently.
        instances = {key: last for key, (_, _, last) in test_discovery.ends(details.instances).items()}
        results.append((test_discovery.ends(details.discovered), instances, details.gaps))
    assert results[0][0] or results[0][1]
    assert results[1] == results[0]


async def test_the_calls_and_the_result_of_a_check_are_the_same(both: Both) -> None:
    async with source_at(both.victoria, "calls") as source:
        assert set((await source.topology()).calls) == {("cart", "accounts"), ("accounts", "core-db")}
    async with source_at(f"{both.victoria}/vmui/", "named") as source:
        state = await source.check()
    assert (state.state, "scraped every 15 s" in state.detail) == ("ok", True), state.detail
    async with source_at(both.victoria, "unnamed") as source:
        assert "the scraper kubernetes-pods, otel-gateway" in (await source.check()).detail


@pytest.mark.parametrize("query", ["queue_depth", "sum(rate(jobs_total[5m])) * 60", "topk(1, shard_lag > 5)"])
async def test_a_models_query_gives_the_same_lines(both: Both, query: str) -> None:
    expected, found = [
        await test_model_queries.run((both.past, url), query, "queried") for url in (both.prometheus, both.victoria)
    ]
    assert expected.lines
    assert found == expected
