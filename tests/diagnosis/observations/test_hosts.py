"""What the probes on hosts report leads the diagnosis to the cause, and to its fix."""

from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

from incident_commander.core.diagnosis.findings import DefectFix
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
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from incident_commander.platforms.hosts.defects.diffs import list_changed_settings

ALERT = datetime(2026, 3, 2, 12, 4, tzinfo=UTC)
NOW = ALERT + timedelta(seconds=30)
HOSTS = {"proxy": "edge1", "worker": "app1", "postgres": "db1"}
TOPOLOGY = Topology(
    services=(
        Service(name="proxy", kind="edge", runs_on=("edge1",)),
        Service(name="worker", kind="api", runs_on=("app1",)),
        Service(name="postgres", kind="database", program="postgres", runs_on=("db1",)),
    ),
    calls=(("proxy", "worker"), ("worker", "postgres")),
    machines=tuple(Machine(name=name) for name in HOSTS.values()),
).with_unknown_calls()
OWNER = {"user": "root", "group": "app", "mode": "0640"}


def at(seconds):
    """Return a time that is counted from the alert."""
    return ALERT + timedelta(seconds=seconds)


def host(service, facts=None, **report):
    own = {"name": service, "kind": "unit", "state": "running", "allows": ["restart", "restore_file"]} | (facts or {})
    times = {"now": NOW, "sampled_at": NOW, "first_sampled_at": at(-9000)}
    report = HostReport.model_validate({"hostname": "ignored", "services": [own], **times, **report})
    return HostState(name=HOSTS[service], machine=HOSTS[service], report=report, services=((service, service),))


def edit(service, seconds=-60, diff="@@ -1 +1 @@\n-threads = 4\n+threads = four", **fields):
    versions = {"previous_version": "v1", "version": "v2", "is_restorable": True}
    change = {"subject": f"/etc/{service}/app.conf", "at": at(seconds), "what": "content", "services": [service]}
    return change | versions | {"before": OWNER, "now": OWNER, "diff": diff} | fields


def stop(service, seconds=-56, **fields):
    return {"subject": service, "at": at(seconds), "what": "stopped", **fields}


def errors(service, message):
    return [LogRecord(at(seconds), service, "ERROR", message) for seconds in range(-55, 30, 5)]


COMPLAINTS = errors("worker", "cannot use /etc/worker/app.conf")


def diagnose(*hosts, logs=(), topology=TOPOLOGY, metrics=(), alerting="proxy", changes=(), series=()):
    others = [host(service) for service, name in HOSTS.items() if name not in {each.name for each in hosts}]
    routine = [LogRecord(at(seconds), name, "INFO", "ok") for seconds in range(-3000, -100, 100) for name in HOSTS]
    telemetry = Observations(
        window=Window(start=at(-3600), end=NOW),
        onset_hint=ALERT,
        logs=tuple(sorted((*routine, *logs), key=lambda record: record.at)),
        topology=topology,
        discovered=metrics,
        alerts=(AlertSignal("SiteErrors", alerting, ALERT),),
        hosts=(*hosts, *others),
        changes=changes,
        metrics=series,
    )
    return analyse_incident(telemetry, {alerting: ALERT}).diagnosis


def test_a_service_that_stopped_after_an_edit_is_cured_by_restoring_the_file():
    found = diagnose(
        host("worker", {"state": "failed"}, file_changes=[edit("worker")], service_events=[stop("worker")])
    )
    assert (found.cause.service, found.cause.fault) == ("worker", "bad_config")
    assert found.quotations[0] == (
        "the setting threads in /etc/worker/app.conf on app1 was changed at 12:03:00 UTC, and worker stopped 4 s later"
    )
    restore = DefectFix(
        action="restore_file", resource="app1", setting="/etc/worker/app.conf", previous="v1", current="v2"
    )
    assert found.cause.defect.cures == (restore,)
    assert "four" not in found.model_dump_json()


