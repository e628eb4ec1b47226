"""Manages process-wide resources: the limit on open files, the port, the process lock and the installation's id."""

import contextlib
import errno
import fcntl
import os
import resource
import secrets
import socket
import sys
from collections.abc import Iterator
from pathlib import Path

from incident_commander.core.files.private_files import open_atomic_file

KEEP_ALIVE_SECONDS = 620
"""How long the server keeps an idle connection open.

This must exceed the proxy's idle timeout. Otherwise the proxy may send a request just as the connection closes, and
return a 502. The longest common timeout is 600 seconds (Google's load balancer), and the AWS stack uses 300 seconds.
"""
STOP_SECONDS = 13
"""How long the server's worker may take to stop before it is killed."""
_INSTALLATION_ID = "installation-id"
_PORT = "port"
_OPEN_FILES = 10_240
MAX_CONNECTIONS = _OPEN_FILES - 2_048
"""The maximum number of open connections, including idle ones. Some file descriptors are reserved for other work."""
THREAD_SWITCH_SECONDS = 0.001
"""The maximum time that the event loop waits for the GIL after each SQLite call. Python's default is 5 ms."""
_BIND_REMEDIES: dict[int | None, str] = {
    errno.EADDRINUSE: "If another server is still running on this port, stop it. Or choose another with --port.",
    errno.EACCES: "This user has no permission to use this port. Choose one from 1024 upwards with --port.",
    errno.EADDRNOTAVAIL: "Set IC_HOST to an address that this machine has, or to 0.0.0.0 for all of them.",
    errno.EAFNOSUPPORT: "IPv6 is switched off on this machine. Set IC_HOST to an IPv4 address, such as 127.0.0.1.",
}
_HOST_REMEDY = "Set IC_HOST to an address of this machine, such as 127.0.0.1 or ::1, without http:// or a port."


class AlreadyRunning(Exception):
    """Another process holds the lock."""


def allow_many_connections() -> None:
    """Raise the limit on open files, which is often 1,024, because each connected browser needs a file descriptor."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = _OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, _OPEN_FILES)
    if 0 < soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def find_port_problem(host: str, port: int) -> str:
    """Return why a port cannot be bound, or an empty string if it can."""
    try:
        socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET).close()
    except OSError as error:
        remedy = _BIND_REMEDIES.get(error.errno, _HOST_REMEDY)
        return f"cannot serve on port {port} of {host}: {error.strerror}. {remedy}"
    return ""


def switch_threads_often() -> None:
    """Keep the event loop responsive while a thread computes."""
    sys.setswitchinterval(THREAD_SWITCH_SECONDS)


@contextlib.contextmanager
def hold_process_lock(path: Path) -> Iterator[None]:
    """Hold a file lock while the process runs. The kernel releases the lock even if the process crashes."""
    path.touch(mode=0o600)
    with path.open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise AlreadyRunning(f"another process holds {path}") from error
        yield


def has_installation_id(data_dir: Path) -> bool:
    """Return whether a server has run with this data folder."""
    return os.path.exists(data_dir / _INSTALLATION_ID)


def remember_port(data_dir: Path, port: int) -> None:
    """Note the port that `up` serves on, so that a command can print links without knowing its options."""
    if read_remembered_port(data_dir) != port:
        with open_atomic_file(data_dir / _PORT) as file:
            file.write(str(port).encode())


def read_remembered_port(data_dir: Path) -> int | None:
    """Return the port that `up` last served this data folder on, or None if it never has."""
    path = data_dir / _PORT
    return int(path.read_text()) if path.exists() else None


def ensure_installation_id(data_dir: Path) -> str:
    """Return the ID of a data folder, creating the ID on first use.

    The ID is used only to identify the machine that ran a workflow.
    """
    path = data_dir / _INSTALLATION_ID
    with contextlib.suppress(FileExistsError):
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "w") as file:
            file.write(secrets.token_hex(8))
    return path.read_text().strip()
