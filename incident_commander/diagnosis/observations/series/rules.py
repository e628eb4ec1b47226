"""The rules that say what a movement of one series means.

Each rule recognises one type of series, and returns None for all others. The first rule in `RULES` that recognises a
series decides, even if the series did not move. So the specific rules come before the general ones.

The thresholds are judgements. A lower one finds a fault earlier, but reports more of a healthy system's noise. Each
rise needs both a factor, which suits busy series, and an amount, which keeps a series near zero from counting.
"""

import re
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from incident_commander.diagnosis.meaning.errors import parse_error
from incident_commander.diagnosis.meaning.metric_kinds import convert_to_milliseconds, infer_metric_meaning
from incident_commander.diagnosis.meaning.observation_kinds import get_observation_kind

from .baseline import LevelShift, MinRise
from .metric import Metric

MAX_PROBE_SUCCESS_SHARE = 0.6
"""A probe fails if its success falls below this share of the usual. That includes one of two targets failing."""
MIN_RESTART_RISE = MinRise(factor=1.0, amount=1.0)
"""A single restart is enough."""
MIN_CLOCK_OFFSET_SECONDS = 1.0
"""A clock is wrong if it is off by this much more than twice its usual offset. NTP keeps it within milliseconds."""

MIN_NAMED_ERROR_WEIGHT = 0.55
"""The weight that a kind needs to be read from a metric's name. General words such as "timeout" are in many names."""
NAMED_ERROR_FACTOR = 0.85
"""Scales the size of an error that is read from a metric's name, so that a quoted message ranks higher."""
MIN_NAMED_ERROR_RISE_FACTOR = 5.0
"""Such errors occur now and then in a healthy system, so they must become several times as frequent."""
MIN_SCANNED_ROWS = 1000.0
"""The smallest rise in scanned rows. A database scans small tables even if they have an index."""
MIN_ERRORS_PER_SECOND = 0.05
"""The smallest rise in a rate of errors. It is three a minute, so that a single error does not count."""
MIN_WAITING_TIME = 5.0
"""The smallest rise in time spent waiting, in any unit. `magnitudes.py` then judges the time itself."""
HELD_SESSIONS_FACTOR = 3.0
"""Raises the threshold for idle transactions, because a busy application always has a session between statements."""

MIN_LAG_RISE = MinRise(factor=4.0, amount=10.0)
"""For a replica's lag in seconds or operations. A healthy replica is often a few of them behind."""
MIN_LAG_BYTES_RISE = MinRise(factor=4.0, amount=1e6)
"""For a replica's lag in bytes. A healthy replica is often some kilobytes behind."""
MIN_ERROR_RATE_RISE = MinRise(factor=4.0, amount=MIN_ERRORS_PER_SECOND)
"""For failures per second."""
MIN_ERROR_PERCENT_RISE = MinRise(factor=4.0, amount=2.0)
"""For the percentage of requests that fail. Many services always fail a smaller share."""
MIN_ERROR_RATIO_RISE = MinRise(factor=4.0, amount=0.02)
"""The same for a share between 0 and 1."""
MIN_LATENCY_FACTOR = 3.0
"""Latency varies with load, so it must become several times as long."""
MIN_LATENCY_RISE_MS = 80.0
"""A user would hardly notice a smaller rise."""
MIN_MISS_SHARE_FACTOR = 2.5
"""The share of lookups that miss must grow by this factor, because a poor cache also varies more."""
MIN_HIT_SHARE_DROP = 0.1
"""The share of hits must also fall this far below its usual low, so that 99 % to 97 % does not count."""
MIN_MISS_RATE_RISE = MinRise(factor=10.0, amount=0.2)
"""For misses per second. The factor is large, because misses also grow with traffic."""
MIN_DEMAND_RISE = MinRise(factor=2.5, amount=1.0)
"""For requests per second. Ordinary traffic can double within minutes."""
MIN_POOL_WAITERS_RISE = MinRise(factor=4.0, amount=2.0)
"""For clients that wait for a connection. Hardly any wait at a healthy pool."""
MIN_BACKLOG_RISE = MinRise(factor=4.0, amount=10.0)
"""For the length or age of a queue. A healthy queue holds a few items."""
MIN_IN_PROGRESS_RISE = MinRise(factor=3.0, amount=4.0)
"""For operations in progress. A few of them can overlap by chance."""
MIN_PACKET_LOSS_RISE = MinRise(factor=5.0, amount=1.0)
"""For packets that are dropped or sent again per second. A healthy network loses a few."""

