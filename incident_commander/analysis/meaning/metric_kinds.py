"""Classifies a metric by the words of its name and its unit.

The kinds are the four golden signals (Beyer et al., *Site Reliability Engineering*, 2016, ch. 6) plus availability,
cache, limits and others.
"""

import re
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Literal

from ..vocabulary import word_set

MetricKind = Literal[
    "latency", "errors", "traffic", "saturation", "availability", "cache", "limit", "io",
    "clients", "conversion", "refusals", "denials", "identity", "egress", "other",
]  # fmt: skip
"""The kinds of metric, which are the golden signals, availability, cache hits, limits and the following.

- `io`: The latency of a volume.
- `clients`: The share of requests from unknown sources or from a few sources.
- `conversion`: The share of requests that lead to a business transaction.
- `refusals`: Responses that blame the client (4xx, blocked or challenged).
- `denials`: Calls made with an identity's credentials that were denied.
- `identity`: All calls made with an identity's credentials.
- `egress`: The bytes sent.
"""
Resource = Literal["cpu", "memory", "pool", "disk", "queue", "none"]
Harm = Literal["up", "down", "either"]

NO_TROUBLE: frozenset[MetricKind] = frozenset(
    ("traffic", "clients", "conversion", "refusals", "denials", "identity", "egress", "other")
)
"""The kinds of metric that can help explain a problem, but whose anomalies alone do not make a service unhealthy."""

_LATENCY = word_set("latency latencies lat duration elapsed response wait p50 p75 p90 p95 p99 p999 time rtt rt")
_ERRORS = word_set(
    "error errors err 5xx 4xx fail failed failure failures fault faults exception exceptions panic "
    "panics oom killed rejected rejects timeout timeouts drops dropped restarts restart crash "
    "crashes aborted denied servfail nxdomain throttles unhealthy unavailable"
)
_TRAFFIC = word_set(
    "request requests rps qps tps throughput queries invocations calls hits messages visitors lps sent received "
    "iops ops workload req reqs rpm"
)
_RESOURCES: tuple[tuple[Resource, frozenset[str]], ...] = (
    ("queue", word_set("queue queued backlog lag depth buffer buffered pending age visible unacked")),
    ("cpu", word_set("cpu throttled throttling load cores")),
    ("pool", word_set("pool connection connections conn conns threads sessions workers fds handles concurrent")),
    ("memory", word_set("memory mem heap rss swap gc resident")),
    ("disk", word_set("disk storage volume filesystem inode inodes fs space")),
)
_AVAILABILITY = word_set("availability available healthy up ready instances replicas uptime alive nodes")
_CACHE = word_set("hit hits")
_LIMIT = word_set("limit max quota maximum desired")
_LEFT = word_set("free freeable available remaining left headroom unused credit credits balance budget")
_SPENT, _THROTTLED = word_set("credit credits balance budget"), word_set("throttle throttled")
_USED = word_set("used usage utilization utilisation")
_SUCCESS = word_set("success successes successful succeeded")
_DENIED = word_set("denied denials unauthorized unauthorised forbidden accessdenied")
_AUTH = word_set("auth authentication authorization authorisation login logins signin token")
_REFUSED = word_set("4xx blocked challenged captcha challenges")
_SOURCES = word_set("source sources ip ips addresses bot bots")
_BUSINESS = word_set("conversion checkout checkouts purchase purchases")
_IDENTITY = word_set("identity identities principal credential credentials")
_SENT = word_set("out outbound sent transmit transmitted tx")
_VOLUME = word_set("io disk volume read write storage fs filesystem")
_BUSY, _FILLED = word_set("io busy iowait"), word_set("used usage full space free inode inodes")
_TRANSFERS = word_set("io iops ops read reads write writes written throughput")
_PERCENT_UNITS = frozenset(("percent", "%", "pct"))
_SHARE = word_set("utilization utilisation percent pct ratio percentage")
_RATE_UNITS = frozenset(("per_second", "per_minute", "1/s", "count/second"))
_BYTES = {"bytes": 2.0**20, "kib": 2.0**10, "mib": 1.0, "mb": 1.0, "gib": 2.0**-10, "gb": 2.0**-10}
"""The size of one mebibyte in each unit."""
_LEAST_CORES, _LEAST_MEBIBYTES, _LEAST_CONNECTIONS, _LEAST_MS, _LEAST_LAG_MS = 0.25, 64.0, 5.0, 5.0, 100.0
"""Amounts below these are too small to matter, even if they are many times the usual value."""
_MOST_CORES = 32.0
"""If a CPU usage has no unit and exceeds this value, it is read as a percentage. Few services use more cores."""
_AMOUNTS = word_set("cores millicores nanocores m seconds total time")
_TIME_UNITS = {"ms": 1.0, "milliseconds": 1.0, "s": 1e3, "seconds": 1e3, "us": 1e-3, "microseconds": 1e-3}


@dataclass(frozen=True, slots=True)
class Meaning:
    """A description of what a metric measures.

    Attributes:
        resource: The resource that a saturation or limit metric measures, otherwise `none`.
        harm: The direction of change that is bad, or `either`.
        share: Whether the value is a fraction or percentage, and therefore has a natural maximum.
        least: The largest amount that is too small to matter, in the metric's unit, or 0 if that is unknown.
        remaining: Whether the metric measures how much of the resource is left.
        maybe_percent: Whether the metric is a CPU usage that has no unit and might therefore be a percentage.
    """

    kind: MetricKind
    resource: Resource
    harm: Harm
    share: bool
    least: float = 0.0
    remaining: bool = False
    maybe_percent: bool = False

    def capacity(self, unit: str, largest: float) -> float | None:
        """Return the metric's natural maximum in its own unit, or None if it has none.

        Args:
            largest: The largest observed value. It decides between a maximum of 1 and 100 if the unit is ambiguous.
        """
        if not self.share:
            return 100.0 if self.maybe_percent and _MOST_CORES < largest <= 100.0 else None
        if unit.lower() in _PERCENT_UNITS:
            return 100.0
        if unit.lower() == "ratio":
            return 1.0
        return 1.0 if largest <= 1.5 else 100.0


