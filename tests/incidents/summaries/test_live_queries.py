"""People read more logs and metrics from the sources, within their rights and the limits."""

import asyncio
import time
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qs, parse_qsl, urlsplit

import pytest

from incident_commander.core.access.rights import Rights
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.settings import Settings
from incident_commander.incidents.model import wider_telemetry
from incident_commander.incidents.summaries import live_queries
from incident_commander.incidents.summaries.live_queries import QueryRefused
from incident_commander.incidents.summaries.searching import LiveQuery
from incident_commander.incidents.summaries.storage import load_summary, store_summary
from incident_commander.server.composition import build_commander, open_worker
from incident_commander.telemetry.prometheus import discovery
from incident_commander.web.views.investigate.source_query import build_result_query_string, describe_query_result
from incident_commander.web.views.pages.address import PageAddress, build_incident_href
from incident_commander.web.views.pages.loading import Pages
from tests import http_client
from tests.core.access.team import team_in
from tests.telemetry.loki.server import fake_loki
from tests.telemetry.prometheus.past import remembering

from ..serving import first, post

pytestmark = pytest.mark.usefixtures("long_computation")

ANYWHERE = Rights.of(["responder"], {})


@pytest.fixture
def loki():
    with fake_loki() as server:
        now = time.time()
        for number in range(10):
            server.push(now - 60 - number, f"ERROR login refused for user {number} password=hunter2x", service="cart")
            server.push(now - 90 - number, f"INFO order {4710 + number} was packed", service="cart")
        server.push(now - 3 * 3600, "INFO the nightly import has begun", service="cart")
        server.push(now - 60, "ERROR login refused by the bank", service="billing")
        yield server


@pytest.fixture
async def team(tmp_path, loki):
    async with team_in(tmp_path, loki_url=loki.url) as opened:
        opened.id = await opened.incident("cart")
        yield opened


async def search(team, text, service="cart", rights=ANYWHERE, person="ana", minutes=0):
    query = LiveQuery(signal="logs", service=service, search=text, minutes=minutes)
    return await team.commander.operations.live_queries.run(team.id, query, person, rights)


async def summary_of(commander, incident):
    async with commander.database.read() as unit:
        return await load_summary(unit, incident)


async def test_a_search_finds_routine_and_earlier_lines_and_stores_them(team):
    packed, one = await search(team, "PACKED order"), await search(team, "4713")
    assert (packed.matched, one.matched) == (10, 1)
    assert [line.text for line in one.items[0].lines] == ["INFO order 4713 was packed service=cart"]
    assert one.items[0].meaning == "only the lines of cart that match “4713” are counted"
    nothing = await search(team, "nightly")
    assert describe_query_result(
        LiveQuery(signal="logs", service="cart", search="nightly"), nothing, may_read_all=True
    ).startswith("Searched the logs of cart over 1 h")
    assert not nothing.items
    nightly = await search(team, "nightly", minutes=240)
    stored = await summary_of(team.commander, team.id)
    assert stored.queried == (nightly.items[0].id, one.items[0].id, packed.items[0].id)
    query = build_result_query_string(LiveQuery(signal="logs", service="cart", search="nightly", minutes=240), nightly)
    page = await Pages(team.commander.operations, None).page(
        PageAddress.of(build_incident_href(team.id), dict(parse_qsl(query)))
    )
    assert [row.id for row in page.investigate.logs.rows] == [page.investigate.focused] == [nightly.items[0].id]
    assert page.investigate.axis.start < nightly.items[0].lines[0].at.timestamp()
    assert (page.source_query.service, page.source_query.log_search) == ("cart", "nightly")


async def test_a_search_matches_only_masked_text_and_never_reaches_the_source(team, loki):
    for guess in ("hunter2x", "hunt", "password=h", '"} |= `zebra'):
        assert (await search(team, guess)).matched == 0
    found = await search(team, "login refused")
    assert ({each.service for each in found.items}, found.matched) == ({"cart"}, 10)
    assert "hunter" not in (await summary_of(team.commander, team.id)).model_dump_json()
    assert not any(word in str(each.parameters) for each in loki.asked for word in ("hunt", "zebra", "login"))


