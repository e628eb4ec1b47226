"""One program is one service, and two programs are two."""

import pytest

from incident_commander.core.discovery.hosts import hash_ip_address
from incident_commander.core.telemetry import LogRecord, Service, Suspect, Topology, Window, convert_epoch_to_utc
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.telemetry.prometheus.queries import load_queries
from incident_commander.telemetry.prometheus.services.inventory import inventory_of
from incident_commander.telemetry.prometheus.services.survey import (
    COMPOSE_LABELS,
    SeriesSurvey,
    SurveyedSeries,
    interpret_metrics,
)
from incident_commander.telemetry.topology.logged_calls import add_logged_calls
from incident_commander.telemetry.topology.merging import merge_topologies

from .site import START, serving


def target(job, instance, exposes=None, **labels):
    """Return the series of a target. `exposes` holds the values of the metrics that show what it is."""
    labels |= {"job": job, "instance": instance}
    return [SurveyedSeries(labels | {"__name__": name}, value) for name, value in ({"up": 1} | (exposes or {})).items()]


def pod(service, name, container, instance="10.1.0.1:80", namespace="shop"):
    return target(service, instance, service=service, pod=name, container=container, namespace=namespace)


def machine(name, instance=""):
    return target("node", instance or f"{name}:9100", {"node_uname_info": 1}, nodename=name)


def probe(address, ip=""):
    return target("blackbox", address, {"probe_success": 1, "probe_ip_addr_hash": hash_ip_address(ip)})


def discovered(*targets, backends=()):
    samples = [each for several in targets for each in several]
    of_proxy = {"__name__": "haproxy_backend_http_responses_total", "job": "haproxy", "instance": "edge1:8404"}
    survey = SeriesSurvey(
        targets=[each for each in samples if each.name == "up"],
        roles=[each for each in samples if each.name != "up"],
        peers=[SurveyedSeries(of_proxy | {"proxy": name}, 1) for name in backends],
        measures=interpret_metrics(frozenset([of_proxy["__name__"]]), {}),
    )
    return inventory_of(survey, load_queries(None).naming, "Prometheus").topology


def names(topology):
    return {each.name for each in topology.services}


def listed(*services, **fields):
    return Topology(services=tuple(Service(name=name, kind="unknown") for name in services), **fields)


CART = pod("cart-http", "cart-0", "cart")
REDIS = target("sessions", "kv1:9121", {"redis_up": 1})


@pytest.mark.parametrize(
    ("targets", "expected"),
    [
        pytest.param([CART, pod("cart-admin", "cart-0", "cart", "10.1.0.1:81")], {"cart"}, id="two Services"),
        pytest.param([CART, pod("tunnel", "cart-0", "tunnel", "10.1.0.1:81")], {"cart", "tunnel"}, id="a sidecar"),
        pytest.param(
            [CART, pod("mesh", "cart-0", "cart", "10.1.0.1:81"), pod("mesh", "search-0", "search", "10.1.0.2:81")],
            {"cart", "mesh"},
            id="a Service of several workloads",
        ),
        pytest.param(
            [pod("cart", "api-0", "api"), pod("search", "api-0", "api", "10.1.0.2:80", namespace="find")],
            {"cart", "search"},
            id="namesakes in two namespaces",
        ),
        pytest.param(
            [pod("dns-svc", "dns-x7k2p", "dns", "10.0.0.1:53"), pod("cni-svc", "cni-b4m9z", "cni", "10.0.0.1:53")],
            {"dns", "cni"},
            id="pods on the host's network",
        ),
        pytest.param(
            [target("sql", f"{name}:5432", service=name, pod="watcher-0") for name in ("ledger", "stock")],
            {"ledger", "stock"},
            id="an exporter with many targets",
        ),
        pytest.param([target("jvm", "app1:81"), target("apps", "app1:81", app="cart")], {"cart"}, id="one address"),
        pytest.param([target("cart", "gw:443"), target("search", "gw:443")], {"cart", "search"}, id="a gateway"),
        pytest.param(
            [target("cart", "app1:81", env="a"), target("search", "app1:81", env="b")],
            {"cart", "search"},
            id="one address in two networks",
        ),
        pytest.param([REDIS, probe("kv1:6379")], {"sessions"}, id="a probe of the same host"),
        pytest.param([REDIS, probe("cache.example.org:6379")], {"sessions"}, id="a probe of its role"),
        pytest.param([REDIS, probe("kv2:6379")], {"sessions", "kv2"}, id="a probe of another instance"),
        pytest.param([probe("kv1:11211"), probe("kv2:11211")], {"kv1", "kv2"}, id="probes of two instances"),
        pytest.param(
            [machine("app1", "10.0.0.5:9100"), target("cart", "10.0.0.5:81"), probe("app1:81")],
            {"cart"},
            id="a machine's own name",
        ),
        pytest.param(
            [target("cart", "10.0.0.5:81"), probe("till.example.org:81", "10.0.0.5"), machine("a", "10.0.0.5:9100")],
            {"cart"},
            id="the IP address that a probe resolved",
        ),
        pytest.param(
            [machine("app1"), target("cart", "10.0.0.5:81", host="app1"), probe("app1:81")], {"cart"}, id="a host label"
        ),
        pytest.param(
            [target("api", "app1:81"), probe("https://api.example.com/"), probe("https://api.example.org/")],
            {"api", "api.example.com", "api.example.org"},
            id="somebody else's site",
        ),
    ],
)
def test_names_are_joined_only_on_evidence(targets, expected):
    assert names(discovered(*targets)) == expected


