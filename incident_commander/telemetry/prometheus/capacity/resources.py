"""Defines how to read each kind of resource that has a limit or an expiry, from what a server's metrics measure."""

import re
from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, replace

import numpy as np

from incident_commander.core.diagnosis.risk import CERTIFICATE, UTILIZATIONS, RiskKind
from incident_commander.core.discovery.programs import find_program_by_name, get_program
from incident_commander.core.telemetry import FloatArray
from incident_commander.diagnosis.meaning import Measure, find_metric_pairs

from ..naming import ServiceLabel
from ..queries import Queries
from ..readings import PrometheusMetricDefinition, list_selected_metrics
from ..services.survey import get_metric_prefix
from .limits import KnownLimit, Reset, load_known_limits

_HARMLESS = frozenset(("swap", "huge", "hugepages", "virtual", "vmalloc", "rate"))  # these may reach their limit
_PARTS = "sum without (id,image,pool,conn_type,jvm_memory_pool_name)"  # such as the generations of a heap
_MIN_EPOCH_SECONDS = 1e9  # in 2001; a smaller value is a duration, or 0 for an unknown time
_MIN_EPOCH_MS = 1e12
_NAMED_BY = {
    "machine": (
        ServiceLabel(label="node", otherwise=("nodename", "host_name", "host")),
        ServiceLabel(label="instance", take="(.+?)(?::[0-9]+)?"),
    ),
    "claim": (ServiceLabel(label="persistentvolumeclaim"),),
}


@dataclass(frozen=True, slots=True)
class CapacityResource:
    """The queries for one kind of resource. `limits.toml` explains the fields that are only set there.

    Attributes:
        fixed_limit: The limit if there is no query for it. By default, `used` is then a percentage or an expiry.
        is_shared: Whether several instances report the same limit.
    """

    metric: str
    kind: RiskKind
    unit: str
    used: str
    limit: str = ""
    grouping: str = ""  # the aggregation of the series that share one limit
    named_by: tuple[ServiceLabel, ...] = ()
    is_cache: bool = False
    fixed_limit: float = 100.0
    is_shared: bool = False
    name_labels: tuple[str, ...] = ()
    outcome: str = ""
    advice: str = ""
    reset_at: Reset | None = None

    @property
    def is_certificate(self) -> bool:
        """Whether this is the expiry of a certificate, and not that of a licence or a token."""
        return self.kind == "expiry" and bool(re.search(CERTIFICATE, self.metric.lower()))

    @property
    def ends_with_pod(self) -> bool:
        """Whether replacing a pod frees the resource. A volume, a certificate or a machine outlives its exporter."""
        of_host = self.metric.startswith("node_") or any(each.label in ("instance", "node") for each in self.named_by)
        return self.kind in ("memory", "descriptors", "connections") and not of_host

    @property
    def listing(self) -> str:
        """The query for one series of each resource. Programs report no limit as 0, -1 or the largest integer."""
        query = f"{self.grouping}({self.limit}) > 0 < 1e18" if self.limit else f"{self.grouping}({self.used})"
        exporters = ' unless on (job,instance) {$match,__name__=~".+_exporter_build_info"}'
        return query + exporters if self.metric.startswith("process_") else query


def find_limited_resources(measures: Mapping[str, Measure], queries: Queries) -> dict[str, CapacityResource]:
    """Return the resources that a server's metrics describe, each under a key that is the same in every scan."""
    readings = [each for each in queries.readings if each.metric in UTILIZATIONS and each.names & measures.keys()]
    found = [_of_reading(each) for each in readings if each.part and list_selected_metrics(each.part)[0] in measures]
    taken = {name for each in readings if each.part for name in each.names}
    known = (
        []
        if queries.replace
        else [each for row in load_known_limits().limits for each in _of_row(row, measures.keys())]
    )
    found += known
    taken.update(name for each in known for name in list_selected_metrics(f"{each.used} {each.limit}"))
    gauges = {name: each for name, each in measures.items() if "gauge" in each.tags and name not in taken}
    for each in () if queries.replace else (*_with_limits(gauges), *_expiries(measures)):
        taken.update(list_selected_metrics(each.used))
        # An exporter that reports on other things, such as machines or volumes, has its own labels for their names.
        same = [
            other.named_by
            for other in queries.readings
            if get_metric_prefix(each.metric) in map(get_metric_prefix, other.names)
        ]
        found.append(replace(each, named_by=same[0] if same and all(same) else ()))
    found += [_of_reading(each) for each in readings if each.max and each.names.isdisjoint(taken)]
    recorded = UTILIZATIONS.keys() & queries.recorded.keys() & measures.keys()
    found += [CapacityResource(name, UTILIZATIONS[name], "percent", f"{name}{{$match}}") for name in recorded]
    return dict(sorted({each.used: each for each in reversed(found)}.items()))


