"""The walk from an alert ends at the component that fails by itself, and the headline says what was observed."""

from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.telemetry import LogRecord, MetricSeries, Observations, Service, Topology, Window
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.fixes.agents.earlier_cause import keeps_earlier_cause

from ..series import EPOCH

ALERTED, NOW = EPOCH + timedelta(minutes=20), EPOCH + timedelta(minutes=22)
TIMES = np.arange(EPOCH.timestamp(), NOW.timestamp(), 15.0)
KINDS = {"proxy": "edge", "web": "api", "mysql": "database"}
STATED = Topology(
    services=tuple(Service(name=name, kind=kind) for name, kind in KINDS.items()),
    calls=(("proxy", "web"), ("web", "mysql")),
)
DISCOVERED = STATED.with_unknown_calls()


def moved(service, metric, unit, before, after):
    values = np.where(ALERTED.timestamp() - 60 > TIMES, float(before), float(after))
    return MetricSeries(service, metric, unit, TIMES, values)


def logged(service, message):
    return tuple(LogRecord(ALERTED + timedelta(seconds=at), service, "ERROR", message) for at in range(-60, 110, 5))


FAILING = Observations(
    Window(start=EPOCH, end=NOW),
    ALERTED,
    metrics=(moved("proxy", "error_ratio", "ratio", 0, 0.5),),
    topology=DISCOVERED,
)
POOL_FULL = logged("web", "QueuePool limit of size 5 overflow 5 reached")


def found(seen, alerting="proxy"):
    return diagnose_from_telemetry(seen, {alerting: ALERTED}).diagnosis


def test_an_error_of_a_caller_is_evidence_about_a_dependency_without_telemetry():
    diagnosis = found(replace(FAILING, logs=logged("web", "mysql: server is running with the --read-only option")))
    assert diagnosis.cause.service == "mysql"
    assert diagnosis.headline.startswith("mysql is read-only and refuses writes: web logged")


def test_a_full_pool_in_front_of_a_blocked_database_is_an_effect():
    waits = moved("mysql", 'mysql_processlist_threads{state="waiting for table metadata lock"}', "count", 0, 9)
    cause = found(replace(FAILING, logs=POOL_FULL, discovered=(waits,))).cause
    assert (cause.service, cause.fault) == ("mysql", "lock_contention")


def test_a_full_pool_in_front_of_an_unobserved_database_is_only_a_lead():
    diagnosis = found(replace(FAILING, logs=POOL_FULL))
    assert (diagnosis.cause, diagnosis.place, diagnosis.hypotheses[0].service) == (None, None, "web")


def test_errors_at_the_last_measured_hop_are_at_or_behind_it():
    diagnosis = found(FAILING)
    assert (diagnosis.cause, diagnosis.place) == (None, None)
    assert "at or behind proxy" in diagnosis.headline
    assert "web" in diagnosis.next_question


def test_an_exporter_that_cannot_log_in_is_no_outage():
    seen = replace(
        FAILING,
        metrics=(moved("proxy", "error_ratio", "ratio", 0, 0), moved("mysql", "instances", "count", 1, 0)),
        logs=logged("mysql", "Access denied for user 'exporter'@'localhost' (using password: YES)"),
    )
    diagnosis = found(seen, "mysql")
    assert (diagnosis.cause, diagnosis.place) == (None, None)
    assert "the exporter of mysql cannot log in" in diagnosis.headline


def test_a_cause_is_kept_until_new_evidence_points_elsewhere():
    read_only = found(replace(FAILING, logs=logged("web", "mysql: server is running with the --read-only option")))
    assert keeps_earlier_cause(read_only, Diagnosis(verdict="inconclusive"))
    assert not keeps_earlier_cause(read_only, found(replace(FAILING, logs=logged("web", "Too many open files"))))


def test_a_second_fault_is_mentioned_in_the_next_step():
    logs = (*logged("mysql", "No space left on device"), *logged("proxy", "accept4() failed (24: Too many open files)"))
    diagnosis = found(replace(FAILING, logs=logs))
    assert diagnosis.cause.service == "mysql"
    assert "There may be a second fault: proxy has reached its limit of open files" in diagnosis.next_question


def test_an_error_that_ended_minutes_before_the_alert_is_not_its_cause():
    ended = tuple(
        replace(each, at=each.at - timedelta(minutes=5)) for each in logged("mysql", "No space left on device")
    )
    routine = tuple(replace(each, level="INFO") for each in logged("mysql", "Checkpoint complete"))
    assert found(replace(FAILING, logs=(*ended, *routine))).cause is None


def test_a_failed_export_of_traces_is_not_a_cause():
    assert found(replace(FAILING, logs=logged("web", "lookup otel-collector: no such host"))).cause is None


