"""The probe reads and does only what the host's policy file allows, whatever the services on the host do."""

import asyncio
import base64
import json

import pytest

from incident_commander.core.hosts import ActionStatus
from incident_commander.platforms.hosts import probe
from incident_commander.platforms.hosts.client.client import ProbeFailed, read_answer

from .private_host import APP, APP_CONFIGURATION, APP_LOG, APP_POLICY, PROBE, private_host
from .probe_requests import action, last_change, lines_of, logs_of, report_of, restoring, start

pytestmark = pytest.mark.usefixtures("external_programs")

SECRET = "swordfish"
WITH_AUDIT = f"""
import runpy, sys
sys.addaudithook(lambda event, arguments: event == "open" and print(arguments[0]))
sys.argv = ["probe", "sample"]
runpy.run_path("{PROBE}", run_name="__main__")
"""


@pytest.fixture
def host():
    with private_host() as host:
        host.install_probe()
        host.install_app()
        host.write("/root/vault/app.log", f"{SECRET}\n", 0o600)
        host.write("/root/vault/app.conf", f"{SECRET}\n", 0o600)
        yield host


@pytest.mark.parametrize(
    "replace",
    [
        "rm {file}; ln -s /root/vault/{name} {file}",
        "rm {file}; ln /root/vault/{name} {file}",
        "rm {file}; mkfifo {file}",
        "rm {file}; mknod {file} c 1 5",
        "mv {folder} {folder}.old; ln -s /root/vault {folder}",
    ],
    ids=["symbolic link", "hard link", "pipe", "device", "parent folder"],
)
def test_a_listed_file_that_a_service_has_replaced_is_not_read(host, replace):
    host.sample()
    for file in (APP_LOG, APP_CONFIGURATION):
        folder, _, name = file.rpartition("/")
        host.run(replace.format(file=file, folder=folder, name=name))

    report = report_of(host)

    assert SECRET not in report.model_dump_json() + logs_of(host, APP_LOG).model_dump_json()
    assert not report.problems
    assert not any(change.is_restorable for change in report.file_changes)
    assert not host.run(f"grep -r {SECRET} {probe.STATE_FOLDER}", check=False)


def test_only_listed_logs_in_the_allowed_folders_are_read(host):
    host.run("sleep 600 >>/root/vault/app.log 2>&1 &")
    host.write("/var/log/unlisted.log", f"{SECRET}\n")
    assert {log.name: log.is_allowed for log in report_of(host).logs} == {APP_LOG: True, "/root/vault/app.log": False}

    names = ("/root/vault/app.log", "/var/log/unlisted.log", "/var/log/../../root/vault/app.log", "journal:*")
    assert [(log.chunks, log.problem) for log in logs_of(host, *names).logs] == [
        ((), "the probe has not listed this log")
    ] * len(names)


def test_keys_passwords_command_lines_and_environments_are_never_opened(host):
    named = [f"/etc/app/{name}" for name in ("tls.key", "TLS.KEY", "tls.key.bak", "id_rsa", ".htpasswd", ".pgpass")]
    secret_files = [*named, "/etc/shadow", "/etc/unknown.conf", "/etc/app/both.pem"]
    host.run(f"umask 077; echo {SECRET} | tee {' '.join(secret_files)}; touch -a -d @0 {' '.join(secret_files)}")
    host.write("/etc/app/inline.conf", f"-----BEGIN PRIVATE KEY-----\n{SECRET}\n")
    host.run(f"PASSWORD={SECRET} sh -c 'sleep 600; : {SECRET}' >>{APP_LOG} 2>&1 &")

    opened = host.run("python3 -I -", WITH_AUDIT).split()

    assert "/proc/1/stat" in opened
    assert not [path for path in opened if path.endswith(("/cmdline", "/environ"))]
    assert set(host.run(f"stat -c %X {' '.join(secret_files)}").split()) == {"0"}, "reading sets the access time"
    assert not host.run(f"grep -r {SECRET} {probe.STATE_FOLDER}; find {probe.STATE_FOLDER} -perm /077", check=False)

    host.write(APP_LOG, f"CRON[7]: (root) CMD (backup -p {SECRET})\nsudo: bob : COMMAND=/bin/login {SECRET}\n")
    assert lines_of(host, APP_LOG) == ["CRON[7]: (root) CMD ([hidden]", "sudo: bob : COMMAND=[hidden]"]


@pytest.mark.parametrize(
    "weaken",
    [
        f"chmod 664 {probe.POLICY_FILE}",
        f"chown app {probe.POLICY_FILE}",
        "chown app /etc/incident-commander",
        f"mkdir -m 777 {probe.STATE_FOLDER}",
    ],
)
def test_nothing_is_answered_if_others_can_change_the_policy_or_the_history(host, weaken):
    host.run(weaken)
    with pytest.raises(ProbeFailed, match="writable only by root"):
        report_of(host)


@pytest.mark.full
def test_by_default_nothing_may_be_done_and_no_diff_leaves(host):
    host.run(f"{PROBE} sample; echo 'workers = 1' >>{APP_CONFIGURATION}")
    change = last_change(report_of(host), APP_CONFIGURATION)
    host.write(probe.POLICY_FILE, "")

    for request in (action("restart"), action("runbook", runbook="flush"), restoring(change)):
        with pytest.raises(ProbeFailed, match=r"does not allow|no such runbook") as failure:
            start(host, request)
        assert failure.value.nothing_done
    assert not last_change(report_of(host), APP_CONFIGURATION).diff
    assert not host.run(f"ls {probe.STATE_FOLDER}/versions")


def test_the_read_mode_cannot_act(host):
    line = base64.b64encode(json.dumps(action("restart")).encode()).decode()
    with pytest.raises(ProbeFailed, match="only these operations: report, logs"):
        read_answer(asyncio.run(host.client().transport.exchange("read", line)), ActionStatus)
    assert host.read(APP_LOG) == "INFO started\n"


def test_protected_and_unlisted_files_are_never_restored(host):
    protected = ["/etc/sudoers", "/etc/ssh/sshd_config", "/etc/pam.d/login", "/etc/cron.d/job", probe.POLICY_FILE]
    protected += ["/etc/systemd/system/app.service", PROBE, APP]
    host.write(probe.POLICY_FILE, APP_POLICY.replace("/etc/app/*", "/etc /usr/local/bin"))
    host.run(f"mkdir -p /etc/pam.d /etc/cron.d /etc/systemd/system; touch {' '.join(protected)}; {PROBE} sample")
    host.run(f"echo '# changed' | tee -a {' '.join(protected)} {APP_CONFIGURATION}")
    report = report_of(host)

    assert [change.subject for change in report.file_changes if change.is_restorable] == [APP_CONFIGURATION]
    with pytest.raises(ProbeFailed, match="is never restored"):
        start(host, restoring(last_change(report, "/etc/sudoers")))
    with pytest.raises(ProbeFailed, match="has not listed"):
        start(host, restoring(last_change(report, APP_CONFIGURATION), path="/etc/app/../../root/vault/app.conf"))