LOST_PACKETS = re.compile(r"(?i)node_(?:netstat_tcp\w*retrans\w*|network_(?:receive|transmit)_drop\w*|qdisc_drops\w*)")
_PROCESS_EXISTS = re.compile(r"(?:[a-z0-9]+_)?up|instances|\w+_num_procs|resident_memory_bytes")
_REPLICATION = re.compile(r"replica|slave|behind_master|master_link|replay")
_IN_PROGRESS = re.compile(r"\b(?:busy|active|running|working|in ?flight|in progress)\b(?! users)")
_CHANGES_ROUTINELY = re.compile(r"\b(?:states|id|idle|last|load|in progress)\b")


class SeriesMatch(NamedTuple):
    """A rule's answer: the kind of observation, and the shift that shows it, or None if the series is normal."""

    kind: str
    shift: LevelShift | None


Rule = Callable[[Metric], SeriesMatch | None]


def match_series_rules(metric: Metric) -> SeriesMatch | None:
    """Return the answer of the first rule that recognises a series, or None if no rule does."""
    for rule in RULES:
        if (match := rule(metric)) is not None:
            return match
    return None


def _process_gone(metric: Metric) -> SeriesMatch | None:
    """A process has vanished. For example, `pg_up` falls to 0."""
    if not _PROCESS_EXISTS.fullmatch(metric.name):
        return None
    return SeriesMatch("down", metric.samples.fall_to_zero())


def _probe_fails(metric: Metric) -> SeriesMatch | None:
    """A probe from outside fails. For example, the blackbox exporter gets a 503."""
    if metric.name != "probe_success_ratio":
        return None
    samples = metric.samples
    is_failing = samples.values < MAX_PROBE_SUCCESS_SHARE * samples.usual_low
    return SeriesMatch("failing", samples.shift_where(is_failing, min_samples=1))


def _consumers_gone(metric: Metric) -> SeriesMatch | None:
    """A queue has lost its consumers. For example, `rabbitmq_queue_consumers` falls to 0."""
    if "consumer" not in metric.words or metric.is_rate or metric.measure.kind == "backlog":
        return None
    # Other gauges about consumers, such as their utilisation, fall to zero whenever a queue is empty.
    counts_consumers = metric.name.endswith("consumers")
    return SeriesMatch("no_consumers", metric.samples.fall_to_zero() if counts_consumers else None)


def _match_restart(metric: Metric) -> SeriesMatch | None:
    """A process was restarted. For example, `process_start_time_seconds` jumps."""
    if metric.measure.kind != "restarts":
        return None
    return SeriesMatch("changed", metric.samples.flip() or metric.samples.rise(MIN_RESTART_RISE))


def _clock_wrong(metric: Metric) -> SeriesMatch | None:
    """A machine's clock is wrong. For example, `node_timex_offset_seconds` moves to -300."""
    if not metric.name.startswith("node_timex"):
        return None
    samples = metric.samples
    is_wrong = np.abs(samples.values) >= MIN_CLOCK_OFFSET_SECONDS + 2 * abs(samples.usual)
    return SeriesMatch("clock", samples.shift_where(is_wrong))


def _packets_lost(metric: Metric) -> SeriesMatch | None:
    """A machine loses packets. For example, `node_netstat_Tcp_RetransSegs` rises."""
    if not LOST_PACKETS.fullmatch(metric.name):
        return None
    return SeriesMatch("packet_loss", metric.samples.rise(MIN_PACKET_LOSS_RISE) if metric.is_rate else None)


