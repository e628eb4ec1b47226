"""The probe reports what happens on a private host without systemd."""

import json
import os
import shutil
import subprocess
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.platforms.hosts import probe
from incident_commander.platforms.hosts.probe.reports import LISTS_WERE_CUT

from .command_host import SHOP, start_shop
from .private_host import APP, APP_CONFIGURATION, APP_LOG, APP_POLICY, PROBE, private_host, require_programs, wait_until
from .probe_requests import SSM_CHARACTERS, last_change, lines_of, logs_of, perform, report_of, restoring, service_in

pytestmark = pytest.mark.usefixtures("external_programs")


@pytest.fixture
def host():
    with private_host() as host:
        host.install_probe()
        host.install_app()
        yield host


def run_program(host, name, code):
    """Start Python code as a process with a name, and wait until the code has run. The process then stays."""
    ending = f"open('/run/{name}.ready', 'w').close()\ntime.sleep(600)\n"
    host.write(f"/opt/{name}", f"#!/usr/bin/python3 -IS\nimport os, socket, time\n{code}\n{ending}", 0o755)
    host.run(f"/opt/{name} >/dev/null 2>&1 &")
    wait_until(lambda: host.run(f"ls /run/{name}.ready", check=False))


def test_it_follows_a_service_through_its_states(host):
    host.run("prlimit --nofile=64 --pid $(cat /run/app.pid)")
    app = service_in(report_of(host), "app")
    assert (app.kind, app.state, app.open_files_limit, app.runbooks) == ("listed", "running", 64, ("flush",))

    for step in ("kill -STOP $(cat /run/app.pid)", f"{APP} restart"):
        host.run(f"{step}; {PROBE} sample")
    host.run(f"{APP} stop; cp /bin/sleep /tmp/app; /tmp/app 600 >/dev/null 2>&1 &")
    report = report_of(host)

    assert [event.what for event in report.service_events] == ["paused", "restarted", "stopped"]
    assert service_in(report, "app").state == "stopped", "another process with its name is not the service"
    assert [(each.service, each.port, each.last_seen < report.sampled_at) for each in report.listeners] == [
        ("app", 8080, True)
    ]
    assert not report.problems


@pytest.mark.full
def test_a_listed_service_without_a_unit_or_a_pid_file_is_found_by_its_name(host):
    host.write(probe.POLICY_FILE, "[service app]\nfiles = /etc/app\n")
    host.run(f"{PROBE} sample; echo 'workers = 2' >>{APP_CONFIGURATION}")
    report = report_of(host)
    assert service_in(report, "app").state == "running"
    assert "+workers = 2" in last_change(report, APP_CONFIGURATION).diff


@pytest.mark.full
def test_it_accumulates_connections_and_counts_those_that_wait(host):
    run_program(host, "caller", "open_ones = [socket.create_connection(('127.0.0.1', 8080)) for _ in range(3)]")
    report = report_of(host)
    assert [(each.waiting, each.clients) for each in report.listeners] == [(3, (("127.0.0.1", 3),))]
    assert [(each.service, each.port, each.open) for each in report.connections] == [("caller", 8080, 3)]

    host.run(f"{APP} stop; pkill -x caller")
    assert [(each.service, each.port, each.open) for each in report_of(host).connections] == [("caller", 8080, 0)]


@pytest.mark.parametrize("rotate", ["mv {0} {0}.1", "cp {0} {0}.1; : >{0}"], ids=["renamed", "truncated"])
def test_a_rotated_log_has_each_line_once_and_at_its_time(host, rotate):
    host.run(f"{PROBE} sample; echo before >>{APP_LOG}; {PROBE} sample")
    middle = datetime.now(UTC)
    longer = "a line that is longer than all of the earlier ones"
    host.run(f"echo last >>{APP_LOG}; {rotate.format(APP_LOG)}; echo {longer} >>{APP_LOG}")

    assert lines_of(host, APP_LOG) == ["INFO started", "before", "last", longer]
    assert lines_of(host, APP_LOG, since=middle) == ["last", longer]


@pytest.mark.full
def test_logs_that_are_too_long_keep_their_errors_and_their_counts(host):
    requests = [f"GET /items/{os.urandom(8).hex()}1 200" for _ in range(4000)]
    host.write(APP_LOG, "\n".join([*requests[:2000], "FATAL the pool is exhausted", *requests[2000:], ""]))
    host.write("/var/log/app/wide.log", "".join(f"{os.urandom(3900).hex()}\n" for _ in range(50)))
    host.sample()

    answer = logs_of(host, APP_LOG, "/var/log/app/wide.log", max_characters=SSM_CHARACTERS)

    (chunk,) = answer.logs[0].chunks
    assert answer.is_shortened
    assert "FATAL the pool is exhausted" in chunk.lines
    assert (chunk.line_count, len(chunk.lines) > 50) == (4001, True)


