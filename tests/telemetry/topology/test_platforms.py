"""Each program is a service of its own, whichever labels its platform gives it, and its alerts get the same name."""

import contextlib
from dataclasses import replace

import numpy as np
import pytest

from incident_commander.alerts.grouping.correlation import CallPaths
from incident_commander.alerts.grouping.matching import identify_alert_subject
from incident_commander.alerts.naming.identity import find_service_in_labels
from incident_commander.core.alert import DISCOVERED_SERVICE, Alert
from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.kubernetes.state import ClusterState, map_workload_to_service
from incident_commander.core.telemetry import Suspect
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.former_names import add_inherited_telemetry
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.telemetry.prometheus import load_queries
from incident_commander.telemetry.prometheus.services.splits import find_program_separation
from incident_commander.telemetry.prometheus.services.survey import SeriesSurvey, SurveyedSeries
from tests.lab.connected import connected
from tests.lab.prometheus.vectors import Vector
from tests.lab.recording import Recording
from tests.lab.toy import toy_system

from .site import END, SAMPLES, START, STEP

THREE = ("rides", "rides", "fares")


def numbered(job, label, pattern="{name}", **common):
    """Two replicas of one program and one of another, with the service that each should get."""
    return [(name, {"job": job, label: pattern.format(name=name, n=n), **common}) for n, name in enumerate(THREE, 1)]


def release(name, namespace="fleet"):
    labels = {"app_kubernetes_io_name": "redis", "app_kubernetes_io_instance": name}
    return {"job": "kubernetes-pods", "namespace": namespace, "pod": f"{name}-redis-0", **labels}


SCHEMES = {
    "ecs-discovery": numbered("ecs", "task_group", "service:{name}", container_name="app", task_revision="4"),
    "ecs-observer": numbered("ecssd", "TaskDefinitionFamily", ClusterName="main"),
    "nomad": numbered("scheduled", "nomad_job", task_group="web"),
    "consul": numbered("consul", "meta_consul_service", dc="one"),
    "swarm": numbered("everything", "container_label_com_docker_swarm_service_name"),
    "compose": numbered("docker", "container", "/{name}-{n}"),
    "ec2-tags": numbered("ec2", "Name", "{name}-0{n}", availability_zone="a"),
    "file-sd": numbered("file_sd", "daemon", env="prod"),
    "host-names": numbered("apps", "instance", "{name}{n}:8080"),
    "cloud-foundry": numbered("promregator", "app_name", org_name="fleet"),
    "federation": numbered("federate", "task_name", exported_job="ecs"),
    "one-task": [("rides", {"job": "ecs", "task_name": "rides"})],
    "replicas": [
        ("rides", {"job": "rides", "name": f"box-{n}", "role": role})
        for n, role in enumerate(("primary", "replica", "replica"))
    ],
    "canary": [("rides", {"job": "pods", "app": "rides", "release": name}) for name in ("rides", "rides-canary")],
    "releases": [
        ("carts-redis", release("carts")),
        ("locks-redis", release("locks")),
        ("my-redis", release("my-redis") | {"pod": "my-redis-0"}),
    ],
    "namespaces": [(f"api-{team}", {"job": "pods", "app": "api", "namespace": team}) for team in ("maps", "tolls")],
    "stages": [
        (name, {"job": "pods", "app": "api", "namespace": stage}) for name, stage in (("api", "prod"), ("api-qa", "qa"))
    ],
    "jobs": [(job, {"job": job, "app": "redis"}) for job in ("carts", "locks")],
    "alloy": [
        (host, {"job": "integrations/postgres_exporter", "instance": f"postgresql://{host}:5432/app"})
        for host in ("rides-db", "fares-db")
    ],
}


def scraped(targets):
    """The series of some targets. Each serves one request a second."""
    for number, labels in enumerate(targets, 1):
        labels = {"instance": f"10.1.0.{number}:8080", **labels}
        yield {"__name__": "up", **labels}
        yield {"__name__": "http_requests_total", "code": "200", **labels}


@contextlib.asynccontextmanager
async def serving(folder, series):
    counted, always = np.arange(SAMPLES) * float(STEP), np.ones(SAMPLES, dtype=bool)
    rows = [
        (each, counted if each["__name__"].endswith(("_total", "_count", "_sum")) else always * 1.0, always)
        for each in series
    ]
    recording = Recording("site", START, END, STEP, Vector.of(rows, SAMPLES), logs={})
    async with connected(replace(toy_system(folder), logs={}), recording, END, "") as (sources, scene):
        environment = sources.live(DenyAll())
        yield environment, (await collect_telemetry(environment, scene.now(), scene.now()))[0]