def compute_time_to_expiry(
    resource: CapacityResource, times: FloatArray, values: FloatArray
) -> tuple[FloatArray, FloatArray] | None:
    """Return the times and the seconds that were left at each, or None if the values do not describe an expiry."""
    if not values.size:
        return None
    if values[-1] > _MIN_EPOCH_SECONDS:
        known = values > _MIN_EPOCH_SECONDS
        per_second = 1000 if values[-1] > _MIN_EPOCH_MS else 1
        return times[known], (values / per_second - times)[known]
    if resource.unit == "days":
        return times, values * 86400
    counts_down = 2 * np.count_nonzero(np.diff(values) < 0) >= values.size
    return (times, values) if resource.unit and counts_down else None


def _of_row(row: KnownLimit, metrics: Set[str]) -> Iterator[CapacityResource]:
    """Yield the resources that a row of `limits.toml` describes, if the server has their metrics."""
    limit, fixed_limit = (row.limit, 0.0) if isinstance(row.limit, str) else ("", row.limit)
    matching = [f"{name}{{$match}}" for name in metrics if row.named and row.named.fullmatch(name)]
    for used in filter(None, (row.used, *matching)):
        if all(name in metrics for name in list_selected_metrics(f"{used} {limit}")):
            yield CapacityResource(
                metric=" - ".join(list_selected_metrics(used)) if " - " in used else list_selected_metrics(used)[0],
                kind=row.kind,
                unit=row.unit,
                used=used,
                limit=limit,
                grouping=row.grouping,
                named_by=_NAMED_BY.get(row.of, ()),
                fixed_limit=fixed_limit,
                is_shared=row.of == "cluster",
                name_labels=row.name,
                outcome=row.outcome,
                advice=row.advice,
                reset_at=row.reset_at,
            )


def _of_reading(reading: PrometheusMetricDefinition) -> CapacityResource:
    """Use a definition from the queries file, which knows the pairs whose names have nothing in common."""
    kind, named_by = UTILIZATIONS[reading.metric], reading.named_by
    if not reading.part:
        return CapacityResource(
            reading.metric, kind, "percent", f"{reading.times:g} * ({reading.max})", named_by=named_by
        )
    # A container's usage and its limit come from different exporters, which have only these labels in common.
    grouped = "max by (cluster,namespace,pod,container)" if reading.per_container else _PARTS
    name, unit = list_selected_metrics(reading.part)[0], "bytes" if kind in ("memory", "disk") else "count"
    return CapacityResource(name, kind, unit, reading.part, reading.whole, grouped, named_by)


def _with_limits(gauges: Mapping[str, Measure]) -> Iterator[CapacityResource]:
    """Yield a resource for each limit that is paired with the amount that is free, or else the amount that is used."""
    pairs = {each.second: each.first for each in find_metric_pairs(gauges) if each.relation == "used and limit"}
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
        stores = get_program(find_program_by_name(get_metric_prefix(name))).kind == "cache" and kind == "memory"
        is_cache = stores or not {"cache", "cached", "buffer"}.isdisjoint(measure.words)
        terms = (limit, name) if "idle" in measure.tags else (name,)
        used, unit = " - ".join(f"{term}{{$match}}" for term in terms), "bytes" if is_bytes else "count"
        yield CapacityResource(" - ".join(terms), kind, unit, used, f"{limit}{{$match}}", is_cache=is_cache)


def _expiries(measures: Mapping[str, Measure]) -> Iterator[CapacityResource]:
    """Yield the gauges that may hold a time of expiry, or the days or seconds until then. Their values decide."""
    for name, each in measures.items():
        words, is_counter = set(each.words), name.endswith(("_total", "_count"))
        counts_days = "days" in words and not words.isdisjoint(("left", "remaining", "until"))
        is_other = each.tags & {"setting", "last", "info", "many", "backlog", "period"} or words & {"ttl", "before"}
        if (counts_days or "expiry" in each.tags) and not is_other and not is_counter:
            unit = "days" if "days" in words else "seconds" if "time" in each.tags else ""
            yield CapacityResource(name, "expiry", unit, f"{name}{{$match}}")
