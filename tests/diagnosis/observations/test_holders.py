"""Whoever holds a used-up resource, or has stopped consuming a queue, is blamed rather than the victim."""

from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.core.hosts import HostReport, HostState
from incident_commander.core.telemetry import (
    AlertSignal,
    LogRecord,
    Machine,
    MetricSeries,
    Observations,
    Service,
    Topology,
    Window,
)
from incident_commander.core.texts.diagnosis_texts import format_evidence_sentence
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from incident_commander.fixes.agents import panel
from tests.fixes.agents.cases import case_of
from tests.fixes.consensus.ballot_box import NOW
from tests.platforms.hosts.actions.test_plans import proposed, texts

BEGAN = NOW - timedelta(minutes=4)
ALERTED = BEGAN + timedelta(minutes=1)
TIMES = np.arange(NOW.timestamp() - 3600, NOW.timestamp() + 1, 15.0)
SAMPLE_TIMES = TIMES[::4]
PROGRAMS = {
    "edge": ("edge", "nginx"),
    "app": ("api", ""),
    "reports": ("worker", ""),
    "pooler": ("database", "pgbouncer"),
    "db": ("database", "mongodb"),
    "broker": ("queue", ""),
}
ADDRESSES = {name: f"10.0.0.{number}" for number, name in enumerate(PROGRAMS, 1)}
PORT = 5000
TOPOLOGY = Topology(
    services=tuple(
        Service(name=name, kind=kind, program=program, tier=1, runs_on=(f"{name}-1",))
        for name, (kind, program) in PROGRAMS.items()
    ),
    calls=(
        ("edge", "app"),
        ("app", "db"),
        ("reports", "db"),
        ("app", "broker"),
        ("reports", "broker"),
    ),
    machines=tuple(Machine(name=f"{name}-1") for name in PROGRAMS),
).with_unknown_calls()


def moved(service, metric, unit, before, after, at=BEGAN):
    return MetricSeries(service, metric, unit, TIMES, np.where(at.timestamp() > TIMES, float(before), float(after)))


def logged(service, message):
    return tuple(LogRecord(BEGAN + timedelta(seconds=second), service, "ERROR", message) for second in range(5, 240, 5))


def host(name, incoming=(0, 0), outgoing=(0, 0), calls=None, allows=("restart",), **report):
    """A host with one service. `incoming` and `outgoing` are its connections before and since the problem began."""
    samples = []
    for at in SAMPLE_TIMES:
        phase = int(at >= BEGAN.timestamp())
        samples.append((at, 1, 1, 9, 1, 1, incoming[phase], outgoing[phase]))
    service = {"name": name, "kind": "unit", "state": "running", "allows": allows, "samples": samples}
    seen = {"service": name, "protocol": "tcp", "port": PORT, "first_seen": NOW - timedelta(hours=1), "last_seen": NOW}
    if calls:
        last_seen = NOW if outgoing[1] else BEGAN - timedelta(minutes=1)
        connection = {"address": ADDRESSES[calls], "open": outgoing[1], "samples": 55, "last_seen": last_seen}
        report["connections"] = [seen | connection]
    times = {"now": NOW, "sampled_at": NOW, "first_sampled_at": NOW - timedelta(hours=1)}
    report |= {"services": [service], "addresses": [ADDRESSES[name]], "listeners": [seen | {"address": "0.0.0.0"}]}
    report = HostReport.model_validate({"hostname": name, **times, **report})
    return HostState(name=f"{name}-1", machine=f"{name}-1", report=report, services=((name, name),))


def observed(*hosts, alerting="edge", metrics=(), **fields):
    errors = moved("edge", "error_ratio", "ratio", 0, 0.5 if alerting == "edge" else 0)
    return Observations(
        Window(start=NOW - timedelta(hours=1), end=NOW),
        ALERTED,
        topology=TOPOLOGY,
        alerts=(AlertSignal("Trouble", alerting, ALERTED),),
        metrics=(errors, *metrics),
        hosts=hosts,
        **fields,
    )


def diagnose(seen):
    return analyse_incident(seen, {seen.alerts[0].service: ALERTED}).diagnosis


def suspects(seen):
    observations = IncidentReading(seen, {seen.alerts[0].service: ALERTED}).observations
    return {observation.about for observation in observations if observation.victims}


FULL = logged("db", "FATAL: sorry, too many clients already")
CROWDED = host("db", incoming=(8, 86))
LEAKING = host("reports", outgoing=(4, 82), calls="db")
POOL_USAGE = moved("db", "connection_pool_utilization", "percent", 9, 100)


