"""A private Linux host for tests, with its own processes, files and network. It starts in a fraction of a second.

    with private_host() as host:
        host.install_probe()
        host.install_app()
        report = await host.client().report(since)

Its files are in memory, and it shares only /usr with this machine, as an overlay. Its network has only a loopback
interface, its /dev is minimal, the kernel's settings are read-only, and the capabilities that no namespace limits are
dropped. Root can still mount, because systemd and the container runtimes must.

Tests that use it need the fixture `external_programs`, and are skipped without root.
"""

import asyncio
import contextlib
import os
import shutil
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest

from incident_commander.platforms.hosts import probe
from incident_commander.platforms.hosts.client.client import Mode, ProbeClient, ProbeFailed
from incident_commander.platforms.hosts.install import read_probe_source
from incident_commander.platforms.hosts.probe.actions.running import SETTLE_SECONDS

from ..lab.confinement import KERNEL_SETTINGS, MACHINE_WIDE
from ..suites import guard

PROBE = "/usr/local/bin/incident-commander-probe"
APP = "/usr/local/bin/app"
APP_CONFIGURATION = "/etc/app/app.conf"
APP_LOG = "/var/log/app/app.log"
APP_POLICY = f"""
[service app]
pidfile = /run/app.pid
files = /etc/app/*
allow = restart, restore_file
check = {APP} check
reload = {APP} reload
reload_is_enough = yes
restart = {APP} restart

[runbook flush]
service = app
command = /bin/sh -c "echo flushed >> /var/lib/app-flushes"
"""
"""A policy file that allows every action on the example service. See `example_service.py`."""
MAX_WAIT_SECONDS = 60

_HERE = Path(__file__).parent
_NAMESPACES = ("--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup")
_ENVIRONMENT = {**probe.COMMAND_ENVIRONMENT, "HOME": "/root"}


@contextlib.contextmanager
def private_host(
    shared: Sequence[Path] = (), first_process: Sequence[str] = ("bash", "-c", "read"), launcher: Sequence[str] = ()
) -> Iterator[PrivateHost]:
    """Start a host named web-1, and end all of its processes afterwards.

    Args:
        shared: Folders of this machine that the host can read, at the same paths.
        first_process: The command that runs as process 1. The default one also ends if the test's process is killed.
        launcher: A command that runs the rest of its arguments, before the namespaces are created.
    """
    require_programs("unshare", "nsenter", "setpriv", "setsid", "ip", "/usr/bin/python3")
    if not _can_create_namespaces():
        pytest.skip("A private host needs root, and the right to create namespaces.")
    with tempfile.TemporaryDirectory() as folder:
        script = ["env", f"KERNEL_SETTINGS={' '.join(KERNEL_SETTINGS)}", "bash", str(_HERE / "private_host.sh")]
        script += [folder, " ".join(map(str, shared)), *_confine(MACHINE_WIDE), *first_process]
        command = [*launcher, "unshare", *_NAMESPACES, "--fork", "--kill-child", *script]
        with subprocess.Popen(command, env=_ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as unshare:
            try:
                assert unshare.stdout.readline() == b"ready\n", "the private host did not start"
                yield PrivateHost(int(Path(f"/proc/{unshare.pid}/task/{unshare.pid}/children").read_text()))
            finally:
                unshare.kill()


def _confine(capabilities: Iterable[str]) -> list[str]:
    """Return a command's prefix. In the test's own process group, `kill 0` would reach beyond the host."""
    return ["setsid", "setpriv", f"--bounding-set=-{',-'.join(capabilities)}"]


def require_programs(*names: str) -> None:
    for name in names:
        guard.using_program(name)
        if not shutil.which(name, path=_ENVIRONMENT["PATH"]):
            pytest.skip(f"{name} is not installed.")


@cache
def _can_create_namespaces() -> bool:
    command = ["unshare", *_NAMESPACES, "--fork", "true"]
    return os.geteuid() == 0 and subprocess.run(command, capture_output=True, check=False).returncode == 0


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + MAX_WAIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.05)