@lru_cache(maxsize=4096)
def meaning_of(metric: str, unit: str = "") -> Meaning:
    """Classify a metric by its name and unit. An unrecognised metric has the kind `other`."""
    known = frozenset(words_in(metric))
    meaning = _meaning(known, unit.lower())
    bare = meaning.resource == "cpu" and not unit and bool(known & _USED) and not known & _AMOUNTS
    return replace(meaning, least=_least(meaning, known | {unit.lower()}), maybe_percent=bare)


@lru_cache(maxsize=4096)
def words_in(metric: str) -> tuple[str, ...]:
    """Split a metric name such as `CPUUtilization`, `cpu.utilization` or `p90latency` into lower-case words."""
    spaced = re.sub(
        r"(?<=[a-z])(?=[A-Z]|[45]xx)|(?<=[A-Z])(?=[A-Z][a-z])|(?<=[0-9])(?=[A-Za-z]{3}|[A-Z][a-z])(?!xx|XX)",
        "_",
        metric,
    )
    return tuple(word for word in re.split(r"[^a-z0-9]+", spaced.lower()) if word)


def _least(meaning: Meaning, words: frozenset[str]) -> float:
    if meaning.kind == "latency":
        return min((_LEAST_MS / each for name, each in _TIME_UNITS.items() if name in words), default=0.0)
    if meaning.kind != "saturation" or meaning.share:
        return 0.0
    match meaning.resource:
        case "cpu":
            # Cores are the largest unit of CPU, so their least amount is irrelevant in any other unit too.
            return 1000 * _LEAST_CORES if "millicores" in words else _LEAST_CORES
        case "memory" | "disk":
            return max((_LEAST_MEBIBYTES * each for name, each in _BYTES.items() if name in words), default=0.0)
        case "pool":
            return _LEAST_CONNECTIONS
        case "queue":
            return min((_LEAST_LAG_MS / each for name, each in _TIME_UNITS.items() if name in words), default=0.0)
        case _:
            return 0.0


def _meaning(known: frozenset[str], unit_name: str) -> Meaning:
    share = unit_name in _PERCENT_UNITS or unit_name == "ratio" or (not unit_name and bool(known & _SHARE))
    resource: Resource = next((name for name, vocabulary in _RESOURCES if known & vocabulary), "none")

    if "cache" in known and known & _CACHE and "miss" not in known:
        return Meaning("cache", "none", "down", share)
    if known & _LEFT and (resource != "none" or known & _SPENT):
        return Meaning("other" if resource == "none" else "limit", resource, "down", False, remaining=True)
    if known & _LIMIT and resource != "none" and not known & _USED:
        return Meaning("limit", resource, "down", False)
    if known & _SUCCESS and (share or "rate" in known):
        return Meaning("availability", "none", "down", unit_name not in _RATE_UNITS)
    if {"un", "healthy"} <= known or (known & _THROTTLED and known & _TRAFFIC):
        return Meaning("errors", "none", "up", share)
    if known & _DENIED or (known & _AUTH and known & _ERRORS):
        return Meaning("denials", "none", "up", share)
    if known & _REFUSED or (known & {"client", "clients"} and known & _ERRORS):
        return Meaning("refusals", "none", "up", share)
    if known & _ERRORS:
        return Meaning("errors", "disk" if known & _VOLUME else resource, "up", share)
    if "egress" in known or (known & {"bytes", "network"} and known & _SENT):
        return Meaning("egress", "none", "up", False)
    if known & _IDENTITY and (known & _TRAFFIC or unit_name in _RATE_UNITS):
        return Meaning("identity", "none", "up", False)
    if share and known & _SOURCES:
        return Meaning("clients", "none", "up", True)
    if share and known & _BUSINESS:
        return Meaning("conversion", "none", "down", True)
    if known & _VOLUME and "latency" in known:
        return Meaning("io", "disk", "up", False)
    if "age" in known or (resource == "queue" and unit_name not in _RATE_UNITS):
        return Meaning("saturation", "queue", "up", share)
    if "wait" in known and resource == "pool":
        return Meaning("saturation", "pool", "up", False)
    if "iops" in known and share:
        return Meaning("saturation", "cpu", "up", share)
    if resource == "disk" and not share and known & _TRANSFERS and not known & (_LATENCY | _FILLED):
        return Meaning("other", "none", "up", False)
    if resource == "disk" and share and known & _BUSY and not known & _FILLED:
        # A busy disk is not a full one: its utilisation is like that of a processor.
        return Meaning("saturation", "cpu", "up", share)
    if resource == "cpu" or (resource in ("memory", "pool", "disk") and not known & _LATENCY):
        return Meaning("saturation", resource, "up", share)
    if known & _LATENCY or unit_name in _TIME_UNITS:
        return Meaning("latency", "none", "up", False)
    if known & _AVAILABILITY and not known & _TRAFFIC:
        return Meaning("availability", "none", "down", False)
    if known & _TRAFFIC or unit_name in _RATE_UNITS or {"per", "second"} <= known or {"per", "sec"} <= known:
        return Meaning("traffic", "none", "either", False)
    return Meaning("other", "none", "either", False)


def milliseconds(value: float, unit: str) -> float | None:
    """Convert `value` to milliseconds. Return None if `unit` is not a unit of time."""
    factor = _TIME_UNITS.get(unit.lower())
    return None if factor is None else value * factor
