"""A written command runs only with root's consent, with the limits that the probe has reported, and at most once."""

from pathlib import Path

import pytest

from incident_commander.platforms.hosts import install
from incident_commander.platforms.hosts.client.client import ProbeFailed
from incident_commander.platforms.hosts.probe.actions.host_log import FALLBACK_LOG
from incident_commander.platforms.hosts.probe.confinement.kernel import can_limit_writes
from incident_commander.platforms.hosts.probe.limits import FULL_ROOT, POLICY_FILE

from .command_host import CONSENT, DATA, GATED_SCRIPT, ROOT_LINE, SHOP, command, list_limits, start_shop
from .container_host import RUN_OPTIONS, prepare_podman
from .private_host import PROBE, private_host, require_programs, wait_until
from .probe_requests import action, outcome, perform, report_of, service_in, start
from .systemd_host import systemd_host

pytestmark = pytest.mark.usefixtures("external_programs")
needs_landlock = pytest.mark.skipif(not can_limit_writes(), reason="This kernel has no Landlock.")

LISTENER = """
import socket, sys
with socket.create_server(("0.0.0.0", 7000)) as server:
    clients = []
    while True:
        clients.append(server.accept())
"""
CONNECT = "python3 -ISc \"import socket, time; s = socket.create_connection(('{}', 7000), 5); time.sleep({})\""
NEIGHBOUR = """
unshare --net python3 -IS /opt/listen.py >/dev/null 2>&1 & neighbour=$!
python3 -IS /opt/listen.py >/dev/null 2>&1 &
until [ "$(readlink /proc/$neighbour/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.05; done
ip link add near type veth peer name far netns $neighbour
ip address add 10.9.0.1/24 dev near; ip link set near up
nsenter -t $neighbour -n sh -ec 'for n in 2 3; do ip address add 10.9.0.$n/24 dev far; done; ip link set far up'
until nsenter -t $neighbour -n ss -ltn | grep -q 7000; do sleep 0.05; done
"""


@pytest.fixture
def host():
    with private_host() as host:
        yield host


def list_sleepers(host):
    return host.run("pgrep -fx 'sleep 77'", check=False).split()


def assert_refused(host, request, reason):
    with pytest.raises(ProbeFailed, match=reason):
        start(host, request)


@needs_landlock
@pytest.mark.succeeds("hosts", "run_command")
def test_a_command_runs_once_as_the_services_user_and_writes_only_to_its_folders(host):
    start_shop(host)
    host.run(f"touch {DATA}/stale.lock; install -d -m 777 /srv/other; install -o app /dev/null /srv/other/file")
    host.run("install -m 4755 /usr/bin/id /opt/id; chmod 644 /run/shop.pid")
    (limits,) = list_limits(host)
    assert (limits["user"], limits["root_reason"], limits["folders"]) == ("app", "", [DATA])
    assert limits["addresses"] is None  # This host has no cgroups.
    script = f"""rm {DATA}/stale.lock; echo run >>{DATA}/runs; kill -HUP $(cat /run/shop.pid)
for path in /tmp/new /srv/other/new /srv/other/file; do if (: >$path) 2>/dev/null; then echo wrote $path; fi; done
touch $TMPDIR/own; /opt/id -u; cat; ls /proc/$$/fd | xargs >/dev/stderr
grep -E 'CapPrm|NoNewPrivs' /proc/self/status | xargs
setsid sleep 77 &"""
    request = command(script, limits)
    assert start(host, action("run_command", "shop", limits=limits, dry_run=True)).state == "ready"

    status = perform(host, request)

    assert (status.state, status.detail) == ("done", "The command has run.")
    user, descriptors, privileges = status.output.splitlines()
    assert (user, privileges) == ("500", "CapPrm: 0000000000000000 NoNewPrivs: 1")
    assert set(descriptors.split()) <= set("012345")  # The shell has those of its own pipe.
    assert start(host, request).state == "done"
    wait_until(lambda: host.run(f"ls {DATA}").split() == ["reloaded", "runs", "started"])
    assert (host.read(f"{DATA}/runs"), list_sleepers(host), host.run("ls /dev/shm")) == ("run\n", [], "")
    assert f'service=shop token={request["token"]} WRITTEN="setsid sleep 77 &"' in host.read(FALLBACK_LOG)
    assert host.read(FALLBACK_LOG).endswith('WRITTEN="The command has run."\n')
    assert FALLBACK_LOG not in [log.name for log in report_of(host).logs]

    host.run("kill $(pgrep -u app)")
    wait_until(lambda: not host.run("pgrep -u app -r S,R", check=False))
    assert list_limits(host) == [limits]


