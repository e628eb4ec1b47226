"""An action on a host runs at most once, and leaves every file whole."""

import base64
import json
import subprocess

import pytest

from incident_commander.platforms.hosts import probe
from incident_commander.platforms.hosts.client.client import ProbeFailed

from .private_host import APP, APP_CONFIGURATION, APP_LOG, APP_POLICY, PROBE, private_host, wait_until
from .probe_requests import action, last_change, outcome, perform, report_of, restoring, service_in, start, undoing

pytestmark = pytest.mark.usefixtures("external_programs")

GOOD, CHANGED = "port = 8080\n", "port = 9090\n"
WAITING_CHECK = "sh -c 'echo check >>/run/checks; while [ ! -e /run/go ]; do sleep 0.05; done'"


@pytest.fixture
def host():
    with private_host() as host:
        host.install_probe()
        host.install_app(GOOD)
        yield host


def changed(host, earlier=GOOD):
    """Change the example service's configuration from one text to CHANGED, and return the change."""
    host.write(APP_CONFIGURATION, earlier)
    host.sample()
    host.write(APP_CONFIGURATION, CHANGED)
    return last_change(report_of(host), APP_CONFIGURATION)


@pytest.mark.succeeds("hosts", "restart")
@pytest.mark.refuses("hosts", "restart")
def test_a_restart_runs_once_for_each_token(host):
    request = action("restart")
    assert start(host, {**request, "dry_run": True}).state == "ready"
    assert perform(host, request).state == "done"
    assert start(host, request).state == "done"
    with pytest.raises(ProbeFailed, match="belongs to another action"):
        start(host, action("runbook", runbook="flush", token=request["token"]))
    with pytest.raises(ProbeFailed, match="has expired"):
        start(host, action("restart", expires_at=1))

    assert host.read(APP_LOG) == "INFO started\n" * 2
    assert [(event.what, event.is_by_probe) for event in report_of(host).service_events] == [("restarted", True)]


def test_a_service_that_stays_down_is_unchanged_and_its_output_is_quoted_in_whole_lines(host):
    host.write("/run/start", 'for n in $(seq 40); do echo "attempt $n found no data directory"; done; exit 1\n')
    host.write(probe.POLICY_FILE, "[service db]\npidfile = /run/db.pid\nallow = restart\nrestart = sh /run/start\n")
    status = perform(host, action("restart", "db"))
    assert status.state == "reverted"
    assert status.detail.startswith("db did not start, and is still down. sh exited with status 1: attempt ")
    assert status.detail.endswith("attempt 40 found no data directory")


def test_a_service_with_an_invalid_configuration_is_not_restarted(host):
    host.write(APP_CONFIGURATION, "password hunter2\n")
    status = perform(host, action("restart"))
    assert (status.state, status.detail.endswith("invalid line: password [hidden]")) == ("reverted", True)
    assert host.read(APP_LOG) == "INFO started\n"


@pytest.mark.succeeds("hosts", "restore_file")
def test_a_file_is_restored_with_its_owner_and_mode_and_the_undo_changes_it_back(host):
    host.run(f"chown app:app {APP_CONFIGURATION}; chmod 640 {APP_CONFIGURATION}; {PROBE} sample")
    host.run(f"rm {APP_CONFIGURATION}")
    host.write(APP_CONFIGURATION, CHANGED)
    change = last_change(report_of(host), APP_CONFIGURATION)
    describe = f"stat -c '%U %a' {APP_CONFIGURATION}; cat {APP_CONFIGURATION}; ls -A /etc/app"

    assert perform(host, restoring(change)).state == "done"
    assert host.run(describe) == f"app 640\n{GOOD}app.conf\n"
    assert perform(host, undoing(change)).state == "done"
    assert host.run(describe) == f"root 644\n{CHANGED}app.conf\n"
    assert host.read(APP_LOG) == "INFO started\nINFO reloaded\nINFO reloaded\n"


@pytest.mark.full
@pytest.mark.parametrize(("path", "damage"), [("/etc/app/extra.conf", "rm"), ("/etc/app/tls.key", "chmod 000")])
def test_a_deleted_file_and_the_mode_of_a_key_are_restored_and_undone(host, path, damage):
    describe = f"stat -c %a {path}; cat {path}"
    host.write(path, "text", 0o640)
    host.run(f"{PROBE} sample; {damage} {path}")
    change, damaged = last_change(report_of(host), path), host.run(describe, check=False)

    assert change.is_restorable
    assert (perform(host, restoring(change)).state, host.run(describe)) == ("done", "640\ntext")
    assert (perform(host, undoing(change)).state, host.run(describe, check=False)) == ("done", damaged)


