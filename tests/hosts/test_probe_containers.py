"""The probe reports and restarts the containers of a real Docker and a real Podman."""

import json

import pytest

from incident_commander.platforms.hosts import probe
from incident_commander.platforms.hosts.client.client import ProbeFailed

from .container_host import (
    RUN_OPTIONS,
    SECRET,
    prepare_podman,
    run_as_user,
    start_containerd,
    start_docker,
    start_user_manager,
)
from .private_host import PROBE, private_host, require_programs, wait_until
from .probe_requests import action, events_of, lines_of, perform, report_of, service_in, start
from .systemd_host import systemd_host

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs")]

WAIT = "trap exit TERM; until [ -e /tmp/end ]; do sleep 0.2; done; exit 3"
SERVER = f"sh -c 'echo ready; echo busy >&2; httpd -p 3000; {WAIT}'"
COMPOSE = "--label com.docker.compose.project=shop --label com.docker.compose.service="
POLICY = "[read]\nlogs = /var/lib\n[service cart]\nallow = restart\n"


def ports_of(report, name):
    own = [entry for entry in report.listeners if entry.service == name and entry.last_seen == report.sampled_at]
    return sorted((entry.port, entry.is_internal) for entry in own)


def report_with_port(host, name):
    wait_until(lambda: ports_of(report_of(host), name))
    return report_of(host)


def log_of(host, report, service):
    (name,) = [log.name for log in report.logs if log.service == service]
    return lines_of(host, name)


@pytest.mark.parametrize("cgroup_driver", ["systemd", "cgroupfs"])
def test_a_container_of_compose_is_a_service_through_a_crash_a_release_and_a_restart(cgroup_driver):
    with systemd_host(needs_cgroup_v2=True) as host:
        host.install_probe(POLICY)
        start_docker(host, cgroup_driver)
        run_cart = f"docker run {RUN_OPTIONS} {COMPOSE}cart --name shop-cart-1 -p 8080:3000 --restart on-failure:1"
        host.run(f"{run_cart} shop:1 {SERVER}")
        report_with_port(host, "cart")
        calls = "sleep 600 | nc 172.17.0.2 3000 & sleep 600 | nc 172.17.0.1 8080"
        host.run(f"docker run {RUN_OPTIONS} {COMPOSE}cart --name checkout shop:1 sh -c '{calls}'")
        wait_until(lambda: len([call for call in report_of(host).connections if call.service == "checkout"]) == 2)

        report = report_of(host)
        cart = service_in(report, "cart")
        assert (cart.state, cart.manager, cart.handle, cart.image) == ("running", "docker", "shop-cart-1", "shop:1")
        assert ports_of(report, "cart") == [(3000, True), (8080, False)]
        calls = {(call.port, call.peer_service) for call in report.connections if call.service == "checkout"}
        assert calls == {(3000, "cart"), (8080, "")}
        assert sorted(line.partition(" ")[2] for line in log_of(host, report, "cart")) == [
            "stderr F busy",
            "stdout F ready",
        ]
        assert (report.problems, report.policy_warnings, report.warnings) == ((), (), ())

        host.run(f"docker pause checkout; {PROBE} sample; docker unpause checkout; {PROBE} sample")
        host.run("pkill -KILL -x nc; kill -KILL $(docker inspect -f '{{.State.Pid}}' shop-cart-1)")
        wait_until(
            lambda: host.run("docker inspect -f '{{.RestartCount}} {{.State.Status}}' shop-cart-1") == "1 running\n"
        )
        host.run(f"docker kill checkout || true; {PROBE} sample; docker rm -f shop-cart-1; {run_cart} shop:2 {SERVER}")
        report = report_of(host)
        assert events_of(report, "cart") == [("restarted", "signal SIGKILL"), ("restarted", "")]
        assert events_of(report, "checkout") == [("paused", ""), ("resumed", ""), ("stopped", "signal SIGKILL")]
        (release,) = report.releases
        assert (release.subject, release.form, release.before) == ("cart", "image", f"shop:1 ({cart.image_id})")

        host.run("docker stop shop-cart-1")
        assert perform(host, action("restart", "cart")).state == "done"
        assert service_in(report_of(host), "cart").state == "running"
        assert not host.run(f"grep -r -e {SECRET} -e /tmp/end {probe.STATE_FOLDER}", check=False)


