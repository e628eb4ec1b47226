"""Takes a small sample of what a Prometheus server stores, with a fixed number of queries however large it is.

The names and the metadata of all metrics decide which few metrics are worth a look. Only those are sampled.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice

from ...analysis.meaning import Measure, measure_of, pairs_among, peer_labels
from ...domain.discovery.programs import program, program_named, programs_in, protocols_in
from ..json_api import ApiError
from .client import Metadata, PrometheusClient, Warnings

MOST_NAMES = 20_000
"""The maximum number of metric names that are interpreted."""
MOST_SAMPLED = 240
"""The maximum number of metrics that are sampled for each of the three purposes: roles, readings and calls."""
NAMES_AT_ONCE = 80
MOST_SERIES = 5_000
"""The maximum number of series that a query returns for one moment. This is also the maximum number of targets."""
MOST_PEERS = 500
"""The maximum number of peers for each metric and target, so that a high-cardinality one leaves room for others."""
MOST_QUERIES = 4 + 3 * MOST_SAMPLED // NAMES_AT_ONCE
LOOK_BACK_SECONDS = 600.0
"""Each query also covers this long ago, because the metrics of a failed component may be missing now."""

PROBE, PROCESSES = "probe_success", "namedprocess_namegroup_num_procs"
PROBED_ADDRESS, HOST_NAME = "probe_ip_addr_hash", "node_uname_info"
OF_MACHINES = (HOST_NAME, "node_boot_time_seconds", "node_memory_MemTotal_bytes", "windows_os_info")
CLIENT_LABELS = ("application_name", "usename", "user", "datname", "database", "schema", "vhost")
"""The labels with which a database or a broker names its clients, or what it stores for them."""

_OF_TOOLS = frozenset(("go", "process", "promhttp", "scrape", "probe", "node", "namedprocess", "kube", "container"))
"""The prefixes of metrics that describe a runtime, a machine or the monitoring itself."""
_OF_CLIENTS = frozenset(("client", "consumer", "producer", "driver", "app", "pool"))
_PER_PREFIX = 3
_TARGETS_PER_JOB = 20

Labels = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Sample:
    """One series, with its most recent value."""

    labels: Labels
    value: float

    @property
    def name(self) -> str:
        """The name of its metric."""
        return self.labels.get("__name__", "")

    @property
    def target(self) -> tuple[str, str]:
        """The job and the instance that it was scraped from."""
        return self.labels.get("job", ""), self.labels.get("instance", "")


@dataclass(frozen=True, slots=True)
class Survey:
    """A sample of a server's series.

    Attributes:
        targets: The `up` series.
        roles: Series that show what each target is.
        own: Series from which the standard metrics might be computed.
        peers: Series that name a dependency or a client.
        measures: What each metric measures, judging by its name and metadata.
    """

    targets: Sequence[Sample] = ()
    roles: Sequence[Sample] = ()
    own: Sequence[Sample] = ()
    peers: Sequence[Sample] = ()
    measures: Mapping[str, Measure] = field(default_factory=dict)
    warnings: Warnings = ()


async def take_survey(client: PrometheusClient, match: str, at: float, naming_labels: Sequence[str]) -> Survey:
    """Sample the server's series at a time on its clock. The queries run one after another, to spare the server.

    Raises:
        ApiError: A query failed.
    """
    names, listed = await client.names([f'{{{match},__name__=~".+"}}'], at - 2 * LOOK_BACK_SECONDS, at)
    warnings = list(listed)
    measures = await asyncio.to_thread(measures_of, names, await metadata_of(client))
    of_roles, of_own, of_peers = await asyncio.to_thread(_chosen, measures)

    async def sample(wanted: Sequence[str], shape: Callable[[str], str]) -> list[Sample]:
        found: list[Sample] = []
        for start in range(0, len(wanted), NAMES_AT_ONCE):
            selector = f'{{{match},__name__=~"{"|".join(wanted[start : start + NAMES_AT_ONCE])}"}}'
            query = f"topk({MOST_SERIES}, {shape(selector)})"
            answer = await client.range(query, at - LOOK_BACK_SECONDS, at, LOOK_BACK_SECONDS)
            found += [Sample(each.labels, float(each.values[-1])) for each in answer.series if each.values.size]
            warnings.extend(answer.warnings)
        return [each for each in found if each.name in wanted]

    def per_target(selector: str, most: int = 1) -> str:
        return f"topk by (__name__, job, instance, groupname) ({most}, {selector})"

    plain = (name for name in naming_labels if name.isidentifier())
    by = ",".join(dict.fromkeys(("__name__", "job", "instance", *plain, *chain(*peer_labels()), *CLIENT_LABELS)))
    targets = await sample(["up"] if "up" in names else [], str)
    roles = await sample(of_roles, per_target)
    own = await sample(of_own, lambda selector: f"topk by (__name__, job) ({_TARGETS_PER_JOB}, {per_target(selector)})")
    peers = await sample(of_peers, lambda selector: per_target(f"count by ({by}) ({selector})", MOST_PEERS))
    if len(names) > MOST_NAMES or len(targets) >= MOST_SERIES:
        warnings.append(f"services are discovered from at most {MOST_SERIES:,} targets and {MOST_NAMES:,} metrics")
    return Survey(targets, roles, own, peers, measures, tuple(warnings))


async def metadata_of(client: PrometheusClient) -> Mapping[str, Metadata]:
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


def prefix_of(name: str) -> str:
    """Return the first word of a metric's name, which usually names the program."""
    return name.partition("_")[0].lower()


