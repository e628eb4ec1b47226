"""The probe works with a real systemd and its journal."""

import json

import pytest

from incident_commander.platforms.hosts import probe
from incident_commander.platforms.hosts.actions.states import _uptime_seconds
from incident_commander.platforms.hosts.client.client import ProbeFailed

from .private_host import APP, APP_CONFIGURATION, PROBE, wait_until
from .probe_requests import action, events_of, last_change, lines_of, perform, report_of, restoring, service_in, start
from .systemd_host import systemd_host

pytestmark = pytest.mark.usefixtures("external_programs")


@pytest.fixture
def host():
    with systemd_host() as host:
        host.install_probe("[service app]\nfiles = /etc/app\nallow = restart, restore_file\n", settle_seconds=2)
        host.install_app(start=False)
        yield host


def start_unit(host, name, *settings):
    host.write(f"/etc/systemd/system/{name}.service", "\n".join(["[Service]", *settings, ""]))
    host.run(f"systemctl daemon-reload; systemctl start {name}", check=False)


def wait_for(host, unit, name, value):
    try:
        wait_until(lambda: host.run(f"systemctl show --value -p {name} {unit}").strip() == value)
    except AssertionError as error:
        error.add_note(host.run(f"systemctl status {unit}; journalctl --lines 20", check=False))
        raise


@pytest.mark.full
def test_it_reports_units_with_their_limits_restarts_and_exit_reasons(host):
    start_unit(
        host, "app", f"ExecStart={APP} run", "LimitNOFILE=77", "TasksMax=9", "MemoryMax=100M", "Slice=shop.slice"
    )
    start_unit(host, "worker", "ExecStart=sleep 600", "Restart=always")
    wait_until(lambda: host.run("cat /run/app.pid", check=False))
    app = service_in(report_of(host), "app")
    assert (app.kind, app.state, app.programs) == ("unit", "running", ("app",))
    assert (app.open_files_limit, app.task_limit, app.memory_limit_bytes) == (77, 9, 100 << 20)

    host.run("systemctl kill -s KILL app worker")
    wait_for(host, "worker", "NRestarts", "1")
    wait_for(host, "worker", "SubState", "running")
    start_unit(host, "backup", "Type=oneshot", "ExecStart=sh -c 'exit 3'")
    host.run("journalctl --sync")
    report = report_of(host)

    assert (service_in(report, "app").state, service_in(report, "worker").restarts) == ("failed", 1)
    assert events_of(report, "app") == [("stopped", "signal SIGKILL")]
    assert events_of(report, "worker") == [("restarted", "signal SIGKILL")]
    assert events_of(report, "backup") == [("stopped", "exit-code 3")]
    assert not report.problems


@pytest.mark.usefixtures("no_other_memory_kills")
@pytest.mark.full
def test_it_reports_a_kill_for_lack_of_memory(host):
    if "memory" not in host.run("ls /sys/fs/cgroup; cat /sys/fs/cgroup/cgroup.controllers", check=False).split():
        pytest.skip("The private host has no memory controller.")
    hungry = "while [ ! -e /run/go ]; do sleep 0.1; done; head -c 500M /dev/zero | tail; touch /run/ended; sleep 600"
    start_unit(host, "hungry", f"ExecStart=sh -c '{hungry}'", "MemoryMax=20M", "MemorySwapMax=0", "OOMPolicy=continue")
    host.run(f"{PROBE} sample; touch /run/go")
    wait_until(lambda: host.run("ls /run/ended", check=False))
    assert events_of(report_of(host), "hungry") == [("out_of_memory", "")]


@pytest.mark.full
def test_a_timer_takes_samples_and_the_journal_is_read(host):
    start_unit(host, "talker", r"""ExecStart=sh -c "echo '<3>disk failed'; echo 'sudo: COMMAND=x'; exec sleep 600" """)
    host.write("/etc/systemd/system/probe.service", f"[Service]\nType=oneshot\nExecStart={PROBE} sample\n")
    host.write("/etc/systemd/system/probe.timer", "[Timer]\nOnActiveSec=0\nAccuracySec=1ms\n")
    host.run("systemctl daemon-reload; systemctl start probe.timer")
    wait_until(lambda: host.run(f"ls {probe.STATE_FOLDER}/state.json", check=False))
    host.run("journalctl --sync")

    entries = [(entry["PRIORITY"], entry["MESSAGE"]) for entry in map(json.loads, lines_of(host, "journal:talker"))]
    own = [entry for entry in entries if not entry[1].startswith("Start")]  # systemd's line may come at any time.
    assert own == [("3", "disk failed"), ("6", "sudo: COMMAND=[hidden]")]
    assert "probe" not in [service.name for service in report_of(host).services]


