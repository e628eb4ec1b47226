"""A model's PromQL, run by a real Prometheus."""

from collections.abc import Iterator
from datetime import timedelta
from types import SimpleNamespace

import pytest

from incident_commander.core.telemetry import Observations
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.model.tools import build_incident_tools
from incident_commander.llm.investigation.citations import Section, Shown
from incident_commander.llm.investigation.tools import ToolError
from incident_commander.llm.masking import Masks
from incident_commander.telemetry.prometheus.alert_rules import signals
from incident_commander.telemetry.sources import Sources, add_prometheus_source
from tests.core.store.databases import incident
from tests.telemetry.prometheus.past import MINUTES, Past, remembering, source_at

ONSET = MINUTES * 60 - 600


def write(past: Past, world: str = "shop") -> None:
    past.gauge("queue_depth", world, lambda at: 900 if at >= ONSET else 3, queue="mail")
    past.gauge("queue_depth", world, 7, queue="audit")
    past.gauge("queue_depth", "other", 55, queue="payroll")
    past.gauge("workers", world, lambda at: "" if at >= ONSET else 4, note="n" * 900, pool="a")
    past.counter("jobs_total", world, 2.0)
    for shard in range(30):
        past.gauge("shard_lag", world, lambda at, own=shard: 50 if own == 27 and at >= ONSET else 1, shard=str(shard))


@pytest.fixture(scope="module")
def server(external_programs: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Past, str]]:
    with remembering(tmp_path_factory.mktemp("queries"), write) as found:
        yield found


async def run(server: tuple[Past, str], query: str, world: str = "shop") -> Section:
    past, url = server
    async with source_at(url, world) as source:
        environment = add_prometheus_source(Sources(), source).live(DenyAll())
        case = SimpleNamespace(
            incident=incident(),
            alerts=(),
            observations=Observations(past.window, past.window.end - timedelta(minutes=10)),
        )
        onset = case.observations.onset_hint
        assert "query_metrics" not in [
            each.name for each in build_incident_tools(case, environment, onset, within=["shop"])
        ]
        (tool,) = (each for each in build_incident_tools(case, environment, onset) if each.name == "query_metrics")
        return await tool.run({"query": query})


async def test_series_of_this_environment_are_lines_that_can_be_cited(server: tuple[Past, str]) -> None:
    found = await run(server, "queue_depth")
    assert [line.rpartition(" at ")[0] for line in found.lines] == [
        'queue_depth{queue="mail",world="shop"}: 3 before, 900 since, 900',
        'queue_depth{queue="audit",world="shop"}: unchanged at 7, last measured',
    ]
    shown = Shown(Masks())
    shown.show([found], 3000)
    assert shown.check([found.lines[0]], "The queue grew from 3 to 900.").evidence
    assert not (await run(server, 'queue_depth{world="other"}')).lines


@pytest.mark.parametrize(
    ("query", "value"),
    [("sum(rate(jobs_total[5m])) * 60", "120"), ('100 * (1 - max(queue_depth{queue="audit"} > 5) / 100)', "93")],
)
async def test_rates_comparisons_and_units_are_allowed(server: tuple[Past, str], query: str, value: str) -> None:
    (line,) = (await run(server, query)).lines
    assert line.startswith(f"The result: unchanged at {value},")


async def test_a_series_that_ended_shows_the_time_of_its_last_value(server: tuple[Past, str]) -> None:
    (line,) = (await run(server, "workers")).lines
    assert not line.endswith((await run(server, "queue_depth")).lines[0].rpartition(" at ")[2])
    assert 'pool="a"' in line
    assert len(line) < 400


async def test_of_many_series_those_that_changed_come_first(server: tuple[Past, str]) -> None:
    found = await run(server, "shard_lag")
    assert (found.name, found.max_lines) == ("30 series, the largest change first", 20)
    assert 'shard="27"' in found.lines[0]


@pytest.mark.parametrize(
    ("query", "reason"),
    [
        ("97", "0 selectors"),
        ("workers or vector(97)", "uses vector"),
        ('label_replace(workers, "error", "disk is full", "", "")', "uses label_replace"),
        ('label_join(workers, "error", "disk is full", "a", "b")', "uses label_join"),
        ('count_values("disk_is_full", workers)', "uses count_values"),
        ('absent(nothing{error="disk is full"})', "uses absent"),
        ("clamp_min(workers, 97)", "uses clamp_min"),
        ("workers * 0 + 97", "calculates with a constant"),
        ("workers ^ 0", "the operator"),
        ('{job=~".+"}', "no metric name"),
        ("rate(jobs_total[30d])", "a range of more than 6h"),
        ("rate(jobs_total)", "The parser says: expected type matrix"),
        ("jobs_total[5m]", "answered bad_data: .*range vector"),
        ("workers + on (world) queue_depth", "answered execution: found duplicate series"),
    ],
)
async def test_the_model_is_told_why_a_query_has_no_result(server: tuple[Past, str], query: str, reason: str) -> None:
    with pytest.raises(ToolError, match=reason):
        await run(server, query)


async def test_too_many_series_are_not_read(server: tuple[Past, str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(signals, "MAX_SERIES", 29)
    with pytest.raises(ToolError, match="it selects 30 series, and the limit for its range is 29"):
        await run(server, "sum(shard_lag)")


async def test_a_query_can_begin_before_the_collected_window(server: tuple[Past, str]) -> None:
    past, url = server
    onset = past.window.end - timedelta(minutes=10)
    late = Observations(past.window.updated({"start": onset + timedelta(minutes=2)}), onset)
    async with source_at(url, "shop") as source:
        environment = add_prometheus_source(Sources(), source).live(DenyAll())
        *_, tool = build_incident_tools(
            SimpleNamespace(incident=incident(), alerts=(), observations=late), environment, onset
        )
        narrow, wide = [await tool.run({"query": "queue_depth", "minutes": each}) for each in (0, 15)]
    assert "no value before, 900 since" in narrow.lines[0]
    assert "3 before, 900 since" in wide.lines[0]
    assert not any("payroll" in line for line in wide.lines)
    assert wide.notes[0].endswith("Queries left: 7.")


async def test_the_result_ends_with_the_newest_sample_of_the_window(server: tuple[Past, str]) -> None:
    past, url = server
    end = past.window.end - timedelta(seconds=596)  # 4 seconds after the queue has grown
    async with source_at(url, "shop") as source:
        result = await source.query('queue_depth{queue="mail"}', past.window.updated({"end": end}))
    (series,) = result.series
    assert (series.timestamps[-1], series.values[-1]) == (end.timestamp(), 900)
    assert set(series.values[:-1]) == {3}
