"""The probe's actions work on a real container, whose files and tools have other paths than on the host."""

import pytest

from .container_host import RUN_OPTIONS, prepare_podman, start_docker
from .private_host import require_programs, wait_until
from .probe_requests import action, events_of, last_change, perform, report_of, restoring, service_in
from .runaway_host import DISK_BYTES, count_free_bytes, file_request
from .systemd_host import systemd_host

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs")]

FILE = "/etc/cart/cart.conf"
POLICY = f"""
[service cart]
files = {FILE}
allow = restart, restore_file, restore_release
check = RUNTIME exec cart /bin/busybox grep -q valid /cart.conf
reload = RUNTIME exec cart /bin/busybox cp /cart.conf /tmp/loaded
reload_is_enough = yes

[host]
allow = stop_process, truncate_file
users = root
folders = /data
"""
LOAD = "busybox cp /cart.conf /tmp/loaded; busybox grep -q valid /cart.conf"
CART = f"sh -ec 'trap exit TERM; {LOAD}; sleep 600 & wait'"
RUNTIMES = {"podman": (prepare_podman, "--pids-limit=0 localhost/shop:1"), "docker": (start_docker, "shop:1")}


@pytest.fixture(params=RUNTIMES)
def runtime(request):
    return request.param


@pytest.fixture
def host(runtime):
    with systemd_host(needs_cgroup_v2=True) as host:
        RUNTIMES[runtime][0](host, "cgroupfs")
        host.run("mkdir -p /etc/cart/tls /data")
        host.write(FILE, "valid 1\n")
        host.install_probe(POLICY.replace("RUNTIME", runtime))
        yield host


def run_container(host, runtime, options, command):
    host.run(f"{runtime} run {RUN_OPTIONS} --network=none {options} {RUNTIMES[runtime][1]} {command}")


def restore(host):
    status = perform(host, restoring(last_change(report_of(host), FILE), service="cart"))
    assert status.state == "done", status.detail


def test_a_container_gets_the_restored_file_that_it_mounts_and_is_restarted_in_any_state(host, runtime):
    def read_loaded():
        return host.run(f"{runtime} exec cart head /tmp/loaded")

    run_container(host, runtime, f"--name cart -v {FILE}:/cart.conf:ro", CART)
    host.sample()
    host.run(f"echo valid, but wrong >{FILE}; {runtime} exec cart busybox cp /cart.conf /tmp/loaded")
    restore(host)
    assert read_loaded() == "valid 1\n"
    assert events_of(report_of(host), "cart") == []

    host.run(f"echo valid, but wrong >{FILE}; chmod 666 {FILE}")
    restore(host)
    assert read_loaded() == "valid 1\n", "a file with other permissions is replaced, which only a restart shows"

    host.run(f"echo broken >{FILE}; {runtime} restart cart; {runtime} wait cart")
    restore(host)
    assert read_loaded() == "valid 1\n", "the check cannot run in a stopped container"

    host.run(f"{runtime} pause cart")
    assert service_in(report_of(host), "cart").state == "paused"
    assert perform(host, action("restart", "cart")).state == "done"

    host.run(f"echo broken >{FILE}")
    assert perform(host, action("restart", "cart")).state == "reverted", "a running container is still protected"


def test_a_release_behind_a_mounted_link_is_restored(host, runtime):
    host.run("mkdir -p /srv/cart/1 /srv/cart/2; cd /srv/cart; echo 1 >1/code; echo 2 >2/code; ln -s 1 current")
    run_container(host, runtime, f"--name cart -v {FILE}:/cart.conf -v /srv/cart/current:/app", CART)
    host.sample()
    host.run(f"ln -sfn 2 /srv/cart/current; {runtime} restart cart")
    assert host.run(f"{runtime} exec cart head /app/code") == "2\n"

    (release,) = report_of(host).releases
    assert perform(host, action("restore_release", "cart", release=release.id, is_undo=False)).state == "done"
    assert host.run(f"{runtime} exec cart head /app/code") == "1\n"


def test_the_files_in_volumes_are_found_and_a_one_off_container_that_fills_one_is_stopped(host, runtime):
    require_programs("openssl")
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /tmp/key"
    host.run(f"openssl req -x509 {key} -subj /CN=cart -out /etc/cart/tls/cart.crt")
    host.write(FILE, "valid\ncertificate /tls/cart.crt\n")
    host.run(f"mount -t tmpfs -o size={DISK_BYTES} tmpfs /data")
    volumes = f"-v {FILE}:/cart.conf -v /etc/cart/tls:/tls -v /data:/out"
    run_container(host, runtime, f"--name cart {volumes}", "sh -c 'exec sleep 600 >/out/cart.log'")
    fill = "sh -c 'exec >/out/$0; head -c $1 /dev/zero; trap exit TERM; sleep 600 & wait'"
    run_container(host, runtime, "--name worker --restart=always -v /data:/out", f"{fill} spool 1000000")
    wait_until(lambda: count_free_bytes(host) < DISK_BYTES - 999_999)
    run_container(host, runtime, "--name export -v /data:/out", f"{fill} export.csv 9000000")
    wait_until(lambda: count_free_bytes(host) == 0)

    report = report_of(host)
    assert [(known.path, known.services) for known in report.certificates] == [("/etc/cart/tls/cart.crt", ("cart",))]
    assert ("/data/cart.log", "cart") in [(log.name, log.service) for log in report.logs]
    writers = {process.subject: process for process in report.runaway_processes}
    assert "[service worker]" in writers["/data/spool"].stop.refusal
    assert perform(host, action("stop_process", "web-1", process=writers["/data/export.csv"].id)).state == "done"
    assert perform(host, file_request(host, "truncate_file", "/data/export.csv")).state == "done"
    assert count_free_bytes(host) > DISK_BYTES / 2