@pytest.mark.succeeds("hosts", "restore_file")
def test_systemctl_restarts_a_failed_unit_after_its_file_is_restored(host):
    start_unit(host, "app", f"ExecStart={APP} run", "Restart=always")
    host.sample()
    host.write(APP_CONFIGURATION, "port = 8080\ncrash = yes\n")
    assert perform(host, action("restart")).state == "failed"
    wait_for(host, "app", "ActiveState", "failed")

    assert perform(host, restoring(last_change(report_of(host), APP_CONFIGURATION))).state == "done"
    assert perform(host, action("restart")).state == "done"
    assert service_in(report_of(host), "app").state == "running"


def restore_after_an_edit(host):
    host.run(f"{PROBE} sample; echo 'crash = yes' >>{APP_CONFIGURATION}; systemctl restart app || true")
    return perform(host, restoring(last_change(report_of(host), APP_CONFIGURATION))).state


@pytest.mark.full
def test_a_unit_that_only_starts_others_has_their_state_and_the_warning_names_them(host):
    host.write("/etc/systemd/system/app@.service", f"[Unit]\nPartOf=app.service\n[Service]\nExecStart={APP} run\n")
    start_unit(host, "app", "Type=oneshot", "ExecStart=true", "RemainAfterExit=on", "[Unit]", "Wants=app@main.service")
    assert "Write [service app@main]" in report_of(host).policy_warnings[0]

    assert restore_after_an_edit(host) == "done"
    report = report_of(host)
    assert service_in(report, "app").state == "running"
    assert last_change(report, APP_CONFIGURATION).services == ("app", "app@main")

    host.run(f"echo 'crash = yes' >>{APP_CONFIGURATION}")
    assert perform(host, action("restart")).state == "failed"


@pytest.mark.parametrize("remains", ["yes", "no"])
@pytest.mark.full
def test_a_restore_stays_if_the_unit_has_no_process_of_its_own(host, remains):
    start_unit(host, "app", "Type=oneshot", "ExecStart=true", f"RemainAfterExit={remains}")
    assert restore_after_an_edit(host) == "done"
    report = report_of(host)
    assert "no process of its own" in report.policy_warnings[0]
    assert _uptime_seconds(report, "app") > 0, "the server's check must pass too"


def test_services_that_require_the_unit_must_be_approved_and_run_again_after_a_revert(host):
    start_unit(host, "app", f"ExecStartPre=sh -c '! grep -q crash {APP_CONFIGURATION}'", f"ExecStart={APP} run")
    start_unit(host, "billing", "ExecStart=sleep 600", "[Unit]", "Requires=app.service", "After=app.service")
    start_unit(host, "mailer", "ExecStart=sleep 600", "[Unit]", "BindsTo=billing.service", "After=billing.service")
    start_unit(host, "retired", "ExecStart=sleep 600", "[Unit]", "Requires=app.service")
    host.run(f"systemctl stop retired; echo 'crash = yes' >>{APP_CONFIGURATION}")
    host.run(f"{PROBE} sample; sed -i /crash/d {APP_CONFIGURATION}")
    report = report_of(host)
    with pytest.raises(ProbeFailed, match="would also affect billing, mailer, which"):
        start(host, action("restart", others={}))
    assert service_in(report, "app").dependents == ("billing", "mailer")

    others = {"billing": True, "mailer": True}
    status = perform(host, restoring(last_change(report, APP_CONFIGURATION), others=others))
    assert status.state == "reverted"
    states = host.run("systemctl is-active app billing mailer retired", check=False)
    assert states.split() == ["active", "active", "active", "inactive"]

    host.run(f"echo 'crash = yes' >>{APP_CONFIGURATION}")
    status = perform(host, action("restart", others=others))
    assert (status.state, "These services depend on it and are down: billing, mailer." in status.detail) == (
        "failed",
        True,
    )
