"""The probe stops runaway processes and frees disks, but only within its policy file and never where it would harm."""

import pytest

from incident_commander.platforms.hosts.client.client import ProbeFailed

from .private_host import PROBE, wait_until
from .probe_requests import action, perform, report_of, start
from .runaway_host import (
    AS_APP,
    DISK_BYTES,
    FILE,
    POLICY,
    WRITING_LOOP,
    count_free_bytes,
    file_request,
    fill_disk,
    is_running,
    runaway_host,
    start_script,
)
from .systemd_host import systemd_host

pytestmark = pytest.mark.usefixtures("external_programs")

POLICY_FILE = "/etc/incident-commander/probe.ini"
STORE = (
    "python3 -IS -c \"import os, signal, socket; held = open('{}', 'a'), socket.create_server(('', 7000)); "
    'os.fork() or signal.pause()" >/dev/null 2>&1'
)
"""Starts a server that the probe does not know, and that keeps a file open."""


@pytest.fixture
def host():
    with runaway_host() as host:
        yield host


def refusal_of(host, request):
    with pytest.raises(ProbeFailed) as failure:
        start(host, request)
    assert failure.value.nothing_done
    return str(failure.value)


def stopping(process):
    return action("stop_process", "web-1", process=process.id)


def test_an_idle_process_of_a_listed_user_is_stopped_only_with_the_consent_for_any_process(host):
    idle = start_script(host, "idle.sh", "sleep 600")
    start_script(host, "roots.sh", "sleep 600", user="")
    start_script(host, "postgres", "sleep 600")
    wait_until(lambda: len(host.run("pgrep -x sleep", check=False).split()) >= 3)
    host.write(POLICY_FILE, f"{POLICY}any_process = yes\n")
    script, child = report_of(host).stoppable_processes
    assert (script.pid, child.program) == (idle, "sleep")

    host.write(POLICY_FILE, POLICY)
    assert report_of(host).stoppable_processes == ()
    assert "has not measured this process" in refusal_of(host, stopping(script))

    host.write(POLICY_FILE, f"{POLICY}any_process = yes\n")
    assert perform(host, stopping(script)).state == "done"
    assert report_of(host).stoppable_processes == ()


@pytest.mark.succeeds("hosts", "stop_process", "move_file")
def test_a_loop_that_fills_a_disk_is_stopped_and_its_file_is_moved_away_and_back(host):
    pid = fill_disk(host, f"trap '' TERM; {WRITING_LOOP}")
    (loop,) = report_of(host).runaway_processes
    assert (loop.pid, loop.program, loop.user, loop.resource, loop.subject) == (pid, "export.sh", "app", "disk", FILE)

    assert "was killed" in perform(host, stopping(loop)).detail
    assert not is_running(host, pid)

    before, move = host.run(f"stat -c '%U %a %s' {FILE}"), file_request(host, "move_file")
    assert perform(host, move).state == "done"
    assert (count_free_bytes(host), host.run("stat -c %a /spare/*")) == (DISK_BYTES, "700\n")
    assert perform(host, action("move_file", path=FILE, inode=move["inode"], is_undo=True)).state == "done"
    assert (host.run(f"stat -c '%U %a %s' {FILE}"), host.run("ls /spare")) == (before, "")


def test_the_wrappers_of_a_stopped_process_end_with_it(host):
    host.write("/opt/export.sh", f"#!/bin/sh\n{WRITING_LOOP}\n", 0o755)
    wrapper = start_script(host, "job.sh", "exec runuser -u root -- runuser -u app -- /opt/export.sh", user="")
    wait_until(lambda: count_free_bytes(host) == 0)
    host.write(POLICY_FILE, f"{POLICY}any_process = yes\n")
    (loop,) = (process for process in report_of(host).stoppable_processes if process.program == "export.sh")

    assert perform(host, stopping(loop)).state == "done"
    wait_until(lambda: not is_running(host, wrapper))


def test_a_file_that_is_open_is_emptied_and_its_new_content_survives_the_undo(host):
    script = f"exec 3>>{FILE}; yes old >&3; until [ -e /run/go ]; do sleep 0.1; done; echo new >&3; sleep 600"
    fill_disk(host, script)
    host.run(f"truncate -s 7M {FILE}")
    move = file_request(host, "move_file")

    assert "An empty file stays" in perform(host, move).detail
    host.run("touch /run/go")
    wait_until(lambda: host.read(FILE) == "new\n")
    assert perform(host, action("move_file", path=FILE, inode=move["inode"], is_undo=True)).state == "done"
    assert (host.read(FILE), host.run(f"uniq {FILE}.moved-back")) == ("new\n", "old\n")


@pytest.mark.succeeds("hosts", "truncate_file")
@pytest.mark.refuses("hosts", "move_file")
def test_a_deleted_file_that_is_held_open_can_be_truncated_but_not_moved(host):
    pid = fill_disk(host, f"exec 3>{FILE}; rm {FILE}; yes >&3; exec sleep 600")
    path = f"{FILE} (deleted)"

    assert "deleted cannot be moved" in refusal_of(host, file_request(host, "move_file", path))
    assert perform(host, file_request(host, "truncate_file", path)).state == "done"
    assert (count_free_bytes(host), is_running(host, pid)) == (DISK_BYTES, True)