def test_a_queue_without_consumers_points_to_its_worker():
    services = (Service(name="broker", kind="queue"), Service(name="mailer", kind="worker"))
    seen = replace(
        FAILING,
        metrics=(moved("broker", "queue_depth", "count", 0, 90),),
        discovered=(moved("broker", "rabbitmq_consumers", "count", 4, 0),),
        topology=Topology(services=services).with_unknown_calls(),
    )
    cause = found(seen, "broker").cause
    assert (cause.service, cause.fault) == ("mailer", "service_down")


def test_a_machine_whose_exporters_all_answer_slowly_has_a_slow_link():
    scrapes = (
        replace(moved("mysql", "scrape_duration_seconds", "seconds", 0.05, 4), instance=f"db1:{port}")
        for port in (9100, 9104)
    )
    seen = replace(FAILING, discovered=(*scrapes, moved("mysql", "node_filefd_allocated", "count", 90, 90)))
    diagnosis = found(seen)
    assert diagnosis.cause.service == "mysql"
    assert "network link to the machine of" in diagnosis.headline


def test_an_exporter_that_quotes_its_rejected_user_is_no_credential_fault():
    seen = replace(
        FAILING,
        metrics=(moved("proxy", "error_ratio", "ratio", 0, 0), moved("mysql", "instances", "count", 1, 0)),
        logs=logged("mysql", r'err="password authentication failed for user \"db_exporter\""'),
    )
    diagnosis = found(seen, "mysql")
    assert (diagnosis.cause, diagnosis.place) == (None, None)
    assert "the exporter of mysql cannot log in" in diagnosis.headline


def test_a_database_that_only_its_exporter_cannot_reach_is_not_down():
    metrics = (moved("web", "error_rate", "", 0.001, 0.001), moved("mysql", "mysql_up", "", 1, 0))
    diagnosis = found(replace(FAILING, metrics=metrics, topology=STATED), "mysql")
    assert (diagnosis.cause, diagnosis.place, diagnosis.first_failing) == (None, None, None)
    assert diagnosis.headline.startswith("users seem unaffected, but monitoring has lost contact with mysql")


def test_an_exporter_that_cannot_query_its_server_does_not_show_that_no_instance_is_running():
    metrics, reports = (moved("mysql", "instances", "count", 1, 0),), (moved("mysql", "mysql_up", "", 1, 0),)
    said = found(replace(FAILING, metrics=metrics, discovered=reports), "mysql").model_dump_json()
    assert "its exporter cannot connect or log in" in said
    assert "no instance is running" not in said


def test_a_database_that_gets_the_misses_of_a_cache_is_not_the_cause():
    services = (*DISCOVERED.services, Service(name="redis", kind="cache"))
    seen = replace(
        FAILING,
        metrics=(*FAILING.metrics, moved("redis", "cache_hit_ratio", "ratio", 0.9, 0.2)),
        logs=logged("mysql", "Too many connections"),
        topology=Topology(services=services, calls=(*DISCOVERED.calls, ("web", "redis"))),
    )
    lead = found(seen).hypotheses[0]
    assert (lead.service, lead.fault) == ("redis", "cache_failure")


def with_redis(**changes):
    services = (*DISCOVERED.services, Service(name="redis", kind="queue"))
    calls = (*DISCOVERED.calls, ("web", "redis"))
    return replace(FAILING, topology=DISCOVERED.updated({"services": services, "calls": calls}), **changes)


def test_a_caller_that_counts_the_errors_of_a_full_store_is_not_out_of_memory():
    errors = (
        moved("redis", 'redis_errors_total{err="OOM"}', "per_second", 0, 5),
        moved("web", 'django_http_exceptions_total_by_type_total{type="OutOfMemoryError"}', "per_second", 0, 1),
    )
    used = MetricSeries("redis", "memory_utilization", "percent", TIMES, np.interp(TIMES, TIMES[[-16, -10]], [4, 100]))
    metrics = (*FAILING.metrics, moved("web", "error_ratio", "ratio", 0, 0.5), used)
    cause = found(with_redis(metrics=metrics, discovered=errors)).cause
    assert (cause.service, cause.fault) == ("redis", "out_of_memory")
    assert cause.probability > 0.9


def test_a_store_is_not_down_if_no_possible_caller_is_affected():
    services = (*DISCOVERED.services, Service(name="redis", kind="cache"))
    seen = replace(
        FAILING,
        metrics=(moved("web", "error_ratio", "ratio", 0, 0),),
        discovered=(moved("redis", "up", "count", 1, 0),),
        topology=DISCOVERED.updated({"services": services}),
    )
    diagnosis = found(seen, "redis")
    assert (diagnosis.cause, diagnosis.place) == (None, None)
    assert "users seem unaffected" in diagnosis.headline


def test_a_proxy_whose_probe_still_succeeds_is_not_down():
    metrics = (moved("proxy", "instances", "count", 1, 0), moved("proxy", "probe_success_ratio", "ratio", 1, 1))
    diagnosis = found(replace(FAILING, metrics=metrics))
    assert (diagnosis.cause, diagnosis.place) == (None, None)
    assert "users seem unaffected" in diagnosis.headline


