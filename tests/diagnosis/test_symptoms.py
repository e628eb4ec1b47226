from datetime import timedelta

import pytest

from incident_commander.core.telemetry import LogRecord
from incident_commander.diagnosis.changes.diffs import read_diff
from incident_commander.diagnosis.changes.effect_kinds import Effect
from incident_commander.diagnosis.changes.mechanisms import find_effect_mechanisms
from incident_commander.diagnosis.changes.settings import find_changed_settings
from incident_commander.diagnosis.meaning.errors import find_stated_fault, infer_error_kind
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.meaning.observation_kinds import get_observation_kind
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from tests.fixes.agents.shop import CHECKOUT, NOW, Shop


@pytest.mark.parametrize(
    ("metric", "kind"),
    [
        ("db_pool_wait_seconds_p99", "pool"), ("container_memory_rss_mb", "memory"), ("cache_hit_ratio", "cache"),
        ("db_query_duration_p99_ms", "slow_query"), ("http_server_duration_p99_ms", "latency"),
        ("error_rate_5xx_ratio", "errors"), ("kafka_consumer_lag", "queue"), ("requests_per_sec", "traffic"),
        ("go_goroutines", "threads"), ("tls_handshake_errors_per_sec", "tls"), ("CPUUtilization", "cpu"),
        ("RDSCPUUtilizationHigh", "cpu"), ("http_502_per_sec", "errors"), ("basket_colour", None),
    ],
)  # fmt: skip
def test_a_metric_is_of_the_kind_that_its_name_says(metric: str, kind: str | None) -> None:
    assert infer_metric_meaning(metric).topic == kind


@pytest.mark.parametrize(
    ("line", "kind"),
    [
        ("panic: runtime error: invalid memory address or nil pointer dereference", "crash"),
        ("dial tcp: lookup shop on 10.0.0.10:53: no such host", "dns"),
        ("pq: deadlock detected", "deadlock"),
        ("write /var/log/a: no space left on device", "disk"),
        ("answered 429 Too Many Requests", "limited"),
        ("missing required field", "decode"),
        ("dial tcp 10.3.1.9:8443: connect: cannot assign requested address", "fd"),
        ("fatal error: concurrent map writes", "crash"),
        ("Filesystem /data: usage 95%, 10.5G available", "disk"),
    ],
)
def test_an_error_has_the_topic_of_its_kind(line: str, kind: str) -> None:
    assert topic_of_line(line) == kind


def topic_of_line(line: str) -> str | None:
    kind = infer_error_kind(line)
    return get_observation_kind(kind).topic if kind else None


def test_numbers_are_no_status_codes_by_chance() -> None:
    assert topic_of_line("served in 4291 ms") is None
    assert topic_of_line("order 140134 placed") is None


@pytest.mark.parametrize("line", ["slow query: SELECT 1", "missing required field", "volume is 91% full, 3 GiB left"])
def test_a_vague_message_has_a_topic_but_states_no_fault(line: str) -> None:
    assert topic_of_line(line)
    assert find_stated_fault(line) is None


def test_a_symptom_in_the_logs_is_one_of_the_observations() -> None:
    message = "Knex: Timeout acquiring a connection. The pool is probably full."
    logs = tuple(LogRecord(NOW - timedelta(seconds=9 * ago), CHECKOUT, "ERROR", message) for ago in range(50, 0, -1))
    telemetry = Shop(broken={(CHECKOUT, "error_ratio"): 0.4}, logs=logs).case().observations
    reading = IncidentReading(telemetry, {CHECKOUT: NOW})
    by_signal = {each.signal: each for each in reading.symptoms}
    assert {signal: each.topic for signal, each in by_signal.items()} == {"logs": "pool", "metrics": "errors"}
    assert by_signal["logs"] in reading.observations


def mechanisms(old: str, new: str, path: str = "a.yaml") -> set[str]:
    (hunk,) = read_diff(f"@@ {path} @@\n-{old}\n+{new}\n")
    (setting,) = find_changed_settings(hunk)[0]
    return {kind for way in find_effect_mechanisms(Effect("setting", 1.0, "", setting)) for kind in way.causes}


def test_a_smaller_pool_runs_out_and_a_longer_idle_time_does_not() -> None:
    assert "pool" in mechanisms("max_conns: 50", "max_conns: 10")
    assert "pool" not in mechanisms("max_conn_idle: 30s", "max_conn_idle: 5m")


def test_the_direction_of_a_setting_decides() -> None:
    assert "cache" in mechanisms("cache_ttl: 15m", "cache_ttl: 15s")
    assert "cache" not in mechanisms("cache_ttl: 15s", "cache_ttl: 15m")
    assert "disk" in mechanisms("log_level: info", "log_level: debug")
    assert "disk" not in mechanisms("log_level: debug", "log_level: info")
