"""Records a written fix in the host's own log, where the server cannot remove it."""

from __future__ import annotations

import contextlib
import json
import socket
import time
from collections.abc import Iterable

from ..limits import Json

SYSLOG_SOCKETS = ("/dev/log", "/run/systemd/journal/dev-log")
SYSLOG_PRIORITY = 85
"""The level `notice` of the facility `authpriv`, as for sudo. The probe never reads authentication logs."""
SYSLOG_TAG = "incident-commander-probe"
FALLBACK_LOG = "/var/log/incident-commander-probe.log"
MAX_SYSLOG_SECONDS = 2


def log_written_fix(request: Json, lines: Iterable[str]) -> None:
    """Log some lines, each with the request's action, service and token. A host without syslog gets them in a file.

    Raises:
        OSError: The lines could not be recorded, so the fix must not run.
    """
    subject = f"{request['operation']} service={request['service']} token={request['token']}"
    entries = [f"{SYSLOG_TAG}: {subject} WRITTEN={json.dumps(line)}" for line in lines]
    for path in SYSLOG_SOCKETS:
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as syslog:
            syslog.settimeout(MAX_SYSLOG_SECONDS)
            syslog.connect(path)
            for entry in entries:
                syslog.send(f"<{SYSLOG_PRIORITY}>{entry}".encode())
            return
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    with open(FALLBACK_LOG, "a", encoding="utf-8") as file:
        file.writelines(f"{now} {entry}\n" for entry in entries)