def test_a_killed_service_is_cured_by_a_restart():
    found = diagnose(host("worker", {"state": "failed"}, service_events=[stop("worker", reason="signal SIGKILL")]))
    assert (found.title, found.cause.defect.cures) == (
        "worker was killed by SIGKILL at 12:03 UTC",
        (DefectFix(action="restart", resource="app1"),),
    )
    assert "because it was killed by SIGKILL" in found.headline


def test_a_host_that_allows_no_restart_gets_only_a_command():
    found = diagnose(host("worker", {"state": "stopped", "allows": []}, service_events=[stop("worker")]))
    assert (found.cause.defect.cures, found.cause.defect.command) == ((), "sudo systemctl restart -- worker")


def test_a_suspended_service_is_the_cause_of_its_callers_timeouts():
    paused = host("postgres", {"state": "paused"}, service_events=[stop("postgres", what="paused", after=at(-100))])
    found = diagnose(paused, logs=errors("worker", "query to postgres timed out"))
    assert found.title == "postgres hangs, because its processes are suspended"


def test_a_login_that_fails_after_the_clients_file_was_changed_is_the_clients_fault():
    changed = host(
        "worker", file_changes=[edit("worker", diff="@@ -1 +1 @@\n-password = [hidden]\n+password = [hidden]")]
    )
    refusal = 'FATAL: password authentication failed for user "app"'
    logs = [*errors("postgres", refusal), *errors("worker", f"connection to postgres failed: {refusal}")]
    assert diagnose(logs=logs).cause.service == "postgres"
    found = diagnose(changed, logs=logs)
    assert (found.cause.service, found.cause.defect.cures[0].action) == ("worker", "restore_file")
    assert "password authentication failed" in found.headline


@pytest.mark.parametrize("alerting", ["shop", "blog"])
def test_two_services_with_the_same_mistake_in_their_own_files_do_not_blame_each_other(monkeypatch, alerting):
    monkeypatch.setitem(HOSTS, "shop", "app2")
    monkeypatch.setitem(HOSTS, "blog", "app3")
    names, typo = ("shop", "blog"), "@@ -1 +1 @@\n-db_host = db\n+db_host = db-typo"
    topology = Topology(services=tuple(Service(name=name, kind="api") for name in names)).with_unknown_calls()
    hosts = [host("shop", file_changes=[edit("shop", diff=typo)]), host("blog", file_changes=[edit("blog", -40, typo)])]
    message = "cannot resolve db_host db-typo"
    logs = [*errors("shop", message), *errors("blog", message)[4:]]
    cause = diagnose(*hosts, logs=logs, topology=topology, alerting=alerting).cause
    assert (cause.service, cause.defect.object) == (alerting, f"/etc/{alerting}/app.conf")


@pytest.mark.parametrize(("alerting", "is_explained"), [("worker-cron", True), ("workers", False), ("checkout", False)])
def test_an_alert_that_is_named_after_a_part_of_a_service_identifies_that_service(alerting, is_explained):
    killed = host("worker", {"state": "failed"}, service_events=[stop("worker", reason="signal SIGKILL")])
    found = diagnose(killed, alerting=alerting)
    assert (found.cause is not None, found.has_path) == (is_explained, False)


def test_a_changed_dependency_explains_an_error_that_its_caller_reports_as_its_own():
    changed = host("postgres", file_changes=[edit("postgres", diff="@@ -1 +1 @@\n-column = net_total\n+column = sum")])
    found = diagnose(changed, logs=errors("worker", "KeyError: 'net_total'"))
    assert (found.cause.service, found.cause.fault) == ("postgres", "bad_config")
    assert "KeyError" in found.quotations[1]


