"""Finds facts in the series of a component, whatever their names are, by applying the grammar of metrics."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, replace
from functools import lru_cache

import numpy as np

from ...domain.base import ServiceName
from ...domain.telemetry import MetricSeries, from_epoch
from ...domain.texts.secret_patterns import redacted
from ...domain.texts.wording import metric_of
from ..meaning import Measure, measure_of, pairs_among
from ..meaning.errors import parse_error
from ..meaning.metric_kinds import meaning_of, milliseconds, words_in
from ..meaning.observation_kinds import observation_kind
from ..words import amount
from .components import Components
from .courses import Change, Course
from .observation import Observation
from .period import Period

_LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
_IGNORED = re.compile(
    r"^(?:go|python|probe(?!_success_ratio)|scrape)_|^nginx_connections_waiting"
    r"|_(?:gc|scrape|exporter|max|bgwriter|checkpoints?|virtual)_(?!conn|fds)"
)
"""Matches the series about a runtime's housekeeping or about monitoring, past maximums, and idle connections."""
_ALIVE = re.compile(r"(?:[a-z0-9]+_)?up|instances|\w+_num_procs|resident_memory_bytes")
_OF_MACHINE = re.compile(r"node_(?:filesystem|disk_util|filefd|nf_conntrack|timex_offset)")
_REPLICATION = re.compile(r"replica|slave|behind_master|master_link|replay")
_IN_PROGRESS = re.compile(r"\b(?:busy|active|running|working|in ?flight|in progress)\b(?! users)")
_AT_LIMIT = {"disk": "out_of_space", "memory": "memory_limit", "files": "out_of_files", "cpu": "", "queue": ""}
"""The form for each resource that is used up. Any other resource counts as a pool."""
_FULL, _POOL_FULL = 0.95, 0.93
"""The share at which a resource is used up. A server keeps a few of its connections for administrators."""
_NOTICED_MS, _SLOW_SCRAPE = 80.0, 1.5
_HANGS_MS = 2500.0
"""A failed scrape or probe that took this long ran into its timeout. A quicker one was refused."""


@dataclass(frozen=True, slots=True)
class _Series:
    """A series with its name and labels taken apart, and with what it measures."""

    series: MetricSeries
    name: str
    labels: dict[str, str]
    measure: Measure
    course: Course
    is_standard: bool

    @property
    def words(self) -> str:
        return _words(self.series.metric)

    @property
    def is_rate(self) -> bool:
        return self.series.unit == "per_second"


def observe_series(
    service: ServiceName,
    own: Sequence[MetricSeries],
    standard: Set[MetricSeries],
    period: Period,
    components: Components,
) -> Iterator[Observation]:
    """Yield the facts that the series of one component show, about itself or about its dependencies.

    `standard` holds the series that are read for every service. Their names and units follow no exporter.
    """
    begins = min((float(each.timestamps[0]) for each in own if each.timestamps.size), default=0.0)
    wanted = (each for each in own if not each.metric.startswith("node_") or _OF_MACHINE.match(each.metric))
    read = [
        _read(each, course, is_standard=each in standard)
        for each in wanted
        if (course := Course.of(each, period, begins))
    ]
    # Other rules judge the standard resource metrics of a service, and can tell a leak from a faulty gauge.
    for each, form, change in _at_limits([each for each in read if not each.is_standard or components.is_discovered]):
        is_process = form == "memory_limit" and not components.is_store(service)
        yield _fact(each, "out_of_memory" if is_process else form, change, service)
    probed = {each.instance for each in own if each.metric.startswith("probe_")}
    timed = (each for each in read if each.name == "scrape_duration_seconds" and each.series.instance not in probed)
    scrapes = [(each, each.course.rise(5.0, _SLOW_SCRAPE)) for each in timed]
    slowed = [(each, change) for each, change in scrapes if change]
    # A machine that runs only one service may go by the name of that service.
    is_link = len(slowed) == len(scrapes) > 1 and any(each.metric.startswith("node_") for each in own)
    if slowed and (is_link or service not in components.machines):
        yield _fact(slowed[0][0], "slow_link" if is_link else "slow", slowed[0][1], service)
    for each in read:
        if _IGNORED.search(each.name) or not (found := _observed(each, read)):
            continue
        (form, change), peer = found, components.called_in(service, each.name, each.labels)
        if peer and form in ("slow", "failing", "busy", "setting", "unavailable"):
            yield _fact(each, "unavailable" if form == "setting" else form, change, peer)
        elif form == "idle" and peer:
            continue  # a service stops calling a dependency for many reasons
        elif form == "misses" and components.kind_of(peer or service) != "cache":
            continue  # a program has many small caches, which miss whenever its work changes
        elif observation_kind(form).about == "dns" and components.kind_of(service) != "dns":
            continue  # resolvers try several names for each lookup, so only the server's count says much
        else:
            is_own = (
                observation_kind(form).about == "self"
                or form == "failing"
                or components.is_store(service)
                or "probe" in each.name
            )
            yield replace(_fact(each, form, change, peer or service), is_placed=is_own or peer is not None)


