"""What is merely there at the time of an alert is no proven cause, and gets no fix."""

from dataclasses import replace

import numpy as np
import pytest

from incident_commander.core.diagnosis.findings import Diagnosis, Evidence, Hypothesis
from incident_commander.core.telemetry import AlertSignal, LogRecord, MetricSeries, Observations, Service, Window
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from tests.fixes.agents.cases import case_of
from tests.platforms.hosts.actions import test_plans as plans

from .test_hosts import ALERT, HOSTS, NOW, TOPOLOGY, at, diagnose, errors, host, stop

TIMES = np.arange(at(-3600).timestamp(), NOW.timestamp(), 15.0)
WITH_MAILER = TOPOLOGY.updated(
    {"services": (*TOPOLOGY.services, Service(name="mailer", kind="worker", runs_on=("mail1",), calls_known=False))}
)


def series(service, metric, unit, before, after, instance=""):
    values = np.where(at(-60).timestamp() > TIMES, before, after).astype(float)
    return MetricSeries(service, metric, unit, TIMES, values, instance=instance)


def analyse(alert, topology=TOPOLOGY, **telemetry):
    seen = Observations(Window(start=at(-3600), end=NOW), ALERT, topology=topology, alerts=(alert,), **telemetry)
    return analyse_incident(seen, {alert.service: ALERT} if alert.service else {}).diagnosis


@pytest.fixture
def stopped_mailer(monkeypatch):
    monkeypatch.setitem(HOSTS, "mailer", "mail1")
    return host("mailer", {"state": "stopped"}, service_events=[stop("mailer", -70)])


@pytest.mark.parametrize(
    ("error", "is_blamed"),
    [
        ("request rejected", False),
        ("postgres: connection timed out", False),
        ("10.9.9.9:7000: connection refused", True),
    ],
)
def test_a_stopped_service_that_nothing_is_known_to_call_is_the_cause_only_if_it_is_missed(
    stopped_mailer, error, is_blamed
):
    found = diagnose(stopped_mailer, logs=errors("worker", error), topology=WITH_MAILER)
    assert (found.cause is not None and found.cause.service == "mailer") == is_blamed


def test_a_stopped_service_does_not_explain_an_alert_about_the_resources_of_its_machine():
    stopped = host("worker", {"state": "stopped"}, service_events=[stop("worker")])
    assert analyse(AlertSignal("HostHighCpuLoad", "app1", ALERT), hosts=(stopped,)).cause is None


@pytest.mark.parametrize(("latency_ms", "is_blamed"), [(100, True), (4000, False)])
def test_a_cpu_that_was_always_busy_does_not_explain_new_symptoms(latency_ms, is_blamed):
    busy = series("worker", "cpu_utilization", "percent", 98, 98)
    metrics = (busy, series("worker", "latency_p99_ms", "ms", 100, latency_ms))
    found = analyse(AlertSignal("Slow", "worker", ALERT), metrics=metrics)
    assert ("overload" in [hypothesis.fault for hypothesis in found.hypotheses]) == is_blamed


def test_a_busy_cpu_explains_new_symptoms_if_the_alert_reports_it():
    busy = series("worker", "cpu_utilization", "percent", 98, 98)
    metrics = (busy, series("worker", "latency_p99_ms", "ms", 100, 4000))
    found = analyse(AlertSignal("Busy", "worker", ALERT, metrics=("cpu_utilization",)), metrics=metrics)
    assert "overload" in [hypothesis.fault for hypothesis in found.hypotheses]


def time_out_scrapes(service, *instances):
    ups = [series(service, "up", "", 1, number > 0, instance) for number, instance in enumerate(instances)]
    return (*ups, series(service, "scrape_duration_seconds", "seconds", 0.01, 10, instances[0]))


@pytest.mark.parametrize(("instances", "may_hang"), [(("app1:9100",), False), (("app1:9100", "app2:9100"), True)])
def test_a_service_that_logs_hangs_only_if_another_instance_may_have_logged(instances, may_hang):
    logs = [*errors("proxy", "worker: upstream timed out"), *errors("worker", "request rejected")]
    assert ("hangs" in diagnose(logs=logs, metrics=time_out_scrapes("worker", *instances)).title) == may_hang


def test_a_probe_of_a_service_that_logs_is_not_taken_for_another_instance():
    logs = [*errors("proxy", "worker: upstream timed out"), *errors("worker", "request rejected")]
    probe = [series("worker", metric, "", 1, 1, "app1:80") for metric in ("up", "probe_ip_protocol")]
    assert "hangs" not in diagnose(logs=logs, metrics=(*time_out_scrapes("worker", "app1:9100"), *probe)).title


@pytest.mark.parametrize(("logged_at", "hangs"), [((100, 130, 160), False), ((280, 285, 290), True)])
def test_later_lines_disprove_a_hang_unless_they_may_come_from_a_restart_just_now(logged_at, hangs):
    times = np.arange(at(-3600).timestamp(), at(300).timestamp(), 15.0)
    scrapes = [
        replace(scrape, timestamps=times, values=np.interp(times, scrape.timestamps, scrape.values))
        for scrape in time_out_scrapes("worker", "app1:9100")
    ]
    logs = tuple(LogRecord(at(seconds), "worker", "INFO", "ok") for seconds in logged_at)
    alerts = (AlertSignal("SiteErrors", "proxy", ALERT),)
    window = Window(start=at(-3600), end=at(300))
    seen = Observations(window, ALERT, topology=TOPOLOGY, alerts=alerts, logs=logs, discovered=tuple(scrapes))
    assert ("hangs" in analyse_incident(seen, {"proxy": ALERT}).diagnosis.title) == hangs


@pytest.mark.parametrize("callers_errors", [(), errors("proxy", "worker: upstream timed out")])
def test_the_log_of_a_process_counts_for_every_name_of_that_process(callers_errors):
    topology = TOPOLOGY.updated(
        {
            "services": (*TOPOLOGY.services, Service(name="jobs", kind="api", runs_on=("app1",), calls_known=False)),
            "calls": (*TOPOLOGY.calls, ("jobs", "worker")),
        }
    )
    logs = [*callers_errors, *(LogRecord(at(seconds), "worker", "INFO", "ok") for seconds in range(-100, 30, 5))]
    seen = {"logs": logs, "metrics": time_out_scrapes("jobs", "app1:9100"), "topology": topology, "alerting": "jobs"}
    assert callers_errors or "hangs" in diagnose(**seen).title
    assert "hangs" not in diagnose(host("worker").updated({"other_names": (("jobs", "worker"),)}), **seen).title


@pytest.mark.parametrize(("error", "is_restarted"), [("request rejected", True), ("KeyError: 'net_total'", False)])
def test_no_restart_is_proposed_for_code_that_keeps_failing_with_a_new_exception(error, is_restarted):
    logs = tuple(replace(line, message=error) for line in plans.COMPLAINTS)
    seen = replace(plans.observed(plans.host(state="running")), logs=logs)
    evidence = Evidence(
        signal="metrics", what="It fails.", when=plans.BEGAN, service="app", weight=3, provenance=plans.SEEN
    )
    backlog = Hypothesis(rank=1, service="app", fault="queue_backlog", probability=0.9, evidence=(evidence,))
    proposed = plans.proposed(case_of(seen), Diagnosis(verdict="likely", hypotheses=(backlog,)))
    assert bool(plans.texts(proposed)) == is_restarted
