"""Stands in for the machines' syslog, without which a probe runs no written fix."""

import socket
import threading
from pathlib import Path

from incident_commander.platforms.hosts.probe.actions.host_log import SYSLOG_SOCKETS

MAX_ENTRY_BYTES = 65_536
_SOCKET = Path(SYSLOG_SOCKETS[-1])
"""The journal's socket. `/dev/log` would also take the lines of the system's programs."""


def collect_host_log(file: Path) -> None:
    """Append what the probes log to a file, for as long as this process runs."""
    _SOCKET.parent.mkdir(parents=True, exist_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    listener.bind(str(_SOCKET))
    threading.Thread(target=_copy_entries, args=(listener, file), daemon=True).start()


def _copy_entries(listener: socket.socket, file: Path) -> None:
    with file.open("ab", buffering=0) as log:
        while True:
            log.write(listener.recv(MAX_ENTRY_BYTES) + b"\n")