def test_the_host_name_of_the_system_itself_is_not_an_unmonitored_dependency():
    proxy = Service(name="proxy", kind="edge", aliases=("https://shop.example/health",))
    topology = DISCOVERED.updated({"services": (proxy, *DISCOVERED.services[1:])})
    logs = logged("web", "TimeoutError: timed out\nwhile serving <GET https://shop.example/cart>")
    assert "shop.example" in found(replace(FAILING, logs=logs)).headline
    assert "shop.example" not in found(replace(FAILING, logs=logs, topology=topology)).headline


def test_a_less_certain_reading_of_the_same_service_does_not_withdraw_a_cause():
    earlier = found(replace(FAILING, logs=logged("web", "Too many open files")))
    assert keeps_earlier_cause(earlier, found(replace(FAILING, logs=POOL_FULL)))


def test_cache_misses_do_not_explain_a_pool_that_idle_sessions_hold():
    services = (*DISCOVERED.services, Service(name="redis", kind="cache"))
    seen = replace(
        FAILING,
        metrics=(*FAILING.metrics, moved("redis", "cache_hit_ratio", "ratio", 0.9, 0.2)),
        discovered=(
            moved("mysql", "pools_client_waiting_connections", "count", 0, 17),
            moved("mysql", 'sessions{state="idle in transaction"}', "count", 0, 8),
        ),
        topology=Topology(services=services, calls=(*DISCOVERED.calls, ("web", "redis"))),
    )
    lead = found(seen).hypotheses[0]
    assert (lead.service, lead.fault) == ("mysql", "connection_pool_exhaustion")


def with_stores(**stores):
    services = tuple(Service(name=name, kind=kind) for name, kind in {"proxy": "edge", "web": "api", **stores}.items())
    calls = (("proxy", "web"), *(("web", name) for name in stores))
    return replace(FAILING, topology=Topology(services=services, calls=calls))


@pytest.mark.parametrize(
    "error",
    [
        "Error 1290 (HY000): The MySQL server is running with the --read-only option so it cannot execute this",
        "cannot execute UPDATE in a read-only transaction (SQLSTATE 25006)",
        "READONLY You can't write against a read only replica.",
        "MongoServerError: not primary",
        'Failed to update database "shop" because the database is read-only.',
        "ORA-16000: database or pluggable database open for read-only access",
    ],
)
def test_an_application_whose_unknown_database_refuses_writes_is_writing_to_a_reader(error):
    diagnosis = found(replace(with_stores(), logs=logged("web", error)))
    assert (diagnosis.cause.service, diagnosis.cause.fault) == ("web", "bad_config")
    assert diagnosis.headline.startswith("web writes to a read-only database replica")
    assert "writer endpoint" in diagnosis.next_question


def test_a_read_only_error_of_redis_is_about_the_cache_and_not_the_database():
    logs = logged("web", "READONLY You can't write against a read only replica.")
    assert found(replace(with_stores(mysql="database", sessions="cache"), logs=logs)).cause.service == "sessions"


def test_redis_that_cannot_save_is_not_mistaken_for_a_failover():
    logs = logged("web", "MISCONF Redis is configured to save RDB snapshots, but it's unable to persist to disk")
    assert "failover" not in found(replace(with_stores(), logs=logs)).headline


@pytest.mark.parametrize(
    ("error", "action"),
    [
        (
            "operation error SQS: SendMessage, https response error StatusCode: 403, api error AccessDenied: User: "
            "arn:aws:sts::111122223333:assumed-role/eksctl-shop-nodegroup-general-NodeInstanceRole/i-0a1b2c3d4e5f60718 "
            "is not authorized to perform: sqs:SendMessage on resource: arn:aws:sqs:eu-west-1:111122223333:mail",
            "sqs:SendMessage",
        ),
        ("An error occurred (AccessDenied) when calling the PutObject operation: Access Denied", "PutObject"),
        ("Permission 'secretmanager.versions.access' denied for resource 'projects/7'", "versions.access"),
    ],
)
def test_a_denied_cloud_action_is_an_authentication_failure_that_names_the_action(error, action):
    diagnosis = found(replace(with_stores(mail="queue"), logs=logged("web", error)))
    assert (diagnosis.cause.service, diagnosis.cause.fault) == ("web", "authentication_failure")
    assert action in diagnosis.headline


@pytest.mark.parametrize("error", ["NotWritablePrimary", "User: web is not authorized to perform: s3:GetObject"])
def test_no_setting_is_restored_and_no_credential_is_renewed_for_a_reader_or_a_denied_action(error):
    findings = diagnose_from_telemetry(replace(with_stores(), logs=logged("web", error)), {"proxy": ALERTED})
    assert (findings.diagnosis.cause.service, findings.remediation) == ("web", None)