@pytest.mark.refuses("hosts", "truncate_file", "move_file")
@pytest.mark.parametrize(
    ("path", "preparation", "reason"),
    [
        ("/data/other/big", "", "add /data/other to `folders`"),
        (FILE, f"ln {FILE} /data/logs/twin", "does not list this file"),
        (FILE, "mv /data/logs /data/real; ln -s real /data/logs", "does not list this file"),
        ("/data/db/base/16384", "touch /data/db/PG_VERSION", "data store"),
        ("/data/db/000012.log", "", "data store"),
        ("/data/db/tables", "cp /bin/sleep /opt/mysqld; /opt/mysqld 600 >>/data/db/tables 2>&1 &", "data store"),
        ("/data/db/part-7.dat", STORE.format("/data/db/part-7.dat"), "data store"),
        ("/data/db/part-7.dat", f"unshare --net {STORE.format('/data/db/part-8.dat')}", "data store"),
        ("/data/logs/bin.000001", r"printf '\376bin' | dd of=/data/logs/bin.000001 conv=notrunc", "data store"),
        ("/data/logs/relay.1", "cp /bin/sleep /opt/mysqld; /opt/mysqld 600 >>/data/logs/relay.2 2>&1 &", "data store"),
        ("/data/db/index/_0.cfs", "touch /data/db/index/write.lock", "data store"),
        ("/data/db/program", "dd if=/bin/sleep of=/data/db/program conv=notrunc", "a system, login"),
        ("/data/logs/audit/audit.log", "", "audit file"),
        ("/data/logs/audit.jsonl", "", "audit file"),
        (FILE, f"cp /bin/sleep /opt/auditd; /opt/auditd 600 >>{FILE} 2>&1 &", "audit file"),
    ],
)
def test_a_file_that_is_protected_or_linked_or_elsewhere_is_left_alone(host, path, preparation, reason):
    inode = host.run(f"mkdir -p $(dirname {path}); yes | head -c 7M >{path}; stat -c %i {path}\n{preparation}").strip()
    for operation in ("truncate_file", "move_file"):
        assert reason in refusal_of(host, file_request(host, operation, path, inode=inode))
    assert host.run(f"stat -c %s {path}") == f"{7 * 2**20}\n"


@pytest.mark.succeeds("hosts", "truncate_file")
@pytest.mark.refuses("hosts", "stop_process")
def test_the_text_log_of_a_data_store_can_be_truncated_but_the_store_is_never_stopped(host):
    log = "/data/db/error.log"
    host.run(f"touch /data/db/ibdata1; yes ERROR | head -c 7M >{log}; chown app {log}; cp /bin/sleep /opt/mysqld")
    host.run(f"{AS_APP} /opt/mysqld 600 >>{log} 2>&1 &")
    (store,) = report_of(host).runaway_processes

    assert "belongs to a data store" in refusal_of(host, stopping(store))
    assert perform(host, file_request(host, "truncate_file", log)).state == "done"
    assert (host.read(log), is_running(host, store.pid)) == ("", True)


@pytest.mark.refuses("hosts", "stop_process", "move_file", "truncate_file")
def test_the_policy_file_decides_and_the_refusal_names_the_setting(host):
    pid = fill_disk(host, user="")
    (loop,) = report_of(host).runaway_processes
    assert loop.stop.needs_setting
    assert "add root to `users` in the section [host]" in refusal_of(host, stopping(loop))

    host.write(POLICY_FILE, POLICY.replace("/spare", "/data"))
    assert "outside of /data" in refusal_of(host, file_request(host, "move_file"))
    host.run("mount -t tmpfs -o mode=755,size=4m tmpfs /spare")
    host.write(POLICY_FILE, POLICY)
    assert "enough room" in refusal_of(host, file_request(host, "move_file"))
    host.write(POLICY_FILE, "[host]\nusers = root\nfolders = /\n")
    assert "add stop_process to `allow`" in refusal_of(host, stopping(loop))
    assert "add truncate_file to `allow`" in refusal_of(host, file_request(host, "truncate_file"))
    assert (is_running(host, pid), count_free_bytes(host)) == (True, 0)


@pytest.mark.full
def test_a_script_whose_children_take_the_cpu_is_stopped_with_them(host):
    host.run(f"sed -i 's/^MIN_CPU_PERIOD_SECONDS = 20/MIN_CPU_PERIOD_SECONDS = 1/' {PROBE}")
    host.run(f"sed -i 's/^MIN_RUNAWAY_CORES = 0.3/MIN_RUNAWAY_CORES = 0.02/' {PROBE}")  # The machine may be busy.
    pid = start_script(host, "mine.sh", "yes >/dev/null & wait")
    wait_until(lambda: any(process.pid == pid for process in report_of(host).runaway_processes))
    (script,) = [process for process in report_of(host).runaway_processes if process.pid == pid]

    assert (script.resource, script.children) == ("cpu", ("yes",))
    assert "ended after SIGTERM" in perform(host, stopping(script)).detail
    assert not host.run("pgrep -r R,S,T -x yes", check=False)