def _read(series: MetricSeries, course: Course, *, is_standard: bool) -> _Series:
    name, _, rest = series.metric.partition("{")
    labels = dict(_LABEL.findall(rest))
    is_rate = series.unit.endswith("per_second") or (series.reach > 0 and series.unit == "ratio" and bool(series.help))
    if name.endswith("_mean"):
        measure = measure_of(name.removesuffix("_mean") + "_sum", labels, "histogram", series.help)
    elif is_rate and name.endswith("_count"):
        measure = measure_of("requests_total", labels, "counter")
    else:
        measure = measure_of(name, labels, "counter" if is_rate else "gauge", series.help)
    return _Series(series, name, labels, measure, course, is_standard)


def _observed(each: _Series, others: Sequence[_Series]) -> tuple[str, Change] | None:
    """Return the form of what happened to a series, and how its level changed."""
    course, measure, unit = each.course, each.measure, each.series.unit
    standard = meaning_of(each.name, unit).kind if each.is_standard else ""

    def seen(form: str, change: Change | None) -> tuple[str, Change] | None:
        return (form, change) if change else None

    if _ALIVE.fullmatch(each.name):
        return seen("hung" if _times_out(others, "scrape_duration_seconds") else "down", course.stop())
    if each.name == "probe_success_ratio":
        form = "timed_out" if _times_out(others, "probe_duration_ms") else "failing"
        return seen(form, course.where(course.values < 0.6 * course.usual(0.1), fewest=1))
    if "consumer" in each.words and not each.is_rate and measure.kind != "backlog":
        return seen("no_consumers", course.stop() if each.name.endswith("consumers") else None)
    if measure.kind == "restarts":
        return seen("changed", course.flip() or course.rise(1.0, 1.0))
    if each.name.startswith("node_timex"):
        return seen("clock", course.where(np.abs(course.values) >= 1.0 + 2 * abs(course.usual())))
    reason = parse_error(each.words)
    if (
        reason
        and (observation_kind(reason.kind).weight >= 0.55 or reason.kind == "held")
        and not reason.is_vague
        and not measure.tags & {"ceiling", "period"}
    ):
        is_time = measure.kind in ("duration", "waiting") and not each.is_rate and unit != "count"
        least = 1000.0 if reason.kind == "scans" else 0.05 if each.is_rate else 5.0 if is_time else 1.0
        least *= 3.0 if reason.kind == "held" else 1.0  # a busy application always has a session between two statements
        change = course.rise(5.0, least)
        return seen(reason.kind, change and replace(change, size=0.85 * change.size))
    if _REPLICATION.search(each.name) and not each.is_rate and measure.kind in ("backlog", "state"):
        lag = course.rise(4.0, 1e6 if unit == "bytes" else 10.0)
        return seen("replication", lag if measure.kind == "backlog" else course.stop())
    if standard == "errors" or (each.is_rate and "failed" in measure.tags):
        return seen("failing", course.rise(4.0, 2.0 if unit == "percent" else 0.05 if each.is_rate else 0.02))
    if standard == "latency" or (measure.kind == "duration" and each.name.endswith("_mean")):
        scale = milliseconds(1.0, unit) or (1.0 if standard and not unit else 0.0)
        return seen("slow", course.rise(3.0, _NOTICED_MS / scale) if scale and course.usual() > 0 else None)
    if standard == "cache" and (whole := meaning_of(each.name, unit).capacity(unit, course.usual(1.0))):
        missed = max(2.5 * (whole - course.usual()), whole - course.usual(0.1) + 0.1 * whole)
        return seen("misses", course.where(whole - course.values >= missed))
    if each.is_rate and "miss" in measure.tags:
        return seen("misses", course.rise(10.0, 0.2))
    if each.is_rate:
        is_total = each.name == "request_rate" or (measure.kind == "requests" and not measure.qualifiers)
        is_work = (is_total and not each.labels) or (measure.kind == "progress" and "job" in measure.tags)
        more = is_total and not measure.is_outbound and course.usual() and course.rise(2.5, 1.0)
        return seen("demand", more or None) or seen("idle", course.stop() if is_work else None)
    return _in_gauge(each)


