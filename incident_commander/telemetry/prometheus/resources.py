"""Defines how to read each kind of resource that has a limit or an expiry, from what a server's metrics measure."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from ...analysis.meaning import Measure, pairs_among
from ...domain.discovery.programs import program, program_named
from ...domain.risk import UTILIZATIONS, RiskKind
from .naming import Label
from .queries import Queries
from .readings import MetricDefinition, selected_names
from .survey import prefix_of

_HARMLESS = frozenset(("swap", "huge", "hugepages", "virtual", "vmalloc", "rate"))  # these may reach their limit
_PARTS = "sum without (id,image,pool,conn_type,jvm_memory_pool_name)"  # such as the generations of a heap


@dataclass(frozen=True, slots=True)
class Resource:
    """The queries for one kind of resource. Without a `limit`, `used` is a percentage or an expiry."""

    metric: str
    kind: RiskKind
    unit: str
    used: str
    limit: str = ""
    grouping: str = ""  # the aggregation of the series that share one limit
    named_by: tuple[Label, ...] = ()
    is_cache: bool = False

    @property
    def ends_with_pod(self) -> bool:
        """Whether replacing a pod frees the resource. A volume, a certificate or a machine outlives its exporter."""
        of_host = self.metric.startswith("node_") or any(each.label in ("instance", "node") for each in self.named_by)
        return self.kind in ("memory", "descriptors", "connections") and not of_host

    @property
    def listing(self) -> str:
        """The query for one series of each resource. Programs report no limit as 0, -1 or the largest integer."""
        query = f"{self.grouping}({self.limit}) > 0 < 1e18" if self.limit else self.used
        exporters = ' unless on (job,instance) {$match,__name__=~".+_exporter_build_info"}'
        return query + exporters if self.metric.startswith("process_") else query


def resources_among(measures: Mapping[str, Measure], queries: Queries) -> dict[str, Resource]:
    """Return the resources that a server's metrics describe, each under a key that is the same in every scan."""
    readings = [each for each in queries.readings if each.metric in UTILIZATIONS and each.names & measures.keys()]
    found = [_of_reading(each) for each in readings if each.part and selected_names(each.part)[0] in measures]
    taken = {name for each in readings if each.part for name in each.names}
    gauges = {name: each for name, each in measures.items() if "gauge" in each.tags and name not in taken}
    for each in () if queries.replace else (*_with_limits(gauges), *_expiries(measures)):
        taken.update(selected_names(each.used))
        # An exporter that reports on other things, such as machines or volumes, has its own labels for their names.
        same = [known.named_by for known in queries.readings if prefix_of(each.metric) in map(prefix_of, known.names)]
        found.append(replace(each, named_by=same[0] if same and all(same) else ()))
    found += [_of_reading(each) for each in readings if each.max and each.names.isdisjoint(taken)]
    recorded = UTILIZATIONS.keys() & queries.recorded.keys() & measures.keys()
    found += [Resource(name, UTILIZATIONS[name], "percent", f"{name}{{$match}}") for name in recorded]
    return dict(sorted({each.used: each for each in reversed(found)}.items()))


def _of_reading(reading: MetricDefinition) -> Resource:
    """Use a definition from the queries file, which knows the pairs whose names have nothing in common."""
    kind, named_by = UTILIZATIONS[reading.metric], reading.named_by
    if not reading.part:
        return Resource(reading.metric, kind, "percent", f"{reading.times:g} * ({reading.max})", named_by=named_by)
    # A container's usage and its limit come from different exporters, which have only these labels in common.
    grouped = "max by (cluster,namespace,pod,container)" if reading.per_container else _PARTS
    name, unit = selected_names(reading.part)[0], "bytes" if kind in ("memory", "disk") else "count"
    return Resource(name, kind, unit, reading.part, reading.whole, grouped, named_by)


def _with_limits(gauges: Mapping[str, Measure]) -> Iterator[Resource]:
    """Yield a resource for each limit that is paired with the amount that is free, or else the amount that is used."""
    pairs = {each.second: each.first for each in pairs_among(gauges) if each.relation == "used and limit"}
    spare = {name: each for name, each in gauges.items() if each.resource in ("disk", "memory")}
    sizes = {
        (each.without("ceiling", "size", "sum", "bytes"), "bytes" in each.tags): name
        for name, each in spare.items()
        if each.tags.isdisjoint(("idle", "used", "share"))
    }
    # What is `available` overrides what is `free`, which includes reserved blocks and excludes reclaimable memory.
    for name, each in sorted(spare.items(), key=lambda item: "free" not in item[1].words):
        size = sizes.get((each.without("idle", "size", "bytes"), "bytes" in each.tags))
        if size and "idle" in each.tags and "idle" not in each.words:
            pairs[size] = name
    for limit, name in pairs.items():
        measure, is_bytes = gauges[name], "bytes" in gauges[name].tags
        kind = measure.risk_kind or ("memory" if is_bytes and not measure.resource else "other")
        is_soft = "heap" in measure.words and "ceiling" not in gauges[limit].tags  # a heap's total size grows with it
        if is_soft or _HARMLESS.intersection(measure.words) or measure.tags.isdisjoint(("used", "idle", "bytes")):
            continue
        stores = program(program_named(prefix_of(name))).kind == "cache" and kind == "memory"
        is_cache = stores or not {"cache", "cached", "buffer"}.isdisjoint(measure.words)
        terms = (limit, name) if "idle" in measure.tags else (name,)
        used, unit = " - ".join(f"{term}{{$match}}" for term in terms), "bytes" if is_bytes else "count"
        yield Resource(" - ".join(terms), kind, unit, used, f"{limit}{{$match}}", is_cache=is_cache)


def _expiries(measures: Mapping[str, Measure]) -> Iterator[Resource]:
    """Yield the gauges that may hold a time of expiry, or the days or seconds until then. Their values decide."""
    for name, each in measures.items():
        words, is_counter = set(each.words), name.endswith(("_total", "_count"))
        counts_days = "days" in words and not words.isdisjoint(("left", "remaining", "until"))
        is_other = each.tags & {"setting", "last", "info", "many", "backlog", "period"} or words & {"ttl", "before"}
        if (counts_days or "expiry" in each.tags) and not is_other and not is_counter:
            unit = "days" if "days" in words else "seconds" if "time" in each.tags else ""
            yield Resource(name, "expiry", unit, f"{name}{{$match}}")