def test_it_reports_changes_of_files_and_permissions(host):
    host.write("/etc/other.conf", "a = 1\n")
    host.write("/etc/touched.conf", "a = 1\n")
    host.write("/etc/closed.conf", "a = 1\n")
    host.sample()
    before = datetime.now(UTC) - timedelta(seconds=1)
    host.write(APP_CONFIGURATION, "# Managed by Ansible\nport = 9090\npassword = hunter2\n")
    host.run("""
        echo 'a = 2' >/etc/other.conf; echo 'a = 1' >/etc/touched.conf; chmod 600 /etc/closed.conf
        rm /etc/hosts; ln -s /etc/other.conf /etc/app/link; chown app /var/log/app
    """)
    report = report_of(host)

    assert {change.subject: change.what for change in report.file_changes} == {
        APP_CONFIGURATION: "content",
        "/etc/other.conf": "content",
        "/etc/closed.conf": "permissions",
        "/etc/hosts": "deleted",
        "/etc/app/link": "created",
        "/var/log/app": "permissions",
    }
    change = last_change(report, APP_CONFIGURATION)
    assert change.diff == "@@ -1,1 +1,3 @@\n-port = 8080\n+# Managed by Ansible\n+port = 9090\n+password = [hidden]"
    assert (change.services, change.manager, change.is_restorable) == (("app",), "ansible", True)
    assert before < change.at < report.sampled_at
    assert not last_change(report, "/etc/other.conf").diff
    folder = last_change(report, "/var/log/app")
    assert (folder.services, folder.before.user, folder.now.user) == (("app",), "root", "app")


@pytest.mark.full
def test_it_reports_the_upgrade_of_a_package(host):
    require_programs("dpkg", "dpkg-deb")

    def install(version):
        control = f"Package: demo\nVersion: {version}\nArchitecture: all\nMaintainer: Nobody\nDescription: A demo\n"
        host.write("/tmp/demo/DEBIAN/control", control)
        host.run("dpkg-deb -Znone -b /tmp/demo /tmp/demo.deb; dpkg -i /tmp/demo.deb")

    host.write("/var/lib/dpkg/status", "")
    install("1.0")
    host.sample()
    install("2.0")
    assert [(each.subject, each.before, each.now) for each in report_of(host).package_changes] == [
        ("demo", "1.0", "2.0")
    ]


@pytest.mark.full
def test_a_firewall_rule_has_the_handle_that_deletes_it_now(host):
    require_programs("nft")
    table = "flush ruleset; table inet filter { chain input { type filter hook input priority 0; %s }; }"
    host.run("nft -f -", table % "tcp dport 22 accept;")
    host.sample()
    host.run("nft -f -", table % "tcp dport 22 accept; tcp dport 8080 drop;")
    host.sample()
    host.run("nft -f -", table % "tcp dport 22 accept; tcp dport 8080 drop; }; chain unused {")

    (added,) = report_of(host).firewall_changes
    host.run(f"nft delete rule {added.table} {added.chain} handle {added.handle}")

    changes = [(each.what, each.text, each.handle) for each in report_of(host).firewall_changes]
    assert changes == [("added", "tcp dport 8080 drop", None), ("removed", "tcp dport 8080 drop", None)]


@pytest.mark.full
@pytest.mark.parametrize("program", ["iptables-nft", "iptables-legacy"])
@pytest.mark.parametrize("has_nft", [True, False])
def test_it_reports_a_rule_of_iptables(host, program, has_nft):
    require_programs(program, "nft")
    if not host.run(f"{program} -S", check=False):
        pytest.skip(f"This kernel does not support {program}.")
    if not has_nft:
        host.run("rm $(command -v nft)")
    host.run(f"{PROBE} sample; {program} -A INPUT -p tcp --dport 8080 -j DROP")
    (change,) = report_of(host).firewall_changes
    assert (change.what, change.chain, "8080" in change.text) == ("added", "INPUT", True)