@pytest.mark.refuses("hosts", "run_command")
def test_a_command_is_refused_without_consent_and_beyond_its_limits(host):
    start_shop(host, CONSENT + SHOP + ROOT_LINE + "[service other]\n")
    own, root = list_limits(host)
    marker = f"touch {DATA}/ran"
    assert_refused(host, command(marker, root), "would also affect other")
    assert_refused(host, command(marker, own, dry_run=True), "dry run must not have one")
    for script in (f"{marker}\n" * 11, marker.ljust(1001), f"{marker}\r:", f"{marker} \u202e"):
        assert_refused(host, command(script, own), "field script")
    for change in ({"user": "root"}, {"folders": [DATA, "/srv"]}, {"addresses": []}, {"seconds": 121}):
        assert_refused(host, command(marker, own | change), "can no longer apply")

    host.write(POLICY_FILE, CONSENT + SHOP)
    assert_refused(host, command(marker, root), "needs `root_commands = yes`")
    host.write(POLICY_FILE, "[probe]\nwritten_fixes = yes\n" + SHOP)
    assert_refused(host, command(marker, own), "is off until you accept its risk")
    report = report_of(host)
    assert not service_in(report, "shop").is_allowed("run_command")
    (warning,) = (warning for warning in report.policy_warnings if "accept its risk" in warning)

    host.write(POLICY_FILE, f"[probe]\n{warning.partition('[probe]: ')[2]}\n{SHOP}")
    assert list_limits(host) == [own]
    assert "ran" not in host.run(f"ls {DATA}").split()


def test_a_failure_says_that_it_may_have_had_an_effect_and_quotes_neither_secrets_nor_the_script(host):
    start_shop(host)
    host.write("/opt/shop.conf", "password = hunter2-in-a-file\n")
    (limits,) = list_limits(host)
    status = perform(host, command(f"seq 100000; set -x\ncat /opt/shop.conf\nfalse\ntouch {DATA}/later", limits))
    assert status.state == "failed"
    assert status.detail == "The command exited with status 1. It may have had an effect before that."
    assert status.output.endswith("100000\n+ [line 2 of the command]\npassword = [hidden]\n+ false")
    assert len(status.output) <= 1500

    status = perform(host, command("(setsid sleep 77 &); sleep 77", limits | {"seconds": 1}))
    assert (status.state, list_sleepers(host)) == ("failed", [])
    assert status.detail.startswith("The command was killed after 1 seconds.")
    assert "later" not in host.run(f"ls {DATA}")


def test_a_command_is_ended_and_not_repeated_after_the_probe_is_killed(host):
    start_shop(host)
    request = command(f"(setsid sleep 77 &)\n{GATED_SCRIPT}", *list_limits(host))
    start(host, request)
    wait_until(lambda: "runs" in host.run(f"ls {DATA}") and list_sleepers(host))

    host.run("kill -KILL $(pgrep -u root -f 'incident-commander-probe ac[t]')")

    assert outcome(host, request).state == "interrupted"
    assert start(host, request).state == "interrupted"
    assert (host.read(f"{DATA}/runs"), list_sleepers(host)) == ("run\n", [])


@needs_landlock
def test_a_service_of_root_is_confined_and_only_an_explicit_root_command_has_no_limits(host):
    start_shop(host, user="root")
    report = report_of(host)
    assert service_in(report, "shop").command_limits == ()
    assert any(text.endswith("`root_commands = yes`. The service runs as root.") for text in report.policy_warnings)
    host.write(POLICY_FILE, f"{CONSENT}{SHOP}{ROOT_LINE}files = /etc/*.conf /srv/shop\ncheck = /srv/shop/bin/check\n")
    host.run("mkdir -p /srv/shop/bin /srv/shop/queue; touch /srv/shop/bin/check")
    own, root = list_limits(host)
    assert (own["root_reason"], own["folders"]) == ("The service runs as root.", ["/srv/shop/queue", DATA])
    assert (root["root_reason"], root["folders"], root["addresses"]) == (FULL_ROOT, None, None)

    status = perform(host, command("grep CapPrm /proc/self/status; touch /etc/marker", own))
    assert (status.state, status.output.split()[1]) == ("failed", "0000000000000000")
    assert perform(host, command("touch /etc/marker; sleep 77 >/dev/null 2>&1 &", root)).state == "done"
    wait_until(lambda: list_sleepers(host))