@pytest.mark.parametrize(
    "changes",
    [
        [edit("worker", -1800)],
        [edit("worker", 20)],
        [edit("worker", is_by_probe=True)],
        [edit("worker", diff="@@ -1 +1 @@\n-# Ask Ana\n+# Ask Bo")],
        [edit("worker", -90), edit("worker", diff="@@ -1 +1 @@\n-threads = four\n+threads = 4")],
    ],
    ids=["long before", "after the alert", "our own fix", "a comment", "undone"],
)
def test_a_change_that_cannot_be_the_cause_is_not_blamed(changes):
    found = diagnose(host("worker", file_changes=changes), logs=COMPLAINTS)
    assert (found.cause, [each for each in found.hypotheses if each.defect]) == (None, [])


def test_an_old_edit_counts_from_the_restart_that_loaded_it():
    events = [stop("worker", what="restarted")]
    found = diagnose(host("worker", file_changes=[edit("worker", -3000)], service_events=events), logs=COMPLAINTS)
    assert (found.cause.service, found.cause.fault) == ("worker", "bad_config")


def test_a_file_that_was_changed_again_after_the_alert_is_not_restored():
    found = diagnose(host("worker", file_changes=[edit("worker"), edit("worker", 20, version="v3")]), logs=COMPLAINTS)
    assert (found.cause.service, found.cause.defect.cures) == ("worker", ())


def test_an_edit_that_was_saved_twice_is_restored_to_the_version_before_both():
    second = edit("worker", diff="@@ -2 +2 @@\n+port = 1", previous_version="v2", version="v3")
    (cure,) = diagnose(host("worker", file_changes=[edit("worker", -100), second]), logs=COMPLAINTS).cause.defect.cures
    assert (cure.previous, cure.current) == ("v1", "v3")


def test_a_firewall_rule_is_blamed_on_the_service_behind_its_port_with_the_command_to_delete_it():
    rule = {"tool": "nft", "table": "inet filter", "chain": "input", "text": "tcp dport 5432 drop", "handle": 7}
    seen = {"first_seen": at(-9000), "last_seen": NOW}
    port = {"service": "postgres", "protocol": "tcp", "address": "0.0.0.0", "port": 5432, **seen}
    added = {"subject": "rule", "what": "added", "after": at(-90), "at": at(-30), **rule}
    timeouts = errors("worker", "connection to postgres timed out")
    found = diagnose(host("postgres", listeners=[port], firewall_changes=[added]))
    assert found.title == "a firewall change blocks the network traffic of postgres"
    assert found.cause.defect.command == "sudo nft delete rule inet filter input handle 7"
    ban = added | {"text": "ip saddr 8.8.4.4 tcp dport 5432 drop"}
    banned = diagnose(host("postgres", listeners=[port], firewall_changes=[ban]), logs=timeouts)
    assert "8.8.4.4" not in banned.model_dump_json()


@pytest.mark.parametrize(
    ("path", "writer", "command"),
    [
        ("/srv/dump $(reboot).sql", "", "sudo rm -- '/srv/dump $(reboot).sql'"),
        ("/srv/debug.log", "worker", "sudo truncate --size=0 -- /srv/debug.log"),
        ("/srv/orders.db", "worker", "sudo du -xh --max-depth=1 -- /srv/orders.db"),
    ],
)
def test_a_full_disk_names_the_file_that_filled_it_but_offers_to_delete_no_data(path, writer, command):
    samples = [(at(-600).timestamp(), 1e8, 10), (at(-60).timestamp(), 1e9, 11), (NOW.timestamp(), 1e9, 11)]
    grown = [{"path": path, "service": writer, "bytes": 900_000_000}]
    disk = {"mount": "/srv", "size_bytes": 10**9, "inodes": 1000, "samples": samples, "grown": grown}
    full = host("worker", disks=[disk], runaway_files=[examined_file(path)])
    found = diagnose(full, logs=errors("worker", "write failed: No space left on device"))
    assert (found.cause.service, found.cause.fault) == (writer or "app1", "disk_full")
    assert found.cause.defect.command == command