def test_a_container_does_not_get_the_name_of_a_unit_unless_that_unit_only_runs_it():
    with systemd_host(needs_cgroup_v2=True) as host:
        host.install_probe(
            "[service cart]\nallow = restart\n[service httpd]\nallow = restart\nrestart = docker restart cart\n"
        )
        start_docker(host)
        attached = RUN_OPTIONS.replace("--detach", "--rm")
        host.run(f"systemd-run --unit=cart sleep 600; docker run {RUN_OPTIONS} --name cart shop:1 {SERVER}")
        host.run(f"systemd-run --unit=web docker run {attached} --name web shop:1 {SERVER}")

        report = report_with_port(host, "web")
        assert (service_in(report, "cart").programs, ports_of(report, "cart")) == (("sleep",), [])
        assert (service_in(report, "cart-docker").allows, ports_of(report, "cart-docker")) == ((), [(3000, True)])
        assert (service_in(report, "web").kind, service_in(report, "web").image) == ("unit", "shop:1")
        assert "logs of the containers in /var/lib/docker/containers." in report.policy_warnings[0]
        assert not any(log.is_allowed for log in report.logs if log.name.endswith("-json.log"))
        assert service_in(report, "httpd").members == ("cart-docker", "web"), "a program's name still means it"
        assert perform(host, action("restart", "httpd")).state == "done"


@pytest.mark.parametrize(("cgroup_manager", "log_driver"), [("systemd", "journald"), ("cgroupfs", "k8s-file")])
@pytest.mark.usefixtures("no_other_memory_kills")
def test_a_container_of_podman_has_its_ports_logs_and_exit_and_is_restarted(cgroup_manager, log_driver):
    with systemd_host(needs_cgroup_v2=True) as host:
        host.install_probe(POLICY)
        prepare_podman(host, cgroup_manager)
        options = f"{RUN_OPTIONS} --pids-limit=0 --log-driver={log_driver} --name cart -p 8080:3000"
        host.run(f"podman run {options} localhost/shop:1 {SERVER}")

        report = report_with_port(host, "cart")
        assert (service_in(report, "cart").image, ports_of(report, "cart")) == (
            "localhost/shop:1",
            [(3000, True), (8080, False)],
        )
        host.run("journalctl --sync")
        (complaint,) = [line for line in log_of(host, report, "cart") if "busy" in line]
        assert "PRIORITY" not in complaint

        host.run("podman exec cart sh -c ': >/tmp/end' || true; podman wait cart")
        wait_until(lambda: not host.run("pgrep conmon", check=False))
        report = report_of(host)
        assert (service_in(report, "cart").state, events_of(report, "cart")) == ("failed", [("stopped", "exit-code 3")])

        host.run(f"podman rm cart; podman run {options} localhost/shop:2 {SERVER}")
        assert perform(host, action("restart", "cart")).state == "done"
        assert [release.path for release in report_of(host).releases] == ["localhost/shop:2"]


def test_a_private_key_and_the_environment_in_a_log_of_docker_stay_on_the_host():
    with private_host() as host:
        host.install_probe("[service app]\nlogs = /var/log/c-json.log\n")
        key = ["-----BEGIN PRIVATE KEY-----", "MC4CAQAwBQYDK2VwBCIEIA==", "-----END PRIVATE KEY-----"]
        usual = {"stream": "stdout", "attrs": {"PASSWORD": SECRET}, "time": "2026-03-02T12:00:00Z"}
        host.write("/var/log/c-json.log", "".join(json.dumps({"log": f"{line}\n", **usual}) + "\n" for line in key))
        host.sample()

        lines = lines_of(host, "/var/log/c-json.log")
        assert lines[1] == "2026-03-02T12:00:00Z stdout F [hidden]"
        assert SECRET not in "".join(lines)


