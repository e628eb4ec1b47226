"""What is found out about a site from nothing but its Prometheus and its log files."""

import asyncio

import pytest

from incident_commander.core.telemetry import Suspect, Window, convert_epoch_to_utc
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from incident_commander.telemetry.prometheus.services import inventory, survey
from incident_commander.telemetry.topology_file import Statements, TopologyFileError
from incident_commander.web.setup.corrections import add_saved_corrections

from .site import END, SITE, START, seen_at, serving

pytestmark = pytest.mark.usefixtures("long_computation")


def kinds(seen):
    return {each.name: each.kind for each in seen.topology.services}


def latest(seen, service):
    return {each.metric: round(float(each.values[-1]), 3) for each in seen.metrics if each.service == service}


def reason(seen, *key):
    return next(each.reason for each in seen.topology.inferred if each.key == key)


async def test_components_get_their_kinds_and_machines_and_tools_are_not_services(tmp_path):
    seen = await seen_at(tmp_path)
    assert kinds(seen) == {
        "haproxy": "edge",
        "shop": "api",
        "forum": "unknown",
        "postgres": "database",
        "redis": "cache",
        "memcached": "cache",
        "elasticsearch": "database",
    }
    assert {each.name for each in seen.topology.services if each.runs_on == ("db1",)} == {
        "postgres",
        "redis",
        "memcached",
    }
    assert {each.service for each in seen.metrics} == {*kinds(seen), "db1"} - {"elasticsearch"}
    assert latest(seen, "db1") == {"node_disk_utilization": 90}
    assert (latest(seen, "postgres"), latest(seen, "redis")) == ({"instances": 1}, {"instances": 0})
    assert reason(seen, "postgres", "kind", "database") == "It exposes the metric pg_up."


async def test_calls_come_from_a_proxys_backends_and_from_client_metrics(tmp_path):
    seen = await seen_at(tmp_path)
    assert set(seen.topology.calls) == {
        ("haproxy", "shop"),
        ("haproxy", "forum"),
        ("shop", "postgres"),
        ("shop", "elasticsearch"),
    }, "with two caches, it is not assumed which one the shop uses"
    said = 'The metric haproxy_backend_http_responses_total has the label proxy="be_shop".'
    assert reason(seen, "haproxy", "call", "shop") == said
    assert {each.key for each in seen.topology.inferred} >= {(name, "service", "") for name in kinds(seen)}
    assert not seen.topology.established().services
    assert not [gap for gap in seen.gaps if gap.signal in ("topology", "metrics")]


async def test_an_unlisted_program_gets_the_standard_metrics_from_the_names_of_its_own(tmp_path):
    seen = await seen_at(tmp_path)
    shop = latest(seen, "shop")
    assert (shop["request_rate"], shop["error_ratio"], shop["thread_pool_utilization"]) == (8, 0.25, 75)
    assert shop["probe_success_ratio"] == 0
    assert latest(seen, "forum")["error_ratio"] == 0.25, "a backend without metrics is seen through its proxy"


async def test_a_users_own_definition_takes_precedence_over_a_derived_one(tmp_path):
    file = tmp_path / "queries.toml"
    file.write_text(
        '[[readings]]\nmetric = "request_rate"\nunit = "per_second"\nexporter = "ours"\n'
        "sum = 'rate(shop_slow_requests_total{$match}[$range])'\n"
    )
    async with serving(tmp_path) as (_, scene):
        source = PrometheusSource(PrometheusAt(scene.settings.prometheus_url, queries=file))
        read = await source.metrics(Window(start=convert_epoch_to_utc(START), end=scene.now()))
        await source.close()
    assert [each.values[-1] for each in read if (each.service, each.metric) == ("shop", "request_rate")] == [1]


async def test_all_series_of_a_suspect_include_those_of_its_probe(tmp_path):
    async with serving(tmp_path) as (sources, scene):
        (port,) = sources.live(DenyAll()).details
        found = await port.details(
            [Suspect("shop"), Suspect("redis")], Window(start=convert_epoch_to_utc(START), end=scene.now())
        )
    assert ("shop", "probe_http_status_code") in {(each.service, each.metric) for each in found.discovered}
    assert ("redis", "redis_up") in {(each.service, each.metric) for each in found.discovered}


@pytest.mark.parametrize(
    ("message", "callee"),
    [
        ("Error 111 connecting to db1:6379. Connection refused.", "redis"),
        ('connection to server at "10.0.0.9", port 3306 failed: timeout expired', "mysql"),
        ("Memcached::get() failed: server is marked dead", "memcached"),
        ("request to forum failed with status 500", "forum"),
        ("upload failed; referrer https://shop.example.org/cart; client 10.0.0.7:51234", None),
    ],
)
async def test_an_error_message_adds_the_call_that_it_names(tmp_path, message, callee):
    before, after = await seen_at(tmp_path), await seen_at(tmp_path, logs={"shop": message})
    assert set(after.topology.calls) - set(before.topology.calls) == ({("shop", callee)} if callee else set())


async def test_a_server_that_names_its_client_does_not_call_it(tmp_path):
    seen = await seen_at(tmp_path, logs={"postgresql": 'password authentication failed for user "forum"'})
    assert seen.topology.callees("postgresql") == ()
    assert latest(seen, "postgresql") == {"instances": 1}, "the name in the file replaces the discovered one"