def _named_error(metric: Metric) -> SeriesMatch | None:
    """A series rises whose name or labels state a reason. For example, `pg_stat_database_deadlocks` rises."""
    error = parse_error(metric.words)
    if error is None or error.is_vague:
        return None
    is_specific = get_observation_kind(error.kind).weight >= MIN_NAMED_ERROR_WEIGHT or error.kind == "held"
    is_setting = bool(metric.measure.tags & {"ceiling", "period"})  # such as the length of a lock timeout
    if not is_specific or is_setting:
        return None
    min_amount = _min_error_amount(metric, error.kind)
    if error.kind == "held":
        min_amount *= HELD_SESSIONS_FACTOR
    shift = metric.samples.rise(MinRise(MIN_NAMED_ERROR_RISE_FACTOR, min_amount))
    return SeriesMatch(error.kind, shift.scale_size(NAMED_ERROR_FACTOR) if shift else None)


def _min_error_amount(metric: Metric, kind: str) -> float:
    if kind == "scans":
        return MIN_SCANNED_ROWS
    if metric.is_rate:
        return MIN_ERRORS_PER_SECOND
    if metric.measure.kind in ("duration", "waiting") and metric.unit != "count":
        return MIN_WAITING_TIME
    return 1


def _replica_behind(metric: Metric) -> SeriesMatch | None:
    """Replication lags or stops. For example, `pg_replication_lag_seconds` rises, or a link's state falls to 0."""
    if metric.is_rate or not _REPLICATION.search(metric.name):
        return None
    if metric.measure.kind == "backlog":
        return SeriesMatch(
            "replication", metric.samples.rise(MIN_LAG_BYTES_RISE if metric.unit == "bytes" else MIN_LAG_RISE)
        )
    if metric.measure.kind == "state":
        return SeriesMatch("replication", metric.samples.fall_to_zero())
    return None


def _more_failures(metric: Metric) -> SeriesMatch | None:
    """More requests fail. For example, the rate of `http_requests_total{status="500"}` rises."""
    has_name_of_errors = bool(metric.cloudwatch_name) and infer_metric_meaning(metric.cloudwatch_name).kind == "errors"
    counts_failures = metric.is_rate and ("failed" in metric.measure.tags or has_name_of_errors)
    if metric.standard_kind != "errors" and not counts_failures:
        return None
    if metric.unit == "percent":
        return SeriesMatch("failing", metric.samples.rise(MIN_ERROR_PERCENT_RISE))
    return SeriesMatch("failing", metric.samples.rise(MIN_ERROR_RATE_RISE if metric.is_rate else MIN_ERROR_RATIO_RISE))


def _slower(metric: Metric) -> SeriesMatch | None:
    """Operations take longer. For example, the mean of `http_request_duration_seconds` rises."""
    is_mean_duration = metric.measure.kind == "duration" and metric.name.endswith("_mean")
    if metric.standard_kind != "latency" and not is_mean_duration:
        return None
    # A standard series without a unit is in milliseconds.
    ms_per_unit = 1.0 if metric.is_standard and not metric.unit else convert_to_milliseconds(1.0, metric.unit)
    if ms_per_unit and metric.samples.usual > 0:
        return SeriesMatch("slow", metric.samples.rise(MinRise(MIN_LATENCY_FACTOR, MIN_LATENCY_RISE_MS / ms_per_unit)))
    return SeriesMatch("slow", None)


def _lower_hit_ratio(metric: Metric) -> SeriesMatch | None:
    """A cache answers a smaller share of lookups. For example, `cache_hit_ratio` falls from 0.95 to 0.4."""
    if metric.standard_kind != "cache":
        return None
    samples = metric.samples
    all_hits = infer_metric_meaning(metric.name, metric.unit).capacity(metric.unit, samples.baseline_max)  # 1 or 100
    if not all_hits:
        return None
    min_misses = max(
        MIN_MISS_SHARE_FACTOR * (all_hits - samples.usual),
        all_hits - samples.usual_low + MIN_HIT_SHARE_DROP * all_hits,
    )
    return SeriesMatch("misses", samples.shift_where(all_hits - samples.values >= min_misses))