def is_about_requests(measure: Measure) -> bool:
    """Return whether a counter or a histogram covers the work that clients ask for."""
    asked = "request" in measure.tags or {"connections", "arrival"} <= measure.tags
    return asked and measure.tags.isdisjoint(("hit", "miss", "gauge"))


def is_about_backends(name: str, measure: Measure) -> bool:
    """Return whether a metric is a proxy's view of the services behind it."""
    is_proxy = program(program_named(prefix_of(name))).kind == "edge"
    return is_proxy and (measure.is_outbound or not {"service", "ingress"}.isdisjoint(measure.words))


def measures_of(names: frozenset[str], metadata: Mapping[str, Metadata]) -> dict[str, Measure]:
    """Interpret each metric. A histogram or a summary is listed under the name of its `_count` series."""
    measures = {}
    for name in sorted(names)[:MOST_NAMES]:
        family, _, end = name.rpartition("_")
        is_distribution = f"{family}_sum" in names and f"{family}_count" in names
        if name.isidentifier() and end not in ("bucket", "created") and not (is_distribution and end == "sum"):
            about = metadata.get(name) or (end in ("total", "count") and metadata.get(family)) or Metadata()
            type = "histogram" if is_distribution and end == "count" else about.type
            measures[name] = measure_of(name, None, type, about.help, about.unit)
    return {name: each for name, each in measures.items() if f"{name}_count" not in measures}


def _chosen(measures: Mapping[str, Measure]) -> tuple[list[str], list[str], list[str]]:
    """Choose the metrics to sample for roles, for readings and for calls. Each program gets its turn."""
    by_prefix: dict[str, dict[str, Measure]] = {}
    for name in sorted(measures, key=lambda name: (len(measures[name].words), name)):
        if prefix_of(name) not in _OF_TOOLS and "exporter" not in measures[name].words[1:]:
            by_prefix.setdefault(prefix_of(name), {})[name] = measures[name]
    fixed = [name for name in (PROBE, PROBED_ADDRESS, PROCESSES, *OF_MACHINES) if name in measures]
    roles, own, peers = ([list(choose(of)) for of in by_prefix.values()] for choose in (_of_role, _own, _of_peers))
    return _in_turns([fixed, *roles]), _in_turns(own), _in_turns(peers)


def _of_role(measures: Mapping[str, Measure]) -> Iterator[str]:
    """Yield metrics that only the program itself exposes, and not the libraries of its clients."""
    if program_named(prefix_of(next(iter(measures)))):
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
    yield from (name for pair in pairs_among(measures) for name in (pair.first, pair.second))
    for kind, tag in (("backlog", "gauge"), ("usage", "connections"), ("progress", "job")):
        yield from islice((n for n in ranked if measures[n].kind == kind and tag in measures[n].tags), _PER_PREFIX)


def _of_peers(measures: Mapping[str, Measure]) -> Iterator[str]:
    """Yield the metrics whose names or labels are likely to name a dependency or a client."""
    serves = program(program_named(prefix_of(next(iter(measures))))).kind in ("database", "queue")
    groups: dict[tuple[object, ...], list[str]] = {}
    for name, each in measures.items():
        mentions = {*programs_in(name), *(protocol for protocol, _ in protocols_in(name))}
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
    return list(dict.fromkeys(name for _, name in ranked))[:MOST_SAMPLED]