async def test_the_usual_calls_are_assumed_only_where_there_is_one_choice(tmp_path):
    targets = {
        ("nginx", "localhost:9113"): ["nginx_up{} 1"],
        ("blog", "localhost:8000"): ['blog_requests_total{code="200"} 1'],
        ("pgbouncer", "localhost:9127"): ["pgbouncer_up{} 1"],
        ("postgres", "localhost:9187"): ["pg_up{} 1"],
    }
    seen = await seen_at(tmp_path, targets=targets)
    assert set(seen.topology.calls) == {("nginx", "blog"), ("blog", "pgbouncer"), ("pgbouncer", "postgres")}
    assert all(each.is_assumed for each in seen.topology.inferred if each.about == "call")
    targets["wiki", "localhost:8001"] = ['wiki_requests_total{code="200"} 1']
    assert (await seen_at(tmp_path, targets=targets)).topology.calls == (("pgbouncer", "postgres"),)


async def test_a_pooler_that_only_a_probe_shows_takes_the_calls_of_its_own_database(tmp_path):
    targets = {
        ("blog", "app1:8000"): [f'blog_db_queries_total{{vendor="{name}"}} 1' for name in ("postgresql", "mysql")],
        ("postgres", "db1:9187"): ["pg_up{} 1"],
        ("mysql", "db2:9104"): ["mysql_up{} 1"],
        ("tcp", "db1:6432"): ["probe_success{} 1"],
    }
    seen = await seen_at(tmp_path, targets=targets)
    assert set(seen.topology.calls) == {("blog", "pgbouncer"), ("pgbouncer", "db1"), ("blog", "db2")}


async def test_a_probed_dns_port_is_the_known_dns_server_which_its_machine_uses(tmp_path):
    targets = {
        **{target: lines for target, lines in SITE.items() if target[0] in ("node", "haproxy")},
        ("dns", "edge1:53"): ["probe_success{} 1"],
    }
    seen = await seen_at(tmp_path, targets=targets, stated="[services.unbound]")
    assert "dns" not in kinds(seen)
    assert latest(seen, "unbound")["probe_success_ratio"] == 1
    assert reason(seen, "haproxy", "call", "unbound") == "unbound is the DNS server on its own machine."


async def test_a_correction_adds_to_the_assumed_calls_but_a_list_in_the_file_replaces_them(tmp_path):
    targets = {("blog", "app1:80"): ['blog_requests_total{code="200"} 1'], ("redis", "redis:9121"): ["redis_up{} 1"]}
    async with serving(tmp_path, targets) as (sources, _):
        corrected = add_saved_corrections(sources, Statements(calls=("blog -> mail",)))
        assert set((await corrected.live(DenyAll()).topology.topology()).callees("blog")) == {"mail", "redis"}
    listed = await seen_at(tmp_path, targets=targets, stated='calls = ["blog -> mail"]')
    assert listed.topology.callees("blog") == ("mail",)


async def test_the_topology_file_wins(tmp_path):
    stated = """
        calls = ["store -> redis"]
        not_calls = ["haproxy -> forum"]
        not_services = ["elasticsearch", "memcached"]
        [services.store]
        aliases = "shop"
        runs_on = "app1"
        tier = 3
        [services.redis]
        kind = "queue"
    """
    seen = await seen_at(tmp_path, stated=stated)
    assert kinds(seen) == {
        "store": "api",
        "redis": "queue",
        "haproxy": "edge",
        "forum": "unknown",
        "postgres": "database",
    }
    assert set(seen.topology.calls) == {("store", "redis"), ("haproxy", "store"), ("store", "postgres")}
    assert (seen.topology.services[0].tier, seen.topology.services[0].runs_on) == (3, ("app1",))
    assert latest(seen, "store")["error_ratio"] == 0.25
    assert not latest(seen, "shop") | latest(seen, "memcached")
    established = seen.topology.established()
    assert ({each.name: each.kind for each in established.services}, established.calls) == (
        {"store": "unknown", "redis": "queue"},
        (("store", "redis"),),
    )


async def test_an_alias_of_two_services_is_refused(tmp_path):
    with pytest.raises(TopologyFileError, match="'DB' means both one and other"):
        await seen_at(tmp_path, stated='[services.one]\naliases = ["db"]\n[services.other]\naliases = ["DB"]\n')


async def test_the_number_of_queries_does_not_grow_with_the_server(tmp_path):
    many = {
        (f"app{n}", f"host{n}:80"): [f"app{n}_{name}_total{{}} 1" for name in ("requests", "db_calls")]
        for n in range(300)
    }
    async with serving(tmp_path, SITE | many) as (sources, scene):
        found = await sources.every[0].service_names()
        assert len(scene.prometheus.requests) <= survey.MAX_QUERIES
    assert len(found.services) > 300


async def test_an_alert_does_not_wait_for_a_survey(tmp_path, monkeypatch):
    proceed = asyncio.Event()

    async def slow(*arguments):
        await proceed.wait()
        return await survey.take_survey(*arguments)

    monkeypatch.setattr(inventory, "take_survey", slow)
    async with serving(tmp_path, stated='calls = ["a -> b"]') as (sources, scene):
        port = sources.live(DenyAll()).topology
        assert (await port.known_topology()).calls == (("a", "b"),)
        proceed.set()
        assert ("haproxy", "shop") in (await port.topology()).calls
        proceed.clear()
        scene.move_to(END + inventory.FRESH_SECONDS + 1)
        assert ("haproxy", "shop") in (await port.known_topology()).calls, "the previous survey is used meanwhile"