@pytest.mark.full
def test_a_script_that_holds_many_connections_is_a_runaway_but_the_server_is_not(host):
    server = "import socket, signal; held = socket.create_server(('', 5000), backlog=99); signal.pause()"
    client = "import socket, signal; held = [socket.create_connection(('localhost', 5000)) for _ in range(20)]"
    start_script(host, "serve.sh", f'exec python3 -IS -c "{server}"')
    wait_until(lambda: host.run("ss -Hltn"))
    pid = start_script(host, "leak.sh", f'python3 -IS -c "{client}; signal.pause()"; echo done')
    wait_until(lambda: host.run("ss -Htn dport = 5000").count("\n") == 20)

    (script,) = report_of(host).runaway_processes

    assert (script.pid, script.resource, script.amount, script.port) == (pid, "connections", 20, 5000)
    assert perform(host, stopping(script)).state == "done"
    assert not host.run("ss -Htn state established dport = 5000")


@pytest.mark.full
def test_a_cron_job_is_outside_any_service_but_another_unit_needs_its_own_section():
    with systemd_host() as host:
        host.install_probe("[host]\nallow = stop_process\nusers = root\n")
        host.run("mkdir /data; mount -t tmpfs -o size=8m tmpfs /data; cp /bin/dash /opt/cron")
        write = "exec 3>/data/{}; head -c 3500000 /dev/zero >&3; exec sleep 600"
        host.write("/opt/job", f"#!/bin/sh\n{write.format('job')}\n", 0o755)
        host.run("systemd-run --unit=cron /opt/cron -c 'setsid /opt/job & while :; do sleep 1; done'")
        host.run(f"systemd-run --unit=export sh -c '{write.format('export')}'")
        wait_until(lambda: count_free_bytes(host) < 1_500_000)

        export, job = sorted(report_of(host).runaway_processes, key=lambda process: process.subject)

        assert "`allow` in [service export]" in refusal_of(host, stopping(export))
        assert (job.service, perform(host, stopping(job)).state) == ("", "done")
        assert host.run("systemctl is-active cron export") == "active\nactive\n"


@pytest.mark.full
@pytest.mark.parametrize("path", ["/data/logs/trace", "/data/db/server.log"])
def test_the_log_of_a_server_can_be_truncated(host, path):
    host.run(f"yes | head -c 7M >{path}; {STORE.format(path)}")
    assert perform(host, file_request(host, "truncate_file", path)).state == "done"


@pytest.mark.full
def test_a_small_file_is_not_mistaken_for_the_large_one_that_a_container_has_at_its_path(host):
    host.run(f"echo needed >{FILE}; yes | head -c 7M >/data/other/export.csv")
    start_script(host, "box.sh", f"mount --bind /data/other /data/logs; exec sleep 600 >>{FILE}", "unshare --mount")
    wait_until(lambda: host.run("pgrep -x sleep", check=False))
    assert [file.path for file in report_of(host).runaway_files] == ["/data/other/export.csv"]


@pytest.mark.full
def test_no_file_is_touched_if_the_processes_cannot_be_listed(host):
    host.run(f"yes | head -c 7M >{FILE}; sed -i 's/^def list_processes.*/&\\n    raise OSError(24)/' {PROBE}")
    assert "cannot tell who uses the file" in refusal_of(host, file_request(host, "truncate_file"))


def test_a_move_that_fails_leaves_no_copy(host):
    host.run(f"yes | head -c 7M >{FILE}; mount -o remount,ro /data")
    assert perform(host, file_request(host, "move_file")).state == "reverted"
    assert host.run(f"ls /spare; stat -c %s {FILE}") == f"{7 * 2**20}\n"


@pytest.mark.full
def test_a_process_does_not_stay_suspended_if_the_probe_is_killed(host):
    pid = fill_disk(host)
    host.run(f"sed -i 's/^def _list_allowed_family.*/&\\n    os.kill(os.getpid(), signal.SIGKILL)/' {PROBE}")
    (loop,) = report_of(host).runaway_processes

    assert perform(host, stopping(loop)).state == "interrupted"
    assert host.run(f"ps -o stat= -p {pid}")[0] in "RSD"


def test_the_writer_of_a_file_is_found_although_it_has_mounted_the_folder_elsewhere(host):
    script = f"mount --bind /data/logs /spare; exec >/spare/export.csv; head -c {DISK_BYTES + 1} /dev/zero; sleep 600"
    pid = fill_disk(host, script, user="unshare --mount")
    assert [(process.pid, process.subject) for process in report_of(host).runaway_processes] == [(pid, FILE)]