@pytest.mark.parametrize(
    ("grant", "reason"),
    [
        ("echo disk:x:6:app >>/etc/group", "The user app is in the group disk."),
        ("install -g app -m 660 /dev/null /run/docker.sock", "The user app may write to /run/docker.sock."),
        ("echo '%app ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/app", "The user app may run any command with sudo."),
    ],
)
def test_a_user_with_the_power_of_root_needs_the_line_for_root(host, grant, reason):
    start_shop(host)
    (limits,) = list_limits(host)
    host.run(grant)
    assert_refused(host, command("true", limits), "can no longer apply")
    assert_refused(host, command("true", limits | {"root_reason": reason}), "amounts to root")


AS_APP = "setpriv --reuid=app --regid=app --clear-groups"
POOL = "import os, signal; os.fork() or (os.setgroups([]), os.setgid(500), os.setuid(500)); signal.pause()"


def replace_shop(host, program):
    """Start the service anew, and wait until a process runs as the user app."""
    host.run("kill $(cat /run/shop.pid) $(pgrep -u app)", check=False)
    wait_until(lambda: not host.run("pgrep -u app -r S,R,D", check=False))
    host.run(f"setsid {program} >/dev/null 2>&1 & echo $! >/run/shop.pid")
    wait_until(lambda: host.run("pgrep -u app -r S", check=False))


def test_only_a_worker_of_a_root_service_gives_a_command_its_user(host):
    host.install_probe(CONSENT + SHOP)
    replace_shop(host, f"python3 -ISc '{POOL}'")
    assert [limits["user"] for limits in list_limits(host)] == ["app"]
    host.run("kill $(pgrep -u app)")
    assert [limits["user"] for limits in list_limits(host)] == ["app"]

    for program in ("sleep 600", "sh -c 'sleep 600; :'"):
        replace_shop(host, f'sh -c "{AS_APP} {program}; :"')
        assert list_limits(host) == []


@needs_landlock
@pytest.mark.parametrize("version", [1, 2])
def test_an_earlier_version_of_landlock_limits_writes_also_to_a_sticky_log_folder(host, version):
    start_shop(host)
    host.run(f"sed -i 's/call_libc(.*LANDLOCK_ASK_VERSION)/{version}/' {PROBE}")
    host.run("install -d -g app -m 1775 /var/log/shop; install -o app /dev/null /opt/file")
    (limits,) = list_limits(host)
    assert limits["folders"] == [DATA, "/var/log/shop"]
    status = perform(host, command("touch /var/log/shop/a; echo wrote; : >/opt/file", limits))
    assert (status.state, status.output.split()[0], "Permission denied" in status.output) == ("failed", "wrote", True)


def test_the_output_of_a_command_hides_the_command_lines_in_logs(host):
    start_shop(host)
    host.write("/opt/log", "sudo: ada : COMMAND=/bin/tool confidential\nCRON[1]: (root) CMD (tool confidential)\n")
    status = perform(host, command("cat /opt/log", *list_limits(host)))
    assert status.output == "sudo: ada : COMMAND=[hidden]\nCRON[1]: (root) CMD ([hidden]"


def test_a_command_without_its_temporary_folder_is_reported_as_not_run(host):
    start_shop(host)
    host.run("mount -t tmpfs -o ro tmpfs /dev/shm")
    status = perform(host, command(f"touch {DATA}/ran", *list_limits(host)))
    assert (status.state, "ran" in host.run(f"ls {DATA}").split()) == ("reverted", False)
    assert "The command did not run" in host.read(FALLBACK_LOG)