def named(labels, topology):
    """The alert with these labels, as it is stored."""
    now = get_utc_now()
    fields = {"fingerprint": "f", "name": "Down", "severity": "high", "status": "firing", "source": "alertmanager"}
    times = {"starts_at": now, "received_at": now, "ends_at": None}
    sent = Alert(**fields, **times, service=find_service_in_labels(labels), labels=labels, annotations={})
    return identify_alert_subject(sent, CallPaths(topology)).alert


@pytest.mark.parametrize("scheme", SCHEMES)
async def test_metrics_and_alerts_get_the_name_of_their_program(tmp_path, scheme):
    names, targets = zip(*SCHEMES[scheme], strict=True)
    async with serving(tmp_path, scraped(targets)) as (_, seen):
        rates = {each.service: round(each.values[-1]) for each in seen.metrics if each.metric == "request_rate"}
    assert rates == {name: names.count(name) for name in names}
    assert {each.name for each in seen.topology.services} == set(names)
    assert not [gap for gap in seen.topology.gaps if "told apart" in gap.reason]
    old_names = {each.name for each in seen.topology.former_names}
    assert not old_names & {alias for each in seen.topology.services for alias in each.aliases}
    for name, labels in SCHEMES[scheme]:
        alert = named(labels, seen.topology)
        assert (alert.service, alert.established_services, alert.original_service) == (
            name,
            (find_service_in_labels(labels),),
            find_service_in_labels(labels),
        )
        assert name == find_service_in_labels(labels) or alert.labels[DISCOVERED_SERVICE] == name


@pytest.mark.parametrize(
    ("scheme", "name"), [("ecs-discovery", "fares"), ("namespaces", "api-tolls"), ("stages", "api")]
)
async def test_a_suspect_gets_only_its_own_series(tmp_path, scheme, name):
    series = list(scraped(labels for _, labels in SCHEMES[scheme]))
    own = {f"10.1.0.{number}:8080" for number, (each, _) in enumerate(SCHEMES[scheme], 1) if each == name}
    async with serving(tmp_path, series) as (environment, seen):
        details = await environment.details[0].details(
            [Suspect(ServiceName(name), (), wants_constants=True)], seen.window
        )
    assert {each.instance for each in (*details.discovered, *details.constant)} == own


async def test_a_platform_without_a_telling_label_is_reported(tmp_path):
    async with serving(tmp_path, scraped([{"job": "nomad", "zone": zone} for zone in ("north", "south")])) as (_, seen):
        (gap,) = (each for each in seen.topology.gaps if "told apart" in each.reason)
    assert "the job nomad" in gap.reason
    assert "add a label `service`" in gap.remedy


async def test_programs_that_name_themselves_leave_no_service_for_their_job(tmp_path):
    series = [
        each | ({} if each["__name__"] == "up" else {"application": name})
        for number, name in enumerate(THREE)
        for each in scraped([{"job": "eureka", "instance": f"10.1.0.{number}:8080"}])
    ]
    async with serving(tmp_path, series) as (_, seen):
        assert {each.name for each in seen.topology.services} == {each.service for each in seen.metrics} == set(THREE)
    assert named({"job": "eureka", "instance": "10.1.0.2:8080"}, seen.topology).service == "fares"


async def test_a_workload_in_two_namespaces_has_the_names_of_its_metrics(tmp_path):
    async with serving(tmp_path, scraped(labels for _, labels in SCHEMES["namespaces"])) as (_, seen):
        cluster = ClusterState("main", get_utc_now(), {}, names={"maps/api": "atlas"})
    (cluster,) = add_inherited_telemetry(replace(seen, clusters=(cluster,)), ()).clusters
    assert [map_workload_to_service(cluster.names, each, "api") for each in ("maps", "tolls")] == ["atlas", "api-tolls"]
    assert named({"namespace": "tolls", "pod": "api-5c7b9d6f44-q8w2z"}, seen.topology).service == "api-tolls"


async def test_each_namespace_joins_its_own_kubernetes_service_and_workload(tmp_path):
    pods = {"prod": "api-5c7b9d6f44-q8w2z", "qa": "api-5c7b9d6f44-b2c4d"}
    targets = [{"job": "front", "service": "front", "namespace": name, "pod": pod} for name, pod in pods.items()]
    async with serving(tmp_path, scraped(targets)) as (_, seen):
        assert (
            {each.name for each in seen.topology.services}
            == {each.service for each in seen.metrics}
            == {"api", "api-qa"}
        )
    assert [named(each, seen.topology).service for each in targets] == ["api", "api-qa"]


