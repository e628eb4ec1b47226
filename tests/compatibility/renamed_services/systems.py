"""Small systems, as Prometheus and a topology file describe them, with the labels of their alerts."""

from dataclasses import dataclass, field, replace

from incident_commander.core.telemetry import AccountNames, Service, Topology
from incident_commander.telemetry.prometheus.queries import load_queries
from incident_commander.telemetry.prometheus.services.inventory import inventory_of
from incident_commander.telemetry.prometheus.services.survey import SeriesSurvey, SurveyedSeries, interpret_metrics
from incident_commander.telemetry.topology.merging import merge_topologies

_REPORTS = ("procstat_", "redis_clients", "aws_")


@dataclass(frozen=True)
class System:
    """`series` and `alerts` are labels written as `name=value`. `names` are those that a person might configure."""

    series: tuple[str, ...]
    alerts: dict[str, str]
    names: tuple[str, ...]
    stated: dict[str, tuple[str, ...]] = field(default_factory=dict)
    listed: tuple[str, ...] = ()
    in_aws: dict[str, str] = field(default_factory=dict)

    async def topology(self):
        """Return what discovery finds, merged with what is stated, and with a source for each `listed` service."""
        samples = [SurveyedSeries(labels_in(each), 1.0) for each in self.series]
        targets, others = ([each for each in samples if (each.name == "up") == is_up] for is_up in (True, False))
        roles = [each for each in others if not each.name.startswith(("container_", "http_", "haproxy_", *_REPORTS))]
        peers = [each for each in others if each.name.startswith("haproxy_")]
        survey = SeriesSurvey(
            targets, roles, peers=peers, measures=interpret_metrics(frozenset(each.name for each in others), {})
        )
        if hasattr(survey, "reported"):  # version 0.4 did not read these series
            survey = replace(survey, reported=[each for each in others if each.name.startswith(_REPORTS)])
        found = inventory_of(survey, load_queries(None).naming, "Prometheus").topology
        services = tuple(Service(name=name, kind="api", aliases=aliases) for name, aliases in self.stated.items())
        others = (Topology(services=(Service(name=name, kind="api"),)) for name in self.listed)
        account = AccountNames(account="1", region="eu-west-1", resources=tuple(self.in_aws.items()))
        of_account = tuple(Service(name=name, kind="database") for name in self.in_aws.values())
        aws = [Topology(services=of_account, accounts=(account,))] if self.in_aws else []
        return merge_topologies([Topology(services=services, is_stated=True), *others, *aws, found])


def labels_in(written):
    return dict(each.split("=", 1) for each in written.split())


def _scraped(target, *metrics):
    return tuple(f"__name__={name} {target}" for name in ("up", *metrics))


def _task(family, address):
    return (
        f"job=fargate instance={address}:8080 task_name={family} task_group=service:{family} container_name=app "
        f"task_arn=arn:aws:ecs:us-east-1:123456789012:task/main/{family}1"
    )


def _release(release, address):
    return (
        f"job=kubernetes-pods instance={address}:9104 namespace=store pod={release}-mysql-0 "
        f"app_kubernetes_io_name=mysql app_kubernetes_io_instance={release}"
    )


_POD = "namespace=store pod=basket-6b7c9d5f48-x2k4p container=basket"
_MONITOR = f"job=basket-http service=basket-http endpoint=web instance=10.1.0.5:8080 {_POD}"
_KUBELET = "job=kubelet service=mon-kubelet endpoint=https-metrics instance=10.1.9.1:10250 node=worker"
_PROBE = "job=blackbox instance=http://app1.example.org:8000/health"