def test_no_suggestion_and_no_installed_file_allows_a_written_fix(host):
    host.install_probe((Path(install.__file__).parent / "probe.ini").read_text())
    host.write("/etc/init.d/nginx", "#!/bin/sh\n", 0o755)
    host.write("/usr/sbin/nginx", '#!/bin/sh\n[ "$1" = -t ] || sleep 600\n', 0o755)
    host.run("mkdir /etc/nginx; setsid /usr/sbin/nginx >/dev/null 2>&1 &")
    host.run(f"{PROBE} --yes suggest")
    settings = "\n".join(line for line in host.read(POLICY_FILE).splitlines() if not line.startswith("#"))
    assert "[service nginx]" in settings
    assert not any(word in settings for word in ("run_command", "apply_patch", "root_commands", "written_fixes"))


def test_a_command_reaches_only_the_host_and_known_dependencies_and_is_in_the_journal():
    require_programs("nft", "ss")
    with systemd_host(needs_cgroup_v2=True) as host:
        host.write("/opt/listen.py", LISTENER)
        host.run(NEIGHBOUR)
        host.write("/opt/shop.sh", CONNECT.format("$1", 600))
        host.write("/etc/systemd/system/shop.service", "[Service]\nUser=app\nExecStart=/bin/sh /opt/shop.sh ${PEER}\n")
        host.install_probe(f"{CONSENT}[service shop]\nallow = run_command\n")
        host.run("systemctl daemon-reload")
        assert [limits["user"] for limits in list_limits(host)] == ["app"]  # It has never run.

        host.run("systemctl set-environment PEER=10.9.0.2; systemctl start shop")
        wait_until(lambda: host.run("ss -Htn dst 10.9.0.2"))
        (limits,) = list_limits(host)
        assert limits["addresses"] == ["10.9.0.2"]
        host.run("systemctl set-environment PEER=10.9.0.3; systemctl restart shop")
        wait_until(lambda: host.run("ss -Htn state established dst 10.9.0.3"))
        each = f"{CONNECT.format('$address', 0)} 2>/dev/null && echo $address"
        script = f"for address in 10.9.0.3 127.0.0.1 10.9.0.1 10.9.0.2; do {each}; done"

        request = command(script, limits)
        status = perform(host, request)

        assert (status.state, status.output.split()) == ("done", ["127.0.0.1", "10.9.0.1", "10.9.0.2"])
        assert (host.run("nft list ruleset"), report_of(host).firewall_changes) == ("", ())
        wait_until(lambda: request["token"] in host.run("journalctl --facility=authpriv -t incident-commander-probe"))


@pytest.mark.full
def test_a_command_runs_inside_a_container_and_in_its_volume_while_it_is_down():
    with systemd_host(needs_cgroup_v2=True) as host:
        prepare_podman(host, "cgroupfs")
        names = ("cart", "agent", "monitor", "plain")
        host.install_probe(CONSENT + "".join(f"[service {name}]\nallow = run_command\n" for name in names))
        host.run("install -d -o 777 /srv/cart")
        containers = ("--user 777 -v /srv/cart:/data", "-v /:/host:ro", "--pid=host", "-v /srv/cart:/data")
        for name, options in zip(names, containers, strict=True):
            host.run(f"podman run {RUN_OPTIONS} --pids-limit=0 --network=none --name {name} {options} shop:1 sleep 600")
        warnings = " ".join(report_of(host).policy_warnings)
        assert "The container mounts /." in warnings
        assert "The container shares the pid namespace of the host." in warnings
        assert (list_limits(host, "plain"), "The container runs as root." in warnings) == ([], True)
        (limits,) = list_limits(host, "cart")
        assert (limits["user"], limits["container"], limits["root_reason"]) == ("uid777", "cart", "")

        script = (
            "busybox setsid sleep 77 & head /version; echo x$PASSWORD; busybox grep NoNew /proc/$$/status; :>/data/a"
        )
        status = perform(host, command(script, limits, "cart"))
        assert (status.state, status.output.split()) == ("done", ["1", "x", "NoNewPrivs:", "1"])
        assert (host.run("stat -c %u /srv/cart/a"), list_sleepers(host)) == ("777\n", [])

        host.run("podman stop --time=0 cart")
        assert_refused(host, command("true", limits, "cart"), "can no longer apply")
        (limits,) = list_limits(host, "cart")
        assert (limits["container"], limits["root_reason"], limits["folders"]) == ("", "", ["/srv/cart"])
        assert perform(host, command("rm /srv/cart/a", limits, "cart")).state == "done"
