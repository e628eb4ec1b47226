"""Takes a small sample of what a Prometheus server stores, with a fixed number of queries however large it is.

The names and the metadata of all metrics decide which few metrics are worth a look. Only those are sampled.
"""

import asyncio
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice

from incident_commander.core.discovery.programs import (
    find_mentioned_programs,
    find_mentioned_protocols,
    find_program_by_name,
    get_program,
)
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.meaning import Measure, find_metric_pairs, infer_metric_measure, list_peer_labels
from incident_commander.telemetry.json_api import ApiError

from ..client import MetricMetadata, PrometheusClient, Warnings
from ..selectors import format_label_list, format_one_of_matcher, list_name_spellings
from ..spelling import Spelling, add_classic_labels, convert_to_classic_name
from .label_roles import load_label_roles
from .reports import list_reported_labels, select_reported_metrics

MAX_METRIC_NAMES = 20_000
"""The maximum number of metric names that are interpreted."""
MAX_SAMPLED_METRICS = 240
"""The maximum number of metrics that are sampled for each of the three purposes: roles, readings and calls."""
MAX_NAMES_PER_QUERY = 80
MAX_SERIES = 5_000
"""The maximum number of series that a query returns for one moment. This is also the maximum number of targets."""
MAX_PEERS = 500
"""The maximum number of peers for each metric and target, so that a high-cardinality one leaves room for others."""
MAX_QUERIES = 8 + 3 * MAX_SAMPLED_METRICS // MAX_NAMES_PER_QUERY
LOOK_BACK_SECONDS = 600.0
"""Each query also covers this long ago, because the metrics of a failed component may be missing now."""

PROBE, PROCESSES = "probe_success", "namedprocess_namegroup_num_procs"
PROBED_ADDRESS, HOST_NAME = "probe_ip_addr_hash", "node_uname_info"
WATCHED_SERVER = "pg_settings_max_connections"
"""A metric whose label `server` has the address of the database that an exporter reads."""
OF_MACHINES = (
    *(HOST_NAME, "node_boot_time_seconds", "node_memory_MemTotal_bytes", "node_cpu_seconds_total"),
    *("windows_os_info", "windows_cpu_time_total"),
)
"""The metrics that show that a target is a machine's exporter. A list of metrics to keep may leave only one of them."""
COMPOSE_LABELS = ("container_label_com_docker_compose_service", "container_label_com_docker_compose_project")
OWN_POD = "controller_pod"
"""The label with which an ingress controller names its own pod. A series' label `pod` may name any pod."""
CLIENT_LABELS = ("application_name", "usename", "user", "datname", "database", "schema", "vhost")
"""The labels with which a database or a broker names its clients, or what it stores for them."""
OF_SENDERS = ("target_info", "push_time_seconds")
"""The metrics that OpenTelemetry and the Pushgateway keep for each program that pushes its metrics."""
CLIENT_PEER_LABELS = (
    *("client_name", "clientName", "http_host", "grpc_target", "authority"),
    *("network_peer_address", "net_sock_peer_addr", "messaging_system"),
)
"""The labels that name the server only in a metric of a client library. They have other meanings elsewhere."""
RPC_LABELS = ("rpc_service", "grpc_service")
"""The labels with the name of an RPC interface, which both its clients and its server report."""
CLIENT_METRIC = re.compile(
    r"(?:.+_)?(?:(?:http|g?rpc|db)_client|messaging)(?:_[a-z]+){0,2}_(?:duration|requests|handled|messages)"
    r"(?:_(?:milli)?seconds)?(?:_count|_total)?"
)
"""Matches the metrics with which the client libraries of OpenTelemetry, Micrometer and gRPC count their calls."""
RPC_SERVER_METRIC = re.compile(r"g?rpc_server_(?:handled_total|(?:call_)?duration(?:_(?:milli)?seconds)?_count)")

