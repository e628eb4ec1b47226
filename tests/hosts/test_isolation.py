"""Checks with markers that a script in a private host stays there."""

import os
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from ..lab.confinement import DEVICES, KERNEL_SETTINGS, MACHINE_WIDE
from .private_host import private_host
from .systemd_host import systemd_host

_FOLDERS = ("/", "/etc", "/usr", "/var", "/root", "/home", "/opt", "/tmp", "/run", "/dev")


@pytest.mark.usefixtures("external_programs")
@pytest.mark.parametrize("start_host", [private_host, systemd_host])
def test_a_script_reaches_only_its_private_host(start_host: Callable) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, start_host() as host:
        port = listener.getsockname()[1]
        markers = [Path(folder, f"marker-{port}") for folder in _FOLDERS]
        host.run(f"touch {' '.join(map(str, markers))}")
        assert list(filter(Path.exists, markers)) == []
        assert host.run(f"bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port}' || echo refused") == "refused\n"
        assert host.run(f"ls {__file__} || echo absent") == "absent\n"
        assert host.run("readlink /proc/self/ns/pid").strip() != os.readlink("/proc/self/ns/pid")
        assert host.run("cut -d ' ' -f 5 /proc/$$/stat") != "0\n"  # A process group outside would have this id.
        assert set(host.run("find /dev -xdev -type b,c -printf '%f '").split()) == set(DEVICES)
        for path in ("/sys", *(f"/proc/{name}" for name in KERNEL_SETTINGS if Path("/proc", name).exists())):
            assert host.run(f"findmnt --noheadings --output=VFS-OPTIONS {path}").startswith("ro")
        command = host.command("grep", "-h", "CapBnd", "/proc/self/status", "/proc/1/status")
        for line in subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines():
            assert [name for name, number in MACHINE_WIDE.items() if int(line.split()[1], 16) >> number & 1] == []