@pytest.mark.full
def test_it_finds_what_fills_a_disk_and_its_inodes(host):
    host.run("mkdir /data /spool; mount -t tmpfs -o size=10m x /data; mount -t tmpfs -o nr_inodes=100 x /spool")
    run_program(host, "store", "file = open('/data/database', 'wb', 0); file.write(bytes(5_000_000))")
    host.sample()
    run_program(host, "leak", "f = open('/data/trace', 'wb', 0); f.write(bytes(4_000_000)); os.unlink(f.name)")
    host.run("mkdir /spool/queue; cd /spool/queue; touch $(seq 90)")

    disks = {disk.mount: disk for disk in report_of(host).disks}

    grown = [(each.path, each.service, each.added_bytes > 0) for each in disks["/data"].grown[:2]]
    assert grown == [("/data/trace (deleted)", "leak", True), ("/data/database", "store", False)]
    assert (disks["/spool"].grown[-1].path, disks["/spool"].grown[-1].files) == ("/spool/queue", 90)
    assert (disks["/spool"].samples[-1].used_inodes, disks["/spool"].inodes) == (92, 100)
    assert not disks["/"].grown


FILL = "head -c 1000000 /dev/zero"


@pytest.mark.parametrize(
    ("script", "is_inferred"),
    [
        (f"for _ in $(seq 9); do {FILL} >>/data/out/dump; done; touch /tmp/full; sleep 600", True),
        (f"exec >/data/out/dump; for _ in $(seq 9); do {FILL}; done; touch /tmp/full; sleep 600", False),
        (f"for _ in $(seq 9); do {FILL} >>/data/out/dump; done; (touch /tmp/full; sleep 600) >>/data/out/dump", False),
    ],
    ids=["reopened", "held open", "held by a child"],
)
def test_it_names_the_script_that_fills_a_disk_while_it_runs(host, script, is_inferred):
    host.run("mkdir /data; mount -t tmpfs -o size=10m x /data; install -d -o app /data/out")
    host.write("/opt/export.sh", f"#!/bin/sh\n{script}\n", 0o755)
    pid = int(host.run("setsid setpriv --reuid=app /opt/export.sh >/dev/null 2>&1 & echo $!"))
    wait_until(lambda: host.run("ls /tmp/full", check=False))

    def find_writer():
        return next(disk for disk in report_of(host).disks if disk.mount == "/data").grown[0].writer

    writer = find_writer()
    assert (writer.pid, writer.program, writer.user, writer.service) == (pid, "export.sh", "app", "")
    assert writer.is_inferred == is_inferred
    assert abs(writer.started_at - datetime.now(UTC)) < timedelta(minutes=5)
    host.run(f"kill -9 -{pid}; while kill -0 -{pid} 2>/dev/null; do sleep 0.01; done")
    assert find_writer() is None


@pytest.mark.full
def test_it_keeps_its_history_while_its_disk_is_read_only(host):
    host.run(f"mount -t tmpfs -o mode=755 x /var/lib; {PROBE} sample; mount -o remount,ro /var/lib")
    host.run(f"{PROBE} sample; {APP} stop; {PROBE} sample; {APP} start")
    report = report_of(host)
    assert ("read_only", "/var/lib") in [(event.what, event.subject) for event in report.host_events]
    assert [event.what for event in report.service_events] == ["stopped", "started"]


@pytest.mark.full
def test_it_reports_the_certificates_in_use(host):
    require_programs("openssl")
    create = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=app -keyout /etc/app/tls.key -config /dev/null"
    host.run(
        f"for each in soon:3 old:1 forever:2000000; do {create} -days ${{each#*:}} -out /etc/${{each%:*}}.pem; done"
    )
    host.write("/etc/app/tls.conf", "cert /etc/soon.pem;\n# cert /etc/old.pem;\nca /etc/forever.pem;\n")

    soon, forever = report_of(host).certificates

    assert (soon.path, soon.services, forever.path) == ("/etc/soon.pem", ("app",), "/etc/forever.pem")
    assert abs(soon.expires_at - datetime.now(UTC) - timedelta(days=3)) < timedelta(hours=1)


def test_it_reports_the_certificates_in_a_folder_and_those_that_it_may_not_read(host):
    require_programs("openssl")
    host.run("""
        mkdir -p /etc/app/certs /etc/app/authorities /etc/ssl/private; cd /root
        create='openssl req -x509 -newkey ed25519 -nodes -config /dev/null -days 3'
        $create -subj '/O=Acme/CN=Acme CA' -keyout ca.key -out /etc/app/authorities/ca.pem
        $create -subj /CN=shop -keyout key -out certificate -CA /etc/app/authorities/ca.pem -CAkey ca.key
        cat certificate key | tee /etc/app/certs/shop.pem >/etc/ssl/private/admin.pem
    """)
    lines = ("ca-base /etc/app/authorities", "bind :443 ssl crt /etc/app/certs/ ca-file /etc/app/authorities")
    host.write("/etc/app/tls.conf", "\n".join((*lines, "bind :8443 ssl crt /etc/ssl/private/admin.pem")))

    report = report_of(host)

    (shop,) = report.certificates
    assert (shop.path, shop.issuer, shop.is_self_signed) == ("/etc/app/certs/shop.pem", "Acme, Acme CA", False)
    assert ["/etc/ssl/private/admin.pem" in problem for problem in report.problems] == [True]