def test_a_link_is_restored_and_undone_only_if_root_owns_it(host):
    link, other = "/etc/app/site.conf", "/etc/app/other.conf"
    host.run(f"ln -s ../site-1 {link}; ln -s /root {other}; chown -h app {other}; {PROBE} sample; rm {link} {other}")
    report = report_of(host)
    change = last_change(report, link)

    assert (change.diff.splitlines()[1:], last_change(report, other).is_restorable) == (["--> ../site-1"], False)
    assert (perform(host, restoring(change)).state, host.run(f"readlink {link}")) == ("done", "../site-1\n")
    assert (perform(host, undoing(change)).state, host.run("ls -A /etc/app")) == ("done", "app.conf\n")


@pytest.mark.refuses("hosts", "restore_file")
def test_a_file_that_has_changed_since_is_refused(host):
    change = changed(host)
    host.write(APP_CONFIGURATION, "port = 7070\n")
    with pytest.raises(ProbeFailed, match="has changed since"):
        start(host, restoring(change))

    host.run(f"mv /etc/app /root/app; ln -s /root/app /etc/app; printf '{CHANGED}' >{APP_CONFIGURATION}")
    with pytest.raises(ProbeFailed, match="symbolic link"):
        start(host, restoring(change))
    assert host.read(APP_CONFIGURATION) == CHANGED


@pytest.mark.parametrize(
    ("earlier", "reason"), [("nonsense\n", "failed the check"), (f"{GOOD}crash = yes\n", "did not load")]
)
def test_a_version_that_does_not_work_is_taken_out_again(host, earlier, reason):
    status = perform(host, restoring(changed(host, earlier)))
    assert (status.state, reason in status.detail) == ("reverted", True)
    assert host.read(APP_CONFIGURATION) == CHANGED
    assert service_in(report_of(host), "app").state == "running"


@pytest.mark.full
def test_an_action_goes_on_when_its_caller_is_killed_and_no_other_runs_meanwhile(host):
    host.write(probe.POLICY_FILE, APP_POLICY.replace(f"{APP} check", WAITING_CHECK))
    request = action("restart")
    line = base64.b64encode(json.dumps(request).encode()).decode()
    subprocess.run(host.command("setsid", "sh", "-c", f"{PROBE} act {line}; kill -KILL 0"), capture_output=True)

    assert start(host, request).state == "running"
    with pytest.raises(ProbeFailed, match="Another action is running"):
        start(host, action("runbook", runbook="flush"))
    host.run("touch /run/go")
    assert (outcome(host, request).state, host.read("/run/checks")) == ("done", "check\n")


def test_an_action_whose_process_is_killed_is_interrupted_and_never_runs_again(host):
    host.write(probe.POLICY_FILE, APP_POLICY.replace(f"{APP} check", WAITING_CHECK))
    request = restoring(changed(host))
    start(host, request)
    wait_until(lambda: host.run("cat /run/checks", check=False))
    host.run("pkill -KILL -f 'incident-commander-probe ac[t]'")
    assert outcome(host, request).state == "interrupted"

    assert start(host, action("restart")).state == "running"
    assert start(host, request).state == "interrupted"
    assert host.run("ls -A /etc/app; cat /etc/app/*") == f"app.conf\n{CHANGED}"


@pytest.mark.full
def test_on_a_full_disk_a_runbook_still_runs_once_and_a_file_stays_whole(host):
    host.write(probe.POLICY_FILE, APP_POLICY.replace("/var/lib/app-flushes", "/run/flushes"))
    change = changed(host)
    host.run("mount -t tmpfs -o mode=755 x /run; mount -o remount,size=8m /; cat /dev/zero >/filler", check=False)
    request = action("runbook", runbook="flush")

    assert (perform(host, request).state, start(host, request).state) == ("done", "done")
    assert host.read("/run/flushes") == "flushed\n"
    status = perform(host, restoring(change))
    assert (status.state, "No space left" in status.detail) == ("reverted", True)
    assert host.run("ls -A /etc/app; cat /etc/app/*") == f"app.conf\n{CHANGED}"