def test_labels_of_ones_own_are_not_split(tmp_path):
    (tmp_path / "own.toml").write_text('labels = [{ label = "job" }]')
    survey = SeriesSurvey(targets=[SurveyedSeries(labels, 1) for _, labels in SCHEMES["ecs-discovery"]])
    assert find_program_separation(survey, load_queries(tmp_path / "own.toml").naming).splits == ()
    assert find_program_separation(survey, load_queries().naming).splits


CLIENTS = [
    (
        "http_client_request_duration_seconds",
        {"server_address": "fares.fleet.svc.cluster.local", "server_port": "80"},
        "fares",
    ),
    ("http_client_duration_milliseconds", {"net_peer_name": "maps.fleet.local"}, "maps"),
    ("http_client_requests_seconds", {"client_name": "v2.tolls.service.consul"}, "tolls"),
    ("grpc_client_attempt_duration_seconds", {"grpc_target": "dns:///seats:50051"}, "seats"),
    ("rpc_client_duration_milliseconds", {"rpc_service": "fleet.Routing"}, "routes"),
    (
        "db_client_operation_duration_seconds",
        {"db_system_name": "postgresql", "server_address": "10.9.9.9"},
        "postgres",
    ),
    ("messaging_publish_duration_seconds", {"messaging_system": "kafka"}, "kafka"),
    ("http_client_request_duration_seconds", {"server_address": "api.example.com", "server_port": "443"}, None),
]


@pytest.mark.parametrize("through_collector", [False, True])
async def test_calls_are_learnt_from_the_metrics_of_clients(tmp_path, through_collector):
    collector = {"job": "otel-collector", "instance": "10.1.0.1:8889"}

    def sender(name):
        own = {"job": f"fleet/{name}", "instance": f"{name}-id"}
        return collector | {f"exported_{label}": text for label, text in own.items()} if through_collector else own

    def histogram(metric, name, labels):
        return [{"__name__": f"{metric}_{end}", **sender(name), **labels} for end in ("count", "sum")]

    series = [
        {"__name__": "target_info", **sender(name)}
        for name in ("rides", "fares", "maps", "tolls", "seats", "routes", "api")
    ]
    series += histogram("rpc_server_duration_milliseconds", "routes", {"rpc_service": "fleet.Routing"})
    series += [each for metric, labels, _ in CLIENTS for each in histogram(metric, "rides", labels)]
    series += [{"__name__": "up", **collector}] * through_collector
    async with serving(tmp_path, series) as (_, seen):
        assumed = {(each.service, each.value) for each in seen.topology.inferred if each.is_assumed}
    assert set(seen.topology.calls) - assumed == {("rides", callee) for _, _, callee in CLIENTS if callee}


def list_machine_series(*hosts):
    for name in hosts:
        target = {"job": "node", "instance": f"{name}:9100"}
        yield from ({"__name__": metric, **target} for metric in ("up", "node_boot_time_seconds", "node_load1"))


async def test_the_only_database_of_a_job_is_not_named_after_its_machine_but_keeps_that_name_for_roles(tmp_path):
    database, machine = {"job": "postgres-exporter", "instance": "db1:9187"}, {"job": "node", "instance": "db1:9100"}
    async with serving(tmp_path, [*scraped([database]), *list_machine_series("db1")]) as (_, seen):
        assert [(service.name, service.runs_on) for service in seen.topology.services] == [("postgres", ("db1",))]
    assert {series.service for series in seen.metrics if series.metric == "request_rate"} == {"postgres"}
    assert {series.service for series in seen.metrics if series.metric.startswith("node_")} <= {"db1"}
    alert = named(database, seen.topology)
    assert (alert.service, alert.established_services, alert.original_service) == ("postgres", ("db1",), "db1")
    assert (seen.topology.former_names_of("postgres"), seen.topology.established().services) == (("db1",), ())
    assert named(machine, seen.topology).service is None


@pytest.mark.parametrize(("servers", "machines"), [(("db1", "db2"), ("db1", "db2")), (("orders-db",), ("db1",))])
async def test_a_database_keeps_the_name_of_its_host_if_that_tells_it_apart(tmp_path, servers, machines):
    targets = [{"job": "postgres", "instance": f"{name}:9187"} for name in servers]
    async with serving(tmp_path, [*scraped(targets), *list_machine_series(*machines)]) as (_, seen):
        assert {service.name for service in seen.topology.services} == set(servers)