@pytest.mark.parametrize("alerting", ["edge", "db"])
@pytest.mark.parametrize(
    ("logs", "metrics"),
    [(FULL, ()), (FULL, (POOL_USAGE,)), (logged("app", "connect to db:5000 failed: Connection refused"), ())],
    ids=["at its limit", "measured", "refusing"],
)
def test_a_client_that_holds_the_connections_of_a_full_server_is_the_cause(logs, metrics, alerting):
    diagnosis = diagnose(observed(CROWDED, LEAKING, logs=logs, metrics=metrics, alerting=alerting))
    assert (diagnosis.cause.service, diagnosis.title) == ("reports", "reports holds most of the connections to db")
    assert "has risen from 4 to 82" in diagnosis.quotations[0]
    assert "holds 82 of the 86 connections to db" in diagnosis.quotations[0]
    assert logs[0].message.rpartition(": ")[2] in diagnosis.quotations[1]
    assert "second fault" not in diagnosis.next_question


def test_the_holder_is_restarted_only_if_its_own_host_allows_it():
    case = case_of(observed(CROWDED, LEAKING, logs=FULL))
    plans = proposed(case)
    assert texts(plans) == ["Restart reports on reports-1"]
    assert [vote.judgement.choice for vote in panel.collect_votes(case, plans)] == [plans[0].digest] * 5
    forbidding = host("reports", outgoing=(4, 82), calls="db", allows=())
    assert texts(proposed(case_of(observed(CROWDED, forbidding, logs=FULL)))) == []


def test_a_harmless_edit_on_the_server_does_not_hide_the_holder():
    diff = "@@ -1 +1 @@\n-log_timezone = UTC\n+log_timezone = CET"
    edit = {"subject": "/etc/db/db.conf", "at": BEGAN, "what": "content", "services": ["db"], "diff": diff}
    diagnosis = diagnose(observed(host("db", incoming=(8, 86), file_changes=[edit]), LEAKING, logs=FULL))
    assert diagnosis.cause.service == "reports"


def test_a_holder_is_only_a_lead_if_nothing_shows_that_the_server_is_full():
    diagnosis = diagnose(observed(CROWDED, LEAKING))
    assert (diagnosis.cause, diagnosis.title) == (None, "unconfirmed: reports holds most of the connections to db")


BUSY_APP = host("app", outgoing=(4, 82), calls="db")


@pytest.mark.parametrize(
    "seen",
    [
        observed(CROWDED, host("pooler", outgoing=(4, 82), calls="db"), logs=FULL),
        observed(host("app", incoming=(4, 82)), host("edge", outgoing=(4, 82), calls="app")),
        observed(CROWDED, BUSY_APP, logs=(*FULL, *logged("db", "process 7 still waiting for ShareLock"))),
        observed(CROWDED, BUSY_APP, logs=FULL, metrics=(moved("db", "latency_p99", "ms", 5, 4000),)),
        observed(CROWDED, BUSY_APP, logs=FULL, metrics=(moved("broker", "latency_p99", "ms", 5, 4000),)),
        observed(CROWDED, BUSY_APP, logs=FULL, metrics=(moved("edge", "request_rate", "per_second", 10, 200),)),
        observed(
            host("app", incoming=(8, 86)),
            host("reports", outgoing=(4, 82), calls="app"),
            logs=logged("app", "QueuePool limit of size 5 overflow 5 reached"),
        ),
        observed(host("db", incoming=(84, 86)), host("reports", outgoing=(80, 82), calls="db"), logs=FULL),
        observed(CROWDED, host("reports", outgoing=(4, 30), calls="db"), logs=FULL),
    ],
    ids=["pooler", "proxy", "locked", "slow", "slow elsewhere", "surge", "queued", "as usual", "a minority"],
)
def test_a_client_that_waits_or_has_more_to_do_is_no_suspect(seen):
    assert suspects(seen) == set()


def by_client(label, name):
    series = f'pg_stat_activity_count{{{label}="%s",state="idle"}}'
    return moved("db", series % name, "count", 4, 82), moved("db", series % "app", "count", 4, 5)


@pytest.mark.parametrize("label", ["usename", "application_name"])
def test_metrics_by_client_identify_the_holder(label):
    diagnosis = diagnose(observed(logs=FULL, discovered=by_client(label, "reports")))
    assert (diagnosis.cause.service, diagnosis.cause.fault) == ("reports", "connection_pool_exhaustion")
    assert "rose from 4 to 82" in diagnosis.quotations[0]