def test_a_chain_expires_with_its_intermediate_certificate_but_not_with_an_unrelated_one(host):
    require_programs("openssl")
    host.run("""
        cd /root; create='openssl req -x509 -newkey ed25519 -nodes -config /dev/null'
        $create -days 90 -subj /CN=Root -keyout root.key -out root.pem
        $create -days 3 -subj /CN=Middle -keyout middle.key -out middle.pem -CA root.pem -CAkey root.key
        $create -days 30 -subj /CN=shop -keyout key -out leaf.pem -CA middle.pem -CAkey middle.key
        $create -days 1 -subj /CN=Other -keyout other.key -out other.pem
        cat leaf.pem other.pem root.pem middle.pem key >/etc/app/chain.pem
        cat leaf.pem key middle.pem >/etc/app/split.pem
    """)
    host.write("/etc/app/tls.conf", "cert /etc/app/chain.pem;\ncert /etc/app/split.pem;\n")

    chain, split = sorted(report_of(host).certificates, key=lambda certificate: certificate.path)

    assert (chain.issuer, chain.expiring_issuer, split.expiring_issuer) == ("Middle", "Middle", "")
    assert round((split.expires_at - chain.expires_at) / timedelta(days=1)) == 27


STRANGE_SERVICE = r"""
os.chdir('/etc/app')
for number in range(250):
    open(os.urandom(100).hex(), 'w').write(os.urandom(3000).hex('\n', 100))
for name in (b'\xff\xfe', b'new\nline', '\u202e\u200b'.encode(), b'*[', b'x (deleted)'):
    open(name, 'wb').write(b'\xff cert /etc/app/loop.pem /etc/app/bad.pem\n')
logs = [open(b'/var/log/app/' + name + b'.log', 'w') for name in (b'\xff', b'a\nb', '\u200b'.encode(), b'[')]
os.symlink('loop.pem', 'loop.pem')
open('bad.pem', 'w').write('-----BEGIN CERTIFICATE-----\nMIT/////\n-----END CERTIFICATE-----\n')
os.mkfifo('pipe')
for level in range(30):
    os.mkdir('d' * 200)
    os.chdir('d' * 200)
server = socket.create_server(('127.0.0.1', 9000))
open('/proc/self/comm', 'wb').write(b') Z \n\xff(')
"""


def test_a_service_with_strange_names_and_files_cannot_spoil_the_report(host):
    host.run(f"{PROBE} sample; echo '10.0.0.1 db' >>/etc/hosts")
    host.run('mount=$(printf \'/srv/a\\342\\200\\250 - b\\034\'); mkdir "$mount"; mount -t tmpfs x "$mount"')
    run_program(host, "strange", STRANGE_SERVICE)

    report = report_of(host, SSM_CHARACTERS)

    assert report.problems == (LISTS_WERE_CUT,)
    assert (service_in(report, "app").state, {each.port for each in report.listeners}) == ("running", {8080, 9000})
    assert last_change(report, "/etc/hosts").what == "content"
    assert not any(log.problem for log in logs_of(host, *(log.name for log in report.logs)).logs)


@pytest.mark.full
def test_a_damaged_history_starts_again(host):
    host.run(f"{PROBE} sample; echo '[1' >{probe.STATE_FOLDER}/state.json")
    assert service_in(report_of(host), "app").state == "running"


def test_after_a_costly_sample_the_timer_pauses_but_a_request_does_not(host):
    host.run(f"sed -i 's/^MAX_CPU_SECONDS_PER_MINUTE = .*/MAX_CPU_SECONDS_PER_MINUTE = 0.001/' {PROBE}")
    host.run(f"{PROBE} sample; kill -STOP $(cat /run/app.pid); {PROBE} sample; {APP} stop")
    assert [event.what for event in report_of(host).service_events] == ["stopped"]


def oldest_python() -> Path:
    versions = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv")).glob("versions/3.9*/bin/python3.9")
    for candidate in filter(None, (*versions, shutil.which("python3.9"))):
        found = subprocess.run([candidate, "-c", "import sys; print(sys.executable)"], capture_output=True, text=True)
        if found.returncode == 0:
            return Path(found.stdout.strip()).resolve()
    pytest.skip("Python 3.9 is not installed.")