@pytest.mark.parametrize(
    ("roles", "service", "message"),
    [
        (["viewer"], "cart", "You need the responder role for cart"),
        (["responder:cart"], "billing", "You need the responder role for billing"),
        (["responder:billing"], "billing", "You need a role for one of this incident's services"),
    ],
)
async def test_a_query_needs_the_right_to_respond_for_its_service(team, loki, roles, service, message):
    with pytest.raises(QueryRefused, match=message):
        await search(team, "login", service, Rights.of(roles, {}))
    assert not loki.asked


async def test_an_unknown_service_and_an_ended_incident_are_not_queried(team, loki):
    with pytest.raises(QueryRefused, match="No service or host with the name"):
        await search(team, "login", 'zebra"}')
    assert not any("zebra" in str(each.parameters) for each in loki.asked)
    loki.asked.clear()
    await team.commander.manual.close(team.id, "ana", "known")
    with pytest.raises(QueryRefused, match="This incident has ended"):
        await search(team, "login")
    assert not loki.asked


async def test_each_person_and_all_together_have_a_limit(tmp_path, monkeypatch):
    for name, value in {"PERSON_BURST": 2, "TOTAL_BURST": 3, "PERSON_SECONDS": 3600, "TOTAL_SECONDS": 3600}.items():
        monkeypatch.setattr(live_queries, name, value)
    async with team_in(tmp_path) as team:
        team.id = await team.incident("cart")
        assert (await search(team, "a")).gaps[0].reason == "no source of logs is configured"
        await search(team, "a")
        with pytest.raises(QueryRefused, match=r"You have run many queries in a short time. Try again in \d+ s."):
            await search(team, "a")
        await search(team, "a", person="ben")
        with pytest.raises(QueryRefused, match="Your team has run many queries"):
            await search(team, "a", person="ben")


async def page_after(team, text, minutes=0):
    query = LiveQuery(signal="logs", service="cart", search=text, minutes=minutes)
    found = await search(team, text, minutes=minutes)
    address = PageAddress.of(build_incident_href(team.id), dict(parse_qsl(build_result_query_string(query, found))))
    return describe_query_result(query, found, may_read_all=True), await Pages(team.commander.operations, None).page(
        address
    )


async def test_a_query_without_matches_shows_no_earlier_result(team):
    _, page = await page_after(team, "nightly", minutes=240)
    assert page.investigate.logs.rows
    for text in ("zebra", "nightly"):
        outcome, page = await page_after(team, text)
        assert f"Nothing matches “{text}”." in outcome
        assert not page.investigate.logs.rows


async def test_only_a_signal_with_a_source_is_offered(team):
    _, page = await page_after(team, "packed")
    assert (page.source_query.offers_logs, page.source_query.offers_metrics) == (True, False)


async def test_every_time_range_is_counted_from_the_alert(team):
    usual = await search(team, "packed")
    with_earlier_onset = TelemetrySummary(window=usual.window, onset=usual.window.start + timedelta(minutes=40))
    await store_summary(team.commander.database, team.id, with_earlier_onset)
    longer = await search(team, "packed", minutes=180)
    assert usual.window.start - longer.window.start == timedelta(hours=2)


async def test_a_log_server_is_said_to_have_more_lines_only_if_it_has(team, loki):
    for second in range(400):  # Some of these are also in the sample that is read first.
        loki.push(time.time() - 2 - second, f"INFO tick {second}", service="cart")
    outcome, _ = await page_after(team, "tick")
    assert outcome.endswith("and found 400 with “tick”.")
    for number in range(1000):
        loki.push(time.time() - 30, f"INFO tock {number}", service="cart")
    outcome, _ = await page_after(team, "zebra")
    assert outcome.startswith("Searched a sample of the logs of cart")
    assert outcome.endswith("The source may have more lines than it returned.")