@dataclass(frozen=True)
class PrivateHost:
    """A running private host. All paths are those inside of it."""

    first_pid: int

    def command(self, *words: object, dropped: Iterable[str] = MACHINE_WIDE) -> list[str]:
        """Return the command that runs `words` in the host as root, for use with `subprocess`."""
        clean = ["env", "-i", *(f"{name}={value}" for name, value in _ENVIRONMENT.items())]
        return [*clean, "nsenter", "--target", str(self.first_pid), *_NAMESPACES, *_confine(dropped), *map(str, words)]

    def run(self, script: str, stdin: str | bytes = b"", check: bool = True) -> str:
        """Run a shell script, and return its output. A process that it leaves behind must redirect its output."""
        data = stdin.encode() if isinstance(stdin, str) else stdin
        command = self.command("sh", "-ec", script, dropped=MACHINE_WIDE.keys() - {"mknod"})  # Tests create devices.
        done = subprocess.run(command, input=data, capture_output=True, check=False)
        assert not (check and done.returncode), f"{script} failed: {done.stderr.decode(errors='replace')}"
        return done.stdout.decode(errors="replace")

    def write(self, path: str, content: str | bytes, mode: int = 0o644) -> None:
        """Write a file in place, and create its folders."""
        script = 'umask 022; mkdir -p "${1%/*}/"; cat >"$1"; chmod "$2" "$1"'
        data = content.encode() if isinstance(content, str) else content
        subprocess.run(self.command("sh", "-ec", script, "sh", path, f"{mode:o}"), input=data, check=True)

    def read(self, path: str) -> str:
        return subprocess.run(self.command("cat", path), stdout=subprocess.PIPE, check=True).stdout.decode()

    def install_probe(self, policy: str = APP_POLICY, settle_seconds: float = 0.3) -> None:
        """Install the probe and its policy file. To save time, it watches a restarted service only briefly."""
        source, setting = read_probe_source(), f"\nSETTLE_SECONDS = {SETTLE_SECONDS}\n"
        assert setting in source
        # On a busy machine, a sample can be costly enough that the probe would leave out the next one.
        source = source.replace("\nMAX_CPU_SECONDS_PER_MINUTE = ", "\nMAX_CPU_SECONDS_PER_MINUTE = 100 + ")
        self.write(PROBE, source.replace(setting, f"\nSETTLE_SECONDS = {settle_seconds}\n"), 0o755)
        self.write(probe.POLICY_FILE, policy)

    def install_app(self, configuration: str = "port = 8080\n", start: bool = True) -> None:
        """Install the example service. Its log gets the line `INFO started` at each start."""
        self.write(APP, (_HERE / "example_service.py").read_text(), 0o755)
        self.write(APP_CONFIGURATION, configuration)
        self.write(APP_LOG, "")
        if start:
            self.run(f"{APP} start")

    def sample(self) -> None:
        """Take a sample, as the timer does."""
        self.run(f"{PROBE} sample")

    def client(self, max_characters: int = 1_000_000) -> ProbeClient:
        return ProbeClient(DirectTransport(self, max_characters))

    @contextlib.contextmanager
    def sshd(self, configuration: str = "") -> Iterator[SshServer]:
        """Run the host's sshd behind a free port of this machine's 127.0.0.1."""
        require_programs("/usr/sbin/sshd", "ssh-keygen")
        self.run("mkdir -p /run/sshd")  # systemd mounts a /run of its own.
        self.run("key=/etc/ssh/ssh_host_ed25519_key; [ -e $key ] || ssh-keygen -q -t ed25519 -N '' -C '' -f $key")
        defaults = "HostKey /etc/ssh/ssh_host_ed25519_key\nPasswordAuthentication no\nUseDNS no\n"
        self.write("/etc/ssh/sshd_config", defaults + configuration)
        with contextlib.closing(SshServer(self)) as server:
            yield server


@dataclass(frozen=True)
class DirectTransport:
    """A Transport that runs the real probe in a private host, and cuts off an answer that is too long."""

    host: PrivateHost
    max_characters: int = 1_000_000

    async def exchange(self, mode: Mode, request: str) -> str:
        command = self.host.command(PROBE, mode)
        done = await asyncio.to_thread(subprocess.run, command, input=f"{request}\n", capture_output=True, text=True)
        if done.returncode:
            raise ProbeFailed(f"its probe failed: {done.stderr}", "fix the probe", nothing_done=False)
        return done.stdout[: self.max_characters]


class SshServer:
    """Hands each connection to a new `sshd -i` in the host.

    Attributes:
        port: The port on 127.0.0.1.
        host_key: The public key of the host, as in its .pub file.
        connections: The sockets of all connections so far.
    """

    def __init__(self, host: PrivateHost) -> None:
        self._host = host
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._processes: list[subprocess.Popen] = []
        self.port: int = self._listener.getsockname()[1]
        self.host_key = host.read("/etc/ssh/ssh_host_ed25519_key.pub").strip()
        self.connections: list[socket.socket] = []
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def authorize(self, public_key: str, mode: Mode) -> None:
        """Let a key log in as root, with the probe as its forced command."""
        line = f'restrict,command="{PROBE} {mode}" {public_key.strip()}\n'
        self._host.run("umask 077; mkdir -p /root/.ssh; cat >>/root/.ssh/authorized_keys", line)

    def cut(self) -> None:
        """End all open connections abruptly. New ones are still accepted."""
        for connection in self.connections:
            with contextlib.suppress(OSError):  # It has already ended.
                connection.shutdown(socket.SHUT_RDWR)

    def log(self) -> str:
        return self._host.read("/run/sshd.log")

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self.cut()
        for process in self._processes:
            process.kill()
            process.wait()
        for each in (self._listener, *self.connections):
            each.close()

    def _serve(self) -> None:
        command = self._host.command("/usr/sbin/sshd", "-i", "-E", "/run/sshd.log")
        while True:
            try:
                connection, _ = self._listener.accept()
            except OSError:  # The server was closed.
                return
            self.connections.append(connection)
            self._processes.append(subprocess.Popen(command, stdin=connection, stdout=connection))