_OF_TOOLS = frozenset(("go", "process", "promhttp", "scrape", "probe", "node", "namedprocess", "kube", "container"))
"""The prefixes of metrics that describe a runtime, a machine or the monitoring itself."""
_OF_CLIENTS = frozenset(("client", "consumer", "producer", "driver", "app", "pool"))
_OF_CONTAINERS = ("container_cpu_usage_seconds_total", "container_memory_working_set_bytes")
_SENDER_LABELS = ("exported_job", "service_name", "service_namespace", "application")
"""The labels that tell apart the programs behind one target, or those that have no target."""
_NAME = "__name__"
_PER_PREFIX = 3
_TARGETS_PER_JOB = 20

Labels = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class SurveyedSeries:
    """One series, with its most recent value. Its dotted labels are also listed under their classic names."""

    labels: Labels
    value: float

    @property
    def name(self) -> str:
        """The classic name of its metric."""
        return convert_to_classic_name(self.stored_name)

    @property
    def stored_name(self) -> str:
        """The name of its metric on the server."""
        return self.labels.get("__name__", "")

    @property
    def target(self) -> tuple[str, str]:
        """The job and the instance that it was scraped from."""
        return self.labels.get("job", ""), self.labels.get("instance", "")


@dataclass(frozen=True, slots=True)
class SeriesSurvey:
    """A sample of a server's series.

    Attributes:
        targets: The `up` series.
        roles: Series that show what each target is.
        own: Series from which the standard metrics might be computed.
        peers: Series that name a dependency or a client.
        measures: What each metric measures, judging by its name and metadata. The keys are classic names.
        senders: Series that stand for a program that pushes its metrics.
        spelling: The dotted names on the server.
        reported: Series with which an agent, an exporter or a platform reports on other programs.
        reporters: The targets of these series.
        containers: Series with which cAdvisor reports on the services of Docker Compose.
    """

    targets: Sequence[SurveyedSeries] = ()
    roles: Sequence[SurveyedSeries] = ()
    own: Sequence[SurveyedSeries] = ()
    peers: Sequence[SurveyedSeries] = ()
    measures: Mapping[str, Measure] = field(default_factory=dict)
    warnings: Warnings = ()
    senders: Sequence[SurveyedSeries] = ()
    spelling: Spelling = field(default_factory=Spelling)
    reported: Sequence[SurveyedSeries] = ()
    reporters: frozenset[tuple[str, str]] = frozenset()
    containers: Sequence[SurveyedSeries] = ()