def test_the_versions_of_an_application_are_one_service_but_its_worker_is_not():
    versions = {"cart-v1": "v1", "cart-v2": "v2", "cart-worker": "v1"}
    pods = (target("pods", f"{name}:81", app="cart", version=each, pod=f"{name}-0") for name, each in versions.items())
    assert discovered(*pods).main_names() == dict.fromkeys(("cart", "cart-v1", "cart-v2"), "cart")


def joins_in(topology):
    return {(each.name, each.service) for each in topology.former_names if each.is_joined}


def with_series(*targets, containers=()):
    """Discover targets that are each given with the labels of one of its series."""
    series = [SurveyedSeries(up.labels | labels, 1) for (up,), labels in targets]
    survey = SeriesSurvey(
        targets=[up for (up,), _ in targets],
        own=series,
        peers=series,
        measures=interpret_metrics(frozenset(each.name for each in series), {}),
        containers=[SurveyedSeries(dict(zip(COMPOSE_LABELS, each, strict=True)), 1) for each in containers],
    )
    return inventory_of(survey, load_queries(None).naming, "Prometheus").topology


def test_an_application_keeps_its_name_while_only_one_version_runs():
    topology = discovered(target("pods", "10.1.0.1:81", app="cart", version="v2", pod="cart-v2-7d9f8b6c5d-c2x4z"))
    assert (names(topology), joins_in(topology)) == ({"cart"}, {("cart-v2", "cart")})


TAGS = ("live-cart", "live-cart", "live-search")


def test_the_tags_of_machines_are_no_services():
    exporters = (target("node", f"m{n}:9100", {"node_cpu_seconds_total": 1}, name=tag) for n, tag in enumerate(TAGS))
    assert names(discovered(*exporters)) == set()


@pytest.mark.parametrize(
    ("applications", "expected"),
    [
        (("cart", "cart", "search"), {"cart", "search"}),
        (("cart", "till", "search"), {"live-cart", "search"}),
        (("shop", "shop", "shop"), {"live-cart", "live-search"}),
    ],
)
def test_a_tag_is_the_application_that_only_its_targets_report(applications, expected):
    targets = (target("backend", f"10.0.0.{n}:81", name=tag) for n, tag in enumerate(TAGS))
    series = ({"__name__": "http_requests_total", "application": each} for each in applications)
    topology = with_series(*zip(targets, series, strict=True))
    assert names(topology) == expected
    assert {(each.name, each.service) for each in topology.former_names} == {("backend", each) for each in expected}


@pytest.mark.parametrize(
    ("projects", "expected"), [(("my_shop",), "cart"), (("my_shop", "demo"), "cart-my-shop"), ((), "cart-my-shop")]
)
def test_a_backend_of_traefik_is_the_compose_service_that_it_is_named_after(projects, expected):
    requests = {"__name__": "traefik_service_requests_total", "service": "cart-my-shop@docker"}
    topology = with_series((target("traefik", "edge:8082"), requests), containers=[("cart", p) for p in projects])
    assert names(topology) == {"traefik", expected}
    assert list(topology.callees("traefik")) == [expected]
    assert (("cart-my-shop", "cart") in joins_in(topology)) == (expected == "cart")