def examined_file(path, refusal="To allow this, add truncate_file to `allow`.", needs_setting=True):
    permit = {"refusal": refusal, "needs_setting": needs_setting}
    return {"path": path, "inode": "7", "mount": "/srv", "bytes": 900_000_000, "move": permit, "truncate": permit}


BINARY_LOG = examined_file("/srv/log/bin.000001", "It seems to belong to a data store.", needs_setting=False)


@pytest.mark.parametrize(
    ("growth", "examined", "program"),
    [
        ({"path": "/srv/log", "files": 4}, [BINARY_LOG], "du"),
        ({"path": BINARY_LOG["path"]}, [BINARY_LOG], "du"),
        ({"path": BINARY_LOG["path"], "service": "worker"}, [BINARY_LOG], "du"),
        ({"path": "/srv/log", "files": 400}, [], "ls"),
        ({"path": BINARY_LOG["path"]}, [], "ls"),
    ],
)
def test_no_command_deletes_a_file_that_the_probe_protects_or_has_not_examined(growth, examined, program):
    samples = [(at(-600).timestamp(), 1e8, 10), (at(-60).timestamp(), 1e9, 11), (NOW.timestamp(), 1e9, 11)]
    grown = [growth | {"bytes": 900_000_000}]
    disk = {"mount": "/srv", "size_bytes": 10**9, "inodes": 1000, "samples": samples, "grown": grown}
    full = host("worker", disks=[disk], runaway_files=examined)
    defect = diagnose(full, logs=errors("worker", "write failed: No space left on device")).cause.defect
    assert defect.command.startswith(f"sudo {program} ")
    assert "Do not delete the data of a service." in defect.fix


def test_an_upgraded_package_comes_with_the_command_to_install_the_previous_version():
    upgrade = {"subject": "worker", "at": at(-70), "manager": "dpkg", "before": "1.2-1", "now": "1.3-1"}
    assert diagnose(host("worker", package_changes=[upgrade])).cause is None
    found = diagnose(host("worker", package_changes=[upgrade]), logs=errors("worker", "request rejected"))
    assert found.cause.defect.command == "sudo apt-get install --allow-downgrades worker=1.2-1"


def test_a_service_at_its_limit_of_open_files_is_the_cause():
    samples = [(at(seconds).timestamp(), 1, 1, files, 1, 1, 2, 0) for seconds, files in ((-600, 20), (-60, 1024))]
    found = diagnose(host("worker", {"open_files_limit": 1024, "samples": samples}))
    assert found.cause.fault == "resource_leak"
    assert "uses 1,024 of its 1,024 file descriptors" in found.headline


@pytest.mark.parametrize(("cpu_seconds", "is_cause"), [(6.0, True), (0.6, False)])
def test_a_lowered_limit_is_the_cause_only_if_the_container_uses_most_of_it(cpu_seconds, is_cause):
    samples = [(at(seconds).timestamp(), used, 1, 1, 1, 1, 2, 0) for seconds, used in ((-40, 0), (20, cpu_seconds))]
    lowered = {"subject": "worker", "at": at(-40), "after": at(-100), "resource": "cpu", "before": 2, "now": 0.1}
    diagnosis = diagnose(host("worker", {"samples": samples}, limit_changes=[lowered]))
    assert ("CPU limit of worker on app1 was changed from 2 cores to 0.1 cores" in diagnosis.headline) == is_cause


@pytest.mark.parametrize(("expired", "title"), [(-80, "a certificate of proxy has expired"), (-900_000, None)])
def test_a_certificate_is_the_cause_only_if_it_has_just_expired(expired, title):
    certificate = {"path": "/etc/ssl/site.crt", "services": ["proxy"], "expires_at": at(expired)}
    found = diagnose(host("proxy", certificates=[certificate]))
    assert (found.cause and found.title) == title


