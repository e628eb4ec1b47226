import pytest

from incident_commander.diagnosis.meaning import infer_metric_measure
from incident_commander.diagnosis.meaning.lexicon import load_grammar
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.meaning.topics import load_topics

from .corpus import expositions

SIGNALS_BY_KIND = {
    "requests": {"traffic", "cache", "availability", "refusals", "identity", "clients", "conversion", "other"},
    "errors": {"errors", "refusals", "denials"},
    "duration": {"latency", "io", "saturation"},
    "waiting": {"saturation", "latency", "other"},
    "usage": {"saturation", "limit", "other"},
    "limit": {"limit", "other"},
    "backlog": {"saturation"},
    "progress": {"traffic", "availability", "other"},
    "state": {"availability", "errors", "other"},
    "restarts": {"errors", "other"},
    "none": {"egress", "other"},
}
SIGNALS_BY_TOPIC = {
    "traffic": {"traffic"},
    "errors": {"errors", "refusals", "availability"},
    "cpu": {"saturation", "limit", "errors"},
    "pool": {"saturation", "limit", "errors"},
}


@pytest.mark.parametrize(
    ("metric", "unit", "kind", "resource", "harm"),
    [
        ("latency_p99_ms", "ms", "latency", "none", "up"),
        ("http_server_duration_p99_ms", "", "latency", "none", "up"),
        ("error_ratio", "ratio", "errors", "none", "up"),
        ("http_5xx_per_sec", "", "errors", "none", "up"),
        ("request_rate", "per_second", "traffic", "none", "either"),
        ("db_queries_per_second", "", "traffic", "none", "either"),
        ("CPUUtilization", "percent", "saturation", "cpu", "up"),
        ("memory_utilization", "percent", "saturation", "memory", "up"),
        ("connection_pool_utilization", "percent", "saturation", "pool", "up"),
        ("disk_used_pct", "", "saturation", "disk", "up"),
        ("queue_depth", "count", "saturation", "queue", "up"),
        ("oldest_message_age_seconds", "seconds", "saturation", "queue", "up"),
        ("cache_hit_ratio", "ratio", "cache", "none", "down"),
        ("instances", "count", "availability", "none", "down"),
        ("db_pool_max_conns", "", "limit", "pool", "down"),
        ("new_source_ratio", "ratio", "clients", "none", "up"),
        ("checkout_ratio", "ratio", "conversion", "none", "down"),
        ("client_error_ratio", "ratio", "refusals", "none", "up"),
        ("HTTPCode_Target_4XX_Count", "count", "refusals", "none", "up"),
        ("HTTPCode_Target_5XX_Count", "count", "errors", "none", "up"),
        ("BlockedRequests", "count", "refusals", "none", "up"),
        ("auth_failure_rate", "per_second", "denials", "none", "up"),
        ("identity_call_rate", "per_second", "identity", "none", "up"),
        ("egress_bytes_per_second", "bytes_per_second", "egress", "none", "up"),
        ("NetworkOut", "bytes", "egress", "none", "up"),
        ("io_latency_ms", "ms", "io", "disk", "up"),
        ("WriteLatency", "seconds", "io", "disk", "up"),
        ("write_error_rate", "per_second", "errors", "disk", "up"),
        ("FreeStorageSpace", "bytes", "limit", "disk", "down"),
        ("FreeableMemory", "bytes", "limit", "memory", "down"),
        ("CPUCreditBalance", "count", "limit", "cpu", "down"),
        ("error_budget_remaining", "ratio", "other", "none", "down"),
        ("UnHealthyHostCount", "count", "errors", "none", "up"),
        ("HealthyHostCount", "count", "availability", "none", "down"),
        ("order_success_ratio", "", "availability", "none", "down"),
        ("ThrottledRequests", "count", "errors", "none", "up"),
        ("ApproximateNumberOfMessagesVisible", "count", "saturation", "queue", "up"),
        ("disk_io_utilization_ratio", "", "saturation", "cpu", "up"),
        ("disk_utilization", "percent", "saturation", "disk", "up"),
        ("MemoryUsageRate(%)", "percent", "saturation", "memory", "up"),
        ("cpu_cores", "count", "saturation", "cpu", "up"),
        ("machine_cpu_cores", "", "limit", "cpu", "down"),
        ("mysql_global_status_threads_connected", "", "saturation", "pool", "up"),
        ("rabbitmq_queue_messages_ready", "", "saturation", "queue", "up"),
        ("deadlocks_per_second", "per_second", "errors", "none", "up"),
        ("http_request_duration_seconds_count", "per_second", "traffic", "none", "either"),
        ("restarts", "count", "errors", "none", "up"),
        ("flux_capacity", "", "other", "none", "either"),
    ],
)
def test_a_metric_is_classified_by_the_words_of_its_name(
    metric: str, unit: str, kind: str, resource: str, harm: str
) -> None:
    meaning = infer_metric_meaning(metric, unit)
    assert (meaning.kind, meaning.resource, meaning.harm) == (kind, resource, harm)


def test_a_share_ends_at_one_or_at_a_hundred_by_its_unit_else_by_its_values() -> None:
    assert infer_metric_meaning("cpu_utilization", "percent").capacity("percent", 0.4) == 100.0
    assert infer_metric_meaning("cpu_utilization", "").capacity("", 0.97) == 1.0
    assert infer_metric_meaning("cpu_utilization", "").capacity("", 96.0) == 100.0
    assert infer_metric_meaning("queue_depth", "count").capacity("count", 900.0) is None


def test_a_start_time_is_not_a_latency() -> None:
    meaning = infer_metric_meaning("process_start_time_seconds", "seconds")
    assert infer_metric_measure("process_start_time_seconds").kind == "restarts"
    assert (meaning.kind, meaning.topic) == ("other", None)


def test_blocked_clients_are_waiting_connections_and_not_refused_requests() -> None:
    meaning = infer_metric_meaning("redis_blocked_clients", "count")
    assert infer_metric_measure("redis_blocked_clients").kind == "waiting"
    assert (meaning.kind, meaning.resource, meaning.topic) == ("saturation", "pool", "pool")


def test_the_signal_and_the_topic_agree_with_what_a_real_metric_measures() -> None:
    names = {name for program in expositions("development").values() for name in program.types}
    for name in names:
        meaning = infer_metric_meaning(name)
        assert meaning.kind in SIGNALS_BY_KIND[infer_metric_measure(name).kind], name
        if meaning.topic in SIGNALS_BY_TOPIC:
            assert meaning.kind in SIGNALS_BY_TOPIC[meaning.topic], name


def test_every_topic_of_a_metric_is_defined() -> None:
    assert {topic for topic, _ in load_grammar().topics} <= load_topics().keys()
