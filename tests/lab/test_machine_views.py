"""Boots two tiny machines in a private host, and checks what their real probes see."""

import base64
import gzip
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from .description import Program, System
from .host import Host
from .isolation import PROJECT, furnish
from .machines.machine import Machine
from .machines.setup import set_up_machines
from .machines.timer import Timer

_UNSHARE = ("unshare", "--net", "--mount", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc")


def _server(name: str, machine: str) -> Program:
    command = f"exec /usr/bin/python3 -m http.server --bind {machine} 80 >>/var/log/{name}/{machine}.log 2>&1"
    return Program(name, command, ready=f"{machine}:80", before=f"mkdir -p /var/log/{name}")


def _reports_after_a_change(folder: Path) -> dict:
    """Run as the first process of a private host."""
    for name in ("shop", "stock"):
        (folder / "root/etc" / name).mkdir(parents=True)
        (folder / "root/etc" / name / "main.conf").write_text("limit = 1\n")
    stray = Program("stock-backup", "exec sleep 60 >>/var/log/shop/backup.log")
    system = System(
        folder=folder,
        machines={"10.1.0.1": ("web1",), "10.1.0.2": ("db1",)},
        programs=(_server("shop", "web1"), _server("stock", "db1"), stray),
        logs={},
        components={},
        calls={},
        faults={},
    )
    furnish(system, folder)
    host = Host(system)
    for program in system.programs:
        host.do(program.before)
        host.start(program.name)
    machines = set_up_machines(system)
    Timer(machines)
    host.edit("/etc/stock/main.conf", "1", "2")
    reports = {name: reports[-1] for name, reports in Timer(machines).reports().items()}
    return reports | {"firewall": _undo_firewall_change(host, machines[-1]) if shutil.which("nft") else None}


def ask_probe(machine: Machine, mode: str, **request: object) -> dict:
    command = [sys.executable, "-m", "tests.lab.machines", "probe", machine.name, mode]
    answer = subprocess.run(command, input=base64.b64encode(json.dumps(request).encode()), stdout=subprocess.PIPE)
    return json.loads(gzip.decompress(base64.b64decode(answer.stdout)))


def _undo_firewall_change(host: Host, machine: Machine) -> list[str]:
    """Let a machine's probe remove a rule from the shared firewall. Return the action's state and the rules left."""
    policy = machine.policy_file
    policy.write_text(policy.read_text().replace("allow = restart", "allow = restore_firewall restart"))
    rules = "type filter hook input priority 0; ip daddr 10.1.0.2 tcp dport 80 drop; ip daddr 10.1.0.1 drop;"
    host.run(f"nft 'table inet closed {{ chain input {{ {rules} }}; }}'")
    (change,) = ask_probe(machine, "read", operation="report", since=0, max_characters=10**6)["firewall_changes"]
    token, fields = "a" * 16, {"change": change["undo"]["change"], "elements": [], "is_undo": False, "dry_run": False}
    state = ask_probe(
        machine,
        "act",
        operation="restore_firewall",
        token=token,
        service="stock",
        expires_at=time.time() + 60,
        **fields,
    )["state"]
    while state == "running":
        state = ask_probe(machine, "act", operation="confirm", token=token)["state"]
    listing = subprocess.run(["nft", "list", "ruleset"], check=True, capture_output=True, text=True).stdout
    return [state, *(line.strip() for line in listing.splitlines() if "daddr" in line)]


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_each_probe_sees_only_its_own_machine(tmp_path: Path) -> None:
    if os.geteuid() or not shutil.which("ip") or subprocess.run([*_UNSHARE, "true"]).returncode:
        pytest.skip("A private host needs root, namespaces and iproute2.")
    command = [*_UNSHARE, sys.executable, "-m", "tests.lab.test_machine_views", str(tmp_path)]
    reports = json.loads(subprocess.run(command, cwd=PROJECT, check=True, stdout=subprocess.PIPE).stdout)
    web, database = reports["web1"], reports["db1"]
    assert (web["hostname"], web["addresses"], web["disks"], web["problems"]) == ("web1", ["10.1.0.1"], [], [])
    assert [each["name"] for each in web["services"]] == ["shop"]
    assert [(each["service"], each["address"]) for each in web["listeners"]] == [("shop", "10.1.0.1")]
    assert [each["name"] for each in web["logs"]] == ["/var/log/lab/shop.log", "/var/log/shop/web1.log"]
    assert web["file_changes"] == []
    (change,) = database["file_changes"]
    assert (change["subject"], change["services"][0], change["is_restorable"]) == (
        "/etc/stock/main.conf",
        "stock",
        True,
    )
    assert reports["firewall"] == (["done", "ip daddr 10.1.0.1 drop"] if shutil.which("nft") else None)


if __name__ == "__main__":
    print(json.dumps(_reports_after_a_change(Path(sys.argv[1]))))