@pytest.mark.parametrize("max_lines", [20_000, 500])
async def test_a_log_file_is_searched_before_it_is_sampled(tmp_path, monkeypatch, max_lines):
    monkeypatch.setattr(wider_telemetry, "MAX_QUERIED_ITEMS", max_lines)
    at = datetime.now(UTC) - timedelta(minutes=5)
    lines = (f"{at:%FT%TZ} INFO handled request id={55000 + number} password=hunter2x\n" for number in range(2400))
    (tmp_path / "cart.log").write_text("".join(lines))
    (tmp_path / "topology.toml").write_text('[services.cart]\nlogs = ["cart.log"]\n')
    async with team_in(tmp_path, topology_file=tmp_path / "topology.toml") as team:
        team.id = await team.incident("cart")
        for text in ("id=55551", "id=55552", "id=55553"):
            outcome, page = await page_after(team, text)
            assert outcome.startswith("Searched the logs of cart")
            assert outcome.endswith(f"and found 1 with “{text}”.")
            assert len(page.investigate.logs.rows) == 1
        right, wrong = await search(team, "hunter2x"), await search(team, "hunter3x")
        assert (right.matched, right.read, right.is_sampled) == (0, wrong.read, False)
        assert (await search(team, "handled")).is_sampled


def two_worlds(past):
    for world, limit in (("ours", 64), ("theirs", 999)):
        own = {"job": "cart", "instance": "cart:80"}
        past.gauge("process_resident_memory_bytes", world, lambda seconds: 1e8 if seconds < 2000 else 9e8, **own)
        past.gauge("cart_worker_setting", world, limit, **own)
        past.gauge("cart_release_info", world, 1, release="7.1", **own)
        past.counter("cart_heartbeats_total", world, 2.0, **own)
        for number in range(30):
            past.gauge("cart_shard_items", world, number, shard=str(number), **own)
            past.gauge(f"cart_filler_{number}", world, 1, **own)
    past.gauge("cart_only_theirs", "theirs", 1, job="cart", instance="cart:80")


@pytest.mark.loopback
@pytest.mark.usefixtures("external_programs")
async def test_a_server_summarises_prometheus_and_loads_any_metric_within_the_match(tmp_path, monkeypatch):
    monkeypatch.setattr(discovery, "MAX_SERIES_PER_SERVICE", 35)
    with remembering(tmp_path, two_worlds) as (_, url):
        settings = Settings(
            data_dir=tmp_path / "data",
            prometheus_url=url,
            prometheus_match='world="ours"',
            alert_access="anybody",
            anonymous="viewer",
        )
        async with open_worker(build_commander(settings, summarises=True)) as serving:
            (incident,) = await post(serving, {"alertname": "Big", "service": "cart", "severity": "critical"})
            summary = await first(serving, lambda: summary_of(serving, incident))

            async def load(text):
                query = LiveQuery(signal="metrics", service="cart", search=text)
                return (await serving.operations.live_queries.run(incident, query, "ana", ANYWHERE)).items

            expected = {"worker_setting": 64, "release_info": 1, "heartbeats": 2, 'shard_items shard="29"': 29}
            found = [await load(text) for text in expected]
            assert not await load("only_theirs")
        assert [[each.trace.values[0] for each in items] for items in found] == [[each] for each in expected.values()]

        # Each link has a query that returns the item's series.
        assert summary.items
        for item in (*summary.items, *(items[0] for items in found)):
            assert item.link.startswith(f"{url}/graph?"), item.name
            place = len(item.trace.values) // 2
            at = item.trace.start.timestamp() + place * item.trace.interval_seconds
            asked = {"query": parse_qs(urlsplit(item.link).query)["g0.expr"][0], "time": at}
            answer = await asyncio.to_thread(http_client.post, f"{url}/api/v1/query", data=asked)
            (result,) = answer.json()["data"]["result"]
            assert float(result["value"][1]) == pytest.approx(item.trace.values[place], rel=0.01), item.name