def _in_gauge(each: _Series) -> tuple[str, Change] | None:
    course, kind, tags = each.course, each.measure.kind, each.measure.tags
    if kind in ("waiting", "backlog") and tags & {"connections", "pool"}:
        form, change = "pool_full", course.rise(4.0, 2.0) if each.series.unit == "count" else None
    elif kind == "backlog" and each.series.unit != "bytes":
        form, change = "backlog", course.rise(4.0, 10.0)
    elif (kind == "limit" and "ceiling" in tags) or (
        kind == "state" and ("setting" in tags or (tags & {"flag", "boolean"} and course.values.max() <= 1))
    ):
        is_spare = re.search(r"\b(?:states|id|idle|last|load|in progress)\b", each.words)
        form, change = "setting", None if is_spare else course.flip()
    else:
        is_busy = _IN_PROGRESS.search(each.words) and each.series.unit == "count" and kind in ("usage", "none", "state")
        form, change = "busy", course.rise(3.0, 4.0) if is_busy else None
    return (form, change) if change else None


def _at_limits(read: Sequence[_Series]) -> Iterator[tuple[_Series, str, Change]]:
    """Yield the resources whose use rose to their limit, as a stated share, as a pair of series or as what is left."""
    by_name: defaultdict[str, list[_Series]] = defaultdict(list)
    shares: list[tuple[_Series, str, float]] = []
    for each in read:
        by_name[each.name].append(each)
        meaning = meaning_of(each.name, each.series.unit)
        resource = each.measure.resource or meaning.resource
        is_share = meaning.share and "counter" not in each.measure.tags and (resource != "memory" or each.is_standard)
        if meaning.kind == "saturation" and is_share:
            shares.append(
                (
                    each,
                    resource if meaning.resource != "cpu" else "cpu",
                    meaning.capacity(each.series.unit, each.course.usual(1.0)) or 1,
                )
            )
        elif resource == "disk" and "idle" in each.measure.tags and each.course.usual() > 0:
            change = each.course.where(each.course.values <= (1 - _FULL) * each.course.usual(), fewest=1)
            yield from [(each, "out_of_space", change)] if change else ()
    for pair in pairs_among({name: several[0].measure for name, several in by_name.items()}):
        for used in by_name[pair.first] if pair.relation == "used and limit" else ():
            limits = [each for each in by_name[pair.second] if each.labels.items() <= used.labels.items()]
            # A heap grows to its total and then enlarges it, so only a stated maximum counts.
            limits = [each for each in limits if "ceiling" in each.measure.tags or each.measure.resource == "disk"]
            if limits and (limit := float(limits[0].course.values.min())) > 1 and not _IGNORED.search(used.name):
                shares.append((used, used.measure.resource, limit))
    for each, resource, limit in shares:
        course, form = each.course, _AT_LIMIT.get(resource, "pool_full")
        full = _POOL_FULL if form == "pool_full" else _FULL
        is_full = (course.values >= full * limit) & (course.values > 1.03 * course.usual(0.9))
        if form and course.usual() <= limit and (change := course.where(is_full)):
            yield each, form, replace(change, size=change.size * (0.7 if resource == "memory" else 0.9))


def _times_out(read: Sequence[_Series], name: str) -> bool:
    own = (each for each in read if each.name == name)
    return any(each.course.rise(3.0, _HANGS_MS / (milliseconds(1.0, each.series.unit) or 1.0)) for each in own)


def _fact(each: _Series, form: str, change: Change, about: ServiceName) -> Observation:
    series = each.series
    if not each.is_standard:
        # An exporter's own name is kept, so that it can be looked up.
        on = f" on {series.instance}" if each.name == "up" and series.instance else ""
        subject = redacted(series.metric[:160] + on) + f" of {series.service}"
    else:
        named = metric_of(series.metric, series.service)
        subject = f"the {named[0].lower() + named[1:] if named[1:2].islower() else named}"
    moved = f"{'rose' if change.after > change.before else 'fell'} from {amount(change.before, series.unit)}"
    what = f"{subject} {moved} to {amount(change.after, series.unit)} at {from_epoch(change.since):%H:%M} UTC"
    if form == "changed":
        what = f"{series.service} restarted at {from_epoch(change.since):%H:%M} UTC"
    return Observation(form, about, series.service, "metrics", what, change.since, change.size, series=series)


@lru_cache(maxsize=16384)
def _words(metric: str) -> str:
    return " ".join(words_in(metric))