@pytest.mark.usefixtures("no_other_memory_kills")
def test_a_container_that_is_killed_for_memory_says_so():
    with systemd_host(controllers=("devices", "freezer")) as host:
        if "memory" not in host.run("ls /sys/fs/cgroup; cat /sys/fs/cgroup/cgroup.controllers", check=False).split():
            pytest.skip("The private host has no memory controller.")
        host.install_probe("")
        prepare_podman(host, "cgroupfs")
        hungry = "until [ -e /tmp/go ]; do sleep 0.1; done; exec tail /dev/zero"
        limits = "--memory=20m --memory-swap=20m --network=none"
        host.run(f"podman run {RUN_OPTIONS} {limits} --name cart localhost/shop:1 sh -c '{hungry}'")
        assert service_in(report_of(host), "cart").memory_limit_bytes == 20 << 20

        host.run(": >/proc/$(podman inspect -f '{{.State.Pid}}' cart)/root/tmp/go; podman wait cart")
        wait_until(lambda: not host.run("pgrep conmon", check=False))
        assert events_of(report_of(host), "cart") == [("out_of_memory", ""), ("stopped", "oom-kill")]


def test_a_container_of_a_user_has_that_users_name_and_is_restarted_as_that_user():
    require_programs("newuidmap", "slirp4netns")
    with systemd_host(needs_cgroup_v2=True) as host:
        host.install_probe("[service cart]\nallow = restart\n[service cart@dev]\nallow = restart\n")
        prepare_podman(host, "cgroupfs")
        start_user_manager(host)
        host.run("echo dev:100000:65536 | tee /etc/subuid >/etc/subgid")
        run = f"podman run {RUN_OPTIONS} --pids-limit=0 --name cart -p 8080:3000 localhost/shop:1 {SERVER}"
        run_as_user(host, f"cd; podman import --quiet /opt/shop-1.tar localhost/shop:1; {run}")

        report = report_with_port(host, "cart@dev")
        assert ports_of(report, "cart@dev") == [(3000, True), (8080, False)]
        assert service_in(report, "cart").state == "stopped"
        assert "write [service cart@dev]" in report.policy_warnings[0]
        assert perform(host, action("restart", "cart")).state == "reverted"
        assert events_of(report_of(host), "cart@dev") == []

        assert perform(host, action("restart", "cart@dev")).state == "done"
        assert events_of(report_of(host), "cart@dev") == [("restarted", "")]
        assert host.run("ps -o user= -C conmon").split() == ["dev"]


def test_a_unit_whose_main_process_watches_a_container_is_one_service_with_it():
    with systemd_host(needs_cgroup_v2=True) as host:
        host.install_probe("")
        prepare_podman(host, "cgroupfs")
        options = f"{RUN_OPTIONS} --pids-limit=0 --cgroups=split --sdnotify=conmon --name systemd-cart"
        unit = "--unit=cart -p Type=notify -p NotifyAccess=all -p Delegate=yes"  # as Quadlet writes it
        host.run(f"systemd-run {unit} podman run {options} localhost/shop:1 {SERVER}")

        report = report_with_port(host, "cart")
        assert [(service.name, service.kind) for service in report.services if service.image] == [("cart", "unit")]


def test_a_container_of_containerd_is_a_service_that_needs_a_restart_command():
    with systemd_host(needs_cgroup_v2=True) as host:
        host.install_probe(POLICY)
        start_containerd(host)
        options = "--detach --null-io --cap-drop CAP_MKNOD --cpu-shares 0"
        host.run(f"ctr run {options} --rootfs /image cart /bin/httpd -f -p 3000")

        assert service_in(report_with_port(host, "cart"), "cart").manager == "containerd"
        with pytest.raises(ProbeFailed, match="needs a `restart` command"):
            start(host, action("restart", "cart"))
