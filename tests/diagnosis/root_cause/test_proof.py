"""A cause is likely only with an observation and a link, and confirmed only with a second source for its reason."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.telemetry import AlertSignal, Inference, LogRecord, Machine, Service, Topology
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from incident_commander.diagnosis.root_cause.requirements import has_evidence_for
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry

from ..observations.test_walk import ALERTED, DISCOVERED, FAILING, STATED, found, logged, moved

READ_ONLY = "cannot execute INSERT in a read-only transaction"
DUPLICATE_KEY = 'ERROR: duplicate key value violates unique constraint "orders_key"'
LOCK_WAIT = "ERROR: Lock wait timeout exceeded; try restarting transaction"
ASSUMED = DISCOVERED.updated(
    {"inferred": (Inference(service="web", about="call", value="mysql", reason="It is usual.", is_assumed=True),)}
)


def lines(service, message, seconds):
    return tuple(LogRecord(ALERTED + timedelta(seconds=at), service, "ERROR", message) for at in seconds)


def is_only_a_lead(diagnosis):
    return diagnosis.cause is None and diagnosis.place is None


@pytest.mark.parametrize("topology", [STATED, DISCOVERED])
@pytest.mark.parametrize("status", [401, 403, 429])
def test_the_status_code_of_a_probe_is_only_a_lead(topology, status):
    finding = f"The probe of https://shop.example/ gets a response with the status {status}."
    alert = AlertSignal("ProbeFailed", "web", ALERTED, finding=finding)
    metrics = (moved("web", "probe_success_ratio", "ratio", 1, 0),)
    diagnosis = found(replace(FAILING, metrics=metrics, alerts=(alert,), topology=topology), "web")
    assert diagnosis.cause is None
    assert diagnosis.hypotheses[0].service == "web"


def test_the_name_of_an_alert_is_only_a_lead():
    alert = AlertSignal("DiskAlmostFull", "mysql", ALERTED)
    diagnosis = found(replace(FAILING, metrics=(), alerts=(alert,), topology=STATED), "mysql")
    assert is_only_a_lead(diagnosis)
    assert diagnosis.hypotheses[0].fault == "disk_full"


def test_one_source_makes_a_cause_likely_and_a_second_one_confirms_it():
    own_log = logged("mysql", READ_ONLY)
    assert found(replace(FAILING, logs=own_log)).verdict == "likely"
    assert found(replace(FAILING, logs=(*own_log, *logged("web", f"mysql: {READ_ONLY}")))).verdict == "confirmed"


@pytest.mark.parametrize("error", ["dial tcp 10.9.9.9:7777: connection refused", READ_ONLY])
def test_an_assumed_dependency_is_not_blamed_for_an_error_that_does_not_name_it(error):
    diagnosis = found(replace(FAILING, logs=logged("web", error), topology=ASSUMED))
    assert diagnosis.hypotheses[0].service == "web"


def test_behind_an_assumed_call_a_fault_is_the_cause_only_if_the_symptom_follows_it():
    def verdict(began):
        logs = lines("mysql", READ_ONLY, range(began, 110, 5))
        return found(replace(FAILING, logs=logs, topology=ASSUMED)).verdict

    assert verdict(began=-75) == "likely"
    assert verdict(began=-250) == verdict(began=30) == "inconclusive"


def test_a_reload_explains_nothing_that_began_clearly_before_it():
    def explained_share(reloaded):
        errors = lines("web", "TypeError: price is not a function", range(-60, 110, 2))
        reload = LogRecord(ALERTED + timedelta(seconds=reloaded), "mysql", "INFO", "caught SIGHUP, reloading")
        logs = tuple(sorted((*errors, reload), key=lambda each: each.at))
        analysis = analyse_incident(replace(FAILING, logs=logs, topology=STATED), {"web": ALERTED})
        return analysis.evidence.context.walk.states["web"].explained_share

    assert explained_share(reloaded=-65) > 0
    assert explained_share(reloaded=-20) == 0


def test_a_service_whose_probe_succeeds_is_not_down():
    metrics = (
        *FAILING.metrics,
        moved("web", "instances", "count", 1, 0),
        moved("web", "probe_success_ratio", "ratio", 1, 1),
    )
    logs = logged("proxy", 'connect() failed (111: Connection refused), upstream: "http://web:8081/"')
    diagnosis = found(replace(FAILING, metrics=metrics, logs=logs))
    assert [hypothesis for hypothesis in diagnosis.hypotheses if hypothesis.fault == "service_down"] == []


def test_a_store_that_nobody_misses_is_not_down():
    metrics = (moved("web", "error_ratio", "ratio", 0, 0), moved("mysql", "instances", "count", 1, 0))
    logs = logged("mysql", "Query took 12 ms")[:1]
    assert is_only_a_lead(found(replace(FAILING, metrics=metrics, logs=logs), "mysql"))


def test_a_fault_without_a_proven_link_says_what_to_check():
    diagnosis = found(replace(FAILING, logs=lines("mysql", READ_ONLY, range(-250, 110, 5)), topology=ASSUMED))
    assert "Check whether proxy depends on mysql." in diagnosis.next_question


def test_a_growing_backlog_shows_the_failing_worker_but_no_reason():
    services = (Service(name="jobs", kind="queue"), Service(name="mailer", kind="worker"))
    metrics = (moved("jobs", "queue_depth", "count", 0, 400), moved("mailer", "cpu_utilization", "percent", 20, 20))
    telemetry = replace(FAILING, metrics=metrics, topology=Topology(services=services, calls=(("mailer", "jobs"),)))
    diagnosis = found(telemetry, "jobs")
    assert (diagnosis.cause, diagnosis.place.service) == (None, "mailer")


def test_an_alert_on_one_service_is_no_sign_of_the_same_fault_in_another():
    reading = IncidentReading(replace(FAILING, alerts=(AlertSignal("DiskAlmostFull", "mysql", ALERTED),)))
    assert [name for name in ("proxy", "mysql") if has_evidence_for("disk_full", name, reading)] == ["mysql"]


def alerted(telemetry, service):
    return found(replace(telemetry, alerts=(AlertSignal("HighErrorRate", service, ALERTED),)), service)


def test_a_simultaneous_fault_in_a_service_that_nothing_is_known_to_call_is_only_a_lead():
    telemetry = replace(FAILING, metrics=(moved("web", "error_ratio", "ratio", 0, 0.5),), topology=Topology())
    full_disk = logged("jenkins", "No space left on device")
    assert is_only_a_lead(alerted(replace(telemetry, logs=full_disk), "web"))
    assert (
        alerted(replace(telemetry, logs=(*full_disk, *logged("web", "KeyError: 'zone'"))), "web").cause.service == "web"
    )


def test_another_clients_rejected_login_is_not_the_cause():
    rejected = logged("mysql", "Access denied for user 'reports'@'bi' (using password: YES)")
    telemetry = replace(FAILING, metrics=(*FAILING.metrics, moved("web", "error_ratio", "ratio", 0, 0.5)))
    assert alerted(replace(telemetry, logs=(*rejected, *logged("web", "POST /pay 500"))), "proxy").cause is None
    assert (
        alerted(replace(telemetry, logs=(*rejected, *logged("web", "KeyError: 'zone'"))), "proxy").first_failing
        == "web"
    )


@pytest.mark.parametrize("upstream", ["web:8081", "10.0.4.12:8081"])
def test_a_refused_connection_to_a_healthy_backend_blames_nobody_with_confidence(upstream):
    line = f'connect() failed (111: Connection refused), server: shop.example.com, upstream: "http://{upstream}/"'
    metrics = (*FAILING.metrics, moved("web", "probe_success_ratio", "ratio", 1, 1))
    diagnosis = found(replace(FAILING, metrics=metrics, logs=logged("proxy", line), topology=STATED))
    assert diagnosis.cause is None
    assert "is down" not in diagnosis.title


def test_a_blocked_network_path_is_the_cause_only_if_metrics_show_that_the_dependency_is_healthy():
    logs = (
        *logged("proxy", "upstream web:80 timed out"),
        *(replace(each, level="INFO") for each in logged("web", "served")),
    )
    healthy = moved("web", "cpu_utilization", "percent", 20, 20)
    assert found(replace(FAILING, metrics=(*FAILING.metrics, healthy), logs=logs)).cause.service == "web"
    assert found(replace(FAILING, logs=logs)).cause is None


def test_a_rare_error_beside_a_frequent_one_is_not_the_reason():
    waits = lines("mysql", LOCK_WAIT, (at / 4 for at in range(-240, 347)))
    logs = (*lines("mysql", DUPLICATE_KEY, range(-70, 70, 20)), *waits)
    assert found(replace(FAILING, logs=logs)).cause.fault == "lock_contention"


def test_a_reason_that_sets_off_many_plain_errors_still_counts():
    reason = lines("mysql", "Access denied for user 'shop'@'web' (using password: YES)", range(-62, -56))
    logs = (*reason, *lines("mysql", "request failed", (at / 4 for at in range(-240, 400))))
    assert found(replace(FAILING, logs=logs)).cause.fault == "authentication_failure"


def test_an_error_that_was_already_routine_is_only_a_lead():
    during = lines("mysql", DUPLICATE_KEY, range(-70, 70, 20))
    assert found(replace(FAILING, logs=during)).cause is not None
    assert is_only_a_lead(found(replace(FAILING, logs=(*lines("mysql", DUPLICATE_KEY, (-1000, -700, -500)), *during))))


@pytest.mark.parametrize(("metric", "unit", "peak"), [("cpu_utilization", "percent", 100), ("cpu", "", 98)])
def test_a_large_change_ranks_above_a_bare_symptom_but_stays_a_lead_without_a_path(metric, unit, peak):
    metrics = (moved("web", "latency_p99", "ms", 50, 900), moved("carts", metric, unit, 5, peak))
    diagnosis = found(replace(FAILING, metrics=metrics, topology=Topology()), "web")
    assert diagnosis.hypotheses[0].service == "carts"
    assert is_only_a_lead(diagnosis)
    assert not diagnosis.has_path


def test_the_same_change_is_the_cause_with_a_path():
    metrics = (moved("web", "latency_p99", "ms", 50, 900), moved("carts", "cpu_utilization", "percent", 5, 100))
    topology = Topology(calls=(("web", "carts"),)).with_unknown_calls()
    assert found(replace(FAILING, metrics=metrics, topology=topology), "web").cause.service == "carts"


@pytest.mark.parametrize("instance", ["db1", "db1:9100"])
@pytest.mark.parametrize("service", [None, "db1", "db1:9100"])
def test_the_alert_of_a_machine_leads_to_the_programs_on_it(instance, service):
    topology = Topology(
        services=(
            Service(name="mysql", kind="database", runs_on=("db1",)),
            Service(name="web", kind="api", runs_on=("web1",)),
        ),
        machines=(Machine(name="db1"), Machine(name="web1")),
    )
    alert = AlertSignal("HostUnhealthy", service, ALERTED, labels=(("instance", instance),))
    logs = (*logged("mysql", "No space left on device"), *logged("web", "Too many open files"))
    telemetry = replace(FAILING, metrics=(), logs=logs, alerts=(alert,), topology=topology)
    diagnosis = diagnose_from_telemetry(telemetry, {service: ALERTED} if service else {}).diagnosis
    assert (diagnosis.hypotheses[0].service, diagnosis.has_path) == ("mysql", True)


@pytest.mark.parametrize(("metric", "has_path"), [("web_jobs_late_seconds", True), ("node_load1", False)])
def test_a_machines_alert_about_the_metric_of_a_program_leads_to_what_that_program_calls(metric, has_path):
    topology = DISCOVERED.updated({"machines": (Machine(name="web1"), Machine(name="db1"))})
    alert = AlertSignal("Late", None, ALERTED, labels=(("instance", "web1:9100"),), metrics=(metric,))
    telemetry = replace(FAILING, metrics=(), logs=logged("mysql", READ_ONLY), alerts=(alert,), topology=topology)
    diagnosis = diagnose_from_telemetry(telemetry, {}).diagnosis
    assert (diagnosis.hypotheses[0].service, diagnosis.has_path) == ("mysql", has_path)


@pytest.mark.parametrize(("answer", "is_linked"), [("503", True), ("HTTP 500", True), ("500 rows", False)])
def test_a_status_that_a_caller_logs_links_its_alert_to_a_service_that_it_was_not_known_to_call(answer, is_linked):
    services = (
        Service(name="web", kind="api"),
        Service(name="prices", kind="api"),
        Service(name="db", kind="database"),
    )
    topology = Topology(services=services, calls=(("prices", "db"),)).with_unknown_calls()
    calls = (replace(each, level="INFO") for each in logged("web", f"GET /cart prices responded with {answer}"))
    logs = (*calls, *logged("db", READ_ONLY))
    diagnosis = found(replace(FAILING, metrics=(), logs=logs, topology=topology), "web")
    assert (diagnosis.hypotheses[0].service == "db" and diagnosis.has_path) == is_linked


def test_timeouts_between_two_machines_are_a_lead_until_lost_packets_are_measured():
    places = {"proxy": "app1", "web": "app1", "mysql": "db1"}
    services = tuple(service.updated({"runs_on": (places[service.name],)}) for service in STATED.services)
    seen = replace(
        FAILING,
        metrics=(*FAILING.metrics, moved("mysql", "instances", "count", 1, 1)),
        logs=logged("web", "connection to mysql failed: timeout expired"),
        topology=STATED.updated({"services": services, "machines": (Machine(name="app1"), Machine(name="db1"))}),
    )
    from_text = found(seen)
    assert is_only_a_lead(from_text)
    assert "network path from app1 to mysql on db1" in from_text.headline
    measured = found(replace(seen, discovered=(moved("db1", "node_netstat_Tcp_RetransSegs", "per_second", 0, 40),)))
    assert not is_only_a_lead(measured)
    assert "network path from app1 to mysql on db1" in measured.headline
    assert "RetransSegs" in measured.headline