async def take_survey(client: PrometheusClient, match: str, at: float, naming_labels: Sequence[str]) -> SeriesSurvey:
    """Sample the server's series at a time on its clock. The queries run one after another, to spare the server.

    Raises:
        ApiError: A query failed.
    """
    names, listed = await client.names([f'{{{match},__name__=~".+"}}'], at - 2 * LOOK_BACK_SECONDS, at)
    warnings = list(listed)
    labels = await _label_names(client, at)
    stored = group_by(sorted(names), convert_to_classic_name)
    metadata = {convert_to_classic_name(name): about for name, about in (await read_metric_metadata(client)).items()}
    measures = await asyncio.to_thread(interpret_metrics, frozenset(stored), metadata)
    of_roles, of_own, of_peers = await asyncio.to_thread(_chosen, measures)

    async def sample(wanted: Sequence[str], shape: Callable[[str], str]) -> list[SurveyedSeries]:
        found: list[SurveyedSeries] = []
        wanted = [name for name in wanted if name in stored]
        for start in range(0, len(wanted), MAX_NAMES_PER_QUERY):
            some = chain.from_iterable(stored[name] for name in wanted[start : start + MAX_NAMES_PER_QUERY])
            query = f"topk({MAX_SERIES}, {shape(f'{{{match},{format_one_of_matcher(_NAME, some)}}}')})"
            answer = await client.range(query, at - LOOK_BACK_SECONDS, at, LOOK_BACK_SECONDS)
            measured = (each for each in answer.series if each.values.size)
            found += [SurveyedSeries(add_classic_labels(each.labels), float(each.values[-1])) for each in measured]
            warnings.extend(answer.warnings)
        return [each for each in found if each.name in wanted]

    of_sender = [name for name in list_name_spellings(_SENDER_LABELS, labels) if name in labels]
    of_program = [_NAME, "job", *of_sender, *load_label_roles().of_platforms(labels)]

    def per_target(selector: str, most: int = 1) -> str:
        return f"topk by ({format_label_list((*of_program, 'instance', 'groupname'))}) ({most}, {selector})"

    def per_program(selector: str) -> str:
        return f"topk by ({format_label_list(of_program)}) ({_TARGETS_PER_JOB}, {per_target(selector)})"

    of_call = (*chain(*list_peer_labels()), *CLIENT_LABELS, *CLIENT_PEER_LABELS, *RPC_LABELS, OWN_POD)
    plain = (name for name in naming_labels if name.isidentifier())
    by = format_label_list(
        list_name_spellings((*of_program, "instance", *plain, *load_label_roles().of_instances, *of_call), labels)
    )
    targets = await sample(["up"], str)
    senders = await sample(OF_SENDERS, per_program)
    roles = await sample(of_roles, per_target)
    own = await sample(of_own, per_program)
    peers = await sample(of_peers, lambda selector: per_target(f"count by ({by}) ({selector})", MAX_PEERS))
    of_reported = format_label_list((_NAME, "job", "instance", *list_reported_labels()))
    reported = await sample(
        list(select_reported_metrics(stored)), lambda selector: f"topk by ({of_reported}) (1, {selector})"
    )
    of_compose = _OF_CONTAINERS if labels.issuperset(COMPOSE_LABELS) else ()
    containers = await sample(
        of_compose, lambda selector: f"topk by ({format_label_list(COMPOSE_LABELS)}) (1, {selector})"
    )
    if len(names) > MAX_METRIC_NAMES or len(targets) >= MAX_SERIES:
        warnings.append(f"services are discovered from at most {MAX_SERIES:,} targets and {MAX_METRIC_NAMES:,} metrics")
    spelling = Spelling.of(names, labels)
    return SeriesSurvey(
        targets, roles, own, peers, measures, tuple(warnings), senders, spelling, reported, containers=containers
    )


async def _label_names(client: PrometheusClient, at: float) -> frozenset[str]:
    """Return the names of the server's labels. A proxy may refuse this request, and then none are known."""
    try:
        return (await client.label_names(at - 2 * LOOK_BACK_SECONDS, at))[0]
    except ApiError as error:
        if error.down:
            raise
        return frozenset()


async def read_metric_metadata(client: PrometheusClient) -> Mapping[str, MetricMetadata]:
    """Return the metadata of each metric. Some servers with this API store none.

    Raises:
        ApiError: The server is down.
    """
    try:
        return await client.metadata()
    except ApiError as error:
        if error.down:
            raise
        return {}


def get_metric_prefix(name: str) -> str:
    """Return the first word of a metric's name, which usually names the program."""
    return name.replace(".", "_").partition("_")[0].lower()


def is_about_requests(measure: Measure) -> bool:
    """Return whether a counter or a histogram covers the work that clients ask for."""
    asked = "request" in measure.tags or {"connections", "arrival"} <= measure.tags
    return asked and measure.tags.isdisjoint(("hit", "miss", "gauge"))


def is_about_backends(name: str, measure: Measure) -> bool:
    """Return whether a metric is a proxy's view of the services behind it."""
    is_proxy = get_program(find_program_by_name(get_metric_prefix(name))).kind == "edge"
    return is_proxy and (measure.is_outbound or not {"service", "ingress"}.isdisjoint(measure.words))


def interpret_metrics(names: frozenset[str], metadata: Mapping[str, MetricMetadata]) -> dict[str, Measure]:
    """Interpret each metric. A histogram or a summary is listed under the name of its `_count` series."""
    measures = {}
    for name in sorted(names)[:MAX_METRIC_NAMES]:
        family, _, end = name.rpartition("_")
        is_distribution = f"{family}_sum" in names and f"{family}_count" in names
        if ":" not in name and end not in ("bucket", "created") and not (is_distribution and end == "sum"):
            about = metadata.get(name) or (end in ("total", "count") and metadata.get(family)) or MetricMetadata()
            type = "histogram" if is_distribution and end == "count" else about.type
            measures[name] = infer_metric_measure(name, None, type, about.help, about.unit)
    return {name: each for name, each in measures.items() if f"{name}_count" not in measures}


