"""What the grammar makes of the real output of programs."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.diagnosis.meaning import find_metric_pairs, infer_metric_measure

from .corpus import expositions

DEVELOPMENT = expositions("development")
KNOWN = {name: measure for each in DEVELOPMENT.values() for name, measure in each.measures().items()}
EXPECTED = {
    "requests": "apache_accesses_total bind_incoming_queries_total nginx_connections_accepted varnish_main_cache_hit",
    "errors": "postfix_smtp_status_deferred pg_stat_database_xact_rollback etcd_server_proposals_failed_total",
    "duration": "apache_duration_ms_total SeaweedFS_s3_request_seconds_sum pg_stat_database_blk_write_time",
    "waiting": "pgbouncer_pools_client_waiting_connections haproxy_backend_queue_time_average_seconds",
    "usage": "redis_memory_used_bytes node_cpu_seconds_total caddy_http_requests_in_flight process_open_fds",
    "limit": "process_max_fds rabbitmq_resident_memory_limit_bytes pg_settings_max_connections",
    "backlog": "haproxy_backend_current_queue etcd_server_proposals_pending redis_connected_slave_lag_seconds",
    "progress": "prometheus_tsdb_compactions_total redis_master_repl_offset redis_rdb_last_save_timestamp_seconds",
    "state": "pg_up etcd_server_has_leader node_filesystem_readonly pg_settings_default_transaction_read_only",
    "restarts": "process_start_time_seconds apache_uptime_seconds_total node_boot_time_seconds",
    "none": "haproxy_backend_bytes_in_total caddy_http_response_size_bytes_sum",
}


def test_the_grammar_was_developed_on_at_least_twenty_programs():
    assert len({name.partition("-")[0] for name in DEVELOPMENT}) >= 20


@pytest.mark.parametrize("kind", EXPECTED)
def test_a_metric_gets_its_meaning(kind):
    assert {name: KNOWN[name].kind for name in EXPECTED[kind].split()} == dict.fromkeys(EXPECTED[kind].split(), kind)


def test_labels_and_help_texts_decide_what_a_name_leaves_open():
    assert infer_metric_measure("app_requests_total", {"code": "200"}).kind == "requests"
    assert infer_metric_measure("app_requests_total", {"code": "503"}).kind == "errors"
    assert infer_metric_measure("app_jobs", {"state": "queued"}, "gauge").kind == "backlog"
    assert infer_metric_measure("app_frobs_total").kind == "none"
    assert infer_metric_measure("app_frobs_total", help="Frobs that failed.").kind == "errors"
    assert infer_metric_measure("app_frobbing", type="gauge", help="Whether frobs are read.").kind == "state"


def test_calls_to_a_dependency_are_told_from_the_components_own_work():
    outbound = "http_client_request_duration_seconds_sum django_db_errors_total haproxy_backend_http_requests_total"
    own = "http_server_request_duration_seconds_sum pg_database_size_bytes haproxy_frontend_http_requests_total"
    assert [KNOWN[name].is_outbound for name in f"{outbound} {own}".split()] == [True] * 3 + [False] * 3


@pytest.mark.parametrize(
    ("program", "first", "second"),
    [
        ("haproxy", "haproxy_frontend_current_sessions", "haproxy_frontend_limit_sessions"),
        ("etcd", "os_fd_used", "os_fd_limit"),
        ("caddy", "caddy_http_request_errors_total", "caddy_http_requests_total"),
        ("varnish-exporter", "varnish_main_cache_hit", "varnish_main_cache_miss"),
        ("redis-exporter", "redis_commands_duration_seconds_total", "redis_commands_total"),
    ],
)
def test_metrics_that_belong_together_are_paired(program, first, second):
    assert (first, second) in {(each.first, each.second) for each in find_metric_pairs(DEVELOPMENT[program].measures())}


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.text(), st.dictionaries(st.text(), st.text(), max_size=2), st.text(), st.text())
def test_any_text_can_be_interpreted(name, labels, type, help):
    measure = infer_metric_measure(name, labels, type, help)
    assert measure.qualifiers <= {word.removesuffix("s") for word in measure.words}