def test_a_scraped_service_is_the_workload_whose_pod_its_series_name():
    requests = {"__name__": "nginx_ingress_controller_requests", "controller_pod": "door-7d9f8b6c5d-c2x4z"}
    topology = with_series((target("endpoints", "10.1.0.1:10254", app="entry"), requests))
    assert (names(topology), joins_in(topology)) == ({"door"}, {("entry", "door")})


@pytest.mark.parametrize(("machines", "expected"), [((), "ledger"), ((machine("store"),), None)])
def test_a_database_is_the_container_that_its_exporter_reads_but_not_the_machine(machines, expected):
    exporter = target("ledger", "watcher:9187", {"pg_settings_max_connections": 9}, server="store:5432")
    assert discovered(exporter, *machines).main_names().get("store") == expected


def test_a_backend_is_not_joined_to_a_service_with_a_similar_name():
    targets = (target("haproxy", "edge1:8404"), target("cart-db", "db1:81"), target("wiki", "app1:81"))
    topology = discovered(*targets, backends=("cart", "wiki2", "be_wiki"))
    assert set(topology.callees("haproxy")) == {"cart", "wiki2", "wiki"}


def test_a_workload_keeps_its_name_beside_traces_but_not_beside_a_persons_choice():
    traces = listed("cart-http", "web", calls=(("web", "cart-http"),))
    assert merge_topologies([traces, discovered(CART)]).calls == (("web", "cart"),)
    assert names(merge_topologies([listed("cart-http", is_stated=True), discovered(CART)])) == {"cart-http"}


@pytest.mark.parametrize(
    ("known", "expected"),
    [
        (listed("redis"), {"redis"}),
        (listed("redis", "sessions"), {"redis", "sessions"}),
        (listed("redis", "valkey"), {"redis", "valkey", "sessions"}),
        (Topology(services=(Service(name="redis", kind="cache", runs_on=("kv2",)),)), {"redis", "sessions"}),
    ],
)
def test_the_name_of_a_software_means_only_its_only_instance(known, expected):
    assert names(merge_topologies([known, discovered(machine("kv1"), REDIS)])) == expected


def test_a_proxys_log_leads_from_a_site_to_the_program_at_an_ip_address():
    programs = (target("nginx", "edge1:9113"), target("cart", "app1:81"), target("search", "app2:81"))
    probes = (probe("app2", "10.0.0.6"), probe("https://find.example.org/"), probe("https://buy.example.org/"))
    topology = discovered(machine("app1"), machine("app2"), *programs, *probes)
    line = (
        "[error] 7#7: *9 upstream timed out, client: 192.0.2.1, server: find.example.org, "
        'request: "GET /?to=cart:81 HTTP/1.1", upstream: "http://10.0.0.6:81/?to=cart:81", host: "buy.example.org"'
    )
    learned = add_logged_calls(topology, [LogRecord(convert_epoch_to_utc(START), "nginx", "ERROR", line)])
    assert set(learned.calls) - set(topology.calls) == {("nginx", "search"), ("find.example.org", "search")}
    assert learned.main_names()["10.0.0.6:81"] == "search"


async def test_a_workload_has_the_requests_of_its_service_and_the_memory_of_its_pods(tmp_path):
    of_pod = 'namespace="shop",pod="cart-0",container="cart"'
    targets = {
        ("cart-http", "10.1.0.1:80"): [
            f'up{{service="cart-http",{of_pod}}} 1',
            f'http_requests_total{{service="cart-http",{of_pod},code="200"}} 4',
            f'basket_items{{service="cart-http",{of_pod}}} 1 9',
        ],
        ("kubelet", "10.0.0.1:10250"): [
            f'container_memory_working_set_bytes{{{of_pod},image="cart"}} 10 50',
            f'kube_pod_container_resource_limits{{{of_pod},resource="memory"}} 100',
        ],
    }
    async with serving(tmp_path, targets) as (sources, scene):
        live, window = sources.live(DenyAll()), Window(start=convert_epoch_to_utc(START), end=scene.now())
        metrics = await live.metrics.metrics(window)
        details = await live.details[0].details([Suspect("cart")], window)
    assert {each.service for each in metrics} == {"cart"}
    assert {each.metric for each in metrics} >= {"request_rate", "memory_utilization"}
    read = {each.metric.partition("{")[0] for each in details.discovered if each.service == "cart"}
    assert read >= {"basket_items", "container_memory_working_set_bytes"}
