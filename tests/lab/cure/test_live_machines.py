"""Boots the example in a private host, and checks its container, a fault's script and its runbook with the probes."""

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from ..containers import remove_cgroups
from ..example.system import SYSTEM
from ..host import Host
from ..isolation import PROJECT, continue_below_init, furnish
from ..machines.kernel import running_programs
from ..machines.setup import set_up_machines
from ..machines.timer import Timer
from ..test_machine_views import ask_probe

_UNSHARE = ("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc")


def _report_after_faults(folder: Path) -> dict:
    """Run as the first process of a private host."""
    furnish(SYSTEM, folder)
    continue_below_init()
    host = Host(SYSTEM)
    for program in SYSTEM.programs[:2]:
        host.do(program.before)
        host.start(program.name)
    machines = set_up_machines(SYSTEM, allows_everything=True)
    Timer(machines)
    host.release("stock", "stock:2")
    Timer(machines).reports()
    host.run("exec >/var/spool/shop/dump 2>&1; head -c 13M /dev/zero; setsid sleep 600 &")
    host.run("podman update --cpus=0.5 stock; podman exec --detach stock sleep 600")
    reports = {name: reports[-1] for name, reports in Timer(machines).reports().items()}
    reports["programs"] = list(running_programs()["stock"].processes.values())
    host.stop("stock")
    request = {"token": "a" * 16, "service": "shop", "expires_at": time.time() + 60, "dry_run": False}
    request |= {"operation": "runbook", "runbook": "restart-program", "values": {"program": "stock"}, "version": None}
    while (status := ask_probe(machines[0], "act", **request)).get("state") == "running":
        time.sleep(0.5)
    return reports | {"runbook": [status.get("state", status), host.is_running("stock")]}


@pytest.mark.full
@pytest.mark.usefixtures("external_programs")
def test_a_container_and_a_stray_script_appear_only_on_their_own_machines(tmp_path: Path) -> None:
    if os.geteuid() or not all(map(shutil.which, ("ip", "podman"))) or subprocess.run([*_UNSHARE, "true"]).returncode:
        pytest.skip("A private host with containers needs root, namespaces, iproute2 and Podman.")
    command = [*_UNSHARE, sys.executable, "-m", "tests.lab.cure.test_live_machines", str(tmp_path)]
    try:
        reports = json.loads(subprocess.run(command, cwd=PROJECT, check=True, stdout=subprocess.PIPE).stdout)
    finally:
        remove_cgroups(tmp_path)
    web, stock = reports["web1"], reports["stock1"]
    (container,) = stock["services"]
    assert (container["name"], container["manager"], container["image"]) == ("stock", "podman", "localhost/stock:2")
    assert [(change["resource"], change["now"]) for change in stock["limit_changes"]] == [("cpu", 0.5)]
    assert reports["programs"] == ["conmon", "python3", "sleep"]
    assert [(release["subject"], release["form"]) for release in stock["releases"]] == [("stock", "image")]
    assert [service["name"] for service in web["services"]] == ["shop"]
    assert reports["runbook"] == ["done", True]
    (disk,) = web["disks"]
    assert "sleep" in str(disk["grown"][0]["writer"])


if __name__ == "__main__":
    print(json.dumps(_report_after_faults(Path(sys.argv[1]))))