def test_an_unreachable_host_is_cited_but_is_no_cause_by_itself():
    found = diagnose(HostState(name="app1", machine="app1", failure="it timed out", is_unreachable=True))
    assert found.cause is None
    assert any("app1 does not respond" in each.what for hypothesis in found.hypotheses for each in hypothesis.evidence)


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("    client_max_body_size 256k;", ["client_max_body_size"]),
        ('  "maxConnections": 5,', ["maxConnections"]),
        ("define('DB_HOST', 'db2');", ["DB_HOST"]),
        ("export JAVA_OPTS=-Xmx1g", ["JAVA_OPTS"]),
        ("  timeout server 30ms", ["timeout server"]),
        ("<source-timeout>1</source-timeout>", ["source-timeout"]),
        ("# port = 1", []),
        ("  - hunter", []),
        ("http://internal.example/", []),
    ],
)
def test_only_the_name_of_a_changed_setting_is_taken_from_a_diff(line, names):
    assert list_changed_settings(f"@@ -1 +1 @@\n+{line}") == names


def test_a_changed_service_without_a_known_path_to_the_alert_is_the_cause_only_if_errors_name_the_change():
    no_calls = TOPOLOGY.updated({"calls": ()})
    changed = host("postgres", file_changes=[edit("postgres")])
    assert diagnose(changed, topology=no_calls).cause is None
    assert diagnose(changed, logs=errors("postgres", "request rejected"), topology=no_calls).cause is None
    named = "request rejected by /etc/postgres/app.conf"
    assert diagnose(changed, logs=errors("postgres", named), topology=no_calls).cause.service == "postgres"
    elsewhere = errors("worker", named)
    assert diagnose(changed, logs=elsewhere, topology=no_calls).cause.service == "postgres"
    earlier = host("postgres", file_changes=[edit("postgres", -200)])
    assert diagnose(earlier, logs=elsewhere, topology=no_calls).cause is None


def test_an_old_edit_is_not_blamed_for_a_kill():
    killed = [stop("worker", reason="signal SIGKILL")]
    found = diagnose(host("worker", {"state": "failed"}, file_changes=[edit("worker", -3000)], service_events=killed))
    assert [each.action for each in found.cause.defect.cures] == ["restart"]


def test_a_change_that_only_locks_out_the_exporter_is_no_outage():
    times = np.arange(at(-3600).timestamp(), NOW.timestamp(), 15)
    is_up = MetricSeries("proxy", "nginx_up", "", times, (times < at(-50).timestamp()).astype(float))
    found = diagnose(host("proxy", file_changes=[edit("proxy")]), metrics=(is_up,))
    assert (found.cause, found.title) == (None, "monitoring has lost contact with proxy; the impact is unknown")
    assert "/etc/proxy/app.conf" in found.quotations[1]


def test_edits_that_we_restored_or_that_came_long_after_a_stop_do_not_hide_a_killed_service():
    restored = [edit("proxy", -200), edit("proxy", -150, diff="@@ -1 +1 @@\n-key = [hidden]", is_by_probe=True)]
    killed = host("proxy", {"state": "stopped"}, file_changes=restored, service_events=[stop("proxy")])
    unrelated = host(
        "postgres", {"state": "stopped"}, file_changes=[edit("postgres")], service_events=[stop("postgres", -180)]
    )
    found = diagnose(killed, unrelated, topology=TOPOLOGY.updated({"calls": ()}))
    assert (found.cause.service, found.cause.defect.cures[0].action) == ("proxy", "restart")


def test_an_edit_is_not_described_by_its_named_settings_alone_if_another_line_changed_too():
    changed = edit("worker", diff="@@ -1 +1,2 @@\n-threads = 4\n+threads = four\n+~^/ 1;")
    found = diagnose(host("worker", {"state": "failed"}, file_changes=[changed], service_events=[stop("worker")]))
    assert "threads in /etc/worker/app.conf on app1, and at least one other line, were changed" in found.quotations[0]
