"""A case folder stores what the probes on hosts reported, as it was at the time of the diagnosis."""

from dataclasses import replace

from incident_commander.core.telemetry import AlertSignal, Observations, Window
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident
from incident_commander.incidents.export.case_secrets import hide_case_secrets
from incident_commander.incidents.export.host_history import rewind_host_state
from incident_commander.platforms.hosts.telemetry.changes import list_host_changes
from incident_commander.telemetry.case_folder import CaseAlert, CaseFolder, read_case, write_case
from incident_commander.telemetry.case_folder.hosts import MAX_HOSTS
from incident_commander.web.views.terminal.case_report import diagnose_folder
from incident_commander.web.views.terminal.case_text import format_case_report
from tests.diagnosis.observations.test_hosts import ALERT, NOW, TOPOLOGY, at, edit, host, stop


def sample(seconds):
    return (at(seconds).timestamp(), 1.5, 2e8, 12, 1, 4, 3, 1)


def telemetry(*hosts):
    alerts = (AlertSignal("SiteErrors", "proxy", ALERT),)
    return Observations(Window(start=at(-3600), end=NOW), ALERT, topology=TOPOLOGY, alerts=alerts, hosts=hosts)


def export(folder, seen):
    case = CaseFolder(CaseAlert(service="proxy", metric="", fired_at=ALERT), seen, diagnosed_at=NOW)
    write_case(folder, hide_case_secrets(case))


def test_an_exported_case_has_the_same_hosts_and_the_same_cause(tmp_path):
    facts = {"state": "failed", "samples": [sample(-120)]}
    live = telemetry(host("worker", facts, file_changes=[edit("worker")], service_events=[stop("worker")]))
    export(tmp_path, live)
    stored = read_case(tmp_path).observations
    assert (stored.hosts, stored.gaps) == (live.hosts, ())
    causes = [analyse_incident(each, {"proxy": ALERT}).diagnosis.cause for each in (live, stored)]
    assert causes[0].defect == causes[1].defect is not None


def test_the_report_does_not_rule_out_the_change_that_it_blames(tmp_path):
    live = telemetry(
        host("worker", {"state": "failed"}, file_changes=[edit("worker")], service_events=[stop("worker")])
    )
    export(tmp_path, replace(live, changes=tuple(list_host_changes(live.hosts, live.window))))
    report = " ".join(format_case_report(diagnose_folder(tmp_path)).split())
    assert "On app1, restore the previous version of /etc/worker/app.conf" in report
    assert "1 host, " in report
    assert "ruled out" not in report


def test_an_export_hides_the_secrets_in_a_diff(tmp_path):
    export(tmp_path, telemetry(host("worker", file_changes=[edit("worker", diff="+url = pg://app:hunter22@db1")])))
    assert "pg://[hidden]@db1" in (tmp_path / "hosts.ndjson").read_text()


def test_invalid_repeated_and_surplus_hosts_are_a_gap(tmp_path):
    export(tmp_path, telemetry())
    lines = ['{"name": "bad", "report": {}}', *(f'{{"name": "h{n}", "new": 1}}' for n in (0, *range(MAX_HOSTS + 1)))]
    (tmp_path / "hosts.ndjson").write_text("\n".join(lines))
    stored = read_case(tmp_path).observations
    assert len(stored.hosts) == MAX_HOSTS
    assert stored.gaps[0].reason.startswith("hosts.ndjson: 3 lines skipped, the first at line 1: 'report.now'")


def test_an_export_after_the_fix_shows_the_host_as_it_was():
    port = {"service": "worker", "protocol": "tcp", "address": "::", "port": 80, "first_seen": at(-9000)}
    fixed = host(
        "worker",
        {"started_at": at(600), "samples": [sample(-120), sample(660)]},
        file_changes=[edit("worker"), edit("worker", 599)],
        service_events=[stop("worker", reason="exit-code 1"), stop("worker", 600, what="started")],
        listeners=[port | {"last_seen": at(900), "waiting": 9}],
        now=at(900),
        sampled_at=at(900),
    )
    then = rewind_host_state(fixed, NOW).report
    assert [(each.state, each.exit_reason, len(each.samples)) for each in then.services] == [
        ("failed", "exit-code 1", 1)
    ]
    assert (len(then.file_changes), len(then.service_events), then.listeners[0].waiting) == (1, 1, 0)
    assert rewind_host_state(fixed, at(895)) == fixed
    assert rewind_host_state(fixed, at(-9900)).report is None