TASKS = System(
    series=(*_scraped(_task("billing", "10.2.0.1")), *_scraped(_task("search", "10.2.0.2"))),
    alerts={"billing": _task("billing", "10.2.0.1"), "search": _task("search", "10.2.0.2")},
    names=("fargate", "app", "billing", "search"),
)
RELEASES = System(
    series=(*_scraped(_release("blog", "10.3.0.1"), "mysql_up"), *_scraped(_release("crm", "10.3.0.2"), "mysql_up")),
    alerts={"blog": _release("blog", "10.3.0.1"), "crm": _release("crm", "10.3.0.2")},
    names=("mysql", "blog-mysql", "crm-mysql"),
)
MONITORED = System(
    series=(*_scraped(_MONITOR), *_scraped(_KUBELET), f"__name__=container_cpu_usage_seconds_total {_KUBELET} {_POD}"),
    alerts={"requests": _MONITOR, "cpu": f"{_KUBELET} {_POD}"},
    names=("basket-http", "basket"),
)
PROBED = System(
    series=(
        *_scraped("job=tickets instance=10.4.0.7:8000"),
        *_scraped("job=node instance=10.4.0.7:9100"),
        "__name__=node_uname_info job=node instance=10.4.0.7:9100 nodename=app1",
        *_scraped(_PROBE, "probe_success"),
    ),
    alerts={"probe": _PROBE, "down": "job=tickets instance=10.4.0.7:8000"},
    names=("app1.example.org", "app1.example.org:8000", "tickets"),
)
VERSIONS = System(
    series=tuple(
        f"__name__=up job=pods instance=10.5.0.{n}:80 app=feed version=v{n} "
        f"namespace=news pod=feed-v{n}-6b7c9d5f48-x2k4p"
        for n in (1, 2)
    ),
    alerts={"cpu": f"{_KUBELET} namespace=news pod=feed-v2-6b7c9d5f48-x2k4p container=feed"},
    names=("feed", "feed-v1", "feed-v2"),
)
COMPOSED = System(
    series=(
        *_scraped("job=postgres instance=10.6.0.1:9187", "pg_up"),
        "__name__=pg_settings_max_connections job=postgres instance=10.6.0.1:9187 server=store:5432",
    ),
    alerts={"memory": "job=cadvisor instance=10.6.0.2:8080 container_label_com_docker_compose_service=store"},
    names=("postgres", "store"),
)
_PROXY = "job=haproxy instance=edge1:8404"
_BACKEND = f"__name__=haproxy_backend_http_responses_total {_PROXY}"
PROXIED = System(
    series=(
        *_scraped(_PROXY),
        *_scraped("job=node instance=10.7.0.1:9100"),
        "__name__=node_uname_info job=node instance=10.7.0.1:9100 nodename=app1",
        *_scraped("job=tickets instance=10.7.0.1:8000"),
        *_scraped("job=cart-db instance=db1:81"),
        *_scraped("job=wiki instance=app2:81"),
        f"{_BACKEND} upstream=sales upstream_addr=app1:8000",
        f"{_BACKEND} proxy=cart",
        f"{_BACKEND} proxy=be_wiki",
    ),
    alerts={name: f"{_PROXY} proxy={name}" for name in ("sales", "cart", "be_wiki")},
    names=("sales", "tickets", "cart", "cart-db", "be_wiki", "wiki"),
)
_GROUPS = "job=processes instance=kv1:9256 groupname"
PROCESSES = System(
    series=(
        *_scraped("job=sessions instance=kv1:9121", "redis_up"),
        *_scraped("job=processes instance=kv1:9256"),
        *(f"__name__=namedprocess_namegroup_num_procs {_GROUPS}={name}" for name in ("redis", "jobs-redis")),
    ),
    alerts={name: f"{_GROUPS}={name}" for name in ("redis", "jobs-redis")},
    names=("sessions", "redis", "jobs-redis"),
)
IN_AWS = System(
    series=_scraped("job=trips instance=10.8.0.1:9187", "pg_up"),
    alerts={
        "down": "job=trips instance=10.8.0.1:9187",
        "alarm": "account=1 region=eu-west-1 DBInstanceIdentifier=trips",
    },
    names=("trips", "trip-store"),
    in_aws={"trips": "trip-store"},
)
_AGENT = "job=telegraf instance=box:9273 host=box"
_CACHE = "job=cloud instance=10.9.0.1:5000 dimension_CacheClusterId=seats-002"
REPORTED = System(
    series=(
        *_scraped(_AGENT),
        *_scraped("job=cloud instance=10.9.0.1:5000"),
        f"__name__=procstat_cpu_usage {_AGENT} systemd_unit=rides.service",
        f"__name__=redis_clients {_AGENT} server=localhost port=6379",
        f"__name__=aws_elasticache_cpuutilization_average {_CACHE}",
    ),
    alerts={
        "process": f"{_AGENT} systemd_unit=rides.service",
        "server": f"{_AGENT} server=localhost port=6379",
        "cache": _CACHE,
        "member": "service=seats-002",
    },
    names=("telegraf", "box", "rides", "redis", "cloud", "seats", "seats-002"),
)
_BROKER = "job=brokers instance=10.10.0.1:15692 namespace=mq pod=events-server-0 container=rabbitmq"
BROKER = System(
    series=_scraped(_BROKER, "rabbitmq_queue_messages_ready"),
    alerts={"backlog": _BROKER},
    names=("brokers", "rabbitmq", "events-server"),
)

SYSTEMS = {
    "proxied": PROXIED,
    "proxied, backend stated": replace(PROXIED, stated={"cart": ()}, alerts={"cart": PROXIED.alerts["cart"]}),
    "processes": PROCESSES,
    "in AWS": IN_AWS,
    "reported": REPORTED,
    "broker": BROKER,
    "versions": VERSIONS,
    "composed": COMPOSED,
    "tasks": TASKS,
    "tasks, undiscovered": replace(TASKS, series=()),
    "tasks, job stated": replace(TASKS, stated={"fargate": ()}),
    "tasks, one stated": replace(TASKS, stated={"billing": ()}),
    "tasks, job is an alias": replace(TASKS, stated={"backend": ("fargate",)}, names=(*TASKS.names, "backend")),
    "releases": RELEASES,
    "releases, undiscovered": replace(RELEASES, series=()),
    "releases, chart stated": replace(RELEASES, stated={"mysql": ()}),
    "releases, one stated": replace(RELEASES, stated={"blog-mysql": ()}),
    "monitored": MONITORED,
    "monitored, undiscovered": replace(MONITORED, series=()),
    "monitored, service stated": replace(MONITORED, stated={"basket-http": ()}),
    "monitored, workload stated": replace(MONITORED, stated={"basket": ()}),
    "monitored, both stated": replace(MONITORED, stated={"basket": (), "basket-http": ()}),
    "monitored, alias stated": replace(MONITORED, stated={"basket": ("basket-http",)}),
    "monitored, traced": replace(MONITORED, listed=("basket-http",)),
    "monitored, traced and in a cluster": replace(MONITORED, listed=("basket-http", "basket")),
    "probed": PROBED,
    "probed, undiscovered": replace(PROBED, series=()),
    "probed, program stated": replace(PROBED, stated={"tickets": ()}),
}