def test_a_holder_that_is_no_known_service_is_quoted_with_the_server():
    diagnosis = diagnose(observed(logs=FULL, discovered=by_client("usename", "nightly")))
    assert diagnosis.cause.service == "db"
    assert 'usename="nightly"' in format_evidence_sentence(diagnosis)
    assert diagnosis.title == "db has reached its connection limit"


BACKLOG = moved("broker", "queue_depth", "count", 0, 900)
STOPPED_WORK = moved("reports", "orders_processed_total", "per_second", 5, 0)
DISCONNECTED = host("reports", outgoing=(1, 0), calls="broker")


BROKER_RESTART = [
    {"subject": "broker", "at": BEGAN - timedelta(seconds=20), "what": "stopped"},
    {"subject": "broker", "at": BEGAN - timedelta(seconds=10), "what": "started"},
]


@pytest.mark.parametrize("events", [[], BROKER_RESTART], ids=["by itself", "after a restart of the broker"])
def test_a_consumer_that_did_not_reconnect_is_the_cause(events):
    hosts = (host("broker", service_events=events), DISCONNECTED)
    seen = observed(*hosts, alerting="broker", metrics=(BACKLOG,), discovered=(STOPPED_WORK,))
    diagnosis = diagnose(seen)
    assert diagnosis.title == "reports has lost its connection to broker and stopped consuming"
    assert "fell from 5/s to 0/s" in format_evidence_sentence(diagnosis)
    assert "rose from 0 to 900" in format_evidence_sentence(diagnosis)
    assert texts(proposed(case_of(seen), diagnosis)) == ["Restart reports on reports-1"]


def test_a_consumer_whose_throughput_fell_to_zero_is_suspected_rather_than_the_broker():
    stopped = replace(STOPPED_WORK, service="app")
    diagnosis = diagnose(observed(alerting="broker", metrics=(BACKLOG,), discovered=(stopped,)))
    assert diagnosis.hypotheses[0].service == "app"
    assert "fell from 5/s to 0/s" in diagnosis.quotations[0]


def test_a_consumer_that_waits_for_a_locked_database_is_not_the_cause():
    locks = logged("db", "process 7 still waiting for ShareLock")
    seen = observed(alerting="broker", metrics=(BACKLOG,), discovered=(STOPPED_WORK,), logs=locks)
    assert diagnose(seen).cause.service == "db"


@pytest.mark.parametrize(
    "fields",
    [{}, {"metrics": (BACKLOG,), "logs": logged("broker", "login was refused for user reports")}],
    ids=["no backlog", "faulty broker"],
)
def test_a_lost_connection_alone_makes_no_suspect(fields):
    assert suspects(observed(host("broker"), DISCONNECTED, alerting="broker", **fields)) == set()


def full_disk(name, added_bytes):
    samples = [(TIMES[0], 1e9 - added_bytes, 10), (BEGAN.timestamp(), 1e9, 11), (NOW.timestamp(), 1e9, 11)]
    grown = [{"path": "/srv/debug.log", "service": name, "bytes": added_bytes}]
    return host(name, disks=[{"mount": "/srv", "size_bytes": 10**9, "inodes": 99, "samples": samples, "grown": grown}])


@pytest.mark.parametrize(
    ("writer", "added_bytes", "is_blamed"),
    [("app", 900_000_000, True), ("app", 30_000_000, False), ("db", 900_000_000, False)],
    ids=["most of it", "the last straw", "a store"],
)
def test_the_service_whose_file_has_filled_a_disk_is_the_cause(writer, added_bytes, is_blamed):
    seen = observed(full_disk(writer, added_bytes), logs=logged(writer, "write failed: No space left on device"))
    diagnosis = diagnose(seen)
    assert diagnosis.cause.fault == "disk_full"
    assert (diagnosis.title == f"{writer} has filled a disk of {writer}-1") == is_blamed
    assert "/srv/debug.log" in diagnosis.cause.defect.fix


def test_a_limit_that_only_a_client_reports_counts_for_the_server_whose_connections_are_held():
    logs = logged("app", "GET /cart failed: max number of clients reached")
    assert diagnose(observed(CROWDED, LEAKING, logs=logs)).cause.service == "reports"


def test_a_queue_that_grows_in_a_cache_points_to_its_consumer():
    services = (Service(name="jobs", kind="cache", program="redis"), Service(name="reports", kind="worker"))
    seen = observed(alerting="jobs", metrics=(replace(BACKLOG, service="jobs"),))
    diagnosis = diagnose(replace(seen, topology=Topology(services=services, calls=(("reports", "jobs"),))))
    assert (diagnosis.cause, diagnosis.hypotheses[0].service) == (None, "reports")