def test_it_runs_on_python_3_9():
    python = oldest_python()
    with private_host(shared=[] if python.parent == Path("/usr/bin") else [python.parents[1]]) as host:
        host.install_probe(APP_POLICY)
        host.install_app()
        host.run(f"sed -i '1s|.*|#!{python} -I|' {PROBE}")
        assert json.loads(host.run(f"{PROBE} show"))["problems"] == []
        host.write(APP_CONFIGURATION, "port = 9090\nsecret = abc\n")
        assert perform(host, restoring(last_change(report_of(host), APP_CONFIGURATION))).state == "done"
        assert lines_of(host, APP_LOG) == ["INFO started", "INFO reloaded"]


def test_a_policy_that_cannot_work_is_a_warning_and_not_missing_data(host):
    host.run(f"{PROBE} sample; {APP} stop")
    assert not report_of(host).policy_warnings
    mistakes = "[service ngnix]\nallow = restart\ncheck = ngnix -t\nfiles = /etc/app /etc/none /etc/app,/etc/b\n"
    host.write(probe.POLICY_FILE, f"{APP_POLICY}{mistakes}[runbook clear]\nservice = app\ncommand = /opt/clear\n")

    report = report_of(host)

    expected = ["no systemd unit", "`restart` command", "ngnix in `check`", "/etc/none in", "with spaces", "/opt/clear"]
    for warning, phrase in zip(report.policy_warnings, expected, strict=True):
        assert phrase in warning
    assert not report.problems
    assert json.loads(host.run(f"{PROBE} show"))["policy_warnings"] == list(report.policy_warnings)


def test_a_closed_log_with_the_name_of_a_service_is_found_in_any_folder(host):
    host.write(probe.POLICY_FILE, "[service redis-server]\n")
    for name in ("redis-server", "other"):
        host.write(f"/var/log/redis/{name}.log", "Ready\n")
    logs = [(log.name, log.service) for log in report_of(host).logs if "redis" in log.name]
    assert logs == [("/var/log/redis/redis-server.log", "redis-server")]


def test_every_current_text_file_in_a_services_log_folder_is_a_log(host):
    host.write(probe.POLICY_FILE, "[service pbx]\n")
    for name in ("messages", "messages-20260101", "messages.1", "calls/today.csv", "stale", "tls.key"):
        host.write(f"/var/log/pbx/{name}", "Ready\n")
    host.run(r"cd /var/log/pbx; printf 'a\0b' >binary; touch -d '2 days ago' stale; ln -s /etc/hosts link")
    logs = [log.name for log in report_of(host).logs if log.service == "pbx"]
    assert logs == ["/var/log/pbx/calls/today.csv", "/var/log/pbx/messages"]
    assert lines_of(host, "/var/log/pbx/messages") == ["Ready"]


@pytest.mark.parametrize("user", ["app", "root"])
def test_a_closed_log_that_a_listed_file_names_belongs_to_its_service_if_its_own_user_has_written_it(host, user):
    start_shop(host, f"{SHOP}files = /etc/shop.conf\n[service pbx]\n", user)
    others = ("/var/log/pbx.log", "/var/log/auth.log", "/var/log/../lib/private", "/var/log/syslog", "/var/log/missing")
    settings = ["value[error_log] = /var/log/php/errors", "; log = /var/log/unused", *(f"log {log}" for log in others)]
    host.write("/etc/shop.conf", "\n".join(settings))
    for path in ("/var/log/php/errors", "/var/log/unused", *others[:-1]):
        host.write(os.path.normpath(path), "Permission denied\n")
    host.run(f"chown {user} /var/log/php/errors /var/log/unused {' '.join(others[:3])}")
    logs = [(log.name, log.service) for log in report_of(host).logs if log.service in ("shop", "pbx")]
    own = [] if user == "root" else [("/var/log/php/errors", "shop")]
    assert logs == [("/var/log/pbx.log", "pbx"), *own]


@pytest.mark.full
def test_it_reports_the_client_of_a_short_connection_that_the_server_closed_first(host):
    host.run("ip address add 10.9.0.1/32 dev lo")
    exchange = "client = socket.create_connection(('10.9.0.1', 7001)); server.accept()[0].close(); client.close()"
    run_program(host, "pricing", f"server = socket.create_server(('10.9.0.1', 7001)); {exchange}")
    report = report_of(host)
    assert [listener.recent_clients for listener in report.listeners if listener.port == 7001] == [("10.9.0.1",)]
