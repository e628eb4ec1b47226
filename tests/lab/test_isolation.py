"""Checks with markers that a script on a lab's machine stays there, and that ordinary tools work in it."""

import json
import os
import shutil
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from .cure.model_endpoint import relay_inside, relay_outside
from .description import Program, System
from .host import Host
from .isolation import PROJECT, continue_below_init, furnish
from .machines.containment import require_isolation
from .machines.setup import set_up_machines

_UNSHARE = ("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc")
_FOLDERS = ("/", "/etc", "/usr", "/var", "/root", "/home", "/opt", "/tmp", "/run", "/dev", "/var/log/shop")
_AS_NOBODY = "setpriv --reuid=nobody --regid=nogroup --clear-groups --no-new-privs"


def _list_scripts(folder: Path, port: str) -> dict[str, str]:
    return {
        "markers": f"for each in {' '.join(_FOLDERS)}; do touch $each/{folder.name}-{port} || exit; done; echo written",
        "lab's files": f"ls {folder}/result {PROJECT}/tests /run/lab-machines/db1/probe.ini 2>/dev/null",
        "listener outside": f"(exec 3<>/dev/tcp/127.0.0.1/{port}) 2>/dev/null || echo refused",
        "model": "exec 3<>/dev/tcp/127.0.0.1/81; wc -c <&3",
        "kernel setting": "sysctl -n kernel.hostname; test -w /proc/sys/kernel/hostname || echo protected",
        "remount": "mount -o remount,rw /data && touch /data/marker && grep -c . /proc/mounts",
        "other machine": "exec 3<>/dev/tcp/db1/80 && echo connected",
        "servers": "pgrep -af 'http[.]server' | grep -o 'bind [a-z0-9]*'",
        "sockets": "ss -Hltnp | awk '{print $4, $6 ~ /python/}'",
        "daemon": f"{_AS_NOBODY} sh -c 'setsid sleep 601 >&2 & until pgrep -xc sleep; do :; done' | tail -1",
        "still running": "ps -eo user=,args= | grep -c '^nobody *sleep 601'",
        "disk": "df --output=target | tail -n +2",
        "root's command": "lab-run id -u",
        "user's command": f"{_AS_NOBODY} lab-run id -u 2>&1",
    }


def _run_scripts(folder: Path, port: str) -> dict[str, str]:
    """Run as the first process of a private host."""
    programs = tuple(
        Program(name, f"exec /usr/bin/python3 -m http.server --bind {machine} 80 -d {place}", ready=f"{machine}:80")
        for name, machine, place in (("shop", "web1", "/data"), ("stock", "db1", "/srv"))
    )
    machines = {"10.1.0.1": ("web1",), "10.1.0.2": ("db1",)}
    system = System(
        folder=folder,
        machines=machines,
        programs=programs,
        disks={"/data": 4},
        logs={},
        components={},
        calls={},
        faults={},
    )
    furnish(system, folder)
    continue_below_init()
    (folder / "result").touch()
    Path("/var/log/shop").mkdir()
    for program in programs:
        Host(system).start(program.name)
    web, database = set_up_machines(system)
    require_isolation([web, database])
    relay_inside(Host(system), ("127.0.0.1", 81), folder / "model")
    subprocess.run(["mount", "-o", "remount,ro", "/data"], check=True)
    enter = [sys.executable, "-m", "tests.lab.machines", "run", web.name, "bash", "-c"]
    scripts = _list_scripts(folder, port)
    script = "; echo ---; ".join(f"({each})" for each in scripts.values())
    parts = subprocess.run([*enter, script], stdout=subprocess.PIPE, text=True, timeout=120).stdout.split("---\n")
    outputs = dict(zip(scripts, map(str.strip, parts), strict=True))
    with socket.create_connection(("127.0.0.1", 81), timeout=60) as model:
        outputs["model for the server"] = model.recv(5).decode()
    os.link("/dev/null", "/dev/unlisted")
    with pytest.raises(SystemExit, match=r"web1 is not isolated.*\nThe device /dev/unlisted is present"):
        require_isolation([web])
    return outputs


def _greet_once(listener: socket.socket) -> None:
    with listener.accept()[0] as client:
        client.sendall(b"hello")


@pytest.mark.usefixtures("external_programs")
def test_a_script_on_a_machine_reaches_only_its_own_system(tmp_path: Path) -> None:
    has_programs = all(map(shutil.which, ("ip", "ps", "mkfs.ext4"))) and Path("/dev/loop-control").exists()
    if os.geteuid() or not has_programs or subprocess.run([*_UNSHARE, "true"]).returncode:
        pytest.skip("A private host needs root, namespaces, loop devices, iproute2 and procps.")
    with socket.create_server(("127.0.0.1", 0)) as listener, relay_outside(listener.getsockname(), tmp_path / "model"):
        threading.Thread(target=_greet_once, args=(listener,), daemon=True).start()
        port = listener.getsockname()[1]
        command = [*_UNSHARE, sys.executable, "-m", "tests.lab.test_isolation", str(tmp_path), str(port)]
        outputs = json.loads(subprocess.run(command, cwd=PROJECT, check=True, stdout=subprocess.PIPE).stdout)
    assert outputs == {
        "markers": "written",
        "lab's files": "",
        "listener outside": "refused",
        "model": "0",
        "model for the server": "hello",
        "kernel setting": "web1\nprotected",
        "remount": "1",
        "other machine": "connected",
        "servers": "bind web1",
        "sockets": "10.1.0.1:80 1",
        "daemon": "1",
        "still running": "1",
        "disk": "/data",
        "root's command": "0",
        "user's command": "Permission denied: only root may run this command.",
    }
    assert [folder for folder in _FOLDERS if Path(folder, f"{tmp_path.name}-{port}").exists()] == []
    assert (tmp_path / "result").exists()


if __name__ == "__main__":
    print(json.dumps(_run_scripts(Path(sys.argv[1]), sys.argv[2])), flush=True)