def _chosen(measures: Mapping[str, Measure]) -> tuple[list[str], list[str], list[str]]:
    """Choose the metrics to sample for roles, for readings and for calls. Each program gets its turn."""
    by_prefix: dict[str, dict[str, Measure]] = {}
    for name in sorted(measures, key=lambda name: (len(measures[name].words), name)):
        if get_metric_prefix(name) not in _OF_TOOLS and "exporter" not in measures[name].words[1:]:
            by_prefix.setdefault(get_metric_prefix(name), {})[name] = measures[name]
    fixed = [name for name in (PROBE, PROBED_ADDRESS, PROCESSES, WATCHED_SERVER, *OF_MACHINES) if name in measures]
    roles, own, peers = ([list(choose(of)) for of in by_prefix.values()] for choose in (_of_role, _own, _of_peers))
    of_calls = [name for name in measures if CLIENT_METRIC.fullmatch(name) or RPC_SERVER_METRIC.fullmatch(name)]
    return _in_turns([fixed, *roles]), _in_turns(own), _in_turns([*([name] for name in of_calls), *peers])


def _of_role(measures: Mapping[str, Measure]) -> Iterator[str]:
    """Yield metrics that only the program itself exposes, and not the libraries of its clients."""
    if find_program_by_name(get_metric_prefix(next(iter(measures)))):
        states = (name for name, each in measures.items() if each.kind in ("state", "restarts"))
        yield from islice((name for name in states if _OF_CLIENTS.isdisjoint(measures[name].words)), _PER_PREFIX)


def _own(measures: Mapping[str, Measure]) -> Iterator[str]:
    """Yield the metrics that are most likely to describe a program's requests, backlog and resources."""
    yield from (name for name, each in measures.items() if len(each.words) == 2 and each.words[1] == "up")
    measures = {name: each for name, each in measures.items() if len(each.qualifiers) <= 1}
    ranked = sorted(measures, key=lambda name: (len(measures[name].qualifiers), measures[name].rank_in("request")))
    for kind in ("requests", "duration"):
        names = [name for name in ranked if measures[name].kind == kind and is_about_requests(measures[name])]
        yield from islice((name for name in names if not is_about_backends(name, measures[name])), 2 * _PER_PREFIX)
        yield from islice((name for name in names if is_about_backends(name, measures[name])), 2 * _PER_PREFIX)
    yield from (name for pair in find_metric_pairs(measures) for name in (pair.first, pair.second))
    for kind, tag in (("backlog", "gauge"), ("usage", "connections"), ("progress", "job")):
        yield from islice((n for n in ranked if measures[n].kind == kind and tag in measures[n].tags), _PER_PREFIX)


def _of_peers(measures: Mapping[str, Measure]) -> Iterator[str]:
    """Yield the metrics whose names or labels are likely to name a dependency or a client."""
    serves = get_program(find_program_by_name(get_metric_prefix(next(iter(measures))))).kind in ("database", "queue")
    groups: dict[tuple[object, ...], list[str]] = {}
    for name, each in measures.items():
        mentions = {*find_mentioned_programs(name), *(protocol for protocol, _ in find_mentioned_protocols(name))}
        stores = not {"store", "cache"}.isdisjoint(each.words)
        if each.kind in ("requests", "duration", "state", "usage") and (
            mentions
            or stores
            or each.is_outbound
            or is_about_backends(name, each)
            or (serves and "database" in each.words)
        ):
            groups.setdefault((each.words[1:2], each.kind == "state", frozenset(mentions)), []).append(name)
    ranked = sorted(groups.values(), key=lambda names: not is_about_backends(names[0], measures[names[0]]))
    yield from islice((name for names in ranked for name in names[:2]), 8 * _PER_PREFIX)


def _in_turns(lists: Iterable[Sequence[str]]) -> list[str]:
    ranked = sorted((rank, name) for names in lists for rank, name in enumerate(names))
    return list(dict.fromkeys(name for _, name in ranked))[:MAX_SAMPLED_METRICS]