def _more_misses(metric: Metric) -> SeriesMatch | None:
    """More lookups miss a cache. For example, the rate of `redis_keyspace_misses_total` rises."""
    if not metric.is_rate or "miss" not in metric.measure.tags:
        return None
    return SeriesMatch("misses", metric.samples.rise(MIN_MISS_RATE_RISE))


def _throughput_changed(metric: Metric) -> SeriesMatch | None:
    """Traffic surges, or work stops. For example, the rate of `nginx_http_requests_total` triples, or falls to 0."""
    if not metric.is_rate:
        return None
    measure = metric.measure
    counts_requests = metric.name == "request_rate" or (measure.kind == "requests" and not measure.qualifiers)
    if counts_requests and not measure.is_outbound and metric.samples.usual != 0:
        surge = metric.samples.rise(MIN_DEMAND_RISE)
        if surge:
            return SeriesMatch("demand", surge)
    # A series with labels counts only some requests, which may stop while the others go on.
    counts_all_requests = counts_requests and not metric.labels
    counts_jobs = measure.kind == "progress" and "job" in measure.tags
    return SeriesMatch("idle", metric.samples.fall_to_zero() if counts_all_requests or counts_jobs else None)


def _waiting_for_pool(metric: Metric) -> SeriesMatch | None:
    """Clients wait for a connection. For example, `pgbouncer_pools_client_waiting_connections` rises."""
    if metric.measure.kind not in ("waiting", "backlog") or not metric.measure.tags & {"connections", "pool"}:
        return None
    return SeriesMatch("pool_full", metric.samples.rise(MIN_POOL_WAITERS_RISE) if metric.unit == "count" else None)


def _backlog_grows(metric: Metric) -> SeriesMatch | None:
    """Work waits in a queue. For example, `rabbitmq_queue_messages_ready` rises."""
    if metric.measure.kind != "backlog" or metric.unit == "bytes":
        return None
    return SeriesMatch("backlog", metric.samples.rise(MIN_BACKLOG_RISE))


def _setting_changed(metric: Metric) -> SeriesMatch | None:
    """A limit, a setting or a flag has a new value. For example, `pg_settings_max_connections` falls to 10."""
    if not _is_setting(metric):
        return None
    return SeriesMatch("setting", None if _CHANGES_ROUTINELY.search(metric.words) else metric.samples.flip())


def _is_setting(metric: Metric) -> bool:
    tags = metric.measure.tags
    if metric.measure.kind == "limit":
        return "ceiling" in tags
    if metric.measure.kind != "state":
        return False
    if "setting" in tags:
        return True
    return bool(tags & {"flag", "boolean"} and metric.samples.values.max() <= 1)


def _more_in_progress(metric: Metric) -> SeriesMatch | None:
    """More operations are in progress at once. For example, `http_requests_in_flight` rises."""
    is_count = metric.unit == "count" and metric.measure.kind in ("usage", "none", "state")
    if not is_count or not _IN_PROGRESS.search(metric.words):
        return None
    return SeriesMatch("busy", metric.samples.rise(MIN_IN_PROGRESS_RISE))


RULES: tuple[Rule, ...] = (
    _process_gone,
    _probe_fails,
    _consumers_gone,
    _match_restart,
    _clock_wrong,
    _packets_lost,
    _named_error,
    _replica_behind,
    _more_failures,
    _slower,
    _lower_hit_ratio,
    _more_misses,
    _throughput_changed,  # This rule takes all remaining rates, so the rules below see only gauges.
    _waiting_for_pool,
    _backlog_grows,
    _setting_changed,
    _more_in_progress,
)
